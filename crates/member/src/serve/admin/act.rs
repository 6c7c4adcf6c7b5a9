//! Questions that change something: one command each, under the caller's name.

use super::permit::within_rights;
use super::read;
use super::refusal::Refusal;
use crate::serve::member::Member;
use crate::serve::propose::{Undecided, UndecidedKind};
use crate::serve::rights::Rights;
use regraft_api::HASH_CHARS_MIN;
use regraft_model::Incident;
use regraft_model::id::{ApplicationName, ClusterName, RepositoryName, TargetKey};
use regraft_model::text::{redact_prose, truncate};
use regraft_model::waiting::open_timeout;
use regraft_state::command::{Command, RejectionReason, Response};
use regraft_state::compat::Feature;
use regraft_state::record::{Confirmation, Subject};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;

/// Longest reason a person can give.
const REASON_BYTES_MAX: usize = 1000;

pub(super) async fn sync(
    member: &Member,
    actor: String,
    request: wire::SyncRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    let application = application(member, &view, &request.application).await?;
    if let Some(refusal) = suspension(&view, &application, "cannot be synced") {
        return Err(refusal);
    }
    let message = format!("requested a sync of {application}");
    propose(member, &actor, &Command::SyncNow { application }, message).await
}

pub(super) async fn suspend(
    member: &Member,
    actor: String,
    request: wire::SuspendRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    let subject = known(member, &view, wire_subject(request.subject)?).await?;
    if matches!(subject, Subject::Repository(_)) {
        return Err(Refusal::invalid(
            "regraft cannot suspend a repository",
            "suspend one application, or all of them with --all",
        ));
    }
    let reason = reason(request.reason)?;
    let message = format!("suspended {}", in_words(&subject));
    propose(
        member,
        &actor,
        &Command::Suspend { subject, reason },
        message,
    )
    .await
}

pub(super) async fn resume(
    member: &Member,
    actor: String,
    request: wire::ResumeRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    // A suspension may outlive what it was about.
    let subject = match wire_subject(request.subject)? {
        Subject::Repository(name) if !view.heads.contains_key(&name) => {
            return Err(no_repository(&view, &name));
        }
        subject if view.suspensions.contains_key(&subject) => subject,
        subject => known(member, &view, subject).await?,
    };
    let message = format!("resumed {}", in_words(&subject));
    let standing = format!(
        "nothing was changed: there is no suspension of {}",
        in_words(&subject)
    );
    match member
        .people
        .propose(&actor, &Command::Resume { subject })
        .await?
    {
        // As often as one likes: what is asked for holds.
        (index, Response::Rejected(rejection))
            if rejection.reason == RejectionReason::AlreadyDone =>
        {
            Ok(wire::Accepted {
                message: standing,
                index,
                ..wire::Accepted::default()
            })
        }
        (index, response) => accepted(&actor, index, response, message),
    }
}

fn in_words(subject: &Subject) -> String {
    match subject {
        Subject::All => "all applications".to_owned(),
        subject => subject.to_string(),
    }
}

pub(super) async fn approve(
    member: &Member,
    rights: &Rights,
    request: wire::ApproveRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    let incident = read::incident(&view, &request.incident)?;
    let diff_hash = whole_hash(incident, request.diff_hash);
    let agreed = incident.consent_to(&diff_hash);
    let open = incident.changed_applications().filter(|name| {
        !incident.is_approved()
            && agreed.is_none_or(|consent| !consent.applications.contains(*name))
    });
    let message = format!(
        "{} is approved{}",
        incident.id,
        reservation(rights, &view, open)
    );
    let command = Command::Approve {
        incident: incident.id.clone(),
        diff_hash,
    };
    let command = within_rights(
        member,
        rights,
        &view,
        incident.changed_applications(),
        command,
    )?;
    propose(member, &rights.actor, &command, message)
        .await
        .map_err(|refusal| refusal.about(&incident.id))
}

