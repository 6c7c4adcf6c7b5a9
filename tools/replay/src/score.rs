//! What regraft did in one play, and the sums of all plays.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use regraft_api::backtest::{ClusterBacktest, PastAction};
use regraft_engine::{Effect, Level};
use regraft_model::finding::TargetStatus;
use regraft_model::git::CommitRequest;
use regraft_model::plan::Answer;
use regraft_model::{Incident, Timestamp};
use regraft_plays::{Label, Push, Truth};
use regraft_state::command::Command;
use regraft_state::view::View;
use serde::Serialize;

/// A commit that makes so many visits fail must never be verified.
const NOTABLE_SHARE: f64 = 0.05;
/// The least share of harmful commits that are reverted or proposed.
const MIN_RECALL: f64 = 0.9;
const MIN_BACKTEST_RECALL: f64 = 0.8;

/// What regraft did in one play. `{:#}` prints its story too.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    name: String,
    #[serde(skip)]
    truth: Truth,
    repairs: Vec<Repair>,
    /// The seconds from the first failed visit to each page.
    pages: Vec<i64>,
    is_wrongly_verified: bool,
    #[serde(skip)]
    is_backtest: bool,
    #[serde(skip)]
    story: Vec<(i64, String)>,
    /// The newest line of the story about each subject.
    #[serde(skip)]
    told: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Repair {
    is_pushed: bool,
    reverts_culprit: bool,
    reverts_innocent: bool,
    after_s: i64,
}

impl Outcome {
    pub(crate) fn new(truth: &Truth) -> Self {
        let steps = truth
            .steps
            .iter()
            .map(|(at_ms, step)| (*at_ms, format!("STEP {step}")));
        let failure = truth
            .first_failure_ms
            .map(|at_ms| (at_ms, "the first visit fails".to_owned()));
        Self {
            name: truth.name(),
            truth: truth.clone(),
            repairs: Vec::new(),
            pages: Vec::new(),
            is_wrongly_verified: false,
            is_backtest: false,
            story: steps.chain(failure).collect(),
            told: BTreeMap::new(),
        }
    }

    pub(crate) fn of_backtest(truth: &Truth, result: &ClusterBacktest) -> Self {
        let mut outcome = Self {
            is_backtest: true,
            ..Self::new(truth)
        };
        for release in &result.findings {
            let Some(decision) = &release.regraft else {
                continue;
            };
            let reverts_culprit = truth
                .culprit()
                .is_some_and(|push| push.commit == release.commit.revision.0);
            let (action, after_s) = (decision.action, outcome.seconds_at(decision.at));
            if action == PastAction::Page {
                outcome.pages.push(after_s);
            } else {
                outcome.repairs.push(Repair {
                    is_pushed: action == PastAction::Revert,
                    reverts_culprit,
                    reverts_innocent: !reverts_culprit,
                    after_s,
                });
            }
            outcome.story.push((
                decision.at.0,
                format!(
                    "{action} {}: {}; {}",
                    release.application, decision.impact, decision.reason
                ),
            ));
        }
        outcome.story.extend(
            result
                .unseen
                .iter()
                .map(|text| (truth.steps[0].0, format!("not seen: {text}"))),
        );
        outcome
    }

    /// Whether regraft did what the label asks for, and nothing else.
    #[must_use]
    pub fn is_right(&self) -> bool {
        let is_answered = match self.truth.label {
            Label::Harmful => self.has(|repair| repair.reverts_culprit) && self.pages.len() <= 1,
            Label::Harmless => self.pages.is_empty() && self.repairs.is_empty(),
            // A backtest lists releases, and no other failures.
            Label::Outside if self.is_backtest => self.repairs.is_empty(),
            Label::Outside => self.pages.len() == 1,
        };
        is_answered
            && !self.is_wrongly_verified
            && !self.has(|repair| repair.is_pushed && repair.reverts_innocent)
    }

    pub(crate) fn has_pushed(&self) -> bool {
        self.has(|repair| repair.is_pushed)
    }

    fn has(&self, accepts: impl Fn(&Repair) -> bool) -> bool {
        self.repairs.iter().any(accepts)
    }

    pub(crate) fn note(&mut self, effect: &Effect, view: &View, now: Timestamp) {
        match effect {
            Effect::Say {
                level,
                subject,
                message,
            } => {
                if matches!(level, Level::Page | Level::Fault) {
                    self.pages.push(self.seconds_at(now));
                }
                self.story
                    .push((now.0, format!("{level:?} {subject}: {message}")));
            }
            Effect::Commit {
                incident, request, ..
            } => self.note_commit(&view.incidents[incident], request, now),
            Effect::Propose { command, .. } => {
                if let Command::Report { status } = &**command {
                    self.note_status(status, now);
                }
            }
            _ => {}
        }
        for (id, incident) in &view.incidents {
            if let Some(step) = incident.steps.last() {
                let line = format!("{:?}, {}: {}", incident.phase, step.reason, step.message);
                self.tell(step.at, format!("{id} of {}", incident.application), line);
            }
        }
    }

