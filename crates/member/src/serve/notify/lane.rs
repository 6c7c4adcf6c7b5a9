//! Sends what one receiver is due, one message at a time.

use super::attempt::attempt;
use super::ledger::Ledger;
use super::{LOOK_GAP, LOOK_PERIOD, Seen, Sight};
use crate::serve::documents;
use crate::serve::member::Member;
use crate::serve::metrics::notifications::{OfNotifications, OfReceiver};
use regraft_api::Story;
use regraft_model::id::IncidentId;
use regraft_notify::{
    Due, Error, Kind, Links, Message, Pacer, Planner, Receiver, Record, Style, Subject, Turn, Words,
};
use regraft_outbound::Retry;
use regraft_process::clock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Alertmanager gets a firing alert again this often, as from Prometheus.
const REFRESH_MS: u64 = 60_000;
/// The message about a proposal waits this long for the link to its pull request.
const PULL_REQUEST_MS: i64 = 8_000;

/// Everything about one receiver.
pub(super) struct Lane {
    member: Arc<Member>,
    receiver: Receiver,
    ledger: Ledger,
    /// The reign in which the ledger was loaded.
    reign: u64,
    pacer: Pacer,
    /// The newest message of each alert that fires in Alertmanager.
    fired: BTreeMap<String, Message>,
    /// The failure that the log has last.
    complaint: Option<String>,
    series: OfReceiver,
}

/// A subject as it is right before its message.
struct Fresh {
    subject: Option<Subject>,
    story: Option<Story>,
}

impl Lane {
    pub(super) fn new(
        member: &Arc<Member>,
        receiver: &Receiver,
        all_memos: &Arc<AtomicUsize>,
        series: &OfNotifications,
    ) -> Self {
        Self {
            member: Arc::clone(member),
            ledger: Ledger::new(member, &receiver.name, all_memos),
            reign: 0,
            pacer: Pacer::new(receiver.channel.pace()),
            fired: BTreeMap::new(),
            complaint: None,
            series: series.of(&receiver.name),
            receiver: receiver.clone(),
        }
    }

    /// Returns after `stop`, between two messages.
    pub(super) async fn run(mut self, mut sight: watch::Receiver<Sight>, stop: &CancellationToken) {
        while !stop.is_cancelled() {
            let seen = sight.borrow_and_update().clone();
            let pause = match seen.filter(|_| self.member.leads()) {
                Some(seen) => self.step(&seen).await,
                None => {
                    self.series.set_due(0);
                    LOOK_PERIOD
                }
            };
            tokio::select! {
                Ok(()) = sight.changed() => {}
                () = clock::pause(pause) => {}
                () = stop.cancelled() => {}
            }
        }
    }

    /// Sends one message, or tidies up. Gives the time until the next step.
    async fn step(&mut self, seen: &Seen) -> Duration {
        if self.reign != seen.reign {
            if let Err(error) = self.ledger.load() {
                let cause = format!("cannot read the record of sent notifications: {error}");
                self.complain(&Error::refused(cause, "please report this with the log"));
                return LOOK_PERIOD;
            }
            self.reign = seen.reign;
            self.fired.clear();
        }
        let records = &self.ledger.records;
        let tidying = self.planner().tidy(&seen.subjects, records);
        let changes = self.planner().all_due(&seen.subjects, records);
        let due: Vec<Due> = changes.into_iter().chain(self.stale_alerts()).collect();
        let is_due = |key: &String| due.iter().any(|it| it.about.key == *key);
        let in_doubt = records
            .iter()
            .filter(|(key, it)| it.claim.is_some() && !is_due(key));
        let waiting = due.len() + in_doubt.count();
        self.series.set_due(waiting);
        if waiting == 0 && self.complaint.take().is_some() {
            tracing::info!(
                receiver = self.receiver.name,
                "all queued notifications are delivered"
            );
        }
        self.ledger.tidy(tidying).await;
        if let Some(next) = self.pacer.choose(&due, clock::now()) {
            if !self.deliver(next, seen).await {
                return LOOK_GAP;
            }
        } else if due.is_empty() {
            return LOOK_PERIOD;
        }
        self.pacer.rest(clock::now()).min(LOOK_PERIOD)
    }

