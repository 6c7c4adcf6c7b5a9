//! The files of the fake repository: what each means is known here without parsing it, so that the checkers do not
//! lean on the renderer they watch.

use crate::ailments::{NODE_DOWN_FOR_S, WARD};
use crate::rng::Rng;
use crate::traffic::INTERVAL_S;
use regraft_model::config::Mode;
use regraft_model::object::RESTART_ANNOTATION;
use serde_json::{Value, json};
use std::fmt::Write as _;

const EMPTY_POLICY: &str =
    "apiVersion: regraft.dev/v1alpha1\nkind: Policy\nmetadata:\n  name: quick\nspec: {}\n";

/// One file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// A workload.
    Deployment(Workload),
    /// A settings file next to it.
    ConfigMap {
        namespace: String,
        name: String,
        setting: u64,
    },
    /// A `Cluster`.
    Cluster {
        name: String,
        /// Its metrics are read, and often.
        is_measured: bool,
    },
    /// An `Application`.
    Application(Application),
    /// The file of an Application, as regraft has edited it.
    Overridden(String),
    /// A `Policy`.
    Policy(Policy),
    /// A kustomization of its folder and the shared base. It may pin the image of the base.
    Overlay { pins: bool },
    /// Any other manifest, as JSON.
    Json(String),
    /// An `Operation`, as regraft wrote it.
    Operation(String),
    /// No YAML at all.
    Unreadable { mark: u64 },
    /// A symbolic link, with its text.
    Link { to: String },
    /// A commit of another repository, which nobody reads.
    Submodule { commit: u64 },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Workload {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) image: Image,
    pub(crate) replicas: i64,
    /// Changes the template without changing how the image behaves.
    pub(crate) note: u64,
    /// What asked for its last restart.
    pub(crate) restarted: Option<String>,
    /// The application whose service it calls.
    pub(crate) calls: Option<&'static str>,
    pub(crate) strategy: Strategy,
}

/// How a Deployment rolls out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Strategy {
    /// A rolling update that gives up after [`DEADLINE_S`]. The others have the deadline of Kubernetes.
    #[default]
    Hasty,
    Rolling,
    Recreate,
}

impl Strategy {
    fn deadline_s(self) -> i64 {
        if self == Self::Hasty { DEADLINE_S } else { 600 }
    }
}

/// How an image behaves is written in its tag: the ground truth.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Image {
    pub(crate) version: u64,
    pub(crate) flavour: Flavour,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Flavour {
    Good,
    /// Takes long to get ready, and does.
    Slow,
    /// Crashes for a while, then heals by itself.
    Rough,
    /// Crashes for ever.
    Crash,
    /// Cannot be pulled.
    Missing,
    /// Its container cannot be made.
    NoConfig,
    /// Never gets ready: the rollout's deadline passes.
    Stuck,
    /// Crashes in the first cluster only.
    Picky,
    /// Is ready, and fails every third request.
    Faulty,
    /// Is ready, and rejects the requests of its callers. Its own metrics show no error.
    Strict,
    /// Is ready, and never gives memory back.
    Leaky,
    /// One pod serves and the others crash. After that, the first version crashes in that cluster.
    OneWay,
    /// Migrates its data at its start, as a variable shows, and then crashes.
    Migrating,
}

impl Flavour {
    pub(crate) const BAD: &[Flavour] = &[
        Flavour::Crash,
        Flavour::Crash,
        Flavour::Missing,
        Flavour::NoConfig,
        Flavour::Stuck,
    ];

