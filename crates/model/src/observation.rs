//! The table of weights: everything that speaks for or against a cause. `docs/reference/weights.md` prints it.
//!
//! Code names an observation, and never a number. A [`Clue`] is its stored form.

use crate::{Cause, Clue, Ratio};

/// How an observation changes the confidence in a cause.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Weight {
    /// It takes this percentage of the doubt away.
    For(u32),
    /// It takes this percentage of the confidence away.
    Against(u32),
    /// It multiplies the odds of a change that competes with others. Odds of 9 are a confidence of 90%.
    Odds(f64),
    /// The same, and regraft only proposes the revert.
    Doubt(f64),
}

macro_rules! observations {
    ($($topic:literal { $($name:ident: $kind:ident($size:literal), $sentence:literal;)* })*) => {
        /// Something that regraft has seen.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Observation {
            $($(#[doc = $sentence] $name,)*)*
        }

        static TABLE: &[(&str, Weight, &str)] = &[$($(($topic, Weight::$kind($size), $sentence),)*)*];
    };
}

// `{origin}` is the deepest failing service, and `{it}` the subject of the observation.
observations! {
    "Failing requests: the place of a change" {
        RefusesPods:               Odds(60.0),  "it blocks the creation of pods for {it}";
        CutsOffOrigin:             Odds(60.0),  "it cut off the traffic to {origin}, where the chain of failing calls ends";
        CutsOffCallee:             Odds(60.0),  "it cut off the traffic to {it}, which {origin} calls";
        AtBrokenCallee:            Odds(40.0),  "it changed {it}, and the calls of {origin} to it fail";
        AtOrigin:                  Odds(24.0),  "it changed {origin}, where the failure starts";
        AtRoute:                   Odds(24.0),  "it changed the route to {origin}";
        AtStarvedCallee:           Odds(16.0),  "it changed {it}, which the requests of {origin} no longer reach";
        AtCallee:                  Odds(12.0),  "it changed {it}, which {origin} calls";
        AtProxy:                   Odds(12.0),  "it changed the proxy, which now fails to forward requests to {origin}";
        AtDependency:              Odds(10.0),  "it changed {it}, which {origin} depends on";
        AtCalleeSettings:          Odds(10.0),  "it changed the settings of {it}, which {origin} calls";
        AtQueueUser:               Odds(6.0),   "it changed {it}, which shares a queue with {origin}";
        AroundPods:                Odds(3.0),   "it changed an object that applies to the pods of {origin}";
        InFront:                   Doubt(1.0),  "it changed the proxy in front of {origin}";
        AtCaller:                  Odds(0.6),   "it changed {it}, which depends on {origin} and fails too";
        InNamespace:               Doubt(0.4),  "it changed the namespace of {origin}, but nothing that its requests are known to depend on";
        InCluster:                 Doubt(0.05), "it changed the cluster of {origin}, but nothing that its requests are known to depend on";
    }
    "Failing requests: how closely it is tied" {
        WholeNamespace:            Odds(0.8),   "it applies to the whole namespace";
        Unnamed:                   Odds(0.5),   "no pod refers to it";
        WholeCluster:              Odds(0.08),  "it applies to the whole cluster";
        SpareAddress:              Doubt(0.1),  "callers and routes use another Service of {it}";
        NewConnections:            Doubt(0.8),  "an earlier commit changed {it}, and these pods opened the first connections to it since then";
        MayKeepAddress:            Doubt(0.3),  "callers reach {it} through a headless Service, so they may still use the address of an old pod";
        KeepsAddress:              Odds(0.005), "no request reaches the new pods of {it}, whose Service is headless: restart its callers, which probably still use the address of an old pod";
        OnlyChange:                Odds(6.0),   "it is the only change in the cluster within an hour";
        ProxyRefuses:              Odds(3.0),   "the proxy itself rejects the requests";
        DropsHost:                 Odds(2.0),   "it removed the host {it}, which no other route serves, and all requests stopped";
        BreaksRoute:               Odds(1.0),   "a route still leads to the Service that it cut off";
        Misrouted:                 Odds(1.0),   "the requests fail at {it} instead, since the same moment";
        OthersFailToCall:          Odds(1.0),   "the calls of {it} to the changed service fail too";
        CalleeFails:               Odds(0.42),  "the calls of {origin} to {it} fail";
        CalleeFailsLater:          Odds(0.3),   "it worked until the calls to {it} began to fail";
    }
    "Failing requests: time" {
        Coincides:                 Odds(4.0),   "the failures began as it took effect";
        JustAfter:                 Odds(1.5),   "the failures began within seconds after it took effect";
        Soon:                      Odds(1.0),   "the failures began {it} after it";
        InMetricsGap:              Odds(1.0),   "it was still unverified when the failures began, during a gap in the metrics";
        DuringRepair:              Odds(1.0),   "it was deployed while regraft repaired {it}, and the failures have outlasted that repair";
        Late:                      Odds(0.42),  "the failures did not begin until {it} after it";
        ServedWell:                Doubt(0.12), "requests succeeded for {it} after it took effect";
        HiddenByCache:             Odds(1.0),   "the failing requests did not reach {origin} before, so a cache in {it} has hidden the fault";
        CalleeServedWell:          Odds(0.4),   "no metric or log shows failed calls to the service that it changed";
        BeforeNewPods:             Doubt(0.03), "the failures began before its first pod was ready";
        DuringRestart:             Doubt(0.8),  "it was deployed while a restart was making requests fail";
        SeenLate:                  Doubt(0.1),  "regraft first saw it deployed {it} after the failures began";
        LikelyLater:               Doubt(0.1),  "the error count in the first scrape suggests that the failures began {it} before it took effect";
        Verified:                  Doubt(0.02), "it was verified before the failures began";
    }
    "Failing requests: pods and load" {
        NewPods:                   Odds(1.8),   "the failures began with the new pods";
        NewPodsLater:              Odds(0.55),  "the new pods were healthy at first";
        OtherNewPods:              Odds(0.42),  "the failures began when new pods started";
        OldPodsToo:                Odds(0.1),   "older pods fail too";
        MoreCalls:                 Odds(1.8),   "{origin} gets more requests than usual";
        Overloaded:                Odds(0.42),  "the request rate is above what regraft has learned so far";
        LatencyVaries:             Odds(0.09),  "latency also varies with the load and with other pods on the node";
    }
    "Failing requests: other clusters and earlier reverts" {
        WellWithout:               Odds(2.0),   "{origin} is healthy in {it}, which does not have the change";
        FailsWith:                 Odds(1.2),   "{origin} also fails in {it}, which has the change";
        FailsWithout:              Odds(0.004), "{origin} also fails in {it}, which does not have the change";
        FailsUnchanged:            Odds(0.004), "{origin} also fails in {it}, which had no such change";
        BadVersion:                Odds(4.0),   "its version has failed before, and the revert helped";
        PassedOver:                Odds(0.1),   "regraft has paged for this outage already, and found no commit to blame then";
        RevertFailed:              Odds(0.42),  "its last revert did not help";
    }
    "Reasons to require approval" {
        Rival:                     Doubt(0.3),  "{it} is an equally likely cause";
        PossibleFix:               Doubt(0.3),  "{it} changed the failing service after the failures began, and may be somebody's fix";
        HiddenOnset:               Doubt(0.3),  "its slow rollout makes it unclear when the failures began, and metrics show no failed calls to the changed service";
        OneOfMany:                 Doubt(0.3),  "many other services began to fail at the same time, without a change";
        MayMoveTraffic:            Doubt(0.3),  "no failed requests were measured, and the commit may have moved the traffic elsewhere on purpose";
        MayRetire:                 Doubt(0.3),  "the commit may have retired {origin} on purpose";
        MayPauseWork:              Doubt(0.3),  "no failed requests were measured, and the commit may have paused or slowed the background work on purpose";
        NoRequestFails:            Doubt(0.3),  "no request that depends on {it} fails so far";
        MayBeHarmless:             Doubt(0.3),  "the request counts do not prove that fewer user requests succeed";
        NeverReached:              Doubt(0.3),  "the new pods of {it} are ready, but no request reaches them, so a caller may still use the address of an old pod";
        MayDeny:                   Doubt(1.0),  "the failing requests get 401, 403 or 429 while others still succeed, so the commit may deny them on purpose";
        MayHideDenial:             Doubt(1.0),  "the failing requests are rejected while others still succeed, and the metrics have only the class 4xx, so the commit may deny them on purpose";
        MayDenyCheck:              Doubt(1.0),  "a synthetic check gets 401, 403 or 429, so the commit may deny it on purpose";
        OldPodsFail:               Doubt(1.0),  "the pods from before the commit crash or are not ready either";
        UnchangedFailsToo:         Doubt(1.0),  "a workload that no commit changed began to fail at about the same time";
        CauseElsewhere:            Doubt(1.0),  "the failure began some time after the rollout, and the metrics of another workload explain it";
    }
    "Failing pods: the workload's own commits" {
        Changed:                   For(92),     "a commit changed {it} before it failed";
        ChangedWithinDay:          For(90),     "a commit changed {it} within the day before it failed";
        ChangeUnverified:          For(70),     "a commit changed {it}, and it has not been verified since";
        OlderPodsReady:            For(45),     "the pods of the older template are ready";
        NoRunSucceeded:            For(45),     "no run has succeeded since the commit";
        VersionFailedBefore:       For(60),     "its version has failed before, and the revert helped";
        HealthyAtFirst:            Against(20), "it was healthy with that commit for a while";
        HealthyElsewhere:          Against(20), "the same files are healthy in {it}";
        OlderTemplateFails:        Against(30), "pods of an older template fail too";
        FailedBefore:              Against(50), "{it} was already failing before the commit was deployed";
        OtherCause:                Against(90), "another cause explains it";
        Unchanged:                 Against(95), "no commit has changed {it} since it was verified";
    }
    "Failing pods: causes that rule a commit out" {
        ZoneDown:                  For(97),     "half of a zone's nodes are not ready";
        NodeDown:                  For(95),     "the pod's node is not ready";
        QuotaExceeded:             For(95),     "a quota refuses new pods";
        DnsDown:                   For(94),     "the cluster's DNS servers have no ready pods";
        FailsOnlyOnNode:           For(93),     "several workloads fail only on node {it}, and work on other nodes";
        LookupsFail:               For(92),     "its pods say that DNS lookups fail";
        CertificateRefused:        For(92),     "its pods say that a certificate has expired";
        Unschedulable:             For(90),     "the scheduler finds no node";
        MountFails:                For(90),     "a volume cannot be mounted";
        RegistryFails:             For(90),     "the registry refuses connections, or fails";
        CalleeDown:                For(88),     "{it} has no ready pods";
        NodeUnderPressure:         For(85),     "the pod's node is under pressure, and the workload's other pods are healthy";
        DiskFull:                  For(85),     "its pods say that a disk is full";
        CallsFail:                 For(85),     "the calls of an unchanged workload to {it} fail";
        HostUnreachable:           For(80),     "its pods cannot reach a host that they reached before";
    }
    "Failing pods: other causes" {
        KilledForMemory:           For(90),     "the kernel kills container {it} at its memory limit";
        KilledByProbe:             For(78),     "a probe kills the container";
        KilledAfterCommit:         For(60),     "the kernel or a probe kills the container, but only since a commit";
        FitsCommitToo:             For(55),     "there is a cause outside Git, but the commit may have triggered it";
        EndedBySignal:             For(50),     "container {it} is killed by a signal, and not for running out of memory";
        Coincidence:               For(40),     "another service fails too, but nothing links the two failures";
        JustEnded:                 Against(10), "the external problem has just ended, and the pods may still recover";
        CallCycle:                 Against(60), "the services that {it} calls are failing only because {it} itself is failing";
    }
    "Latency" {
        CalleeFirst:               For(90),     "it calls {it}, which got slow, busy or failing first";
        Throttled:                 For(88),     "the CPU limit throttles the pods";
        MoreRequestsEach:          For(85),     "each pod gets more requests than before";
        OldestPodsSlow:            For(85),     "only the oldest pods are slow";
        LatencyCreeps:             For(82),     "latency has crept up with the age of the pods, at the usual load";
        CpuWithoutLoad:            For(80),     "the pods use much more CPU for the usual requests";
        BusyNeighbour:             For(80),     "only the pods that share a node with a busy pod are slow";
        WaitsForDisk:              For(80),     "its pods or their node wait for a disk far longer than usual";
        LosesPackets:              For(75),     "its pods or their node lose far more packets than usual";
        MoreCpuEach:               For(72),     "each pod uses more CPU than before";
        SlowSinceRollout:          For(70),     "its responses have been slow since its latest rollout";
        MoreRequests:              For(60),     "the workload gets more requests than before";
        BusyDisk:                  For(45),     "its pods or their node read and write far more than usual";
        MayNotBeLoad:              Against(10), "another service got slow first, so load may not be the cause";
        MayNotBeProcess:           Against(50), "another service got slow first, so the process may not be the cause";
        MayBeDiskOrNetwork:        Against(50), "a disk or the network has problems, so the process may not be the cause";
    }
    "Memory" {
        GrowsForDays:              For(95),     "memory has grown steadily for more than a day";
        KilledWithoutGrowth:       For(95),     "the kernel kills a container whose memory does not grow";
        KilledWithoutRecentGrowth: For(92),     "the kernel kills a container whose memory has not grown lately";
        GrowsWithAge:              For(90),     "memory grows steadily with the age of the pods, and not with their requests";
        GrowsWithRequests:         For(85),     "memory rose with the requests";
        WouldFillUp:               Against(95), "the container would reach a higher memory limit too";
        LevelForDays:              Against(95), "its memory has been level for more than a day";
    }
    "Other signals" {
        NotRenewed:                For(99),     "nothing has renewed the certificate";
        Measured:                  For(95),     "metrics show the cause itself, such as a surge or a full volume";
        ManyNodesFail:             For(95),     "many nodes fail together";
        HeldByFinalizer:           For(92),     "its containers have exited, and finalizer {it} blocks its deletion";
        Reported:                  For(90),     "the state of a node, a pool or an autoscaler shows the cause itself";
        NeighbourFillsNode:        For(90),     "one pod fills the node's memory";
        Evicted:                   For(85),     "the kubelet reports the cause of an eviction";
        SecurityAlert:             For(90),     "a security event has the priority Alert or Emergency";
        SecurityCritical:          For(80),     "a security event has the priority Critical";
        SecurityError:             For(70),     "a security event has the priority Error";
        SecurityWarning:           For(60),     "a security event has a lower priority";
        PolicyViolated:            For(20),     "it also violates the policy `{it}`";
        DrainMovesVictims:         Against(40), "one pod causes the problem, and a drain would only move the pods that it affects";
    }
}

impl Observation {
    /// Its weight.
    #[must_use]
    pub fn weight(self) -> Weight {
        TABLE[self as usize].1
    }

    /// Its sentence about a subject.
    #[must_use]
    pub fn sentence(self, subject: &str) -> String {
        TABLE[self as usize].2.replace("{it}", subject)
    }

    /// Whether a text has its sentence, about any subject.
    #[must_use]
    pub fn is_in(self, text: &str) -> bool {
        let mut parts = TABLE[self as usize].2.split("{it}");
        parts.all(|part| text.contains(part))
    }

    /// The clue about a cause as a whole, with the table's sentence.
    #[must_use]
    pub fn about(self, cause: Cause) -> Clue {
        self.naming(cause, "")
    }

    /// The clue about one subject of a cause, with the table's sentence.
    #[must_use]
    pub fn naming(self, cause: Cause, subject: &str) -> Clue {
        self.clue(cause, subject, self.sentence(subject))
    }

    /// The clue with a text that has the figures.
    pub fn clue(self, cause: Cause, subject: &str, text: impl Into<String>) -> Clue {
        Clue {
            cause,
            subject: subject.to_owned(),
            against: matches!(self.weight(), Weight::Against(_)),
            weight: self.share(),
            text: text.into(),
        }
    }

    /// The confidence that it gives or takes by itself.
    #[must_use]
    pub fn share(self) -> Ratio {
        match self.weight() {
            Weight::For(percent) | Weight::Against(percent) => Ratio::percent(percent),
            Weight::Odds(odds) | Weight::Doubt(odds) => (odds / (1.0 + odds)).into(),
        }
    }

    /// The factor by which it changes the odds of a change.
    #[must_use]
    pub fn factor(self) -> f64 {
        match self.weight() {
            Weight::Odds(factor) | Weight::Doubt(factor) => factor,
            Weight::For(_) | Weight::Against(_) => 1.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_prints_the_table() {
        let mut lines = Vec::new();
        for rows in TABLE.chunk_by(|one, other| one.0 == other.0) {
            lines.push(format!(
                "\n## {}\n\n| Observation | Weight |\n|---|---|",
                rows[0].0
            ));
            lines.extend(rows.iter().map(|(_, weight, sentence)| {
                let sentence = sentence
                    .replace("{origin}", "the root-cause service")
                    .replace("{it}", "X");
                match weight {
                    Weight::For(percent) => format!("| {sentence} | +{percent}% |"),
                    Weight::Against(percent) => format!("| {sentence} | -{percent}% |"),
                    Weight::Odds(factor) => format!("| {sentence} | × {factor} |"),
                    Weight::Doubt(factor) => format!("| {sentence} | × {factor}; proposal |"),
                }
            }));
        }
        let (tables, page) = (
            lines.join("\n"),
            include_str!("../../../docs/reference/weights.md"),
        );
        assert!(
            page.trim_end().ends_with(&tables),
            "docs/reference/weights.md must end with:\n{tables}"
        );
    }
}
