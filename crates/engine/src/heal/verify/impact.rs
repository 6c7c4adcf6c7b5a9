//! Judges the repair of an outage by its impact.
//!
//! Guarantees: a revert is verified, or taken back, only on fresh evidence of the impact (I7).

use super::Verifier;
use super::result::{Lasting, RepairResult};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Blame, Impact, ImpactKind, ImpactStage, MOUNT_DELAY};
use regraft_model::measure::SCRAPES;
use regraft_model::{Class, ClusterName, ObjectKey, Seconds, Timestamp};
use regraft_remedy::{Outage, Recovery};
use std::collections::BTreeSet;

/// Raw counts show the end of errors within this time: a rollout's last errors, a few scrapes, and a read.
const COUNTS_LAG: Seconds = Seconds(90);

impl Verifier<'_> {
    /// Whether the sources have had time to show relief since the repair took effect, and show none. That is worth a page long
    /// before it proves the repair useless.
    pub(super) fn users_fail_as_before(&self, statuses: &[&TargetStatus]) -> bool {
        let serving = statuses.iter().map(|status| {
            let applied_at = status.applied.as_ref()?.at;
            Some(self.serves_since(status)?.max(applied_at))
        });
        let Some(Some(since)) = serving
            .collect::<Option<Vec<_>>>()
            .map(|all| all.into_iter().max())
        else {
            return false;
        };
        let is_due = self.incident.outages().all(|(cluster, blame)| {
            let lag = self.time_to_show_relief(cluster, &blame.impact);
            self.now
                >= since
                    .plus(likely_time_to_take_effect(blame, since))
                    .plus(lag)
        });
        let mut recoveries = self.step.recoveries().peekable();
        let has_same_impact = recoveries.peek().is_some()
            && recoveries.all(|recovery| matches!(recovery, Recovery::None(_)));
        (is_due && has_same_impact) || self.outage_outlasting(since).is_some()
    }

    /// Failing requests that have outlasted a revert for another symptom, although its pods have served since a time. They get no
    /// incident of their own while this one is open, unless another commit is their suspect.
    pub(super) fn outage_outlasting(&self, serves_since: Timestamp) -> Option<&Outage> {
        let mut blamed = self.incident.outages();
        let is_for_other_symptom = matches!(self.incident.class, Class::Failure(_))
            && self.plan.action.subject().is_none()
            && !blamed.any(|(_, blame)| blame.impact.kind.fails_requests());
        let mut outages = self.state.outages.iter().filter(|_| is_for_other_symptom);
        outages.find(|outage| {
            let has_outlasted = |impact: &Impact| {
                let lag = self.time_to_show_relief(&outage.cluster, impact);
                // Counts may date the errors from the restart of the pods, so that `confirmFor` begins again.
                let goes_on = match impact.stage {
                    ImpactStage::Beginning | ImpactStage::Lasting => impact.has_dated_errors(),
                    ImpactStage::Confirmed => true,
                    ImpactStage::Ending => false,
                };
                impact.kind.fails_requests()
                    && goes_on
                    && !impact.is_uncertain
                    && impact.not_before.unwrap_or(impact.since) <= serves_since
                    && self.now >= serves_since.plus(lag)
            };
            outage
                .failing()
                .any(|failing| has_outlasted(&failing.impact))
                && outage.accused().is_none()
                && outage.concerns(self.incident)
        })
    }

    fn time_to_show_relief(&self, cluster: &ClusterName, impact: &Impact) -> Seconds {
        if impact.has_dated_errors() {
            COUNTS_LAG
        } else {
            Seconds(SCRAPES * self.sources.metrics_of(cluster).interval.0)
        }
    }

    /// The result of a repair that has been `applied` and healthy since a time, while the impact is not over.
    pub(super) fn result_of_impact(&self, healthy_since: Timestamp, applied: &str) -> RepairResult {
        let is_due = self.incident.outages().all(|(_, blame)| {
            let in_effect_at = healthy_since.plus(time_to_take_effect(blame, healthy_since));
            self.now >= in_effect_at.plus(blame.impact.lag)
        });
        let all: Vec<Recovery> = self.step.recoveries().collect();
        let evidence = all.iter().find_map(|recovery| match recovery {
            Recovery::Partial(evidence) | Recovery::None(evidence) => Some(evidence),
            Recovery::Over | Recovery::Unknown => None,
        });
        let has_helped = all
            .iter()
            .any(|recovery| !matches!(recovery, Recovery::None(_)));
        match evidence {
            Some(evidence) if is_due && !all.contains(&Recovery::Unknown) => {
                if has_helped {
                    let message = format!("{applied}, and has helped in part; {evidence}");
                    RepairResult::PartlyBetter(message)
                } else {
                    RepairResult::Same(Lasting::Impact(evidence.clone()))
                }
            }
            _ => RepairResult::TooEarly(None),
        }
    }

    /// A clause for each impact that is over; empty for an incident without an outage.
    pub(super) fn describe_recovery(&self) -> String {
        let clauses = self.incident.outages().map(|(_, blame)| {
            let origin = blame.origin.qualified_name();
            match blame.impact.kind {
                ImpactKind::Errors => format!("; the requests to {origin} succeed again"),
                ImpactKind::Alert => format!("; the alert for {origin} has ended"),
                ImpactKind::Latency => format!("; {origin} responds in time again"),
                ImpactKind::ErrorLines => format!("; {origin} no longer logs the errors"),
                ImpactKind::LostTraffic => format!("; {origin} gets its requests again"),
                ImpactKind::StalledWork => format!("; {origin} is making progress again"),
                ImpactKind::FailedChecks => format!("; the checks of {origin} pass again"),
                ImpactKind::Pods => format!("; the pods of {origin} are ready again"),
            }
        });
        String::from_iter(BTreeSet::from_iter(clauses))
    }
}

