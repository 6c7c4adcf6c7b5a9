//! Whether a person may act on something. Every action of the command line and of the dashboard begins here.

use super::refusal::Refusal;
use crate::serve::member::Member;
use crate::serve::rights::Rights;
use crate::serve::state;
use regraft_model::ApplicationName;
use regraft_state::command::Command;
use regraft_state::compat::Feature;
use regraft_state::view::View;
use regraft_web::Role;
use regraft_wire::admin::v1 as wire;

/// What an action changes.
#[derive(Clone, Copy)]
pub(super) enum Subject<'a> {
    Fleet,
    Application(&'a str),
    Incident(&'a str),
}

impl<'a> From<&'a Option<wire::Subject>> for Subject<'a> {
    fn from(subject: &'a Option<wire::Subject>) -> Self {
        match subject
            .as_ref()
            .and_then(|subject| subject.subject.as_ref())
        {
            Some(wire::subject::Subject::Application(name)) => Self::Application(name),
            _ => Self::Fleet,
        }
    }
}

/// The actor for the audit. The refusal is the same whether or not the subject exists.
pub(super) fn permit(
    member: &Member,
    rights: &Rights,
    subject: Subject<'_>,
) -> Result<String, Refusal> {
    let Rights { actor, role, .. } = rights;
    if *role >= Role::Operator {
        return Ok(actor.clone());
    }
    if rights.team_names().is_empty() {
        return Err(Refusal::forbidden(
            format!("{actor} has the {role} role, but this needs the operator role"),
            "create a certificate with `regraft certs client NAME --role operator`",
        ));
    }
    let view = state::view(&member.replica)?;
    let (is_allowed, place) = match subject {
        Subject::Fleet => (false, "the whole fleet".to_owned()),
        Subject::Application(name) => (
            rights.may_act_on(&view, &name.into()),
            format!("every cluster of `{name}`"),
        ),
        Subject::Incident(id) => {
            let incident = view.incidents.get(&id.into());
            (
                incident.is_some_and(|incident| rights.has_say_in(&view, incident)),
                format!("every cluster of the application that incident `{id}` belongs to"),
            )
        }
    };
    match is_allowed {
        true => Ok(actor.clone()),
        false => Err(Refusal::forbidden(
            format!("{actor} may not do that without the operator role for {place}"),
            "ask the team that owns the application, or ask an admin to change `teams` in the members' configuration",
        )),
    }
}

/// Limits a command that approves a diff to those of the `changed` applications that the person operates.
pub(super) fn within_rights<'a>(
    member: &Member,
    rights: &Rights,
    view: &View,
    changed: impl Iterator<Item = &'a ApplicationName>,
    command: Command,
) -> Result<Command, Refusal> {
    if rights.role >= Role::Operator {
        return Ok(command);
    }
    if member
        .replica
        .check_format(Feature::Consent.since())
        .is_err()
    {
        return Err(Refusal::forbidden(
            "a user with only a team's role cannot approve a commit until all regraft members are upgraded".to_owned(),
            "finish the upgrade, or ask an operator of the whole fleet",
        ));
    }
    Ok(Command::OnBehalfOf {
        applications: changed
            .filter(|name| rights.may_act_on(view, name))
            .cloned()
            .collect(),
        command: Box::new(command),
    })
}

/// Refuses a read that cannot be cut down to a team's part.
pub(super) fn require_whole_fleet(rights: &Rights) -> Result<(), Refusal> {
    rights.sees_all().then_some(()).ok_or_else(|| {
        Refusal::forbidden(
            format!(
                "{} may not read that without the viewer role for the whole fleet",
                rights.actor
            ),
            "ask somebody who has that role",
        )
    })
}
