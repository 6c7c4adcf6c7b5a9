//! Which recent changes may reach the services of each namespace, and which namespaces are read scrape by scrape.

use regraft_model::finding::TargetStatus;
use regraft_model::impact::{ImpactKind, ObjectChange};
use regraft_model::{Seconds, Timestamp};
use regraft_signals::monitor::NearbyChange;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A change keeps the namespaces near it in focus for this long.
const FOCUS_FOR: Seconds = Seconds(600);
/// Most namespaces of a cluster in focus, and most changes near one. The newest count.
const MAX_EACH: usize = 32;

/// The recent changes of a cluster, by the namespaces that they may reach: their own, those of its callers and of its queues, and all
/// behind a proxy.
#[derive(Debug, Default)]
pub(crate) struct Nearby(BTreeMap<String, Vec<NearbyChange>>);

impl Nearby {
    pub(crate) fn of(
        statuses: &[&TargetStatus],
        proxies: &BTreeSet<String>,
        now: Timestamp,
    ) -> Self {
        let services = statuses.iter().flat_map(|status| &status.traffic.services);
        let queues = services
            .clone()
            .filter(|service| service.watched.contains(&ImpactKind::StalledWork));
        let queues = BTreeSet::from_iter(queues.map(|service| service.workload.namespace.as_str()));
        let mut changes = Vec::new();
        for status in statuses {
            let mut recent = Vec::from_iter(&status.traffic.changes);
            recent.retain(|change| now <= change.at.plus(ObjectChange::MAX_AGE));
            recent.dedup_by_key(|change| {
                (
                    change.at,
                    change.cuts_off.then(|| change.object.clone()),
                    change.object.reaches_pods(),
                    change.restarted_at(),
                    change.object.is_route() || change.object.may_be_part_of_route(),
                    change.object.namespace.clone(),
                    proxies.contains(&change.object.qualified_name()),
                )
            });
            changes.extend(
                recent
                    .into_iter()
                    .map(|change| (change, started_at(status, change))),
            );
        }
        changes.sort_by_key(|(change, _)| Reverse(change.at));
        let mut callers: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for service in services.filter(|_| !changes.is_empty()) {
            for callee in service
                .calls
                .iter()
                .chain(proxies)
                .filter_map(|name| name.split('/').next())
            {
                callers
                    .entry(callee)
                    .or_default()
                    .insert(&service.workload.namespace);
            }
        }
        let mut all: BTreeMap<String, Vec<NearbyChange>> = BTreeMap::new();
        for (change, started_at) in changes {
            let own = change.object.namespace.as_str();
            let (mut open, mut seen) = (vec![own], BTreeSet::new());
            let mut add = |namespace: &str| {
                let near = all.entry(namespace.to_owned()).or_default();
                let is_new = near.len() < MAX_EACH && seen.insert(namespace.to_owned());
                near.extend(is_new.then(|| NearbyChange {
                    change: change.clone(),
                    started_at,
                }));
                is_new
            };
            while let Some(namespace) = open.pop() {
                if add(namespace) {
                    open.extend(callers.get(namespace).into_iter().flatten());
                }
            }
            for queue in &queues {
                if callers.get(queue).is_some_and(|users| users.contains(own)) {
                    add(queue);
                }
            }
        }
        Self(all)
    }

    pub(crate) fn changes(&self, namespace: &str) -> &[NearbyChange] {
        self.0.get(namespace).map_or(&[], Vec::as_slice)
    }

    /// The namespaces with an impact, and then those with the newest changes.
    pub(crate) fn focus(&self, statuses: &[&TargetStatus], now: Timestamp) -> BTreeSet<String> {
        let services = statuses.iter().flat_map(|status| &status.traffic.services);
        let failing = services
            .filter(|service| service.impact.is_some())
            .map(|service| (&service.workload.namespace, now));
        let changed = self
            .0
            .iter()
            .filter_map(|(namespace, near)| Some((namespace, near.first()?.change.at)));
        let mut all = Vec::from_iter(BTreeMap::from_iter(changed.chain(failing)));
        all.retain(|(_, at)| now < at.plus(FOCUS_FOR));
        all.sort_by_key(|(_, at)| Reverse(*at));
        all.into_iter()
            .take(MAX_EACH)
            .map(|(namespace, _)| namespace.clone())
            .collect()
    }
}

/// Failing pods end the wait for a start.
fn started_at(status: &TargetStatus, change: &ObjectChange) -> Option<Timestamp> {
    let is_down = status
        .traffic
        .services
        .iter()
        .any(|service| service.is_unreachable);
    match change.in_effect {
        Some(effect) => Some(status.well_since.unwrap_or(change.at).min(effect.until)),
        None => (!is_down || !status.troubles.is_empty()).then_some(change.at),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::ObjectKey;
    use regraft_model::workload::DEPLOYMENT;
    use serde_json::json;

    #[test]
    fn a_restart_with_new_settings_reaches_callers_and_queues_and_no_other_callee() {
        let key = |namespace| DEPLOYMENT.key(namespace, "main");
        let settings = ObjectKey {
            group: String::new(),
            kind: "ConfigMap".to_owned(),
            ..key("shop")
        };
        let (at, until) = (Timestamp(0), Timestamp(9));
        let changes = [settings, key("shop")].map(|object| {
            json!({"object": object, "before": "", "revision": "new", "at": at, "inEffect": {"from": at, "until": until}})
        });
        let services = json!([
            {"workload": key("shop"), "calls": ["broker/main", "database/main"]},
            {"workload": key("front"), "calls": ["shop/main"]},
            {"workload": key("blog"), "calls": ["broker/main"]},
            {"workload": key("broker"), "watched": ["stalledWork"]},
        ]);
        let status = TargetStatus {
            traffic: serde_json::from_value(json!({"services": services, "changes": changes}))
                .unwrap(),
            ..TargetStatus::default()
        };
        let nearby = Nearby::of(&[&status], &BTreeSet::new(), until);
        assert_eq!(Vec::from_iter(nearby.0.keys()), ["broker", "front", "shop"]);
        let mut near = nearby.changes("front").iter();
        assert_eq!(
            near.find_map(|near| near.change.restarted_at()),
            Some(until)
        );
    }
}
