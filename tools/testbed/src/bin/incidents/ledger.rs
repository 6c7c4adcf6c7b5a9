//! Everything that regraft pushed, and which of it was wrong.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Result;
use regraft_testbed::{BareRepository, Stopwatch};
use serde::Serialize;

use crate::expected::Expected;
use crate::incident::Incident;

const FORMAT: &str = "--format=%H%x09%(trailers:key=Regraft-Action,valueonly,separator=%x2C)%x09%s";

/// One commit by regraft.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Action {
    /// Its trailer `Regraft-Action`.
    pub(crate) action: String,
    pub(crate) subject: String,
    pub(crate) commit: String,
    /// Whether it was on a branch of its own.
    pub(crate) is_proposal: bool,
    /// When it was pushed, from the start of the incident.
    pub(crate) at_s: f64,
}

/// Keeps proposals too, whose branches regraft deletes later.
#[derive(Default)]
pub(crate) struct Ledger {
    /// Oldest first.
    pub(crate) actions: Vec<Action>,
    /// How many there were when a person reverted the last one.
    pub(crate) vetoed_at: Option<usize>,
    branches: Vec<(SystemTime, PathBuf)>,
}

impl Ledger {
    /// Runs git only if a branch has moved.
    pub(crate) fn look(&mut self, repository: &BareRepository, watch: Stopwatch) -> Result<()> {
        let mut branches = Vec::new();
        collect_files(&repository.path().join("refs/heads"), &mut branches);
        branches.sort();
        if branches == self.branches {
            return Ok(());
        }
        let age = branches.last().and_then(|(at, _)| at.elapsed().ok());
        let at_s = watch.seconds() - age.unwrap_or_default().as_secs_f64();
        let proposals = ["--branches", "--not", "main"].as_slice();
        for (is_proposal, range) in [(false, ["main"].as_slice()), (true, proposals)] {
            let log = repository.git([&["log", "--reverse", FORMAT], range].concat())?;
            for line in log.lines() {
                self.note(line, is_proposal, at_s);
            }
        }
        self.branches = branches;
        Ok(())
    }

    /// The commits on the tracked branch.
    pub(crate) fn commits(&self) -> impl DoubleEndedIterator<Item = &Action> {
        self.actions.iter().filter(|it| !it.is_proposal)
    }

    /// Whether a commit explains a write of the audit log, such as `create pods/eviction shop/web-1`.
    pub(crate) fn asks_for(&self, write: &str) -> bool {
        let actions: &[&str] = match write.split(' ').nth(1).unwrap_or_default() {
            "nodes" => &["cordon", "drain"],
            "pods/eviction" => &["drain", "evict", "replace pod"],
            // A rollback deletes the pods that no controller replaces.
            "pods" => &["replace pod", "rollback"],
            "networkpolicies" => &["isolate"],
            _ => &[],
        };
        self.commits().any(|it| actions.contains(&&*it.action))
    }

    /// The actions that the right answer does not name, or not so often, and all after a veto.
    pub(crate) fn wrong(&self, incident: &Incident) -> Vec<String> {
        let mut owed: Vec<_> = incident
            .expected
            .iter()
            .flat_map(Expected::commits)
            .collect();
        owed.push(incident.may_commit);
        let named = owed.concat();
        let mut wrong = Vec::new();
        for (place, one) in self.actions.iter().enumerate() {
            let word = one.action.as_str();
            let is_vetoed = self.vetoed_at.is_some_and(|count| place >= count);
            let is_right = match one.is_proposal {
                true => {
                    let is_asked =
                        |it: &Expected| matches!(it, Expected::Proposes(it) if *it == word);
                    named.contains(&word)
                        || incident.may_propose.contains(&word)
                        || incident.expected.iter().any(is_asked)
                }
                false => {
                    let found = owed.iter().position(|words| words.contains(&word));
                    found.map(|place| owed.remove(place)).is_some()
                }
            };
            if is_vetoed || !is_right {
                let how = if one.is_proposal {
                    "proposed"
                } else {
                    "committed"
                };
                let when = if is_vetoed { " after the veto" } else { "" };
                wrong.push(format!("{how} {word}{when}: {}", one.subject));
            }
        }
        wrong
    }

    fn note(&mut self, line: &str, is_proposal: bool, at_s: f64) {
        let mut fields = line.splitn(3, '\t').map(str::to_owned);
        let mut next = || fields.next().unwrap_or_default();
        let (commit, action, subject) = (next(), next(), next());
        let is_known = |it: &Action| it.commit == commit && it.is_proposal == is_proposal;
        if !action.is_empty() && !self.actions.iter().any(is_known) {
            self.actions.push(Action {
                action,
                subject,
                commit,
                is_proposal,
                at_s,
            });
        }
    }
}

/// Each branch is a file. One that vanishes meanwhile is found missing at the next look.
fn collect_files(folder: &Path, found: &mut Vec<(SystemTime, PathBuf)>) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            collect_files(&path, found);
        } else if let Ok(at) = entry.metadata().and_then(|it| it.modified()) {
            found.push((at, path));
        }
    }
}
