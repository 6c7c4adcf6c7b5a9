//! What lies beside the manifests and gives no objects: why, what to do about it, and what may be missing because of it.
//!
//! A manifest with a mistake is an error, and nothing is pruned while it stands. Everything else is a warning: it stops
//! nothing, but what it may have given before stays until it is known to have left.

use crate::files::Missed;
use crate::foreign::{advice, may_be_manifest, owner};
use crate::yaml::{MAX_FILE_BYTES, Node, Position, problem};
use regraft_model::inventory::{Doubt, Holds};
use regraft_model::source::is_manifest_name;
use regraft_model::{Location, ObjectKey, Problem, Severity};
use std::collections::BTreeSet;

/// An entry of the application's folder.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    /// Its path below the folder.
    pub(crate) below: &'a str,
    /// Where people find it: through a link, elsewhere.
    pub(crate) at: &'a str,
}

/// A document that is no manifest.
pub(crate) enum Foreign {
    Read(Node),
    /// It cannot be read, which is why.
    Broken(String),
}

/// What an entry that gives no objects means.
pub(crate) struct Aside {
    pub(crate) problem: Problem,
    /// None of an error: that leaves everything open.
    pub(crate) doubt: Option<Doubt>,
}

impl Place<'_> {
    fn location(self) -> Location {
        Position::default().of(self.at)
    }

    fn error(self, reason: &str, message: String, action: &str) -> Aside {
        Aside {
            problem: problem(self.location(), reason, message, action),
            doubt: None,
        }
    }

    fn warning(self, reason: &str, why: String, action: &str, holds: Holds) -> Aside {
        let doubt = Doubt {
            path: self.below.to_owned(),
            mark: self.below.to_owned(),
            why: why.clone(),
            holds,
        };
        Aside {
            problem: warning(self.location(), reason, why, action),
            doubt: Some(doubt),
        }
    }

    /// Something that is no file, or whose file cannot be reached. One that is called a manifest is meant as one.
    pub(crate) fn missed(self, missed: &Missed) -> Aside {
        let is_manifest = is_manifest_name(self.below);
        match missed {
            Missed::Link(lost) => {
                let why = format!("is a symbolic link that {lost}");
                let action = "correct the link, or commit the file itself";
                match is_manifest {
                    true => self.error("Link", why, action),
                    false => self.warning("Link", why, action, Holds::Anything),
                }
            }
            Missed::Submodule => self.warning(
                "Submodule",
                "is a submodule, which is not read".to_owned(),
                "commit its files, or move it; for manifests, `submodules: true` reads it",
                Holds::Anything,
            ),
            Missed::NameNotText => {
                let why = "has a name that is not UTF-8, and is not read".to_owned();
                match is_manifest {
                    true => self.error("NameNotText", why, "rename it"),
                    false => self.warning("NameNotText", why, "rename it", Holds::Anything),
                }
            }
            Missed::NotAFolder => self.error(
                "NotAFolder",
                "stands where a folder has to be".to_owned(),
                "put the folder back",
            ),
        }
    }

    /// A file of which only the beginning was read.
    pub(crate) fn too_large(self, size: usize, head: &[u8]) -> Aside {
        let why = format!("has {size} bytes, more than {MAX_FILE_BYTES}, and is not read");
        let head = String::from_utf8_lossy(head).replace('\0', "");
        // Of a very large file regraft reads nothing, so it cannot rule out a manifest.
        if head.is_empty() {
            let action = "split it, or list it in `exclude` if it is no manifest";
            self.error("FileTooLarge", why, action)
        } else if may_be_manifest(&head) {
            self.error("FileTooLarge", why, "split it")
        } else {
            let action = "move it out of the application's path";
            self.warning("FileTooLarge", why, action, Holds::Anything)
        }
    }

    /// What Git LFS left in the place of a file.
    pub(crate) fn lfs_pointer(self) -> Aside {
        self.warning(
            "LfsPointer",
            "is a pointer of Git LFS: its content is not in the repository, and is not read"
                .to_owned(),
            "commit the file itself (`git lfs untrack`), or move it out of the application's path",
            Holds::Anything,
        )
    }

    /// An empty file: somebody emptied it, or a program that wrote it failed.
    pub(crate) fn empty(self) -> Aside {
        let action = "put its content back, or delete it";
        self.warning("Empty", "is empty".to_owned(), action, Holds::Nothing)
    }

    /// A file with `count` documents that are no manifests, the first of which is `at` this place.
    pub(crate) fn foreign(self, count: usize, at: Position, first: &Foreign) -> Aside {
        let node = match first {
            Foreign::Read(node) => Some(node),
            Foreign::Broken(_) => None,
        };
        let owner = owner(self.at, node);
        let why = match (owner, first) {
            (Some(owner), _) => format!("is for {owner}, and is not applied"),
            (None, Foreign::Read(_)) => {
                "has neither `apiVersion` nor `kind`, and is not applied".to_owned()
            }
            (None, Foreign::Broken(why)) => {
                format!("{why}; it has neither `apiVersion` nor `kind`, and is not applied")
            }
        };
        let mut aside = self.warning("NoManifest", why, &advice(owner), Holds::Nothing);
        aside.problem.location = at.of(self.at);
        if let (Some(doubt), 2..) = (&mut aside.doubt, count) {
            doubt.mark = format!("{}#{count}", self.below);
        }
        aside
    }

    /// Objects in a file that the cluster makes by itself, the first of them here.
    pub(crate) fn made(self, first: &Location, maker: &str, objects: Vec<ObjectKey>) -> Aside {
        let named = objects.first().map(ToString::to_string);
        let named = named.unwrap_or_default();
        let (why, action) = match objects.len() {
            0 | 1 => (
                format!("has {named}, which {maker} makes by itself, and which is not applied"),
                "remove it from the file",
            ),
            count => (
                format!(
                    "has {named} and {} more that the cluster makes by itself, and which are not applied",
                    count - 1
                ),
                "remove them from the file",
            ),
        };
        let holds = Holds::These(objects.into_iter().collect());
        let mut aside = self.warning("MadeByCluster", why, action, holds);
        aside.problem.location = first.clone();
        aside
    }

    /// A file or folder whose name begins with a dot, and the objects that it would give.
    pub(crate) fn hidden(self, objects: BTreeSet<ObjectKey>) -> Aside {
        let owner = owner(self.at, None);
        let why = match owner {
            Some(owner) => format!("is for {owner}, and is left alone"),
            None => "is left alone, because its name begins with a dot".to_owned(),
        };
        let action = match objects.is_empty() {
            true => "leave it there",
            false => "rename it if it is to be applied, or move it out of the application's path",
        };
        self.warning("Hidden", why, action, Holds::These(objects))
    }
}

fn warning(location: Location, reason: &str, message: String, action: &str) -> Problem {
    Problem {
        severity: Severity::Warning,
        ..problem(location, reason, message, action)
    }
}
