//! A tracked branch of one remote, with its local clone.

use crate::config::Config;
use crate::connection::{Connection, Download, Heads};
use crate::credentials::Credentials;
use crate::error::{Error, Operation};
use crate::handles::KeptOpen;
use crate::store::Store;
use crate::tree::Tree;
use crate::view::View;
use crate::watch::Abandoned;
use git2::Oid;
use regraft_model::git::{History, HistoryError, Relation, Snapshot};
use regraft_model::{BranchName, Commit, Edit, Revision, SourceTree, TreeId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A tracked branch of one remote. Reads (`&self`) may run side by side, also through copies of this; what changes the clone
/// takes `&mut self`, and only one copy may do that.
#[derive(Clone, Debug)]
pub struct Repository {
    pub(crate) connection: Arc<Connection>,
    pub(crate) store: Arc<Store>,
    /// Branches for proposals, as the remote listed them last.
    proposals: Heads,
}

/// What a fetch found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fetched {
    /// The branch still is where the caller knows it; nothing was downloaded.
    Unchanged,
    /// The branch is here, and its commits are local.
    Head {
        /// Its tip.
        revision: Revision,
    },
}

impl Repository {
    /// Opens the local clone, creating it if need be. Talks to nobody.
    ///
    /// # Errors
    /// [`Error::Configuration`], or [`Error::Folder`] when the folder cannot be made. A damaged clone is no error:
    /// the next fetch makes it anew.
    pub fn open(config: Config) -> Result<Self, Error> {
        let address = config.check()?;
        if config.sends_secrets_in_the_clear(&address) {
            tracing::warn!(repository = %config.name, "credentials are sent over http without TLS");
        }
        let store = Arc::new(Store::open(&config.folder)?);
        Ok(Self {
            connection: Arc::new(Connection {
                config,
                address,
                abandoned: Abandoned::default(),
                sent_chain: Arc::default(),
                quick_poll: Arc::default(),
                progress: Arc::default(),
            }),
            store,
            proposals: Heads::new(),
        })
    }

    /// The configuration it was opened with.
    pub fn config(&self) -> &Config {
        &self.connection.config
    }

    /// Makes a run of many reads faster, also through copies of this.
    pub fn keep_open(&self) -> KeptOpen {
        self.store.handles.keep_open()
    }

    /// Uses other credentials from now on: tokens are rotated.
    ///
    /// # Errors
    /// [`Error::Configuration`] when they do not fit the URL; the old ones stay.
    pub fn replace_credentials(&mut self, credentials: Credentials) -> Result<(), Error> {
        let mut config = self.connection.config.clone();
        config.credentials = credentials;
        let address = config.check()?;
        self.connection = Arc::new(Connection {
            config,
            address,
            abandoned: self.connection.abandoned.clone(),
            sent_chain: Arc::clone(&self.connection.sent_chain),
            quick_poll: Arc::clone(&self.connection.quick_poll),
            progress: Arc::clone(&self.connection.progress),
        });
        Ok(())
    }

    /// Asks where the branch is, and downloads its commits unless they are here already.
    ///
    /// # Errors
    /// [`Error::Remote`], [`Error::BranchMissing`], [`Error::Folder`], [`Error::Unverified`].
    pub fn fetch(&mut self, known: Option<&Revision>) -> Result<Fetched, Error> {
        let heads = self.sync(&[])?;
        let tip = self.tip(&heads)?;
        self.verify(&revision(&tip))?;
        Ok(match known == Some(&revision(&tip)) {
            true => Fetched::Unchanged,
            false => Fetched::Head {
                revision: revision(&tip),
            },
        })
    }

    /// The branch that the remote's `HEAD` names, or else `main` or `master` if it has one. Nothing is downloaded.
    ///
    /// # Errors
    /// [`Error::Remote`].
    pub fn default_branch(&self) -> Result<Option<BranchName>, Error> {
        let listed = self
            .connection
            .heads(self.store.folder(), &["main", "master"], Download::Nothing)
            .map_err(|failure| self.remote(Operation::List, failure))?;
        let usual = listed.wanted.into_keys().next();
        Ok(listed.default_branch.or(usual).map(BranchName::from))
    }

    /// The branches for proposals that the remote had when it was last asked, whoever made them, and where they were.
    pub fn proposals(&self) -> BTreeMap<BranchName, Revision> {
        let listed = self.proposals.iter();
        listed
            .map(|(name, tip)| (BranchName::from(name.as_str()), revision(tip)))
            .collect()
    }

