//! The desired state: heads, the effective configuration, and each application's rendered objects.

use crate::small_map::SmallMap;
use regraft_detect::selector;
use regraft_diff::health::Rules;
use regraft_diff::{Notice, stamp, waves};
use regraft_model::apply::KindVersion;
use regraft_model::build_options::UNSET_VARIABLE;
use regraft_model::git::Snapshot;
use regraft_model::inventory::Doubt;
use regraft_model::operation::Operation;
use regraft_model::packed::Packed;
use regraft_model::references::references;
use regraft_model::text::SecretValues;
use regraft_model::{
    Application, ApplicationName, ClusterName, Fleet, Location, Object, ObjectKey, Problem,
    RepositoryName, Revision, Severity, SourceTree, Timestamp, TreeId,
};
use regraft_render::{HEALING_STOPPED, configuration, digests_of, manifests};
use regraft_state::record::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Most variables without a value that one status names: statuses are replicated.
const MAX_UNSET_NAMED: usize = 10;

/// One tracked branch.
#[derive(Debug, Default)]
pub(crate) struct TrackedBranch {
    /// The snapshot of the newest revision that could be read.
    pub(crate) snapshot: Option<Snapshot>,
    /// When the builds that the snapshot lacks become slow; none once they are.
    pub(crate) slow_at: Option<Timestamp>,
    /// Its parsed configuration, valid or not.
    pub(crate) parsed: Arc<Fleet>,
    /// The same as the state records it.
    pub(crate) recordable: Arc<Fleet>,
    /// The problems of its configuration.
    pub(crate) problems: Vec<Problem>,
    /// Why no member can record its configuration.
    pub(crate) refusal: Option<Problem>,
    /// Why the remote or a revision cannot be read, so the snapshot may be stale. An application with unreadable files
    /// reports that itself, and blocks no other.
    pub(crate) unreadable: Option<String>,
    /// Since when each fetch has failed.
    pub(crate) failing_since: Option<Timestamp>,
    /// Whether a forge has reported a push since the last poll.
    pub(crate) is_pushed: bool,
    /// When another member committed the newest repair that the leader has fetched for.
    pub(crate) repaired_at: Option<Timestamp>,
    /// The time of the last poll.
    pub(crate) polled_at: Option<Timestamp>,
    /// The recorded head at the last poll.
    pub(crate) polled_head: Option<Revision>,
    /// The applied log index at the last poll.
    pub(crate) polled_index: u64,
    /// The last fetched tip, and the applied log index at that poll.
    pub(crate) remote_tip: Option<(u64, Revision)>,
}

/// A configuration without the fields that the state omits. With them it would never equal the recorded one.
fn recordable(parsed: &Arc<Fleet>) -> Arc<Fleet> {
    let mut fleet = Arc::clone(parsed);
    let mut applications = parsed.applications.values();
    if applications.any(|application| application.access.creates_namespace.is_some()) {
        for application in Arc::make_mut(&mut fleet).applications.values_mut() {
            application.access.creates_namespace = None;
        }
    }
    fleet
}

impl TrackedBranch {
    pub(crate) fn take(&mut self, repository: &RepositoryName, snapshot: Snapshot) {
        let (known, new) = (
            self.snapshot.as_ref().map(|snapshot| &snapshot.config),
            &snapshot.config,
        );
        if known.is_none_or(|old| {
            (&old.files, &old.beyond, &old.unread) != (&new.files, &new.beyond, &new.unread)
        }) {
            let (mut parsed, mut problems) = configuration(repository, new);
            // The recorded configuration stays in effect.
            self.refusal = regraft_state::staging::refusal(&parsed);
            if let Some(refusal) = &self.refusal {
                problems.insert(0, refusal.clone());
                parsed = Fleet::default();
            }
            (self.parsed, self.problems) = (Arc::new(parsed), problems);
            self.recordable = recordable(&self.parsed);
        }
        self.unreadable = None;
        self.snapshot = Some(snapshot);
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.problems
            .iter()
            .all(|problem| problem.severity == Severity::Warning)
    }

