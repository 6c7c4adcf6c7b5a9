//! What the other applications ask for in the cluster of a target, as Git says at the recorded heads: whoever works on
//! them, the answer is the same.

use super::Sources;
use crate::{Bug, MemberState};
use regraft_diff::{Claim, Neighbours};
use regraft_model::{Application, ApplicationName, ObjectKey, TargetKey};
use std::cell::OnceCell;
use std::collections::BTreeSet;

impl Sources {
    /// The other applications that are for the cluster of a target.
    pub(crate) fn neighbours_of<'a>(
        &'a self,
        target: &'a TargetKey,
    ) -> impl Iterator<Item = &'a Application> {
        let all = self.fleets().flat_map(|fleet| fleet.applications.values());
        all.filter(|it| it.name != target.application && it.clusters.contains(&target.cluster))
    }

    /// What they ask for, for one reconcile of the target.
    pub(crate) fn others<'a>(
        &'a self,
        state: &'a MemberState,
        target: &'a TargetKey,
    ) -> Others<'a> {
        Others {
            state,
            sources: self,
            target,
            known: OnceCell::new(),
        }
    }

    /// What is known of an application's files at the head.
    fn asked(&self, state: &MemberState, application: &Application) -> NeighbourFiles<'_> {
        let Some(tracked) = self.read_head(state, &application.repository) else {
            return NeighbourFiles::NotRead;
        };
        let Some(tree) = tracked.tree(application) else {
            return NeighbourFiles::Nothing;
        };
        if let Some(unclear) = self.rendered.known(application, tree) {
            return NeighbourFiles::Known(unclear);
        }
        match self.rendered.failed.get(&application.name) {
            Some((at, reason)) if tracked.revision() == Some(at) => {
                NeighbourFiles::Unreadable(reason)
            }
            _ => NeighbourFiles::NotRead,
        }
    }
}

/// What is known of an application's files.
enum NeighbourFiles<'a> {
    /// All of them, and words of those with errors.
    Known(&'a BTreeSet<String>),
    /// It has no folder.
    Nothing,
    Unreadable(&'a str),
    NotRead,
}

/// The other applications for one reconcile of a target.
pub(crate) struct Others<'a> {
    state: &'a MemberState,
    sources: &'a Sources,
    target: &'a TargetKey,
    known: OnceCell<Vec<(&'a ApplicationName, NeighbourFiles<'a>)>>,
}

impl Others<'_> {
    fn claim_of(
        &self,
        name: &ApplicationName,
        asked: &NeighbourFiles<'_>,
        key: &ObjectKey,
    ) -> Claim {
        let maybe = |why: String| Claim::Maybe {
            by: name.to_string(),
            why,
        };
        match asked {
            NeighbourFiles::Known(_) if self.sources.rendered.asks(name, key) => {
                Claim::By(name.to_string())
            }
            NeighbourFiles::Known(unclear) if unclear.contains(&key.name) => {
                maybe("a file with errors names it".to_owned())
            }
            NeighbourFiles::Known(_) | NeighbourFiles::Nothing => Claim::Nobody,
            NeighbourFiles::Unreadable(reason) => {
                maybe(format!("its files cannot be read: {reason}"))
            }
            NeighbourFiles::NotRead => Claim::NotRead,
        }
    }
}

impl Neighbours for Others<'_> {
    fn claim(&self, key: &ObjectKey) -> Claim {
        if self.state.is_planted(Bug::MovedIsGone) {
            return Claim::Nobody;
        }
        let known = self.known.get_or_init(|| {
            let others = self.sources.neighbours_of(self.target);
            others
                .map(|it| (&it.name, self.sources.asked(self.state, it)))
                .collect()
        });
        let mut found = Claim::Nobody;
        for (name, asked) in known {
            match self.claim_of(name, asked, key) {
                Claim::Nobody => {}
                claim @ Claim::By(_) => return claim,
                // Whoever is still to be read may say for certain.
                claim if found != Claim::NotRead => found = claim,
                _ => {}
            }
        }
        found
    }

    fn asks(&self, application: &str, key: &ObjectKey) -> Claim {
        let name = ApplicationName::from(application);
        let mut others = self.sources.neighbours_of(self.target);
        match others.find(|it| it.name == name) {
            Some(other) => self.claim_of(&name, &self.sources.asked(self.state, other), key),
            None if self.sources.holds(self.state, application) => Claim::Maybe {
                by: application.to_owned(),
                why: "it has not let go of it yet".to_owned(),
            },
            None => Claim::Nobody,
        }
    }
}
