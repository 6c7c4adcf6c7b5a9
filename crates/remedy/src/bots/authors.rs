//! Tells the commits of bots from those of people.

use crate::edit::{inputs_are_back, is_undone};
use crate::history::objects_of;
use crate::message::PLAN_TRAILER;
use regraft_model::config::Policy;
use regraft_model::git::History;
use regraft_model::{Application, Commit, Plan, SourceTree};
use regraft_render::{digests_of, manifests};

/// Names and addresses of bots. Flux has no default author, and most installations use that of its guide.
const KNOWN: [&str; 13] = [
    "ci",
    "github-actions",
    "github actions",
    "gitlab ci",
    "fluxcdbot",
    "fluxcdbot@users.noreply.github.com",
    "argocd-image-updater",
    "renovate",
    "renovate bot",
    "renovate-bot",
    "bot@renovateapp.com",
    "renovate@whitesourcesoftware.com",
    "dependabot",
];
/// Words in the names of the bots that update versions.
const UPDATER_WORDS: [&str; 4] = ["renovate", "dependabot", "flux", "image-updater"];
/// `git merge --squash` lists the commits below this line, each with its author.
const SQUASHED: &str = "Squashed commit of the following:";
/// How the subject of a commit with rendered manifests begins.
const RENDERING_VERBS: [&str; 6] = [
    "render",
    "rendered",
    "hydrate",
    "hydrated",
    "generate",
    "generated",
];
/// Words in the names of pipelines.
const PIPELINE_WORDS: [&str; 7] = [
    "ci",
    "cd",
    "cicd",
    "robot",
    "pipeline",
    "actions",
    "automation",
];
/// GitHub is the committer of everything that an app writes or merges through its API.
const GITHUB: &str = "GitHub <noreply@github.com>";

/// Whether a bot made a commit by itself. A cherry-pick keeps the bot as its author, and a bot reverts only if a person asks.
pub(crate) fn is_by_bot(commit: &Commit, policy: &Policy) -> bool {
    let is_bot = |identity: &str| is_bot(identity, policy);
    let is_own_work =
        is_bot(&commit.author) && (is_bot(&commit.committer) || commit.committer == GITHUB);
    (is_own_work || rendered_from(commit).is_some())
        && co_authors(commit).all(is_bot)
        && !is_revert(commit)
}

/// The bot whose update a commit brings, whether it pushed that itself or a person merged, squashed or rebased its branch.
/// Either way the bot offers a reverted version again. Only [`is_by_bot`] decides whether a commit is a veto.
pub(super) fn bot_behind<'c>(commit: &'c Commit, policy: &Policy) -> Option<&'c str> {
    if is_by_bot(commit, policy) {
        return Some(&commit.author);
    }
    if is_revert(commit) {
        return None;
    }
    let is_squashed = commit.message.contains(SQUASHED);
    let lines = commit.message.lines().filter(|_| is_squashed);
    let squashed = lines.filter_map(|line| line.strip_prefix("Author: "));
    let authors = [commit.author.as_str()]
        .into_iter()
        .chain(commit.branch_author.as_deref());
    let mut authors = authors.chain(co_authors(commit)).chain(squashed);
    authors.find(|identity| updates_versions(identity, policy))
}

fn is_bot(identity: &str, policy: &Policy) -> bool {
    let (name, _) = name_and_mail(identity);
    name.ends_with("[bot]") || is_among(identity, KNOWN) || is_listed(identity, policy)
}

/// Other bots, such as formatters and assistants, help with a person's change, and offer no version again.
fn updates_versions(identity: &str, policy: &Policy) -> bool {
    let lower = identity.to_lowercase();
    let is_updater = UPDATER_WORDS.iter().any(|word| lower.contains(word));
    (is_updater && is_bot(identity, policy)) || is_listed(identity, policy)
}

fn is_listed(identity: &str, policy: &Policy) -> bool {
    is_among(identity, policy.bots.iter().map(String::as_str))
}

fn is_among<'b>(identity: &str, bots: impl IntoIterator<Item = &'b str>) -> bool {
    let (name, mail) = name_and_mail(identity);
    bots.into_iter().any(|bot| {
        !bot.is_empty() && (bot.eq_ignore_ascii_case(name) || bot.eq_ignore_ascii_case(mail))
    })
}

fn co_authors(commit: &Commit) -> impl Iterator<Item = &str> {
    let trailers = commit.trailers.iter();
    trailers
        .filter(|(key, _)| key.eq_ignore_ascii_case("Co-authored-by"))
        .map(|(_, identity)| identity.as_str())
}

