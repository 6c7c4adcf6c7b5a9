//! One branch of text files, and the remote that has it.

use super::{REPOSITORY, World};
use regraft_engine::{Effect, Event};
use regraft_model::git::{
    CommitOutcome, CommitRequest, History, HistoryError, PLAN_TRAILER, Relation, Snapshot,
};
use regraft_model::plan::assemble;
use regraft_model::same_files::SameFiles;
use regraft_model::source::{BlobId, FileMode};
use regraft_model::{
    Application, ApplicationName, Revision, SourceFile, SourceTree, Timestamp, TreeId,
};
use regraft_remedy::{BotSearch, blob_id};
use std::collections::{BTreeMap, BTreeSet};

/// The files of the configuration and of the application `web`.
pub(crate) const FLEET: &str = ".regraft/fleet.yaml";
pub(crate) const WEB: &str = "apps/web/web.yaml";

pub(crate) const PERSON: &str = "Ada <ada@example.com>";

/// Texts by path.
pub(crate) type Files = BTreeMap<String, String>;

#[derive(Default)]
pub(crate) struct Git {
    pub(crate) answers: Answers,
    pub(crate) remote: Remote,
    /// Whether a person has committed to the branches of the proposals.
    pub(crate) has_edited_proposals: bool,
    /// Whether requests for a history get no answer.
    pub(crate) loses_histories: bool,
    /// Whether no revision descends from another any more.
    pub(crate) is_rewritten: bool,
    /// The commits that force pushes have removed. The member's clone is new, and has none of them.
    pub(crate) removed: BTreeSet<Revision>,
    /// The applications whose builds never end.
    pub(crate) unbuilt: BTreeSet<ApplicationName>,
    /// The tracked branch, oldest first.
    pub(crate) commits: Vec<Commit>,
    /// Every commit that the engine has asked for, repeats included.
    pub(crate) requests: Vec<CommitRequest>,
}

/// The effects that Git answers by itself.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Answers {
    #[default]
    Nothing,
    /// `History` and `Commit`.
    Repairs,
    /// Also `Fetch`, `Load` and `Read`.
    Everything,
}

/// What the remote does with a push to the tracked branch. It always takes a proposal.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Remote {
    /// The push neither lands nor gets an answer.
    #[default]
    Hangs,
    Accepts,
    Protected,
    /// The push lands, and its answer is lost.
    LosesAnswers,
    /// The push lands but times out, as does every fetch.
    TimesOut,
}

pub(crate) struct Commit {
    pub(crate) revision: Revision,
    pub(crate) files: Files,
    pub(crate) message: String,
    pub(crate) author: &'static str,
    pub(crate) committer: &'static str,
    /// Present for a merge commit.
    pub(crate) branch_author: Option<&'static str>,
    /// The id of the folder `apps/web`, if the test names it. Otherwise it follows from the files.
    pub(crate) tree_id: Option<TreeId>,
}

impl Git {
    /// Adds a commit that changes the files of the tip.
    pub(crate) fn commit(&mut self, message: &str, change: impl FnOnce(&mut Files)) -> &mut Commit {
        let number = self.commits.len() + self.removed.len();
        let tip = self.commits.last();
        let mut files = tip.map(|tip| tip.files.clone()).unwrap_or_default();
        change(&mut files);
        self.commits.push(Commit {
            revision: revision(number),
            files,
            message: message.to_owned(),
            author: PERSON,
            committer: PERSON,
            branch_author: None,
            tree_id: None,
        });
        self.commits.last_mut().unwrap()
    }

    /// Rewrites the history. Every commit gets another id, and `change` may drop or edit commits first.
    pub(crate) fn rewrite(&mut self, change: impl FnOnce(&mut Vec<Commit>)) {
        let old = self.commits.iter().map(|commit| commit.revision.clone());
        self.removed.extend(old);
        change(&mut self.commits);
        for (position, commit) in self.commits.iter_mut().enumerate() {
            commit.revision = revision(self.removed.len() + position);
        }
    }

