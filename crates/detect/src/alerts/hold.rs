//! Whether the Alertmanagers let regraft repair an application now.

use super::Subject;
use super::alertmanager::{Alertmanager, Reach, WhenUnreachable};
use super::silence::Silence;
use regraft_model::id::ClusterName;
use regraft_model::time::Timestamp;

/// Why regraft commits and proposes nothing for an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// What follows from it.
    pub kind: HoldKind,
    /// The name of the Alertmanager.
    pub alertmanager: String,
    /// Who silenced it, why and until when, or why nobody can tell.
    pub message: String,
    /// The end of the silence.
    pub until: Option<Timestamp>,
}

/// How much people know of a held repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldKind {
    /// Silences cover every cluster in which something is wrong: people know of it.
    Silenced,
    /// The commit would reach a silenced place, but something is wrong in a cluster that nobody silenced.
    PartlySilenced,
    /// The silences of an Alertmanager are not known.
    Unknown,
    /// This member has not heard from an Alertmanager yet.
    Starting,
}

/// A repair is one commit for all clusters, so a silence in any of them holds it.
#[must_use]
pub fn hold(alertmanagers: &[Alertmanager], now: Timestamp, subject: &Subject) -> Option<Hold> {
    let longest = |cluster: &ClusterName| {
        let all = alertmanagers.iter().flat_map(|alertmanager| {
            let silences = alertmanager.silences_of(now, subject, cluster);
            silences.map(move |silence| (alertmanager, silence))
        });
        let (alertmanager, silence) =
            all.max_by_key(|(_, silence)| (silence.span.end, &silence.id))?;
        Some(silenced(alertmanager, silence, subject, cluster))
    };
    // A member that has just started cannot tell yet whether a silence covers the rest.
    let doubt = doubt(alertmanagers, now, subject);
    if doubt
        .as_ref()
        .is_some_and(|hold| hold.kind == HoldKind::Starting)
    {
        return doubt;
    }
    let mut clusters = subject.failing.iter().chain(&subject.clusters);
    let Some(mut hold) = clusters.find_map(longest) else {
        return doubt;
    };
    if let Some(cluster) = subject
        .failing
        .iter()
        .find(|cluster| longest(cluster).is_none())
    {
        hold.kind = HoldKind::PartlySilenced;
        hold.message += &format!(
            "; nobody silenced {cluster}, but a repair commit would change the silenced cluster too"
        );
    }
    Some(hold)
}

impl Alertmanager {
    /// Whether the message of a hold of the kind [`HoldKind::Silenced`] is about one of its silences.
    #[must_use]
    pub fn is_source_of(&self, message: &str) -> bool {
        regraft_model::details::message_names_alertmanager(message, &self.name)
    }
}

fn silenced(
    alertmanager: &Alertmanager,
    silence: &Silence,
    subject: &Subject,
    cluster: &ClusterName,
) -> Hold {
    let Silence { id, author, .. } = silence;
    let (application, until) = (&subject.application, silence.span.end);
    let why = match silence.comment.as_str() {
        "" => String::new(),
        comment => format!(": {comment}"),
    };
    Hold {
        kind: HoldKind::Silenced,
        alertmanager: alertmanager.name.clone(),
        // Incidents from before format 5 have the name only in these words.
        message: format!(
            "{author} silenced {application} in {cluster} until {until}{why} (silence {id} of Alertmanager {})",
            alertmanager.name
        ),
        until: Some(until),
    }
}

fn doubt(alertmanagers: &[Alertmanager], now: Timestamp, subject: &Subject) -> Option<Hold> {
    let doubts = alertmanagers.iter().filter_map(|alertmanager| {
        let problem = alertmanager.problem(now)?;
        let kind = match (alertmanager.reach(), alertmanager.coverage.when_unreachable) {
            (Reach::Starting, _) => HoldKind::Starting,
            (_, WhenUnreachable::Wait) => HoldKind::Unknown,
            (_, WhenUnreachable::Repair) => return None,
        };
        let name = &alertmanager.name;
        let matters = subject
            .clusters
            .iter()
            .any(|cluster| alertmanager.speaks_for(cluster));
        matters.then(|| Hold {
            kind,
            alertmanager: name.clone(),
            message: format!("regraft cannot read the silences of Alertmanager {name}: {problem}"),
            until: None,
        })
    });
    doubts.min_by_key(|hold| hold.kind != HoldKind::Starting)
}
