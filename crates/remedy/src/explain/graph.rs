//! The service graph of one cluster, and the way from a failing service to the deepest one that explains it.
//!
//! Guarantees: in a cycle of failing services, the one that failed first is the origin.

use super::{Failing, Outage, began_by};
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ObjectChange, Route, ServiceStatus};
use regraft_model::restart::LONGEST_BACK_OFF;
use regraft_model::{Clue, ClusterName, FailureClass, Finding, ObjectKey, SignalClass, Timestamp};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Most services that one walk visits. A gateway may reach the whole cluster, and far services explain little.
const MAX_VISITED: usize = 256;

/// The routes, Services and workloads of some targets, by `namespace/name`, with their calls and their symptoms.
#[derive(Debug, Default)]
pub struct Graph<'a> {
    /// The targets that take part.
    pub(super) statuses: Vec<&'a TargetStatus>,
    pub(super) nodes: BTreeMap<String, Node<'a>>,
    pub(super) findings: BTreeMap<String, Vec<&'a Finding>>,
    /// The workloads behind each Service.
    addresses: BTreeMap<&'a str, Vec<String>>,
    /// The workloads that a change has cut off from their callers.
    cut: BTreeSet<String>,
    /// The routes by their own names, and by those of the objects that they use.
    routes: BTreeMap<String, Vec<&'a Route>>,
}

#[derive(Debug)]
pub(super) struct Node<'a> {
    pub(super) status: &'a TargetStatus,
    pub(super) service: &'a ServiceStatus,
    /// How it fails. Traffic that its callers no longer send is no failure of its own.
    failure: Option<Impact>,
}

/// Whether a target has a service that fails.
#[must_use]
pub fn may_start_outage(status: &TargetStatus) -> bool {
    let mut services = status.traffic.services.iter();
    services.any(|service| service.impact.is_some() || failing_pods(status, service).is_some())
}

/// The names that edges lead to, with the number of hops.
pub(super) fn walk(
    first: Vec<String>,
    next: impl Fn(&str) -> Vec<String>,
) -> BTreeMap<String, u32> {
    let mut found = BTreeMap::new();
    let mut open = VecDeque::from_iter(first.into_iter().map(|name| (name, 1)));
    while let Some((name, hops)) = open.pop_front().filter(|_| found.len() < MAX_VISITED) {
        if let Entry::Vacant(new) = found.entry(name) {
            open.extend(next(new.key()).into_iter().map(|name| (name, hops + 1)));
            new.insert(hops);
        }
    }
    found
}

/// A finding or a notice about the pods of a service, as an impact.
pub(super) fn failing_pods(status: &TargetStatus, service: &ServiceStatus) -> Option<Impact> {
    let mut findings = status.findings.iter();
    let finding = findings.find(|finding| {
        finding.symptom.workload == service.workload && !finding.symptom.class.is_measured()
    });
    let finding = finding.map(|finding| {
        let evidence = format!("its pods fail with {}", finding.symptom.class);
        (crate::storm::failing_since(finding), evidence)
    });
    let (since, evidence) = finding.or_else(|| {
        let mut notices = status.notices.iter();
        let notice = notices.find(|notice| {
            notice.workload == service.workload && notice.class == SignalClass::Unavailable
        })?;
        Some((notice.since, notice.evidence.clone()))
    })?;
    Some(Impact {
        lag: LONGEST_BACK_OFF,
        ..Impact::new(ImpactKind::Pods, ImpactStage::Confirmed, since, evidence)
    })
}

