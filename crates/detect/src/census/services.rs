//! Whether a Service has ready pods, and since when it has none.
//!
//! Assumptions: regraft sees only the Services that it applied. It finds the pods of any other by their workload's name or
//! their usual labels.

use super::{Census, Group, GroupKey, OWN_LABELS};
use crate::endpoints::selector;
use regraft_model::{Object, Seconds, Timestamp};

/// Callers may still fail for so long after a pod is ready: endpoints spread slowly, and the clocks of nodes differ.
const PROPAGATION: Seconds = Seconds(15);
/// Labels that usually hold the name of a pod's Service.
const NAME_LABELS: [&str; 2] = ["app", "app.kubernetes.io/name"];

#[derive(Debug)]
pub(super) struct Service {
    /// `,key=value,` for each label that it asks for.
    selector: Vec<String>,
    address: String,
}

/// A time in which a Service had no ready pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Downtime {
    /// The workload behind it as `namespace/name`; the Service itself if it never had pods.
    pub callee: String,
    /// When it began; none if the Service never had pods.
    pub since: Option<Timestamp>,
    /// Whether it has ready pods again.
    pub is_over: bool,
}

impl Census {
    pub(super) fn replace_service(&mut self, known: &Object, service: Option<&Object>) {
        let (namespace, name) = (known.namespace(), known.name());
        let all = self.services.entry(namespace.to_owned()).or_default();
        let owner = (namespace.to_owned(), name.to_owned());
        // Another Service may have got the address already.
        if let Some(old) = all.remove(name)
            && self.addresses.get(&old.address) == Some(&owner)
        {
            self.addresses.remove(&old.address);
        }
        if let Some((service, wanted)) =
            service.and_then(|service| Some((service, selector(service)?)))
        {
            let wanted = wanted.iter().filter(|(key, _)| !OWN_LABELS.contains(key));
            let service = Service {
                selector: wanted.map(|(key, value)| label(key, value)).collect(),
                address: service.text("/spec/clusterIP").to_owned(),
            };
            if service.address.contains(['.', ':']) {
                self.addresses.insert(service.address.clone(), owner);
            }
            all.insert(name.to_owned(), service);
        }
        if all.is_empty() {
            self.services.remove(namespace);
        }
    }

    /// Whether the cluster has a Service of this name.
    #[must_use]
    pub fn has_service(&self, namespace: &str, name: &str) -> bool {
        self.service(namespace, name).is_some()
    }

    /// The names of the headless Services that select the pods of a workload.
    pub fn headless_services<'a>(
        &'a self,
        workload: &Object,
    ) -> impl Iterator<Item = &'a String> + use<'a> {
        let labels = workload.pod_template()["metadata"]["labels"].as_object();
        let labels = labels.into_iter().flatten();
        let labels =
            Vec::from_iter(labels.filter_map(|(key, value)| Some(label(key, value.as_str()?))));
        let all = self
            .services
            .get(workload.namespace())
            .into_iter()
            .flatten();
        all.filter(move |(_, service)| {
            service.address == "None"
                && !service.selector.is_empty()
                && service.selector.iter().all(|it| labels.contains(it))
        })
        .map(|(name, _)| name)
    }

    /// The namespace and name of the Service with this cluster IP.
    pub(crate) fn service_at(&self, address: &str) -> Option<&(String, String)> {
        self.addresses.get(address)
    }

    /// Whether the cluster has a Service with this name, or pods that one with this name would lead to.
    pub(crate) fn knows_service(&self, namespace: &str, name: &str) -> bool {
        let is_named = is_named(namespace, name);
        self.has_service(namespace, name) || self.groups_in(namespace).any(|(key, _)| is_named(key))
    }

    /// The outage of a Service that lasts now, or lasted `at` that moment. A Service in front of `caller` has none for it.
    #[must_use]
    pub fn outage(
        &self,
        namespace: &str,
        name: &str,
        caller: &str,
        at: Timestamp,
    ) -> Option<Downtime> {
        let own = format!("{namespace}/{name}");
        let Some(service) = self.service(namespace, name) else {
            return self
                .outage_of(namespace, is_named(namespace, name), caller, at)
                .ok()
                .flatten();
        };
        let selects = |key: &GroupKey| {
            service
                .selector
                .iter()
                .all(|label| key.labels.contains(label))
        };
        let never = Downtime {
            callee: own,
            since: None,
            is_over: false,
        };
        self.outage_of(namespace, selects, caller, at)
            .unwrap_or(Some(never))
    }

    /// The same of the cluster's DNS servers.
    pub(crate) fn dns_outage(&self, caller: &str, at: Timestamp) -> Option<Downtime> {
        let wanted = label("k8s-app", "kube-dns");
        let selects = |key: &GroupKey| key.labels.contains(&wanted);
        self.outage_of("kube-system", selects, caller, at)
            .ok()
            .flatten()
    }

    fn service(&self, namespace: &str, name: &str) -> Option<&Service> {
        self.services.get(namespace)?.get(name)
    }

    fn groups_in(&self, namespace: &str) -> impl Iterator<Item = (&GroupKey, &Group)> {
        let prefix = format!("{namespace}/");
        let first = GroupKey {
            workload: prefix.as_str().into(),
            ..GroupKey::default()
        };
        let groups = self.groups.range(first..);
        groups.take_while(move |(key, _)| key.workload.starts_with(&prefix))
    }

    fn outage_of(
        &self,
        namespace: &str,
        selects: impl Fn(&GroupKey) -> bool,
        caller: &str,
        at: Timestamp,
    ) -> Result<Option<Downtime>, NoPods> {
        let groups = self.groups_in(namespace);
        let groups: Vec<(&GroupKey, &Group)> = groups.filter(|(key, _)| selects(key)).collect();
        let newest = groups
            .iter()
            .max_by_key(|(_, group)| (group.pods > 0, group.lost_at));
        let (callee, _) = newest.ok_or(NoPods)?;
        let all = || groups.iter().map(|(_, group)| group);
        let lost_at = all().filter_map(|group| group.lost_at).max();
        let is_over = all().any(|group| !group.ready_on.is_empty());
        let is_down_at = |at| !all().any(|group| group.was_ready(at));
        let just_before = Timestamp(at.0 - PROPAGATION.as_millis());
        let was_down = lost_at.is_some() && (is_down_at(at) || is_down_at(just_before));
        let is_own = groups.iter().any(|(key, _)| *key.workload == *caller);
        Ok((!is_own && (!is_over || was_down)).then(|| Downtime {
            callee: callee.workload.to_string(),
            since: lost_at.or_else(|| all().map(|group| group.since).min()),
            is_over,
        }))
    }
}

/// No pod ever matched, as far as the census knows.
struct NoPods;

impl Group {
    fn was_ready(&self, at: Timestamp) -> bool {
        let is_still = !self.ready_on.is_empty() || self.lost_at.is_some_and(|lost| at < lost);
        self.since <= at && is_still
    }
}

/// Finds the pods of a Service that regraft does not see.
fn is_named(namespace: &str, name: &str) -> impl Fn(&GroupKey) -> bool {
    let workload = format!("{namespace}/{name}");
    let labels = NAME_LABELS.map(|key| label(key, name));
    move |key| *key.workload == workload || labels.iter().any(|label| key.labels.contains(label))
}

fn label(key: &str, value: &str) -> String {
    format!(",{key}={value},")
}
