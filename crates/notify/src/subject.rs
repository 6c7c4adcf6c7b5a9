//! The subjects of notifications, and their current state.

use crate::message::Words;
use crate::record::{Change, Record};
use crate::{escalation, freeze, pages};
use regraft_api::{Severity, is_blocked, severity};
use regraft_model::config::Mode;
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_model::plan::Delivery;
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::waiting::standing_page;
use regraft_model::words;
use regraft_model::{SignalClass, StepReason};
use regraft_state::view::View;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// regraft withdraws a proposal to plan it again on a new head. Its page stays this long, so that it does not ring twice.
const WITHDRAWAL_HOLD: Seconds = Seconds(60);
/// After a repair that did not help, regraft takes its next step within this time.
const NEXT_STEP_HOLD: Seconds = Seconds(15);

/// All subjects, by their keys.
pub type Subjects = BTreeMap<String, Subject>;

/// The ended incidents and other pages that are not over, and that a receiver may know of, by their keys. The state alone
/// does not show which clusters they wait for.
#[derive(Clone, Debug, Default)]
pub struct Known(pub(crate) BTreeMap<String, About>);

/// An incident, or a page that is no incident.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    /// What it is.
    pub about: About,
    /// Its newest real change.
    pub turn: Turn,
    /// Distinguishes two turns of one kind: the hash of a plan's diff.
    pub mark: String,
    /// How much it asks of people now.
    pub severity: Severity,
    /// The most that it ever asked.
    pub peak: Severity,
    /// Whether it goes on.
    pub standing: Standing,
    /// When its incident ended.
    pub ended_at: Option<Timestamp>,
    /// The text of a page. An incident has a story instead.
    pub words: Option<Words>,
}

/// All that regraft needs to resolve a subject after it has left the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct About {
    /// The id of an incident, or a name such as `hook/shop`.
    pub key: String,
    /// Its kind.
    pub kind: Kind,
    /// A few words that never change.
    pub title: String,
    /// Its application.
    pub application: Option<String>,
    /// The other applications that its proposal changes, or that it affects. Their routes take it too.
    #[serde(skip)]
    pub also_changes: Vec<String>,
    /// The namespace of the failing workload.
    pub namespace: Option<String>,
    /// The clusters that show it.
    pub clusters: BTreeSet<String>,
    /// When it began; for a page, when the receiver was first notified.
    pub since: Option<Timestamp>,
}

words! {
    /// The kinds of subjects, by the names of their alerts.
    pub enum Kind {
        /// An incident.
        Incident => "RegraftIncident",
        /// Repairs are paused in a repository after a force push.
        HistoryRewritten => "RegraftHistoryRewritten",
        /// Another cluster answers under a known name.
        ClusterChanged => "RegraftClusterChanged",
        /// A hook failed.
        HookFailed => "RegraftHookFailed",
        /// A workload fails while a commit is held.
        HeldFailure => "RegraftHeldFailure",
        /// A version that has failed before arrives in a cluster, or is held.
        BadVersion => "RegraftBadVersion",
        /// A member cannot do its work.
        MemberFault => "RegraftMemberFault",
        /// A source of evidence that regraft had gives none; since format 6.
        BlindSpot => "RegraftBlindSpot",
        /// A release failed for a while when regraft had no metrics; since format 6.
        MissedFailure => "RegraftMissedFailure",
        /// A member cannot do what its peers can.
        SickMember => "RegraftSickMember",
        /// `regraft notify test`.
        Test => "RegraftTest",
    }
}

words! {
    /// The real changes. A wait or a lock is none.
    pub enum Turn {
        /// It began.
        Opened => "opened",
        /// In the mode `observe`, regraft has a plan.
        WouldRepair => "would-repair",
        /// A proposal waits for a person.
        Proposed => "proposed",
        /// A person approved it.
        Approved => "approved",
        /// The repair is committed.
        Repaired => "repaired",
        /// It needs a person.
        Escalated => "escalated",
        /// It ended without an escalation. It stays firing until its service is well.
        Ended => "ended",
        /// It no longer needs a person.
        Resolved => "resolved",
    }
}

