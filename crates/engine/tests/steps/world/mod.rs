//! The fake world of these tests: one real engine and the real replicated state, with a fake Git, cluster and clock.
//!
//! A test builds a world, changes something, lets time pass, and checks the effects or the state:
//!
//! ```ignore
//! let mut world = World::new();
//! world.start(); // Git has the application `web`, and its first apply is under way.
//! world.apply_succeeds();
//! let effects = world.cluster_event(gone("v1", "ConfigMap", config_map()));
//! assert!(is_applying(&effects));
//! world.wait(5);
//! assert_eq!(world.status().health, Health::Missing);
//! ```
//!
//! The state applies each proposal at once. Git and the cluster answer nothing by default, so the test decides when and how
//! they answer. Set [`git::Answers`] or [`cluster::Rollouts`] to have them answer by themselves. [`crate::scenarios`] has worlds
//! that are already set up. Tests that need three members use `regraft_sim::fleet`.
//!
//! | File | Job |
//! |---|---|
//! | `event_loop` | sends events to the engine, routes its effects, and moves the clock |
//! | `state` | the replicated state, and the commands of people and other members |
//! | `git` | one branch of commits, and its remote |
//! | `cluster` | the API server and the Deployment controller |
//! | `logs` | what containers print |
//! | `metrics` | readings of a metrics source |
//! | `manual` | answers of Git and the cluster that a test sends itself |
//! | `incidents` | incidents that a test opens and moves itself |
//! | `objects` | parts of Kubernetes objects and watch events |

pub(crate) mod cluster;
mod event_loop;
pub(crate) mod git;
mod incidents;
pub(crate) mod logs;
mod manual;
pub(crate) mod metrics;
pub(crate) mod objects;
pub(crate) mod state;

use cluster::Cluster;
use git::Git;
use regraft_engine::alerts::Alertmanager;
use regraft_engine::{
    Effect, Engine, ObjectHealth, Scope, ServiceMetrics, Settings, TrackedRepository,
};
use regraft_model::finding::TargetStatus;
use regraft_model::proposal::BranchTemplate;
use regraft_model::{Incident, MemberId, Object, ObjectKey, Seconds, TargetKey, Timestamp};
use regraft_state::view::View;
use serde_json::Value;
use state::ReplicatedState;

pub(crate) const REPOSITORY: &str = "fleet";
/// A second repository, for a world that tracks both.
pub(crate) const OTHER: &str = "other";
/// The revision of the first commit. The others are for a test's own commits.
pub(crate) const FIRST: &str = "1111111111111111111111111111111111111111";
pub(crate) const SECOND: &str = "2222222222222222222222222222222222222222";
pub(crate) const THIRD: &str = "3333333333333333333333333333333333333333";
pub(crate) const FOURTH: &str = "6666666666666666666666666666666666666666";
pub(crate) const FIFTH: &str = "7777777777777777777777777777777777777777";
/// The tree id of the application's folder at [`FIRST`].
pub(crate) const TREE: &str = "t";
/// The UID of the cluster `eu`.
pub(crate) const UID: &str = "uid-of-eu";
const INSTALLATION: &str = "i";
/// Long, so that every earlier fetch has a reason that a test can check.
const POLL: Seconds = Seconds(60);

pub(crate) const CONFIGURATION: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: web}
spec: {path: apps/web, clusters: [eu], namespace: shop}
";
pub(crate) const MANIFEST: &str = "
{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a: '1'}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: second}, data: {a: '1'}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: third}, data: {a: '1'}}
";

/// Member 1, which leads, and everything around it.
pub(crate) struct World {
    pub(crate) engine: Engine,
    pub(crate) state: ReplicatedState,
    pub(crate) git: Git,
    pub(crate) cluster: Cluster,
    pub(crate) logs: logs::Logs,
    /// The member's clock, in milliseconds.
    pub(crate) now: i64,
    /// The number of members. A single one works on every target.
    pub(crate) members: u64,
    /// A member that the leader has no contact with. A new leader knows no time of silence for it.
    pub(crate) unheard: Option<MemberId>,
    /// The clusters that members run in.
    pub(crate) places: Vec<(MemberId, &'static str)>,
    /// The configuration that the next commit of [`Self::start`], [`Self::move_on`] or a scenario gets.
    pub(crate) configuration: String,
    /// The subject and the message of each page so far.
    pub(crate) pages: Vec<(String, String)>,
    /// The `proposalBranch` of the member after [`Self::restart`].
    pub(crate) branch_template: BranchTemplate,
}

impl World {
    pub(crate) fn new() -> Self {
        Self::tracking(&[(REPOSITORY, "main")])
    }

