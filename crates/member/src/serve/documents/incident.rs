//! Adds to an incident what only Git and the forge know.

use crate::serve::member::Member;
use crate::serve::memos;
use regraft_api::{IncidentDocument, PullRequestDocument};
use regraft_engine::pull_requests::pull_memo;
use regraft_model::id::{IncidentId, TargetKey};
use std::time::Duration;

/// Most suspects that are read; a story names the others by their ids.
const SUSPECTS_MAX: usize = 10;

/// Time for Git where the next request or refresh can add what is missing. A slow remote must not hold people up.
pub(in crate::serve) const GIT_BOUND: Duration = Duration::from_millis(700);
/// Time for Git before a message. It is sent once, so what Git gives later is lost.
pub(in crate::serve) const GIT_BOUND_ONCE: Duration = Duration::from_secs(3);

/// Reads the plan's diff, its suspects and its pull request. What Git does not give within `bound` stays empty.
pub(in crate::serve) async fn explained(
    member: &Member,
    mut document: IncidentDocument,
    bound: Duration,
) -> IncidentDocument {
    document.pull_request = pull_request(member, &document.incident.id);
    if let Ok(Err(error)) = tokio::time::timeout(bound, read(member, &mut document)).await {
        tracing::debug!(%error, incident = %document.incident.id, "the plan's commits cannot be shown");
    }
    document
}

/// The pull request of an incident's newest plan. Its URL comes from the forge, and becomes a link.
pub(in crate::serve) fn pull_request(
    member: &Member,
    id: &IncidentId,
) -> Option<PullRequestDocument> {
    let incident = member
        .replica
        .read(|read| regraft_state::view::incident(read, id));
    let plan = incident.ok()?.ok()??.plan?.id;
    let pull: PullRequestDocument = memos::get(member, &pull_memo(&plan)).ok()??.value;
    let url = url::Url::parse(&pull.url).ok()?;
    matches!(url.scheme(), "http" | "https").then_some(pull)
}

async fn read(member: &Member, document: &mut IncidentDocument) -> Result<(), String> {
    let incident = &document.incident;
    let Some(git) = member.git.get(&incident.repository) else {
        return Ok(());
    };
    if let Some(plan) = &incident.plan {
        let mut diff = git
            .diff_text(plan.parent.clone(), plan.commit_edits())
            .await?;
        for cluster in incident.targets.keys() {
            let target = TargetKey::new(&incident.application, cluster);
            diff = member.engine.secret_values(target).await?.redact(&diff);
        }
        document.diff = diff;
    }
    for suspect in incident.suspects().iter().take(SUSPECTS_MAX) {
        document
            .suspects
            .push(git.document(git.about(suspect.clone()).await?));
    }
    Ok(())
}
