//! Plays an incident from its first commit to its verdict.

use std::path::Path;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use regraft_testbed::{Error, RealCluster, Stopwatch, wait};
use serde_json::Value;

use crate::expected::{Expected, Standing, outcome};
use crate::incident::{Incident, Presence, Sight, Step};
use crate::report::Verdict;
use crate::sightings::Sightings;
use crate::world::World;

/// How often is looked at pods, commits and incidents.
const LOOK_INTERVAL: Duration = Duration::from_millis(400);
/// Until a first commit runs and is verified, or a failure shows: kubelet's back-off reaches a minute and a half soon.
const STEP_BOUND: Duration = Duration::from_secs(180);
/// After the last step, until everything that is expected holds.
const END_BOUND: Duration = Duration::from_secs(240);
/// For how long it must hold without a break: whoever acts too much does it by then.
const HOLD_FOR: Duration = Duration::from_secs(12);

/// Plays it in a folder and a namespace of its own.
pub(crate) fn play(
    node: &RwLock<RealCluster>,
    dir: &Path,
    namespace: &str,
    incident: &Incident,
) -> Verdict {
    let mut verdict = Verdict::new(incident);
    let watch = Stopwatch::start();
    let world = World::start(node, dir, namespace, &incident.files);
    match world {
        Ok(mut world) => {
            let mut sightings = Sightings::new(watch);
            match run(&mut world, incident, &mut sightings) {
                Ok(happened) => verdict.happened = happened,
                Err(error) => verdict.happened = vec![format!("{error:#}")],
            }
            verdict.repaired_s = sightings.seconds();
            if !verdict.is_right() {
                verdict.evidence = Some(dir.to_path_buf());
                if let Err(error) = crate::story::write(&world, &verdict) {
                    verdict.happened.push(format!("no story: {error:#}"));
                }
            }
        }
        Err(error) => verdict.happened = vec![format!("it could not begin: {error:#}")],
    }
    verdict.took_s = watch.seconds();
    verdict
}

/// Takes all steps and gives what is not as expected in the end.
fn run(
    world: &mut World<'_>,
    incident: &Incident,
    sightings: &mut Sightings,
) -> Result<Vec<String>> {
    for step in &incident.steps {
        let taken = take(world, step, sightings);
        if let Step::Kubelet(Presence::Away) = step
            && taken.is_err()
        {
            // Others are played on this node later.
            let _ = kubelet(world, Presence::There);
        }
        taken.with_context(|| format!("at {step:?}"))?;
        if let Step::Until(Sight::Verified) = step {
            world.remember_pods()?;
        }
    }
    judge(world, &incident.expected, sightings)
}

fn take(world: &mut World<'_>, step: &Step, sightings: &mut Sightings) -> Result<()> {
    match step {
        Step::Commit(message, files) => {
            world.person.pull()?;
            world.commit(message, files)
        }
        Step::Push => {
            world.person.pull()?;
            Ok(world.person.push()?)
        }
        Step::Kubectl(arguments) => world.kubectl(arguments).map(drop),
        Step::Approve => world.approve(),
        Step::Database(presence) => world.set_database(*presence),
        Step::Kubelet(presence) => kubelet(world, *presence),
        Step::RestartApiServer => {
            let mut node = world.node.write().unwrap_or_else(PoisonError::into_inner);
            Ok(node.restart_api_server()?)
        }
        Step::Stay(time) => {
            let watch = Stopwatch::start();
            watched(
                world,
                sightings,
                "the time passes",
                *time * 2,
                |_, _| match watch.elapsed() >= *time {
                    true => Ok(()),
                    false => Err(String::new()),
                },
            )
        }
        Step::Until(sight) => {
            let what = format!("{sight:?}");
            watched(world, sightings, &what, STEP_BOUND, |world, sightings| {
                is_seen(world, sightings, *sight)
            })
        }
    }
}