impl<'a> Graph<'a> {
    /// Joins the reports of targets.
    pub fn of(statuses: impl IntoIterator<Item = &'a TargetStatus>) -> Self {
        let mut graph = Self {
            statuses: statuses.into_iter().collect(),
            ..Self::default()
        };
        for &status in &graph.statuses {
            for finding in &status.findings {
                let name = finding.symptom.workload.qualified_name();
                graph.findings.entry(name).or_default().push(finding);
            }
            for route in &status.traffic.routes {
                for name in route
                    .uses
                    .iter()
                    .cloned()
                    .chain([route.object.qualified_name()])
                {
                    graph.routes.entry(name).or_default().push(route);
                }
            }
            for service in &status.traffic.services {
                let name = service.workload.qualified_name();
                for address in &service.addresses {
                    graph
                        .addresses
                        .entry(address)
                        .or_default()
                        .push(name.clone());
                }
                let impact = service.impact.clone();
                let impact = impact.filter(|impact| impact.kind != ImpactKind::LostTraffic);
                let own = impact.clone().filter(|impact| !impact.is_shared);
                let failure = own.or_else(|| failing_pods(status, service)).or(impact);
                graph.nodes.insert(
                    name,
                    Node {
                        status,
                        service,
                        failure,
                    },
                );
            }
        }
        let changes = graph
            .statuses
            .iter()
            .flat_map(|status| status.traffic.unverified());
        let cut = changes.filter(|change| change.disconnects() && !change.object.is_route());
        graph.cut = cut
            .flat_map(|change| graph.resolve(&change.object.qualified_name()))
            .collect();
        graph.fail_starved_entries();
        graph
    }

    /// Lost traffic is a failure only where requests enter. A measured caller shows by itself whether users suffer.
    fn fail_starved_entries(&mut self) {
        let callers = self.nodes.iter();
        let callers = callers.filter(|(_, node)| node.is_measured() || node.is_starved());
        let called = callers.flat_map(|(name, _)| self.reach(name, |_| true).into_keys());
        let is_any_starved = self.nodes.values().any(Node::is_starved);
        let called = BTreeSet::from_iter(called.take_while(|_| is_any_starved));
        for (name, node) in &mut self.nodes {
            if node.is_starved() && node.failure.is_none() && !called.contains(name) {
                node.failure.clone_from(&node.service.impact);
            }
        }
    }

    /// The workloads behind a name. A name that no target explains stands for itself, as that of an operator's database does.
    #[must_use]
    pub fn resolve(&self, name: &str) -> Vec<String> {
        let known = self.addresses.get(name).cloned();
        known.unwrap_or_else(|| vec![name.to_owned()])
    }

    /// The workloads and Services that measured requests pass through.
    #[must_use]
    pub fn reached_by_requests(&self) -> BTreeSet<String> {
        let mut open = Vec::from_iter(self.nodes.iter().filter(|(_, node)| node.has_users()));
        let (mut workloads, mut addresses) = (BTreeSet::new(), BTreeSet::new());
        while let Some((name, node)) = open.pop() {
            if workloads.insert(name) {
                addresses.extend(&node.service.addresses);
                let callees = node
                    .service
                    .calls
                    .iter()
                    .flat_map(|call| self.resolve(call));
                open.extend(callees.filter_map(|callee| self.nodes.get_key_value(&callee)));
            }
        }
        workloads.into_iter().chain(addresses).cloned().collect()
    }

    /// Whether measured requests depend on a service, and none of its callers is worse than slow. The visitors of a route are
    /// unknown callers.
    pub(super) fn callers_succeed(&self, name: &str) -> bool {
        let behind = self.resolve(name);
        let mut direct: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (caller, callee) in self.calls() {
            direct.entry(callee).or_default().push(caller);
        }
        let above = walk(behind.clone(), |name| {
            direct.get(name).cloned().unwrap_or_default()
        });
        let callers = above.keys().filter(|name| !behind.contains(name));
        let callers = Vec::from_iter(callers.filter_map(|name| self.nodes.get(name)));
        let mut impacts = callers
            .iter()
            .flat_map(|node| node.failure.iter().chain(&node.service.impact));
        let mut routed = self.routed().flat_map(|name| self.resolve(name));
        !routed.any(|name| behind.contains(&name))
            && callers.iter().any(|node| node.is_measured())
            && impacts.all(|impact| impact.kind == ImpactKind::Latency)
    }

