//! Commands that change something: each is one command in the replicated log, under the caller's name.

use super::deployer::{self, OwnCommand};
use super::names::{self, Resolve};
use super::status::failure_of_change;
use super::{Exit, Failure, complete, print, read};
use clap::{ArgGroup, Args};
use clap_complete::engine::ArgValueCandidates;
use regraft_api::HASH_CHARS_MIN;
use regraft_member::client::Client;
use regraft_model::finding::PendingDeletion;
use regraft_model::text::counted;
use regraft_wire::admin::v1 as wire;
use std::io::{BufRead as _, IsTerminal as _};
use std::time::Duration;

/// How long, and how often, `approve` looks for its result. A refused push and a merge take seconds each.
const APPROVAL_BOUND: Duration = Duration::from_secs(15);
const APPROVAL_POLL: Duration = Duration::from_millis(250);

#[derive(Args)]
#[command(group(ArgGroup::new("what").required(true)))]
pub(super) struct What {
    /// The application
    #[arg(group = "what", add = ArgValueCandidates::new(complete::applications))]
    pub(super) application: Option<String>,
    /// All applications
    #[arg(long, group = "what")]
    pub(super) all: bool,
}

#[derive(Args)]
pub(crate) struct SuspendArgs {
    #[command(flatten)]
    what: What,
    /// The reason, which your team sees in the status and the audit log
    #[arg(long, default_value = "")]
    reason: String,
}

#[derive(Args)]
pub(crate) struct ResumeArgs {
    #[command(flatten)]
    what: What,
    /// Resume repairs in this repository, after you have reviewed its rewritten history
    #[arg(long, group = "what", value_parser = names::parse::repository)]
    repository: Option<String>,
}

#[derive(Args)]
pub(crate) struct ApproveArgs {
    /// The incident
    #[arg(value_parser = super::names::parse::incident, add = ArgValueCandidates::new(complete::incidents))]
    incident: String,
    /// The hash of the diff that you reviewed, as `regraft describe incident` shows it
    #[arg(long, value_name = "HASH")]
    diff: String,
}

#[derive(Args)]
pub(crate) struct IncidentArgs {
    /// The incident
    #[arg(value_parser = super::names::parse::incident, add = ArgValueCandidates::new(complete::incidents))]
    incident: String,
}

#[derive(Args)]
pub(crate) struct RetryArgs {
    #[command(flatten)]
    incident: IncidentArgs,
    /// Also approve the diff with this hash, so that regraft commits it in any mode
    #[arg(long, value_name = "HASH")]
    diff: Option<String>,
}

#[derive(Args)]
pub(crate) struct VetoArgs {
    /// The incident
    #[arg(value_parser = super::names::parse::incident, add = ArgValueCandidates::new(complete::incidents))]
    incident: String,
    /// The reason, which your team sees in the status and the audit log
    #[arg(long)]
    reason: String,
}

#[derive(Args)]
pub(crate) struct ConfirmDeleteArgs {
    /// The application
    #[arg(add = ArgValueCandidates::new(complete::applications))]
    application: String,
    /// Only in this cluster
    #[arg(long, value_parser = names::parse::cluster)]
    cluster: Option<String>,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

#[derive(Args)]
pub(crate) struct ForgetClusterArgs {
    /// The cluster
    #[arg(value_parser = super::names::parse::cluster, add = ArgValueCandidates::new(complete::clusters))]
    cluster: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

impl Resolve for What {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        if let Some(name) = &mut self.application {
            *name = names::whole_application(client, name).await?;
        }
        Ok(())
    }
}

impl Resolve for SuspendArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.what.resolve(client).await
    }
}

impl Resolve for ResumeArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.what.resolve(client).await
    }
}

impl Resolve for ConfirmDeleteArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        let selection = names::application(client, &self.application).await?;
        if selection.workload.is_some() {
            return Err(Failure::new(
                Exit::Usage,
                "AmbiguousName",
                format!(
                    "`{}` is a service, but this command confirms all pending deletions of an application",
                    self.application
                ),
                format!(
                    "name the application: `regraft confirm-delete {}`",
                    selection.application
                ),
            ));
        }
        self.cluster = selection.cluster_or(self.cluster.as_deref())?;
        self.application = selection.application;
        Ok(())
    }
}

pub(super) async fn suspend(mut client: Client, args: &SuspendArgs) -> Result<(), Failure> {
    let request = wire::SuspendRequest {
        subject: Some(subject(&args.what, None)),
        reason: args.reason.clone(),
    };
    print_answer(client.suspend(request).await)
}

