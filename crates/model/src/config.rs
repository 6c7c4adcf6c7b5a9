//! The parsed configuration from Git: `Cluster`, `Application` and `Policy` of `regraft.dev/v1alpha1`.

use crate::access::Access;
use crate::alerts::AlertRule;
use crate::boundary::{Boundary, Duty, Review};
use crate::build_options::Options;
use crate::deployer::{Deployer, Recipe};
use crate::field::FieldPath;
use crate::health_check::HealthCheck;
use crate::id::{ApplicationName, ClusterName, RepositoryName};
use crate::link::Link;
use crate::object::ObjectKey;
use crate::operation::Operation;
use crate::order::Order;
use crate::overrides::Override;
use crate::playbook::Playbook;
use crate::problem::Location;
use crate::time::Seconds;
use crate::words;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Group and version of the objects in `.regraft/`.
pub const CONFIG_API_VERSION: &str = "regraft.dev/v1alpha1";
/// Folder of the configuration in a repository.
pub const CONFIG_FOLDER: &str = ".regraft";

/// The valid configuration of one repository.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fleet {
    /// Clusters by name.
    pub clusters: BTreeMap<ClusterName, ClusterSpec>,
    /// Applications by name.
    pub applications: BTreeMap<ApplicationName, Application>,
    /// Custom health checks, by name; recorded since format 3.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub health_checks: BTreeMap<String, HealthCheck>,
    /// Limits for repairs, by name; recorded since format 3.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub boundaries: BTreeMap<String, Boundary>,
    /// Operations, by name; recorded since format 3.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub operations: BTreeMap<String, Operation>,
    /// The blob of each operation that is alone in the file that regraft would give it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub operation_files: BTreeMap<String, crate::source::BlobId>,
    /// The object that each Runbook starts, by the Runbook's name; recorded since format 4.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub runbooks: BTreeMap<String, crate::object::Object>,
}

impl Fleet {
    /// An application's clusters, without those a person paused.
    pub fn active_clusters<'a>(
        &'a self,
        application: &'a Application,
    ) -> impl Iterator<Item = &'a ClusterName> + use<'a> {
        let is_paused =
            |cluster: &ClusterName| self.clusters.get(cluster).is_some_and(|spec| spec.suspend);
        application
            .clusters
            .iter()
            .filter(move |cluster| !is_paused(cluster))
    }

    /// A copy with only some of the applications. The others are never copied: there may be thousands.
    #[must_use]
    pub fn with_applications(&self, is_kept: impl Fn(&ApplicationName) -> bool) -> Self {
        let kept = self.applications.iter().filter(|(name, _)| is_kept(name));
        Self {
            applications: kept
                .map(|(name, application)| (name.clone(), application.clone()))
                .collect(),
            clusters: self.clusters.clone(),
            health_checks: self.health_checks.clone(),
            boundaries: self.boundaries.clone(),
            operations: self.operations.clone(),
            operation_files: self.operation_files.clone(),
            runbooks: self.runbooks.clone(),
        }
    }
}

/// A cluster that applications name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSpec {
    /// Name of the credentials in the members' configuration; the cluster's own name when absent.
    pub credentials: String,
    /// Whether a person paused all work on it.
    pub suspend: bool,
    /// Where its metrics come from.
    #[serde(default, skip_serializing_if = "MetricsSpec::is_default")]
    pub metrics: MetricsSpec,
}

/// Where the metrics of a cluster come from, and how often they are read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricsSpec {
    /// URL of a Prometheus-compatible service; discovered in the cluster when empty.
    pub url: String,
    /// Name of that service's credentials in the members' configuration; no authentication when empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub credentials: String,
    /// Labels that select this cluster's series in a multi-cluster service.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The query interval. Default 60 s, the usual scrape interval.
    pub interval: Seconds,
    /// The history to load at startup. Default 14 days, which cover every weekday twice.
    pub history: Seconds,
    /// Custom metrics, in addition to the built-in ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub queries: Vec<OwnQuery>,
}

impl MetricsSpec {
    /// Whether its labels also select the series of another cluster in the same service.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        let is_shared = |(name, value): (&String, &String)| other.labels.get(name) == Some(value);
        !self.credentials.is_empty()
            && self.credentials == other.credentials
            && (self.url == other.url || self.url.is_empty() || other.url.is_empty())
            && !self.labels.is_empty()
            && self.labels.iter().all(is_shared)
    }
}

/// A custom metric.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OwnQuery {
    /// Its name.
    pub name: String,
    /// PromQL that gives a value for each pod, by the labels `namespace` and `pod`.
    pub query: String,
    /// Whether high or low values are bad.
    pub hurts: Hurts,
}

