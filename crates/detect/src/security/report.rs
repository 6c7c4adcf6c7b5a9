//! Reads a PolicyReport (`wgpolicyk8s.io`) or a Report (`openreports.io`).
//!
//! An audit tool reports a state, and renews the timestamps at each scan. Its results are never events: on regraft's first
//! day, they would open an incident for nearly every workload.

use super::{Priority, SecurityEvent, rule_name};
use regraft_model::admission::is_about_limits;
use regraft_model::{Object, Timestamp};
use serde_json::Value;

/// Sources that report what a process did.
const RUNTIME_TOOLS: [&str; 4] = ["falco", "kubearmor", "tetragon", "tracee"];

/// The failing results of one report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Results of runtime tools that name a pod and a time, oldest first.
    pub events: Vec<SecurityEvent>,
    /// All other results of high or critical severity.
    pub violations: Vec<Violation>,
}

/// A standing audit finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The object's kind.
    pub kind: String,
    /// Its name, in the report's namespace.
    pub name: String,
    /// The policy and its rule.
    pub rule: String,
}

impl Report {
    /// Reads the failing results.
    #[must_use]
    pub fn of(object: &Object) -> Self {
        let mut report = Self::default();
        let results = object.list("/results").iter();
        for result in results.filter(|result| result["result"] == "fail") {
            let priority = match text(&result["severity"]) {
                "critical" => Priority::Critical,
                "high" => Priority::Error,
                "medium" => Priority::Warning,
                _ => continue,
            };
            let names = [text(&result["policy"]), text(&result["rule"])];
            let names: Vec<&str> = names.into_iter().filter(|name| !name.is_empty()).collect();
            let rule = rule_name(&names.join("/"));
            let happened = happened_at(object, result);
            for subject in subjects(object, result) {
                let (kind, name) = (text(&subject["kind"]), text(&subject["name"]));
                match happened.filter(|_| kind.eq_ignore_ascii_case("Pod")) {
                    Some(at) => report.events.push(SecurityEvent {
                        rule: rule.clone(),
                        priority,
                        pod: name.to_owned(),
                        at,
                    }),
                    None if priority >= Priority::Error => report.violations.push(Violation {
                        kind: kind.to_owned(),
                        name: name.to_owned(),
                        rule: rule.clone(),
                    }),
                    None => {}
                }
            }
        }
        report.events.sort_by_key(|event| event.at);
        report
    }

    /// The kinds and names of the objects that a report finds without limits.
    pub fn without_limits(object: &Object) -> impl Iterator<Item = (&str, &str)> {
        let results = object.list("/results").iter();
        results
            .filter(|result| result["result"] == "fail" && is_about_limits(result))
            .flat_map(|result| subjects(object, result))
            .map(|subject| (text(&subject["kind"]), text(&subject["name"])))
    }
}

/// The time of a runtime tool's result.
fn happened_at(report: &Object, result: &Value) -> Option<Timestamp> {
    let source = result["source"].as_str();
    let source = source.unwrap_or(report.text("/source")).to_lowercase();
    let is_runtime = RUNTIME_TOOLS.iter().any(|tool| source.starts_with(tool));
    let seconds = result["timestamp"]["seconds"].as_i64();
    Some(Timestamp(
        seconds.filter(|_| is_runtime)?.checked_mul(1000)?,
    ))
}

/// The objects of a result. A report speaks only for its own namespace.
fn subjects<'a>(report: &'a Object, result: &'a Value) -> impl Iterator<Item = &'a Value> {
    let named = result["resources"]
        .as_array()
        .filter(|resources| !resources.is_empty());
    let named = named.map_or(std::slice::from_ref(&report.0["scope"]), Vec::as_slice);
    named.iter().filter(|resource| {
        resource["name"].is_string()
            && ["", report.namespace()].contains(&text(&resource["namespace"]))
    })
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
