//! Finds the targets of one application or one cluster without a pass over the whole fleet.

use crate::Engine;
use regraft_model::{ApplicationName, ClusterName, TargetKey};
use regraft_state::record::Assignment;

impl Engine {
    /// The targets of this member.
    pub(crate) fn my_targets(&self) -> impl Iterator<Item = &TargetKey> {
        self.view
            .assignments
            .values()
            .filter_map(|it| self.if_mine(it))
    }

    /// Its targets of one application.
    pub(crate) fn my_targets_of(&self, name: &ApplicationName) -> impl Iterator<Item = &TargetKey> {
        self.assignments_of(name).filter_map(|it| self.if_mine(it))
    }

    /// Its targets in one cluster.
    pub(crate) fn my_targets_in(&self, cluster: &ClusterName) -> impl Iterator<Item = &TargetKey> {
        let all = &self.view.assignments;
        // The first assignment of each application: no name lies between a name and the same with a NUL.
        let firsts = std::iter::successors(all.values().next(), |it| {
            let next = ApplicationName(format!("{}\0", it.target.application));
            self.assignments_from(next).next()
        });
        firsts.filter_map(move |it| {
            self.if_mine(all.get(&TargetKey::new(&it.target.application, cluster))?)
        })
    }

    /// The assignments of one application, to all members.
    pub(crate) fn assignments_of(
        &self,
        name: &ApplicationName,
    ) -> impl Iterator<Item = &Assignment> {
        let own = self.assignments_from(name.clone());
        own.take_while(move |it| it.target.application == *name)
    }

    fn assignments_from(&self, application: ApplicationName) -> impl Iterator<Item = &Assignment> {
        let first = TargetKey {
            application,
            cluster: ClusterName::default(),
        };
        self.view.assignments.range(first..).map(|(_, it)| it)
    }

    fn if_mine<'a>(&self, assignment: &'a Assignment) -> Option<&'a TargetKey> {
        (assignment.member == self.settings.member).then_some(&assignment.target)
    }
}
