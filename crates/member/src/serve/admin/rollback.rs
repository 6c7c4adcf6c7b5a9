//! `regraft rollback`: a preview first, and then an incident that commits exactly its diff.

use super::permit::{Subject, permit, within_rights};
use super::refusal::Refusal;
use super::{act, inspect, peers, read, replay};
use crate::serve::member::Member;
use crate::serve::releases::Commits;
use crate::serve::rights::Rights;
use futures::stream::{FuturesUnordered, StreamExt as _};
use regraft_api::{CommitDocument, HASH_CHARS_MIN, RollbackDocument};
use regraft_model::plan::{Answer, Plan};
use regraft_model::same_files::SameFiles;
use regraft_model::{Application, ApplicationName, Phase, Revision, TargetKey};
use regraft_remedy::Decided;
use regraft_state::command::{Command, RollbackRequest};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Time for another member to read the history and build it. The command line waits 30 s.
const PEER_BOUND: Duration = Duration::from_secs(25);
/// For this long, the same command is a repeat. Later it goes back further.
const REPEAT_WINDOW: regraft_model::Seconds = regraft_model::Seconds(3600);
/// Most commits that a preview describes.
const MAX_COMMITS: usize = 20;

/// A preview, with the request that would carry it out. Members send it to each other.
#[derive(Serialize, Deserialize)]
struct Prepared {
    preview: RollbackDocument,
    request: RollbackRequest,
    /// The source of `preview.rendered`. An older member sends none.
    #[serde(default)]
    plan: Option<Plan>,
}

/// The answer to a preview that the callee itself has to make.
pub(super) async fn for_member(
    member: &Member,
    request: &wire::RollbackRequest,
) -> Result<wire::Document, Refusal> {
    read::document(
        member,
        &prepare_here(member, &request.application.as_str().into(), &request.to).await?,
    )
}

pub(in crate::serve) async fn preview(
    member: &Member,
    rights: &Rights,
    request: &wire::RollbackRequest,
) -> Result<RollbackDocument, Refusal> {
    let view = read::fresh(member, rights, wire::Consistency::Linearizable.into()).await?;
    read::application(member, &view, &request.application).await?;
    // A preview builds on the worker that real rollbacks wait for.
    permit(member, rights, Subject::Application(&request.application))?;
    let mut preview = prepare(member, rights, &view, request).await?.preview;
    let whole = crate::serve::state::view(&member.replica)?;
    preview.awaits = rights.beyond(&whole, preview.also_changes.iter());
    if !preview.awaits.is_empty() {
        preview.warnings.push(preview.consequence());
    }
    let to = &preview.to.revision;
    let blames = |incident: &&regraft_model::Incident| {
        let mut plans = incident
            .plan
            .iter()
            .filter(|_| incident.application == preview.application);
        plans.any(|plan| plan.undoes().suspects.contains(to))
    };
    if let Some(incident) = view.incidents.values().find(blames) {
        preview.warnings.push(format!(
            "{} is suspected of causing incident {}, so this rollback may bring that failure back",
            to.short(),
            incident.id
        ));
    }
    Ok(preview)
}

pub(super) async fn confirm(
    member: &Member,
    rights: &Rights,
    asked: wire::RollbackRequest,
) -> Result<RollbackDocument, Refusal> {
    act::require_on_call(member)?;
    let view = act::fresh(member).await?;
    let Prepared {
        mut preview,
        request,
        ..
    } = prepare(member, rights, &view, &asked).await?;
    if asked.diff_hash.len() < HASH_CHARS_MIN || !preview.diff_hash.starts_with(&asked.diff_hash) {
        let message = "the rollback's diff differs from the one that you reviewed".to_owned();
        return Err(Refusal::not_possible(
            "DiffChanged",
            message,
            "run the rollback again, and review the new diff",
        ));
    }
    let command = Command::RequestRollback(RollbackRequest {
        reason: act::reason(asked.reason)?,
        diff_hash: Some(preview.diff_hash.clone()),
        ..request
    });
    let changed = preview.also_changes.iter().chain([&preview.application]);
    let command = within_rights(member, rights, &view, changed, command)?;
    preview.awaits = rights.beyond(&view, preview.also_changes.iter());
    let message = preview.consequence();
    let accepted = act::propose(member, &rights.actor, &command, message).await?;
    preview.incident = Some(accepted.incident.into());
    Ok(preview)
}