    fn suffix(self) -> &'static str {
        match self {
            Flavour::Good => "",
            Flavour::Slow => "-slow",
            Flavour::Rough => "-rough",
            Flavour::Crash => "-crash",
            Flavour::Missing => "-missing",
            Flavour::NoConfig => "-noconfig",
            Flavour::Stuck => "-stuck",
            Flavour::Picky => "-picky",
            Flavour::Faulty => "-faulty",
            Flavour::Strict => "-strict",
            Flavour::Leaky => "-leaky",
            Flavour::OneWay => "-oneway",
            Flavour::Migrating => "-migrating",
        }
    }

    pub(crate) fn of_tag(image: &str) -> Self {
        [
            Flavour::Slow,
            Flavour::Rough,
            Flavour::Crash,
            Flavour::Missing,
            Flavour::NoConfig,
            Flavour::Stuck,
            Flavour::Picky,
            Flavour::Faulty,
            Flavour::Strict,
            Flavour::Leaky,
            Flavour::OneWay,
            Flavour::Migrating,
        ]
        .into_iter()
        .find(|flavour| image.ends_with(flavour.suffix()))
        .unwrap_or(Flavour::Good)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Application {
    pub(crate) name: String,
    pub(crate) clusters: Vec<String>,
    pub(crate) mode: Mode,
    pub(crate) prune: bool,
    pub(crate) delete: bool,
}

/// Spans in seconds, as the Policy object names them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    pub(crate) confirm_for: u64,
    pub(crate) verify_for: u64,
    pub(crate) rollout_wait: u64,
    pub(crate) verify_deadline: u64,
    pub(crate) cooldown: u64,
    pub(crate) lock_lease: u64,
    pub(crate) max_actions_per_hour: u32,
    pub(crate) max_same_action_per_day: u32,
    pub(crate) storm_workloads: u32,
    pub(crate) storm_percent: u32,
    pub(crate) storm_window: u64,
    pub(crate) delete_cap_percent: u32,
    pub(crate) revert_partial: bool,
    /// Where load is measured.
    pub(crate) scale_back_after: Option<u64>,
    pub(crate) node_down_for: i64,
    /// The file sets nothing. Only the checkers read the values above.
    pub(crate) is_default: bool,
    /// Whether a default Policy has `failover` for all clusters.
    pub(crate) has_failover: bool,
}

impl Policy {
    /// Short spans, so that a whole incident fits into minutes; the counts differ from seed to seed.
    pub(crate) fn drawn(rng: &mut Rng) -> Self {
        let tight = rng.chance(20);
        Self {
            confirm_for: 3,
            verify_for: 8,
            rollout_wait: 20,
            verify_deadline: 45,
            cooldown: 5,
            lock_lease: 6,
            max_actions_per_hour: if tight { 3 } else { 12 },
            max_same_action_per_day: if tight { 2 } else { 8 },
            storm_workloads: 3,
            storm_percent: 20,
            storm_window: 60,
            delete_cap_percent: 30,
            revert_partial: rng.chance(30),
            scale_back_after: None,
            node_down_for: NODE_DOWN_FOR_S,
            is_default: false,
            has_failover: false,
        }
    }

    pub(crate) fn documented_defaults() -> Self {
        Self {
            confirm_for: 120,
            verify_for: 300,
            rollout_wait: 600,
            verify_deadline: 900,
            cooldown: 600,
            lock_lease: 60,
            max_actions_per_hour: 3,
            max_same_action_per_day: 2,
            storm_workloads: 5,
            storm_percent: 20,
            storm_window: 300,
            delete_cap_percent: 30,
            revert_partial: false,
            scale_back_after: None,
            node_down_for: NODE_DOWN_FOR_S,
            is_default: true,
            has_failover: false,
        }
    }
}