pub(super) async fn acknowledge(
    member: &Member,
    actor: String,
    request: wire::AcknowledgeRequest,
) -> Result<wire::Accepted, Refusal> {
    require_on_call(member)?;
    let view = fresh(member).await?;
    let incident = read::incident(&view, &request.incident)?;
    if let Some(step) = incident.acknowledgement() {
        let message = format!("{} has already acknowledged {}", step.actor, incident.id);
        return Ok(wire::Accepted {
            message,
            ..wire::Accepted::default()
        });
    }
    let message = format!("{} is acknowledged", incident.id);
    let incident = incident.id.clone();
    propose(member, &actor, &Command::Acknowledge { incident }, message).await
}

pub(super) async fn retry(
    member: &Member,
    rights: &Rights,
    request: wire::RetryRequest,
) -> Result<wire::Accepted, Refusal> {
    require_on_call(member)?;
    let view = fresh(member).await?;
    let incident = read::incident(&view, &request.incident)?;
    let (id, name) = (&incident.id, &incident.application);
    let refused =
        |message, action: String| Err(Refusal::not_possible("WrongPhase", message, action));
    if incident.is_open() {
        return refused(
            format!("{id} is still open, so there is nothing to retry"),
            format!("see `regraft describe incident {id}`"),
        );
    }
    if regraft_api::unresolved(&view, incident).is_none() {
        return refused(
            format!("the failure of {id} has ended, so there is nothing to retry"),
            "no action is needed".to_owned(),
        );
    }
    if let Some(step) = incident.newest_step(regraft_model::StepReason::Retried) {
        return refused(
            format!("{id} has already been retried: {}", step.message),
            "see `regraft get incidents`".to_owned(),
        );
    }
    if !incident.can_be_retried() {
        let message = format!(
            "the repair of {id} is already committed or vetoed, so a retry would change nothing"
        );
        return refused(
            message,
            format!(
                "commit a fix, or roll back to a release that `regraft history {name}` lists as Good"
            ),
        );
    }
    let diff_hash = Some(whole_hash(incident, request.diff_hash)).filter(|hash| !hash.is_empty());
    let planned = incident
        .plan
        .as_ref()
        .filter(|_| incident.plans_an_edit())
        .map(|plan| &plan.diff_hash);
    if diff_hash.is_some() && diff_hash.as_ref() != planned {
        let action =
            format!("read its diff with `regraft describe incident {id}`, or leave out --diff");
        return Err(Refusal::not_possible(
            "DiffChanged",
            format!("the hash does not match the repair planned for {id}"),
            action,
        ));
    }
    let mut holders = incident
        .targets
        .keys()
        .filter_map(|cluster| super::inspect::holder(&view, &TargetKey::new(name, cluster)));
    let policy = view
        .application(name)
        .map(|application| application.policy.clone())
        .unwrap_or_default();
    let approves = diff_hash.is_some();
    let mut command = Command::Retry {
        incident: id.clone(),
        diff_hash,
        member: holders.next().unwrap_or(member.config.member),
        deadline: regraft_process::clock::now().plus(open_timeout(&policy)),
    };
    let mut rest = String::new();
    if approves {
        command = within_rights(
            member,
            rights,
            &view,
            incident.changed_applications(),
            command,
        )?;
        rest = reservation(rights, &view, incident.changed_applications());
    }
    let mut accepted = propose(
        member,
        &rights.actor,
        &command,
        format!("regraft is retrying {id}"),
    )
    .await?;
    accepted.message = format!(
        "{} as incident {}{rest}",
        accepted.message, accepted.incident
    );
    Ok(accepted)
}

/// The end of an answer, if the person cannot approve for all of these applications.
fn reservation<'a>(
    rights: &Rights,
    view: &View,
    changed: impl Iterator<Item = &'a ApplicationName>,
) -> String {
    match rights.beyond(view, changed).as_slice() {
        [] => String::new(),
        others => format!(
            ", but an operator of {} must approve it too",
            others.join(" and ")
        ),
    }
}

