//! The requests that a workload's users have sent. Probes and scrapes are no traffic.

use crate::metrics::probe_rates;
use crate::{Feature, Target};
use regraft_detect::notices::readiness_changed_at;
use regraft_detect::{is_live, is_ready};
use regraft_model::history::Figures;
use regraft_model::impact::{ImpactKind, ServiceStatus};
use regraft_model::measure::SCRAPES;
use regraft_model::{ObjectKey, Seconds, Timestamp};

/// A service is idle if users have sent it too few requests for a verdict in this time.
const IDLE_FOR: Seconds = Seconds(600);
/// It has lost its callers if it got hardly any of those requests in this last time.
const LOST_FOR: Seconds = Seconds(60);
const HARDLY_ANY: f64 = 0.01;
/// New pods are found and scraped within this time.
const FIRST_SCRAPE: Seconds = Seconds(90);

/// The answers to users from `since` up to the target's time, and the successful ones. Counts cover all of that, and rates its
/// last minutes.
pub(super) fn answers(target: Target<'_>, key: &ObjectKey, since: Timestamp) -> Option<(f64, f64)> {
    let Some((all, successes)) = counted(target, key, since) else {
        let seconds = target.now.millis_since(since) as f64 / 1000.0;
        return rates(target, key, since).map(|(all, good)| (all * seconds, good * seconds));
    };
    // The only answers of a service without users may be those to the probes of its starting pods.
    let has_only_failures = all >= 1.0 && successes < 1.0;
    if has_only_failures
        && probe_rates(target, key).has_probes()
        && let Some(ready_at) = all_ready_at(target, key)
    {
        let started = ready_at.plus(target.interval()).max(since);
        return counted(target, key, started).or(Some((all, successes)));
    }
    Some((all, successes))
}

/// Marks a service whose metrics show nothing about the services that it calls. Only counts make a caller's requests count for those.
pub(super) fn observe(target: Target<'_>, service: &mut ServiceStatus) {
    let has_counts = target
        .measured
        .is_some_and(|measured| measured.counters.has_counts());
    let since = Timestamp(target.now.0 - IDLE_FOR.as_millis());
    service.is_idle = has_counts
        && target.state.supports(Feature::Users)
        && service.watched.contains(&ImpactKind::Errors)
        && answers(target, &service.workload, since)
            .is_some_and(|(all, _)| all < Figures::MIN_REQUESTS as f64);
    // Lost metrics look like lost requests.
    service.has_lost_callers = service.watched.contains(&ImpactKind::Errors)
        && !service.headless.is_empty()
        && have_requests_stopped(target, &service.workload);
}

fn have_requests_stopped(target: Target<'_>, key: &ObjectKey) -> bool {
    // Pods that have had no request may have no counter either.
    let [earlier, lately] = [IDLE_FOR, LOST_FOR].map(|span| {
        let since = Timestamp(target.now.0 - span.as_millis());
        counted(target, key, since).map_or(0.0, |(all, _)| all)
    });
    earlier >= Figures::MIN_REQUESTS as f64
        && lately < HARDLY_ANY * earlier
        && all_ready_at(target, key).is_some_and(|at| target.now >= at.plus(FIRST_SCRAPE))
}

/// Whether the request metrics of a target's cluster also count the requests of another one. Traces name no namespace, so only
/// the labels can tell clusters apart.
pub(super) fn include_other_cluster(target: Target<'_>) -> bool {
    let measured = target.measured.filter(|measured| measured.lacks_namespaces);
    let Some(own) = measured.and_then(|measured| measured.spec()) else {
        return false;
    };
    let mut clusters = target.sources.fleets().flat_map(|fleet| &fleet.clusters);
    clusters.any(|(name, other)| *name != target.key.cluster && own.includes(&other.metrics))
}

/// The same by the counts alone.
pub(super) fn counted(target: Target<'_>, key: &ObjectKey, since: Timestamp) -> Option<(f64, f64)> {
    let (measured, period) = (target.measured?, since..Timestamp(target.now.0 + 1));
    let probes = measured.monitor.probes(key, &period);
    let probes = probes.unwrap_or_else(|| probe_rates(target, key).into());
    measured.counters.answers(key, &period, probes)
}

fn rates(target: Target<'_>, key: &ObjectKey, since: Timestamp) -> Option<(f64, f64)> {
    let (monitor, interval) = (&target.measured?.monitor, target.interval());
    // The newest rates are up to an interval old.
    let window_ms = Seconds((SCRAPES + 1) * interval.0).as_millis();
    let probes = monitor.probes(key, &(Timestamp(target.now.0 - window_ms)..target.now));
    let probes = probes.unwrap_or_else(|| probe_rates(target, key).into());
    // They may also be a moment younger than the arrival of a release.
    monitor.user_rates(key, &(since..target.now.plus(interval)), probes)
}

/// When the last of a workload's pods became ready; none while one is not.
fn all_ready_at(target: Target<'_>, key: &ObjectKey) -> Option<Timestamp> {
    let observed = target.observed?;
    let pods = observed.view_of(observed.live.get(key)?).pods;
    let live = pods.into_iter().filter(|pod| is_live(pod));
    let times = live.map(|pod| readiness_changed_at(pod).filter(|_| is_ready(pod)));
    times.collect::<Option<Vec<_>>>()?.into_iter().max()
}
