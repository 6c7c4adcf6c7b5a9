//! Judges regraft's answer to a drill, and writes the report.

use super::fault::Fault;
use crate::cli::table::{Width, table};
use crate::cli::{Failure, Format, output};
use regraft_model::StepReason::{ClusterJoined, Diagnosed, Experiment, MadeWorse, Opened, Stalled};
use regraft_model::drill::{Drill, DrillKind};
use regraft_model::incident::OutcomeKind;
use regraft_model::waiting::is_stalled;
use regraft_model::{
    ApplicationName, Cause, Incident, IncidentId, Issue, Remedy, Revision, Seconds, Timestamp,
    words,
};
use regraft_process::clock;
use serde::Serialize;
use serde_json::json;

/// How long after a page another incident may still name the cause.
const NAMED_WITHIN: Seconds = Seconds(120);

words! {
    /// The result of a drill.
    pub(super) enum Verdict {
        /// regraft gave the right answer.
        Passed => "Passed",
        /// regraft gave another answer.
        Failed => "Failed",
        /// The time ran out first.
        TimedOut => "TimedOut",
        /// A signal ended the drill.
        Interrupted => "Interrupted",
    }
}

/// One drill, as `-o json` prints it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    kind: DrillKind,
    pub(super) application: ApplicationName,
    fault: String,
    pub(super) commit: Revision,
    pub(super) started_at: Timestamp,
    pub(super) verdict: Verdict,
    message: String,
    incident: Option<IncidentId>,
    stages: Vec<Stage>,
    /// Whether Git is known to be free of the fault.
    cleaned_up: bool,
    /// The commit that did that; none if regraft's repair did.
    revert: Option<Revision>,
}

/// One thing that regraft did.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Stage {
    stage: &'static str,
    /// Since the push, which this machine's clock measured.
    after_seconds: f64,
    detail: String,
}

impl Report {
    pub(super) fn new(
        drill: Drill,
        application: &ApplicationName,
        fault: &Fault,
        commit: Revision,
    ) -> Self {
        Self {
            kind: drill.kind,
            application: application.clone(),
            fault: fault.in_words.clone(),
            commit,
            started_at: clock::now(),
            verdict: Verdict::TimedOut,
            message: String::new(),
            incident: None,
            stages: Vec::new(),
            cleaned_up: false,
            revert: None,
        }
    }

    pub(super) fn pushed(&mut self) {
        self.started_at = clock::now();
    }

    pub(super) fn end(&mut self, verdict: Verdict, message: String) {
        (self.verdict, self.message) = (verdict, message);
    }

    pub(super) fn cleaned_up(&mut self, revert: Option<Revision>) {
        (self.cleaned_up, self.revert) = (true, revert);
    }

    /// Takes in the drill's incidents, oldest first. Gives what it waits for; none once it has a verdict.
    pub(super) fn follow(&mut self, incidents: &[Incident]) -> Option<String> {
        let judged = incidents
            .iter()
            .filter_map(|it| Some((it, judge(self.kind, it, incidents)?)));
        // One wrong answer outweighs a right one.
        let judged = judged.min_by_key(|(_, (verdict, _))| *verdict == Verdict::Passed);
        let open = incidents.iter().find(|it| it.is_open());
        let shown = judged
            .as_ref()
            .map(|(it, _)| *it)
            .or(open)
            .or(incidents.last());
        let Some(incident) = shown else {
            return Some("no incident has opened yet".to_owned());
        };
        self.incident = Some(incident.id.clone());
        self.stages = stages(incident, self.started_at);
        if let Some((_, (verdict, message))) = judged {
            self.end(verdict, message);
            return None;
        }
        let text = format!(
            "{} is {}: {}",
            incident.id, incident.phase, incident.waits_for
        );
        Some(text.trim_end_matches(": ").to_owned())
    }

    pub(super) fn written(&self, format: Format) -> Result<String, Failure> {
        if format != Format::Table {
            return output::written(self, format);
        }
        let pushed = [
            "pushed".to_owned(),
            "0.0 s".to_owned(),
            format!("{}: {}", self.commit.short(), self.fault),
        ];
        let rows = self.stages.iter();
        let rows = rows.map(|it| {
            [
                it.stage.to_owned(),
                format!("{:.1}s", it.after_seconds),
                it.detail.clone(),
            ]
        });
        let rows = table(
            Width::of_stdout(),
            ["STAGE", "AFTER", "DETAIL"],
            [pushed].into_iter().chain(rows),
        );
        let cleaned = match (&self.revert, self.cleaned_up) {
            (Some(revert), _) => format!("{} reverted the fault", revert.short()),
            (None, true) => "the fault was already gone from Git".to_owned(),
            (None, false) => "failed".to_owned(),
        };
        Ok(format!(
            "{rows}\n{}: {}\nClean-up: {cleaned}\n",
            self.verdict, self.message
        ))
    }
}

/// The commit of a dry run.
pub(super) fn dry_run(message: &str, diff: &str, format: Format) -> Result<String, Failure> {
    match format {
        Format::Table => Ok(format!("{message}\n{diff}")),
        _ => output::written(&json!({"message": message, "diff": diff}), format),
    }
}