    fn planner(&self) -> Planner<'_> {
        Planner {
            routes: &self.receiver.routes,
            style: self.receiver.channel.style(),
            since: self.ledger.since,
            now: clock::now(),
        }
    }

    /// The alerts that Alertmanager has to get again.
    fn stale_alerts(&self) -> impl Iterator<Item = Due> {
        let is_stale = |key: &String| {
            let sent = self.fired.get(key);
            sent.is_none_or(|it| clock::now().0.abs_diff(it.at.0) >= REFRESH_MS)
        };
        let forgets = self.receiver.channel.style() == Style::Alerts;
        let records = self.ledger.records.iter();
        let records = records.filter(move |(key, _)| forgets && is_stale(key));
        records.filter_map(|(_, record)| Due::refresh(record))
    }

    /// Claims, sends and confirms. Gives false if it made no attempt.
    async fn deliver(&mut self, due: &Due, seen: &Seen) -> bool {
        let key = &due.about.key;
        let Some(fresh) = self.fresh(due, seen).await else {
            return false;
        };
        let before = self.ledger.records.get(key).cloned();
        let Some(due) = self.planner().due(fresh.subject.as_ref(), before.as_ref()) else {
            let is_firing = |it: &Record| {
                self.receiver.channel.style() == Style::Alerts && Due::refresh(it).is_some()
            };
            let message = before
                .filter(is_firing)
                .and_then(|it| self.message(&it, fresh));
            return match message {
                Some(message) => {
                    let _ = self.send(message).await;
                    true
                }
                None => false,
            };
        };
        let claimed = Record::claiming(before.as_ref(), &due, clock::now());
        let Some(message) = self.message(&claimed, fresh) else {
            return false;
        };
        // Persist before sending: after a crash, the next leader knows that the message may have arrived.
        if !self.ledger.claim(key, claimed.clone()).await {
            return false;
        }
        match self.send(message).await {
            Ok(thread) => {
                self.ledger
                    .settle(key, Some(claimed.confirmed(thread)))
                    .await
            }
            Err(error) if error.retry == Retry::InDoubt => {}
            Err(_) => self.ledger.settle(key, before).await,
        }
        true
    }

    /// Reads the subject and its story from one state, so that a message never mixes two turns.
    async fn fresh(&self, due: &Due, seen: &Seen) -> Option<Fresh> {
        let (member, key) = (&self.member, &due.about.key);
        if due.about.kind != Kind::Incident {
            let subject = seen.subjects.get(key).cloned();
            return Some(Fresh {
                subject,
                story: None,
            });
        }
        let (follower, id) = (member.follow().ok()?, IncidentId(key.clone()));
        if due.change.turn == Turn::Proposed {
            let proposed_at = follower.read(|view| {
                let incident = view.incidents.get(&id)?;
                let has_forge = member.git.get(&incident.repository)?.config.forge.is_some();
                has_forge.then_some(incident.phase_since)
            });
            let is_recent = |at| clock::now().0.abs_diff(at) < PULL_REQUEST_MS.unsigned_abs();
            while proposed_at.is_some_and(|at| is_recent(at.0)) && self.pull_request(key).is_none()
            {
                clock::pause(LOOK_GAP).await;
            }
        }
        let found = follower.read(|view| {
            let incident = view.incidents.get(&id)?;
            let subject = Subject::of_incident(view, incident, clock::now());
            Some((
                subject,
                regraft_api::incident(view, incident, String::new()),
            ))
        });
        let Some((subject, document)) = found else {
            // The state has dropped it. If it has no words of its own yet, the next look says whether its page stays.
            let subject = seen.subjects.get(key).cloned();
            let is_judged = subject.as_ref().is_none_or(|it| it.words.is_some());
            return is_judged.then_some(Fresh {
                subject,
                story: None,
            });
        };
        let mut document = match self.is_refresh(due) {
            // A refresh has the words of its first message, and does not ask Git.
            true => document,
            false => documents::explained(member, document, documents::GIT_BOUND_ONCE).await,
        };
        // A route may send the message to a team that sees only this application.
        let incident = &mut document.incident;
        if let Some(plan) = &mut incident.plan {
            regraft_remedy::hide_rendered_values(plan, |name| *name == incident.application);
        }
        Some(Fresh {
            subject: Some(subject),
            story: Some(Story::of(&document)),
        })
    }

    fn is_refresh(&self, due: &Due) -> bool {
        self.fired
            .get(&due.about.key)
            .is_some_and(|it| it.change == due.change)
    }

    fn message(&self, record: &Record, fresh: Fresh) -> Option<Message> {
        let (config, about) = (&self.member.config, &record.about);
        let change = record.newest()?;
        let sent = self.fired.get(&about.key).filter(|it| it.change == *change);
        let words = match (sent, &fresh.story, fresh.subject.and_then(|it| it.words)) {
            (Some(sent), ..) => sent.words.clone(),
            (None, Some(story), _) => Words::of_story(story, change.turn),
            (None, None, Some(words)) if change.turn != Turn::Resolved => words,
            (None, None, _) => Words::of_gone(about),
        };
        let links = fresh.story.as_ref().map(|story| Links {
            dashboard: config.dashboard.link(&story.id),
            pull_request: self.pull_request(&about.key),
        });
        Some(Message {
            links: links.unwrap_or_default(),
            story: fresh.story,
            ..Message::of(&config.cluster, record, &words, clock::now())?
        })
    }

    fn pull_request(&self, incident: &str) -> Option<String> {
        Some(documents::pull_request(&self.member, &incident.into())?.url)
    }

    async fn send(&mut self, message: Message) -> Result<Option<String>, Error> {
        let sent = attempt(&self.receiver.channel, &message).await;
        let key = message.about.key.clone();
        self.pacer.note(&key, sent.as_ref().err(), clock::now());
        self.series.count(sent.as_ref().err());
        match &sent {
            Err(error) => self.complain(error),
            Ok(_) => {
                tracing::debug!(receiver = self.receiver.name, id = message.id(), "notified");
                if self.receiver.channel.style() == Style::Alerts {
                    self.fired.insert(
                        key,
                        Message {
                            story: None,
                            ..message
                        },
                    );
                    self.fired
                        .retain(|key, _| self.ledger.records.contains_key(key));
                }
            }
        }
        sent
    }

    /// Logs a failure once, however often it comes.
    fn complain(&mut self, error: &Error) {
        if self.complaint.as_ref() != Some(&error.cause) {
            self.complaint = Some(error.cause.clone());
            tracing::warn!(
                receiver = self.receiver.name,
                %error,
                next = error.next,
                "cannot deliver a notification to a receiver; regraft will retry"
            );
        }
    }
}