fn kubelet(world: &World<'_>, presence: Presence) -> Result<()> {
    let mut node = world.node.write().unwrap_or_else(PoisonError::into_inner);
    let changed = match presence {
        Presence::There => node.make_ready(),
        Presence::Away => node.make_not_ready(),
    };
    Ok(changed?)
}

/// Waits for a condition while faults and repairs are noted, and the member has to live.
fn watched<T>(
    world: &mut World<'_>,
    sightings: &mut Sightings,
    what: &str,
    bound: Duration,
    mut probe: impl FnMut(&World<'_>, &Sightings) -> Result<T, String>,
) -> Result<T> {
    let found = wait::until_every(LOOK_INTERVAL, what, bound, || {
        if let Err(ended) = lives(world) {
            return Ok(Err(ended));
        }
        // Looking fails while an API server is restarted.
        let looked = sightings.look(world);
        looked.map_err(|error| format!("{error:#}"))?;
        probe(world, sightings).map(Ok)
    })??;
    Ok(found)
}

/// A member that ended has judged itself.
fn lives(world: &mut World<'_>) -> Result<(), Error> {
    let ids = world.regraft.ids();
    ids.into_iter()
        .try_for_each(|id| world.regraft.member(id)?.check())
}

fn is_seen(world: &World<'_>, sightings: &Sightings, sight: Sight) -> Result<(), String> {
    match sight {
        Sight::Failure => match sightings.fails_now() {
            true => Ok(()),
            false => Err("no container fails".to_owned()),
        },
        Sight::Verified => {
            let found = world.applications().map_err(|error| format!("{error:#}"))?;
            let missing = found.iter().filter_map(|it| not_verified(world, it));
            let missing: Vec<String> = missing.collect();
            match !found.is_empty() && missing.is_empty() {
                true => Ok(()),
                false => Err(format!(
                    "{} applications; {}",
                    found.len(),
                    missing.join("; ")
                )),
            }
        }
        Sight::Decision => {
            let found = world.incidents().map_err(|error| format!("{error:#}"))?;
            let newest = found.last().ok_or("there is no incident")?;
            match ["Ended", "Proposed"].contains(&newest["phase"].as_str().unwrap_or_default()) {
                true => Ok(()),
                false => Err(format!("{}: {}", outcome(newest), newest["waitsFor"])),
            }
        }
    }
}

fn not_verified(world: &World<'_>, application: &Value) -> Option<String> {
    let path = application["path"].as_str().unwrap_or_default();
    let verified = application["verified"].as_str();
    let is_verified = verified.is_some_and(|it| world.has_own_files(it, path).unwrap_or(false));
    (!is_verified).then(|| {
        format!(
            "{} is {} and {}: {}",
            application["name"], application["sync"], application["health"], application["message"]
        )
    })
}

/// Waits until everything holds for a while, or something cannot any more; gives what does not hold then.
fn judge(
    world: &mut World<'_>,
    expected: &[Expected],
    sightings: &mut Sightings,
) -> Result<Vec<String>> {
    if expected.is_empty() {
        bail!("nothing is expected of this incident");
    }
    let watch = Stopwatch::start();
    let mut holds_since = None;
    let bound = END_BOUND + HOLD_FOR;
    watched(world, sightings, "the end", bound * 2, |world, _| {
        let mut wrong = Vec::new();
        let mut is_over = watch.elapsed() >= bound;
        for one in expected {
            match one.standing(world) {
                Standing::Holds => {}
                Standing::NotYet(how) => wrong.push(how),
                Standing::Broken(how) => {
                    wrong.push(how);
                    is_over = true;
                }
            }
        }
        if !wrong.is_empty() {
            holds_since = None;
            return if is_over {
                Ok(wrong)
            } else {
                Err(wrong.join("; "))
            };
        }
        let since = *holds_since.get_or_insert(watch.elapsed());
        match watch.elapsed() - since >= HOLD_FOR {
            true => Ok(wrong),
            false => Err("everything holds".to_owned()),
        }
    })
}
