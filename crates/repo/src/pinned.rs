//! Single commits of repositories that regraft only reads.
//!
//! Expected flow: [`Remote::refs`] to choose a commit, [`Remote::download`] into a new folder, [`pinned_tree`] from then on.
//! Guarantees: a download stops at [`MAX_DOWNLOAD_BYTES`]; a request with credentials follows no redirect to another host.
//! Errors: [`Error::Remote`], [`Error::RevisionMissing`], [`Error::Folder`], [`Error::Corrupt`], [`Error::Unverified`].

use crate::address::Address;
use crate::config::Config;
use crate::connection::{Connection, NOTHING, Notes, said};
use crate::credentials::Credentials;
use crate::error::{Error, Failure, Operation};
use crate::signature::Verifier;
use crate::store::{self, Store};
use crate::tree::Tree;
use crate::view::View;
use crate::watch::{Abandoned, Beat, Wanted};
use git2::RemoteRedirect;
use regraft_model::{RepositoryName, Revision};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, LazyLock};

/// Bytes of one download: ten times a large repository of charts without its history.
const MAX_DOWNLOAD_BYTES: usize = 512 * 1024 * 1024;
/// Tags of one commit that are downloaded for their signatures.
const MAX_TAGS: usize = 16;

/// Commits by the full names of branches and tags, and by `HEAD`.
pub type Refs = BTreeMap<String, Revision>;

/// A repository to read from.
pub struct Remote(Arc<Connection>);

/// Counts the connections that hang. Remotes of one server share it, which bounds their threads.
#[derive(Clone, Debug, Default)]
pub struct Hanging(Abandoned);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    OneCommit,
    History,
}

impl Remote {
    /// Creates an empty clone in the folder of the configuration, whose branch does not matter.
    ///
    /// # Errors
    /// [`Error::Configuration`], [`Error::Folder`].
    pub fn open(config: Config, hanging: &Hanging) -> Result<Self, Error> {
        let address = config.check()?;
        Store::open(&config.folder)?;
        Ok(Self(Arc::new(Connection {
            config,
            address,
            abandoned: hanging.0.clone(),
            sent_chain: Arc::default(),
            quick_poll: Arc::default(),
            progress: Arc::default(),
        })))
    }

    /// Lists branches and tags. An annotated tag gives its commit.
    ///
    /// # Errors
    /// See the module.
    pub fn refs(&self) -> Result<Refs, Error> {
        self.fetch(vec![NOTHING.to_owned()], Depth::History)
    }

    /// Downloads a commit, without its history if the server allows that.
    ///
    /// # Errors
    /// See the module.
    pub fn download(&self, commit: &Revision) -> Result<(), Error> {
        let refs = self.refs()?;
        let named = refs.iter().rfind(|(_, it)| *it == commit);
        let wanted = named.map_or(&commit.0, |(name, _)| name);
        let mut refspecs = vec![format!("+{wanted}:refs/pinned")];
        let verifier = self.0.config.verifier.as_deref();
        if verifier.is_some() && wanted.starts_with("refs/tags/") {
            let tags = refs
                .iter()
                .filter(|(name, it)| name.starts_with("refs/tags/") && *it == commit);
            refspecs = tags
                .take(MAX_TAGS)
                .map(|(name, _)| format!("+{name}:{name}"))
                .collect();
        }
        let shallow = self.fetch(refspecs, Depth::OneCommit);
        match shallow {
            // Many servers give out no commit by its id.
            Err(_) if named.is_none() => {
                let all = ["heads", "tags"].map(|it| format!("+refs/{it}/*:refs/all/{it}/*"));
                self.fetch(all.to_vec(), Depth::History)?
            }
            outcome => outcome?,
        };
        pinned_tree(&self.0.config.folder, commit, verifier).map(drop)
    }

    fn fetch(&self, refspecs: Vec<String>, depth: Depth) -> Result<Refs, Error> {
        let connection = Arc::clone(&self.0);
        let fetched = self
            .0
            .run(move |beat| fetch(&connection, beat, &refspecs, depth));
        fetched.map_err(|source| Error::Remote {
            repository: self.0.config.name.clone(),
            operation: Operation::Fetch,
            source,
        })
    }
}

/// The files of a commit that [`Remote::download`] put into a folder. A verifier has to accept the commit or a tag of it.
///
/// # Errors
/// See the module.
pub fn pinned_tree(
    folder: &Path,
    commit: &Revision,
    verifier: Option<&dyn Verifier>,
) -> Result<Tree<'static>, Error> {
    static NAME: LazyLock<RepositoryName> = LazyLock::new(|| "source".into());
    let git = store::open_bare(folder).map_err(|error| Error::Corrupt {
        folder: folder.to_owned(),
        detail: said(&error),
    })?;
    let view = View {
        repository: &NAME,
        folder: Path::new("of a source"),
        git: git.into(),
        folders: Default::default(),
        _held: None,
    };
    if let Some(verifier) = verifier {
        view.verify_release(verifier, view.commit(commit)?.id())?;
    }
    let root = view.commit(commit)?.tree_id();
    Ok(Tree::new(view, root, None))
}

fn fetch(
    connection: &Connection,
    beat: &Beat,
    refspecs: &[String],
    depth: Depth,
) -> Result<Refs, Failure> {
    let (notes, is_too_large) = (Notes::default(), Cell::new(false));
    let local = |error| Failure::Local(said(&error));
    let git = store::open_bare(&connection.config.folder).map_err(local)?;
    let mut remote = git
        .remote_anonymous(connection.address.url())
        .map_err(local)?;
    let mut callbacks = connection.callbacks(beat, &notes);
    callbacks.transfer_progress(|progress| {
        is_too_large.set(progress.received_bytes() > MAX_DOWNLOAD_BYTES);
        beat.mark() == Wanted::Yes && !is_too_large.get()
    });
    let mut options = connection.fetch_options(callbacks);
    if connection.config.stays_on_host
        || !matches!(connection.config.credentials, Credentials::None)
    {
        options.follow_redirects(RemoteRedirect::None);
    }
    // libgit2 makes no shallow copy of a folder.
    if depth == Depth::OneCommit && !matches!(connection.address, Address::File { .. }) {
        options.depth(1);
    }
    let failed = |error| match is_too_large.get() {
        true => Failure::Local(format!("it exceeds {} MiB", MAX_DOWNLOAD_BYTES >> 20)),
        false => connection.failure(&error, &notes),
    };
    remote
        .fetch(refspecs, Some(&mut options), None)
        .map_err(failed)?;
    // The commit of an annotated tag follows the tag in the list, and replaces it here.
    let mut refs = Refs::new();
    for head in remote.list().map_err(failed)? {
        let name = head.name().trim_end_matches("^{}");
        refs.insert(name.to_owned(), Revision(head.oid().to_string()));
    }
    Ok(refs)
}
