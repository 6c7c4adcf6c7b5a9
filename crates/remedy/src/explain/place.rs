//! The place of a change on the failing path, which gives it its first odds.
//!
//! The graph is always incomplete. An edge raises a change, and a missing edge clears none.

use super::Outage;
use super::attempted_fix::was_replaced_after_onset;
use super::graph::Graph;
use super::odds::Odds;
use regraft_model::Observation::{self, *};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Contrast, ImpactKind, ObjectChange, ServiceStatus};
use regraft_model::workload::Pods;
use regraft_model::{Cause, Clue, ObjectKey, Ratio};
use std::collections::{BTreeMap, BTreeSet};

/// From this share of lost requests on, what is left arrived before the loss began.
const TOTAL_LOSS: Ratio = Ratio::percent(90);

/// How a changed object is tied to a service.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tie {
    /// It is the workload, or its pods read it.
    Pods,
    /// It decides whether requests arrive: a Service, the replicas.
    Address,
    /// It is the quota that refuses its pods.
    Refusal,
    /// It is a route to it, or a middleware or TLS setting of one.
    Route,
    /// It governs the traffic, the rights or the resources of the namespace.
    Namespace,
    /// It belongs to the same application. Pods may read it through the API.
    Application,
    /// It governs the traffic or the rights of the whole cluster, or is part of its DNS.
    Cluster,
    /// The graph has no edge.
    None,
}

impl Tie {
    /// Whether the manifests show that the object belongs to the service.
    pub(super) fn is_direct(self) -> bool {
        matches!(
            self,
            Self::Pods | Self::Address | Self::Refusal | Self::Route
        )
    }
}

/// The services on and around the failing path.
pub(super) struct Path<'a> {
    outage: &'a Outage,
    graph: &'a Graph<'a>,
    origin: String,
    /// The services below the origin, with their distance. If calls to some of them fail, only those and their callees.
    below: BTreeMap<String, u32>,
    callers: BTreeSet<String>,
    /// The Services that any caller or route names.
    called: BTreeSet<&'a String>,
    /// Whether one commit made all recent changes of the cluster.
    has_one_commit: bool,
}

impl<'a> Path<'a> {
    pub(super) fn of(outage: &'a Outage, graph: &'a Graph<'a>) -> Self {
        let origin = outage.origin.workload.qualified_name();
        let broken = &outage.broken_callees;
        let victims = outage
            .victims
            .iter()
            .map(|victim| victim.workload.qualified_name());
        let (below, callers) = if broken.is_empty() {
            (graph.reach(&origin, |_| true), victims.collect())
        } else {
            let deeper = broken.iter().flat_map(|name| graph.reach(name, |_| true));
            let direct = broken.iter().map(|name| (name.clone(), 1));
            (
                deeper
                    .map(|(name, hops)| (name, hops + 1))
                    .chain(direct)
                    .collect(),
                BTreeSet::new(),
            )
        };
        let changes = graph
            .statuses
            .iter()
            .flat_map(|status| &status.traffic.changes);
        Self {
            has_one_commit: BTreeSet::from_iter(changes.map(|change| &change.revision)).len() == 1,
            outage,
            graph,
            origin,
            below,
            callers,
            called: graph.called().collect(),
        }
    }

    /// The service through which a change best explains the outage, and how well.
    pub(super) fn weigh(
        &self,
        status: &TargetStatus,
        change: &ObjectChange,
    ) -> Option<(String, Tie, Odds)> {
        let services = self.below.keys().chain(&self.callers).chain([&self.origin]);
        let weighed = services.filter_map(|service| {
            let tie = self.tie(status, change, service)?;
            let mut odds = self.place(service, tie, change)?;
            match tie {
                Tie::Namespace => odds.add(WholeNamespace),
                Tie::Application => self.weaken(&mut odds, Unnamed),
                Tie::Cluster => odds.add(WholeCluster),
                Tie::Address if self.is_spare(&change.object, service) => {
                    odds.add_about(SpareAddress, service)
                }
                Tie::Pods => {
                    if let Some(observation) = self.old_address(status, change, service) {
                        odds.add_about(observation, service);
                    }
                    if let Some(address) = self.graph.untried_address(service) {
                        odds.add_about(NewConnections, &address.to_string());
                    }
                }
                Tie::Address | Tie::Refusal | Tie::Route | Tie::None => {}
            }
            Some((service.clone(), tie, odds))
        });
        let on_path = weighed.max_by_key(|(.., odds)| odds.value());
        on_path.or_else(|| Some((String::new(), Tie::None, self.off_path(status, change)?)))
    }

