//! Groups the series of pods into rows of workloads.

use regraft_model::ObjectKey;
use regraft_model::measure::{Metric, Series};
use regraft_model::time::Timestamp;
use regraft_model::workload::Owns;
use std::collections::BTreeMap;

/// The letters and digits in the names that a Deployment gives its ReplicaSets.
const HASH: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";

/// The shortest hash. A real one encodes 32 bits; `db` in `web-db` is part of a name.
const HASH_MIN: usize = 5;

/// The longest Deployment name whose pod names still show the version. Kubernetes truncates the hash of longer ones.
pub const TOLD_APART: usize = 46;

/// Kubernetes cuts a pod's name to so many bytes before it adds the random part.
const POD_PREFIX_MAX: usize = 58;

/// Holds what a proxy measured of several controllers together.
const WHOLE: &str = "";

/// The values of one moment, by metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Row([Option<f64>; Metric::ALL.len()]);

/// The samples of one workload at one time, by the controller of its pods.
#[derive(Clone, Debug, Default)]
pub(super) struct Pods<'s>(Vec<(&'s str, Row)>);

impl Row {
    const EMPTY: Self = Self([None; Metric::ALL.len()]);

    /// A value, if there is one.
    pub(super) fn number(&self, metric: Metric) -> Option<f64> {
        self.0[metric as usize]
    }

    /// Adds the value of one controller's pods.
    fn add(&mut self, metric: Metric, value: f64) {
        let known = &mut self.0[metric as usize];
        *known = Some(match (metric, *known) {
            (_, None) => value,
            (_, Some(known)) if metric.is_part_of_requests() => known + value,
            (
                Metric::Requests
                | Metric::Errors
                | Metric::Cpu
                | Metric::Pods
                | Metric::DiskIo
                | Metric::LostPackets,
                Some(known),
            ) => known + value,
            (_, Some(known)) => known.max(value),
        });
    }
}

impl<'s> Pods<'s> {
    /// All pods together.
    pub(super) fn all(&self) -> Row {
        match self.0.as_slice() {
            [(_, only)] => *only,
            several => several.iter().fold(Row::EMPTY, |mut all, (_, row)| {
                for (metric, value) in Metric::ALL.iter().zip(row.0) {
                    value.into_iter().for_each(|value| all.add(*metric, value));
                }
                all
            }),
        }
    }

    /// All pods but those of one controller; none where there are no others.
    pub(super) fn except(&self, controller: &str) -> Option<Row> {
        let others = self
            .0
            .iter()
            .filter(|(name, _)| ![controller, WHOLE].contains(name));
        let others = Self(others.copied().collect());
        (!others.0.is_empty()).then(|| others.all())
    }

    /// Those of one controller.
    pub(super) fn of(&self, controller: &str) -> Option<&Row> {
        let mut rows = self.0.iter();
        rows.find(|(name, _)| *name == controller)
            .map(|(_, row)| row)
    }