    /// The start of a history: `from`, or the commit that has its files since a force push.
    fn start(&self, from: &Revision, files: Option<&SameFiles>, folder: &str) -> Revision {
        let Some(files) = files.filter(|_| self.removed.contains(from)) else {
            return from.clone();
        };
        let commits = self.commits.iter().rev();
        let states =
            commits.map(|commit| Ok::<_, ()>((commit.revision.clone(), commit.tree(folder).id)));
        files.find(states).unwrap().unwrap_or_else(|| from.clone())
    }

    pub(crate) fn tip(&self) -> &Commit {
        self.commits.last().unwrap()
    }

    /// The branch of each request.
    pub(crate) fn pushes(&self) -> Vec<&str> {
        let requests = self.requests.iter();
        requests.map(|request| request.push_to.as_str()).collect()
    }

    /// The requests for another branch than the tracked one.
    pub(crate) fn proposals(&self) -> Vec<CommitRequest> {
        let mut proposals = self.requests.clone();
        proposals.retain(|request| request.push_to != request.branch);
        proposals
    }

    /// The files of the request's parent, with its edits.
    pub(crate) fn edited(&self, request: &CommitRequest) -> Files {
        let parent = self.position(&request.parent).unwrap();
        let mut files = self.commits[parent].files.clone();
        self.edit(&mut files, request);
        files
    }

    /// Puts a request's edits on the tip, as a push or the merge of a proposal does.
    pub(crate) fn merge(&mut self, request: &CommitRequest, message: &str) -> Revision {
        let mut edited = self.tip().files.clone();
        self.edit(&mut edited, request);
        self.commit(message, |files| *files = edited)
            .revision
            .clone()
    }

    /// The commits that changed a folder. A revision that the branch lacks counts as too far back.
    pub(crate) fn history(
        &self,
        from: &Revision,
        to: &Revision,
        folder: &str,
        now: Timestamp,
    ) -> Result<History, HistoryError> {
        if self.is_rewritten || self.removed.contains(from) {
            return Err(HistoryError::Rewritten);
        }
        let span = self.position(from).zip(self.position(to));
        let (first, last) = span.ok_or(HistoryError::TooLong { limit: 1 })?;
        let commits = self.commits[first..=last].windows(2).filter_map(|pair| {
            let (parent, commit) = (&pair[0], &pair[1]);
            let tree = commit.tree(folder);
            let lines = commit.message.lines();
            let trailers =
                lines.filter(|line| line.starts_with("Regraft-") || line.starts_with("Co-"));
            let trailers = trailers.filter_map(|line| line.split_once(": "));
            (tree.id != parent.tree(folder).id).then(|| regraft_model::Commit {
                revision: commit.revision.clone(),
                parent: Some(parent.revision.clone()),
                author: commit.author.to_owned(),
                committer: commit.committer.to_owned(),
                branch_author: commit.branch_author.map(str::to_owned),
                committed_at: now,
                message: commit.message.clone(),
                trailers: trailers
                    .map(|(key, value)| (key.into(), value.into()))
                    .collect(),
                tree,
            })
        });
        Ok(History {
            from: from.clone(),
            to: to.clone(),
            base: self.commits[first].tree(folder),
            commits: commits.collect(),
            tip: self.commits[last].tree(folder),
        })
    }

    pub(crate) fn with_bot_files(
        &self,
        mut history: History,
        application: &Application,
    ) -> History {
        if let Some(search) = BotSearch::of(application, &history) {
            let files = self.commits[self.position(&history.to).unwrap()]
                .files
                .iter();
            let found = files.filter(|(path, text)| {
                BotSearch::reads(path) && search.keeps(path, text.as_bytes())
            });
            history.tip.bot_files = found
                .map(|(path, text)| (path.clone(), file(text)))
                .collect();
        }
        history
    }

