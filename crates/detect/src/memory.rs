//! Containers that are killed for their memory.

use crate::WorkloadView;
use crate::container::{ContainerStatus, started_at, time};
use regraft_model::{Seconds, Timestamp};

/// A kill that is longer ago says nothing of now. Neither does a restart before a run that was longer.
const RECENT: Seconds = Seconds(3600);
/// One kill may be chance.
const KILLS_MIN: usize = 2;

/// A container that is repeatedly killed at its memory limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Killed<'a> {
    /// Its name.
    pub container: &'a str,
    /// Restarts of it in its pods, for whatever reason.
    pub times: usize,
    /// When the oldest of these pods started.
    pub since: Timestamp,
    /// The last kill.
    pub last: Timestamp,
    /// Whether it was killed within an hour after a start: nothing leaks so fast that ran well for days.
    pub is_soon: bool,
}

/// The container of a workload that was killed most often for its memory, if that goes on.
#[must_use]
pub fn killed_for_memory<'a>(view: &WorkloadView<'a>, now: Timestamp) -> Option<Killed<'a>> {
    let mut found: Vec<(Killed<'a>, usize)> = Vec::new();
    for pod in view.live_pods() {
        let started = Timestamp::parse_rfc3339(pod.text("/status/startTime")).unwrap_or(now);
        for status in ContainerStatus::of(pod) {
            let Some((began, last)) = killed_at(&status) else {
                continue;
            };
            if now.millis_since(last) > RECENT.as_millis() {
                continue;
            }
            let times = usize::try_from(status.restarts())
                .unwrap_or_default()
                .max(1);
            // It restarted shortly before, so the previous run probably ended the same way.
            let is_again = times > 1 && last.millis_since(began) <= RECENT.as_millis();
            let kills = if is_again { KILLS_MIN } else { 1 };
            let one = Killed {
                container: status.name(),
                times,
                since: started,
                last,
                is_soon: is_again,
            };
            let known = found.iter_mut();
            let mut known = known.filter(|(killed, _)| killed.container == one.container);
            match known.next() {
                None => found.push((one, kills)),
                Some((known, all)) => {
                    *all += kills;
                    known.times += one.times;
                    known.since = known.since.min(one.since);
                    known.last = known.last.max(one.last);
                    known.is_soon |= one.is_soon;
                }
            }
        }
    }
    let again = found.into_iter().filter(|(_, kills)| *kills >= KILLS_MIN);
    again
        .max_by_key(|(_, kills)| *kills)
        .map(|(killed, _)| killed)
}

/// When its last run began and ended, if it was killed for its memory.
fn killed_at(status: &ContainerStatus<'_>) -> Option<(Timestamp, Timestamp)> {
    let end = status.last_end()?;
    let last = time(&end["finishedAt"]).filter(|_| end["reason"] == "OOMKilled")?;
    Some((started_at(end).unwrap_or(last), last))
}