    /// Whether the callers of a healthy service may fail only because its rollout has given it new addresses.
    fn old_address(
        &self,
        status: &TargetStatus,
        change: &ObjectChange,
        callee: &str,
    ) -> Option<Observation> {
        let node = self.graph.nodes.get(callee)?;
        let mut commit = status
            .traffic
            .changes
            .iter()
            .filter(|it| it.revision == change.revision);
        // The clients of a database look its name up again, so its new settings are the likelier cause.
        let is_database = matches!(node.service.workload.workload_kind().pods, Pods::Ordinal);
        let has_other_cause =
            commit.any(|it| it.disconnects() || (is_database && it.object.holds_settings()));
        // Probes and a few direct requests can make it look slow, and so make it the origin.
        let is_only_slow = callee == self.origin
            && self.outage.origin.impact.kind == ImpactKind::Latency
            && self
                .outage
                .victims
                .iter()
                .any(|caller| caller.impact.kind.fails_requests());
        let is_possible = (self.below.contains_key(callee) || is_only_slow)
            && node
                .service
                .headless
                .iter()
                .any(|name| self.called.contains(name))
            && !node.has_unhealthy_pods()
            && !change.in_effect.is_some_and(|effect| effect.is_in_place)
            && !has_other_cause;
        let is_proven = node.service.has_lost_callers || node.is_starved();
        is_possible.then_some(if is_proven {
            KeepsAddress
        } else {
            MayKeepAddress
        })
    }

    /// Whether an object is a further Service of a workload, such as one for its metrics.
    fn is_spare(&self, object: &ObjectKey, service: &str) -> bool {
        let mut addresses = self
            .graph
            .nodes
            .get(service)
            .into_iter()
            .flat_map(|node| &node.service.addresses);
        !object.is_scale()
            && !self.called.contains(&object.qualified_name())
            && addresses.any(|name| self.called.contains(name))
    }

    /// Without an edge, only a dated onset can point to a change.
    fn off_path(&self, status: &TargetStatus, change: &ObjectChange) -> Option<Odds> {
        let (origin, namespace) = (&self.outage.origin, &change.object.namespace);
        self.outage.onset().not_before?;
        let is_proxy = |key: &ObjectKey| origin.impact.proxies.contains(&key.qualified_name());
        let is_read =
            |service: &ServiceStatus| is_proxy(&service.workload) && reads(service, &change.object);
        if is_proxy(&change.object) || status.traffic.services.iter().any(is_read) {
            let place = match (origin.impact.is_unrouted, change.cuts_off) {
                (true, true) => CutsOffOrigin,
                (true, false) => AtProxy,
                (false, _) => InFront,
            };
            return Some(self.odds(place, ""));
        }
        let own = status.traffic.services.iter();
        let users = own
            .map(|service| service.workload.qualified_name())
            .filter(|name| self.outage.queue_users.contains(name));
        let changed = change.object.qualified_name();
        if let Some(user) = users.min_by_key(|user| (*user != changed, *user == self.origin)) {
            return Some(self.odds(AtQueueUser, &user));
        }
        let is_beside = self.outage.failing().any(|failing| {
            failing.workload.namespace == *namespace
                || (failing.impact.is_unrouted && failing.is_near(namespace))
        });
        let mut odds = self.odds(if is_beside { InNamespace } else { InCluster }, "");

        if let Some(callee) = self.outage.broken_callees.first() {
            odds.add_about(CalleeFails, callee);
        } else if self.has_one_commit {
            odds.add(OnlyChange);
        }
        Some(odds)
    }

    fn tie(&self, status: &TargetStatus, change: &ObjectChange, service: &str) -> Option<Tie> {
        let (object, node) = (&change.object, self.graph.nodes.get(service));
        let (namespace, _) = service.split_once('/')?;
        let name = object.qualified_name();
        let is_own = node.is_some_and(|node| node.status.key == status.key);
        let refuses = |clue: &Clue| clue.cause == Cause::Quota && clue.subject == name;
        match (object.group.as_str(), object.kind.as_str()) {
            _ if self.graph.routes_to(object, service) => Some(Tie::Route),
            _ if is_own && object.namespace.is_empty() => Some(Tie::Application),
            _ if object.namespace != namespace => governs_cluster(object).then_some(Tie::Cluster),
            ("", "Service") => {
                let mut behind = self.graph.resolve(&name).into_iter();
                behind
                    .any(|workload| workload == service)
                    .then_some(Tie::Address)
            }
            ("", "ResourceQuota") if node.is_some_and(|node| node.clues().any(refuses)) => {
                Some(Tie::Refusal)
            }
            _ if object.is_scale() => (name == service).then_some(Tie::Address),
            _ if object.workload_kind().is_long_running() => (name == service).then_some(Tie::Pods),
            _ if node.is_some_and(|node| reads(node.service, object)) => Some(Tie::Pods),
            _ if governs_namespace(object) => Some(Tie::Namespace),
            // A wrong password of the caller is no change of its callee.
            _ if service != self.origin && self.changes_settings_of_origin(status, change) => None,
            // An operator names its workload and its Service after its own object.
            _ => (is_own || (node.is_none() && name == service)).then_some(Tie::Application),
        }
    }