/// Whether a subject goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It does.
    Firing,
    /// Its state is unknown. It stays with the receivers that have it, and goes to no other.
    Unsure,
    /// It is about to change: it has just ended and may be over in a moment, or is between two attempts. Nobody hears of it yet.
    Settling,
    /// It is over.
    Over,
}

/// Every subject that the state shows, and every known page that it does not prove to be over.
#[must_use]
pub fn subjects(view: &View, known: &Known, now: Timestamp) -> Subjects {
    let incidents = view.incidents.values();
    let incidents = incidents.map(|it| Subject::of_incident(view, it, now));
    let dropped = known
        .0
        .values()
        .filter_map(|it| escalation::of_dropped(view, it));
    let all = incidents
        .chain(crate::sickness::of_members(view))
        .chain(dropped)
        .chain(freeze::of_repositories(view))
        .chain(pages::of_targets(view, known, now))
        .chain(crate::lost_sources::subjects(view, now));
    all.map(|it| (it.about.key.clone(), it)).collect()
}

impl Known {
    /// For a new leader.
    #[must_use]
    pub fn of_records<'a>(records: impl IntoIterator<Item = &'a Record>) -> Self {
        let mut known = BTreeMap::new();
        for record in records {
            let stands = |change: &Change| change.turn == Turn::Escalated || change.is_unresolved();
            if record.newest().is_some_and(stands) {
                let about = &record.about;
                let all = known
                    .entry(about.key.clone())
                    .or_insert_with(|| about.clone());
                all.clusters.extend(about.clusters.iter().cloned());
            }
        }
        Self(known)
    }

    /// For the next look of the same leader.
    #[must_use]
    pub fn of_subjects(subjects: &Subjects) -> Self {
        let pages = subjects.iter().filter(|(_, subject)| {
            matches!(subject.turn, Turn::Escalated | Turn::Ended)
                && subject.standing != Standing::Over
        });
        Self(
            pages
                .map(|(key, it)| (key.clone(), it.about.clone()))
                .collect(),
        )
    }
}

impl Subject {
    /// How an incident stands.
    #[must_use]
    pub fn of_incident(view: &View, incident: &Incident, now: Timestamp) -> Self {
        let about = about(incident);
        let (turn, standing) = turn(view, incident, now);
        let plan = incident.plan.as_ref();
        let current = severity(incident, mode(view, incident));
        let signal = incident.class.signal();
        let mut approvals = incident.attempts.iter().map(|it| &it.approval);
        let earlier = match plan.map(|it| it.delivery) {
            _ if signal.is_some_and(SignalClass::is_quiet) => Severity::Info,
            Some(Delivery::Propose) => Severity::Critical,
            _ if approvals.any(Option::is_some) => Severity::Critical,
            _ if signal.is_some_and(SignalClass::is_informational) => Severity::Info,
            _ => Severity::Warning,
        };
        let has_mark = match turn {
            Turn::WouldRepair | Turn::Proposed | Turn::Repaired => true,
            // It is open again, after regraft has withdrawn a proposal.
            Turn::Opened => earlier == Severity::Critical,
            _ => false,
        };
        let hash = plan.filter(|_| has_mark).map(|it| it.diff_hash.chars());
        let hash = hash.into_iter().flatten();
        let mark = match (turn, incident.attempts.len()) {
            // It is open again for the next rung. A receiver would drop the message under the id of the first one.
            (Turn::Opened, earlier @ 1..) => format!("attempt-{}", earlier + 1),
            // An escalation may follow, and is news then.
            (Turn::Escalated, _) if incident.is_open() => {
                match standing_page(incident).filter(|page| !page.is(StepReason::Paged)) {
                    Some(page) => format!("blocked-{}", page.at.0),
                    None => "blocked".to_owned(),
                }
            }
            _ => hash.take(regraft_api::HASH_CHARS_SHOWN).collect(),
        };
        // An acknowledgement is news, so that pagers stop ringing.
        let mark = match incident.acknowledgement() {
            Some(_) if standing == Standing::Firing => format!("{mark}{ACKNOWLEDGED}"),
            _ => mark,
        };
        Self {
            about,
            turn,
            mark,
            severity: match turn {
                Turn::Approved => current.at_most(Severity::Warning),
                Turn::Resolved => Severity::Info,
                Turn::Ended if standing != Standing::Over => current.at_least(Severity::Warning),
                _ => current,
            },
            peak: current.at_least(earlier),
            standing,
            ended_at: incident.ended_at,
            words: None,
        }
    }
}

