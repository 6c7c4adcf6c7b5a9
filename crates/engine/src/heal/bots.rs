//! Finds out whether a person or a bot undid a rollback.
//!
//! Guarantees: only a history that shows a bot prevents the veto. If Git gives none in time, a person did it (I9).

use super::advance::advance;
use super::{Healer, Step, end, intent};
use crate::{Effect, Facts, Feature, Outbox, REQUEST_TIMEOUT_MS};
use regraft_model::details::Detail;
use regraft_model::git::{History, HistoryError};
use regraft_model::incident::{OutcomeKind, Repair};
use regraft_model::plan::Action;
use regraft_model::same_files::SameFiles;
use regraft_model::{
    Application, Incident, IncidentId, Outcome, Phase, Plan, Revision, Timestamp, TreeId,
};
use regraft_remedy::{BOT_REPEATS, UNDONE_BY_BOT, bot_page, identity, undone_by_bot};
use regraft_state::command::Transition;

/// Requests for one history. A veto is final, so a busy repository gets a minute.
const MAX_REQUESTS: u32 = 4;

/// Who undid a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UndoneBy {
    /// A person, at this revision or before it.
    Person(Revision),
    /// A bot, with this commit.
    Bot(Revision),
}

/// The search for the commit that undid an incident's rollback.
#[derive(Debug)]
pub(super) struct AuthorSearch {
    plan: Plan,
    application: Application,
    from: Revision,
    same_files: SameFiles,
    to: Revision,
    /// The application's files at `to`. The answer holds while they stay.
    tree: Option<TreeId>,
    requests: u32,
    requested_at: Timestamp,
    answer: Option<UndoneBy>,
}

impl Healer {
    /// Who undid a repair; none if nobody did, or Git has yet to answer. `undone_at` is the head, if that lacks the repair.
    pub(super) fn undone_by(
        &mut self,
        facts: Facts<'_>,
        (incident, repair): (&Incident, Repair<'_>),
        undone_at: Option<&Revision>,
        out: &mut Outbox,
    ) -> Option<UndoneBy> {
        let plan = repair.plan;
        if !matches!(plan.action, Action::Rollback(_)) || !facts.state.supports(Feature::Bots) {
            return undone_at.cloned().map(UndoneBy::Person);
        }
        if undone_at.is_none() && !self.author_searches.contains_key(&plan.id) {
            return None;
        }
        let application = facts.sources.application(&plan.application)?;
        let tree = facts.sources.head_tree(facts.state, application);
        // An open search goes on when the head moves: a later commit does not withdraw a veto.
        let is_stale = |search: &AuthorSearch| {
            matches!(search.answer, Some(UndoneBy::Bot(_))) && tree.is_some() && search.tree != tree
        };
        let is_repeated = is_repeated(facts, incident);
        if is_repeated || self.author_searches.get(&plan.id).is_some_and(is_stale) {
            self.author_searches.remove(&plan.id);
        }
        if let Some(head) = undone_at.filter(|_| !is_repeated) {
            let statuses = facts.state.statuses.values();
            let statuses = statuses.filter(|status| status.key.application == plan.application);
            self.author_searches
                .entry(plan.id.clone())
                .or_insert_with(|| AuthorSearch {
                    plan: plan.clone(),
                    application: application.clone(),
                    from: repair.committed.clone(),
                    same_files: SameFiles::of(repair.committed, statuses),
                    to: head.clone(),
                    tree,
                    requests: 0,
                    requested_at: Timestamp::default(),
                    answer: None,
                });
        }
        self.author_searches.get_mut(&plan.id)?.poll(facts.now, out)
    }

    /// Answers the search that asked for a history.
    pub(crate) fn authors_read(
        &mut self,
        incident: &IncidentId,
        range: (&Revision, &Revision),
        outcome: &Result<History, HistoryError>,
        out: &mut Outbox,
    ) {
        let mut searches = self.author_searches.values_mut();
        let Some(search) = searches.find(|search| {
            search.plan.incident == *incident && (&search.from, &search.to) == range
        }) else {
            return;
        };
        let by_bot = match outcome {
            Ok(history) => undone_by_bot(&search.plan, &search.application, history),
            Err(HistoryError::Unreadable(_)) => return,
            Err(HistoryError::Rewritten | HistoryError::TooLong { .. }) => None,
        };
        search.answer = Some(match by_bot {
            Some(commit) => UndoneBy::Bot(commit.revision.clone()),
            None => UndoneBy::Person(search.to.clone()),
        });
        out.queue.resync = true;
    }

    /// Drops the searches whose incident has left the state, or whose veto is recorded.
    pub(super) fn drop_settled_searches(&mut self, facts: Facts<'_>) {
        self.author_searches.retain(|_, AuthorSearch { plan, .. }| {
            facts.state.incidents.contains_key(&plan.incident)
                && !facts.state.vetoes.contains_key(&identity(plan))
        });
    }
}

impl AuthorSearch {
    fn poll(&mut self, now: Timestamp, out: &mut Outbox) -> Option<UndoneBy> {
        let is_in_flight =
            self.requests > 0 && (now.0 - self.requested_at.0).abs() < REQUEST_TIMEOUT_MS;
        if self.answer.is_some() || is_in_flight {
            return self.answer.clone();
        }
        if self.requests == MAX_REQUESTS {
            return Some(UndoneBy::Person(self.to.clone()));
        }
        (self.requests, self.requested_at) = (self.requests + 1, now);
        out.push(Effect::History {
            incident: self.plan.incident.clone(),
            repository: self.plan.repository.clone(),
            from: self.from.clone(),
            same_files: Some(self.same_files.clone()),
            to: self.to.clone(),
            application: Box::new(self.application.clone()),
        });
        None
    }
}

/// Whether a later incident has committed the same rollback. A veto then belongs to that one.
fn is_repeated(facts: Facts<'_>, incident: &Incident) -> bool {
    let mut repairs = facts.state.incidents.values().flat_map(Incident::repairs);
    repairs.any(|repair| repair.plan.action.repeats() == Some(&incident.id))
}

/// Ends the verification of a rollback that a bot has undone. If the release fails again, it gets a new incident.
pub(super) fn supersede(
    facts: Facts<'_>,
    incident: &Incident,
    plan: &Plan,
    by: &Revision,
    out: &mut Outbox,
) {
    let is_verifying = incident.phase == Phase::Committed && incident.plan.as_ref() == Some(plan);
    if is_verifying
        && incident.executor == facts.state.member
        && !out.proposals.is_pending(facts.now, &intent(incident))
    {
        let message = format!(
            "a bot pushed the reverted change again as {}, which does not count as a veto",
            by.short()
        );
        let message = Outcome::message_with_reason(UNDONE_BY_BOT, &message);
        advance(
            facts,
            incident,
            end(OutcomeKind::Superseded, message, vec![]),
            Some(Detail::EndReason(UNDONE_BY_BOT.to_owned())),
            out,
        );
    }
}

/// Turns the good end of a second revert into a page, if the bot is free to push the release a third time.
pub(super) fn page_for_bot(step: &mut Step<'_>, transition: Transition) -> Transition {
    if let Transition::End {
        outcome: OutcomeKind::Verified | OutcomeKind::Unverified,
        message,
        ..
    } = &transition
        && let Some(page) = step.incident.plan.as_ref().and_then(bot_page)
    {
        step.detail = Some(Detail::EndReason(BOT_REPEATS.to_owned()));
        return end(OutcomeKind::Escalated, format!("{page}; {message}"), vec![]);
    }
    transition
}