    /// Whether the commit of a change has changed something that the origin's running pods read.
    fn changes_settings_of_origin(&self, status: &TargetStatus, change: &ObjectChange) -> bool {
        let origin = self.graph.nodes.get(&self.origin);
        let origin = origin.filter(|_| self.outage.origin.impact.kind != ImpactKind::Pods);
        status.traffic.changes.iter().any(|other| {
            other.revision == change.revision
                && other.object.namespace == self.outage.origin.workload.namespace
                && origin.is_some_and(|node| reads(node.service, &other.object))
        })
    }

    /// The weight of a change by the place of its service.
    fn place(&self, service: &str, tie: Tie, change: &ObjectChange) -> Option<Odds> {
        let is_pods = self.outage.origin.impact.kind == ImpactKind::Pods;
        if tie == Tie::Refusal && !self.callers.contains(service) {
            return Some(self.odds(RefusesPods, service));
        }
        if service == self.origin {
            return if is_pods {
                self.at_failing_pods(tie, change)
            } else {
                Some(self.at_origin(tie, change))
            };
        }
        let Some(&hops) = self.below.get(service) else {
            return (!is_pods && matches!(tie, Tie::Pods | Tie::Route))
                .then(|| self.at_caller(service));
        };
        let node = self.graph.nodes.get(service);
        let is_starved = node.is_some_and(|node| node.is_starved());
        // A release has not failed the calls that never arrived at its pods.
        let is_unreached =
            is_starved && !is_pods && change.object.workload_kind().is_long_running();
        let place = if hops == 1 && change.disconnects() && tie != Tie::Route {
            CutsOffCallee
        } else if self.outage.broken_callees.contains(service) && !is_unreached {
            AtBrokenCallee
        } else if is_pods {
            // Pods fail for many reasons. But no check of a callee's own pods shows what its settings do to its callers.
            let crashes = self.graph.nodes.get(&self.origin)?.crashes_at_work();
            (crashes && hops == 1 && change.object.holds_settings()).then_some(AtCalleeSettings)?
        } else if is_starved {
            AtStarvedCallee
        } else if hops == 1 {
            AtCallee
        } else {
            AtDependency
        };
        let mut odds = self.odds(place, service);
        if odds.is_at_silent_callee()
            && let Some(caller) = self.graph.fails_to_call(service)
        {
            odds.add_about(OthersFailToCall, caller);
        }
        Some(odds)
    }

    /// A caller can break its callee with other requests, or more of them. Mostly it is only a victim.
    fn at_caller(&self, caller: &str) -> Odds {
        let mut odds = self.odds(AtCaller, caller);
        if self
            .graph
            .reach(caller, |_| false)
            .contains_key(&self.origin)
        {
            let node = self.graph.nodes.get(caller);
            let own = node.and_then(|node| node.service.impact.as_ref());
            if own.is_some_and(|own| own.contrast == Contrast::NewPods) {
                odds.add(NewPods);
            } else if self.outage.origin.impact.is_overloaded {
                odds.add(MoreCalls);
            }
        }
        odds
    }

    fn at_failing_pods(&self, tie: Tie, change: &ObjectChange) -> Option<Odds> {
        let node = self.graph.nodes.get(&self.origin)?;
        let place = match tie {
            // The incident about the pods knows the inputs of their own application.
            Tie::Pods if !node.status.traffic.changes.contains(change) => AtOrigin,
            // Pods fail for many reasons, so any other explanation is better.
            Tie::Namespace if node.clues().next().is_none() => AroundPods,
            _ => return None,
        };
        Some(self.odds(place, ""))
    }