async fn prepare(
    member: &Member,
    rights: &Rights,
    view: &View,
    request: &wire::RollbackRequest,
) -> Result<Prepared, Refusal> {
    let application = read::application(member, view, &request.application).await?;
    if let Some(refusal) = act::suspension(view, &application.name, "cannot be rolled back") {
        return Err(refusal);
    }
    let mut prepared = ask_holders(member, view, application, request).await;
    if let Ok(Prepared { preview, plan, .. }) = &mut prepared
        && !rights.sees_all()
    {
        let mut own_view = view.clone();
        rights.restrict(&mut own_view);
        let visible = Rights::visible_applications(&own_view);
        preview.rendered = plan.as_mut().map_or_else(Vec::new, |plan| {
            regraft_remedy::hide_rendered_values(plan, |name| visible.contains(name));
            rendered(plan)
        });
        // The revision to go back to may be another team's commit.
        let own = match Commits::of(member, &application.name).await {
            Some(commits) => commits.own(&preview.to.revision).await,
            None => None,
        };
        let revision = preview.to.revision.clone();
        preview.to = own
            .filter(|own| own.revision == revision)
            .unwrap_or_else(|| CommitDocument::unknown(revision));
    }
    let undone = prepared
        .as_ref()
        .ok()
        .and_then(|prepared| prepared.preview.undoes.last());
    // Another command may have asked for it during the build.
    let now = crate::serve::state::view(&member.replica)?;
    for view in [view, &now] {
        refuse_repeat(view, rights, request, undone)?;
    }
    prepared
}

/// A repeated command must not go back twice: after the first commit, no revision or `HEAD~1` means another one.
/// `undone` is the newest commit that this request would undo.
fn refuse_repeat(
    view: &View,
    rights: &Rights,
    asked: &wire::RollbackRequest,
    undone: Option<&CommitDocument>,
) -> Result<(), Refusal> {
    let to = asked.to.trim().to_lowercase();
    let is_relative = to.is_empty() || to.starts_with("head");
    let refusal = view.incidents.values().find_map(|incident| {
        let (id, earlier) = (&incident.id, incident.request.as_ref()?);
        let head = &view.heads.get(&incident.repository)?.revision;
        let is_same = incident.application.as_str() == asked.application
            && incident.carries_out_request()
            && regraft_process::clock::now() < incident.opened_at.plus(REPEAT_WINDOW)
            && (is_relative || earlier.to.0.starts_with(&to));
        let stands = match &incident.committed {
            Some(commit) if commit == head => true,
            Some(commit) if undone.is_some_and(|undone| undone.revision == *commit) => true,
            Some(_) => incident.is_open() && is_relative,
            // Only a person who can approve for every team may replace a proposal.
            None if incident.phase == Phase::Proposed && !incident.is_approved() => !rights
                .beyond(view, incident.changed_applications())
                .is_empty(),
            None => incident.is_open(),
        };
        let state = incident
            .committed
            .as_ref()
            .map_or("in progress", |_| "committed");
        (is_same && stands).then(|| {
            Refusal::not_possible(
                "AlreadyRequested",
                format!("the rollback to {} is already {state}", earlier.to.short()),
                format!(
                    "see `regraft describe incident {id}`; to roll back further, choose an earlier release with --to"
                ),
            )
        })
    });
    refusal.map_or(Ok(()), Err)
}

/// Only a member that works on the application has its files. The first answer counts, so an absent member delays nothing.
async fn ask_holders(
    member: &Member,
    view: &View,
    application: &Application,
    request: &wire::RollbackRequest,
) -> Result<Prepared, Refusal> {
    let holders: BTreeSet<_> = application
        .clusters
        .iter()
        .filter_map(|cluster| inspect::holder(view, &TargetKey::new(&application.name, cluster)))
        .collect();
    if holders.contains(&member.config.member) {
        return prepare_here(member, &application.name, &request.to).await;
    }
    let ask = |holder| {
        let request = wire::RollbackRequest {
            reach: wire::Reach::Callee.into(),
            ..request.clone()
        };
        peers::forward::<Prepared, _>(member, holder, PEER_BOUND, |mut client| async move {
            client.rollback(request).await
        })
    };
    let mut answers = FuturesUnordered::from_iter(holders.into_iter().map(Some).map(ask));
    while let Some(answer) = answers.next().await {
        if answers.is_empty() || !answer.as_ref().is_err_and(Refusal::is_unseen) {
            return answer;
        }
    }
    ask(None).await
}

