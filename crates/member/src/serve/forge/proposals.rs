//! Keeps a pull request for each proposal of a repository. `regraft_forge::proposal` decides each step.
//!
//! Guarantees: a proposal without a pull request goes first, and the others take one step each in turn. The memo
//! only saves calls and gives others the link: everything but a merge works while it cannot be written.

use super::link::{ForgeFailure, Link, Retry, Work};
use super::merging::{Base, Merging};
use crate::serve::documents;
use crate::serve::live::Follower;
use crate::serve::memos::{self, Kept, Unwritten};
use regraft_api::{IncidentDocument, Story};
use regraft_engine::Event;
use regraft_engine::pull_requests::{PULL_MEMOS, pull_memo};
use regraft_forge::Kind;
use regraft_forge::proposal::{Case, Files, Progress, Record, Tending, as_of, plans, was_proposed};
use regraft_model::id::{IncidentId, PlanId};
use regraft_model::incident::{Incident, Phase};
use regraft_model::source::links::Lead;
use regraft_model::text::{one_line, truncate};
use regraft_model::time::Timestamp;
use regraft_process::clock;
use regraft_process::failure;
use regraft_state::command::{Command, Response};
use regraft_state::compat::Feature;
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Least time between two looks at one pull request.
const POLL_PERIOD: Duration = Duration::from_secs(3);
/// Least time between two looks at any of a repository's pull requests.
const POLL_GAP: Duration = Duration::from_millis(250);
/// The same on GitHub: 720 of its 5,000 calls an hour.
const GITHUB_POLL_GAP: Duration = Duration::from_secs(5);
/// The same while the rate limit is nearly used up.
const SCARCE_POLL_GAP: Duration = Duration::from_secs(60);
/// Pause between two fetches for one merge. A merge into another branch, or an unsigned one, never arrives.
const FETCH_PERIOD: Duration = Duration::from_secs(15);
/// Longest wait for a change of the state.
const TICK: Duration = Duration::from_millis(250);
/// Changes of the state within this time are read as one.
const CALM: Duration = Duration::from_millis(50);
/// How often the memos of forgotten incidents are deleted.
const PRUNE_PERIOD: Duration = Duration::from_secs(600);
/// An incident without a memo may still have a pull request, if a leader crashed between the two. Older ones are left alone.
const LOOK_BACK_MS: i64 = 24 * 3_600_000;
/// Longest login in the audit chain.
const LOGIN_BYTES_MAX: usize = 100;

/// One plan that is or was proposed.
struct Entry {
    /// Of its memo.
    key: String,
    /// As the plan sees it, as of the current round.
    incident: Incident,
    /// Present during a round.
    case: Option<Arc<Case>>,
    /// Of the last round, if it was whole. Git is not asked again for an unchanged incident.
    story: Option<Story>,
    tending: Tending,
    memo: Option<Kept<Record>>,
    stepped_at: Option<Instant>,
    rested_at: Option<Instant>,
    fetched_at: Option<Instant>,
    merging: Merging,
    retry: Retry,
}

struct Proposals<'a> {
    link: &'a Link,
    follower: Follower,
    files: Arc<Files>,
    entries: BTreeMap<PlanId, Entry>,
    /// Plans that need nothing more.
    settled: BTreeSet<PlanId>,
}

pub(super) async fn run(link: &Link, follower: Follower) {
    let mut proposals = Proposals {
        link,
        follower,
        files: files(link),
        entries: BTreeMap::new(),
        settled: BTreeSet::new(),
    };
    let mut pruned_at: Option<Instant> = None;
    loop {
        proposals.refresh();
        if proposals.step_next().await {
            continue;
        }
        if pruned_at.is_none_or(|it| it.elapsed() >= PRUNE_PERIOD) {
            prune(link).await;
            pruned_at = Some(clock::instant());
        }
        clock::pause(CALM).await;
        let _ = tokio::time::timeout(TICK, proposals.follower.changed()).await;
    }
}