/// People quote the beginning of a hash; the state wants all of it.
fn whole_hash(incident: &Incident, quoted: String) -> String {
    let plan = incident
        .plan
        .as_ref()
        .filter(|plan| quoted.len() >= HASH_CHARS_MIN && plan.diff_hash.starts_with(&quoted));
    plan.map_or(quoted, |plan| plan.diff_hash.clone())
}

/// An older member would halt at these commands.
pub(super) fn require_on_call(member: &Member) -> Result<(), Refusal> {
    require(member, Feature::OnCall)
}

pub(super) fn require(member: &Member, feature: Feature) -> Result<(), Refusal> {
    let known = member.replica.check_format(feature.since());
    Ok(known.map_err(|error| Undecided {
        kind: UndecidedKind::NotProposed,
        reason: error.to_string(),
    })?)
}

pub(super) async fn veto(
    member: &Member,
    actor: String,
    request: wire::VetoRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    let incident = read::incident(&view, &request.incident)?;
    let plan = regraft_api::vetoable(incident);
    if plan.is_none() && !incident.is_open() {
        return Err(Refusal::invalid(
            format!(
                "{} ended before regraft planned a repair, so there is no repair to veto",
                incident.id
            ),
            "nothing was changed; to pause repairs, run `regraft suspend APPLICATION`",
        ));
    }
    let reason = reason(request.reason)?;
    if reason.is_empty() {
        return Err(Refusal::invalid(
            "a veto needs a reason, so that your team knows why regraft will not make this repair",
            "add --reason",
        ));
    }
    let fingerprint = plan.map(regraft_remedy::identity);
    let command = Command::Veto {
        incident: incident.id.clone(),
        fingerprint,
        reason,
    };
    let mut message = format!("{} is vetoed", incident.id);
    if incident.may_be_pushing() {
        message = format!("{message}. {}", regraft_api::late_push(incident));
    }
    propose(member, &actor, &command, message)
        .await
        .map_err(|refusal| refusal.about(&incident.id))
}

pub(super) async fn confirm_delete(
    member: &Member,
    actor: String,
    request: wire::ConfirmDeleteRequest,
) -> Result<wire::Accepted, Refusal> {
    let target = TargetKey {
        application: request.application.into(),
        cluster: request.cluster.into(),
    };
    let message = format!("confirmed the deletions in {target}");
    let command = Command::ConfirmDelete(Confirmation {
        target,
        token: request.token,
    });
    propose(member, &actor, &command, message).await
}

pub(super) async fn forget_cluster(
    member: &Member,
    actor: String,
    request: wire::ForgetClusterRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    let cluster = ClusterName::from(request.cluster);
    if !view.clusters.contains_key(&cluster) {
        return Err(Refusal::not_found(
            format!("regraft has never connected to a cluster named `{cluster}`"),
            "see `regraft get clusters`",
        ));
    }
    let message = format!(
        "regraft has forgotten {cluster}. It will accept the next cluster that it reaches under that name. It will not clean up removed applications in the old cluster"
    );
    propose(member, &actor, &Command::ForgetCluster { cluster }, message).await
}

pub(super) async fn take_over(
    member: &Member,
    actor: String,
    request: wire::TakeOverRequest,
) -> Result<wire::Accepted, Refusal> {
    let view = fresh(member).await?;
    let installation = request.installation;
    if view.installation.as_ref() == Some(&installation) {
        let message =
            format!("this installation already has the id `{installation}`; nothing was changed");
        return Ok(wire::Accepted {
            message,
            ..wire::Accepted::default()
        });
    }
    let targets = regraft_api::applications(&view);
    if !targets
        .iter()
        .any(|target| target.is_held_by(&installation))
    {
        return Err(Refusal::not_found(
            format!("no application is blocked by an installation with the id `{installation}`"),
            "run `regraft get applications`; a blocked application's message shows the id of the installation that blocks it",
        ));
    }
    require(member, Feature::TakeOver)?;
    let message =
        format!("this installation has taken over the id `{installation}` and its applications");
    propose(member, &actor, &Command::TakeOver { installation }, message).await
}