impl Content {
    /// The file's bytes.
    pub(crate) fn text(&self) -> String {
        match self {
            Content::Deployment(workload) => workload.text(),
            Content::ConfigMap {
                namespace,
                name,
                setting,
            } => format!(
                "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: {namespace}\n\
                 data:\n  setting: \"{setting}\"\n"
            ),
            Content::Cluster { name, is_measured } => {
                let metrics = match is_measured {
                    true => format!("metrics: {{interval: {INTERVAL_S}s}}"),
                    false => String::new(),
                };
                format!(
                    "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata:\n  name: {name}\nspec: {{{metrics}}}\n"
                )
            }
            Content::Application(application) => application.text(),
            Content::Policy(policy) if policy.has_failover => {
                EMPTY_POLICY.replace("{}", "{failover: {clusters: ['*']}}")
            }
            Content::Policy(policy) if policy.is_default => EMPTY_POLICY.to_owned(),
            Content::Policy(policy) => format!(
                "{}---\n{}  duties: [nodes, resources]\n  nodeDownFor: {}s\n",
                policy.text("quick"),
                policy.text(WARD),
                policy.node_down_for
            ),
            Content::Unreadable { mark } => format!("# {mark}\nkind: [unclosed\n  : {{\n"),
            Content::Overlay { pins } => {
                format!("resources: [../../base] # pins its image: {pins}\n")
            }
            Content::Link { to: text }
            | Content::Json(text)
            | Content::Operation(text)
            | Content::Overridden(text) => text.clone(),
            Content::Submodule { commit } => format!("{commit:040}"),
        }
    }

    /// The same workload with other values, or JSON again, if that is what these bytes are.
    pub(crate) fn adjusted(&self, bytes: &[u8]) -> Option<Content> {
        let text = std::str::from_utf8(bytes).ok()?;
        if matches!(self, Content::Application(_) | Content::Overridden(_)) {
            return Some(Content::Overridden(text.to_owned()));
        }
        let Content::Deployment(workload) = self else {
            let json = Content::Json(text.to_owned());
            return (matches!(self, Content::Json(_)) && json.object().is_some()).then_some(json);
        };
        let value = |key: &str| text.lines().find_map(|line| line.trim().strip_prefix(key));
        let restarted = value(&format!("{RESTART_ANNOTATION}: "));
        let (_, tag) = value("image: ")?.rsplit_once(":v")?;
        let adjusted = Content::Deployment(Workload {
            image: Image {
                version: tag.split('-').next()?.parse().ok()?,
                flavour: Flavour::of_tag(tag),
            },
            note: value("value: ")?.trim_matches('"').parse().ok()?,
            replicas: value("replicas: ")?.parse().ok()?,
            restarted: restarted.map(|it| it.trim_matches('"').to_owned()),
            ..workload.clone()
        });
        (adjusted.text() == text).then_some(adjusted)
    }

    /// The object it stands for, when it is a manifest.
    pub(crate) fn object(&self) -> Option<Value> {
        match self {
            Content::Deployment(workload) => Some(workload.object()),
            Content::ConfigMap {
                namespace,
                name,
                setting,
            } => Some(json!({
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "metadata": {"name": name, "namespace": namespace},
                "data": {"setting": setting.to_string()},
            })),
            Content::Json(text) => serde_json::from_str(text).ok(),
            _ => None,
        }
    }
}

impl Workload {
    fn text(&self) -> String {
        let Workload {
            namespace,
            name,
            replicas,
            note,
            ..
        } = self;
        let annotations = match &self.restarted {
            Some(at) => format!("      annotations:\n        {RESTART_ANNOTATION}: \"{at}\"\n"),
            None => String::new(),
        };
        let deadline_s = self.strategy.deadline_s();
        let strategy = match self.strategy {
            Strategy::Recreate => "  strategy:\n    type: Recreate\n",
            Strategy::Hasty | Strategy::Rolling => "",
        };
        let args = self
            .url()
            .map(|url| format!("          args: [{url}]\n"))
            .unwrap_or_default();
        let switch = if self.image.flavour == Flavour::Migrating {
            "            - name: RUN_MIGRATIONS\n              value: \"true\"\n"
        } else {
            ""
        };
        format!(
            "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: {name}\n  namespace: {namespace}\nspec:\n  \
             replicas: {replicas}\n  progressDeadlineSeconds: {deadline_s}\n{strategy}  selector:\n    matchLabels:\n      app: {name}\n  \
             template:\n    metadata:\n{annotations}      labels:\n        app: {name}\n    spec:\n      containers:\n        \
             - name: main\n          image: {}\n          env:\n            - name: NOTE\n              value: \"{note}\"\n{switch}{args}",
            self.tag()
        )
    }

