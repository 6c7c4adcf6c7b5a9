//! Reads what a source has recorded while regraft got no request metrics from it.
//!
//! Guarantees: it delays the first live reading by at most [`BOUND`]. It does not retry: the engine treats what it does not get
//! as a period that nobody has seen.

use futures::StreamExt as _;
use regraft_model::measure::{DETAILED_INTERVALS, Metric, Series};
use regraft_model::time::Timestamp;
use regraft_telemetry::{Range, Store};
use std::collections::BTreeSet;
use std::time::Duration;

/// A source that has just come back may be slow, and a failure that still goes on must not wait for it.
const BOUND: Duration = Duration::from_secs(10);

/// Finds the gaps between the readings of one cluster.
#[derive(Default)]
pub(super) struct GapFinder {
    /// The newest sample of requests so far.
    sampled_at: Option<Timestamp>,
}

impl GapFinder {
    /// The moments to read before a live `reading` of the moment `newest`, if its rates do not reach back to the last one.
    pub(super) fn before(&mut self, reading: &[Series], newest: Range) -> Option<Range> {
        let requests = reading.iter().filter(|one| one.metric == Metric::Requests);
        let times = requests.filter_map(|one| Some(one.values.last()?.0));
        let back_at = times.max()?;
        let last = self.sampled_at.replace(back_at)?;
        let step = newest.step.as_millis();
        (back_at > last.plus(newest.window)).then(|| Range {
            start: Timestamp((last.0 + step).max(back_at.0 - DETAILED_INTERVALS * step)),
            end: Timestamp(back_at.0 - step / 2),
            ..newest
        })
    }
}

/// The history of a gap in parts, the oldest first.
pub(super) async fn read(
    store: &dyn Store,
    namespaces: BTreeSet<String>,
    gap: Range,
) -> Result<Vec<Vec<Series>>, String> {
    let all = async {
        let (mut parts, mut history) = (store.parts(namespaces, gap), Vec::new());
        while let Some((part, _)) = parts.next().await {
            history.push(part.map_err(|error| error.to_string())?);
        }
        history.retain(|part: &Vec<Series>| !part.is_empty());
        Ok::<_, String>(history)
    };
    let answer = tokio::time::timeout(BOUND, all).await;
    answer.map_err(|_elapsed| "the source did not answer in time".to_owned())?
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::time::Seconds;

    /// The gap before a reading at this minute, in seconds.
    fn gap(finder: &mut GapFinder, minute: i64, metric: Metric) -> Option<(i64, i64)> {
        let at = Timestamp(minute * 60_000);
        let series = Series {
            namespace: "shop".to_owned(),
            controller: "web".to_owned(),
            metric,
            values: vec![(at, 1.0)],
        };
        let newest = Range {
            start: at,
            end: at,
            step: Seconds(60),
            window: Seconds(180),
        };
        let range = finder.before(&[series], newest)?;
        Some((range.start.0 / 1000, range.end.0 / 1000))
    }

    #[test]
    fn the_history_of_a_gap_is_read_once_when_requests_are_back_and_is_bounded() {
        let finder = &mut GapFinder::default();
        assert_eq!(gap(finder, 100, Metric::Requests), None);
        assert_eq!(gap(finder, 103, Metric::Requests), None);
        assert_eq!(gap(finder, 109, Metric::Memory), None);
        let expected = Some((104 * 60, 110 * 60 - 30));
        assert_eq!(gap(finder, 110, Metric::Requests), expected);
        assert_eq!(gap(finder, 111, Metric::Requests), None);
        let expected = Some((470 * 60, 500 * 60 - 30));
        assert_eq!(gap(finder, 500, Metric::Requests), expected);
    }
}
