//! The rendered objects of all applications, indexed by application and by object.

use super::source::Rendered;
use regraft_model::release::ChartContext;
use regraft_model::{
    Application, ApplicationName, ClusterName, ObjectKey, Revision, SourceTree, TargetKey, TreeId,
};
use regraft_render::manifests;
use std::collections::{BTreeMap, BTreeSet};

/// Uses of applications between two sweeps.
const SWEEP_AFTER: usize = 32;
/// A sweep visits every application. A large fleet is swept less often, so that each use costs at most this many visits.
const VISITS_A_USE: usize = 64;

/// Rendered applications.
#[derive(Debug, Default)]
pub(crate) struct Renderings {
    by_application: BTreeMap<ApplicationName, Box<Rendered>>,
    /// The builds of charts that read their release or their cluster. They leave with the application's own entry.
    by_target: BTreeMap<ApplicationName, BTreeMap<ClusterName, TargetBuild>>,
    /// What runs of the applications that other tools deploy. That may be older than the head.
    followed: BTreeMap<ApplicationName, Box<Rendered>>,
    /// Of applications that only other members work on.
    elsewhere: BTreeMap<ApplicationName, Claimed>,
    /// The applications that declare each object. Its events concern them, whatever its live labels say.
    /// The names are sorted. Most objects have one, and a set would reserve room for eleven.
    declared_by: BTreeMap<ObjectKey, Vec<ApplicationName>>,
    /// Applications of other members that cannot be read: at which revision, and why.
    pub(crate) failed: BTreeMap<ApplicationName, (Revision, String)>,
    /// Uses since the last sweep.
    uses: usize,
}

/// A chart, built for one release in one cluster.
#[derive(Debug)]
pub(crate) struct TargetBuild {
    pub(crate) context: ChartContext,
    pub(crate) rendered: Rendered,
}

/// The keys of an application's objects, without their content.
#[derive(Debug)]
pub(crate) struct Claimed {
    tree: TreeId,
    application: Application,
    keys: BTreeSet<ObjectKey>,
    unclear: BTreeSet<String>,
}

impl Claimed {
    pub(crate) fn new(application: &Application, tree: TreeId, files: &SourceTree) -> Self {
        let rendered = manifests(application, files);
        let objects = rendered.objects.iter();
        Self {
            tree,
            application: application.clone(),
            keys: objects.map(|found| found.object.key()).collect(),
            unclear: rendered.unclear,
        }
    }
}

impl Renderings {
    pub(crate) fn get(&self, name: &ApplicationName) -> Option<&Rendered> {
        self.by_application.get(name).map(Box::as_ref)
    }

    /// The objects for one cluster: those of its own build, if it has one.
    pub(crate) fn of(&self, target: &TargetKey) -> Option<&Rendered> {
        let own = self.build_of(target).map(|build| &build.rendered);
        own.or_else(|| self.running(&target.application))
    }

    /// The objects that an application's clusters are judged by.
    pub(crate) fn running(&self, name: &ApplicationName) -> Option<&Rendered> {
        let own = || {
            self.get(name)
                .filter(|head| head.application.deployer.is_none())
        };
        self.followed
            .get(name)
            .map(|rendered| &**rendered)
            .or_else(own)
    }

    pub(crate) fn insert_running(&mut self, name: ApplicationName, rendered: Box<Rendered>) {
        self.followed.insert(name, rendered);
    }

    pub(crate) fn build_of(&self, target: &TargetKey) -> Option<&TargetBuild> {
        self.by_target
            .get(&target.application)?
            .get(&target.cluster)
    }

    pub(crate) fn insert_build(&mut self, target: TargetKey, build: TargetBuild) {
        let builds = self.by_target.entry(target.application).or_default();
        builds.insert(target.cluster, build);
        self.tidy();
    }