    /// A world whose member tracks these repositories, each with its branch.
    pub(crate) fn tracking(repositories: &[(&str, &str)]) -> Self {
        Self {
            engine: engine(repositories),
            state: ReplicatedState::default(),
            git: Git::default(),
            cluster: Cluster::default(),
            logs: logs::Logs::default(),
            now: 1_700_000_000_000,
            members: 3,
            unheard: None,
            places: Vec::new(),
            configuration: CONFIGURATION.to_owned(),
            pages: Vec::new(),
            branch_template: BranchTemplate::default(),
        }
    }

    /// A world whose member has this `proposalBranch`.
    pub(crate) fn with_branch_template(template: &str) -> Self {
        let template = BranchTemplate::parse(template).unwrap();
        Self {
            engine: engine_with(&[(REPOSITORY, "main")], &template),
            ..Self::new()
        }
    }

    /// Restarts the member. Its new engine knows only the replicated state.
    pub(crate) fn restart(&mut self) {
        self.restart_tracking(&[(REPOSITORY, "main")]);
    }

    pub(crate) fn restart_tracking(&mut self, repositories: &[(&str, &str)]) -> Vec<Effect> {
        self.replace_engine(engine_with(repositories, &self.branch_template))
    }

    /// As in a member, the new engine learns of its Alertmanager before the first event.
    pub(crate) fn restart_with(&mut self, alertmanager: Alertmanager) {
        let mut engine = engine(&[(REPOSITORY, "main")]);
        engine.hear(vec![alertmanager]);
        self.replace_engine(engine);
    }

    /// Restarts the member from a backup of the current state.
    pub(crate) fn restore(&mut self) {
        self.state.note_restore(Timestamp(self.now));
        self.restart();
    }

    fn replace_engine(&mut self, engine: Engine) -> Vec<Effect> {
        self.engine = engine;
        self.now += 1000;
        self.state.proposed.clear();
        self.cluster.applying = None;
        self.send(self.state.snapshot())
    }

    /// A poll of the only Alertmanager ends. Returns the effects of the next second.
    pub(crate) fn hear(&mut self, alertmanager: Alertmanager) -> Vec<Effect> {
        self.engine.hear(vec![alertmanager]);
        self.wait(1)
    }

    pub(crate) fn view(&self) -> &View {
        self.engine.view()
    }

    /// The status of `web` in `eu`.
    pub(crate) fn status(&self) -> TargetStatus {
        self.view().statuses[&target()].clone()
    }

    /// All incidents, oldest first.
    pub(crate) fn incidents(&self) -> Vec<Incident> {
        let mut incidents = Vec::from_iter(self.view().incidents.values().cloned());
        incidents.sort_by_key(|incident| incident.opened_at);
        incidents
    }

    #[track_caller]
    pub(crate) fn newest_incident(&self) -> Incident {
        self.incidents().pop().unwrap()
    }

    pub(crate) fn services(&self, target: &TargetKey) -> Result<Vec<ServiceMetrics>, String> {
        self.engine
            .services(Timestamp(self.now), target, Scope::Now)
    }

    pub(crate) fn objects(&self) -> Vec<ObjectHealth> {
        self.engine.objects(Timestamp(self.now), &target()).unwrap()
    }

    /// The objects that a sync would delete if the application had none in Git.
    pub(crate) fn deletions(&self) -> Vec<ObjectKey> {
        let application = self.view().application(&"web".into()).unwrap();
        self.engine.wanted(application, &"eu".into(), &[]).deletions
    }

    /// The object that a sync would apply if Git had this one.
    pub(crate) fn would_apply(&self, object: &Value) -> Value {
        let application = self.view().application(&"web".into()).unwrap();
        let objects = [Object(object.clone())];
        let mut wanted = self.engine.wanted(application, &"eu".into(), &objects);
        wanted.objects.remove(0).0
    }
}

fn engine(repositories: &[(&str, &str)]) -> Engine {
    engine_with(repositories, &BranchTemplate::default())
}

fn engine_with(repositories: &[(&str, &str)], template: &BranchTemplate) -> Engine {
    let tracked = |&(name, branch): &(&str, &str)| TrackedRepository {
        name: name.into(),
        branch: branch.into(),
        poll: POLL,
        branch_template: template.clone(),
        git_host: regraft_remedy::GitHost::of_remote("https://github.com/acme/fleet.git", None),
    };
    Engine::new(Settings {
        member: MemberId(1),
        installation: INSTALLATION.to_owned(),
        repositories: repositories.iter().map(tracked).collect(),
    })
}

/// The application `web` in the cluster `eu`.
pub(crate) fn target() -> TargetKey {
    TargetKey::new(&"web".into(), &"eu".into())
}

/// [`CONFIGURATION`] with one more field of the application.
pub(crate) fn configured_with(field: &str) -> String {
    CONFIGURATION.replace("namespace: shop", &format!("namespace: shop, {field}"))
}

pub(crate) fn is_applying(effects: &[Effect]) -> bool {
    effects
        .iter()
        .any(|effect| matches!(effect, Effect::Apply(_)))
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, words: &str) {
    assert!(text.contains(words), "`{words}` is not in: {text}");
}