impl Proposals<'_> {
    /// Takes up new proposals, and cuts the round of each incident that has changed.
    fn refresh(&mut self) {
        let (link, entries, settled) = (self.link, &mut self.entries, &mut self.settled);
        self.follower.read(|view| {
            let own = view.incidents.values();
            let own = own.filter(|it| it.repository == link.repository.name);
            let all = own.flat_map(|incident| plans(incident).map(move |plan| (plan, incident)));
            let all: BTreeMap<&PlanId, &Incident> = all.collect();
            entries.retain(|plan, _| all.contains_key(plan));
            settled.retain(|plan| all.contains_key(plan));
            for (plan, incident) in all {
                if let Some(entry) = entries.get_mut(plan) {
                    entry.follow(&as_of(incident, plan));
                } else if !settled.contains(plan) {
                    let incident = as_of(incident, plan);
                    match Entry::of(link, plan, &incident) {
                        Some(entry) => drop(entries.insert(plan.clone(), entry)),
                        None if incident.is_open() => {}
                        None => drop(settled.insert(plan.clone())),
                    }
                }
            }
        });
    }

    /// Takes one step of the pull request whose turn it is. Says whether one was due.
    async fn step_next(&mut self) -> bool {
        let polled = self.entries.values().filter(|it| it.is_polled()).count();
        let gap = match self.link.settings.project.kind {
            _ if self.link.is_scarce() => SCARCE_POLL_GAP,
            Kind::GitHub => GITHUB_POLL_GAP,
            Kind::GitLab | Kind::Gitea | Kind::Forgejo => POLL_GAP,
        };
        let period = POLL_PERIOD.max(gap * u32::try_from(polled).unwrap_or(u32::MAX));
        let due = self.entries.values_mut().filter(|it| it.is_due(period));
        let next = due.min_by_key(|it| (!it.is_urgent()).then_some(it.stepped_at));
        let is_busy = next.is_some();
        if let Some(entry) = next {
            entry.stepped_at = Some(clock::instant());
            entry.step(self.link, &self.follower, &self.files).await;
        }
        let done = self
            .entries
            .extract_if(.., |_, it| it.tending.record.is_done);
        self.settled.extend(done.map(|(id, _)| id));
        let failure = self
            .entries
            .values()
            .find_map(|it| it.retry.failure.as_ref());
        self.link.report(Work::Proposals, failure);
        is_busy
    }
}

impl Entry {
    /// None if the incident needs no pull request now.
    fn of(link: &Link, plan: &PlanId, incident: &Incident) -> Option<Self> {
        let (was_proposed, key) = (was_proposed(incident), pull_memo(plan));
        if incident.is_open() && !was_proposed {
            return None;
        }
        let memo: Option<Kept<Record>> = memos::get(&link.member, &key).ok().flatten();
        let is_recent = |at: Timestamp| clock::now().millis_since(at) < LOOK_BACK_MS;
        let is_wanted = match &memo {
            Some(memo) => !memo.value.is_done,
            None => was_proposed && incident.ended_at.is_none_or(is_recent),
        };
        is_wanted.then(|| Self {
            key,
            incident: incident.clone(),
            case: None,
            story: None,
            tending: Tending::new(memo.as_ref().map(|it| it.value.clone()).unwrap_or_default()),
            memo,
            stepped_at: None,
            rested_at: None,
            fetched_at: None,
            merging: Merging::default(),
            retry: Retry::default(),
        })
    }

    fn follow(&mut self, incident: &Incident) {
        if self.incident != *incident {
            self.incident = incident.clone();
            (self.case, self.story, self.rested_at) = (None, None, None);
        }
    }

    /// Once its repair is committed, nothing that people do to a pull request matters.
    fn is_polled(&self) -> bool {
        matches!(self.incident.phase, Phase::Open | Phase::Proposed)
    }

    /// One that fails waits for its turn, or its time-outs could starve the others.
    fn is_urgent(&self) -> bool {
        self.incident.phase == Phase::Proposed
            && self.tending.record.number == 0
            && self.retry.failure.is_none()
    }

    fn is_due(&self, period: Duration) -> bool {
        let has_rested = |at: Instant| self.is_polled() && at.elapsed() >= period;
        self.retry.is_due() && self.rested_at.is_none_or(has_rested)
    }