    /// Makes sure that a revision's objects are local.
    ///
    /// # Errors
    /// As [`Repository::fetch`], and [`Error::RevisionMissing`] when the branch does not lead to it.
    pub fn ensure(&mut self, wanted: &Revision) -> Result<(), Error> {
        if self.has(wanted)? {
            return Ok(());
        }
        self.sync(&[])?;
        match self.has(wanted)? {
            true => Ok(()),
            false => Err(Error::RevisionMissing {
                repository: self.config().name.clone(),
                revision: wanted.clone(),
            }),
        }
    }

    /// Whether a revision is local. A clone that waits to be made anew has none.
    ///
    /// # Errors
    /// [`Error::Folder`].
    pub fn has(&self, wanted: &Revision) -> Result<bool, Error> {
        match self.with_view(|view| view.commit(wanted).map(drop)) {
            Ok(()) => Ok(true),
            Err(Error::RevisionMissing { .. } | Error::Corrupt { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// How a head relates to one seen before. A `from` that is not local was rewritten away: the branch is fetched
    /// with its whole history.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`] when `to` is not local, [`Error::Corrupt`].
    pub fn relation(&self, from: &Revision, to: &Revision) -> Result<Relation, Error> {
        self.with_view(|view| view.relation(from, to))
    }

    /// The configuration files and the ids of all folders. Submodules and names that are no UTF-8 are left out.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::TooLarge`], [`Error::Corrupt`].
    pub fn snapshot(&self, at: &Revision) -> Result<Snapshot, Error> {
        self.with_view(|view| view.snapshot(at, &self.config().default_config))
    }

    /// Whether a commit has a configuration of its own, so that the default one does not apply.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn has_configuration(&self, at: &Revision) -> Result<bool, Error> {
        self.with_view(|view| {
            let root = view.tree(view.commit(at)?.tree_id())?;
            Ok(crate::default_config::is_configured(&view.git, &root))
        })
    }

    /// The configuration files alone.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::TooLarge`], [`Error::Corrupt`].
    pub fn configuration(&self, at: &Revision) -> Result<SourceTree, Error> {
        self.with_view(|view| view.configuration(&view.commit(at)?, &self.config().default_config))
    }

    /// The files below a folder. The empty path and `.` are the root.
    ///
    /// # Errors
    /// [`Error::PathMissing`] (never an empty tree), [`Error::RevisionMissing`], [`Error::TooLarge`],
    /// [`Error::Corrupt`].
    pub fn read(&self, at: &Revision, path: &str) -> Result<(TreeId, SourceTree), Error> {
        self.with_view(|view| view.read(at, path))
    }

    /// A revision, to be read path by path. Drop it before the thread reads through this repository again: a new clone waits
    /// for the first read, and the second would wait for that clone.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn tree(&self, at: &Revision) -> Result<Tree<'_>, Error> {
        let view = self.view()?;
        let root = view.configured_root(&view.commit(at)?, &self.config().default_config)?;
        Ok(Tree::new(view, root, None))
    }

    /// The commits after `from` up to `to` that changed a folder, oldest first, with its files at each of them. What
    /// came in by a merge is represented by the merge.
    ///
    /// # Errors
    /// See [`HistoryError`].
    pub fn history(
        &self,
        from: &Revision,
        to: &Revision,
        path: &str,
        limit: usize,
    ) -> Result<History, HistoryError> {
        let view = self.view().map_err(Error::into_history)?;
        view.history(from, to, path, limit).inspect_err(|error| {
            if let HistoryError::Unreadable(_) = error {
                self.store.inspect_again();
            }
        })
    }

    /// All commits after `from` up to `to`, oldest first and without files, for whoever knows himself which of them count.
    ///
    /// # Errors
    /// See [`HistoryError`].
    pub fn line(&self, from: &Revision, to: &Revision) -> Result<Vec<Commit>, HistoryError> {
        let view = self.view().map_err(Error::into_history)?;
        view.line(from, to)
    }

    /// The newest commit after `from` up to `to` that changed one of these files or folders. It searches 100 commits.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn last_change(
        &self,
        from: &Revision,
        to: &Revision,
        paths: &[&str],
    ) -> Result<Option<Revision>, Error> {
        self.with_view(|view| view.last_change(from, to, paths))
    }

    /// The commit that gave these paths their content at a revision, by first parents; none if it is too far back.
    /// A merge commit gets the author of the change that it brought.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn newest_change(&self, at: &Revision, paths: &[&str]) -> Result<Option<Commit>, Error> {
        self.with_view(|view| view.newest_change(at, paths))
    }

