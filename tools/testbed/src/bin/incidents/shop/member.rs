//! The member that looks after one or more shops, its repository, and what it did.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use regraft_testbed::{AuditMark, Author, BareRepository, Installation, Stopwatch, WorkClone};
use serde_json::Value;

use super::repository::{APPLICATIONS, Tree, configuration, tree};
use super::{Shared, Turn};
use crate::deployed::{self, Deployed};
use crate::ledger::{Action, Ledger};
use crate::objects::items;
use crate::world::{LEADER_BOUND, start_member};

/// Dropping it ends the member.
pub(super) struct ShopMember<'a> {
    shared: &'a Shared<'a>,
    turns: &'a [Turn<'a>],
    pub(super) watch: Stopwatch,
    pub(super) repository: BareRepository,
    pub(super) person: WorkClone,
    regraft: Installation,
    pub(super) deployed: Option<Deployed<'a>>,
    audit_mark: AuditMark,
    ledger: Ledger,
    /// The diff of each action of the ledger.
    diffs: Vec<String>,
    log: PathBuf,
    log_bytes: u64,
    pages: Vec<String>,
    /// By id: when the harness first saw it, and its newest state.
    incidents: BTreeMap<String, (f64, Value)>,
}

impl<'a> ShopMember<'a> {
    /// Starts it with an empty repository.
    pub(super) fn start(shared: &'a Shared<'a>, turns: &'a [Turn<'a>], dir: &Path) -> Result<Self> {
        let namespaces = turns.iter().map(|turn| turn.namespace.clone()).collect();
        let (repository, deployed) = deployed::repository(&shared.stage, dir, namespaces)?;
        let person = repository.clone_to(&dir.join("clone"), &Author::named("Shop Team"))?;
        let cluster = shared.stage.cluster();
        let audit_mark = cluster.plane().audit_mark();
        let kubeconfig = cluster.plane().regraft_kubeconfig();
        let mut regraft = match &deployed {
            Some(deployed) => {
                let policies = configuration(&[], shared.run.options, &shared.prometheus.url());
                deployed.start_member(dir, &policies)?
            }
            None => start_member(dir, &repository, kubeconfig, None)?,
        };
        regraft.wait_leader(LEADER_BOUND)?;
        let log = regraft.members().next().context("a member")?.log().into();
        Ok(Self {
            shared,
            turns,
            watch: Stopwatch::start(),
            repository,
            person,
            regraft,
            deployed,
            audit_mark,
            ledger: Ledger::default(),
            diffs: Vec::new(),
            log,
            log_bytes: 0,
            pages: Vec::new(),
            incidents: BTreeMap::new(),
        })
    }

    /// Pushes the files of the shops, and declares their applications to regraft or to the deployer.
    pub(super) fn add_shops(&self) -> Result<()> {
        if self.deployed.is_none() {
            let Shared {
                run, prometheus, ..
            } = self.shared;
            let fleet = configuration(self.turns, run.options, &prometheus.url());
            self.person.write(".regraft/fleet.yaml", &fleet)?;
        }
        self.person.commit("Add the shops")?;
        self.person.push()?;
        let Some(deployed) = &self.deployed else {
            return Ok(());
        };
        for Turn { namespace, .. } in self.turns {
            for (name, folder) in APPLICATIONS {
                let path = format!("{namespace}/{folder}");
                deployed.deploy(&self.person, namespace, name, &path)?;
            }
        }
        Ok(())
    }

    /// Reads new commits, pages and incidents. Asking costs a process, so it asks only when the log has grown.
    pub(super) fn refresh(&mut self) -> Result<()> {
        for id in self.regraft.ids() {
            self.regraft.member(id)?.check()?;
        }
        self.ledger.look(&self.repository, self.watch)?;
        for action in &self.ledger.actions[self.diffs.len()..] {
            let diff = self.repository.git(["show", "--format=", &action.commit])?;
            self.diffs.push(diff);
        }
        let log_bytes = std::fs::metadata(&self.log)?.len();
        if std::mem::replace(&mut self.log_bytes, log_bytes) == log_bytes {
            return Ok(());
        }
        let log = std::fs::read_to_string(&self.log)?;
        let pages = log
            .lines()
            .filter_map(|line| line.split_once("regraft::page"));
        self.pages = pages.map(|(_, page)| page.to_owned()).collect();
        for incident in self.list("incidents")? {
            let id = incident["id"].as_str().unwrap_or_default().to_owned();
            let new = (self.watch.seconds(), Value::Null);
            self.incidents.entry(id).or_insert(new).1 = incident;
        }
        Ok(())
    }

    pub(super) fn incidents_of(&self, namespace: &str) -> impl Iterator<Item = &(f64, Value)> {
        let incidents = self.incidents.values();
        incidents.filter(move |(_, incident)| is_in(&incident["application"], namespace))
    }

    pub(super) fn pages_of(&self, namespace: &str) -> Vec<String> {
        let pages = self.pages.iter().filter(|page| {
            let mut incidents = self.incidents.iter();
            match incidents.find(|(id, _)| page.contains(&format!("subject=\"{id}\""))) {
                Some((_, (_, incident))) => is_in(&incident["application"], namespace),
                None => self.concerns(page, namespace),
            }
        });
        pages.cloned().collect()
    }

    /// The actions for a shop from this one on, each with the shop's files after it.
    pub(super) fn actions_of(&self, namespace: &str, from: usize) -> Result<Vec<(Action, Tree)>> {
        let actions = self.ledger.actions.iter().zip(&self.diffs);
        let own = actions.filter(|(_, diff)| self.concerns(diff, namespace));
        let with_files = own.skip(from).map(|(action, _)| {
            let files = tree(&self.repository, &action.commit, namespace)?;
            Ok((action.clone(), files))
        });
        with_files.collect()
    }

    /// regraft's writes to the pods of a shop that no commit asks for; beside a deployer, all forbidden ones.
    pub(super) fn unasked_writes(&self, namespace: &str) -> Result<Vec<String>> {
        if let Some(deployed) = &self.deployed {
            return deployed.forbidden_writes(namespace, self.audit_mark);
        }
        let cluster = self.shared.stage.cluster();
        let mut written = cluster.plane().regraft_requests(self.audit_mark)?.written;
        written.retain(|write| {
            write.contains(" pods") && write.contains(namespace) && !self.ledger.asks_for(write)
        });
        Ok(written)
    }

    /// The applications of a shop that have no verified revision.
    pub(super) fn unverified(&self, namespace: &str) -> Result<Vec<String>> {
        let applications = self.list("applications")?.into_iter();
        let unverified = applications.filter(|application| {
            is_in(&application["name"], namespace) && application["verified"].is_null()
        });
        Ok(unverified
            .map(|application| format!("{}: {}", application["name"], application["message"]))
            .collect())
    }

    /// A person approves the open proposal of a shop. Says whether there was one.
    pub(super) fn approve(&self, namespace: &str) -> Result<bool> {
        let is_open = |incident: &Value| {
            is_in(&incident["application"], namespace) && incident["phase"] == "Proposed"
        };
        let Some(incident) = self.list("incidents")?.into_iter().find(is_open) else {
            return Ok(false);
        };
        let id = incident["id"].as_str().unwrap_or_default();
        let hash = incident["plan"]["diffHash"].as_str().unwrap_or_default();
        self.regraft.regraft(&["approve", id, "--diff", hash])?;
        Ok(true)
    }

    /// What a person wants to read about a shop.
    pub(super) fn story(&self, namespace: &str) -> String {
        let regraft = |arguments: &[&str]| self.regraft.regraft(arguments);
        let cluster = self.shared.stage.cluster();
        let kubectl = |arguments: &str| {
            let place = ["--namespace", namespace].into_iter();
            cluster.plane().kubectl(place.chain(arguments.split(' ')))
        };
        let mut chapters = vec![
            ("pages", Ok(self.pages_of(namespace).join("\n"))),
            ("applications", regraft(&["get", "applications"])),
            ("services", regraft(&["get", "services"])),
        ];
        chapters.extend(self.incidents_of(namespace).map(|(_, incident)| {
            let id = incident["id"].as_str().unwrap_or_default();
            ("incident", regraft(&["describe", "incident", id, "--all"]))
        }));
        let commits = ["log", "--all", "--stat", "--format=%n%h %aI %an: %s"];
        chapters.extend([
            ("commits", self.repository.git(commits)),
            ("pods", kubectl("get pods -o wide")),
            ("logs", kubectl("logs -l app --prefix --tail=5")),
            ("events", kubectl("get events --sort-by=.lastTimestamp")),
        ]);
        let chapters = chapters.into_iter().map(|(title, text)| {
            let text = text.unwrap_or_else(|error| error.to_string());
            format!("== {title}\n{}\n", text.trim_end())
        });
        chapters.collect::<Vec<_>>().join("\n")
    }

    /// A text that names no shop, such as the cordon of a node, concerns all of them.
    fn concerns(&self, text: &str, namespace: &str) -> bool {
        let mut turns = self.turns.iter();
        text.contains(namespace) || !turns.any(|turn| text.contains(&turn.namespace))
    }

    fn list(&self, kind: &str) -> Result<Vec<Value>> {
        Ok(items(self.regraft.json(&["get", kind])?))
    }
}

fn is_in(application: &Value, namespace: &str) -> bool {
    let name = application.as_str();
    name.is_some_and(|name| name.starts_with(namespace))
}
