//! What the files of all applications ask for, found by application and by object.

use super::source::Rendered;
use regraft_model::release::ChartContext;
use regraft_model::{
    Application, ApplicationName, ClusterName, ObjectKey, Revision, SourceTree, TargetKey, TreeId,
};
use regraft_render::manifests;
use std::collections::{BTreeMap, BTreeSet};

/// Uses of applications between two sweeps.
const SWEEP_AFTER: usize = 32;

/// Rendered applications.
#[derive(Debug, Default)]
pub(crate) struct Renderings {
    by_application: BTreeMap<ApplicationName, Rendered>,
    /// The builds of charts that read their release or their cluster. They leave with the application's own entry.
    by_target: BTreeMap<ApplicationName, BTreeMap<ClusterName, TargetBuild>>,
    /// Of applications that only other members work on.
    elsewhere: BTreeMap<ApplicationName, Claimed>,
    /// Who asks for an object: whatever labels the live one has, it concerns them.
    wanted_by: BTreeMap<ObjectKey, BTreeSet<ApplicationName>>,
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

/// What an application asks for, without what that is.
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
        self.by_application.get(name)
    }

    /// The objects for one cluster: those of its own build, if it has one.
    pub(crate) fn of(&self, target: &TargetKey) -> Option<&Rendered> {
        let own = self.build_of(target).map(|build| &build.rendered);
        own.or_else(|| self.get(&target.application))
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
        if let Some(builds) = self.by_target.get_mut(&target.application) {
            builds.remove(&target.cluster);
        }
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Rendered> {
        self.by_application.values()
    }

    /// The applications that this member works on and that ask for an object.
    pub(crate) fn wanting(&self, key: &ObjectKey) -> impl Iterator<Item = &ApplicationName> {
        let names = self.wanted_by.get(key).into_iter().flatten();
        names.filter(|name| self.by_application.contains_key(*name))
    }

    /// Words of an application's files that have errors; none when what is known of it is not of this tree and this
    /// configuration.
    pub(crate) fn known(
        &self,
        application: &Application,
        tree: &TreeId,
    ) -> Option<&BTreeSet<String>> {
        let own = self.by_application.get(&application.name);
        let own = own.map(|it| (&it.tree, &*it.application, &it.unclear));
        let other = self.elsewhere.get(&application.name);
        let other = other.map(|it| (&it.tree, &it.application, &it.unclear));
        let (_, _, unclear) = own
            .into_iter()
            .chain(other)
            .find(|(of, with, _)| *of == tree && *with == application)?;
        Some(unclear)
    }

    /// Whether an application asks for an object. One outside of namespaces has none in its key, though nobody may have
    /// known that when it was rendered.
    pub(crate) fn asks(&self, name: &ApplicationName, key: &ObjectKey) -> bool {
        let asks = |names: &BTreeSet<ApplicationName>| names.contains(name);
        if !key.namespace.is_empty() {
            return self.wanted_by.get(key).is_some_and(asks);
        }
        let of_kind = self.wanted_by.range(key.clone()..);
        let mut of_kind =
            of_kind.take_while(|(it, _)| it.group == key.group && it.kind == key.kind);
        of_kind.any(|(it, names)| it.name == key.name && asks(names))
    }

    pub(crate) fn insert(&mut self, name: ApplicationName, rendered: Rendered) {
        self.remove(&name);
        self.index(&name, rendered.locations.keys().cloned());
        self.by_application.insert(name, rendered);
        self.tidy();
    }

    /// Counts a use of one application's objects, and sweeps after many.
    pub(crate) fn tidy(&mut self) {
        self.uses += 1;
        if self.uses >= SWEEP_AFTER {
            self.sweep();
        }
    }

    /// Packs the objects that nobody read since the last sweep.
    pub(crate) fn sweep(&mut self) {
        self.uses = 0;
        let builds = self.by_target.values_mut().flat_map(BTreeMap::values_mut);
        let builds = builds.map(|build| &mut build.rendered);
        for rendered in self.by_application.values_mut().chain(builds) {
            rendered.objects.sweep();
        }
    }

    /// Takes in what an application of another member asks for.
    pub(crate) fn note(&mut self, name: ApplicationName, asked: Claimed) {
        self.remove(&name);
        self.index(&name, asked.keys.iter().cloned());
        self.elsewhere.insert(name, asked);
    }

    /// Forgets all but these of this member, and all of applications that are not configured any more.
    pub(crate) fn keep_only(
        &mut self,
        mine: &BTreeSet<ApplicationName>,
        is_configured: impl Fn(&ApplicationName) -> bool,
    ) {
        let own = self.by_application.keys().filter(|it| !mine.contains(*it));
        let others = self.elsewhere.keys().filter(|it| !is_configured(it));
        let gone: Vec<_> = own.chain(others).cloned().collect();
        for name in gone {
            self.remove(&name);
        }
        self.failed
            .retain(|name, _| !mine.contains(name) && is_configured(name));
    }

    fn index(&mut self, name: &ApplicationName, keys: impl Iterator<Item = ObjectKey>) {
        for key in keys {
            self.wanted_by.entry(key).or_default().insert(name.clone());
        }
    }

    fn remove(&mut self, name: &ApplicationName) {
        self.by_target.remove(name);
        let own = self.by_application.remove(name);
        let own = own.into_iter().flat_map(|it| it.locations.into_keys());
        let other = self.elsewhere.remove(name);
        let other = other.into_iter().flat_map(|it| it.keys);
        for key in own.chain(other) {
            let Some(names) = self.wanted_by.get_mut(&key) else {
                continue;
            };
            names.remove(name);
            if names.is_empty() {
                self.wanted_by.remove(&key);
            }
        }
    }
}