    async fn step(&mut self, link: &Link, follower: &Follower, files: &Arc<Files>) {
        let case = match self.case.take() {
            Some(case) => case,
            None => self.begin(link, follower).await,
        };
        let (mut tending, asked, files) =
            (self.tending.clone(), Arc::clone(&case), Arc::clone(files));
        let stepped = link.call(Work::Proposals, move |forge| {
            let progress = tending.step(forge, &asked, &*files, clock::now())?;
            Ok((tending, progress))
        });
        let (tending, progress) = match stepped.await {
            Ok(stepped) => stepped,
            Err(failure) => return self.retry.failed(failure),
        };
        let incident = &self.incident.id;
        if tending.record.number != self.tending.record.number {
            tracing::info!(%incident, url = tending.record.url, "the proposed repair has a pull request");
        }
        self.tending = tending;
        match progress {
            Progress::More => self.case = Some(case),
            Progress::Warning(error) => {
                let next = "check `forge.labels`, `forge.reviewers` and CODEOWNERS, and who may see the project; on GitHub, a new label needs `issues: write`, and a team reviewer needs `members: read`";
                tracing::warn!(%incident, error, next, "cannot add a label or a reviewer to the pull request");
                self.case = Some(case);
            }
            Progress::Fetch => self.fetch(link).await,
            Progress::Veto(login) => self.veto(link, follower, &login).await,
            Progress::Rest => {
                if let Err(failure) = self.merge(link).await {
                    return self.retry.failed(failure);
                }
            }
        }
        if self.case.is_none() {
            self.rested_at = Some(clock::instant());
            self.retry.succeeded();
        }
        self.remember(link).await;
    }

    async fn begin(&mut self, link: &Link, follower: &Follower) -> Arc<Case> {
        let story = match self.story.take() {
            Some(story) => story,
            None => {
                let document =
                    |view: &View| regraft_api::incident(view, &self.incident, String::new());
                let mut story = Story::of(&explained(link, follower.read(document)).await);
                let template = link.repository.message_template.as_ref();
                if let Some((repair, template)) = story.repair.as_mut().zip(template) {
                    repair.subject = template.subject(&repair.subject, &link.repository.identity());
                }
                story
            }
        };
        let is_whole = story.repair.as_ref().is_some_and(|it| !it.diff.is_empty());
        self.story = is_whole.then(|| story.clone());
        self.rested_at = None;
        self.tending.begin();
        let head = |view: &View| Some(view.heads.get(&link.repository.name)?.revision.clone());
        let plan = self.incident.plan.as_ref();
        let branch = plan.map(|plan| self.incident.proposal_branch(&plan.id));
        Arc::new(Case {
            branch: branch.unwrap_or_default(),
            head: follower.read(head),
            deadline: self.incident.deadline,
            link: link.member.config.dashboard.link(&story.id),
            story,
            labels: link.settings.labels.clone(),
            reviewers: link.settings.reviewers.clone(),
            asks_owners: link.settings.code_owners,
        })
    }

    /// Merges an approved proposal that regraft may not push.
    async fn merge(&mut self, link: &Link) -> Result<(), ForgeFailure> {
        let record = &mut self.tending.record;
        if self.merging.attempt(link, &self.incident, record).await? == Base::Moved {
            self.fetched_at = None;
            self.fetch(link).await;
        }
        Ok(())
    }

    async fn fetch(&mut self, link: &Link) {
        if self
            .fetched_at
            .is_none_or(|it| it.elapsed() >= FETCH_PERIOD)
        {
            self.fetched_at = Some(clock::instant());
            let repository = link.repository.name.clone();
            link.member.engine.tell(Event::Pushed(repository)).await;
        }
    }

    /// A veto that is not recorded is decided again in the next round.
    async fn veto(&self, link: &Link, follower: &Follower, login: &str) {
        let incident = &self.incident;
        if follower.read(|view| view.incidents.get(&incident.id) != Some(incident)) {
            return;
        }
        let actor = actor(link, login);
        let command = Command::Veto {
            incident: incident.id.clone(),
            fingerprint: incident.plan.as_ref().map(regraft_remedy::identity),
            reason: format!(
                "{login} closed pull request {} without merging it",
                self.tending.record.number
            ),
        };
        let error = match link.member.people.propose(&actor, &command).await {
            Ok((_, Response::Rejected(rejection))) => rejection.message,
            Ok(_) => return tracing::info!(actor, "{} is vetoed", incident.id),
            Err(undecided) => undecided.reason,
        };
        tracing::warn!(incident = %incident.id, actor, error, "cannot record a veto yet; regraft will retry");
    }