    pub(crate) fn revision(&self) -> Option<&Revision> {
        self.snapshot.as_ref().map(|snapshot| &snapshot.revision)
    }

    /// Whether every build of its snapshot has ended.
    pub(crate) fn is_whole(&self) -> bool {
        let snapshot = self.snapshot.as_ref();
        snapshot.is_some_and(|snapshot| snapshot.unbuilt.is_empty())
    }

    pub(crate) fn is_building(&self, name: &ApplicationName) -> bool {
        let snapshot = self.snapshot.as_ref();
        snapshot.is_some_and(|snapshot| snapshot.unbuilt.contains(name))
    }

    /// The id of an application's inputs: the tree at its path, or all that its build reads. None until its build has ended.
    pub(crate) fn tree(&self, application: &Application) -> Option<&TreeId> {
        let snapshot = self.snapshot.as_ref();
        let snapshot = snapshot.filter(|_| !self.is_building(&application.name))?;
        let built = snapshot.built.get(&application.name);
        built.or_else(|| {
            snapshot
                .trees
                .get(&application.path)
                .filter(|_| application.deployer.is_none())
        })
    }

    /// The effective configuration: the valid objects, and the last valid form of the others.
    pub(crate) fn effective(&self, recorded: Option<&Configuration>, basis: Basis) -> Effective {
        let mut effective = Effective {
            basis,
            fleet: Arc::clone(&self.parsed),
            kept: BTreeMap::new(),
            stopped: self.stop_of_healing(),
            rules: Rules::default(),
            gating: BTreeSet::new(),
        };
        if let (false, Some(recorded)) = (self.is_valid() && self.snapshot.is_some(), recorded) {
            self.keep_valid(&mut effective, &recorded.fleet);
        }
        effective.rules = Rules::new(effective.fleet.health_checks.values().cloned());
        for (name, application) in &effective.fleet.applications {
            let order = &application.order;
            let dependencies = order.depends_on.iter().map(|dependency| &dependency.name);
            let staged = (!order.partitions.is_empty()).then_some(name);
            effective.gating.extend(dependencies.chain(staged).cloned());
        }
        effective
    }

    fn stop_of_healing(&self) -> Option<String> {
        let stop = self
            .problems
            .iter()
            .find(|problem| problem.reason == HEALING_STOPPED)?;
        Some(format!(
            "{}: {}; run `regraft validate` to see the error",
            stop.location, stop.message
        ))
    }

    /// Restores the last valid form of each object that has a problem now.
    fn keep_valid(&self, effective: &mut Effective, recorded: &Fleet) {
        let why = match self.problems.iter().find(|p| p.severity == Severity::Error) {
            Some(problem) => problem.to_string(),
            None => "regraft has not been able to read the configuration yet".to_owned(),
        };
        let fleet = Arc::make_mut(&mut effective.fleet);
        for (name, check) in &recorded.health_checks {
            let checks = &mut fleet.health_checks;
            checks.entry(name.clone()).or_insert_with(|| check.clone());
        }
        for (name, boundary) in &recorded.boundaries {
            let boundaries = &mut fleet.boundaries;
            boundaries
                .entry(name.clone())
                .or_insert_with(|| boundary.clone());
        }
        for (name, cluster) in &recorded.clusters {
            let clusters = &mut fleet.clusters;
            clusters
                .entry(name.clone())
                .or_insert_with(|| cluster.clone());
        }
        for (name, application) in &recorded.applications {
            if let Some(now) = fleet.applications.get_mut(name)
                && now.policy.playbook.is_default()
            {
                // Its Playbook may be in a file that cannot be read.
                now.policy.playbook.clone_from(&application.policy.playbook);
            }
            if !fleet.applications.contains_key(name) {
                fleet.applications.insert(name.clone(), application.clone());
                effective.kept.insert(name.clone(), why.clone());
            }
        }
    }
}