pub(super) async fn resume(mut client: Client, args: &ResumeArgs) -> Result<(), Failure> {
    let subject = subject(&args.what, args.repository.as_deref());
    print_answer(
        client
            .resume(wire::ResumeRequest {
                subject: Some(subject),
            })
            .await,
    )
}

pub(super) async fn approve(mut client: Client, args: &ApproveArgs) -> Result<(), Failure> {
    read::incident(&mut client, &args.incident).await?;
    if args.diff.len() < HASH_CHARS_MIN || !args.diff.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Failure::new(
            Exit::Usage,
            "BadHash",
            format!("`{}` is not a valid diff hash", args.diff),
            format!(
                "read `regraft describe incident {}`, and pass at least {HASH_CHARS_MIN} characters of the hash that it shows",
                args.incident
            ),
        ));
    }
    let request = wire::ApproveRequest {
        incident: args.incident.clone(),
        diff_hash: args.diff.to_lowercase(),
    };
    print_decision(client.approve(request).await, &args.incident)?;
    // The approval stands, even if its result cannot be read.
    let mut result = String::new();
    let _ = tokio::time::timeout(
        APPROVAL_BOUND,
        follow_approval(&mut client, &args.incident, &mut result),
    )
    .await;
    print(&result)
}

/// Keeps in `result` where an approved repair stands, until it is committed or waits for more than Git and the forge.
async fn follow_approval(client: &mut Client, id: &str, result: &mut String) {
    use regraft_model::StepReason::{ApprovalBlocked, Approved, Silenced, StormHold, Waiting};
    while let Ok(incident) = read::incident(client, id).await {
        *result = match (&incident.committed, &incident.outcome) {
            (Some(commit), _) => format!("Committed {} to {}.\n", commit.short(), incident.branch),
            (None, Some(end)) => format!("The incident ended as {}, without a commit.\n", end.kind),
            (None, None) => format!(
                "regraft is waiting for {}\n",
                regraft_api::waiting(&incident)
            ),
        };
        let is_held = [ApprovalBlocked, Silenced, StormHold, Waiting]
            .into_iter()
            .any(|reason| incident.step_in_force(reason, Approved).is_some());
        let awaits_team = !incident.awaited_applications().is_empty();
        if is_held || awaits_team || incident.committed.is_some() || !incident.is_open() {
            return;
        }
        regraft_process::clock::pause(APPROVAL_POLL).await;
    }
}

pub(super) async fn acknowledge(mut client: Client, args: &IncidentArgs) -> Result<(), Failure> {
    let incident = read::incident(&mut client, &args.incident).await?.id.0;
    let request = wire::AcknowledgeRequest { incident };
    print_decision(client.acknowledge(request).await, &args.incident)
}

pub(super) async fn retry(mut client: Client, args: &RetryArgs) -> Result<(), Failure> {
    let request = wire::RetryRequest {
        incident: read::incident(&mut client, &args.incident.incident)
            .await?
            .id
            .0,
        diff_hash: args.diff.clone().unwrap_or_default().to_lowercase(),
    };
    print_decision(client.retry(request).await, &args.incident.incident)
}

pub(super) async fn veto(mut client: Client, args: &VetoArgs) -> Result<(), Failure> {
    let incident = read::incident(&mut client, &args.incident).await?;
    let request = wire::VetoRequest {
        incident: incident.id.to_string(),
        reason: args.reason.clone(),
    };
    print_decision(client.veto(request).await, &args.incident)
}

pub(super) async fn forget_cluster(
    mut client: Client,
    args: &ForgetClusterArgs,
) -> Result<(), Failure> {
    let known = read::cluster(&mut client, &args.cluster).await?;
    let Some(uid) = &known.uid else {
        return Err(Failure::new(
            Exit::NotFound,
            "NotFound",
            format!(
                "regraft has never connected to {}, so there is nothing to forget",
                known.name
            ),
            "see `regraft get clusters`",
        ));
    };
    print(&format!(
        "regraft recognises {} by the UID of its kube-system namespace, {uid}.\nOnce regraft forgets the UID, it deploys to whichever cluster it reaches under that name. In that cluster, it also prunes objects that it applied earlier and that are missing from Git.\n",
        known.name
    ))?;
    if !args.yes && !agreed("Forget it?")? {
        return Err(not_confirmed());
    }
    let request = wire::ForgetClusterRequest {
        cluster: args.cluster.clone(),
    };
    print_answer(client.forget_cluster(request).await)
}

