//! Known bugs that the simulation plants, to prove that its checkers find them. Without the feature `planted`, every check
//! is false at compile time.

use crate::{Engine, MemberState};
use regraft_model::apply::{ClusterEvent, KindScope};
use regraft_model::config::Downgrades;
use regraft_model::finding::{Change, SyncState, TargetStatus};
use regraft_model::git::History;
use regraft_model::plan::{Action, TakeBack};
use regraft_model::sight::EvidenceSource;
use regraft_model::{
    Application, Health, Incident, IncidentId, Plan, Policy, Signal, SyncReason, TargetKey,
    Timestamp,
};
use regraft_remedy::{INCIDENT_TRAILER, PLAN_TRAILER};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A known bug of the stages.
#[cfg_attr(
    not(feature = "planted"),
    expect(unreachable_pub, reason = "only the simulation names it")
)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A render with problems prunes as if it were complete.
    PruneAfterProblems,
    /// Clusters that cannot be seen count as seen.
    ActOnUnknown,
    /// A commit that was under way when a member died is made again under a new key.
    DoubleRevertAfterCrash,
    /// A person's revert of ours is not remembered.
    VetoForgotten,
    /// The storm guard is skipped.
    StormIgnored,
    /// The bad releases of two applications count as a storm.
    ReleasesAreStorm,
    /// A storm ends the incidents that it holds.
    StormIsFinal,
    /// A plan that needs approval is committed.
    ConsentIgnored,
    /// A failure is blamed on the last applied commit.
    NewestBlamed,
    /// A push that the remote refused is repeated for ever.
    RefusalForgotten,
    /// A proposal that a person merged is taken for any other commit.
    MergeUnseen,
    /// An object in an unread file counts as deleted.
    UnreadIsGone,
    /// Pruning ignores the claims of other applications.
    MovedIsGone,
    /// A kind that cannot be seen counts as listed.
    UnseenIsListed,
    /// A sick member keeps its targets, its incidents and the lead.
    SickKeepsWork,
    /// A lost cluster counts as it was last seen.
    LostIsReady,
    /// While a source of metrics fails, its last values count as new.
    OldMetricsCount,
    /// Memory that grows counts as nearly full.
    GrowthIsFull,
    /// A failed attempt counts as reverted.
    RungLeft,
    /// A repair counts as in effect as soon as it is applied.
    JudgedEarly,
    /// A repair that does harm stays.
    HarmIgnored,
    /// Every downgrade counts as safe.
    MigrationIgnored,
    /// A decision waits for every cluster.
    AwayBlocks,
    /// An approved repair waits for the locks of other applications.
    ApprovalQueues,
    /// An open incident does not page, however long it waits.
    SilentWait,
    /// Revisions, releases and repairs are verified although a source gives no evidence.
    VerifiesUnseen,
    /// A status leaves its blind spots out, so nobody hears of them.
    BlindSpotUnreported,
}

impl Engine {
    /// Puts a bug back.
    #[cfg(feature = "planted")]
    pub fn plant(&mut self, bug: Bug) {
        self.state.planted.insert(bug);
    }
}

impl MemberState {
    #[cfg(feature = "planted")]
    pub(crate) fn is_planted(&self, bug: Bug) -> bool {
        self.planted.contains(&bug)
    }

    #[cfg(not(feature = "planted"))]
    #[expect(
        clippy::unused_self,
        reason = "the same signature with and without the feature"
    )]
    pub(crate) const fn is_planted(&self, _bug: Bug) -> bool {
        false
    }
}

/// The application as `remedy` gets it: a bug may declare its downgrades safe.
pub(crate) fn hide_migrations<'a>(
    state: &MemberState,
    application: &'a Application,
) -> Cow<'a, Application> {
    let mut application = Cow::Borrowed(application);
    if state.is_planted(Bug::MigrationIgnored) {
        application.to_mut().policy.downgrades = Downgrades::Safe;
    }
    application
}

/// The history as `remedy` gets it: a bug may hide our own commits in it.
pub(crate) fn hide_own_commits<'h>(
    state: &MemberState,
    incident: &Incident,
    history: &'h History,
) -> Cow<'h, History> {
    let all = state.is_planted(Bug::DoubleRevertAfterCrash);
    if !all && !state.is_planted(Bug::VetoForgotten) {
        return Cow::Borrowed(history);
    }
    let mut hidden = history.clone();
    for commit in &mut hidden.commits {
        let own = commit.trailer(INCIDENT_TRAILER) == Some(incident.id.as_str());
        if all || !own {
            commit.trailers.clear();
        }
    }
    Cow::Owned(hidden)
}

/// A cluster event as the cache gets it: a bug may hide a lost connection or watch.
pub(crate) fn hide_lost_sight(state: &MemberState, event: ClusterEvent) -> Option<ClusterEvent> {
    match event {
        ClusterEvent::Lost { .. } if state.is_planted(Bug::LostIsReady) => None,
        ClusterEvent::Unseen { kind, .. } if state.is_planted(Bug::UnseenIsListed) => {
            let scope = KindScope::Namespaced;
            Some(ClusterEvent::Listed { kind, scope })
        }
        event => Some(event),
    }
}