pub(super) async fn propose(
    member: &Member,
    actor: &str,
    command: &Command,
    message: String,
) -> Result<wire::Accepted, Refusal> {
    let (index, response) = member.people.propose(actor, command).await?;
    accepted(actor, index, response, message)
}

fn accepted(
    actor: &str,
    index: u64,
    response: Response,
    message: String,
) -> Result<wire::Accepted, Refusal> {
    if let Response::Rejected(rejection) = response {
        return Err(rejection.into());
    }
    tracing::info!(actor, "{message}");
    let (index, incident) = match response {
        // What targets answer: an entry that was proposed twice has a later index as well.
        Response::Requested { fence } => (fence.0, String::new()),
        Response::Opened { incident } => (index, incident.0),
        _ => (index, String::new()),
    };
    Ok(wire::Accepted {
        message,
        index,
        incident,
    })
}

/// The whole state: [`super::permit`] has checked the person's rights.
pub(super) async fn fresh(member: &Member) -> Result<View, Refusal> {
    read::barrier(member).await?;
    Ok(crate::serve::state::view(&member.replica)?)
}

/// A reason goes into the state, commits, pages and webhooks, so it is redacted once, before all of them.
pub(super) fn reason(text: String) -> Result<String, Refusal> {
    match text.len() <= REASON_BYTES_MAX {
        true => Ok(truncate(&redact_prose(text.trim()), REASON_BYTES_MAX)),
        false => Err(Refusal::invalid(
            format!("the reason is too long ({} bytes)", text.len()),
            format!("shorten it to {REASON_BYTES_MAX} bytes"),
        )),
    }
}

fn wire_subject(subject: Option<wire::Subject>) -> Result<Subject, Refusal> {
    use wire::subject::Subject as Wire;
    match subject.and_then(|subject| subject.subject) {
        Some(Wire::All(true)) => Ok(Subject::All),
        Some(Wire::Application(name)) => Ok(Subject::Application(name.into())),
        Some(Wire::Repository(name)) => Ok(Subject::Repository(name.into())),
        Some(Wire::All(false)) | None => Err(Refusal::invalid(
            "the request has no application",
            "specify an application, or --all",
        )),
    }
}

async fn known(member: &Member, view: &View, subject: Subject) -> Result<Subject, Refusal> {
    match &subject {
        Subject::Application(name) => drop(application(member, view, name.as_str()).await?),
        Subject::Repository(name) if !view.heads.contains_key(name) => {
            return Err(no_repository(view, name));
        }
        Subject::All | Subject::Repository(_) => {}
    }
    Ok(subject)
}

async fn application(member: &Member, view: &View, name: &str) -> Result<ApplicationName, Refusal> {
    let known = ApplicationName::from(name);
    match view.application(&known).is_some() || view.retiring.contains_key(&known) {
        true => Ok(known),
        false => Err(read::no_application(member, view, name).await),
    }
}

/// Why a sync or a rollback would do nothing.
pub(super) fn suspension(view: &View, name: &ApplicationName, effect: &str) -> Option<Refusal> {
    let suspended = regraft_api::suspended(view, view.application(name)?)?;
    let message = format!("{name} {effect}: {}", suspended.why);
    let action = format!("{}, then try again", suspended.lifted_by);
    Some(Refusal::suspended(message, action))
}

fn no_repository(view: &View, name: &RepositoryName) -> Refusal {
    let known = view.heads.keys().map(|name| name.as_str());
    let action = "see `regraft get repositories`";
    Refusal::unknown("repository", name.as_str(), known, action)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_typed_reason_is_redacted_before_it_is_stored() {
        let stored = super::reason(" it works with --password hunter2 ".to_owned()).ok();
        assert_eq!(
            stored.as_deref(),
            Some("it works with --password [redacted]")
        );
    }
}
