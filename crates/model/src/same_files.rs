//! The same files under a new commit are the same revision.
//!
//! A force push replaces commits that statuses, releases and incidents still name. Those records also have the id of the
//! application's inputs, so the replacement can be found even in a clone that never had the old commit.

use crate::finding::TargetStatus;
use crate::{Revision, TreeId};

/// Describes a revision by the files of one application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SameFiles {
    /// The application's inputs at the revision. If they are not recorded, only the old commit can tell them.
    pub inputs: Option<TreeId>,
    /// Inputs that came after it. A revert of them restores the same files, and must not be taken for the revision itself.
    pub followed_by: Option<TreeId>,
}

impl SameFiles {
    /// Takes the inputs of a revision from the statuses of an application's targets.
    #[must_use]
    pub fn of<'a>(
        revision: &Revision,
        statuses: impl IntoIterator<Item = &'a TargetStatus>,
    ) -> Self {
        let mut statuses = statuses.into_iter();
        Self {
            inputs: statuses.find_map(|status| inputs_at(status, revision)),
            followed_by: None,
        }
    }

    /// Picks the revision among the states of an application, which are newest first. It reads no more of them than it needs.
    ///
    /// # Errors
    /// The first error among the states that it reads.
    pub fn find<E>(
        &self,
        states: impl IntoIterator<Item = Result<(Revision, TreeId), E>>,
    ) -> Result<Option<Revision>, E> {
        let Some(wanted) = &self.inputs else {
            return Ok(None);
        };
        let mut is_before = self.followed_by.is_none();
        let mut newest = None;
        for state in states {
            let (revision, inputs) = state?;
            is_before |= self.followed_by.as_ref() == Some(&inputs);
            if inputs == *wanted {
                if is_before {
                    return Ok(Some(revision));
                }
                newest = newest.or(Some(revision));
            }
        }
        Ok(newest)
    }
}

fn inputs_at(status: &TargetStatus, revision: &Revision) -> Option<TreeId> {
    let untried = status.untried.values();
    let last_good = untried.filter_map(|untried| untried.last_good.as_ref());
    let earlier = status.earlier.values().chain(last_good);
    let earlier = earlier.map(|earlier| &earlier.verified);
    let changes = status.traffic.changes.iter();
    let replaced = changes.filter_map(|change| Some(&change.verification.as_ref()?.replaced));
    let current = status.verified.iter().chain(&status.applied);
    let mut known = current.chain(earlier).chain(replaced);
    // The inputs of another tool's application are empty until regraft has built it.
    let found = known.find(|inputs| inputs.revision == *revision && !inputs.tree.0.is_empty());
    found.map(|inputs| inputs.tree.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;
    use crate::finding::{AppliedInputs, EarlierInputs};
    use crate::parked::Untried;

    /// `states` has a letter for the inputs of each commit, newest first. Returns the position of the match.
    fn position(states: &str, inputs: char, followed_by: Option<char>) -> Option<String> {
        let tree = |letter: char| TreeId(letter.to_string());
        let files = SameFiles {
            inputs: Some(tree(inputs)),
            followed_by: followed_by.map(tree),
        };
        let states = states.chars().enumerate();
        let states =
            states.map(|(index, letter)| Ok::<_, ()>((Revision(index.to_string()), tree(letter))));
        files.find(states).unwrap().map(|revision| revision.0)
    }

    #[test]
    fn the_last_revision_that_a_parked_workload_ran_has_known_files() {
        let (revision, tree) = (Revision("ran".to_owned()), TreeId("a".to_owned()));
        let last_good = EarlierInputs {
            inputs: "old".to_owned(),
            verified: AppliedInputs {
                revision: revision.clone(),
                tree: tree.clone(),
                at: Timestamp(1),
            },
            until: Timestamp(2),
        };
        let untried = Untried {
            inputs: "new".to_owned(),
            revision: Revision("parked".to_owned()),
            since: Timestamp(2),
            parking: None,
            has_run: false,
            last_good: Some(last_good),
        };
        let status = TargetStatus {
            untried: [("Deployment.apps shop/web".to_owned(), untried)].into(),
            ..TargetStatus::default()
        };
        assert_eq!(SameFiles::of(&revision, [&status]).inputs, Some(tree));
    }

    #[test]
    fn a_revision_is_the_newest_with_its_files_before_those_that_followed_it() {
        assert_eq!(position("bacac", 'a', None).as_deref(), Some("1"));
        assert_eq!(position("abaca", 'a', Some('b')).as_deref(), Some("2"));
        assert_eq!(position("cbab", 'b', Some('b')).as_deref(), Some("1"));
        // The force push has dropped what followed, or the revision itself.
        assert_eq!(position("caca", 'a', Some('b')).as_deref(), Some("1"));
        assert_eq!(position("bc", 'a', Some('b')), None);
    }
}