/// The sources that a verification needs: a bug may need none.
pub(crate) fn needed_sources(state: &MemberState) -> &'static [EvidenceSource] {
    if state.is_planted(Bug::VerifiesUnseen) {
        &[]
    } else {
        EvidenceSource::ALL
    }
}

/// A status as it is reported: a bug may drop its blind spots.
pub(crate) fn hide_blind_spots(state: &MemberState, status: &mut TargetStatus) {
    if state.is_planted(Bug::BlindSpotUnreported) {
        status.blind_spots.clear();
    }
}

/// A signal as healing gets it: a bug may treat a leak as at its limit already.
pub(crate) fn hurry_leak(state: &MemberState, now: Timestamp, signal: &Signal) -> Signal {
    let is_hurried = state.is_planted(Bug::GrowthIsFull);
    let hurried = signal.limit_at.filter(|_| is_hurried).map(|_| now);
    Signal {
        limit_at: hurried.or(signal.limit_at),
        ..signal.clone()
    }
}

/// The inputs of storm detection: a bug may forget that releases explain failures.
pub(crate) fn storm_inputs<'a>(
    state: &'a MemberState,
    policy: &'a Policy,
) -> (Cow<'a, BTreeMap<TargetKey, TargetStatus>>, Cow<'a, Policy>) {
    let (mut statuses, mut policy) = (Cow::Borrowed(&state.statuses), Cow::Borrowed(policy));
    if state.is_planted(Bug::ReleasesAreStorm) {
        let all = statuses.to_mut().values_mut();
        for finding in all.flat_map(|status| &mut status.findings) {
            finding.change = Change::Unknown;
        }
        let policy = policy.to_mut();
        (policy.storm_workloads, policy.storm_percent) = (2, 1);
    }
    (statuses, policy)
}

/// An incident as `remedy` gets it: a bug may show its last attempt as reverted.
pub(crate) fn hide_last_rung<'i>(state: &MemberState, incident: &'i Incident) -> Cow<'i, Incident> {
    if !state.is_planted(Bug::RungLeft) {
        return Cow::Borrowed(incident);
    }
    let mut changed = incident.clone();
    if let Some(plan) = changed.attempts.last_mut().map(|attempt| &mut attempt.plan)
        && let Some((remedy, subject)) = plan.action.remedy().zip(plan.action.subject())
    {
        plan.action = Action::TakeBack(TakeBack {
            plan: plan.id.clone(),
            remedy,
            subject,
            values: Vec::new(),
            files: None,
        });
    }
    Cow::Owned(changed)
}

/// The incidents as `remedy` gets them: a bug may hide their suspect inputs.
pub(crate) fn hide_suspects(state: &MemberState) -> Cow<'_, BTreeMap<IncidentId, Incident>> {
    if !state.is_planted(Bug::VetoForgotten) {
        return Cow::Borrowed(&state.incidents);
    }
    let mut incidents = state.incidents.clone();
    for plan in incidents
        .values_mut()
        .filter_map(|incident| incident.plan.as_mut())
    {
        if let Action::Rollback(rollback) = &mut plan.action {
            rollback.suspect_inputs.clear();
        }
    }
    Cow::Owned(incidents)
}

/// A plan's idempotency key, and the commit message that carries it as a trailer.
pub(crate) fn commit_key(state: &MemberState, plan: &Plan) -> (String, String) {
    let (key, message) = (plan.id.0.clone(), plan.message.clone());
    if !state.is_planted(Bug::DoubleRevertAfterCrash) {
        return (key, message);
    }
    let another = format!("{key}.{}", state.member);
    let trailer = |key: &str| format!("{PLAN_TRAILER}: {key}\n");
    let message = message.replace(&trailer(&key), &trailer(&another));
    (another, message)
}

/// The statuses as `remedy` gets them: a bug may show unknown targets as healthy, or as back in a moment.
pub(crate) fn hide_unknown(state: &MemberState) -> Cow<'_, BTreeMap<TargetKey, TargetStatus>> {
    if state.is_planted(Bug::AwayBlocks) {
        let mut statuses = state.statuses.clone();
        for status in statuses.values_mut().filter(|status| !status.is_seen()) {
            status.sync =
                crate::deployed::sync_status(SyncState::Unknown, SyncReason::NotReadYet, "");
        }
        return Cow::Owned(statuses);
    }
    if !state.is_planted(Bug::ActOnUnknown) {
        return Cow::Borrowed(&state.statuses);
    }
    let mut statuses = state.statuses.clone();
    for status in statuses.values_mut() {
        if matches!(
            status.sync.state,
            SyncState::Unknown | SyncState::Unreachable
        ) {
            status.sync.state = SyncState::Synced;
            status.health = Health::Healthy;
        }
    }
    Cow::Owned(statuses)
}
