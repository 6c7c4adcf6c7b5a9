//! The one comment on a person's pull request: what it would break, and what it would change. It is edited in place.

use crate::status::{State, Status};
use crate::text::markdown::Page;
use crate::{Error, Forge};
use regraft_model::id::ClusterName;
use regraft_model::problem::Problem;
use regraft_model::source::Revision;
use regraft_model::text::{counted, redact};

const MARKER: &str = "<!-- regraft dry run -->";
/// The context of the commit status. It is outside `regraft/`, whose statuses belong to the head of the branch.
const CONTEXT: &str = "regraft-dry-run";
const FINDINGS_BYTES_MAX: usize = 25_000;
const UNCHECKED_BYTES_MAX: usize = 5000;

/// What regraft found at the head of a pull request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Review {
    /// The commit.
    pub head: Revision,
    /// The mistakes that the pull request brings.
    pub findings: Vec<Finding>,
    /// What regraft did not check, and why; a sentence each.
    pub unchecked: Vec<String>,
    /// What it changes, if the settings ask for that.
    pub effects: Vec<crate::effect::Effect>,
    /// Whether they do. Without a comment, a reader would then take an unchecked change for none.
    pub shows_effects: bool,
}

/// One mistake.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// Its place and its words.
    pub problem: Problem,
    /// The clusters that refuse it; none if the files alone show it.
    pub clusters: Vec<ClusterName>,
}

impl Review {
    /// Adds a mistake. Clusters that say the same share one finding.
    pub fn add(&mut self, problem: Problem, cluster: Option<&ClusterName>) {
        match self.findings.iter_mut().find(|it| it.problem == problem) {
            Some(known) => known.clusters.extend(cluster.cloned()),
            None => {
                let clusters = cluster.cloned().into_iter().collect();
                self.findings.push(Finding { problem, clusters });
            }
        }
    }

    /// The comment's Markdown.
    #[must_use]
    pub fn comment(&self) -> String {
        let (mut page, head) = (Page::new(MARKER), self.head.short());
        if self.findings.is_empty() && !self.effects.is_empty() {
            page.headline(&format!("The effect of this pull request at {head}"));
        } else if self.findings.is_empty() && !self.unchecked.is_empty() {
            page.headline(&format!("regraft could not check everything at {head}"));
        } else if self.findings.is_empty() {
            page.headline(&format!("regraft no longer finds a problem at {head}"));
        } else {
            let problems = counted(self.findings.len(), "problem");
            page.headline(&format!("regraft finds {problems} at {head}"));
            let mut findings: Vec<&Finding> = self.findings.iter().collect();
            findings.sort();
            page.list(
                &findings.into_iter().map(told).collect::<Vec<_>>(),
                FINDINGS_BYTES_MAX,
            );
            page.paragraph(
                "This was a dry run: it changed no cluster. `regraft validate` checks the files on your machine. \
                 regraft edits this comment after each push.",
            );
        }
        crate::effect::write(&mut page, &self.effects);
        if !self.unchecked.is_empty() {
            page.paragraph("Not checked:");
            page.list(&self.unchecked, UNCHECKED_BYTES_MAX);
        }
        page.finish()
    }

    /// The commit status. It gives the place and the reason of the first problem, but not its message, which may quote a live
    /// object.
    #[must_use]
    pub fn status(&self) -> Status {
        let (state, description) = match (self.findings.iter().min(), self.unchecked.as_slice()) {
            (Some(Finding { problem, .. }), _) => (
                State::Failure,
                format!(
                    "{}, first {} at {}",
                    counted(self.findings.len(), "problem"),
                    problem.reason,
                    problem.location
                ),
            ),
            (None, []) => (State::Success, "No problem found".to_owned()),
            (None, [first, ..]) => (
                State::Success,
                format!("No problem found, but not everything was checked: {first}"),
            ),
        };
        Status::new(CONTEXT.to_owned(), state, &description)
    }

    /// Writes or edits the comment. A pull request that never had a problem or an effect gets none.
    ///
    /// # Errors
    /// Any [`Error`].
    pub fn tell(&self, forge: &Forge, number: u64) -> Result<(), Error> {
        let body = self.comment();
        let may_have_effect = self.shows_effects && !self.unchecked.is_empty();
        let has_news = !self.findings.is_empty() || !self.effects.is_empty() || may_have_effect;
        match forge.own_comment(number, MARKER)? {
            None if !has_news => Ok(()),
            None => forge.api().comment(number, &body),
            // GitLab drops the last line break.
            Some(known) if known.body.trim_end() == body.trim_end() => Ok(()),
            Some(known) => forge.api().edit_comment(number, known.id, &body),
        }
    }
}

fn told(Finding { problem, clusters }: &Finding) -> String {
    let names: Vec<&str> = clusters.iter().map(ClusterName::as_str).collect();
    let refused = match names.as_slice() {
        [] => String::new(),
        _ => format!(" in {}", names.join(", ")),
    };
    let next = match problem.action.as_str() {
        "" => String::new(),
        action => format!("; next: {action}"),
    };
    let (place, reason) = (&problem.location, &problem.reason);
    format!(
        "`{place}`: {reason}{refused}: {}{next}",
        redact(&problem.message)
    )
}