    fn note_commit(&mut self, incident: &Incident, request: &CommitRequest, now: Timestamp) {
        let is_revert = incident
            .plan
            .as_ref()
            .is_some_and(|plan| plan.action.subject().is_none());
        let is_reverted =
            |push: &&Push| is_revert && request.edits.iter().any(|edit| edit.path == push.file);
        let reverts_culprit = self.truth.culprit().filter(is_reverted).is_some();
        let reverted = self.truth.pushes.iter().filter(is_reverted).count();
        self.repairs.push(Repair {
            is_pushed: request.push_to == request.branch,
            reverts_culprit,
            reverts_innocent: is_revert && (!reverts_culprit || reverted > 1),
            after_s: self.seconds_at(now),
        });
        let subject = request.message.lines().next().unwrap_or_default();
        self.story
            .push((now.0, format!("COMMIT to {}: {subject}", request.push_to)));
        let guards = incident.plan.iter().flat_map(|plan| &plan.guards);
        for guard in guards.filter(|guard| guard.answer == Answer::Propose) {
            let line = format!("NEEDS APPROVAL, {}: {}", guard.guard, guard.message);
            self.story.push((now.0, line));
        }
    }

    fn note_status(&mut self, status: &TargetStatus, now: Timestamp) {
        let name = status.key.application.as_str();
        if let Some((culprit, verified)) = self.truth.culprit().zip(status.verified.as_ref()) {
            let folder = culprit.file.split('/').next().unwrap_or_default();
            self.is_wrongly_verified |= name.ends_with(folder)
                && verified.at.0 >= culprit.at_ms
                && self.truth.failed_share >= NOTABLE_SHARE;
        }
        let services = status
            .traffic
            .services
            .iter()
            .map(|service| format!("{} {:?}", service.workload.name, service.watched));
        self.tell(
            now,
            format!("{name} watches"),
            Vec::from_iter(services).join(", "),
        );
        let proof = if status.verified.is_some() && status.verified == status.applied {
            "verified"
        } else {
            "unverified"
        };
        self.tell(
            now,
            name.to_owned(),
            format!("{:?}, {:?}, {proof}", status.sync.state, status.health),
        );
        for change in &status.traffic.changes {
            if let Some(effect) = change.in_effect {
                let [at, from, until] =
                    [change.at, effect.from, effect.until].map(|at| self.in_story(at));
                self.tell(
                    now,
                    format!("{} {}", change.revision.short(), change.object),
                    format!("applied at {at}, takes effect {from} to {until}"),
                );
            }
        }
        for service in &status.traffic.services {
            let impact = service.impact.as_ref().map_or("well".to_owned(), |impact| {
                let [from_s, to_s] = [impact.not_before.unwrap_or(impact.since), impact.since]
                    .map(|at| self.in_story(at));
                format!("{} {} since {from_s} to {to_s}", impact.kind, impact.stage)
            });
            let line = format!(
                "{impact}; calls {:?}, failing {:?}",
                service.calls, service.failing_calls
            );
            self.tell(now, service.workload.qualified_name(), line);
        }
    }

    fn tell(&mut self, at: Timestamp, subject: String, line: String) {
        if self.told.get(&subject) != Some(&line) {
            self.story.push((at.0, format!("{subject}: {line}")));
            self.told.insert(subject, line);
        }
    }

    fn in_story(&self, at: Timestamp) -> i64 {
        (at.0 - self.truth.steps[0].0) / 1000
    }

    fn seconds_at(&self, now: Timestamp) -> i64 {
        (now.0 - self.truth.first_failure_ms.unwrap_or(self.truth.steps[0].0)) / 1000
    }
}

impl Display for Outcome {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let mark = if self.is_right() { "right" } else { "WRONG" };
        write!(
            out,
            "{mark} {:32} {:3.0} % fail",
            self.name,
            self.truth.failed_share * 100.0
        )?;
        for repair in &self.repairs {
            let verb = if repair.is_pushed {
                "pushes"
            } else {
                "proposes"
            };
            let object = match (repair.reverts_innocent, repair.reverts_culprit) {
                (true, _) => "the revert of an innocent commit",
                (_, true) => "the revert",
                _ => "another repair",
            };
            write!(out, "; {verb} {object} after {} s", repair.after_s)?;
        }
        for after_s in &self.pages {
            write!(out, "; pages after {after_s} s")?;
        }
        if self.is_wrongly_verified {
            write!(out, "; verifies it")?;
        }
        let mut story = Vec::from_iter(self.story.iter().filter(|_| out.alternate()));
        story.sort_by_key(|(at_ms, _)| *at_ms);
        let mut lines = story.iter();
        lines.try_for_each(|(at_ms, line)| {
            write!(out, "\n{:6} {line}", self.in_story(Timestamp(*at_ms)))
        })
    }
}