    pub(crate) fn forget_build(&mut self, target: &TargetKey) {
        self.followed.remove(&target.application);
        if let Some(builds) = self.by_target.get_mut(&target.application) {
            builds.remove(&target.cluster);
        }
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Rendered> {
        self.by_application.values().map(Box::as_ref)
    }

    /// This member's applications that declare an object.
    pub(crate) fn declaring(&self, key: &ObjectKey) -> impl Iterator<Item = &ApplicationName> {
        let names = self.declared_by.get(key).into_iter().flatten();
        names.filter(|name| self.by_application.contains_key(*name))
    }

    /// The words in an application's files with errors; none unless it was rendered from this tree and configuration.
    pub(crate) fn known(
        &self,
        application: &Application,
        tree: &TreeId,
    ) -> Option<&BTreeSet<String>> {
        let own = self.by_application.get(&application.name);
        let own = own.map(|rendered| (&rendered.tree, &*rendered.application, &rendered.unclear));
        let other = self.elsewhere.get(&application.name);
        let other = other.map(|claims| (&claims.tree, &claims.application, &claims.unclear));
        let (_, _, unclear) = own
            .into_iter()
            .chain(other)
            .find(|(of, with, _)| *of == tree && *with == application)?;
        Some(unclear)
    }

    /// The applications that declare an object. A cluster-scoped key has no namespace, but may have been rendered with one.
    pub(crate) fn askers(&self, key: &ObjectKey) -> BTreeSet<&ApplicationName> {
        if !key.namespace.is_empty() {
            return self.declared_by.get(key).into_iter().flatten().collect();
        }
        let of_kind = self.declared_by.range(key.clone()..);
        let of_kind =
            of_kind.take_while(|(other, _)| other.group == key.group && other.kind == key.kind);
        let namesakes = of_kind.filter(|(other, _)| other.name == key.name);
        namesakes.flat_map(|(_, names)| names).collect()
    }

    pub(crate) fn insert(&mut self, name: ApplicationName, mut rendered: Rendered) {
        // An operator's pods may be gone just now, because of this commit.
        let known = self
            .get(&name)
            .into_iter()
            .flat_map(|known| known.inputs.keys());
        rendered.add_operated(known.filter(|key| key.may_have_operator()));
        self.remove(&name);
        self.index(&name, rendered.locations.keys().cloned());
        self.by_application.insert(name, Box::new(rendered));
        self.tidy();
    }

    /// Counts the custom resources of a target as workloads, if an operator runs pods for them.
    pub(crate) fn find_operated(
        &mut self,
        target: &TargetKey,
        has_pods: impl Fn(&ObjectKey) -> bool,
    ) {
        let Some(rendered) = self.by_application.get_mut(&target.application) else {
            return;
        };
        let custom = rendered
            .digests
            .keys()
            .filter(|key| key.may_have_operator());
        let operated = custom.filter(|key| rendered.inputs.contains_key(*key) || has_pods(key));
        let operated = Vec::from_iter(operated.cloned());
        rendered.add_operated(&operated);
        let builds = self.by_target.get_mut(&target.application);
        if let Some(build) = builds.and_then(|builds| builds.get_mut(&target.cluster)) {
            let is_built = |key: &&ObjectKey| build.rendered.locations.contains_key(*key);
            build
                .rendered
                .add_operated(Vec::from_iter(operated.iter().filter(is_built)));
        }
    }

    /// Counts a use of one application's objects, and sweeps after many.
    pub(crate) fn tidy(&mut self) {
        self.uses += 1;
        if self.uses >= SWEEP_AFTER.max(self.by_application.len() / VISITS_A_USE) {
            self.sweep();
        }
    }

    /// Packs the objects that nobody read since the last sweep.
    pub(crate) fn sweep(&mut self) {
        self.uses = 0;
        let builds = self.by_target.values_mut().flat_map(BTreeMap::values_mut);
        let builds = builds.map(|build| &mut build.rendered);
        let others = (self.by_application.values_mut()).chain(self.followed.values_mut());
        for rendered in others.map(Box::as_mut).chain(builds) {
            rendered.objects.sweep();
        }
    }

    /// Stores the claims of another member's application.
    pub(crate) fn note(&mut self, name: ApplicationName, claims: Claimed) {
        self.remove(&name);
        self.index(&name, claims.keys.iter().cloned());
        self.elsewhere.insert(name, claims);
    }

    /// Drops the renderings that are not in `mine`, and the claims of applications that are no longer configured.
    pub(crate) fn keep_only(
        &mut self,
        mine: &BTreeSet<&ApplicationName>,
        is_configured: impl Fn(&ApplicationName) -> bool,
    ) {
        let own = self
            .by_application
            .keys()
            .filter(|name| !mine.contains(*name));
        let others = self.elsewhere.keys().filter(|name| !is_configured(name));
        let gone: Vec<_> = own.chain(others).cloned().collect();
        for name in gone {
            self.remove(&name);
        }
        self.failed
            .retain(|name, _| !mine.contains(name) && is_configured(name));
    }

    fn index(&mut self, name: &ApplicationName, keys: impl Iterator<Item = ObjectKey>) {
        for key in keys {
            let names = self.declared_by.entry(key).or_default();
            if let Err(place) = names.binary_search(name) {
                names.reserve_exact(1);
                names.insert(place, name.clone());
            }
        }
    }

    fn remove(&mut self, name: &ApplicationName) {
        self.by_target.remove(name);
        let own = self.by_application.remove(name);
        let own = own
            .into_iter()
            .flat_map(|rendered| rendered.locations.into_keys());
        let other = self.elsewhere.remove(name);
        let other = other.into_iter().flat_map(|claims| claims.keys);
        for key in own.chain(other) {
            let Some(names) = self.declared_by.get_mut(&key) else {
                continue;
            };
            names.retain(|other| other != name);
            if names.is_empty() {
                self.declared_by.remove(&key);
            }
        }
    }
}