impl OwnQuery {
    /// The built-in metric that it measures, by its name; none for a custom metric.
    #[must_use]
    pub fn replaces(&self) -> Option<crate::measure::Metric> {
        use crate::measure::Metric::{Errors, Latency, Requests};
        let mut metrics = [Requests, Errors, Latency].into_iter();
        metrics.find(|metric| metric.as_str() == self.name)
    }
}

words! {
    /// Whether high or low values of a metric are bad.
    #[derive(Default)]
    pub enum Hurts {
        /// High values: a queue length, an age.
        #[default]
        High => "High",
        /// Low values: free slots, a hit rate.
        Low => "Low",
    }
}

impl MetricsSpec {
    /// The queries that replace no built-in metric.
    #[must_use]
    pub fn custom_queries(&self) -> Vec<OwnQuery> {
        let queries = self.queries.iter();
        Vec::from_iter(queries.filter(|query| query.replaces().is_none()).cloned())
    }

    /// Whether all settings have their defaults.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for MetricsSpec {
    fn default() -> Self {
        Self {
            url: String::new(),
            credentials: String::new(),
            labels: BTreeMap::new(),
            interval: Seconds(60),
            history: Seconds(14 * 24 * 3600),
            queries: Vec::new(),
        }
    }
}

/// One application: a directory of manifests for some clusters. References are resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Application {
    /// Its name, unique over all repositories.
    pub name: ApplicationName,
    /// The repository that holds it.
    pub repository: RepositoryName,
    /// Where it is configured.
    pub location: Location,
    /// Directory of its manifests from the repository's root, without slashes at either end.
    pub path: String,
    /// The clusters it runs in.
    pub clusters: Vec<ClusterName>,
    /// Namespace for namespaced objects that name none.
    pub namespace: String,
    /// The healing mode: the application's own, else its policy's, else `observe`.
    pub mode: Mode,
    /// Whether to delete objects that were removed from Git.
    pub prune: Prune,
    /// What happens to fields that another field manager owns.
    pub conflicts: Conflicts,
    /// Whether a person paused it in Git.
    pub suspend: bool,
    /// What happens to its objects when the application leaves Git.
    pub deletion: DeletionPolicy,
    /// Its policy, defaults filled in.
    pub policy: Policy,
    /// The drift, fields and files that regraft ignores.
    #[serde(default, skip_serializing_if = "HandsOff::is_nothing")]
    pub hands_off: HandsOff,
    /// Its limits in a cluster; recorded since format 3.
    #[serde(default, skip_serializing_if = "Access::is_unlimited")]
    pub access: Access,
    /// When its commits may reach a cluster.
    #[serde(default, skip_serializing_if = "Order::is_nothing")]
    pub order: Order,
    /// How the kustomization or the chart in its folder is built.
    #[serde(default, skip_serializing_if = "Options::is_nothing")]
    pub build: Options,
    /// The other tool that deploys it; recorded since format 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployer: Option<Box<Deployer>>,
    /// Its own links, before those of its policy; recorded since format 4.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
    /// The replica counts of single clusters; recorded since format 6.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub overrides: BTreeMap<ClusterName, Override>,
}

impl Application {
    /// Whether regraft scales each of its clusters alone. In a staged rollout, an edit of the manifests would be a release.
    #[must_use]
    pub fn scales_each_cluster(&self) -> bool {
        !self.overrides.is_empty() || !self.order.partitions.is_empty()
    }

    /// How another tool builds it, once this member knows that and may read its repository.
    #[must_use]
    pub fn recipe(&self) -> Option<&Recipe> {
        self.deployer.as_ref()?.recipe.as_deref()
    }
}

/// The parts of an application that regraft ignores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HandsOff {
    /// How to handle drift.
    pub drift: Drift,
    /// Fields that others write.
    pub differences: Vec<Difference>,
    /// Patterns of files that are no manifests, as in `.gitignore`, from the application's path.
    pub files: Vec<String>,
    /// Whether the annotations for waves and hooks count.
    #[serde(skip_serializing_if = "WavesAndHooks::are_followed")]
    pub waves_and_hooks: WavesAndHooks,
}

impl HandsOff {
    /// Whether all settings have their defaults.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        *self == Self::default()
    }
}

/// How to handle drift: changes in a cluster without a commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Drift {
    /// Revert the drift.
    #[default]
    Correct,
    /// Report the drift, and keep it until the next commit or requested sync.
    Warn,
}

/// The effect of the annotations with which Argo CD and Helm order objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum WavesAndHooks {
    /// Waves wait for each other, and hooks run once for each release.
    #[default]
    Follow,
    /// All objects are applied at once, and stay. Jobs that are hooks still run once for each release.
    Ignore,
}

impl WavesAndHooks {
    /// Whether the annotations count.
    #[must_use]
    pub fn are_followed(&self) -> bool {
        *self == Self::Follow
    }
}

