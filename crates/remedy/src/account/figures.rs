//! What was measured before a failure, and after it began.

use regraft_model::figures::percent;
use regraft_model::impact::{Impact, ImpactStage};
use regraft_model::{Finding, Incident};

/// Most rows: the origin and its callers, in a few clusters.
const MAX_FIGURES: usize = 8;

/// One measurement of one service in one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Figure {
    /// `Failed requests to payments in eu`.
    pub name: String,
    /// Its usual value.
    pub before: String,
    /// Its value during the failure.
    pub after: String,
}

/// What an impact's evidence measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Measure {
    FailedRequests,
    Latency,
    Traffic,
}

/// The two values in an impact's evidence.
pub(super) struct Reading<'a> {
    pub(super) measure: Measure,
    before: &'a str,
    pub(super) after: &'a str,
}

impl<'a> Reading<'a> {
    /// An incident stores the usual value only in this text. A view shows any other form of evidence as it is.
    pub(super) fn parse(evidence: &'a str) -> Option<Self> {
        let (now, before) = evidence.split_once(", usually ")?;
        let (measure, after) = if let Some(share) = now.strip_suffix(" of requests fail") {
            (Measure::FailedRequests, share)
        } else if let Some(latency) = now.strip_prefix("the 95th percentile of latency is ") {
            (Measure::Latency, latency)
        } else {
            (
                Measure::Traffic,
                now.strip_suffix(" requests a second arrive")?,
            )
        };
        let is_value = |text: &str| !text.is_empty() && !text.contains(' ');
        (is_value(before) && is_value(after)).then_some(Self {
            measure,
            before,
            after,
        })
    }
}

/// The share of requests that fail or are rejected, if an impact of errors has measured one.
pub(super) fn failed_share(impact: &Impact) -> Option<String> {
    // A first release has no usual share.
    let now = impact.evidence.split(", usually ").next()?;
    match now.strip_suffix(" of requests fail") {
        Some(share) if !share.contains(' ') => Some(share.to_owned()),
        _ => {
            let size = f64::from(impact.size);
            (impact.not_before.is_some() && size > 0.0).then(|| percent(size))
        }
    }
}

/// Whether more than this share of requests may fail. Before an impact is confirmed, a rate still includes the healthy time.
pub(super) fn is_lower_bound(finding: &Finding, share: &str) -> bool {
    // Released versions stored one decimal.
    let is_total = matches!(share, "100%" | "100.0%");
    let stage = finding.outage.as_ref().map(|blame| blame.impact.stage);
    !is_total && matches!(stage, Some(ImpactStage::Beginning | ImpactStage::Lasting))
}

/// Whether [`figures`] shows this evidence.
pub(crate) fn is_figure(evidence: &str) -> bool {
    Reading::parse(evidence).is_some()
}

/// The figures of the failing services, each origin before its callers. Empty if no request metric shows the failure.
#[must_use]
pub fn figures(incident: &Incident) -> Vec<Figure> {
    let mut figures = Vec::new();
    for (cluster, findings) in &incident.targets {
        let all = findings.iter().flat_map(|finding| {
            finding
                .symptom
                .evidence
                .iter()
                .map(move |item| (finding, item))
        });
        for (finding, evidence) in all {
            let Some(reading) = Reading::parse(&evidence.text) else {
                continue;
            };
            let measure = match reading.measure {
                Measure::FailedRequests => "Failed requests to",
                Measure::Latency => "p95 latency of",
                Measure::Traffic => "Requests per second to",
            };
            let name = format!("{measure} {} in {cluster}", evidence.object.name);
            if figures.iter().all(|known: &Figure| known.name != name) {
                figures.push(Figure {
                    name,
                    before: reading.before.to_owned(),
                    after: if reading.measure == Measure::FailedRequests
                        && is_lower_bound(finding, reading.after)
                    {
                        format!("at least {}", reading.after)
                    } else {
                        reading.after.to_owned()
                    },
                });
            }
        }
    }
    figures.truncate(MAX_FIGURES);
    figures
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::Timestamp;
    use regraft_model::impact::ImpactKind;

    #[test]
    fn a_failed_share_needs_no_usual_one() {
        for evidence in ["35% of requests fail", "35% of requests fail, usually 0%"] {
            let (kind, stage) = (ImpactKind::Errors, ImpactStage::Confirmed);
            let impact = Impact::new(kind, stage, Timestamp(0), evidence.to_owned());
            assert_eq!(failed_share(&impact).as_deref(), Some("35%"));
        }
    }
}
