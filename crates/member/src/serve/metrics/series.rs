//! The series there are: labels, names and what each says.

use super::catalog::{Catalog, labels, series};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Unit;
use std::sync::atomic::AtomicU64;

labels! {
    ByApplicationAndStatus { application: String, cluster: String, status: String }
    ByApplicationAndRevision { application: String, cluster: String, repository: String, revision: String }
    ByApplication { application: String }
    ByApplicationAndState { application: String, state: &'static str }
    ByTargetAndState { application: String, cluster: String, state: &'static str }
    ByRepository { repository: String }
    ByInvariant { invariant: String }
    ByKind { kind: String }
    ByResult { result: String }
    ByCluster { cluster: String }
    ByClusterAndResult { cluster: String, result: String }
    BySourceAndPlace { source: &'static str, place: String }
    ByClusterAndVerb { cluster: String, verb: String }
    ByGit { repository: String, operation: String, result: String }
    ByPhase { phase: String, outcome: String }
    BySickness { member: String, ability: &'static str }
    ByForge { repository: String, work: &'static str }
}

series! {
    Series {
        // The names that every Prometheus client uses for its process have no prefix of ours.
        resident_bytes: Gauge => "process_resident_memory", Unit::Bytes,
            "Resident memory";
        cpu_seconds: Counter<f64, AtomicU64> => "process_cpu", Unit::Seconds,
            "CPU time, user and system";
        alerts: super::alerts::AlertSeries;
        score: super::score::ScoreSeries;
        prevented: Family<ByInvariant, Counter> => "invariant_prevented",
            "Times a guard blocked an action that would have violated an invariant";
        effects: Family<ByKind, Counter> => "effects",
            "Actions that regraft's decision engine requested, such as an apply or a commit";
        proposals: Family<ByResult, Counter> => "proposals",
            "Writes that this member submitted to the Raft log";
        applies: Family<ByClusterAndResult, Counter> => "applies",
            "Times regraft applied an application to a cluster, even if no object changed";
        git: Family<ByGit, Counter> => "git_operations",
            "Operations on repositories";
        forge_failures: Family<ByForge, Counter> => "forge_failures",
            "Failed calls to a Git host's API";
        forge_failing: Family<ByForge, Gauge> => "forge_failing",
            "1 while the leader's proposals, commit statuses or dry runs fail at a Git host";
        api_requests: Family<ByClusterAndVerb, Counter> => "api_requests",
            "Requests to API servers, by verb";
        api_writes: Family<ByCluster, Counter> => "api_writes",
            "Requests to API servers that may have changed something";
        mirror_requests: Family<ByClusterAndResult, Counter> => "mirror_requests",
            "Successful writes and failed requests when regraft updates its status resources in a cluster";
        objects: Family<ByClusterAndResult, Counter> => "objects",
            "Objects written, found unchanged or pruned";
        cluster_losses: Family<ByCluster, Counter> => "cluster_losses",
            "Times the connection to a cluster was lost";
        cluster_ready: Family<ByCluster, Gauge> => "cluster_ready",
            "Whether a cluster is connected";
        repository_readable: Family<ByRepository, Gauge> => "repository_readable",
            "Whether a repository could be read when this member last tried";
        configuration_valid: Family<ByRepository, Gauge> => "configuration_valid",
            "Whether the newest configuration in a repository is in use; if not, the previous one is";
        blind_spots: Family<BySourceAndPlace, Gauge> => "blind_spots",
            "Applications, counted for each cluster, for which a source that regraft had gives no evidence; `place` is the source's cluster or repository";
        escalated: Family<ByApplication, Gauge> => "application_escalated",
            "1 for an application that regraft escalated and that is not healthy yet";
        unresolved: Family<ByApplicationAndState, Gauge> => "incidents_unresolved",
            "Ended incidents whose service is still failing, or is not known to be healthy";
        sync_status: Family<ByApplicationAndStatus, Gauge> => "application_sync_status",
            "1 for the current sync status of an application in a cluster";
        health_status: Family<ByApplicationAndStatus, Gauge> => "application_health_status",
            "1 for the current health status of an application in a cluster";
        application_state: Family<ByTargetAndState, Gauge> => "application_state",
            "1 for the current state of an application in a cluster, by its objects, requests and incidents, and by what regraft can see";
        application_info: Family<ByApplicationAndRevision, Gauge> => "application_info",
            "Always 1; the `revision` label is the applied revision, and is empty before the first apply";
        incidents: Family<ByPhase, Gauge> => "incidents",
            "Incidents by phase and outcome";
        member_sick: Family<BySickness, Gauge> => "member_sick",
            "Disks, clusters or repositories that a member cannot use although another member can, by the kind of ability";
        leader: Gauge => "raft_leader",
            "Whether this member is the Raft leader";
        term: Gauge => "raft_term",
            "Raft term of this member";
        applied: Gauge => "raft_applied_index",
            "Last Raft log index that this member has applied";
        last_log: Gauge => "raft_last_log_index",
            "Last index in this member's Raft log";
        confirmed_seconds: Gauge<f64, AtomicU64> => "regraft_confirmed_timestamp", Unit::Seconds,
            "Unix time at which a quorum last confirmed that this member's state is up to date";
        certificate_expires_seconds: Gauge<f64, AtomicU64> => "regraft_certificate_expiration_timestamp", Unit::Seconds,
            "Unix time at which this member's certificate, or the last CA under `tls`, expires";
    }
}
