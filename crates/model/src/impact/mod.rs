//! What users feel, who calls whom, and what changed. Each target reports its part, and `remedy::explain` joins the parts.
//!
//! All of this is replicated, and exists since format 4. A service is named `namespace/name`, after its workload or its Service.

mod change;

pub use change::{InEffect, ObjectChange, Verification, VerifiedBy};

use crate::finding::{AppliedInputs, FailureClass};
use crate::id::ApplicationName;
use crate::object::ObjectKey;
use crate::ratio::Ratio;
use crate::time::{Seconds, Timestamp};
use crate::words;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

words! {
    /// How a service fails its users.
    pub enum ImpactKind {
        /// Requests fail.
        Errors => "errors",
        /// An alert fires that the Policy names.
        Alert => "alert",
        /// Requests are slow.
        Latency => "latency",
        /// Only its new pods log these errors.
        ErrorLines => "errorLines",
        /// Requests no longer arrive.
        LostTraffic => "lostTraffic",
        /// Its pods fail. A status reports that as a finding or a notice.
        Pods => "pods",
        /// Its queue grows, or its usual log lines have stopped; since format 5.
        StalledWork => "stalledWork",
        /// A synthetic check that used to pass fails; since format 6.
        FailedChecks => "failedChecks",
    }
}

impl ImpactKind {
    /// Whether metrics are its source.
    #[must_use]
    pub const fn needs_metrics(self) -> bool {
        matches!(self, Self::Errors | Self::Latency | Self::LostTraffic)
    }

    /// The class of an incident about it.
    #[must_use]
    pub const fn class(self) -> FailureClass {
        match self {
            Self::Errors | Self::ErrorLines => FailureClass::HighErrorRate,
            Self::Alert => FailureClass::AlertFiring,
            Self::Latency => FailureClass::HighLatency,
            Self::LostTraffic => FailureClass::LostTraffic,
            Self::Pods => FailureClass::NotReady,
            Self::StalledWork => FailureClass::StalledWork,
            Self::FailedChecks => FailureClass::CheckFailing,
        }
    }

    /// Whether requests fail: those of users, or those of a synthetic check.
    #[must_use]
    pub const fn fails_requests(self) -> bool {
        matches!(self, Self::Errors | Self::FailedChecks)
    }
}

words! {
    /// How far an impact is proven.
    pub enum ImpactStage {
        /// It is large enough, and may still be a blip. No suspect commit is verified meanwhile.
        Beginning => "beginning",
        /// It goes on, and may soon have lasted for `confirmFor`. An incident opens.
        Lasting => "lasting",
        /// It has lasted for `confirmFor`, and goes on. regraft repairs or pages.
        Confirmed => "confirmed",
        /// It fades: rates still show what is probably over.
        Ending => "ending",
    }
}

words! {
    /// What the versions of a workload say about its impact.
    #[derive(Default)]
    pub enum Contrast {
        /// There is no recent version to compare with.
        #[default]
        Unknown => "unknown",
        /// It came with the newest version.
        NewPods => "newPods",
        /// The newest version is recent, and served well at first.
        NewPodsLater => "newPodsLater",
        /// Pods of an older version have it too.
        OldPodsToo => "oldPodsToo",
    }
}

words! {
    /// What the counters say about the status of most rejected requests.
    pub enum Rejection {
        /// It is 401, 403 or 429.
        Denied => "denied",
        /// They have only its class, 4xx.
        Unspecified => "unspecified",
        /// It is another one.
        Other => "other",
    }
}

/// The harm to the users of one service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Impact {
    /// How the service fails.
    pub kind: ImpactKind,
    /// How far that is proven.
    pub stage: ImpactStage,
    /// The first observation. The harm began at this time or before.
    pub since: Timestamp,
    /// The share of requests that fail or are lost, or the latency as a multiple of its baseline. 0 if it has no size.
    pub size: Ratio,
    /// The largest size so far.
    pub peak: Ratio,
    /// Whether it came with a version.
    pub contrast: Contrast,
    /// Whether more requests than usual may explain it.
    pub is_overloaded: bool,
    /// Whether its source names only the application or the namespace, so that all workloads there report it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
    /// How long its source may take to confirm a beginning or to show an end.
    pub lag: Seconds,
    /// The measured and the normal values, for people. Never the text of a log.
    pub evidence: String,
    /// The harm began after this time, if counts or logs show that; since format 5, as all that follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Timestamp>,
    /// When it had begun, if it had its present size from the start. Set only if that is well before `since`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub likely_since: Option<Timestamp>,
    /// Whether the requests do not get past the proxy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unrouted: bool,
    /// The proxies, as `namespace/name`, if their counts show it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub proxies: BTreeSet<String>,
    /// Whether the rejected requests may have come on top of the usual ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_uncertain: bool,
    /// Set if it showed as soon as a gap in the metrics ended: it may have begun at any time after this one. Since format 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unseen_since: Option<Timestamp>,
    /// The status of the failing requests, if counts show that they are rejected. Since format 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
    /// Whether that status is or may be 401, 403 or 429, while other requests still succeed, or only a check gets it. Since format 6.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_denial: bool,
    /// Whether the proxy counts these failures for the service, and its pods get hardly any request. Since format 6.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unreached: bool,
    /// Whether a worker has logged new errors since its work stalled. Since format 6.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_error_lines: bool,
    /// How its requests have changed since the onset, if counts show enough of them. Since format 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trend: Option<Trend>,
}

