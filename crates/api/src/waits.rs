//! What an incident waits for, if its executor has reported no wait of its own.

use crate::incident::HASH_CHARS_SHOWN;
use regraft_model::config::Application;
use regraft_model::finding::SyncState;
use regraft_model::health::Health;
use regraft_model::id::{ClusterName, TargetKey};
use regraft_model::incident::{Approval, Incident, Phase};
use regraft_model::operation::Stage;
use regraft_model::plan::Action;
use regraft_remedy::Wait;
use regraft_state::view::View;

/// The incident with what it waits for. The executor's last report takes precedence over the phase.
pub(crate) fn with_wait(view: &View, incident: &Incident) -> Incident {
    let mut shown = incident.clone();
    if let Some(application) = view.application(&incident.application) {
        shown.deadline = regraft_model::waiting::deadline(incident, &application.policy);
    }
    if !shown.is_open() || shown.waits_for.is_empty() {
        let wait = of_phase(view, &shown);
        shown.waits_for = wait.map(|wait| wait.to_string()).unwrap_or_default();
    }
    shown
}

/// An application that nobody is to touch.
pub struct Suspended {
    /// Who suspended it and why.
    pub why: String,
    /// What a person does to end that.
    pub lifted_by: String,
}

/// Who suspended an application; `None` while nobody did.
#[must_use]
pub fn suspended(view: &View, application: &Application) -> Option<Suspended> {
    if let Some(suspension) = view.suspension_of(&application.name) {
        return Some(Suspended {
            why: suspension.to_string(),
            lifted_by: suspension.lifted_by(),
        });
    }
    let name = &application.name;
    application.suspend.then(|| Suspended {
        why: "suspended in Git".to_owned(),
        lifted_by: format!("a commit without `suspend: true` in the Application {name}"),
    })
}

/// None once it has ended.
fn of_phase(view: &View, incident: &Incident) -> Option<Wait> {
    let (name, executor) = (&incident.application, incident.executor);
    let application = view.application(name);
    let by_person = view
        .suspension_of(name)
        .map(|found| (found.to_string(), found.lifted_by()));
    let is_suspended = by_person.is_some() || application.is_some_and(|found| found.suspend);
    Some(match incident.phase {
        Phase::Ended => return None,
        _ if is_suspended => Wait::suspended(incident, by_person),
        Phase::Open => Wait::new(incident, format!("member {executor} to make a plan")),
        Phase::Planned => lock(view, incident),
        Phase::Locked => Wait::new(incident, format!("member {executor} to commit the plan"))
            .way_out("check the Git server with `regraft doctor`"),
        Phase::Proposed => decision(incident),
        Phase::Committed => verification(view, incident, application),
    })
}

fn or_veto(incident: &Incident, awaited: impl Into<String>) -> Wait {
    Wait::new(incident, awaited).way_out(format!("run `regraft veto {} --reason WHY`", incident.id))
}

fn lock(view: &View, incident: &Incident) -> Wait {
    let holder = view.locks.keys().find(|id| **id != incident.id);
    let reason = holder.map(|other| format!("incident {other} is being repaired"));
    or_veto(incident, "its turn to commit").because(reason.unwrap_or_default())
}

/// The wait of a proposal.
pub(crate) fn decision(incident: &Incident) -> Wait {
    let (id, executor) = (&incident.id, incident.executor);
    let hash = incident
        .plan
        .as_ref()
        .map_or("HASH", |plan| plan.diff_hash.as_str());
    let commit = |what: &str| or_veto(incident, format!("member {executor} to commit {what}"));
    match &incident.approval {
        Some(approval) if incident.is_approved() => {
            commit("the plan").because(format!("{} approved it", approval.actor))
        }
        Some(approval) if approval.actor == Approval::TIMEOUT && approval.diff_hash == hash => {
            commit("the proposal").because("nobody answered in time")
        }
        _ => Wait::new(incident, format!("{} to decide", approver(incident, "a person"))).way_out(format!(
            "run `regraft approve {id} --diff {hash:.HASH_CHARS_SHOWN$}` or `regraft veto {id} --reason WHY`"
        )),
    }
}

/// Who still has to approve a proposal.
pub(crate) fn approver(incident: &Incident, anybody: &str) -> String {
    match incident.awaited_applications().as_slice() {
        [] => anybody.to_owned(),
        names => format!("an operator of {}", names.join(" and ")),
    }
}