    pub(super) fn controllers(&self) -> impl Iterator<Item = &'s str> {
        let names = self.0.iter().map(|(name, _)| *name);
        names.filter(|name| *name != WHOLE)
    }

    /// Whether a proxy measured something. Its rates include pods that are gone.
    pub(super) fn has_proxy(&self) -> bool {
        self.of(WHOLE).is_some()
    }

    /// A proxy adds what the pods do not measure, and the failed requests that never reached them.
    fn add_proxy(&mut self, proxy: &Row) {
        let own = self.all();
        let errors = proxy.number(Metric::Errors).zip(own.number(Metric::Errors));
        let unseen = errors
            .filter(|(proxy, own)| *proxy > 2.0 * own)
            .map(|(proxy, own)| proxy - own);
        let has_requests = own.number(Metric::Requests).is_some();
        for &metric in Metric::ALL {
            let added = match own.number(metric) {
                _ if has_requests && metric.is_part_of_requests() => None,
                None => proxy.number(metric),
                Some(_) => unseen.filter(|_| matches!(metric, Metric::Requests | Metric::Errors)),
            };
            added
                .into_iter()
                .for_each(|value| self.add_whole(metric, value));
        }
    }

    /// Adds a value of the whole workload. It says something about a version only while no other one runs.
    fn add_whole(&mut self, metric: Metric, value: f64) {
        if !self.has_proxy() {
            self.0.push((WHOLE, Row::EMPTY));
        }
        let controller = match self.0[..] {
            [(only, _), _] => only,
            _ => WHOLE,
        };
        self.add(controller, metric, value);
    }

    fn add(&mut self, controller: &'s str, metric: Metric, value: f64) {
        let known = self.0.iter().position(|(name, _)| *name == controller);
        let at = known.unwrap_or_else(|| {
            self.0.push((controller, Row::EMPTY));
            self.0.len() - 1
        });
        self.0[at].1.add(metric, value);
    }
}

/// The series of each of these workloads.
pub(super) fn by_workload<'a, 's, M>(
    series: &'s [Series<M>],
    workloads: impl Iterator<Item = &'a ObjectKey>,
) -> BTreeMap<&'a ObjectKey, Vec<&'s Series<M>>> {
    let owners: BTreeMap<(&str, &str, bool), &ObjectKey> = workloads
        .filter(|key| key.workload_kind().is_long_running() || key.may_have_operator())
        .map(|key| {
            let has_replica_sets = key.workload_kind().owns == Owns::ReplicaSets;
            let name = (key.namespace.as_str(), key.name.as_str(), has_replica_sets);
            (name, key)
        })
        .collect();
    let cut = by_cut_name(owners.values().copied());
    let mut found: BTreeMap<&ObjectKey, Vec<&'s Series<M>>> = BTreeMap::new();
    for one in series {
        let (namespace, controller) = (one.namespace.as_str(), one.controller.as_str());
        let own = owners.get(&(namespace, controller, false));
        let deployment = || {
            let named = split_hash(controller);
            let found = named.and_then(|(name, _)| owners.get(&(namespace, name, true)));
            // Kubernetes truncates pod names, so a long Deployment name loses the hash.
            let whole = || owners.get(&(namespace, controller, true));
            found.or_else(|| whole().filter(|_| controller.len() > TOLD_APART))
        };
        let named = || {
            let name = one.service()?;
            let owner = |has_replica_sets| owners.get(&(namespace, name, has_replica_sets));
            owner(true).or_else(|| owner(false))
        };
        let truncated = || cut.get(&(namespace, controller))?.as_ref();
        if let Some(workload) = own.or_else(deployment).or_else(named).or_else(truncated) {
            found.entry(workload).or_default().push(one);
        }
    }
    found
}

/// The request rates of each of these workloads that has any, oldest first.
pub fn request_rates<'a>(
    series: &[Series],
    workloads: impl Iterator<Item = &'a ObjectKey>,
) -> BTreeMap<&'a ObjectKey, Vec<(Timestamp, f64)>> {
    let mut all = BTreeMap::new();
    for (workload, mut own) in by_workload(series, workloads) {
        own.retain(|one| one.metric == Metric::Requests);
        let rates: Vec<_> = rows(&own)
            .into_iter()
            .filter_map(|(at, pods)| Some((at, pods.all().number(Metric::Requests)?)))
            .collect();
        if !rates.is_empty() {
            all.insert(workload, rates);
        }
    }
    all
}

/// The name of a ReplicaSet, split into the name of its workload and the hash of its template.
#[must_use]
pub fn split_hash(controller: &str) -> Option<(&str, &str)> {
    let (name, hash) = controller.rsplit_once('-')?;
    let is_hash = hash.len() >= HASH_MIN && hash.bytes().all(|byte| HASH.contains(&byte));
    is_hash.then_some((name, hash))
}