pub(super) async fn confirm_delete(
    mut client: Client,
    args: &ConfirmDeleteArgs,
) -> Result<(), Failure> {
    deployer::check(&mut client, &args.application, OwnCommand::ConfirmDelete).await?;
    let targets = read::targets(&mut client, &args.application).await?;
    if let Some(cluster) = &args.cluster {
        read::in_cluster(&args.application, cluster, &targets)?;
    }
    let waiting: Vec<(String, PendingDeletion)> = targets
        .into_iter()
        .filter(|target| {
            args.cluster
                .as_deref()
                .is_none_or(|cluster| target.cluster.as_str() == cluster)
        })
        .filter_map(|target| Some((target.cluster.to_string(), target.pending_deletion?)))
        .collect();
    if waiting.is_empty() {
        return Err(nothing_to_confirm(&args.application));
    }
    for (cluster, deletion) in &waiting {
        print(&format!(
            "{} in {cluster}: {} would be deleted\n",
            args.application,
            counted(deletion.objects.len(), "object")
        ))?;
        for object in &deletion.objects {
            print(&format!("  {object}\n"))?;
        }
    }
    if !args.yes && !agreed("Delete them?")? {
        return Err(not_confirmed());
    }
    for (cluster, deletion) in waiting {
        let request = wire::ConfirmDeleteRequest {
            application: args.application.clone(),
            cluster,
            token: deletion.token,
        };
        print_answer(client.confirm_delete(request).await)?;
    }
    Ok(())
}

fn nothing_to_confirm(application: &str) -> Failure {
    Failure::new(
        Exit::Refused,
        "NothingToConfirm",
        format!("{application} has no deletion to confirm"),
        format!("see `regraft get applications {application}`"),
    )
}

fn subject(what: &What, repository: Option<&str>) -> wire::Subject {
    use wire::subject::Subject;
    let subject = match (&what.application, repository) {
        (Some(application), _) => Subject::Application(application.clone()),
        (None, Some(repository)) => Subject::Repository(repository.to_owned()),
        (None, None) => Subject::All(what.all),
    };
    wire::Subject {
        subject: Some(subject),
    }
}

pub(super) type Answer = Result<tonic::Response<wire::Accepted>, tonic::Status>;

pub(super) fn print_answer(answer: Answer) -> Result<(), Failure> {
    accepted(answer, "audit").map(drop)
}

fn print_decision(answer: Answer, incident: &str) -> Result<(), Failure> {
    accepted(answer, &format!("describe incident {incident}")).map(drop)
}

/// Prints what was accepted. After a lost answer, `regraft {check}` shows the outcome.
pub(super) fn accepted(answer: Answer, check: &str) -> Result<wire::Accepted, Failure> {
    let accepted = answer
        .map_err(|status| failure_of_change(&status, check))?
        .into_inner();
    print(&format!("{}\n", accepted.message))?;
    Ok(accepted)
}

pub(super) fn not_confirmed() -> Failure {
    Failure::new(
        Exit::Refused,
        "NotConfirmed",
        "you did not confirm, so nothing was changed",
        "to continue, type `yes` at the prompt, or pass --yes",
    )
}

pub(super) fn agreed(question: &str) -> Result<bool, Failure> {
    answers_with(question, &["yes"])
}

/// The same for a step that deletes nothing, where `y` is enough.
pub(super) fn agreed_briefly(question: &str) -> Result<bool, Failure> {
    answers_with(question, &["yes", "y"])
}

fn answers_with(question: &str, words: &[&str]) -> Result<bool, Failure> {
    if !std::io::stdin().is_terminal() {
        print(&format!(
            "{question} Cannot ask, because standard input is not a terminal.\n"
        ))?;
        return Ok(false);
    }
    print(&format!("{question} [yes/no] "))?;
    let mut line = String::new();
    let read = std::io::stdin().lock().read_line(&mut line);
    Ok(read.is_ok()
        && words
            .iter()
            .any(|word| line.trim().eq_ignore_ascii_case(word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmation_in_advance_is_refused() {
        let failure = nothing_to_confirm("shop");
        assert_eq!(failure.exit, Exit::Refused);
        insta::assert_snapshot!(failure.to_string(), @"
        error: NothingToConfirm: shop has no deletion to confirm
          next: see `regraft get applications shop`
        ");
    }
}
