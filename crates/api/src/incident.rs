//! Incidents, with what explains them.

use crate::application::{ApplicationDocument, targets_of};
use crate::spread::with_spread;
use crate::unresolved::{Unresolved, unresolved};
use crate::waits;
use regraft_model::config::Mode;
use regraft_model::details::FailingRequests;
use regraft_model::incident::{Incident, Phase};
use regraft_model::plan::Plan;
use regraft_model::source::{Commit, Revision};
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::time::Timestamp;
use regraft_remedy::account;
use regraft_remedy::{GitHost, change_title};
use regraft_state::record::{Lock, Veto};
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ops::Deref;

/// Shortest start of a diff's hash that is taken for the whole.
pub const HASH_CHARS_MIN: usize = 8;

/// Characters of a diff's hash in a command that is shown to be copied.
pub const HASH_CHARS_SHOWN: usize = 12;

/// Longest author or subject of a commit.
const QUOTE_BYTES_MAX: usize = 200;

/// An incident and everything that explains it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct IncidentDocument {
    /// The incident.
    pub incident: Incident,
    /// The application's mode; of an incident that ended, the one it was decided in, when that was recorded.
    pub mode: Option<Mode>,
    /// The lock it holds.
    pub lock: Option<Lock>,
    /// Who suspended the application, and why.
    pub suspended: Option<String>,
    /// The application in each of its clusters.
    pub targets: Vec<ApplicationDocument>,
    /// The plan's edits as a unified diff; empty when the answering member cannot read the files.
    pub diff: String,
    /// The suspect commits, oldest first, as far as the answering member can read them.
    #[serde(default)]
    pub suspects: Vec<CommitDocument>,
    /// The veto of its repair.
    #[serde(default)]
    pub veto: Option<Veto>,
    /// The pull request of its proposal.
    #[serde(default)]
    pub pull_request: Option<PullRequestDocument>,
    /// Present if it has ended, and its service is not well yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unresolved: Option<Unresolved>,
    /// The requests that fail now, or that failed before the repair, if another symptom opened the incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_requests: Option<FailingRequests>,
}

/// An incident in a list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListedIncident {
    /// The incident.
    #[serde(flatten)]
    pub incident: Incident,
    /// Present if it has ended, and its service is not well yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unresolved: Option<Unresolved>,
}

impl Deref for ListedIncident {
    type Target = Incident;

    fn deref(&self) -> &Incident {
        &self.incident
    }
}

/// A pull request, or a merge request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PullRequestDocument {
    /// Its page, by HTTP or HTTPS.
    pub url: String,
    /// Its number in the project.
    pub number: u64,
    /// The login of the user who merged it, if the forge names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged_by: Option<String>,
}

/// A commit, as people recognise it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommitDocument {
    /// Its id.
    pub revision: Revision,
    /// `Name <mail>`; empty when the commit cannot be read.
    pub author: String,
    /// The first line of its message.
    pub subject: String,
    /// When it was committed, by the committer's clock.
    pub at: Timestamp,
    /// Its page on the Git host, if regraft knows the host's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<CommitLink>,
}

/// Where people read about a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommitLink {
    /// The page of its pull request, or else that of the commit.
    pub url: String,
    /// The number of its pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<u64>,
    /// The title of its pull request, or else its subject.
    pub title: String,
}

impl CommitDocument {
    /// A commit with its link.
    #[must_use]
    pub fn on_host(commit: Commit, host: Option<&GitHost>) -> Self {
        let link = host.map(|host| host.link(&commit)).map(|link| CommitLink {
            url: link.url,
            pull_request: link.pull_request,
            title: bounded(&change_title(&commit)),
        });
        Self {
            link,
            ..commit.into()
        }
    }

    /// The title of its pull request, or else its subject.
    #[must_use]
    pub fn title(&self) -> &str {
        self.link.as_ref().map_or(&self.subject, |link| &link.title)
    }

    /// Its author's name, without the mail address.
    #[must_use]
    pub fn author_name(&self) -> &str {
        self.author.split(" <").next().unwrap_or_default()
    }

