//! What one person may see and do: their role in the whole fleet, and the roles of their teams.
//!
//! - Expected flow: every read cuts the state down with [`Rights::restrict`], and then runs the code that serves everybody.
//! - Guarantees: teams only add rights. A commit reaches all clusters of its application, so an action needs the role in each.
//! - Assumptions: all members have the same `teams`.

use regraft_model::{Application, ApplicationName, ClusterName, Incident, TargetKey};
use regraft_state::view::View;
use regraft_web::documents::Permissions;
use regraft_web::{Person, Role, Team};
use std::collections::BTreeSet;

/// The start of the name of whoever may open the member's socket. They can read its kubeconfig, too.
pub(super) const LOCAL_USER: &str = "unix/";

#[derive(Clone, Debug)]
pub(super) struct Rights {
    /// As the audit names the person.
    pub(super) actor: String,
    /// Their role in the whole fleet.
    pub(super) role: Role,
    teams: Vec<Team>,
    /// Members and local users read everything.
    pub(super) reads_all_logs: bool,
}

impl Rights {
    pub(super) fn of(person: Person, teams: &[Team]) -> Self {
        let teams = Vec::from_iter(teams.iter().filter(|team| team.has(&person)).cloned());
        let fleet_wide = teams
            .iter()
            .filter(|team| team.covers_all())
            .map(|team| team.role);
        Self {
            role: fleet_wide.fold(person.role, Role::max),
            reads_all_logs: person.name.starts_with(LOCAL_USER),
            actor: person.name,
            teams,
        }
    }

    /// A member reads everything for the people whose rights it has checked.
    pub(super) fn of_member(id: u64) -> Self {
        Self {
            actor: format!("member/{id}"),
            role: Role::Viewer,
            teams: Vec::new(),
            reads_all_logs: true,
        }
    }

    pub(super) fn sees_all(&self) -> bool {
        self.role >= Role::Viewer
    }

    /// People with the same teams see the same.
    pub(super) fn team_names(&self) -> Vec<String> {
        self.teams.iter().map(|team| team.name.clone()).collect()
    }

    pub(super) fn restrict(&self, view: &mut View) {
        if self.sees_all() {
            return;
        }
        view.restrict(|application, cluster| self.teams_in(application, cluster).next().is_some());
        let visible = Self::visible_applications(view);
        for incident in view.incidents.values_mut() {
            let earlier = incident
                .attempts
                .iter_mut()
                .map(|attempt| &mut attempt.plan);
            for plan in incident.plan.iter_mut().chain(earlier) {
                regraft_remedy::hide_rendered_values(plan, |name| visible.contains(name));
            }
            // The failing service may be a caller of another team.
            if let Some(details) = &mut incident.details {
                details.failing_requests.take_if(|failing| {
                    let key = TargetKey::new(&failing.application, &failing.cluster);
                    !view.statuses.contains_key(&key)
                });
            }
        }
    }

    /// The applications of a view that [`Self::restrict`] has cut down.
    pub(super) fn visible_applications(view: &View) -> BTreeSet<ApplicationName> {
        let applications = view.fleets().flat_map(|fleet| fleet.applications.keys());
        applications.chain(view.retiring.keys()).cloned().collect()
    }

    /// `view` must be the whole state: a restricted one lacks the clusters that the person does not see.
    pub(super) fn may_act_on(&self, view: &View, name: &ApplicationName) -> bool {
        let mut namesakes = view.namesakes(name).peekable();
        self.role >= Role::Operator
            || (namesakes.peek().is_some()
                && namesakes.all(|application| self.operates(application)))
    }

    /// Those of the applications that the person may not act on.
    pub(super) fn beyond<'a>(
        &self,
        view: &View,
        names: impl Iterator<Item = &'a ApplicationName>,
    ) -> Vec<String> {
        names
            .filter(|name| !self.may_act_on(view, name))
            .map(ToString::to_string)
            .collect()
    }

    /// Each team whose application a plan changes has a say in its incident.
    pub(super) fn has_say_in(&self, view: &View, incident: &Incident) -> bool {
        incident
            .changed_applications()
            .any(|name| self.may_act_on(view, name))
    }

    /// Whether a team of the person covers the application in some cluster.
    pub(super) fn has_part_in(&self, application: &Application) -> bool {
        application
            .clusters
            .iter()
            .any(|cluster| self.teams_in(application, cluster).next().is_some())
    }

    fn operates(&self, application: &Application) -> bool {
        let operates = |cluster| {
            self.teams_in(application, cluster)
                .any(|team| team.role >= Role::Operator)
        };
        !application.clusters.is_empty() && application.clusters.iter().all(operates)
    }

    pub(super) fn may_read_logs(&self, application: &Application, cluster: &ClusterName) -> bool {
        self.reads_all_logs
            || self
                .teams_in(application, cluster)
                .any(|team| team.reads_logs)
    }

    pub(super) fn permissions(&self, view: &View, name: &ApplicationName) -> Permissions {
        let reads_logs = |found: &Application| {
            found
                .clusters
                .iter()
                .any(|cluster| self.may_read_logs(found, cluster))
        };
        Permissions {
            act: self.may_act_on(view, name),
            read_logs: view.application(name).is_some_and(reads_logs),
        }
    }

    fn teams_in(
        &self,
        application: &Application,
        cluster: &ClusterName,
    ) -> impl Iterator<Item = &Team> {
        self.teams
            .iter()
            .filter(|team| team.covers(application, cluster))
    }
}