/// The revision that was read, and that of the last valid configuration.
pub(crate) type Basis = (Option<Revision>, Option<Revision>);

/// The effective configuration of one repository.
#[derive(Clone, Debug, Default)]
pub(crate) struct Effective {
    /// The revisions that it was derived from.
    pub(crate) basis: Basis,
    /// Its objects.
    pub(crate) fleet: Arc<Fleet>,
    /// Applications kept in their last valid form, and why: their healing is stopped.
    pub(crate) kept: BTreeMap<ApplicationName, String>,
    /// Why the limits of healing are unknown, which stops healing for all applications.
    pub(crate) stopped: Option<String>,
    /// Its health rules.
    pub(crate) rules: Rules,
    /// The applications whose statuses let commits pass: dependencies, and those with a staged rollout.
    pub(crate) gating: BTreeSet<ApplicationName>,
}

/// An application's files, rendered.
#[derive(Debug, Default)]
pub(crate) struct Rendered {
    /// Tree they came from.
    pub(crate) tree: TreeId,
    /// A revision that has this tree.
    pub(crate) revision: Revision,
    /// Configuration they were rendered with.
    pub(crate) application: Arc<Application>,
    /// Installation they were stamped with.
    pub(crate) installation: String,
    /// Stamped objects.
    pub(crate) objects: Packed,
    /// Stamped hooks that have the name of a hook in `objects`.
    pub(crate) namesakes: Vec<Object>,
    /// Its `shape`, if it has hooks or waves.
    pub(crate) release: Option<String>,
    /// The digest of the build without a cluster, less the values that regraft adjusts. None if releases do not matter: it has
    /// no hooks and no waves, and no template reads its release or its cluster.
    pub(crate) shape: Option<String>,
    /// The digest of all objects; empty without a `shape`.
    pub(crate) digest: String,
    /// Where each is written.
    pub(crate) locations: SmallMap<ObjectKey, Location>,
    /// The problems in the files.
    pub(crate) problems: Vec<Problem>,
    /// Their kinds.
    pub(crate) kinds: BTreeSet<KindVersion>,
    /// Digest of the inputs of each workload, and of each Service that selects pods. A custom resource joins them once a
    /// cluster shows its pods.
    pub(crate) inputs: SmallMap<ObjectKey, String>,
    /// Digest of everything that a commit can change. Builds for a target share it.
    pub(crate) digests: Arc<BTreeMap<ObjectKey, String>>,
    /// The blob id of each path, to detect that a person reverted a repair.
    pub(crate) files: SourceTree,
    /// The files that gave objects, by their path below the application's.
    pub(crate) sources: BTreeSet<String>,
    /// Files or documents that gave no object, but may have before.
    pub(crate) doubts: Vec<Doubt>,
    /// The words in files with errors: such a file may hide an object of that name.
    pub(crate) unclear: BTreeSet<String>,
    /// If another tool deploys them: the sorted keys of those that regraft watches.
    pub(crate) watched: Option<Vec<ObjectKey>>,
    /// The values of its Secrets, and those that it decrypts.
    pub(crate) secrets: SecretValues,
    /// The Secrets that its pods read. Another application may render them.
    pub(crate) reads_secrets: BTreeSet<ObjectKey>,
}

fn secrets_read_by(workload: &Object) -> Vec<ObjectKey> {
    let all = references(workload).into_iter();
    all.filter(|reference| reference.kind == "Secret")
        .map(|secret| ObjectKey {
            group: String::new(),
            kind: secret.kind.to_owned(),
            namespace: workload.namespace().to_owned(),
            name: secret.name.to_owned(),
        })
        .collect()
}