    fn url(&self) -> Option<String> {
        self.calls.map(|callee| format!("{callee}.{callee}.svc"))
    }

    fn tag(&self) -> String {
        format!(
            "registry.local/{}:v{}{}",
            self.name,
            self.image.version,
            self.image.flavour.suffix()
        )
    }

    fn object(&self) -> Value {
        let mut metadata = json!({"labels": {"app": self.name}});
        if let Some(at) = &self.restarted {
            metadata["annotations"] = json!({RESTART_ANNOTATION: at});
        }
        let mut object = json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": self.name, "namespace": self.namespace},
            "spec": {
                "replicas": self.replicas,
                "progressDeadlineSeconds": self.strategy.deadline_s(),
                "selector": {"matchLabels": {"app": self.name}},
                "template": {
                    "metadata": metadata,
                    "spec": {"containers": [{
                        "name": "main",
                        "image": self.tag(),
                        "env": [{"name": "NOTE", "value": self.note.to_string()}],
                    }]},
                },
            },
        });
        if self.strategy == Strategy::Recreate {
            object["spec"]["strategy"] = json!({"type": "Recreate"});
        }
        if self.image.flavour == Flavour::Migrating
            && let Some(variables) =
                object["spec"]["template"]["spec"]["containers"][0]["env"].as_array_mut()
        {
            variables.push(json!({"name": "RUN_MIGRATIONS", "value": "true"}));
        }
        if let Some(url) = self.url() {
            object["spec"]["template"]["spec"]["containers"][0]["args"] = json!([url]);
        }
        object
    }
}

/// `progressDeadlineSeconds` in the worlds with short times.
pub(crate) const DEADLINE_S: i64 = 12;

impl Application {
    fn text(&self) -> String {
        let mode = match self.mode {
            Mode::Observe => "observe",
            Mode::Propose => "propose",
            Mode::Auto => "auto",
        };
        let mut text = format!(
            "apiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata:\n  name: {0}\nspec:\n  path: apps/{0}\n  \
             namespace: {0}\n  mode: {mode}\n  policy: {1}\n  clusters:\n",
            self.name,
            if self.name == WARD { WARD } else { "quick" }
        );
        for cluster in &self.clusters {
            let _ = writeln!(text, "    - {cluster}");
        }
        let _ = writeln!(text, "  prune: {}", self.prune);
        let deletion = if self.delete { "Delete" } else { "Orphan" };
        let _ = writeln!(text, "  deletionPolicy: {deletion}");
        text
    }
}

impl Policy {
    fn text(&self, name: &str) -> String {
        let mut text = format!(
            "apiVersion: regraft.dev/v1alpha1\nkind: Policy\nmetadata:\n  name: {name}\nspec:\n",
        );
        for (name, seconds) in [
            ("confirmFor", self.confirm_for),
            ("verifyFor", self.verify_for),
            ("rolloutWait", self.rollout_wait),
            ("verifyDeadline", self.verify_deadline),
            ("cooldown", self.cooldown),
            ("lockLease", self.lock_lease),
            ("stormWindow", self.storm_window),
        ] {
            let _ = writeln!(text, "  {name}: {seconds}s");
        }
        if let Some(seconds) = self.scale_back_after {
            let _ = writeln!(text, "  scaleBackAfter: {seconds}s");
        }
        for (name, number) in [
            ("maxActionsPerHour", self.max_actions_per_hour),
            ("maxSameActionPerDay", self.max_same_action_per_day),
            ("stormWorkloads", self.storm_workloads),
            ("stormPercent", self.storm_percent),
            ("deleteCapPercent", self.delete_cap_percent),
        ] {
            let _ = writeln!(text, "  {name}: {number}");
        }
        let partial = if self.revert_partial {
            "Revert"
        } else {
            "Propose"
        };
        let _ = writeln!(text, "  partialFailure: {partial}");
        text
    }
}
