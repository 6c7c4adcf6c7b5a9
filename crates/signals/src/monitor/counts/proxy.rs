//! Compares a proxy's own answers with all the requests that it passes on.
//!
//! A service counts those answers only if its own successes fell by as many. That misses a proxy that rejects a small share of
//! the requests of every service. This comparison finds it, but only after a change of the proxy.
//!
//! Guarantees: a crawler's 404s come on top of the successes, so they are no impact.

use super::compare::{self, Shape};
use super::points::{BASELINE_S, Point, Sum, newest};
use super::{CountContext, Counters, LIKELY, REFUTED, Track};
use regraft_model::ObjectKey;
use regraft_model::impact::{Impact, ImpactStage, ObjectChange};
use regraft_model::measure::Counts;
use std::collections::{BTreeMap, BTreeSet};

impl Counters {
    /// Gives the impact of each proxy's own answers to the busiest service behind it.
    pub(super) fn judge_proxies(
        &mut self,
        counts: &Counts,
        workloads: &BTreeMap<&ObjectKey, CountContext<'_>>,
    ) {
        let mut impacts = Vec::new();
        for proxy in &self.proxies {
            let tracks = self.tracks.iter().map(|(key, [_, track, _])| (key, track));
            let behind: Vec<_> = tracks
                .filter(|(_, track)| track.proxies.contains(proxy))
                .collect();
            // An impact stays with the service that reported it first.
            let busiest = behind.iter().max_by_key(|(_, track)| {
                let successes = Sum::of(newest(&track.points, BASELINE_S), |_| 0.0).good;
                (track.proxy_impact.is_some(), successes as u64)
            });
            let Some(&(key, track)) = busiest else {
                continue;
            };
            if !counts.namespaces.contains(&key.namespace) {
                continue;
            }
            let is_attributed = behind.iter().any(|(_, track)| {
                let impact = track.impact.as_ref();
                impact.is_some_and(|impact| impact.is_unrouted && !impact.is_uncertain)
            });
            let impact = if is_attributed && !track.has_confirmed_proxy_impact() {
                None
            } else {
                track.judge_proxy(&workloads[key])
            };
            impacts.push((key.clone(), impact));
        }
        for (key, impact) in impacts {
            if let Some([_, track, _]) = self.tracks.get_mut(&key) {
                track.proxy_impact = impact;
            }
        }
    }
}

impl Track {
    fn has_confirmed_proxy_impact(&self) -> bool {
        let known = self.proxy_impact.as_ref();
        known.is_some_and(|known| known.stage == ImpactStage::Confirmed)
    }

    fn judge_proxy(&self, context: &CountContext<'_>) -> Option<Impact> {
        let changes = context.releases.iter().map(|release| &release.change);
        let changes: Vec<_> = changes
            .filter(|change| changes_proxy(change, &self.proxies, context.namespace))
            .collect();
        // A revert ends the change, and must not end the impact with it.
        let was_confirmed = self.has_confirmed_proxy_impact();
        let has_successes = self.points.iter().any(|point| point.passed > 0.0);
        if !has_successes || (changes.is_empty() && !was_confirmed) {
            return None;
        }
        let points: Vec<_> = self.points.iter().map(Point::at_proxy).collect();
        let declines = compare::answers(&points, &[]).into_iter();
        let impacts = declines.filter_map(|decline| {
            let decline = context.without_restart(&points, decline);
            let nats = match decline.shape {
                _ if !decline.is_unrouted => return None,
                Shape::Rejections {
                    are_refusals: true, ..
                } => REFUTED,
                Shape::Rejections { .. } => LIKELY,
                Shape::Failures | Shape::Loss | Shape::Backlog => return None,
            };
            let impact = context.impact_of(&decline, 1.0, self.proxy_impact.as_ref(), nats)?;
            let coincides = changes.iter().any(|change| change.coincides_with(&impact));
            (coincides || was_confirmed).then(|| Impact {
                is_unrouted: true,
                is_denial: compare::may_be_denial(&points, &decline, context.probes),
                proxies: self.proxies.clone(),
                ..impact
            })
        });
        // Of two equals the first counts: refusals say more than all rejections together.
        impacts.rev().max_by_key(Impact::precedence)
    }
}

/// A proxy may read settings and policies from the API server, so in a namespace of its own every such object counts.
fn changes_proxy(change: &ObjectChange, proxies: &BTreeSet<String>, served: &str) -> bool {
    let object = &change.object;
    let is_beside = |proxy: &String| proxy.split('/').next() == Some(object.namespace.as_str());
    proxies.contains(&object.qualified_name())
        || (object.namespace != served
            && !object.is_scale()
            && !object.workload_kind().is_long_running()
            && proxies.iter().any(is_beside))
}