impl Rendered {
    pub(crate) fn new(
        application: &Application,
        installation: &str,
        tree: TreeId,
        mut files: SourceTree,
    ) -> Self {
        let rendered = manifests(application, &files);
        let found = rendered.objects.iter();
        let locations = found.map(|found| (found.object.key(), found.location.clone()));
        let locations = locations.collect();
        let bare: Vec<Object> = rendered
            .objects
            .into_iter()
            .map(|object| object.object)
            .collect();
        let all: Vec<&Object> = bare.iter().collect();
        let digests = digests_of(&all);
        let inputs = bare
            .iter()
            .filter(|object| Self::has_inputs(object))
            .map(|object| (object.key(), digests[&object.key()].clone()))
            .collect();
        let is_own = application.deployer.is_none();
        let kinds = bare
            .iter()
            .filter(|_| is_own)
            .map(KindVersion::of)
            .collect();
        let secrets = SecretValues::from_objects(&bare, |text| {
            let mut contents = files
                .files
                .values()
                .map(|file| std::str::from_utf8(&file.bytes));
            contents.any(|content| content.is_ok_and(|content| content.contains(text)))
        });
        let reads_secrets = bare.iter().flat_map(secrets_read_by).collect();
        // The bytes are rendered; only the blob ids are needed from now on.
        let all = files
            .files
            .values_mut()
            .chain(files.beyond.files.values_mut());
        all.for_each(|file| file.bytes = Vec::new());
        files.built = None;
        let is_ordered = waves::is_ordered(&bare, application.hands_off.waves_and_hooks);
        let shape = (is_ordered || !files.reads.is_nothing()).then(|| waves::shape(&bare));
        let objects = if is_own {
            stamp(&application.name, installation, bare)
        } else {
            bare
        };
        let namesakes = rendered.namesakes.into_iter().map(|found| found.object);
        let namesakes = stamp(&application.name, installation, namesakes.collect());
        let digest = shape.as_ref();
        let digest = digest.map(|_| waves::content(objects.iter().chain(&namesakes)));
        Self {
            tree,
            revision: files.revision.clone(),
            application: Arc::new(application.clone()),
            release: shape.clone().filter(|_| is_ordered),
            shape,
            digest: digest.unwrap_or_default(),
            installation: installation.to_owned(),
            objects: Packed::new(objects),
            namesakes,
            locations,
            problems: rendered.problems,
            kinds,
            inputs,
            digests: Arc::new(digests),
            files,
            sources: rendered.sources,
            doubts: rendered.doubts,
            unclear: rendered.unclear,
            watched: None,
            secrets,
            reads_secrets,
        }
    }

    /// Names the variables that have no value. The objects are applied all the same, as in Flux.
    pub(crate) fn unset_variables(&self) -> Option<Notice> {
        let problems = self.problems.iter();
        let unset: Vec<_> = problems
            .filter(|problem| problem.reason == UNSET_VARIABLE)
            .collect();
        let action = &unset.first()?.action;
        let named = unset.iter().take(MAX_UNSET_NAMED);
        let mut named: Vec<_> = named
            .map(|problem| format!("{}: {}", problem.location, problem.message))
            .collect();
        if unset.len() > MAX_UNSET_NAMED {
            let more = unset.len() - MAX_UNSET_NAMED;
            named.push(format!("`regraft validate` lists {more} more"));
        }
        Some(Notice {
            reason: UNSET_VARIABLE,
            message: format!("{}; {action}", named.join("; ")),
            is_final: false,
        })
    }

    /// The same inputs, built for one target. They keep their digests, so that blame and trial builds know them.
    pub(crate) fn for_target(&self, files: SourceTree) -> Self {
        let tree = self.tree.clone();
        let mut built = Self::new(&self.application, &self.installation, tree, files);
        for (key, digest) in built.inputs.iter_mut() {
            // A Job that only this build has runs on the release as a whole.
            let of_release = self
                .shape
                .as_ref()
                .filter(|_| key.workload_kind().runs_once());
            if let Some(known) = self.inputs.get(key).or(of_release) {
                digest.clone_from(known);
            }
        }
        Self {
            revision: self.revision.clone(),
            application: Arc::clone(&self.application),
            release: built.release.and(self.shape.clone()),
            shape: self.shape.clone(),
            digests: Arc::clone(&self.digests),
            // The edge builds a seeded chart again before a write, and needs the same context.
            files: SourceTree {
                seeded_chart: built.files.seeded_chart.clone(),
                ..SourceTree::default()
            },
            ..built
        }
    }

