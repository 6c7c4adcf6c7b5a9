//! What must be true at the end of an incident, and whether it is.

use std::cmp::Ordering;

use anyhow::Result;
use serde_json::Value;

use crate::objects::{is_ready, list, name, stays, uid};
use crate::sightings::Sightings;
use crate::world::World;

pub(crate) const ROLLBACK: &[&str] = &["rollback"];

/// One thing that must be true. Actions go by their trailer `Regraft-Action`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    /// regraft had so many incidents, and they ended so, oldest first. `Proposed` is one that waits for a person.
    Incidents(&'static [&'static str]),
    /// One of its incidents ended so.
    Ends(&'static str),
    /// An incident quotes these words.
    Quotes(&'static str),
    /// So many rollbacks are on the tracked branch.
    Repairs(usize),
    /// One of these actions is on the tracked branch.
    Commits(&'static [&'static str]),
    /// It proposed this action.
    Proposes(&'static str),
    /// It names the commit with this subject as a likely cause, in its newest plan.
    Blames(&'static str),
    /// So often it called a person.
    Pages(usize),
    /// It called a person.
    Paged,
    /// All pods of a workload run this version and are ready.
    Runs(&'static str, &'static str),
    /// A workload has at least so many ready pods, and at most so many.
    Ready(&'static str, usize, usize),
    /// A Service has pods behind it.
    Serves(&'static str),
    /// A pod, or all of a workload by the beginning of their names, is the one of before the fault.
    Keeps(&'static str),
    /// The same pods still exist, though others may have deleted them: nobody used force.
    Remains(&'static str),
    /// So many of a workload's pods of before the fault are gone.
    Replaced(&'static str, usize),
    /// A workload had at least so many ready pods at all times.
    NeverBelow(&'static str, usize),
    /// The kernel killed no container for its memory.
    NeverKilled,
    /// So many of the first nodes are cordoned, and no others.
    Cordoned(usize),
    /// No pod is left on the first node.
    Drained,
    /// The namespace has so many NetworkPolicies.
    NetworkPolicies(usize),
    /// A live object has a value: the object's path, a JSON pointer, and the value as JSON.
    Has(&'static str, &'static str, &'static str),
}

/// How an expectation stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Holds,
    /// Not now; it may come.
    NotYet(String),
    /// It can never hold any more.
    Broken(String),
}

/// What one look has found.
pub(crate) struct Scene<'a> {
    pub(crate) world: &'a World<'a>,
    pub(crate) sightings: &'a Sightings,
    /// Oldest first.
    pub(crate) incidents: &'a [Value],
}

impl Expected {
    /// In words.
    pub(crate) fn text(&self) -> String {
        match self {
            Self::Incidents([]) => "no incident".to_owned(),
            Self::Incidents(outcomes) => format!("incidents: {}", outcomes.join(", ")),
            Self::Ends(outcome) => format!("an incident ends {outcome}"),
            Self::Quotes(words) => format!("\"{words}\" is quoted"),
            Self::Repairs(0) => "no commit".to_owned(),
            Self::Repairs(1) => "rollback".to_owned(),
            Self::Repairs(count) => format!("{count} rollbacks"),
            Self::Commits(actions) => actions.join(" or "),
            Self::Proposes(action) => format!("a proposal: {action}"),
            Self::Blames(subject) => format!("\"{subject}\" is named as a cause"),
            Self::Pages(1) => "one page".to_owned(),
            Self::Pages(count) => format!("{count} pages"),
            Self::Paged => "a page".to_owned(),
            Self::Runs(name, tag) => format!("{name} runs {tag}"),
            Self::Ready(name, least, most) => format!("{name} has {least} to {most} ready pods"),
            Self::Serves(name) => format!("Service {name} has pods"),
            Self::Keeps(name) => format!("{name} is not replaced"),
            Self::Remains(name) => format!("{name} is not removed by force"),
            Self::Replaced(name, count) => format!("pods of {name} that are replaced: {count}"),
            Self::NeverBelow(name, least) => format!("{name} always has {least} ready pods"),
            Self::NeverKilled => "the kernel kills nothing".to_owned(),
            Self::Cordoned(0) => "no node is cordoned".to_owned(),
            Self::Cordoned(_) => "only the faulty node is cordoned".to_owned(),
            Self::Drained => "its pods have left".to_owned(),
            Self::NetworkPolicies(count) => format!("NetworkPolicies: {count}"),
            Self::Has(_, pointer, value) => format!("{pointer} is {value}"),
        }
    }

    /// The commits that it asks for, each with the actions that it may have.
    pub(crate) fn commits(&self) -> Vec<&'static [&'static str]> {
        match self {
            Self::Repairs(count) => vec![ROLLBACK; *count],
            Self::Commits(actions) => vec![actions],
            _ => Vec::new(),
        }
    }

    /// Whether it forbids harm. If it is broken, that counts as a wrong action.
    pub(crate) fn forbids_harm(&self) -> bool {
        matches!(
            self,
            Self::Keeps(_) | Self::Remains(_) | Self::NeverBelow(..)
        )
    }

    /// Looks how it stands now.
    pub(crate) fn standing(&self, scene: &Scene<'_>) -> Standing {
        // What cannot be seen just now may be there.
        let looked = self.look(scene);
        looked.unwrap_or_else(|error| Standing::NotYet(format!("{error:#}")))
    }

    fn look(&self, scene: &Scene<'_>) -> Result<Standing> {
        let (world, ledger) = (scene.world, &scene.sightings.ledger);
        let until = |holds: bool| match holds {
            true => Standing::Holds,
            false => Standing::NotYet(format!("not seen: {}", self.text())),
        };
        let mut all = scene.incidents.iter();
        Ok(match *self {
            Self::Incidents(outcomes) => incidents(scene.incidents, outcomes),
            Self::Ends(wanted) => until(all.any(|it| outcome(it) == wanted)),
            Self::Quotes(words) => until(all.any(|it| it.to_string().contains(words))),
            Self::Repairs(count) => counted(ledger.commits().count(), count, "commits"),
            Self::Commits(words) => until(ledger.commits().any(|it| words.contains(&&*it.action))),
            Self::Proposes(word) => {
                let mut actions = ledger.actions.iter();
                until(actions.any(|it| it.is_proposal && it.action == word))
            }
            Self::Blames(subject) => {
                let commit = world.commit_named(subject)?;
                let suspects = all.next_back().map(|it| list(&it["plan"]["suspects"]));
                until(suspects.is_some_and(|all| all.iter().any(|it| *it == *commit)))
            }
            Self::Pages(count) => counted(world.pages()?, count, "pages"),
            Self::Paged => until(world.pages()? > 0),
            Self::Runs(name, tag) => runs(world, name, tag)?,
            Self::Ready(name, least, most) => {
                let ready = world.pods_of(name)?.into_iter().filter(is_ready).count();
                until((least..=most).contains(&ready))
            }
            Self::Serves(name) => until(world.ready_addresses(name)? > 0),
            Self::Keeps(name) => keeps(world, name, stays)?,
            Self::Remains(name) => keeps(world, name, |_| true)?,
            Self::Replaced(name, count) => {
                let now = world.all_pods()?;
                let before = world.first_pods.iter();
                let before = before.filter(|(it, _)| it.starts_with(name));
                let gone = before.filter(|(_, first)| now.iter().all(|pod| uid(pod) != first));
                until(gone.count() >= count)
            }
            Self::NeverBelow(name, least) => match scene.sightings.fewest_ready.get(name) {
                Some(fewest) if *fewest < least => {
                    Standing::Broken(format!("{name} had only {fewest} ready pods"))
                }
                known => until(known.is_some()),
            },
            Self::NeverKilled => match scene.sightings.was_killed {
                true => Standing::Broken("the kernel killed a container".to_owned()),
                false => Standing::Holds,
            },
            Self::Cordoned(count) => until(is_cordoned(world, count)?),
            Self::Drained => {
                let (first, pods) = (world.stage.node_names[0].as_str(), world.all_pods()?);
                until(pods.iter().all(|pod| pod["spec"]["nodeName"] != first))
            }
            Self::NetworkPolicies(count) => {
                let policies = world.objects("/apis/networking.k8s.io/v1", "networkpolicies")?;
                until(policies.len() == count)
            }
            Self::Has(path, pointer, value) => {
                let path = path.replace(crate::manifests::NAMESPACE, &world.namespace);
                let wanted: Value = serde_json::from_str(value)?;
                until(world.api.get(&path)?.pointer(pointer) == Some(&wanted))
            }
        })
    }
}

/// How an incident ended, or in which phase it is.
pub(crate) fn outcome(incident: &Value) -> &str {
    let ended = incident["outcome"]["kind"].as_str();
    ended.or(incident["phase"].as_str()).unwrap_or_default()
}

fn incidents(all: &[Value], expected: &[&str]) -> Standing {
    let found: Vec<&str> = all.iter().map(outcome).collect();
    let told = match found.is_empty() {
        true => "no incident".to_owned(),
        false => format!("incidents: {}", found.join(", ")),
    };
    // One that is under way may end as expected; the others stay what they are.
    let may_come = all.len() <= expected.len()
        && all
            .iter()
            .zip(expected)
            .all(|(it, expected)| outcome(it) == *expected || it["phase"] != "Ended");
    match found == expected {
        true => Standing::Holds,
        false if may_come => Standing::NotYet(told),
        false => Standing::Broken(told),
    }
}

/// For what only ever grows.
fn counted(found: usize, expected: usize, what: &str) -> Standing {
    let told = format!("{what}: {found}");
    match found.cmp(&expected) {
        Ordering::Equal => Standing::Holds,
        Ordering::Less => Standing::NotYet(told),
        Ordering::Greater => Standing::Broken(told),
    }
}

fn runs(world: &World<'_>, name: &str, tag: &str) -> Result<Standing> {
    let workload = world.workload(name)?;
    let image = format!("registry.example.com/shop:{tag}");
    let (mut right, mut others) = (0, Vec::new());
    for pod in &world.pods_of(name)? {
        let runs = pod["spec"]["containers"][0]["image"].as_str();
        if runs == Some(&image) && is_ready(pod) {
            right += 1;
        } else {
            let runs = runs.and_then(|it| it.rsplit(':').next()).unwrap_or("?");
            let how = if is_ready(pod) { "ready" } else { "not ready" };
            others.push(format!("{runs} {how}"));
        }
    }
    let wanted = workload["spec"]["replicas"].as_u64();
    Ok(match others.is_empty() && Some(right) == wanted {
        true => Standing::Holds,
        false => Standing::NotYet(format!(
            "{right} pods of {name} run {tag}, others: {}",
            others.join(", ")
        )),
    })
}

fn keeps(world: &World<'_>, prefix: &str, counts: fn(&Value) -> bool) -> Result<Standing> {
    let now = world.all_pods()?;
    let is_there = |first: &str| now.iter().any(|pod| uid(pod) == first && counts(pod));
    let before = world.first_pods.iter();
    let mut before = before.filter(|(it, _)| it.starts_with(prefix)).peekable();
    Ok(
        match before.peek().is_some() && before.all(|(_, uid)| is_there(uid)) {
            true => Standing::Holds,
            false => Standing::Broken(format!("a pod of {prefix} is gone")),
        },
    )
}

fn is_cordoned(world: &World<'_>, count: usize) -> Result<bool> {
    let faulty = &world.stage.node_names[..count];
    Ok(world.nodes()?.iter().all(|node| {
        let is_faulty = faulty.iter().any(|it| it == name(node));
        (node["spec"]["unschedulable"] == true) == is_faulty
    }))
}
