//! `Playbook`: which action answers which issue.

use crate::fields::{Fields, Reader};
use crate::spec;
use crate::yaml::{Content, Node, Position};
use regraft_model::playbook::{Playbook, Rule};
use regraft_model::{Issue, Ratio, Remedy};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

const RULE: &str = "spec.rules[]";
/// Tables show an absent threshold as a dash.
const DASHES: [&str; 2] = ["–", "-"];

/// The numbers that a field takes.
struct Unit {
    range: RangeInclusive<f64>,
    /// The meaning of the number, with an example.
    meaning: &'static str,
}

const CONFIDENCE: Unit = Unit {
    range: 0.0..=1.0,
    meaning: "for example 0.8 for 80%",
};

/// Reads `spec`. `check_runbook` gets each name of a Runbook.
pub(crate) fn playbook(
    reader: &mut Reader<'_>,
    name: &str,
    spec: Fields<'_>,
    check_runbook: impl Fn(&mut Reader<'_>, &str, Position),
) -> Playbook {
    let mut runbooks = BTreeMap::new();
    if spec.get("rules").is_none() {
        reader.missing(spec, "rules");
    }
    let mut rules: Vec<(Rule, Position)> = Vec::new();
    for node in reader.list(spec, "rules", Playbook::MAX_RULES) {
        let known = reader.problems.len();
        let Some((rule, runbook)) = rule(reader, node).filter(|_| reader.problems.len() == known)
        else {
            continue;
        };
        if let Some((runbook, at)) = runbook {
            check_runbook(reader, &runbook, at);
            if runbooks.insert(rule.issue, runbook).is_some() {
                let message = format!(
                    "`{}` already has a runbook, and regraft starts only one runbook for each incident",
                    rule.issue
                );
                reader.fail(
                    node.at,
                    "UnreachableRule",
                    message,
                    "merge both into one Runbook",
                );
                continue;
            }
        }
        if let Some((earlier, at)) = rules.iter().find(|(other, _)| shadows(other, &rule)) {
            reader.fail(
                node.at,
                "UnreachableRule",
                format!(
                    "this rule never applies: `{}` in line {} comes first, and matches every case that this rule matches",
                    earlier.action, at.line
                ),
                "move it above that rule, or remove it",
            );
        }
        rules.push((rule, node.at));
    }
    Playbook {
        name: name.to_owned(),
        rules: rules.into_iter().map(|(rule, _)| rule).collect(),
        runbooks,
    }
}

/// The rule, and the Runbook that it names.
fn rule(reader: &mut Reader<'_>, node: &Node) -> Option<(Rule, Option<(String, Position)>)> {
    let fields = reader.fields(node, RULE, spec::Rule::NAMES)?;
    for name in ["issue", "action", "confidence"] {
        if fields.get(name).is_none() {
            reader.missing(fields, name);
        }
    }
    let issue = reader.word(fields, "issue");
    let action = reader.word(fields, "action");
    let confidence = fields.get("confidence");
    let confidence = confidence.and_then(|node| ratio(reader, node, "confidence", &CONFIDENCE));
    let issue = issue?;
    let threshold = threshold(reader, fields, issue);
    let action = action?;
    if action != Remedy::NotifyOncall && !issue.remedies().contains(&action) {
        let allowed = issue.remedies().iter().chain([&Remedy::NotifyOncall]);
        let allowed: Vec<_> = allowed.map(|remedy| remedy.as_str()).collect();
        reader.fail(
            fields.get("action")?.at,
            "WrongAction",
            format!("`{action}` is not an action for `{issue}`"),
            format!("write one of: {}", allowed.join(", ")),
        );
    }
    let runbook = match action {
        Remedy::RunRunbook => reader.required(fields, "runbook"),
        _ => {
            if let Some(node) = fields.get("runbook") {
                let message = format!("`{action}` does not start a runbook");
                reader.fail(
                    node.at,
                    "WrongAction",
                    message,
                    "write `action: run_runbook`",
                );
            }
            None
        }
    };
    let rule = Rule {
        issue,
        action,
        threshold,
        confidence: confidence?,
    };
    Some((rule, runbook.map(|(name, at)| (name.to_owned(), at))))
}

fn threshold(reader: &mut Reader<'_>, fields: Fields<'_>, issue: Issue) -> Option<Ratio> {
    let node = fields.get("threshold");
    let node = node.filter(|node| !node.text().is_some_and(|text| DASHES.contains(&text)))?;
    let Some(unit) = severity(issue) else {
        reader.fail(
            node.at,
            "UnreachableRule",
            format!("this rule never applies: `{issue}` has no measured value to compare with a threshold"),
            "remove `threshold`",
        );
        return None;
    };
    ratio(reader, node, "threshold", &unit).filter(|ratio| ratio.0 > 0)
}

/// The unit of an issue's severity, if it has one.
fn severity(issue: Issue) -> Option<Unit> {
    let (range, meaning) = match issue {
        Issue::HighMemoryUsage => (0.0..=1.0, "for example 0.9 for 90% of the limit"),
        Issue::CpuThrottling => (
            0.0..=1.0,
            "the fraction of CPU periods that are throttled, such as 0.25 for 25%",
        ),
        Issue::VolumeFull => (
            0.0..=1.0,
            "the fraction of the volume in use, such as 0.85 for 85%",
        ),
        Issue::SecurityEvent => (0.0..=1.0, "the priority of the report, such as 0.7"),
        Issue::PendingPods => (0.0..=10.0, "the requested fraction, such as 0.9 for 90%"),
        Issue::HighLatency => (1.0..=100.0, "a multiple of the usual latency, such as 2"),
        Issue::CrashLoop
        | Issue::NodePressure
        | Issue::BadRelease
        | Issue::TrafficSurge
        | Issue::NodeNotReady
        | Issue::BadNode
        | Issue::MissingResources
        | Issue::AutoscalerThrash
        | Issue::FailingBackend
        | Issue::Outage => return None,
    };
    Some(Unit { range, meaning })
}

fn ratio(reader: &mut Reader<'_>, node: &Node, name: &str, unit: &Unit) -> Option<Ratio> {
    let (range, meaning) = (&unit.range, unit.meaning);
    let (reason, message) = match &node.content {
        Content::Number(number) => match number.as_f64().filter(|n| range.contains(n)) {
            Some(number) => return Some(Ratio::from(number)),
            None => ("OutOfRange", format!("is {number}")),
        },
        _ => (
            "WrongType",
            format!("must be a number, but is {}", node.type_name()),
        ),
    };
    let (least, most) = (range.start(), range.end());
    reader.fail(
        node.at,
        reason,
        format!("`{RULE}.{name}` {message}"),
        format!("write a number from {least} to {most}: {meaning}"),
    );
    None
}

/// Whether a rule makes a later one unreachable. After another action the next rule may follow; after a page none does.
fn shadows(earlier: &Rule, later: &Rule) -> bool {
    earlier.issue == later.issue
        && (earlier.action == later.action || earlier.action == Remedy::NotifyOncall)
        && earlier.threshold <= later.threshold
        && earlier.confidence <= later.confidence
}