    /// Counts these custom resources as workloads, if it has them.
    pub(super) fn add_operated<'k>(&mut self, keys: impl IntoIterator<Item = &'k ObjectKey>) {
        let digests = keys
            .into_iter()
            .filter_map(|key| self.digests.get_key_value(key));
        for (key, digest) in digests {
            digest.clone_into(self.inputs.get_or_insert_with(key.clone(), String::new));
        }
    }

    /// Whether an object is judged by its inputs.
    pub(crate) fn has_inputs(object: &Object) -> bool {
        is_workload(object) || is_selecting(object)
    }

    /// Whether the cache would show an object.
    pub(crate) fn is_watched(&self, key: &ObjectKey) -> bool {
        self.watched
            .as_ref()
            .is_none_or(|keys| keys.binary_search(key).is_ok())
    }

    /// Whether the digests only stand for files that regraft cannot build.
    pub(crate) fn is_stand_in(&self) -> bool {
        self.why_not_built().is_some()
    }

    pub(crate) fn why_not_built(&self) -> Option<&str> {
        let mut problems = self.problems.iter();
        Some(
            &problems
                .find(|problem| problem.reason == regraft_model::deployer::NOT_BUILT)?
                .message,
        )
    }

    /// The hooks that another tool runs.
    pub(crate) fn hooks(&self) -> impl Iterator<Item = &Object> {
        let objects = self.watched.iter().flat_map(|_| self.objects.iter());
        objects.filter(|object| {
            waves::is_passing(object)
                && (object.workload_kind().runs_once() || object.kind() == "Pod")
        })
    }

    /// The digests that a verification records, by their keys as text.
    pub(crate) fn verified_inputs(&self) -> BTreeMap<String, String> {
        let hooks = self
            .hooks()
            .filter_map(|hook| self.digests.get_key_value(&hook.key()));
        self.inputs
            .iter()
            .chain(hooks)
            .map(|(key, digest)| (key.to_string(), digest.clone()))
            .collect()
    }

    pub(crate) fn has_errors(&self) -> bool {
        self.problems
            .iter()
            .any(|problem| problem.severity == Severity::Error)
    }
}

/// A Rollout with `workloadRef` is a part of the workload that has its template.
fn is_workload(object: &Object) -> bool {
    object.workload_kind().is_healed && object.delivered_key().is_none()
}

/// Whether an object is a Service that finds its pods by labels.
pub(crate) fn is_selecting(object: &Object) -> bool {
    (object.group(), object.kind()) == ("", "Service") && selector(object).is_some()
}

/// Name of the credentials of a cluster, where the configuration has it.
pub(crate) fn credentials_of<'a>(fleet: &'a Fleet, cluster: &'a ClusterName) -> Option<&'a str> {
    let spec = fleet.clusters.get(cluster)?;
    match spec.credentials.as_str() {
        "" => Some(cluster.as_str()),
        named => Some(named),
    }
}

/// What the head says about an operation.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InGit<'a> {
    Yes(&'a Operation),
    No,
    /// The configuration has errors, which may hide it.
    Unclear,
}

impl TrackedBranch {
    /// Looks an operation up in the revision that was read.
    pub(crate) fn operation(&self, name: &str) -> InGit<'_> {
        match self.parsed.operations.get(name) {
            Some(operation) => InGit::Yes(operation),
            None if self.is_valid() => InGit::No,
            None => InGit::Unclear,
        }
    }
}
