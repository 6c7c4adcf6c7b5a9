//! The story of one incident, as a person reads it.

use super::listing::Look;
use super::page::Page;
use super::table::or_dash;
use regraft_api::{IncidentDocument, after_colon, answered, delivered, next, standing};
use regraft_model::finding::Finding;
use regraft_model::incident::{Incident, Phase};
use regraft_model::plan::{Action, GuardResult, Plan, Rejected};
use regraft_model::time::Timestamp;
use serde_json::Value;

/// One incident, from what was seen to what comes next.
pub(super) fn incident(document: &IncidentDocument, look: Look) -> String {
    let incident = &document.incident;
    let mut out = Page::new(look.width);
    out.line(&format!("Incident {}", incident.id));
    let clusters: Vec<&str> = incident.targets.keys().map(|name| name.as_str()).collect();
    out.line(&format!(
        "  {} of {} in {}",
        incident.class,
        incident.application,
        or_dash(&clusters.join(", "))
    ));
    let mode = match document.mode {
        Some(mode) if incident.is_open() => format!("mode {mode}, "),
        Some(mode) => format!("decided in mode {mode}, "),
        None => String::new(),
    };
    out.line(&format!(
        "  {mode}executed by member {}, branch {} of {}",
        incident.executor, incident.branch, incident.repository
    ));
    out.line(&format!("  {}", standing(incident, look.now)));
    timeline(&mut out, incident);
    evidence(&mut out, incident);
    match &incident.plan {
        Some(plan) => self::plan(&mut out, plan, document),
        None => {
            let what = match incident.is_open() {
                true => "No plan yet",
                false => "No plan was made",
            };
            out.heading(what);
            guards(&mut out, &incident.guards, &incident.rejected);
        }
    }
    if let Some(lock) = &document.lock {
        out.heading("Lock");
        out.line(&format!(
            "  {} with fence {}, expires {}",
            lock.scope, lock.fence, lock.expires_at
        ));
    }
    out.heading("What comes next");
    out.line(&format!("  {}", next(document)));
    out.into_text()
}

fn timeline(out: &mut Page, incident: &Incident) {
    out.heading("Timeline");
    for step in &incident.steps {
        let seconds = incident_seconds(incident.opened_at, step.at);
        out.row(
            &format!("  {} {seconds:>9}  {:<18} ", step.at, step.reason),
            &format!("{} ({})", step.message, step.actor),
        );
    }
}

fn incident_seconds(opened: Timestamp, at: Timestamp) -> String {
    let ms = at.0.saturating_sub(opened.0);
    format!(
        "{}{}.{:03}s",
        if ms < 0 { "-" } else { "+" },
        ms.abs() / 1000,
        ms.abs() % 1000
    )
}

fn evidence(out: &mut Page, incident: &Incident) {
    out.heading("Evidence");
    out.line(&format!("  seen at {}", incident.seen_at.short()));
    signals(out, incident);
    for (cluster, findings) in &incident.targets {
        for finding in findings {
            let Finding {
                symptom,
                since,
                change,
                ..
            } = finding;
            out.line(&format!(
                "  {cluster}: {} fails with {} since {since}",
                symptom.workload, symptom.class
            ));
            out.line(&format!(
                "    inputs since the last verified revision: {change}"
            ));
            for evidence in &symptom.evidence {
                out.line(&format!(
                    "    {} {}{}",
                    evidence.object,
                    evidence.field,
                    after_colon(&evidence.text)
                ));
            }
        }
    }
}

/// What metrics say, which is no failure.
fn signals(out: &mut Page, incident: &Incident) {
    for (cluster, signals) in &incident.signals {
        for signal in signals {
            out.line(&format!(
                "  {cluster}: {} since {}: {}",
                signal.workload, signal.since, signal.evidence
            ));
        }
    }
}

fn plan(out: &mut Page, plan: &Plan, document: &IncidentDocument) {
    let whereto = delivered(plan.delivery);
    out.heading(&format!("Plan {}: {} {whereto}", plan.id, plan.action));
    let parent = plan.parent.short();
    out.line(&match &plan.action {
        Action::Rollback(rollback) => {
            let restores = rollback.restores.short();
            format!("  restores the files of {restores} on top of {parent}")
        }
        action => {
            let change = action.adjustment().map(|it| {
                let (field, object) = (it.field.to_string(), it.object);
                let from = match it.from {
                    Value::Null => "nothing".to_owned(),
                    from => from.to_string(),
                };
                let field = field.trim_start_matches(".spec.");
                format!("`{field}` of {object} from {from} to {}", it.to)
            });
            format!(
                "  changes {}, on top of {parent}",
                change.unwrap_or_default()
            )
        }
    });
    for suspect in &plan.undoes().suspects {
        out.line(&format!("  undoes {}", suspect.0));
    }
    if let Some(commit) = &document.incident.committed {
        out.line(&format!("  committed as {}", commit.0));
    }
    out.line(&format!("  hash of the diff: {}", plan.diff_hash));
    if document.diff.is_empty() {
        for edit in &plan.edits {
            let what = match (&plan.action, &edit.after) {
                (Action::Rollback(_), Some(_)) => "restores",
                (Action::Rollback(_), None) => "deletes",
                _ => "changes",
            };
            out.line(&format!("  {what} {}", edit.path));
        }
    }
    for diff_line in document.diff.lines() {
        out.whole(&format!("    {diff_line}"));
    }
    for (index, line) in regraft_remedy::rendered_difference(plan).enumerate() {
        if index == 0 {
            out.heading("Rendered difference");
        }
        out.whole(&format!("  {line}"));
    }
    let incident = &document.incident;
    match incident.phase == Phase::Open && !incident.guards.is_empty() {
        // It was decided on again since the plan was made.
        true => guards(out, &incident.guards, &plan.rejected),
        false => guards(out, &plan.guards, &plan.rejected),
    }
}

/// What was asked and what was thought of; nothing where nothing was.
fn guards(out: &mut Page, guards: &[GuardResult], rejected: &[Rejected]) {
    if guards.is_empty() && rejected.is_empty() {
        return;
    }
    out.heading("Guards");
    for guard in guards {
        let answer = answered(&guard.answer);
        let head = format!("  {:<18} {answer:<9} ", guard.guard.to_string());
        out.row(&head, &guard.message);
    }
    if !rejected.is_empty() {
        out.heading("Rejected alternatives");
    }
    for rejected in rejected {
        out.line(&format!("  {}: {}", rejected.alternative, rejected.message));
    }
}