    async fn remember(&mut self, link: &Link) {
        let (record, key) = (&self.tending.record, self.key.clone());
        if record.number == 0 || self.memo.as_ref().is_some_and(|it| it.value == *record) {
            return;
        }
        let is_audited = self
            .memo
            .as_ref()
            .is_some_and(|memo| memo.value.merged_by.is_some());
        if let Some(login) = record.merged_by.as_ref().filter(|_| !is_audited)
            && link
                .member
                .replica
                .check_format(Feature::History.since())
                .is_ok()
        {
            let command = Command::RecordMerge {
                incident: self.incident.id.clone(),
                url: record.url.clone(),
            };
            if let Err(undecided) = link
                .member
                .people
                .propose(&actor(link, login), &command)
                .await
            {
                return tracing::debug!(
                    error = undecided.reason,
                    key,
                    "cannot record a merge in the audit log yet"
                );
            }
        }
        let expected = self.memo.as_ref().map(|it| it.revision);
        match memos::put(&link.member, &key, expected, record).await {
            Ok(revision) => {
                self.memo = Some(Kept {
                    revision,
                    value: record.clone(),
                })
            }
            Err(Unwritten::Changed) => self.memo = memos::get(&link.member, &key).ok().flatten(),
            Err(Unwritten::Failed(error)) => {
                tracing::debug!(error, key, "cannot save the record of a pull request")
            }
        }
    }
}

/// A user of the forge, as the audit names them.
fn actor(link: &Link, login: &str) -> String {
    format!(
        "{}/{}",
        link.settings.project.kind,
        truncate(&one_line(login), LOGIN_BYTES_MAX)
    )
}

/// Only a description needs Git. An empty diff has it written again, so it also stands for missing suspects.
async fn explained(link: &Link, document: IncidentDocument) -> IncidentDocument {
    if document.incident.phase != Phase::Proposed {
        return document;
    }
    let mut document = documents::explained(&link.member, document, documents::GIT_BOUND).await;
    let plan = document.incident.plan.as_ref();
    if document.suspects.is_empty() && plan.is_some_and(|it| !it.undoes().suspects.is_empty()) {
        document.diff.clear();
    }
    document
}

fn files(link: &Link) -> Arc<Files> {
    let repository = link.git.reader();
    Arc::new(move |revision, path| {
        let read = || {
            let tree = repository.tree(revision)?;
            match tree.lead(path)? {
                Lead::File(at) => tree.bytes(&at).map(Some),
                Lead::Folder(_) | Lead::Nowhere(_) => Ok(None),
            }
        };
        read().map_err(|error| failure::chain(&error))
    })
}

/// Reads the state itself, because the follower's copy may lack a new incident.
async fn prune(link: &Link) {
    let member = &link.member;
    for (key, memo) in memos::list::<Record>(member, PULL_MEMOS).unwrap_or_default() {
        let name = key.trim_start_matches(PULL_MEMOS);
        let of_plan = name
            .rsplit_once('.')
            .filter(|(_, attempt)| attempt.parse::<u32>().is_ok());
        let id = IncidentId::from(of_plan.map_or(name, |(id, _)| id));
        if let Ok(Ok(None)) = member
            .replica
            .read(|read| regraft_state::view::incident(read, &id))
            && let Err(error) = memos::delete(member, &key, memo.revision).await
        {
            return tracing::debug!(%error, key, "cannot delete the record of a pull request");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_engine::pull_requests::PullRequest;

    #[test]
    fn the_engine_reads_the_record_of_a_pull_request() {
        let (number, unanswered_at) = (7, Some(Timestamp(5)));
        let record = Record {
            number,
            unanswered_at,
            url: "https://git.example.com/7".to_owned(),
            merge_refusal: Some((Timestamp(6), "no review".to_owned())),
            is_closed: true,
            is_closed_by_bot: true,
            needs_rebuild: true,
            has_checks: true,
            ..Record::default()
        };
        let read: PullRequest = serde_json::from_value(serde_json::json!(record)).unwrap();
        assert_eq!(
            read,
            PullRequest {
                number,
                unanswered_at,
                url: record.url,
                merge_refusal: record.merge_refusal,
                is_closed: true,
                is_closed_by_bot: true,
                needs_rebuild: true,
                has_checks: true,
            }
        );
    }
}