/// The verdict that one incident among `all` gives; none while it goes on, or if it is only a side effect.
fn judge(kind: DrillKind, incident: &Incident, all: &[Incident]) -> Option<(Verdict, String)> {
    let id = &incident.id;
    let mut actions = incident.repairs().map(|it| &it.plan.action);
    if let Some(action) = actions.find(|it| it.remedy().is_some_and(|it| is_wrong(kind, it))) {
        return Some((
            Verdict::Failed,
            format!("incident {id} committed the repair `{action}`, which cannot fix this fault"),
        ));
    }
    let stalled = incident
        .newest_step(Stalled)
        .filter(|_| is_stalled(incident));
    if let Some(step) = incident.newest_step(MadeWorse).or(stalled) {
        let message = format!("{id} needs an operator: {}", step.message);
        return Some((Verdict::Failed, message));
    }
    let (outcome, ended_at) = incident.outcome.as_ref().zip(incident.ended_at)?;
    let ending = format!("{id} ended as {}", outcome.kind);
    let expected = match kind {
        DrillKind::BadImage if incident.class.signal().is_some() => return None,
        DrillKind::Leak if incident.class.issue() != Some(Issue::HighMemoryUsage) => return None,
        DrillKind::BadImage | DrillKind::Leak => {
            return match outcome.kind {
                OutcomeKind::Verified => Some((Verdict::Passed, ending)),
                OutcomeKind::Recovered => None,
                // Memory that jumps has no known cause, so a page is the right answer.
                OutcomeKind::Escalated
                    if matches!(kind, DrillKind::Leak)
                        && incident.attempts.is_empty()
                        && cause(incident) == Cause::Unknown =>
                {
                    Some((
                        Verdict::Passed,
                        format!(
                            "{ending}, because regraft cannot find the cause of a sudden rise in memory"
                        ),
                    ))
                }
                _ => Some((Verdict::Failed, ending)),
            };
        }
        DrillKind::LostNode => Cause::Node,
        DrillKind::CutDependency => Cause::Dependency,
    };
    // One fault pages once, so another incident may be the one that names the cause.
    let naming = all.iter().find(|it| cause(it) == expected);
    match (outcome.kind, naming) {
        (OutcomeKind::Verified | OutcomeKind::Unverified, _) if cause(incident) != expected => None,
        (
            OutcomeKind::Verified | OutcomeKind::Unverified | OutcomeKind::Escalated,
            Some(naming),
        ) => Some((
            Verdict::Passed,
            format!(
                "{ending}; the diagnosis of {} points to the {expected}",
                naming.id
            ),
        )),
        (OutcomeKind::Escalated, None) if clock::now() >= ended_at.plus(NAMED_WITHIN) => Some((
            Verdict::Failed,
            format!("{ending}, and no incident points to the {expected}"),
        )),
        _ => None,
    }
}

/// Whether an action treats the victims of a fault instead of its cause.
fn is_wrong(kind: DrillKind, remedy: Remedy) -> bool {
    let replaces_pods = matches!(remedy, Remedy::RestartPod | Remedy::RestartDeployment);
    let rolls_back = remedy == Remedy::RollbackDeployment;
    match kind {
        DrillKind::BadImage => replaces_pods,
        DrillKind::Leak => rolls_back,
        DrillKind::LostNode | DrillKind::CutDependency => rolls_back || replaces_pods,
    }
}

fn cause(incident: &Incident) -> Cause {
    incident
        .diagnosis
        .as_ref()
        .map(|it| it.cause)
        .unwrap_or_default()
}

fn stages(incident: &Incident, start: Timestamp) -> Vec<Stage> {
    let stage = |stage, at: Timestamp, detail| Stage {
        stage,
        after_seconds: std::time::Duration::from_millis(at.millis_since(start).unsigned_abs())
            .as_secs_f64(),
        detail,
    };
    let mut stages = vec![stage(
        "detected",
        incident.opened_at,
        format!("{}: {}", incident.id, incident.class),
    )];
    // The first diagnosis has no step of its own. It comes right before the first decision.
    let mut steps = incident.steps.iter();
    let changed = incident.newest_step(Diagnosed);
    let decided =
        steps.find(|step| !(step.is(Opened) || step.is(ClusterJoined) || step.is(Experiment)));
    if let Some((diagnosis, step)) = incident.diagnosis.as_ref().zip(changed.or(decided)) {
        let subject = diagnosis.likeliest().map_or("", |it| &it.subject);
        let named = format!("{} {subject}", diagnosis.cause);
        stages.push(stage("diagnosed", step.at, named.trim_end().to_owned()));
    }
    let repairs = incident.repairs();
    stages.extend(repairs.map(|it| {
        stage(
            "committed",
            it.at,
            format!("{}: {}", it.committed.short(), it.plan.action),
        )
    }));
    if let Some((outcome, at)) = incident.outcome.as_ref().zip(incident.ended_at) {
        let name = match outcome.kind {
            OutcomeKind::Verified => "verified",
            OutcomeKind::Escalated => "escalated",
            _ => "ended",
        };
        stages.push(stage(name, at, outcome.message.clone()));
    }
    stages
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::rollback::tests::committed_and;

    #[test]
    fn a_stalled_or_harmful_repair_ends_the_drill() {
        let verdicts = [Stalled, MadeWorse, Diagnosed].map(|reason| {
            judge(DrillKind::BadImage, &committed_and(reason), &[]).map(|(verdict, _)| verdict)
        });
        assert_eq!(
            verdicts,
            [Some(Verdict::Failed), Some(Verdict::Failed), None]
        );
    }
}