async fn prepare_here(
    member: &Member,
    name: &ApplicationName,
    to: &str,
) -> Result<Prepared, Refusal> {
    let cannot = |why: String| {
        let action = format!(
            "see `regraft describe application {name}`; choose another revision with --to, or revert the bad commit in Git yourself"
        );
        Refusal::not_possible(
            "CannotRollBack",
            format!("regraft cannot roll {name} back: {why}"),
            action,
        )
    };
    let named = Some(Revision(to.trim().to_lowercase())).filter(|to| !to.0.is_empty());
    let is_default = named.is_none();
    let (mut request, mut record) = member
        .engine
        .rollback(name.clone(), named)
        .await
        .map_err(cannot)?;
    let git = member.git.get(&request.repository);
    let git = git.ok_or_else(|| {
        cannot("this member has no access to the application's repository".to_owned())
    })?;
    let mut to = git
        .resolve(request.to.0.clone(), request.head.clone())
        .await;
    if to.is_err()
        && is_default
        && let Some(same) = replacement(member, &request).await
    {
        to = git.resolve(same.0, request.head.clone()).await;
    }
    let to = to.map_err(|why| {
        Refusal::not_found(
            why,
            format!(
                "specify a commit of the branch {}, as `git log` shows it",
                request.branch
            ),
        )
    })?;
    (request.to, record.from) = (to.revision.clone(), to.revision.clone());
    let decided = git
        .replay(Arc::new(record), replay::turn().await.map_err(cannot)?)
        .await;
    let plan = match decided.map_err(cannot)? {
        Decided::Plan(plan) => plan,
        Decided::Escalation { message, .. } | Decided::Other(message) => {
            return Err(cannot(message));
        }
    };
    let mut undoes = Vec::new();
    for suspect in plan.undoes().suspects.iter().take(MAX_COMMITS) {
        undoes.push(CommitDocument::from(
            git.about(suspect.clone()).await.map_err(cannot)?,
        ));
    }
    let preview = RollbackDocument {
        application: name.clone(),
        clusters: request.clusters.clone(),
        to: to.into(),
        undoes,
        diff: git
            .diff_text(plan.parent.clone(), plan.commit_edits())
            .await
            .map_err(cannot)?,
        rendered: rendered(&plan),
        warnings: warnings(&plan),
        diff_hash: plan.diff_hash.clone(),
        also_changes: plan.also_changes.iter().cloned().collect(),
        awaits: Vec::new(),
        incident: None,
    };
    Ok(Prepared {
        preview,
        request,
        plan: Some(*plan),
    })
}

fn rendered(plan: &Plan) -> Vec<String> {
    let lines = regraft_remedy::rendered_difference(plan);
    lines.map(str::to_owned).collect()
}

/// The commit with the files of the last healthy revision, if a force push has removed that one.
async fn replacement(member: &Member, request: &RollbackRequest) -> Option<Revision> {
    let commits = Commits::of(member, &request.application).await?;
    let inputs = {
        let view = crate::serve::state::view(&member.replica).ok()?;
        let statuses = view.statuses.values();
        let own = statuses.filter(|status| status.key.application == request.application);
        SameFiles::of(&request.to, own).inputs
    };
    let recorded = (request.to.clone(), inputs);
    let found = commits
        .git
        .on_branch(&commits.application, recorded, &request.head, &request.head);
    found.await.ok()?
}

fn warnings(plan: &Plan) -> Vec<String> {
    let doubts = plan
        .guards
        .iter()
        .filter(|result| result.answer == Answer::Propose);
    doubts
        .map(|result| result.message.clone())
        .chain(regraft_remedy::hooks_not_undone(plan))
        .collect()
}