/// The rates of a service since an onset, as multiples of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trend {
    /// That of all requests.
    pub requests: Ratio,
    /// That of the successful ones.
    pub successes: Ratio,
}

impl Impact {
    /// A short restart fails as many requests as a smaller harm does in this time.
    pub const RESTART: Seconds = Seconds(20);

    /// An impact without a size, a contrast or a lag.
    #[must_use]
    pub fn new(kind: ImpactKind, stage: ImpactStage, since: Timestamp, evidence: String) -> Self {
        Self {
            kind,
            stage,
            since,
            size: Ratio::default(),
            peak: Ratio::default(),
            contrast: Contrast::Unknown,
            is_overloaded: false,
            is_shared: false,
            lag: Seconds(0),
            evidence,
            not_before: None,
            likely_since: None,
            is_unrouted: false,
            proxies: BTreeSet::new(),
            is_uncertain: false,
            unseen_since: None,
            rejection: None,
            is_denial: false,
            is_unreached: false,
            has_error_lines: false,
            trend: None,
        }
    }

    /// Whether counts prove that requests fail, and since when.
    #[must_use]
    pub fn has_dated_errors(&self) -> bool {
        self.kind == ImpactKind::Errors && self.not_before.is_some() && !self.is_uncertain
    }

    /// The status of its rejected requests, if counts have the whole code, and prove that those requests used to succeed.
    #[must_use]
    pub fn proven_rejection(&self) -> Option<Rejection> {
        self.rejection
            .filter(|rejection| *rejection != Rejection::Unspecified && !self.is_uncertain)
    }

    /// Of two impacts on one service, the higher one counts. Lost traffic says least: it is mostly the effect of another fault.
    #[must_use]
    pub fn precedence(&self) -> impl Ord + use<> {
        let proof = match self.stage {
            ImpactStage::Ending => 0,
            ImpactStage::Beginning => 1,
            ImpactStage::Lasting => 2,
            ImpactStage::Confirmed => 3,
        };
        let kind = self.kind;
        (
            kind != ImpactKind::LostTraffic,
            !self.is_shared,
            proof,
            kind == ImpactKind::Errors,
            self.not_before.is_some(),
            !self.is_uncertain,
        )
    }
}

/// One target's part of its cluster's service graph, and its part of the timeline of changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Traffic {
    /// The workloads that serve, call or read something.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceStatus>,
    /// The unverified changes and the recent verified ones, oldest first; at most [`Traffic::MAX_CHANGES`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<ObjectChange>,
    /// At most [`Traffic::MAX_ROUTES`]; since format 5.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<Route>,
}

/// An Ingress, an IngressRoute or a route of the Gateway API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Route {
    /// The route.
    pub object: ObjectKey,
    /// The Services of each rule, by the name that a proxy's metrics give it.
    pub backends: BTreeMap<String, BTreeSet<String>>,
    /// Its middlewares, TLS settings and gateways.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub uses: BTreeSet<String>,
    /// Its hosts and paths, at most [`Entrance::MAX`]; since format 6. None in a report of an older format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entrances: Option<Vec<Entrance>>,
    /// Whether it takes a share of the requests of another Ingress with the same host; since format 6.
    #[serde(rename = "isCanary", skip_serializing_if = "std::ops::Not::not")]
    pub is_canary: bool,
}

impl Route {
    /// The hosts that it serves, each once for each of its entrances.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        let entrances = self.entrances.iter().flatten();
        let current = entrances.filter(|entrance| !entrance.is_dropped);
        current.map(|entrance| entrance.host.as_str())
    }

    /// The hosts that it served before its recent changes, and no longer does.
    pub fn dropped_hosts(&self) -> impl Iterator<Item = &str> {
        let entrances = self.entrances.iter().flatten();
        let dropped = entrances.filter(|entrance| entrance.is_dropped);
        let hosts = dropped.map(|entrance| entrance.host.as_str());
        hosts.filter(move |host| !self.serves(host))
    }

    /// Whether it may serve a host.
    #[must_use]
    pub fn serves(&self, host: &str) -> bool {
        self.hosts().any(|own| match own.strip_prefix('*') {
            Some(domain) => host.ends_with(domain),
            None => own == host,
        })
    }
}