/// How long Kubernetes may take to bring all restored objects to the pods.
pub(super) fn time_to_take_effect(blame: &Blame, applied_at: Timestamp) -> Seconds {
    let failed_s = applied_at
        .millis_since(blame.impact.since)
        .max(0)
        .unsigned_abs()
        / 1000;
    let failed_for = Seconds(failed_s + blame.impact.lag.0);
    let delays = blame
        .objects
        .iter()
        .map(|object| time_to_reach_pods(object, failed_for));
    delays.max().unwrap_or_default()
}

/// The same for a page, which needs no proof. New pods read their settings as they start.
fn likely_time_to_take_effect(blame: &Blame, applied_at: Timestamp) -> Seconds {
    let mut others = blame.clone();
    let mut objects = blame.objects.iter();
    if objects.any(|object| object.workload_kind().is_long_running()) {
        others.objects.retain(|object| !object.holds_settings());
    }
    time_to_take_effect(&others, applied_at)
}

fn time_to_reach_pods(object: &ObjectKey, failed_for: Seconds) -> Seconds {
    /// The longest pause of a controller whose pods are refused.
    const MAX_BACKOFF: Seconds = Seconds(1000);
    match object.kind.as_str() {
        _ if object.holds_settings() => MOUNT_DELAY,
        // No controller watches these. Its pauses double, so the next one is as long as all before it.
        "ResourceQuota" | "LimitRange" | "ServiceAccount" | "PriorityClass" | "Namespace" => {
            failed_for.min(MAX_BACKOFF)
        }
        _ => Seconds(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::workload::DEPLOYMENT;
    use serde_json::json;

    #[test]
    fn a_page_waits_for_new_settings_only_if_the_old_pods_stay() {
        let web = DEPLOYMENT.key("shop", "web");
        let settings = ObjectKey {
            group: String::new(),
            kind: "ConfigMap".to_owned(),
            ..web.clone()
        };
        let (at, stage) = (Timestamp(0), ImpactStage::Confirmed);
        let impact = Impact::new(ImpactKind::Errors, stage, at, String::new());
        let delay = |objects: &[&ObjectKey]| {
            let blame =
                json!({"origin": web, "application": "shop", "impact": impact, "objects": objects});
            likely_time_to_take_effect(&serde_json::from_value(blame).unwrap(), at)
        };
        assert_eq!(delay(&[&settings]), MOUNT_DELAY);
        assert_eq!(delay(&[&settings, &web]), Seconds(0));
    }
}