/// The workloads whose pods lose a part of the name, by the controller that is left. None where two share it.
fn by_cut_name<'a>(
    workloads: impl Iterator<Item = &'a ObjectKey>,
) -> BTreeMap<(&'a str, &'a str), Option<&'a ObjectKey>> {
    let mut found = BTreeMap::new();
    for key in workloads {
        let prefix = key.name.get(..POD_PREFIX_MAX);
        if let Some((controller, _)) = prefix.and_then(|prefix| prefix.rsplit_once('-')) {
            let known = found.entry((key.namespace.as_str(), controller));
            known.and_modify(|only| *only = None).or_insert(Some(key));
        }
    }
    found
}

/// The finite values of these series, by time. The result is far larger than the series, so callers build it for one workload
/// at a time.
pub(super) fn rows<'s>(series: &[&'s Series]) -> BTreeMap<Timestamp, Pods<'s>> {
    let mut found: BTreeMap<Timestamp, Pods<'s>> = BTreeMap::new();
    let finite = |one: &'s Series| one.values.iter().filter(|(_, value)| value.is_finite());
    let (whole, of_pods): (Vec<&'s Series>, Vec<_>) = series
        .iter()
        .copied()
        .partition(|one| one.service().is_some());
    for one in of_pods {
        for (at, value) in finite(one) {
            let pods = found.entry(*at).or_default();
            pods.add(&one.controller, one.metric, *value);
        }
    }
    let mut proxied: BTreeMap<Timestamp, Row> = BTreeMap::new();
    for one in whole {
        for (at, value) in finite(one) {
            proxied
                .entry(*at)
                .or_insert(Row::EMPTY)
                .add(one.metric, *value);
        }
    }
    for (at, proxy) in proxied {
        found.entry(at).or_default().add_proxy(&proxy);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(controller: &str, metric: Metric) -> Series {
        Series {
            namespace: "shop".to_owned(),
            controller: controller.to_owned(),
            metric,
            values: vec![(Timestamp(0), 1.0)],
        }
    }

    #[test]
    fn a_proxy_adds_only_the_errors_that_the_pods_do_not_count() {
        for own in [0.0, 1.0] {
            let mut pods = series("web-bbbbb", Metric::Errors);
            pods.values[0].1 = own;
            let proxy = series("service/web", Metric::Errors);
            let all = rows(&[&pods, &proxy])[&Timestamp(0)].all();
            assert_eq!(all.number(Metric::Errors), Some(1.0));
        }
    }

    #[test]
    fn a_proxy_says_nothing_about_a_version_while_two_run() {
        let all = [
            series("service/web", Metric::Errors),
            series("web-bbbbb", Metric::Cpu),
            series("web-ccccc", Metric::Cpu),
        ];
        for (count, expected) in [(2, Some(1.0)), (3, None)] {
            let pods = &rows(&Vec::from_iter(&all[..count]))[&Timestamp(0)];
            let errors = |row: Option<Row>| row?.number(Metric::Errors);
            assert_eq!(errors(Some(pods.all())), Some(1.0));
            assert_eq!(errors(pods.of("web-bbbbb").copied()), expected);
            assert_eq!(errors(pods.except("web-bbbbb")), None);
            assert!(pods.has_proxy());
            assert_eq!(pods.controllers().count(), count - 1);
        }
    }

    #[test]
    fn a_name_that_pods_cut_is_found_unless_two_workloads_share_the_rest() {
        let stem = "a".repeat(50);
        let keys = ["worker-east", "worker-west", "scheduler"].map(|end| ObjectKey {
            group: "apps".to_owned(),
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: format!("{stem}-{end}"),
        });
        let all = [format!("{stem}-worker"), stem].map(|name| series(&name, Metric::Cpu));
        assert_eq!(
            Vec::from_iter(by_workload(&all, keys.iter()).into_keys()),
            [&keys[2]]
        );
    }
}