    /// A Service that a workload calls, and that an earlier commit than its own has changed. Open connections outlast such a
    /// change, so only new pods show its fault.
    pub(super) fn untried_address(&self, caller: &str) -> Option<&'a ObjectKey> {
        let Node {
            status, service, ..
        } = self.nodes.get(caller)?;
        let own = status
            .traffic
            .unverified()
            .filter(|change| change.object == service.workload)
            .last()?;
        self.statuses.iter().copied().find_map(|status| {
            let is_untried = |change: &&ObjectChange| {
                let name = change.object.qualified_name();
                let replaces_pods = |other: &ObjectChange| {
                    other.revision == change.revision
                        && other.object.reaches_pods()
                        && self.resolve(&name).contains(&other.object.qualified_name())
                };
                change.object.kind == "Service"
                    && !change.before.is_empty()
                    && change.at < own.at
                    && change.revision != own.revision
                    && service.calls.contains(&name)
                    && !status.traffic.unverified().any(replaces_pods)
            };
            Some(&status.traffic.unverified().find(is_untried)?.object)
        })
    }

    /// The workloads that one calls directly.
    #[must_use]
    pub fn callees(&self, name: &str) -> Vec<String> {
        let node = self.nodes.get(name).into_iter();
        let calls = node.flat_map(|node| node.service.calls.union(&node.service.failing_calls));
        calls.flat_map(|call| self.resolve(call)).collect()
    }

    /// The workloads without request metrics that one calls, directly or through each other.
    #[must_use]
    pub fn unmeasured_callees(&self, name: &str) -> Vec<String> {
        let below = self.reach(name, |node| !node.is_measured()).into_keys();
        below
            .filter(|callee| {
                self.nodes
                    .get(callee)
                    .is_some_and(|node| !node.is_measured())
            })
            .collect()
    }

    /// The Services that a caller or a route names.
    pub fn called(&self) -> impl Iterator<Item = &'a String> {
        let calls = self.nodes.values().flat_map(|node| &node.service.calls);
        self.routed().chain(calls)
    }

    /// The Services that a route names.
    pub(super) fn routed(&self) -> impl Iterator<Item = &'a String> {
        let routes = self
            .statuses
            .iter()
            .flat_map(|status| &status.traffic.routes);
        routes.flat_map(|route| route.backends.values().flatten())
    }

    /// Each caller with each of its callees.
    pub fn calls(&self) -> impl Iterator<Item = (String, String)> {
        self.nodes
            .keys()
            .flat_map(|caller| std::iter::repeat(caller.clone()).zip(self.callees(caller)))
    }

    pub(super) fn findings_of<'s>(
        &'s self,
        name: &str,
    ) -> impl Iterator<Item = &'a Finding> + use<'a, 's> {
        self.findings.get(name).into_iter().flatten().copied()
    }

    /// Whether an object is a route to a service, or a part of one.
    pub(super) fn routes_to(&self, object: &ObjectKey, service: &str) -> bool {
        let name = object.qualified_name();
        let may_be_part = object.may_be_part_of_route();
        let routes = self.routes.get(&name).into_iter().flatten();
        let routes = routes
            .filter(|route| route.object == *object || (may_be_part && route.uses.contains(&name)));
        let backends = routes.flat_map(|route| route.backends.values().flatten());
        backends
            .flat_map(|name| self.resolve(name))
            .any(|workload| workload == service)
    }

    /// A host that a route has just stopped serving, and that no other route of the cluster has taken over.
    pub(super) fn lost_host(&self, object: &ObjectKey) -> Option<&str> {
        let routes = || {
            self.statuses
                .iter()
                .flat_map(|status| &status.traffic.routes)
        };
        let route = routes().find(|route| route.object == *object)?;
        let mut dropped = route.dropped_hosts();
        dropped.find(|host| !routes().any(|other| other.serves(host)))
    }

    /// The services that one calls, with the number of hops. The walk passes only through the nodes that `passes`.
    pub(super) fn reach(
        &self,
        from: &str,
        passes: impl Fn(&Node<'_>) -> bool,
    ) -> BTreeMap<String, u32> {
        let mut found = walk(self.callees(from), |name| {
            let node = self.nodes.get(name).filter(|node| passes(node));
            node.map(|_| self.callees(name)).unwrap_or_default()
        });
        found.remove(from);
        found
    }

    /// One outage for each origin. None has suspects yet.
    pub(super) fn outages(&self, cluster: &ClusterName) -> Vec<Outage> {
        let failing = self.nodes.iter().filter(|(_, node)| node.failure.is_some());
        let causes =
            BTreeMap::from_iter(failing.map(|(name, _)| (name.as_str(), self.causes_of(name))));
        let first = |name: &str| {
            (
                self.failure(name).map(|impact| impact.since),
                name.to_owned(),
            )
        };
        let is_origin = |name: &&str| {
            let mut deeper = causes[name].iter();
            deeper
                .all(|other| causes[other.as_str()].contains(*name) && first(name) <= first(other))
        };
        let outage = |origin: &str| {
            let victims = causes
                .iter()
                .filter(|(name, all)| **name != origin && all.contains(origin));
            let victims = victims.filter_map(|(name, _)| self.failing(name));
            let broken_callees = self.broken_callees(origin);
            let path = broken_callees.iter().map(String::as_str).chain([origin]);
            let path = path.filter_map(|name| self.nodes.get(name));
            let unhealthy = path.filter(|node| node.has_unhealthy_pods());
            let callees = self.reach(origin, |_| true).into_keys().collect();
            let beyond = broken_callees.iter().flat_map(|name| self.callees(name));
            Some(Outage {
                restart: self.last_restart(&callees, origin),
                cluster: cluster.clone(),
                origin: self.failing(origin)?,
                victims: victims.collect(),
                joined: Vec::new(),
                siblings: BTreeSet::new(),
                unhealthy: unhealthy
                    .map(|node| node.service.workload.clone())
                    .collect(),
                beyond_broken: beyond
                    .filter(|name| name != origin && !broken_callees.contains(name))
                    .collect(),
                queue_users: self.queue_users(origin, &callees),
                callees,
                broken_callees,
                is_one_of_many: false,
                is_first_release: is_first_release(self.nodes.get(origin)?.status),
                suspects: Vec::new(),
            })
        };
        causes
            .keys()
            .copied()
            .filter(is_origin)
            .filter_map(outage)
            .collect()
    }

    /// A workload that a commit has cut off, or whose pods are known to fail, is not just restarting.
    fn last_restart(&self, below: &BTreeSet<String>, origin: &str) -> Option<(Timestamp, String)> {
        let path = below.iter().map(String::as_str).chain([origin]);
        let restarts = path.filter_map(|name| {
            let node = self.nodes.get(name).filter(|node| {
                !self.cut.contains(name) && failing_pods(node.status, node.service).is_none()
            })?;
            Some((node.service.settles_at?, name.to_owned()))
        });
        restarts.max()
    }

    fn queue_users(&self, origin: &str, below: &BTreeSet<String>) -> BTreeSet<String> {
        if self.failure(origin).map(|impact| impact.kind) != Some(ImpactKind::StalledWork) {
            return BTreeSet::new();
        }
        let calls = self.calls().filter(|(caller, callee)| {
            caller != callee && (callee == origin || below.contains(callee))
        });
        calls.map(|(caller, _)| caller).collect()
    }

    /// All failing services below one that explain its failure.
    fn causes_of(&self, name: &str) -> BTreeSet<String> {
        let (mut found, mut open) = (BTreeSet::new(), vec![name.to_owned()]);
        while let Some(caller) = open.pop().filter(|_| found.len() < MAX_VISITED) {
            let blamed = self.failing_calls(&caller);
            let has_broken_callee = !self.broken_callees(&caller).is_empty();
            // A failure passes unseen through a service without metrics.
            let hides = |node: &Node<'_>| node.failure.is_none() && !node.is_measured();
            for callee in self.reach(&caller, hides).into_keys() {
                let both = self.failure(&caller).zip(self.failure(&callee));
                let explains = both.is_some_and(|(caller, deeper)| {
                    // Slow answers can time out, but a broken callee explains errors better.
                    let is_weaker = has_broken_callee
                        && (caller.kind, deeper.kind) == (ImpactKind::Errors, ImpactKind::Latency);
                    // Jobs that wait fail no request.
                    let is_effect =
                        deeper.kind == ImpactKind::StalledWork && caller.kind != deeper.kind;
                    // Rates still show the callee's restart.
                    let is_past = caller.has_dated_errors()
                        && deeper.not_before.is_none()
                        && deeper.stage != ImpactStage::Confirmed
                        && (deeper.stage == ImpactStage::Ending
                            || Some(deeper.since) < caller.not_before);
                    let coincides =
                        began_by(caller, deeper) && !is_past && !is_weaker && !is_effect;
                    // Its counts hold only the errors of an earlier restart, and have stood still since.
                    let is_stale = caller.has_dated_errors()
                        && deeper.has_dated_errors()
                        && caller.stage == ImpactStage::Confirmed
                        && deeper.stage != ImpactStage::Confirmed
                        && caller.not_before > Some(deeper.since.plus(Impact::RESTART));
                    !deeper.is_shared && !is_stale && (coincides || blamed.contains(&callee))
                });
                if explains && found.insert(callee.clone()) {
                    open.push(callee);
                }
            }
        }
        found
    }

    /// The callees of an origin whose calls fail. Without such evidence, those that have no ready pods, or that a commit cut off.
    fn broken_callees(&self, origin: &str) -> BTreeSet<String> {
        let blamed = self.failing_calls(origin);
        if !blamed.is_empty() {
            return blamed;
        }
        let direct = self.reach(origin, |_| false).into_keys();
        let is_unreachable = |name: &String| {
            let node = self.nodes.get(name);
            self.cut.contains(name) || node.is_some_and(|node| node.service.is_unreachable)
        };
        direct.filter(is_unreachable).collect()
    }

    /// A workload whose calls to one fail.
    pub(super) fn fails_to_call(&self, callee: &str) -> Option<&str> {
        let mut callers = self.nodes.keys().map(String::as_str);
        callers.find(|caller| *caller != callee && self.failing_calls(caller).contains(callee))
    }

    fn failing_calls(&self, name: &str) -> BTreeSet<String> {
        let calls = self.nodes.get(name).into_iter();
        let calls = calls.flat_map(|node| &node.service.failing_calls);
        calls.flat_map(|call| self.resolve(call)).collect()
    }

    fn failure(&self, name: &str) -> Option<&Impact> {
        self.nodes.get(name)?.failure.as_ref()
    }

    fn failing(&self, name: &str) -> Option<Failing> {
        let node = self.nodes.get(name)?;
        Some(Failing {
            application: node.status.key.application.clone(),
            workload: node.service.workload.clone(),
            impact: node.failure.clone()?,
        })
    }
}