/// Whether a commit says that it is a revert, or is one of regraft's.
fn is_revert(commit: &Commit) -> bool {
    commit.subject().to_lowercase().starts_with("revert")
        || commit.message.contains("This reverts commit")
        || commit.trailer(PLAN_TRAILER).is_some()
}

/// The commit of another branch from which a pipeline has rendered this one. A pipeline may keep its author.
pub(super) fn rendered_from(commit: &Commit) -> Option<&str> {
    // The verb may follow a prefix such as `chore(prod):`.
    let mut first_words = commit
        .subject()
        .splitn(2, [':', ']'])
        .filter_map(|part| words(part).next());
    let says_so = first_words.any(|word| {
        RENDERING_VERBS
            .iter()
            .any(|verb| word.eq_ignore_ascii_case(verb))
    });
    let is_rendered = if commit.committer == commit.author || commit.committer == GITHUB {
        says_so || is_pipeline(&commit.author)
    } else {
        says_so && is_pipeline(&commit.committer)
    };
    let is_id = |word: &&str| {
        let is_date = word.len() >= 8 && word.starts_with("20") && word.parse::<u64>().is_ok();
        !is_date
            && (7..=40).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    words(&commit.message).find(is_id).filter(|_| is_rendered)
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
}

fn is_pipeline(identity: &str) -> bool {
    words(name_and_mail(identity).0)
        .any(|word| PIPELINE_WORDS.contains(&word.to_lowercase().as_str()))
}

/// The parts of `Name <mail>`.
pub(super) fn name_and_mail(identity: &str) -> (&str, &str) {
    let (name, mail) = identity.rsplit_once('<').unwrap_or((identity, ""));
    (name.trim(), mail.trim_end_matches('>'))
}

/// The newest commit that undid a part of a rollback, if bots made all such commits. `history` starts at the rollback's commit.
#[must_use]
pub fn undone_by_bot<'h>(
    plan: &Plan,
    application: &Application,
    history: &'h History,
) -> Option<&'h Commit> {
    let undone_parts = |tree: &SourceTree| {
        let rendered = manifests(application, tree);
        let inputs = digests_of(&Vec::from_iter(objects_of(&rendered)));
        let files = plan.edits.iter().map(|edit| is_undone(edit, tree));
        Vec::from_iter(files.chain([inputs_are_back(plan, &inputs)]))
    };
    let (mut before, mut newest) = (undone_parts(&history.base), None);
    for commit in &history.commits {
        let after = undone_parts(&commit.tree);
        if before.iter().zip(&after).any(|(was, is)| *is && !was) {
            // A pipeline that renders the branch has also made the reverted commit.
            let is_same_pipeline = plan.action.bot_release().is_some_and(|release| {
                release.author == super::author_name(commit)
                    || [&commit.author, &commit.committer]
                        .into_iter()
                        .any(|identity| is_pipeline(identity))
            });
            let is_out_of_place = rendered_from(commit).is_some() && !is_same_pipeline;
            if is_out_of_place || !is_by_bot(commit, &application.policy) {
                return None;
            }
            newest = Some(commit);
        }
        before = after;
    }
    newest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pipelines_commit_has_a_source() {
        for (author, committer, message, is_rendered) in [
            ("builder", "builder", "chore(prod): render abc1234", true),
            (
                "deploy-ci",
                "deploy-ci",
                "Update manifests\n\nSource: abc1234",
                true,
            ),
            ("alice", "ci", "Rendered from abc1234", true),
            ("ci", "alice", "Render abc1234", false),
            (
                "alice",
                "alice",
                "Bring 1.5 back; abc1234 mends the renderer",
                false,
            ),
            ("alice", "alice", "Render the logo", false),
            ("alice", "alice", "renderer: undo abc1234", false),
            (
                "Image Robot",
                "Image Robot",
                "Update web to 20270102",
                false,
            ),
        ] {
            let commit = Commit {
                author: author.into(),
                committer: committer.into(),
                branch_author: None,
                message: message.into(),
                revision: "def5678".into(),
                parent: None,
                committed_at: regraft_model::Timestamp(0),
                trailers: Vec::new(),
                tree: regraft_model::SourceTree::default(),
            };
            assert_eq!(
                rendered_from(&commit),
                is_rendered.then_some("abc1234"),
                "{message}"
            );
            assert_eq!(
                is_by_bot(&commit, &Policy::default()),
                is_rendered,
                "{message}"
            );
        }
    }
}