    fn at_origin(&self, tie: Tie, change: &ObjectChange) -> Odds {
        let impact = &self.outage.origin.impact;
        let place = match tie {
            _ if change.disconnects() => CutsOffOrigin,
            Tie::Route => AtRoute,
            _ => AtOrigin,
        };
        let mut odds = self.odds(place, "");
        if let Some(callee) = self.outage.broken_callees.first() {
            odds.add_about(CalleeFails, callee);
        }
        let name = change.object.qualified_name();
        if change.cuts_off
            && change.object.kind == "Service"
            && self.graph.routed().any(|routed| *routed == name)
        {
            odds.add(BreaksRoute);
        }
        if tie == Tie::Route && impact.is_unrouted && self.outage.unhealthy.is_empty() {
            odds.add(ProxyRefuses);
            // ingress-nginx does not count its 404s for an unknown host, so silence is all that shows of them.
            if impact.kind == ImpactKind::LostTraffic
                && impact.size >= TOTAL_LOSS
                && let Some(host) = self.graph.lost_host(&change.object)
            {
                odds.add_about(DropsHost, host);
            }
        }
        if tie == Tie::Route
            && impact.kind == ImpactKind::LostTraffic
            && let Some(other) = self.fails_in_place_of_origin(change)
        {
            odds.add_about(Misrouted, other);
        }
        if impact.kind == ImpactKind::ErrorLines && self.graph.callers_succeed(&self.origin) {
            odds.add_about(NoRequestFails, &self.origin);
        }
        let node = self.graph.nodes.get(&self.origin);
        let are_older_pods_its_own = node
            .is_some_and(|node| was_replaced_after_onset(node.status, change, self.outage.onset()));
        match (tie, impact.contrast) {
            (Tie::Pods, Contrast::NewPods) => odds.add(NewPods),
            (Tie::Pods, Contrast::NewPodsLater) => self.weaken(&mut odds, NewPodsLater),
            (Tie::Pods, Contrast::OldPodsToo) if !are_older_pods_its_own => odds.add(OldPodsToo),
            (_, Contrast::NewPods) => odds.add(OtherNewPods),
            _ => {}
        }
        if impact.is_overloaded && impact.contrast != Contrast::NewPods && !change.object.is_scale()
        {
            self.weaken(&mut odds, Overloaded);
        }
        odds
    }

    /// Another service behind a route, whose errors began with a change of the origin's route. It gets the origin's requests now.
    fn fails_in_place_of_origin(&self, change: &ObjectChange) -> Option<&'a str> {
        let routed = self
            .graph
            .routed()
            .flat_map(|name| self.graph.resolve(name));
        let mut others = routed.filter_map(|name| self.graph.nodes.get_key_value(&name));
        let (name, _) = others.find(|(_, node)| {
            let impact = node.service.impact.as_ref();
            node.service.workload.namespace == change.object.namespace
                && impact
                    .is_some_and(|it| it.kind == ImpactKind::Errors && change.coincides_with(it))
        })?;
        Some(name)
    }

    /// A doubt weighs more for latency than for errors.
    fn weaken(&self, odds: &mut Odds, doubt: Observation) {
        odds.add(doubt);
        if self.outage.origin.impact.kind == ImpactKind::Latency {
            odds.add(LatencyVaries);
        }
    }

    fn odds(&self, place: Observation, subject: &str) -> Odds {
        Odds::of(&self.origin, place, subject)
    }
}

fn reads(service: &ServiceStatus, object: &ObjectKey) -> bool {
    service
        .reads
        .contains(&format!("{}/{}", object.kind, object.name))
}

/// Whether an object decides about the traffic, the rights or the resources of other objects in its namespace.
fn governs_namespace(object: &ObjectKey) -> bool {
    const GROUPS: [&str; 12] = [
        "cilium.io",
        "crd.projectcalico.org",
        "discovery.k8s.io",
        "gateway.networking.k8s.io",
        "networking.istio.io",
        "networking.k8s.io",
        "policy.linkerd.io",
        "projectcalico.org",
        "rbac.authorization.k8s.io",
        "security.istio.io",
        "traefik.containo.us",
        "traefik.io",
    ];
    match object.group.as_str() {
        "" => matches!(
            object.kind.as_str(),
            "ResourceQuota" | "LimitRange" | "Endpoints"
        ),
        group => GROUPS.contains(&group),
    }
}

fn governs_cluster(object: &ObjectKey) -> bool {
    let is_dns = ["coredns", "kube-dns", "node-local-dns"]
        .iter()
        .any(|name| object.name.starts_with(name));
    match object.namespace.as_str() {
        "" => governs_namespace(object),
        "kube-system" => is_dns,
        _ => false,
    }
}