impl Node<'_> {
    /// Whether its requests no longer arrive.
    pub(super) fn is_starved(&self) -> bool {
        let impact = self.service.impact.as_ref();
        impact.is_some_and(|impact| impact.kind == ImpactKind::LostTraffic)
    }

    /// The clues for the causes of its failing pods.
    pub(super) fn clues(&self) -> impl Iterator<Item = &Clue> {
        let (status, workload) = (self.status, &self.service.workload);
        let findings = status.findings.iter();
        let findings = findings.filter(move |finding| finding.symptom.workload == *workload);
        let notices = status.notices.iter();
        let notices = notices.filter(move |notice| notice.workload == *workload);
        let clues = findings.flat_map(|finding| &finding.clues);
        let clues = clues.chain(notices.flat_map(|notice| &notice.clues));
        clues.filter(|clue| !clue.against)
    }

    /// Whether its pods crash without a change, and not for their node or a dependency.
    pub(super) fn crashes_at_work(&self) -> bool {
        let mut findings = self.status.findings.iter();
        findings.any(|finding| {
            finding.symptom.workload == self.service.workload
                && finding.symptom.class == FailureClass::CrashLoopBackOff
                && finding.change == Change::Unchanged
                && finding.outside.is_empty()
        })
    }

    fn is_measured(&self) -> bool {
        self.service.watched.contains(&ImpactKind::Errors)
    }

    /// Whether its measured requests say anything about its callees. Probes do not.
    fn has_users(&self) -> bool {
        self.is_measured() && !self.service.is_idle
    }

    /// A regression is a trouble too, but leaves its target well.
    pub(super) fn has_unhealthy_pods(&self) -> bool {
        let has_trouble = self
            .status
            .troubles
            .contains_key(&self.service.workload.to_string());
        self.status.is_well_since().is_none() && (has_trouble || self.service.is_unreachable)
    }
}

fn is_first_release(status: &TargetStatus) -> bool {
    let release = status.release.as_ref();
    status.verified.is_none() && release.is_some_and(|release| release.number == 1)
}