    pub(super) fn answer(&mut self, effect: &Effect, now: Timestamp) -> Option<Event> {
        match effect {
            _ if self.answers == Answers::Nothing => None,
            Effect::History { .. } if self.loses_histories => None,
            Effect::History {
                incident,
                from,
                same_files,
                to,
                application,
                ..
            } => Some(Event::HistoryRead {
                incident: incident.clone(),
                from: from.clone(),
                to: to.clone(),
                outcome: self
                    .history(
                        &self.start(from, same_files.as_ref(), &application.path),
                        to,
                        &application.path,
                        now,
                    )
                    .map(|history| self.with_bot_files(history, application)),
            }),
            Effect::Commit {
                incident, request, ..
            } => Some(Event::Committed {
                push_to: request.push_to.clone(),
                incident: incident.clone(),
                key: request.key.clone(),
                outcome: self.push(request)?,
            }),
            _ if self.answers == Answers::Repairs => None,
            Effect::Fetch { known, .. } => Some(self.fetched(known.as_ref())),
            Effect::Load { revision, .. } => {
                let mut loaded = self.commits[self.position(revision)?].loaded();
                if let Event::Loaded {
                    outcome: Ok(snapshot),
                    ..
                } = &mut loaded
                {
                    snapshot.unbuilt.clone_from(&self.unbuilt);
                }
                Some(loaded)
            }
            Effect::Read {
                application,
                revision,
            } => {
                let tree = self.commits[self.position(revision)?].tree(&application.path);
                Some(source_read(application.name.as_str(), tree))
            }
            _ => None,
        }
    }

    pub(super) fn fetched(&self, known: Option<&Revision>) -> Event {
        let tip = &self.tip().revision;
        let relation = |known: &Revision| {
            if known == tip {
                Relation::Same
            } else if self.removed.contains(known) {
                Relation::Rewritten
            } else {
                Relation::Descends
            }
        };
        let outcome = match self.remote {
            Remote::TimesOut => Err("timed out".to_owned()),
            _ => Ok((tip.clone(), known.map(relation))),
        };
        let repository = REPOSITORY.into();
        Event::Fetched {
            repository,
            outcome,
        }
    }

    fn push(&mut self, request: &CommitRequest) -> Option<CommitOutcome> {
        self.requests.push(request.clone());
        let is_proposal = request.push_to != request.branch;
        if self.remote == Remote::Hangs && !is_proposal {
            return None;
        }
        let trailer = format!("{PLAN_TRAILER}: {}\n", request.key);
        let earlier = self
            .commits
            .iter()
            .find(|commit| commit.message.contains(&trailer));
        let tip = self.tip().revision.clone();
        let outcome = if let Some(earlier) = earlier {
            CommitOutcome::AlreadyThere(earlier.revision.clone())
        } else if request.parent != tip {
            CommitOutcome::Lost { tip }
        } else if is_proposal {
            CommitOutcome::Committed(Revision("f".repeat(40)))
        } else if self.has_edited_proposals && request.replaces.is_some() {
            let reason = "a person is editing the proposal".to_owned();
            CommitOutcome::Refused { reason }
        } else if self.remote == Remote::Protected {
            let reason = "protected branch".to_owned();
            CommitOutcome::Refused { reason }
        } else {
            CommitOutcome::Committed(self.merge(request, &request.message))
        };
        match self.remote {
            Remote::LosesAnswers => None,
            Remote::TimesOut => Some(CommitOutcome::Failed {
                reason: "timed out".to_owned(),
            }),
            _ => Some(outcome),
        }
    }

