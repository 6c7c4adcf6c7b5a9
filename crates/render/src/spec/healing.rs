//! `Policy`, `Playbook` and `Boundary`.

use super::application::ScaleSchedule;
use super::values::{Count, Either, OneOf, Quantity, Range};
use regraft_model::boundary::{Duty, OnTimeout};
use regraft_model::config::{Detector, Downgrades, Mode, PartialFailure};
use regraft_model::{Issue, Remedy, Seconds};

maps! {
    /// When and how much healing may act. The one named `default` holds for applications that name none.
    Policy {
        /// The mode of applications that name this policy and set none.
        mode: OneOf<Mode> = "observe", "auto";
        /// How long a failure has to last before it counts.
        confirmFor: Seconds = "2m", "3m";
        /// How long a [node](../heal/nodes.md) has to be not ready before it counts. 0s stands for 5m, or for 2.5 times
        /// `confirmFor` if that is longer.
        nodeDownFor: Seconds = "0s", "10m";
        /// How long workloads have to be healthy after a repair, and before a revision is one to go back to.
        verifyFor: Seconds = "5m", "10m";
        /// How long to wait for clusters that still roll the commit out.
        rolloutWait: Seconds = "10m", "15m";
        /// How long a repair may take until it is applied and healthy everywhere.
        verifyDeadline: Seconds = "15m", "30m";
        /// The pause after a repair of the application; for all but rollbacks, of the workload.
        cooldown: Seconds = "10m", "1h";
        /// Repairs in a cluster within an hour; more wait.
        maxActionsPerHour: Count = "3", "5";
        /// Repairs of one kind within 24 hours: rollbacks of an application, or others of a workload. regraft proposes the next rollback,
        /// and escalates the next other repair.
        maxSameActionPerDay: Count = "2", "4";
        /// Repairs under way in the whole fleet; more wait.
        maxConcurrentRepairs: Count = "1", "2";
        /// How long a repair holds its lock without renewing it.
        lockLease: Seconds = "1m", "30s";
        /// A storm needs more than this share of all different workloads. Repairs wait during a storm.
        stormPercent: Range<1, 100> = "20", "30";
        /// A storm also needs this many different workloads that fail without a cause of their own.
        stormWorkloads: Count = "5", "10";
        /// How long a failure counts for a storm, from its beginning.
        stormWindow: Seconds = "5m", "10m";
        /// What to do if the commit works in other clusters.
        partialFailure: OneOf<PartialFailure> = "Propose", "Revert";
        /// Whether an older version can take over the data of a newer one. With `Review`, a person decides about a revert if the
        /// new version has served, has a volume or a database, and no pod would keep serving.
        downgrades: OneOf<Downgrades> = "Review", "Safe";
        /// Whether regraft's own sync holds a commit that brings an image or chart version which has failed in the fleet.
        holdBadVersions: bool = "false", "true";
        /// The share of an application's objects that one commit may delete without `regraft confirm-delete`.
        deleteCapPercent: Range<0, 100> = "30", "10";
        /// The most replicas that a surge of load gives a workload, or its autoscaler's maximum, as a multiple of those that a
        /// person asked for. 1 turns scaling off.
        scaleLimit: Range<1, 100> = "4", "2";
        /// How long a surge has to be over before regraft scales back.
        scaleBackAfter: Seconds = "30m", "2h";
        /// How long [before the load that it expects](../heal/load.md#scaling-ahead) regraft raises the number of pods, at most
        /// 2h. 0s turns this off.
        scaleAhead: Seconds = "0s", "30m";
        /// As in an Application, for those of Flux and Argo CD.
        scaleSchedule: Vec<ScaleSchedule> = "[]", "[]";
        /// The highest memory limit that regraft gives a container that is killed for its memory, as a multiple of what a person
        /// asked for. 1 turns this off.
        scaleMemoryLimit: Range<1, 100> = "2", "1";
        /// The highest CPU limit that regraft gives a throttled container, as a multiple of what a person asked for. 1 turns this
        /// off.
        scaleCpuLimit: Range<1, 100> = "2", "1";
        /// How regraft finds anomalies in metrics: by what is normal at this time of the day and the week, or by an
        /// [isolation forest](../develop/detection.md#isolation-forest).
        detector: OneOf<Detector> = "seasonal", "forest";
        /// The Playbook that chooses repairs.
        playbook: String = "default", "careful";
        /// [Optional work](../heal/policies.md#duties). `nodes`: look after the nodes, for one application in each cluster.
        /// `resources`: propose missing requests and limits. `quarantine`: isolate a workload without asking.
        duties: Vec<OneOf<Duty>> = "[]", "[nodes, resources]";
        /// How long a proposal waits for a person.
        approvalTimeout: Seconds = "24h", "30m";
        /// [What follows then](../heal/policies.md#approvals): a page, or the commit if only the mode `propose` asked for a person.
        onApprovalTimeout: OneOf<OnTimeout> = "Escalate", "Proceed";
        /// Up to 32 [alerts that open an incident](../heal/policies.md#alerts).
        alerts: Vec<Alert> = "[]", "[{name: ErrorBudgetBurn, matchers: ['severity=critical']}]";
        /// More commit authors that are [bots](../heal/bots.md), by name or address.
        bots: Vec<String> = "[]", "[ci@example.com]";
        /// Up to 8 links for all of its applications.
        links: Vec<Link> = "[]", "[{title: Runbook, url: 'https://wiki.example.com/${application}'}]";
    }

    /// A [link](../integrate/dashboard.md#links) on the pages of an application and its incidents.
    Link {
        /// The text to click.
        title: String, "Runbook";
        /// The address. It may use `${application}`, `${cluster}`, `${namespace}`, `${workload}`, `${from}` and `${to}`.
        url: String, "https://wiki.example.com/${application}";
    }

    /// Alerts that open an incident. It needs `name` or `matchers`.
    Alert where AtLeastOne(name, matchers) {
        /// Their `alertname`.
        name: String = "any", "ErrorBudgetBurn";
        /// Up to 16 conditions on labels, as in a route of Alertmanager. All must hold.
        matchers: Vec<String> = "[]", "['severity=critical']";
        /// How long the alert may still fire after a repair that has worked, at most 1h. Keep it below `verifyDeadline`.
        resolvesWithin: Seconds = "10m", "5m";
    }

    /// [Which action answers which issue](../heal/policies.md#playbooks). The one named `default` holds for policies that name none.
    Playbook {
        /// Up to 64 rules, in order. They replace the shipped rules of each issue that they name.
        rules: Vec<Rule>, "[{issue: high_latency, action: scale_horizontal, threshold: 3, confidence: 0.8}]";
    }

    /// One rule.
    Rule {
        /// The issue that it answers.
        issue: OneOf<Issue>, "high_latency";
        /// The action to take.
        action: OneOf<Remedy>, "scale_horizontal";
        /// The lowest severity; `-` for any.
        threshold: Either<f64, String> = "any", "3";
        /// The lowest confidence in the diagnosis, 0 to 1.
        confidence: f64, "0.8";
        /// The [Runbook](../heal/runbooks.md) that the action `run_runbook` starts.
        runbook: String = "none", "flush-cache";
    }

    /// A [limit for repairs](../heal/policies.md#boundaries). It applies where all of its lists match; a name may end in `*`.
    Boundary {
        /// The applications that it covers.
        applications: Vec<String> = "all", "[database]";
        /// The namespaces that it covers.
        namespaces: Vec<String> = "all", "[shop, shop-*]";
        /// The clusters that it covers.
        clusters: Vec<String> = "all", "[east]";
        /// The workloads that it covers.
        workloads: Vec<String> = "all", "[web]";
        /// The only actions allowed there; `[]` allows none.
        allow: Vec<OneOf<Remedy>> = "all", "[rollback_deployment, scale_horizontal]";
        /// Makes every repair there a proposal that no timeout approves.
        critical: bool = "false", "true";
        /// The most replicas that a repair gives a workload, or a bound of its autoscaler.
        maxReplicas: Count = "none", "20";
        /// The highest memory limit or request that a repair gives a container.
        maxMemory: Either<f64, Quantity> = "none", "4Gi";
        /// The highest CPU limit or request that a repair gives a container.
        maxCpu: Either<f64, Quantity> = "none", "1500m";
        /// The most repairs there within 24 hours.
        maxActionsPerDay: Count = "none", "5";
    }
}
