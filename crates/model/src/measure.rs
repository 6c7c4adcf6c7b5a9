//! Workload metrics over time.
//!
//! Pods are grouped by controller: the name of a pod without its last part. That is the ReplicaSet of a
//! Deployment's pod (`web-5d4f9` of `web-5d4f9-x2k9p`), which separates revisions; for other kinds it is the workload.

use crate::probes::Requester;
use crate::time::Timestamp;
use crate::words;

/// Scrapes that a rate is taken over: it needs two, and one may be lost.
pub const SCRAPES: u64 = 3;
/// The intervals that regraft reads again in full detail: before a release, and after their source was away.
pub const DETAILED_INTERVALS: i64 = 30;
/// The longest usual time between two scrapes.
pub const LONGEST_SCRAPE: crate::Seconds = crate::Seconds(60);

words! {
    /// A metric aggregated over the pods of one controller.
    pub enum Metric {
        /// Requests a second, all pods together.
        Requests => "requests",
        /// Failed requests a second, all pods together.
        Errors => "errors",
        /// The 95th percentile of latency, in seconds.
        Latency => "latency",
        /// CPU cores in use, all pods together.
        Cpu => "cpu",
        /// Unreclaimable memory of the largest pod, in bytes.
        Memory => "memory",
        /// Share of the time, 0 to 1, in which the pods were CPU-throttled.
        Throttling => "throttling",
        /// Pods that were measured.
        Pods => "pods",
        /// Share of its memory limit, 0 to 1, that the fullest container holds.
        MemoryShare => "memoryShare",
        /// Bytes a second that all pods read from and write to disks.
        DiskIo => "diskIo",
        /// Share of the time, 0 to 1, in which the worst container waits for a disk.
        DiskPressure => "diskPressure",
        /// Packets a second with errors, or dropped, all pods together.
        LostPackets => "lostPackets",
        /// Bytes a second that the busiest of the pods' nodes reads and writes.
        NodeDiskIo => "nodeDiskIo",
        /// Share of the time in which tasks on the worst of those nodes wait for a disk.
        NodeDiskPressure => "nodeDiskPressure",
        /// Packets a second that the worst of those nodes loses.
        NodeLostPackets => "nodeLostPackets",
        /// Of the requests that did not fail, those with the path of a probe or a scrape.
        ProbeRequests => "probeRequests",
        /// Those with another path.
        RequestsWithPath => "requestsWithPath",
        /// Those that the program counts without their path.
        RequestsWithoutPath => "requestsWithoutPath",
        /// Those that a sidecar counts.
        SidecarRequests => "sidecarRequests",
    }
}

impl Metric {
    /// Those of disks and the network. They explain a fault, and raise no alarm by themselves.
    pub const IO: [Self; 6] = [
        Self::DiskIo,
        Self::DiskPressure,
        Self::LostPackets,
        Self::NodeDiskIo,
        Self::NodeDiskPressure,
        Self::NodeLostPackets,
    ];

    /// Whether it is one of [`Self::IO`].
    #[must_use]
    pub fn is_io(self) -> bool {
        Self::IO.contains(&self)
    }

    /// Whether it is the [part of the requests](Requester::metric) that one kind of sender may have sent. A part counts only
    /// together with the requests of its own source.
    #[must_use]
    pub fn is_part_of_requests(self) -> bool {
        matches!(
            self,
            Self::ProbeRequests
                | Self::RequestsWithPath
                | Self::RequestsWithoutPath
                | Self::SidecarRequests
        )
    }
}

/// A proxy measures a Service or a workload as a whole. The controller of such a series is this prefix, then the name.
/// Its namespace is empty if the source knows none, as traces often do.
pub const SERVICE_PREFIX: &str = "service/";

/// One metric of the pods of one controller, oldest value first. For a custom metric, `M` is its name.
#[derive(Clone, Debug, PartialEq)]
pub struct Series<M = Metric> {
    /// Their namespace.
    pub namespace: String,
    /// Their controller.
    pub controller: String,
    /// The metric.
    pub metric: M,
    /// Values with their times.
    pub values: Vec<(Timestamp, f64)>,
}