/// An address at which a route takes requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Entrance {
    /// In lower case. It may begin with `*`, which alone stands for any host.
    pub host: String,
    /// A prefix has no slash at its end, so the one for all paths is empty.
    pub path: String,
    /// Whether it excludes the paths below `path`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_exact: bool,
    /// The Services behind it.
    pub services: BTreeSet<String>,
    /// Whether a recent change of its route has removed it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_dropped: bool,
}

impl Entrance {
    /// Most entrances of one route: routes are replicated.
    pub const MAX: usize = 128;

    /// A host whose paths regraft does not know. It takes the requests for none of them.
    #[must_use]
    pub fn of_host(host: &str) -> Self {
        Self {
            host: host.to_ascii_lowercase(),
            is_exact: true,
            ..Self::default()
        }
    }

    /// Whether it takes the requests for a path of its host.
    #[must_use]
    pub fn serves(&self, path: &str) -> bool {
        let rest = path.strip_prefix(self.path.as_str());
        rest.is_some_and(|rest| rest.is_empty() || (!self.is_exact && rest.starts_with('/')))
    }
}

impl Traffic {
    /// Most changes of one target.
    pub const MAX_CHANGES: usize = 64;
    /// Most routes of one target.
    pub const MAX_ROUTES: usize = 256;

    /// Whether it says nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.services.is_empty() && self.changes.is_empty() && self.routes.is_empty()
    }

    /// The changes since the verified revision.
    pub fn unverified(&self) -> impl Iterator<Item = &ObjectChange> {
        let changes = self.changes.iter();
        changes.filter(|change| change.verification.is_none())
    }

    /// The status of one workload.
    #[must_use]
    pub fn service(&self, workload: &ObjectKey) -> Option<&ServiceStatus> {
        let mut services = self.services.iter();
        services.find(|service| service.workload == *workload)
    }
}

/// One workload in the service graph.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceStatus {
    /// The workload.
    pub workload: ObjectKey,
    /// The Services of its application that select its pods, and all headless ones that do.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub addresses: BTreeSet<String>,
    /// Those of them that give callers the addresses of the pods themselves; since format 6.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub headless: BTreeSet<String>,
    /// Whether it has such a Service, and its requests have stopped although its pods are ready; since format 6.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_lost_callers: bool,
    /// The objects in its namespace that its pods name, as `Kind/name`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub reads: BTreeSet<String>,
    /// The services that it calls; at most [`ServiceStatus::MAX_CALLS`].
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub calls: BTreeSet<String>,
    /// Those whose calls fail now, by client metrics or error lines. A name without a `/` is a host outside the cluster.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub failing_calls: BTreeSet<String>,
    /// The kinds of impact that regraft would see now. The absence of any other kind proves nothing.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub watched: BTreeSet<ImpactKind>,
    /// Whether it has a Service, and no ready pod.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unreachable: bool,
    /// Until then, its last restart may explain why its callers fail; since format 6. Only a restart without a ready pod counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settles_at: Option<Timestamp>,
    /// Whether its metrics show hardly any request but probes and scrapes; since format 6.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_idle: bool,
    /// When its pods last logged that they apply a migration; since format 6.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub migrated_at: Option<Timestamp>,
    /// The harm to its users.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub impact: Option<Impact>,
}

impl ServiceStatus {
    /// Most callees of one workload.
    pub const MAX_CALLS: usize = 32;

    /// Records a callee. Past the limit, only a failing call gets in.
    pub fn add_call(&mut self, callee: String) {
        if self.calls.len() < Self::MAX_CALLS && callee != self.workload.qualified_name() {
            self.calls.insert(callee);
        }
    }

    /// Records a callee whose calls fail.
    pub fn add_failing_call(&mut self, callee: String) {
        let is_own = callee == self.workload.qualified_name() || self.addresses.contains(&callee);
        if self.failing_calls.len() < Self::MAX_CALLS && !is_own {
            self.add_call(callee.clone());
            self.failing_calls.insert(callee);
        }
    }

