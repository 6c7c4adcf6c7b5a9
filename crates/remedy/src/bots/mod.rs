//! Releases that bots push, and push again after a revert.
//!
//! ```text
//! suspects ── authors ── versions ── rules: the bot's own format ── skip: edits, or advice ──> BotRelease
//! ```
//!
//! Guarantees: a commit in doubt is a person's (I9). regraft reverts one release at most twice. A configuration that it cannot
//! edit never holds the revert up.

mod authors;
pub(crate) mod check;
mod files;
mod rules;
mod skip;
mod versions;

pub(crate) use authors::is_by_bot;
pub use authors::undone_by_bot;
pub use files::BotSearch;
pub use versions::named_versions;
pub(crate) use versions::undone as undone_versions;

use crate::case::Case;
use crate::edit::fingerprint;
use crate::history::digests;
use crate::message::{in_words, quote};
use crate::revert::Revert;
use regraft_model::impact::ObjectChange;
use regraft_model::plan::{Action, BotRelease};
use regraft_model::{Commit, Edit, Incident, Outcome, Plan};
use std::collections::BTreeSet;

/// The reason of the page after a second revert that has worked.
pub const BOT_REPEATS: &str = "BotRepeats";

/// The reason with which an incident ends when a bot undoes its rollback.
pub const UNDONE_BY_BOT: &str = "UndoneByBot";

/// The release that a revert undoes, if all of its suspects come from bots.
pub(crate) fn release(case: &Case<'_>, revert: &Revert<'_>) -> Option<Box<BotRelease>> {
    let (policy, suspects) = (&case.application.policy, &revert.suspects);
    let bots = suspects
        .iter()
        .map(|commit| authors::bot_behind(commit, policy));
    let bots = bots
        .collect::<Option<Vec<&str>>>()
        .filter(|_| case.knows_bots)?;
    let (author, _) = authors::name_and_mail(bots.last()?);
    let failed = versions::reverted(case, revert);
    let is_merged = !suspects.iter().all(|commit| is_by_bot(commit, policy));
    // Without a version, the fault may be in a person's part of the branch.
    if is_merged && failed.is_empty() {
        return None;
    }
    let versions = failed.iter().map(ToString::to_string).collect();
    let earlier = earlier_reverts(case, revert, &versions);
    let (edits, mut advice) = skip::edits_and_advice(case, revert, author, &failed);
    if let Some(source) =
        authors::rendered_from(revert.suspects.first()?).filter(|_| edits.is_empty())
    {
        // A later run names a later commit, and the first one has the fault.
        let first = earlier
            .iter()
            .find_map(|(_, plan)| plan.action.bot_release()?.advice.clone());
        let own = format!(
            "revert the source commit {source:.8}, from which a pipeline renders this branch"
        );
        advice = first.or(Some(own));
    }
    // A person who merges a reverted version again wants it.
    let repeated = earlier.first().filter(|_| !is_merged);
    Some(Box::new(BotRelease {
        author: quote(author),
        versions,
        edits,
        advice,
        repeats: repeated.map(|(incident, _)| incident.id.clone()),
    }))
}

/// The other incidents that have reverted the same release, or may have, or were forbidden to.
pub(crate) fn earlier_reverts<'a>(
    case: &Case<'a>,
    revert: &Revert<'_>,
    versions: &BTreeSet<String>,
) -> Vec<(&'a Incident, &'a Plan)> {
    let (name, failing) = (&case.application.name, digests(&revert.suspect_inputs));
    let is_same = |plan: &Plan| {
        let Action::Rollback(rollback) = &plan.action else {
            return false;
        };
        // People may have changed the workload between two pushes of one version.
        let has_versions =
            |bot: &BotRelease| !bot.versions.is_empty() && bot.versions.is_subset(versions);
        (plan.application == *name || rollback.also_restores.contains_key(name))
            && ((!failing.is_empty() && rollback.suspect_inputs == failing)
                || plan.edits == revert.edits
                || rollback.bot.as_deref().is_some_and(has_versions))
    };
    let others = case.incidents.iter().copied();
    others
        .filter(|other| other.id != case.incident.id && other.branch == case.incident.branch)
        .filter_map(|other| Some((other, other.plan.as_ref()?)))
        .filter(|(other, plan)| {
            is_same(plan)
                && (other.committed.is_some()
                    || other.had_lock()
                    || case.vetoes.contains(&fingerprint(&plan.edits)))
        })
        .collect()
}

/// Lets the bot have the versions of a rollback that did not help. `restored` are the other edits of the take-back.
pub(crate) fn allowed_again(
    case: &Case<'_>,
    rollback: &Plan,
    restored: &[Edit],
) -> Option<Box<BotRelease>> {
    let release = rollback.action.bot_release()?;
    let is_left = |edit: &&Edit| {
        let file = case.history.tip.bot_files.get(&edit.path);
        file.map(|file| &file.blob) == edit.after.as_ref()
            && restored.iter().all(|other| other.path != edit.path)
    };
    let reversed = release.edits.iter().filter(is_left).map(|edit| Edit {
        before: edit.after.clone(),
        after: edit.before.clone(),
        parts: Vec::new(),
        ..edit.clone()
    });
    Some(Box::new(BotRelease {
        edits: reversed.collect(),
        advice: None,
        repeats: None,
        ..release.clone()
    }))
}

/// Whether a change is the push with which a bot ended an incident.
pub(crate) fn is_pushed_again(incident: &Incident, change: &ObjectChange) -> bool {
    incident.ended_for(UNDONE_BY_BOT)
        && incident.repairs().any(|repair| {
            let restored = repair
                .plan
                .undoes()
                .restored_inputs
                .get(&change.object.to_string());
            repair.at <= change.at
                && restored.is_some_and(|digest| digest.starts_with(&change.before))
        })
}

/// The page that follows a verified plan, if nothing keeps a bot from undoing it for good.
#[must_use]
pub fn bot_page(plan: &Plan) -> Option<String> {
    let release = plan.action.bot_release()?;
    let advice = release.repeats.as_ref().and(release.advice.as_ref())?;
    let text = format!(
        "{} pushed {} again, and regraft reverted it a second and last time; {advice}",
        release.author,
        named(release)
    );
    Some(Outcome::message_with_reason(BOT_REPEATS, &text))
}

/// The name of a commit's author, for a sentence.
pub(crate) fn author_name(commit: &Commit) -> String {
    quote(authors::name_and_mail(&commit.author).0)
}

/// The versions of a release, for a sentence.
pub(crate) fn named(release: &BotRelease) -> String {
    if release.versions.is_empty() {
        return "this change".to_owned();
    }
    in_words(&Vec::from_iter(&release.versions))
}