impl<M> Series<M> {
    /// The Service or workload that it measures as a whole; none if it measures the pods of a controller.
    #[must_use]
    pub fn service(&self) -> Option<&str> {
        self.controller.strip_prefix(SERVICE_PREFIX)
    }
}

/// The metric of a series of calls a second. The series belongs to the caller; its namespace is empty if the source has none.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Call {
    /// The callee as the source names it: a host, a gRPC target or service, or a workload.
    pub callee: String,
    /// Which calls the series counts.
    pub count: CallCount,
}

/// Which calls a series counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CallCount {
    /// All of them.
    All,
    /// Those with a failure of the server, or without a response.
    Failed,
    /// Those that the server rejected, as with a 4xx status.
    Rejected,
}

words! {
    /// A metric of a single pod, container, volume claim or node.
    pub enum Gauge {
        /// A pod's 95th percentile of latency between its last two scrapes, in seconds.
        Latency => "latency",
        /// Share of its memory limit that a container holds.
        MemoryShare => "memoryShare",
        /// Share of the time in which a container was CPU-throttled.
        Throttling => "throttling",
        /// Share of a claim's volume that is in use.
        VolumeUsed => "volumeUsed",
        /// The same in four days, at the pace of the last six hours; it may be above 1.
        VolumeExpected => "volumeExpected",
        /// Seconds by which the clock of a node is wrong.
        ClockOffset => "clockOffset",
    }
}

words! {
    /// What a series of raw counts has at each scrape.
    pub enum Count {
        /// The successful answers since the previous scrape.
        Succeeded => "succeeded",
        /// Those that turn the request away, as a crawler's 404 does.
        Rejected => "rejected",
        /// A 4xx whose counter has only that class. A query appends the class to the word for rejections.
        ClientError => "rejected4",
        /// Those that deny it something that exists, as with 405 or 413.
        Refused => "refused",
        /// Those for which the client stopped waiting. A query appends the status to the word for refusals.
        Abandoned => "refused499",
        /// The refusals of an access rule or a rate limit: 401, 403 and 429.
        Denied => "denied",
        /// Those that send it elsewhere, perhaps to a login page.
        Redirected => "redirected",
        /// Those with a failure of the server.
        Failed => "failed",
        /// The requests for which a proxy has no route. They name no service.
        Unrouted => "unrouted",
        /// The other 4xx that a proxy answers by itself.
        Blocked => "blocked",
        /// A proxy's own 5xx and 499: no service answered.
        Unserved => "unserved",
        /// The successes and redirects of all services behind a proxy, in any namespace.
        Passed => "passed",
        /// The 401, 403 and 429 that a proxy answers by itself.
        DeniedByProxy => "deniedByProxy",
        /// The 4xx that a proxy answers by itself, if its counter has only that class.
        ClientErrorByProxy => "blocked4",
        /// The length of a queue.
        Waiting => "waiting",
    }
}

/// The metric of a series of raw counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counted {
    /// What it counts.
    pub count: Count,
    /// The ingress controller that passed the requests on, as `namespace/controller`; empty for any other source.
    pub proxy: String,
    /// Who may have sent the requests.
    pub requester: Requester,
}

/// The steps in one interval of counts that are read scrape by scrape.
pub const STEPS_AN_INTERVAL: u64 = 12;
/// A counter that was not scraped for so long counts from zero.
pub const COUNTER_MEMORY: crate::Seconds = crate::Seconds(300);

/// All raw counts of some namespaces in one period.
#[derive(Clone, Debug, PartialEq)]
pub struct Counts {
    /// The namespaces.
    pub namespaces: std::collections::BTreeSet<String>,
    /// The exclusive start.
    pub after: Timestamp,
    /// The inclusive end.
    pub until: Timestamp,
    /// A value comes at most this long after its scrape.
    pub step: crate::Seconds,
    /// With those of proxies in any namespace.
    pub series: Vec<Series<Counted>>,
}

/// One value of a gauge.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The namespace; empty for a node.
    pub namespace: String,
    /// The pod or claim; of a node, its name or the address of its exporter.
    pub name: String,
    /// The container; empty unless the gauge is about one.
    pub container: String,
    /// The gauge.
    pub gauge: Gauge,
    /// A finite number.
    pub value: f64,
}