    /// `commit 1a2b3c4d ("Release 2") by Ada`.
    #[must_use]
    pub fn in_words(&self) -> String {
        let id = self.revision.short();
        match self.author_name() {
            "" => format!("commit {id}"),
            name => format!("commit {id} (\"{}\") by {name}", self.title()),
        }
    }

    /// A commit of which only the id is known.
    #[must_use]
    pub fn unknown(revision: Revision) -> Self {
        Self {
            revision,
            author: String::new(),
            subject: String::new(),
            at: Timestamp::default(),
            link: None,
        }
    }
}

impl From<Commit> for CommitDocument {
    fn from(commit: Commit) -> Self {
        Self {
            author: bounded(&commit.author),
            subject: bounded(&commit.short_subject()),
            at: commit.committed_at,
            revision: commit.revision,
            link: None,
        }
    }
}

fn bounded(text: &str) -> String {
    truncate(&redact(&one_line(text)), QUOTE_BYTES_MAX)
}

/// Every incident with what it waits for, newest first.
#[must_use]
pub fn incidents(view: &View) -> Vec<Incident> {
    let incidents = view.incidents.values();
    let mut rows: Vec<Incident> = incidents.map(|incident| shown(view, incident)).collect();
    newest_first(&mut rows);
    rows
}

fn shown(view: &View, incident: &Incident) -> Incident {
    with_spread(view, waits::with_wait(view, incident))
}

/// The same, each with whether it is unresolved.
#[must_use]
pub fn listed_incidents(view: &View) -> Vec<ListedIncident> {
    let listed = |incident| ListedIncident {
        unresolved: unresolved(view, &incident),
        incident,
    };
    incidents(view).into_iter().map(listed).collect()
}

/// The one order of incidents wherever they are listed.
pub fn newest_first(incidents: &mut [Incident]) {
    incidents.sort_by(|one, other| {
        let by_age = other.opened_at.cmp(&one.opened_at);
        by_age.then_with(|| one.id.cmp(&other.id))
    });
}

/// An incident and what explains it; the caller adds what Git and the forge know.
#[must_use]
pub fn incident(view: &View, incident: &Incident, diff: String) -> IncidentDocument {
    let application = view.application(&incident.application);
    let mut vetoes = view.vetoes.values();
    let (current, failing_requests) = with_current_impact(view, shown(view, incident));
    IncidentDocument {
        mode: match incident.is_open() {
            true => application.map(|application| application.mode),
            // The application's mode of today says nothing of what was decided then.
            false => vetoable(incident).map(|plan| plan.mode),
        },
        lock: view.locks.get(&incident.id).cloned(),
        suspended: application.and_then(|it| Some(waits::suspended(view, it)?.why)),
        targets: targets_of(view, &incident.application),
        diff,
        suspects: Vec::new(),
        pull_request: None,
        unresolved: unresolved(view, incident),
        veto: vetoes.find(|veto| veto.incident == incident.id).cloned(),
        incident: current,
        failing_requests,
    }
}

/// An incident with what its users suffer now. A resolved one shows only what it recorded.
pub(crate) fn with_current_impact(
    view: &View,
    mut incident: Incident,
) -> (Incident, Option<FailingRequests>) {
    let details = incident.details.as_ref();
    let recorded = details.and_then(|details| details.failing_requests.clone());
    if !incident.is_open() && unresolved(view, &incident).is_none() {
        return (incident, recorded);
    }
    let mut failing_requests = account::update(&mut incident, &view.statuses);
    // While a repair takes effect, a falling rate would understate the failure.
    if incident.phase == Phase::Committed {
        failing_requests = FailingRequests::worse(recorded, failing_requests);
    }
    (incident, failing_requests)
}

/// The plan that a veto forbids: the newest one, or between two rungs the last action.
#[must_use]
pub fn vetoable(incident: &Incident) -> Option<&Plan> {
    let mut earlier = incident.attempts.iter().map(|it| &it.plan);
    let last_action = || earlier.rfind(|it| it.action.remedy().is_some());
    incident.plan.as_ref().or_else(last_action)
}
