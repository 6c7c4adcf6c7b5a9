//! The pods that a service needs in one cluster once other clusters are lost, from the baselines that all of them shared.
//!
//! Assumptions: all users of a lost cluster move to the remaining ones, and a pod carries the same load everywhere.

use crate::metrics::Summary;
use regraft_model::{ClusterName, Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The finest step of a baseline.
const STEP: Seconds = Seconds(300);
/// A pod may get this multiple of its peak load, as during a surge.
const LOAD_TOLERANCE: f64 = 1.05;

/// One service in a fleet that has lost clusters.
#[derive(Clone, Copy, Debug)]
pub struct Loss<'a> {
    /// The baselines that clusters shared for it.
    pub shared: &'a BTreeMap<ClusterName, Summary>,
    /// The clusters that ran it, and are lost.
    pub lost: &'a BTreeSet<ClusterName>,
    /// The clusters that still run it.
    pub remaining: &'a BTreeSet<ClusterName>,
}

/// The load of one remaining cluster at its highest, in requests a second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Need {
    /// When that is.
    pub at: Timestamp,
    /// Its own usual load.
    pub own: f64,
    /// Its share of the lost clusters' usual load.
    pub moved: f64,
    /// The most that one pod has carried in any cluster.
    pub per_pod: f64,
    /// The pods for that load.
    pub pods: u32,
}

impl Loss<'_> {
    /// The need of a remaining cluster within a period; none without a baseline of a lost cluster, or of a pod's load.
    ///
    /// A cluster without a baseline of its own is taken to fill the `pods` that it has.
    #[must_use]
    pub fn need(
        &self,
        cluster: &ClusterName,
        pods: u32,
        from: Timestamp,
        period: Seconds,
    ) -> Option<Need> {
        let peaks = self.shared.values().filter_map(Summary::peak_per_pod);
        let per_pod = peaks.reduce(f64::max)?;
        let times = (0..=period.0 / STEP.0).map(|index| from.plus(Seconds(index * STEP.0)));
        let needs = times.filter_map(|at| {
            let moved = self.moved_to(cluster, at)?;
            let own = self.usual(cluster, at).unwrap_or(f64::from(pods) * per_pod);
            let pods = ((own + moved) / (LOAD_TOLERANCE * per_pod)).ceil() as u32;
            Some(Need {
                at,
                own,
                moved,
                per_pod,
                pods,
            })
        });
        needs.reduce(|highest, need| {
            let is_higher = need.own + need.moved > highest.own + highest.moved;
            if is_higher { need } else { highest }
        })
    }

    /// Whether a cluster that gets these `requests` has at least half of its share; none if a baseline is missing.
    #[must_use]
    pub fn has_arrived(&self, cluster: &ClusterName, requests: f64, at: Timestamp) -> Option<bool> {
        let own = self.usual(cluster, at).unwrap_or(0.0);
        Some(requests >= own + self.moved_to(cluster, at)? / 2.0)
    }

    /// A load balancer may split users evenly or by weight, so a cluster expects the larger of the two shares.
    fn moved_to(&self, cluster: &ClusterName, at: Timestamp) -> Option<f64> {
        let sum = |clusters: &BTreeSet<ClusterName>| {
            let loads = clusters.iter().filter_map(|name| self.usual(name, at));
            loads.reduce(|sum, load| sum + load)
        };
        let even = 1.0 / self.remaining.len().max(1) as f64;
        let by_weight = self.usual(cluster, at).zip(sum(self.remaining));
        let by_weight = by_weight.filter(|(_, all)| *all > 0.0);
        Some(sum(self.lost)? * by_weight.map_or(even, |(own, all)| even.max(own / all)))
    }

    fn usual(&self, cluster: &ClusterName, at: Timestamp) -> Option<f64> {
        self.shared.get(cluster)?.usual_requests(at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(0);

    /// Asks about the loss of `eu`, while `us` and `ap` remain. A load is a cluster's requests, and the peak of one of its pods.
    fn ask<T>(loads: &[(&str, f32, f32)], question: impl Fn(Loss<'_>) -> T) -> T {
        let shared = loads
            .iter()
            .map(|&(name, requests, per_pod)| (name.into(), Summary::steady(requests, per_pod)));
        let (lost, remaining) = (["eu".into()].into(), ["us".into(), "ap".into()].into());
        question(Loss {
            shared: &shared.collect(),
            lost: &lost,
            remaining: &remaining,
        })
    }

    fn pods(loads: &[(&str, f32, f32)], cluster: &str) -> Option<u32> {
        Some(
            ask(loads, |loss| {
                loss.need(&cluster.into(), 2, NOW, Seconds(3600))
            })?
            .pods,
        )
    }

    #[test]
    fn a_small_cluster_expects_an_even_share_and_a_large_one_a_share_by_weight() {
        let loads = [
            ("eu", 600.0, 50.0),
            ("us", 900.0, 40.0),
            ("ap", 100.0, 40.0),
        ];
        assert_eq!(pods(&loads, "ap"), Some(8), "100 + 300 requests");
        assert_eq!(pods(&loads, "us"), Some(28), "900 + 540 requests");
    }

    #[test]
    fn the_pods_of_a_cluster_without_a_baseline_count_as_full() {
        assert_eq!(
            pods(&[("eu", 600.0, 50.0)], "us"),
            Some(8),
            "100 + 300 requests"
        );
    }

    #[test]
    fn nothing_follows_without_the_baseline_of_the_lost_cluster() {
        assert_eq!(pods(&[("us", 900.0, 40.0)], "us"), None);
    }

    #[test]
    fn the_load_has_arrived_with_half_of_the_share() {
        let loads = [
            ("eu", 600.0, 50.0),
            ("us", 100.0, 50.0),
            ("ap", 100.0, 50.0),
        ];
        let has_arrived =
            |requests| ask(&loads, |loss| loss.has_arrived(&"us".into(), requests, NOW));
        assert_eq!([240.0, 260.0].map(has_arrived), [Some(false), Some(true)]);
    }
}