/// The sums of many plays.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Score {
    harmful: usize,
    reverted_or_proposed: usize,
    pushed: usize,
    right_pushes: usize,
    wrongly_verified: usize,
    innocent_pushed: usize,
    innocent_proposed: usize,
    harmless: usize,
    harmless_paged: usize,
    outside: usize,
    outside_paged: usize,
    pages_for_faults: usize,
    paged_twice: usize,
    median_repair_s: Option<i64>,
    median_page_s: Option<i64>,
}

impl Score {
    /// Adds the plays up.
    #[must_use]
    pub fn of(plays: &[Outcome]) -> Self {
        let labelled = |label| plays.iter().filter(move |play| play.truth.label == label);
        let paged = |label| {
            labelled(label)
                .filter(|play| !play.pages.is_empty())
                .count()
        };
        let with =
            |accepts: fn(&Repair) -> bool| plays.iter().filter(|play| play.has(accepts)).count();
        let faults = labelled(Label::Harmful).chain(labelled(Label::Outside));
        let repairs = plays
            .iter()
            .filter_map(|play| play.repairs.iter().find(|repair| repair.reverts_culprit));
        Self {
            harmful: labelled(Label::Harmful).count(),
            reverted_or_proposed: with(|repair| repair.reverts_culprit),
            pushed: with(|repair| repair.reverts_culprit && repair.is_pushed),
            right_pushes: with(|repair| {
                repair.is_pushed && repair.reverts_culprit && !repair.reverts_innocent
            }),
            wrongly_verified: plays.iter().filter(|play| play.is_wrongly_verified).count(),
            innocent_pushed: with(|repair| repair.reverts_innocent && repair.is_pushed),
            innocent_proposed: with(|repair| repair.reverts_innocent && !repair.is_pushed),
            harmless: labelled(Label::Harmless).count(),
            harmless_paged: paged(Label::Harmless),
            outside: labelled(Label::Outside).count(),
            outside_paged: paged(Label::Outside),
            pages_for_faults: faults.clone().map(|play| play.pages.len()).sum(),
            paged_twice: faults.clone().filter(|play| play.pages.len() > 1).count(),
            median_repair_s: median(repairs.map(|repair| repair.after_s)),
            median_page_s: median(faults.filter_map(|play| play.pages.first().copied())),
        }
    }

    /// Whether it meets the bars of a backtest. It must not even propose an innocent commit.
    #[must_use]
    pub fn passes_as_backtest(&self) -> bool {
        self.innocent_pushed + self.innocent_proposed == 0
            && self.reverted_or_proposed as f64 >= MIN_BACKTEST_RECALL * self.harmful as f64
    }

    /// Whether it meets the bars.
    #[must_use]
    pub fn passes(&self) -> bool {
        self.innocent_pushed + self.wrongly_verified == 0
            && self.reverted_or_proposed as f64 >= MIN_RECALL * self.harmful as f64
    }
}

impl Display for Score {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let share =
            |part: usize, all: usize| format!("{part} of {all} ({} %)", 100 * part / all.max(1));
        let seconds =
            |median: Option<i64>| median.map_or("-".to_owned(), |seconds| format!("{seconds} s"));
        let faults = self.harmful + self.outside;
        let rows = [
            (
                "Recall: harmful commits reverted or proposed",
                share(self.reverted_or_proposed, self.harmful),
            ),
            ("  pushed", share(self.pushed, self.harmful)),
            (
                "Precision: right pushes",
                share(self.right_pushes, self.right_pushes + self.innocent_pushed),
            ),
            (
                "Innocent commits reverted",
                self.innocent_pushed.to_string(),
            ),
            ("  only proposed", self.innocent_proposed.to_string()),
            (
                "Harmful commits verified",
                self.wrongly_verified.to_string(),
            ),
            (
                "Harmless commits that page",
                share(self.harmless_paged, self.harmless),
            ),
            (
                "Failures outside Git that page",
                share(self.outside_paged, self.outside),
            ),
            (
                "Pages for each fault",
                format!("{:.2}", self.pages_for_faults as f64 / faults.max(1) as f64),
            ),
            ("Faults with a second page", share(self.paged_twice, faults)),
            (
                "First failed visit to the revert, median",
                seconds(self.median_repair_s),
            ),
            (
                "First failed visit to the page, median",
                seconds(self.median_page_s),
            ),
        ];
        rows.iter()
            .try_for_each(|(name, value)| writeln!(out, "{name:46}{value}"))
    }
}

fn median(values: impl Iterator<Item = i64>) -> Option<i64> {
    let mut values: Vec<_> = values.collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}