    /// Records what one source sees. Two views of the same harm complete each other.
    pub fn add_impact(&mut self, new: Impact) {
        self.watched.insert(new.kind);
        let (mut kept, other) = match self.impact.take() {
            None => return self.impact = Some(new),
            Some(known) if new.precedence() > known.precedence() => (new, known),
            Some(known) => (known, new),
        };
        if other.kind != ImpactKind::LostTraffic && kept.contrast == Contrast::Unknown {
            kept.contrast = other.contrast;
        }
        kept.is_unreached |= other.is_unreached;
        // Logs, alerts and checks report a denied request too, but only counts show whether others still succeed.
        let knows_better = other.is_denial || (kept.is_denial && other.rejection.is_some());
        if knows_better && !kept.kind.needs_metrics() {
            (kept.rejection, kept.is_denial) = (other.rejection, other.is_denial);
        }
        if kept.rejection == Some(Rejection::Unspecified)
            && let Some(proven) = other.proven_rejection()
        {
            kept.rejection = Some(proven);
            kept.is_denial &= proven == Rejection::Denied;
        }
        // Rates blur an onset that counts have dated.
        if other.kind == kept.kind && kept.not_before.is_none() {
            kept.since = kept.since.min(other.since);
            (kept.size, kept.peak) = (kept.size.max(other.size), kept.peak.max(other.peak));
        }
        self.impact = Some(kept);
    }
}

/// The outage behind a finding, and the changes of the finding's application that regraft blames for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Blame {
    /// The application of the deepest failing service.
    pub application: ApplicationName,
    /// That service. A repair has worked when its impact is over.
    pub origin: ObjectKey,
    /// Its impact when the incident opened.
    pub impact: Impact,
    /// The objects to restore; none if no commit is a suspect.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub objects: BTreeSet<ObjectKey>,
    /// The revision to restore them from, if it is not the verified one. An unverified one has no tree.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<AppliedInputs>,
}

impl ObjectKey {
    /// `namespace/name`: the name of a service in the graph.
    #[must_use]
    pub fn qualified_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// The key of a workload's replicas, after the subresource that holds them.
    #[must_use]
    pub fn scale(&self) -> Self {
        Self {
            group: "autoscaling".to_owned(),
            kind: "Scale".to_owned(),
            ..self.clone()
        }
    }

    /// Whether it comes from [`Self::scale`].
    #[must_use]
    pub fn is_scale(&self) -> bool {
        self.group == "autoscaling" && self.kind == "Scale"
    }

    /// Whether a change of it takes effect in pods: it is a workload, or holds settings.
    #[must_use]
    pub fn reaches_pods(&self) -> bool {
        self.holds_settings() || self.workload_kind().is_long_running()
    }

    /// Whether it leads requests from a proxy to Services.
    #[must_use]
    pub fn is_route(&self) -> bool {
        matches!(
            self.kind.as_str(),
            "Ingress" | "IngressRoute" | "HTTPRoute" | "GRPCRoute" | "HTTPProxy"
        )
    }

    /// Whether a route may name it: as its certificate, a middleware or its gateway.
    #[must_use]
    pub fn may_be_part_of_route(&self) -> bool {
        matches!(self.kind.as_str(), "Secret" | "Gateway") || self.group.contains("traefik")
    }

    /// Whether it is a ConfigMap or a Secret. The kubelet brings a change of one to running pods only after a while.
    #[must_use]
    pub fn holds_settings(&self) -> bool {
        self.group.is_empty() && matches!(self.kind.as_str(), "ConfigMap" | "Secret")
    }
}

/// How long the kubelet may take to update a mounted ConfigMap or Secret: its sync period with jitter.
pub const MOUNT_DELAY: Seconds = Seconds(90);

#[cfg(test)]
mod tests {
    use super::*;

    fn impact(kind: ImpactKind, stage: ImpactStage, since: i64) -> Impact {
        Impact::new(kind, stage, Timestamp(since), String::new())
    }

    fn merged(impacts: [Impact; 2]) -> Impact {
        let [forward, backward] = [[0, 1], [1, 0]].map(|order| {
            let mut service = ServiceStatus::default();
            order
                .into_iter()
                .for_each(|at| service.add_impact(impacts[at].clone()));
            service.impact.unwrap()
        });
        assert_eq!(forward, backward);
        forward
    }

    #[test]
    fn two_views_of_the_same_errors_complete_each_other() {
        let early = Impact {
            contrast: Contrast::NewPods,
            ..impact(ImpactKind::Errors, ImpactStage::Beginning, 1)
        };
        let all = merged([early, impact(ImpactKind::Errors, ImpactStage::Confirmed, 2)]);
        assert_eq!(
            (all.stage, all.since, all.contrast),
            (ImpactStage::Confirmed, Timestamp(1), Contrast::NewPods)
        );
    }

    #[test]
    fn errors_that_begin_say_more_than_confirmed_lost_traffic() {
        let all = merged([
            impact(ImpactKind::LostTraffic, ImpactStage::Confirmed, 1),
            impact(ImpactKind::Errors, ImpactStage::Beginning, 2),
        ]);
        assert_eq!((all.kind, all.since), (ImpactKind::Errors, Timestamp(2)));
    }
}