/// The end of the mark of an acknowledged incident.
pub(crate) const ACKNOWLEDGED: &str = "-acknowledged";

/// The mode, chosen as the story chooses it.
fn mode(view: &View, incident: &Incident) -> Option<Mode> {
    let outcome = incident.outcome.as_ref();
    // Only the severity of a page depends on it.
    if !is_blocked(incident) {
        outcome.filter(|it| it.kind == OutcomeKind::Escalated)?;
    }

    let decided_in = regraft_api::vetoable(incident).map(|plan| plan.mode);
    decided_in.or_else(|| Some(view.application(&incident.application)?.mode))
}

fn about(incident: &Incident) -> About {
    let failing = incident
        .targets
        .values()
        .flatten()
        .map(|it| &it.symptom.workload);
    let mut workloads = failing.chain(incident.signals.values().flatten().map(|it| &it.workload));
    let clusters = incident.targets.keys().chain(incident.signals.keys());
    let is_up_to_people =
        incident.is_asked_for() || incident.newest_step(StepReason::Proposed).is_some();
    let others = incident.other_applications().filter(|_| is_up_to_people);
    About {
        key: incident.id.to_string(),
        kind: Kind::Incident,
        title: regraft_api::failover_title(incident).unwrap_or_else(|| {
            format!(
                "{}: {}",
                incident.application,
                regraft_api::class_name(incident)
            )
        }),
        application: Some(incident.application.to_string()),
        also_changes: others.map(ToString::to_string).collect(),
        namespace: workloads
            .find(|it| !it.namespace.is_empty())
            .map(|it| it.namespace.clone()),
        clusters: clusters.map(ToString::to_string).collect(),
        since: Some(incident.opened_at),
    }
}

fn turn(view: &View, incident: &Incident, now: Timestamp) -> (Turn, Standing) {
    let delivery = incident.plan.as_ref().map(|plan| plan.delivery);
    let turn = match (incident.phase, incident.outcome.as_ref().map(|it| it.kind)) {
        (_, Some(OutcomeKind::Escalated)) => {
            return match escalation::standing(view, incident, now) {
                Standing::Over => (Turn::Resolved, Standing::Over),
                standing => (Turn::Escalated, standing),
            };
        }
        (Phase::Ended, _) => return (Turn::Ended, escalation::standing(view, incident, now)),
        // A page stands while regraft goes on, and later turns only update it.
        _ if standing_page(incident).is_some_and(|page| page.at >= incident.phase_since)
            && is_blocked(incident) =>
        {
            Turn::Escalated
        }
        // The page has announced the take-back. Its result follows with the end of the incident.
        (Phase::Committed, _) if incident.was_made_worse() && is_blocked(incident) => {
            Turn::Escalated
        }
        (Phase::Committed, _) => Turn::Repaired,
        (Phase::Proposed, _) if standing_page(incident).is_some() => Turn::Proposed,
        (Phase::Open, _) if is_between_attempts(incident, now) => {
            return (Turn::Escalated, Standing::Settling);
        }
        _ if is_blocked(incident) && delivery != Some(Delivery::Observe) => Turn::Escalated,
        _ if incident.is_approved() => Turn::Approved,
        (Phase::Proposed, _) => Turn::Proposed,
        _ if delivery == Some(Delivery::Observe) => Turn::WouldRepair,
        (Phase::Open, _)
            if delivery == Some(Delivery::Propose)
                && now < incident.phase_since.plus(WITHDRAWAL_HOLD) =>
        {
            return (Turn::Opened, Standing::Unsure);
        }
        _ => Turn::Opened,
    };
    (turn, Standing::Firing)
}

/// Whether an incident has paged for a repair that did not help, and is about to take its next step. That step says more.
fn is_between_attempts(incident: &Incident, now: Timestamp) -> bool {
    incident.newest_step(StepReason::NextRung).is_some()
        && !incident.was_made_worse()
        && standing_page(incident).is_some()
        && now < incident.phase_since.plus(NEXT_STEP_HOLD)
}
