//! `Policy`, `Playbook` and `Boundary`.

use super::application::ScaleSchedule;
use super::values::{Count, Either, OneOf, Quantity, Range};
use regraft_model::boundary::{Duty, OnTimeout};
use regraft_model::config::{Denials, Detector, Downgrades, Mode, PartialFailure};
use regraft_model::{Issue, Remedy, Seconds};

maps! {
    /// Limits on when and how often regraft repairs. The Policy named `default` applies to applications that specify none.
    Policy {
        /// The mode of applications that use this Policy and set no mode of their own.
        mode: OneOf<Mode> = "observe", "auto";
        /// How long a failure must last before regraft acts on it.
        confirmFor: Seconds = "2m", "3m";
        /// How long a [node](../heal/nodes.md) must be not ready before regraft treats it as down. 0s stands for 5m, or for 2.5 times
        /// `confirmFor` if that is longer.
        nodeDownFor: Seconds = "0s", "10m";
        /// How long workloads must stay healthy before regraft considers a repair successful, or a revision safe to roll back to.
        verifyFor: Seconds = "5m", "10m";
        /// How long regraft waits for clusters that are still rolling out the commit.
        rolloutWait: Seconds = "10m", "15m";
        /// How long a repair may take until it is applied and healthy everywhere.
        verifyDeadline: Seconds = "15m", "30m";
        /// The pause after a repair. It applies to the application after a rollback, and to the workload after any other repair.
        cooldown: Seconds = "10m", "1h";
        /// The most repairs in one cluster within an hour; further repairs wait.
        maxActionsPerHour: Count = "3", "5";
        /// The most repairs of one kind within 24 hours: rollbacks of one application, or other repairs of one workload. Beyond that,
        /// regraft only proposes a rollback, and escalates any other repair.
        maxSameActionPerDay: Count = "2", "4";
        /// The most repairs in progress at one time in the whole fleet; further repairs wait.
        maxConcurrentRepairs: Count = "1", "2";
        /// How long a repair holds its lock without renewing it.
        lockLease: Seconds = "1m", "30s";
        /// Repairs wait during a storm, which is a mass failure. A storm needs more than this percentage of all distinct workloads to
        /// fail.
        stormPercent: Range<1, 100> = "20", "30";
        /// A storm also needs at least this many distinct workloads that fail without a cause of their own.
        stormWorkloads: Count = "5", "10";
        /// How long after its start a failure is counted towards a storm.
        stormWindow: Seconds = "5m", "10m";
        /// What regraft does if a commit fails in some clusters but works in others.
        partialFailure: OneOf<PartialFailure> = "Propose", "Revert";
        /// Whether an older version can use the data of a newer one. With `Review`, a downgrade requires approval if the release shows
        /// signs of a migration that ran, or if it stops all pods of a workload that has served with a volume or a database.
        downgrades: OneOf<Downgrades> = "Review", "Safe";
        /// What regraft does about a commit that [denies some requests](../heal/intended-changes.md#denied-requests) with 401, 403 or
        /// 429, or with a rate limit. With `Review`, the revert requires approval.
        denials: OneOf<Denials> = "Review", "Revert";
        /// Whether regraft's own sync blocks a commit that deploys an image or chart version that has already failed in the fleet.
        holdBadVersions: bool = "false", "true";
        /// The share of an application's objects that one commit may delete without `regraft confirm-delete`.
        deleteCapPercent: Range<0, 100> = "30", "10";
        /// How far regraft may raise a workload's replicas, or its autoscaler's maximum, during a load surge, as a multiple of the
        /// number that a user committed. 1 turns scaling off.
        scaleLimit: Range<1, 100> = "4", "2";
        /// How long a surge has to be over before regraft scales back.
        scaleBackAfter: Seconds = "30m", "2h";
        /// How long [before the load that it expects](../heal/load.md#scaling-ahead) regraft raises the number of pods, at most
        /// 2h. 0s turns this off.
        scaleAhead: Seconds = "0s", "30m";
        /// The same as `scaleSchedule` of an Application, for applications that Flux or Argo CD deploys.
        scaleSchedule: Vec<ScaleSchedule> = "[]", "[]";
        /// Gives the remaining clusters more pods when one [is lost](../heal/lost-cluster.md). Set it for applications whose users
        /// move between clusters.
        failover: Failover = "{}", "{clusters: [prod-*]}";
        /// The highest memory limit that regraft gives an OOM-killed container, as a multiple of the limit that a user committed. 1
        /// turns this off.
        scaleMemoryLimit: Range<1, 100> = "2", "1";
        /// The highest CPU limit that regraft gives a throttled container, as a multiple of the limit that a user committed. 1 turns
        /// this off.
        scaleCpuLimit: Range<1, 100> = "2", "1";
        /// How regraft finds anomalies in metrics: by what is normal at this time of the day and the week, or by an
        /// [isolation forest](../develop/detection.md#isolation-forest).
        detector: OneOf<Detector> = "seasonal", "forest";
        /// The Playbook that chooses repairs.
        playbook: String = "default", "careful";
        /// [Opt-in features](../heal/policies.md#duties). `nodes`: repair nodes; set it for only one application in each cluster.
        /// `resources`: propose missing requests and limits. `quarantine`: isolate a workload without approval.
        duties: Vec<OneOf<Duty>> = "[]", "[nodes, resources]";
        /// How long a proposal waits for approval.
        approvalTimeout: Seconds = "24h", "30m";
        /// [What happens when nobody answers in time](../heal/policies.md#approvals): regraft pages, or it pushes the repair if
        /// `propose` mode was the only reason for the proposal.
        onApprovalTimeout: OneOf<OnTimeout> = "Escalate", "Proceed";
        /// Up to 32 [alerts that open an incident](../heal/policies.md#alerts).
        alerts: Vec<Alert> = "[]", "[{name: ErrorBudgetBurn, matchers: ['severity=critical']}]";
        /// Additional commit authors that regraft treats as [bots](../heal/bots.md), by name or email address.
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
        /// Up to 16 label matchers, as in an Alertmanager route. All must match.
        matchers: Vec<String> = "[]", "['severity=critical']";
        /// How long the alert may still fire after a repair that has worked, at most 1h. Keep it below `verifyDeadline`.
        resolvesWithin: Seconds = "10m", "5m";
    }

    /// [Which action regraft takes for which issue](../heal/policies.md#playbooks). The Playbook named `default` applies to Policies
    /// that specify none.
    Playbook {
        /// Up to 64 rules, in order. They replace the built-in rules for each issue that they list.
        rules: Vec<Rule>, "[{issue: high_latency, action: scale_horizontal, threshold: 3, confidence: 0.8}]";
    }

    /// One rule.
    Rule {
        /// The issue that the rule applies to.
        issue: OneOf<Issue>, "high_latency";
        /// The action to take.
        action: OneOf<Remedy>, "scale_horizontal";
        /// The lowest severity at which the rule applies; `-` for any.
        threshold: Either<f64, String> = "any", "3";
        /// The lowest confidence in the diagnosis at which the rule applies, from 0 to 1.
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
        /// The only actions allowed there. Without entries, it allows none.
        allow: Vec<OneOf<Remedy>> = "all", "[rollback_deployment, scale_horizontal]";
        /// Makes every repair there require approval; `onApprovalTimeout` never approves it.
        critical: bool = "false", "true";
        /// The most replicas that a repair may set for a workload, or as its autoscaler's minimum or maximum.
        maxReplicas: Count = "none", "20";
        /// The highest memory limit or request that a repair gives a container.
        maxMemory: Either<f64, Quantity> = "none", "4Gi";
        /// The highest CPU limit or request that a repair gives a container.
        maxCpu: Either<f64, Quantity> = "none", "1500m";
        /// The most repairs there within 24 hours.
        maxActionsPerDay: Count = "none", "5";
    }

    /// The clusters between which users move.
    Failover {
        /// Their names. A name that ends with `*` is a prefix.
        clusters: Vec<String>, "[eu-west, us-*]";
        /// How long a cluster must be unreachable before regraft scales the others.
        after: Seconds = "30s", "1m";
    }
}