/// Fields that other controllers write. Git sets only their initial value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Difference {
    /// Group of the objects; any when empty.
    pub group: String,
    /// Kind of the objects; any when empty.
    pub kind: String,
    /// Name of the object; any when empty.
    pub name: String,
    /// The fields.
    pub fields: Vec<FieldPath>,
}

impl Difference {
    /// Whether it matches this object.
    #[must_use]
    pub fn is_about(&self, object: &ObjectKey) -> bool {
        let fits = |wanted: &str, has: &str| wanted.is_empty() || wanted == has;
        fits(&self.group, &object.group)
            && fits(&self.kind, &object.kind)
            && fits(&self.name, &object.name)
    }
}

words! {
    /// The healing mode.
    #[derive(Default)]
    pub enum Mode {
        /// Only report the repair.
        #[default]
        Observe => "observe",
        /// Push a branch for review.
        Propose => "propose",
        /// Push to the tracked branch.
        Auto => "auto",
    }
}

/// Whether to delete objects that were removed from Git.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Prune {
    /// They stay.
    #[default]
    Keep,
    /// They are deleted, under the delete cap.
    Delete,
}

/// What happens to fields that another field manager owns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Conflicts {
    /// Report the conflict and leave the object unchanged.
    #[default]
    Refuse,
    /// Take ownership of the fields.
    Force,
}

/// What happens to the objects of an application that left Git.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum DeletionPolicy {
    /// They stay, without our label.
    #[default]
    Orphan,
    /// They are deleted, after `confirm-delete`.
    Delete,
}

/// The timings and limits of healing. Each field documents its default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Policy {
    /// Its name; `default` for the built-in one.
    pub name: String,
    /// How long a failure must hold before it counts. Default 2 m.
    pub confirm_for: Seconds,
    /// How long a repair must stay healthy to be Verified, and a revision to become the one to roll back to.
    /// Default 5 m (kubelet's back-off reaches 5 m: a restart that "works" must outlive it).
    pub verify_for: Seconds,
    /// How long to wait for clusters that still roll the suspect out. Default 10 m (the rollout deadline of
    /// Deployments).
    pub rollout_wait: Seconds,
    /// How long a committed repair may take to be applied and healthy everywhere. `verify_for` starts no later than
    /// this. Default 15 m.
    pub verify_deadline: Seconds,
    /// Quiet time after an incident of the application ended. Default 10 m.
    pub cooldown: Seconds,
    /// Actions per hour and cluster. Default 3.
    pub max_actions_per_hour: u32,
    /// Same action on the same application within 24 h. Default 2.
    pub max_same_action_per_day: u32,
    /// Services under repair at a time in the whole fleet. Default 1.
    pub max_concurrent_repairs: u32,
    /// Lease of the repair's lock; it is renewed while the plan lives. Default 60 s.
    pub lock_lease: Seconds,
    /// Share of failing workloads, in percent, above which it is a storm. Default 20.
    pub storm_percent: u32,
    /// Fewest failing workloads for a storm by share. Default 5.
    pub storm_workloads: u32,
    /// Window in which failures are counted towards a storm. Default 5 m.
    pub storm_window: Seconds,
    /// The response when the suspect commit is healthy in other clusters. Default propose.
    pub partial_failure: PartialFailure,
    /// Share of an application's objects, in percent, that one commit may delete unconfirmed. Default 30; at least one
    /// object.
    pub delete_cap_percent: u32,
    /// How far load may change the number of pods, and their memory; recorded since format 3.
    #[serde(default, skip_serializing_if = "Scaling::is_default")]
    pub scaling: Scaling,
    /// The anomaly detector; recorded since format 3.
    #[serde(default, skip_serializing_if = "Detector::is_default")]
    pub detector: Detector,
    /// The rules that choose an action for each issue; recorded since format 3, like all later fields.
    #[serde(default, skip_serializing_if = "Playbook::is_default")]
    pub playbook: Playbook,
    /// How long a proposal waits.
    #[serde(default, skip_serializing_if = "Review::is_default")]
    pub review: Review,
    /// Opt-in duties.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub duties: BTreeSet<Duty>,
    /// How long a node must be not ready before it counts. Default 5 m, or 2.5 times `confirm_for` if that is longer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_down_for: Option<Seconds>,
    /// The alerts that open an incident; recorded since format 4.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<AlertRule>,
    /// Names and addresses of commit authors that are bots, beside the well-known ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bots: Vec<String>,
    /// Whether a revert that may be one-way needs a person; since format 5.
    #[serde(default, skip_serializing_if = "Downgrades::need_review")]
    pub downgrades: Downgrades,
    /// Whether the revert of a commit that denies some requests needs a person; since format 6.
    #[serde(default, skip_serializing_if = "Denials::need_review")]
    pub denials: Denials,
    /// Whether regraft's own sync holds a commit that brings a version which has failed before; since format 5.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hold_bad_versions: bool,
    /// Links for all of its applications.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
}

