//! The page for a repository in which a force push has paused repairs. It ends when a person resumes them.

use crate::message::{Words, plain};
use crate::pages::page;
use crate::subject::{Kind, Subject};
use regraft_api::Severity;
use regraft_model::config::Mode;
use regraft_state::compat::Feature;
use regraft_state::record::Head;
use regraft_state::view::View;

/// One page for each frozen repository.
pub(crate) fn of_repositories(view: &View) -> Vec<Subject> {
    // An older member could not read the records of this kind of page.
    if view.format < Feature::Rewrites.since() {
        return Vec::new();
    }
    let frozen = view.heads.values().filter(|head| head.frozen.is_some());
    frozen.map(|head| of_repository(view, head)).collect()
}

fn of_repository(view: &View, head: &Head) -> Subject {
    let Head {
        repository, branch, ..
    } = head;
    let words = Words {
        headline: format!("Repairs are paused in the repository {repository}"),
        why: plain(&format!(
            "Someone rewrote the history of the branch {branch}, for example with a force push. Its commits are still deployed, but regraft repairs none of its applications."
        )),
        next: format!(
            "someone must review the branch's history, and run `regraft resume --repository {repository}`."
        ),
        ..Words::default()
    };
    let mut subject = page(
        Kind::HistoryRewritten,
        format!("history/{repository}"),
        words,
    );
    let mut stops_repairs = false;
    let applications = view.fleets().flat_map(|fleet| fleet.applications.values());
    for application in applications.filter(|application| application.repository == *repository) {
        // The routes of each affected team take the page.
        subject
            .about
            .also_changes
            .push(application.name.to_string());
        let clusters = application.clusters.iter().map(ToString::to_string);
        subject.about.clusters.extend(clusters);
        stops_repairs |= application.mode != Mode::Observe;
    }
    if !stops_repairs {
        (subject.severity, subject.peak) = (Severity::Warning, Severity::Warning);
    }
    subject
}