    /// The author and the message of a commit, without its files.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn about(&self, revision: &Revision) -> Result<Commit, Error> {
        self.with_view(|view| view.about(revision))
    }

    /// The commit that a person names: `HEAD` or the start of an id, with any `~N` and `^N` after it. None unless there is
    /// exactly one, and the head has it in its history.
    ///
    /// # Errors
    /// [`Error::RevisionMissing`] when `head` is not local, [`Error::Corrupt`].
    pub fn resolve(&self, name: &str, head: &Revision) -> Result<Option<Commit>, Error> {
        self.with_view(|view| {
            let tip = view.commit(head)?.id();
            let (start, steps) = name.split_at(name.find(['~', '^']).unwrap_or(name.len()));
            let start = if start.eq_ignore_ascii_case("HEAD") {
                &head.0
            } else {
                start
            };
            let is_step = |sign: char| sign.is_ascii_digit() || matches!(sign, '~' | '^');
            let start = view.git.find_commit_by_prefix(start).ok();
            let found = start
                .filter(|_| steps.chars().all(is_step))
                .and_then(|start| {
                    view.git
                        .revparse_single(&format!("{}{steps}", start.id()))
                        .ok()
                })
                .map(|commit| commit.id())
                .filter(|id| *id == tip || view.git.graph_descendant_of(tip, *id).unwrap_or(false));
            found
                .map(|id| view.about(&Revision(id.to_string())))
                .transpose()
        })
    }

    /// The unified diff of edits on a parent, for people; bounded. Of a file that `hides` says yes to, before or after,
    /// it shows only that it changes, and its blobs.
    ///
    /// # Errors
    /// [`Error::Edit`] when an edit does not fit the parent, [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn diff_text(
        &self,
        parent: &Revision,
        edits: &[Edit],
        hides: impl Fn(&[u8]) -> bool,
    ) -> Result<String, Error> {
        self.with_view(|view| view.diff_text(parent, edits, &hides))
    }

    /// Fetches the tracked branch and others; a worn clone is made anew first.
    pub(crate) fn sync(&mut self, others: &[&str]) -> Result<Heads, Error> {
        let connection = Arc::clone(&self.connection);
        let tracked = connection.config.branch.as_str();
        let mut branches = vec![tracked];
        branches.extend(others.iter().filter(|name| **name != tracked));
        let fetch = |folder: &std::path::Path| {
            connection
                .heads(folder, &branches, Download::Branches)
                .map_err(|failure| self.remote(Operation::Fetch, failure))
        };
        if !self.store.is_worn() {
            let listed = fetch(self.store.folder())?;
            if self.complete(&listed.wanted) {
                self.proposals = listed.proposals;
                return Ok(listed.wanted);
            }
        }
        let fresh = self.store.fresh()?;
        let listed = fetch(&fresh)?;
        self.store.swap()?;
        tracing::info!(repository = %connection.config.name, "cloned the repository again");
        self.proposals = listed.proposals;
        Ok(listed.wanted)
    }

    /// The tracked branch's tip.
    pub(crate) fn tip(&self, heads: &Heads) -> Result<Oid, Error> {
        let branch = self.config().branch.as_str();
        heads
            .get(branch)
            .copied()
            .ok_or_else(|| Error::BranchMissing {
                repository: self.config().name.clone(),
                branch: branch.to_owned(),
            })
    }

    pub(crate) fn remote(&self, operation: Operation, source: crate::Failure) -> Error {
        if let crate::Failure::Local(_) = source {
            self.store.inspect_again();
        }
        Error::Remote {
            repository: self.config().name.clone(),
            operation,
            source,
        }
    }

    pub(crate) fn view(&self) -> Result<View<'_>, Error> {
        let held = self.store.hold();
        Ok(View {
            repository: &self.connection.config.name,
            folder: self.store.folder(),
            git: self.store.git()?,
            folders: Arc::clone(&self.store.folders),
            _held: Some(held),
        })
    }

    /// Reads through a handle that no other thread uses, and remembers damage.
    pub(crate) fn with_view<T>(
        &self,
        read: impl FnOnce(&View<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        read(&self.view()?).inspect_err(|error| {
            if let Error::Corrupt { .. } = error {
                self.store.mark_damaged();
            }
        })
    }

    /// Whether the tips that the remote has can be read here.
    fn complete(&self, heads: &Heads) -> bool {
        let sound = self.with_view(|view| {
            heads
                .values()
                .try_for_each(|tip| view.commit(&revision(tip)).map(drop))
        });
        if sound.is_err() {
            self.store.mark_damaged();
        }
        sound.is_ok()
    }
}

/// An object id as the other crates know it.
pub(crate) fn revision(id: &Oid) -> Revision {
    Revision(id.to_string())
}