words! {
    /// The anomaly detector for a workload's metrics.
    #[derive(Default)]
    pub enum Detector {
        /// A baseline for each time of day and week.
        #[default]
        Seasonal => "seasonal",
        /// An isolation forest.
        Forest => "forest",
    }
}

impl Detector {
    /// Whether it is the default detector.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// How far load may change the number of pods, and their memory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Scaling {
    /// Most replicas during a surge, as a multiple of those in Git; 1 disables scaling. Default 4.
    pub limit: u32,
    /// How long a surge must be over before regraft scales back. Default 30 m.
    pub back_after: Seconds,
    /// Highest memory limit of a container, as a multiple of that in Git; 1 disables increases. Default 2.
    pub memory: u32,
    /// The same for CPU limits. Default 2.
    #[serde(skip_serializing_if = "Scaling::is_default_cpu")]
    pub cpu: u32,
    /// The lead time for scaling ahead of forecast load; `None` scales on current load only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ahead: Option<Seconds>,
    /// Scheduled scale-ups, independent of load.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<ScaleSchedule>,
    /// Present if the remaining clusters get more pods when one is lost; recorded since format 6.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<Failover>,
}

/// The clusters between which the users of an application move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Failover {
    /// Their names. A name that ends with `*` is a prefix.
    pub clusters: Vec<String>,
    /// How long a cluster must be lost before regraft scales the others. Default 30 s.
    pub after: Seconds,
}

impl Failover {
    /// Whether users move from and to this cluster.
    #[must_use]
    pub fn includes(&self, cluster: &ClusterName) -> bool {
        self.clusters
            .iter()
            .any(|name| match name.strip_suffix('*') {
                Some(prefix) => cluster.as_str().starts_with(prefix),
                None => cluster.as_str() == name,
            })
    }
}

/// A scheduled scale-up, with the fields of KEDA's cron scaler.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ScaleSchedule {
    /// Name of the workload.
    pub workload: String,
    /// An IANA time zone: `Europe/Berlin`.
    pub timezone: String,
    /// The start: a cron expression of five fields.
    pub start: String,
    /// The end, in the same format.
    pub end: String,
    /// The minimum replicas between start and end.
    pub desired_replicas: u32,
}

impl Scaling {
    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde asks for a reference"
    )]
    fn is_default_cpu(cpu: &u32) -> bool {
        *cpu == Self::default().cpu
    }

    /// Whether all settings have their defaults.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for Scaling {
    fn default() -> Self {
        Self {
            limit: 4,
            back_after: Seconds(1800),
            memory: 2,
            cpu: 2,
            ahead: None,
            schedules: Vec::new(),
            failover: None,
        }
    }
}

/// The response when the suspect commit is healthy in other clusters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PartialFailure {
    /// Push a branch and page.
    #[default]
    Propose,
    /// Revert for the whole fleet.
    Revert,
}

/// Whether an older version can take over the data of a newer one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Downgrades {
    /// It may refuse. After signs of a migration, or if no pod would keep serving meanwhile, a person decides.
    #[default]
    Review,
    /// It can.
    Safe,
}

impl Downgrades {
    /// Whether it is [`Self::Review`].
    #[must_use]
    pub fn need_review(&self) -> bool {
        *self == Self::Review
    }
}

/// The response to a commit after which some requests get 401, 403 or 429, while others succeed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Denials {
    /// Its author may have meant that, so a person decides.
    #[default]
    Review,
    /// It is reverted like any other commit that makes requests fail.
    Revert,
}

impl Denials {
    /// Whether it is [`Self::Review`].
    #[must_use]
    pub fn need_review(&self) -> bool {
        *self == Self::Review
    }
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            name: "default".to_owned(),
            confirm_for: Seconds(120),
            verify_for: Seconds(300),
            rollout_wait: Seconds(600),
            verify_deadline: Seconds(900),
            cooldown: Seconds(600),
            max_actions_per_hour: 3,
            max_same_action_per_day: 2,
            max_concurrent_repairs: 1,
            lock_lease: Seconds(60),
            storm_percent: 20,
            storm_workloads: 5,
            storm_window: Seconds(300),
            partial_failure: PartialFailure::Propose,
            delete_cap_percent: 30,
            scaling: Scaling::default(),
            detector: Detector::default(),
            playbook: Playbook::default(),
            review: Review::default(),
            duties: BTreeSet::new(),
            node_down_for: None,
            alerts: Vec::new(),
            bots: Vec::new(),
            downgrades: Downgrades::Review,
            denials: Denials::Review,
            hold_bad_versions: false,
            links: Vec::new(),
        }
    }
}
