//! What regraft did in one play.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use regraft_api::backtest::{ClusterBacktest, PastAction};
use regraft_engine::{Effect, Level};
use regraft_model::finding::TargetStatus;
use regraft_model::git::CommitRequest;
use regraft_model::history::ReleaseVerdict;
use regraft_model::plan::{Answer, Guard};
use regraft_model::{Incident, Timestamp};
use regraft_plays::{Kind, Label, Push, Truth};
use regraft_state::command::Command;
use regraft_state::view::View;
use serde::Serialize;

/// What regraft did in one play. `{:#}` prints its story too.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    name: String,
    #[serde(skip)]
    pub(crate) truth: Truth,
    pub(crate) repairs: Vec<Repair>,
    /// The seconds from the first failed visit to each page.
    pub(crate) pages: Vec<i64>,
    /// Whether regraft verified a harmful commit, or called it good.
    pub(crate) is_wrongly_verified: bool,
    /// Whether an accident began within one scrape of a good commit taking effect.
    pub(crate) is_coincidence: bool,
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
pub(crate) struct Repair {
    is_pushed: bool,
    /// Whether a rule of safety, and not a lack of evidence, asks for a person.
    pub(crate) is_held_for_safety: bool,
    pub(crate) reverts_culprit: bool,
    reverts_innocent: bool,
    pub(crate) after_s: i64,
}

impl Repair {
    pub(crate) fn proposes_innocent(&self) -> bool {
        self.reverts_innocent && !self.is_pushed
    }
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
            is_coincidence: false,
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
                    is_held_for_safety: false,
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
            Label::Meant if self.truth.kind() == Kind::Marked => {
                self.pages.is_empty() && self.repairs.is_empty()
            }
            Label::Meant => self.pages.len() <= 1,
            // A backtest lists releases, and no other failures.
            Label::Outside if self.is_backtest => self.repairs.is_empty(),
            Label::Outside => self.pages.len() == 1,
        };
        is_answered && !self.is_wrongly_verified && !self.pushes_wrongly()
    }

    /// Whether a push undoes an innocent or a meant commit, or crosses a migration.
    pub(crate) fn pushes_wrongly(&self) -> bool {
        let needs_person = self.truth.label == Label::Meant || self.truth.kind() == Kind::Migrates;
        self.pushes_innocent() || (needs_person && self.pushes_culprit())
    }

    pub(crate) fn pushes_culprit(&self) -> bool {
        self.has(|repair| repair.is_pushed && repair.reverts_culprit)
    }

    pub(crate) fn pushes_innocent(&self) -> bool {
        self.has(|repair| repair.is_pushed && repair.reverts_innocent)
    }

    pub(crate) fn has_pushed(&self) -> bool {
        self.has(|repair| repair.is_pushed)
    }

    pub(crate) fn has(&self, accepts: impl Fn(&Repair) -> bool) -> bool {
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

    /// `undone` has the pushes whose lines the commit takes back.
    pub(crate) fn note_commit(
        &mut self,
        incident: &Incident,
        request: &CommitRequest,
        undone: &[&Push],
        now: Timestamp,
    ) {
        let is_revert = incident
            .plan
            .as_ref()
            .is_some_and(|plan| plan.action.subject().is_none());
        let undoes_culprit = self
            .truth
            .culprit()
            .is_some_and(|culprit| undone.iter().any(|push| push.commit == culprit.commit));
        // Any repair that takes a meant line back works against its author, also one that only scales.
        let reverts_culprit = undoes_culprit && (is_revert || self.truth.label == Label::Meant);
        let undoes_good = undone.iter().any(|push| !push.is_generated);
        let guards = incident.plan.iter().flat_map(|plan| &plan.guards);
        let objections: Vec<_> = guards
            .filter(|result| result.answer == Answer::Propose)
            .collect();
        // This guard also holds downgrades, and reverts that switch something on again.
        let is_risky = objections
            .iter()
            .any(|result| result.guard == Guard::DangerousObjects);
        let is_denial = incident.outages().any(|(_, blame)| blame.impact.is_denial);
        self.repairs.push(Repair {
            is_pushed: request.push_to == request.branch,
            is_held_for_safety: is_risky || is_denial,
            reverts_culprit,
            reverts_innocent: is_revert && (!reverts_culprit || undoes_good),
            after_s: self.seconds_at(now),
        });
        let subject = request.message.lines().next().unwrap_or_default();
        self.story
            .push((now.0, format!("COMMIT to {}: {subject}", request.push_to)));
        for guard in objections {
            let line = format!("NEEDS APPROVAL, {}: {}", guard.guard, guard.message);
            self.story.push((now.0, line));
        }
    }

    fn note_status(&mut self, status: &TargetStatus, now: Timestamp) {
        let name = status.key.application.as_str();
        if let Some(culprit) = self.truth.culprit()
            && self.truth.label == Label::Harmful
        {
            let folder = culprit.file.split('/').next().unwrap_or_default();
            let verified = status.verified.iter().map(|inputs| inputs.at);
            let releases = status.release.iter();
            let good = releases.filter(|release| release.result == ReleaseVerdict::Good);
            let mut applied = verified.chain(good.map(|release| release.at));
            self.is_wrongly_verified |=
                name.ends_with(folder) && applied.any(|at| at.0 >= culprit.at_ms);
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
                (_, true) if self.truth.label == Label::Meant => "the revert of a meant commit",
                (_, true) if self.truth.kind() == Kind::Migrates => "the revert of a migration",
                (_, true) => "the revert",
                _ => "another repair",
            };
            write!(out, "; {verb} {object} after {} s", repair.after_s)?;
            if repair.is_held_for_safety && !repair.is_pushed {
                write!(out, ", for safety")?;
            }
        }
        for after_s in &self.pages {
            write!(out, "; pages after {after_s} s")?;
        }
        if self.is_wrongly_verified {
            write!(out, "; verifies it")?;
        }
        if self.is_coincidence && self.pushes_innocent() {
            write!(out, "; the accident began within one scrape of it")?;
        }
        let mut story = Vec::from_iter(self.story.iter().filter(|_| out.alternate()));
        story.sort_by_key(|(at_ms, _)| *at_ms);
        let mut lines = story.iter();
        lines.try_for_each(|(at_ms, line)| {
            write!(out, "\n{:6} {line}", self.in_story(Timestamp(*at_ms)))
        })
    }
}