fn verification(view: &View, incident: &Incident, application: Option<&Application>) -> Wait {
    let commit = incident.committed.as_ref().map_or("-", |it| it.short());
    // Its revert would bring the failed repair back.
    if let Some(failed) = regraft_remedy::owed(incident) {
        return Wait::new(
            incident,
            format!("commit {commit}, which undoes the failed repair, to take effect"),
        )
        .because(&failed.result)
        .way_out("commit a fix");
    }
    let reason = match application {
        Some(application) => {
            operation(view, incident).unwrap_or_else(|| effect(view, incident, application))
        }
        // Another team sees the repair, and not its application.
        None if view.is_restricted => String::new(),
        None => format!(
            "{} was removed from the configuration",
            incident.application
        ),
    };
    // Never suggest `git revert` here: it would bring the failure back.
    Wait::new(incident, format!("the verification of {commit}"))
        .because(reason)
        .way_out("commit your own fix")
}

/// An operation leaves the application's files as they are, so its stages show its progress.
fn operation(view: &View, incident: &Incident) -> Option<String> {
    let action = &incident.plan.as_ref()?.action;
    let Some(operation) = action.operation() else {
        let is_removal = matches!(action, Action::TakeBack(back) if back.removes_operation());
        return is_removal.then(|| "the clusters have not undone the operation yet".to_owned());
    };
    let unfinished = operation.clusters.iter().find_map(|cluster| {
        let status = view
            .statuses
            .get(&TargetKey::new(&incident.application, cluster));
        let progress = status.and_then(|it| it.operations.get(&operation.name));
        let message = in_brackets(progress.map_or("", |it| &it.message));
        let is_done = progress.is_some_and(|it| it.stage == Stage::Done);
        (!is_done).then(|| format!("the operation has not finished in {cluster}{message}"))
    });
    Some(
        unfinished
            .unwrap_or_else(|| "the operation has finished, but has not helped yet".to_owned()),
    )
}

/// Where the repair still has to be applied, and where to be healthy.
fn effect(view: &View, incident: &Incident, application: &Application) -> String {
    let status = |cluster: &ClusterName| {
        let key = TargetKey::new(&application.name, cluster);
        view.statuses.get(&key)
    };
    let mut clusters = Vec::from_iter(view.active_clusters(application));
    let is_in_sight = |cluster: &&ClusterName| {
        status(cluster).is_none_or(|status| status.sync.state != SyncState::Unreachable)
    };
    if clusters.iter().any(is_in_sight) {
        clusters.retain(is_in_sight);
    }
    let (unapplied, applied): (Vec<_>, Vec<_>) = clusters.iter().copied().partition(|cluster| {
        let applied = status(cluster).and_then(|status| status.applied.as_ref());
        applied.is_none_or(|applied| applied.tree == incident.suspect_tree)
    });
    let unhealthy = Vec::from_iter(applied.into_iter().filter(|cluster| {
        status(cluster).is_some_and(|status| {
            status.sync.state != SyncState::Synced || status.health != Health::Healthy
        })
    }));
    let deployer = application.deployer.as_ref();
    let late = deployer.zip(unapplied.first().and_then(|cluster| status(cluster)));
    let [all, unapplied, unhealthy] = [clusters, unapplied, unhealthy]
        .map(|names| Vec::from_iter(names.into_iter().map(ClusterName::as_str)).join(", "));
    if let Some((deployer, status)) = late {
        let reported = status.deployer.as_ref();
        let obstacle = reported.and_then(|known| known.obstacle.as_ref());
        let why = obstacle.map_or_else(|| status.sync.message.clone(), ToString::to_string);
        return format!("{} has yet to apply it{}", deployer.tool, in_brackets(&why));
    }
    match (unapplied.is_empty(), unhealthy.is_empty()) {
        _ if all.is_empty() => format!("every cluster of {} is suspended", application.name),
        (false, false) => {
            format!(
                "the repair is not applied yet in {unapplied}, and the application is not healthy yet in {unhealthy}"
            )
        }
        (false, true) => format!("the repair is not applied yet in {unapplied}"),
        (true, false) => format!("the application is not healthy yet in {unhealthy}"),
        (true, true) => {
            let recovery = incident.outages().next().map(|(_, blame)| {
                format!(", and {} has to recover", blame.origin.qualified_name())
            });
            let (window, recovery) = (application.policy.verify_for, recovery.unwrap_or_default());
            format!("the application has to stay healthy for {window} in {all}{recovery}")
        }
    }
}

fn in_brackets(text: &str) -> String {
    match text {
        "" => String::new(),
        text => format!(" ({text})"),
    }
}