    fn edit(&self, files: &mut Files, request: &CommitRequest) {
        let blob = |id: &BlobId| {
            let texts = self.commits.iter().flat_map(|commit| commit.files.values());
            texts
                .map(String::as_bytes)
                .find(|text| blob_id(text) == *id)
        };
        for edit in &request.edits {
            let before = files.remove(&edit.path);
            assert_eq!(before.map(|text| blob_id(text.as_bytes())), edit.before);
            let Some(after) = &edit.after else { continue };
            // An edit without parts restores the blob of an earlier commit.
            let bytes = if edit.parts.is_empty() {
                blob(after).unwrap().to_vec()
            } else {
                assemble(&edit.parts, blob).unwrap()
            };
            files.insert(edit.path.clone(), String::from_utf8(bytes).unwrap());
        }
    }

    fn position(&self, revision: &Revision) -> Option<usize> {
        self.commits
            .iter()
            .rposition(|commit| commit.revision == *revision)
    }
}

impl Commit {
    pub(super) fn loaded(&self) -> Event {
        let folders = self
            .files
            .keys()
            .filter_map(|path| Some(path.rsplit_once('/')?.0));
        let folders = folders.filter(|folder| folder.starts_with("apps/"));
        let trees = folders.map(|folder| (folder.to_owned(), self.tree(folder).id));
        loaded(REPOSITORY, self.tree(".regraft"), trees.collect())
    }

    pub(super) fn tree(&self, folder: &str) -> SourceTree {
        let prefix = format!("{folder}/");
        let files = self
            .files
            .iter()
            .filter(|(path, _)| path.starts_with(&prefix));
        let files = Vec::from_iter(files.map(|(path, text)| (path.as_str(), text.as_str())));
        let mut tree = tree(&self.revision.0, "", &files);
        let named = self.tree_id.clone().filter(|_| folder == "apps/web");
        let blobs = tree.files.values().map(|file| file.blob.0.as_str());
        tree.id = named.unwrap_or_else(|| TreeId(blobs.collect()));
        tree
    }
}

impl World {
    /// A person commits, and a webhook announces it.
    pub(crate) fn commit(&mut self, change: impl FnOnce(&mut Files)) {
        self.git.commit("", change);
        self.send(Event::Pushed(REPOSITORY.into()));
    }

    /// A person reverts the newest commit.
    pub(crate) fn revert(&mut self) {
        let before = self.git.commits[self.git.commits.len() - 2].files.clone();
        self.commit(|files| *files = before);
    }

    /// A person merges a proposal.
    pub(crate) fn merge(&mut self, request: &CommitRequest) {
        self.git.merge(request, "");
        self.send(Event::Pushed(REPOSITORY.into()));
    }
}

/// The revision of the commit at this position, unless the test names another.
pub(crate) fn revision(position: usize) -> Revision {
    Revision(format!("{:08}{}", position + 1, "0".repeat(32)))
}

/// A folder with these paths and texts.
pub(crate) fn tree(revision: &str, id: &str, files: &[(&str, &str)]) -> SourceTree {
    let files = files
        .iter()
        .map(|&(path, text)| (path.to_owned(), file(text)));
    SourceTree {
        revision: revision.into(),
        id: TreeId(id.to_owned()),
        files: files.collect(),
        ..SourceTree::default()
    }
}

pub(crate) fn file(text: &str) -> SourceFile {
    SourceFile {
        blob: blob_id(text.as_bytes()),
        mode: FileMode::Regular,
        bytes: text.into(),
    }
}

pub(crate) fn source_read(application: &str, tree: SourceTree) -> Event {
    Event::SourceRead {
        application: application.into(),
        revision: tree.revision.clone(),
        outcome: Ok((tree.id.clone(), tree)),
    }
}

pub(super) fn loaded(
    repository: &str,
    config: SourceTree,
    trees: BTreeMap<String, TreeId>,
) -> Event {
    Event::Loaded {
        repository: repository.into(),
        revision: config.revision.clone(),
        outcome: Ok(Snapshot {
            revision: config.revision.clone(),
            config,
            trees,
            ..Snapshot::default()
        }),
    }
}
