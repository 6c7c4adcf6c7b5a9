//! `Application`, and when its commits reach a cluster.

use super::build_options::{Chart, Git, Helm, Kustomize, PostBuild};
use super::healing::Link;
use super::values::{Count, Either, Map, OneOf, Range};
use regraft_model::Seconds;
use regraft_model::config::{Conflicts, DeletionPolicy, Drift, Mode, WavesAndHooks};
use regraft_model::order::WindowKind;

maps! {
    /// A folder of manifests, the clusters it runs in, and what regraft may do there.
    Application where AtLeastOne(path, source) {
        /// The folder of its manifests, from the root of the repository or of its `source`; `.` is the root. Required without a `source`.
        path: String = "", "apps/shop";
        /// A chart or a Git repository that [its files come from](../deploy/sources.md), if not from this repository.
        /// `regraft lock` pins it.
        source: Either<Chart, Git> = "{}", "{url: \"https://git.example.com/shop.git\", tag: v2.1.0}";
        /// Additional named sources, each with the same fields as `source`. `helm.valuesFiles` can refer to their files, as in
        /// `$config/values.yaml`.
        extraSources: Map<Either<Chart, Git>> = "{}", "{config: {url: \"https://git.example.com/config.git\", branch: main}}";
        /// Reads Git [submodules](../deploy/sources.md#submodules), including those of its sources.
        submodules: bool = "false", "true";
        /// The clusters it runs in.
        clusters: Vec<String>, "[east]";
        /// Replica counts [for single clusters](../deploy/replicas.md), by the name of the cluster.
        overrides: Map<Override> = "{}", "{east: {replicas: {web: 6}}}";
        /// The namespace of objects that name none.
        namespace: String = "default", "shop";
        /// Creates `namespace` in a cluster that lacks it. regraft never changes or deletes that namespace.
        createNamespace: bool = "false", "true";
        /// The Policy that limits its repairs.
        policy: String = "default", "quick";
        /// Whether regraft only reports a repair, pushes it to a branch for review, or pushes it to the tracked branch. The Policy may
        /// set the mode for all of its applications.
        mode: OneOf<Mode> = "observe", "auto";
        /// Deletes objects that were removed from Git.
        prune: bool = "false", "true";
        /// Whether regraft corrects drift (changes that nobody committed), or only reports it until the next commit or `regraft sync`.
        drift: OneOf<Drift> = "Correct", "Warn";
        /// `Ignore` applies all [waves and hooks](../deploy/order.md#waves-and-hooks) at once. Jobs that are hooks still run
        /// once for each release.
        wavesAndHooks: OneOf<WavesAndHooks> = "Follow", "Ignore";
        /// Fields that other controllers write. Git sets only their initial value.
        ignoreDifferences: Vec<Difference> = "[]", "[{kind: Deployment, fields: [.spec.replicas]}]";
        /// Files below `path` that are not manifests, as `.gitignore` patterns.
        exclude: Vec<String> = "[]", "[values.yaml, docs/]";
        /// Options for a [chart](../deploy/repository.md#kustomize-and-helm).
        helm: Helm = "{}", "{releaseName: shop, valuesFiles: [values-east.yaml], values: {replicas: 3}}";
        /// Options for a [kustomization](../deploy/repository.md#kustomize-and-helm) or plain manifests.
        kustomize: Kustomize = "{}", "{images: [{name: shop, newTag: \"2.1\"}], components: [../components/east]}";
        /// Variables to substitute in the built objects, for any kind of folder.
        postBuild: PostBuild = "{}", "{substitute: {domain: example.com}, strict: true}";
        /// Applications that have to be [current and healthy first](../deploy/order.md#dependencies), each as a name or a map.
        dependsOn: Vec<Either<String, Dependency>> = "[]", "[{name: database, cluster: east}]";
        /// Rolls each commit out to the clusters [in steps](../deploy/order.md#staged-rollouts), and stops if it fails in one.
        rollout: Rollout = "{}", "{partitions: [{clusters: [east], pause: 30m}], maxUnavailable: 25%}";
        /// [Time windows](../deploy/order.md#sync-windows) in which regraft may or may not apply new commits.
        syncWindows: Vec<SyncWindow> = "[]", "[{kind: deny, schedule: 0 16 * * fri, duration: 64h, timeZone: Europe/Berlin}]";
        /// Times at which workloads run [a minimum number of pods](../heal/load.md#scaling-ahead).
        scaleSchedule: Vec<ScaleSchedule> = "[]",
            "[{workload: web, timezone: Europe/Berlin, start: 0 8 * * 1-5, end: 0 18 * * 1-5, desiredReplicas: 10}]";
        /// Whether regraft reports or takes over fields that another field manager owns when it first applies an object.
        conflicts: OneOf<Conflicts> = "Refuse", "Force";
        /// The [service account](../run/limit-an-application.md) that regraft impersonates for every write, dry run and
        /// deletion. For an account outside `namespace`, write `NAMESPACE/NAME`.
        serviceAccountName: String = "null", "deployer";
        /// The kinds that the application may deploy; regraft refuses all others. A custom kind needs its group. Without entries,
        /// it allows none.
        allowedKinds: Vec<String> = "[\"*\"]", "[Deployment, Service, \"*.cert-manager.io\"]";
        /// The namespaces that the application may deploy to. regraft also refuses cluster-scoped objects, unless `allowedKinds` lists
        /// their kind. Without entries, it allows none.
        allowedNamespaces: Vec<String> = "[\"*\"]", "[shop, shop-*]";
        /// What happens to its objects when the Application is removed from Git. A deletion waits for `regraft confirm-delete`.
        deletionPolicy: OneOf<DeletionPolicy> = "Orphan", "Delete";
        /// Pauses syncs and repairs of the application.
        suspend: bool = "false", "true";
        /// Up to 8 links to the team's own pages.
        links: Vec<Link> = "[]", "[{title: Grafana, url: 'https://grafana.example.com/d/shop?from=${from}&to=${to}'}]";
    }

    /// The replica counts of one cluster. They replace those in the manifests.
    Override {
        /// The replicas of workloads, by their names.
        replicas: Map<Range<0, 100_000>> = "{}", "{web: 6}";
        /// The minima of HorizontalPodAutoscalers and ScaledObjects, by their names.
        minReplicas: Map<Range<0, 100_000>> = "{}", "{api: 4}";
        /// Their maxima.
        maxReplicas: Map<Range<0, 100_000>> = "{}", "{api: 20}";
        /// Counts that apply only where they are higher. regraft writes them when it scales this cluster, and removes them later.
        atLeast: Floors = "{}", "{replicas: {web: 9}}";
    }

    /// The lowest replica counts of one cluster.
    Floors {
        /// The replicas of workloads, by their names.
        replicas: Map<Range<0, 100_000>> = "{}", "{web: 9}";
        /// The minima of autoscalers, by their names.
        minReplicas: Map<Range<0, 100_000>> = "{}", "{api: 6}";
        /// Their maxima.
        maxReplicas: Map<Range<0, 100_000>> = "{}", "{api: 30}";
    }

    /// Fields that other controllers write in some objects. It needs `fields` or `jsonPointers`.
    Difference where AtLeastOne(fields, jsonPointers) {
        /// The group of the objects.
        group: String = "any", "apps";
        /// Their kind.
        kind: String = "any", "Deployment";
        /// The name of the object.
        name: String = "any", "web";
        /// Paths of the fields, or JSON pointers.
        fields: Vec<String> = "none", "[.spec.replicas]";
        /// Argo CD's name for `fields`.
        jsonPointers: Vec<String> = "none", "[/spec/replicas]";
    }

    /// An application that must be ready first.
    Dependency {
        /// Its name.
        name: String, "database";
        /// The cluster in which it has to be ready.
        cluster: String = "the same cluster", "east";
    }

    /// A staged rollout. A cluster belongs to the first partition that selects it. The other clusters form the last partition.
    Rollout {
        /// The partitions, in order.
        partitions: Vec<Partition> = "none", "[{clusters: [east]}]";
        /// How many clusters of a partition are updated at a time: a number, or a percentage that is rounded down, but to at least 1.
        maxUnavailable: Either<Count, String> = "100%", "25%";
        /// The pause after each partition.
        pause: Seconds = "0s", "30m";
    }

    /// One step of a staged rollout.
    Partition {
        /// Names or patterns of its clusters.
        clusters: Vec<String>, "[eu-*]";
        /// How many of its clusters are updated at a time.
        maxUnavailable: Either<Count, String> = "that of the rollout", "1";
        /// The pause after this partition.
        pause: Seconds = "that of the rollout", "1h";
    }

    /// A sync window, as in Argo CD. A deny window wins over an allow window.
    SyncWindow {
        /// Whether regraft applies commits only within the window, or never within it.
        kind: OneOf<WindowKind>, "deny";
        /// When it opens, as a cron expression.
        schedule: String, "0 16 * * fri";
        /// How long it stays open.
        duration: Seconds, "64h";
        /// An IANA time zone.
        timeZone: String = "UTC", "Europe/Berlin";
        /// Names or patterns of the clusters that it covers.
        clusters: Vec<String> = "all", "[eu-*]";
        /// Lets `regraft sync` override it.
        manualSync: bool = "false", "true";
    }

    /// More pods at fixed times, as in KEDA's cron scaler.
    ScaleSchedule {
        /// The name of the workload.
        workload: String, "web";
        /// An IANA time zone.
        timezone: String, "Europe/Berlin";
        /// When regraft scales up, as a cron expression.
        start: String, "0 8 * * 1-5";
        /// When regraft scales back, as a cron expression.
        end: String, "0 18 * * 1-5";
        /// The minimum number of pods between `start` and `end`.
        desiredReplicas: Either<Count, String>, "10";
    }
}
