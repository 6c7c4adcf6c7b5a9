//! Files and documents that give no objects: the problem, the next action, and the objects that they may hide.
//!
//! An invalid manifest is an error, and blocks all pruning. Everything else is a warning: it only keeps the objects that the
//! file may have given before, until they are known to be removed.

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
    /// Its real path, after links.
    pub(crate) at: &'a str,
}

/// A document that is no manifest.
pub(crate) enum Foreign {
    Read(Node),
    /// It cannot be parsed. Holds the reason.
    Broken(String),
}

/// The result of an entry that gives no objects.
pub(crate) struct Skipped {
    pub(crate) problem: Problem,
    /// None for an error, which blocks all pruning.
    pub(crate) doubt: Option<Doubt>,
}

impl Place<'_> {
    fn location(self) -> Location {
        Position::default().of(self.at)
    }

    fn error(self, reason: &str, message: String, action: &str) -> Skipped {
        Skipped {
            problem: problem(self.location(), reason, message, action),
            doubt: None,
        }
    }

    fn warning(self, reason: &str, why: String, action: &str, holds: Holds) -> Skipped {
        let doubt = Doubt {
            path: self.below.to_owned(),
            mark: self.below.to_owned(),
            why: why.clone(),
            holds,
        };
        Skipped {
            problem: warning(self.location(), reason, why, action),
            doubt: Some(doubt),
        }
    }

    /// An entry that is no readable file. It is an error if it has a manifest's name.
    pub(crate) fn missed(self, missed: &Missed) -> Skipped {
        let is_manifest = is_manifest_name(self.below);
        match missed {
            Missed::Link(lost) => {
                let why = format!("is a symbolic link that {lost}");
                let action = "correct the link, or commit the file itself";
                if is_manifest {
                    self.error("Link", why, action)
                } else {
                    self.warning("Link", why, action, Holds::Anything)
                }
            }
            Missed::Submodule => self.warning(
                "Submodule",
                "is a submodule, which regraft does not read".to_owned(),
                "commit its files, or move it; if it contains manifests, set `submodules: true`",
                Holds::Anything,
            ),
            Missed::NameNotText => {
                let why = "has a name that is not UTF-8, and is not read".to_owned();
                if is_manifest {
                    self.error("NameNotText", why, "rename it")
                } else {
                    self.warning("NameNotText", why, "rename it", Holds::Anything)
                }
            }
            Missed::NotAFolder => self.error(
                "NotAFolder",
                "must be a folder, but is not".to_owned(),
                "restore the folder",
            ),
        }
    }

    /// A file of which only the beginning was read.
    pub(crate) fn too_large(self, size: usize, head: &[u8]) -> Skipped {
        let why = format!("has {size} bytes, more than {MAX_FILE_BYTES}, and is not read");
        let head = String::from_utf8_lossy(head).replace('\0', "");
        // Of a very large file regraft reads nothing, so it cannot rule out a manifest.
        if head.is_empty() {
            let action = "split it, or list it in `exclude` if it is not a manifest";
            self.error("FileTooLarge", why, action)
        } else if may_be_manifest(&head) {
            self.error("FileTooLarge", why, "split it")
        } else {
            let action = "move it out of the application's path";
            self.warning("FileTooLarge", why, action, Holds::Anything)
        }
    }

    /// A Git LFS pointer instead of a file.
    pub(crate) fn lfs_pointer(self) -> Skipped {
        self.warning(
            "LfsPointer",
            "is a Git LFS pointer, and regraft does not download LFS content".to_owned(),
            "commit the file itself (`git lfs untrack`), or move it out of the application's path",
            Holds::Anything,
        )
    }

    /// An empty file: somebody emptied it, or a program that wrote it failed.
    pub(crate) fn empty(self) -> Skipped {
        let action = "restore its content, or delete it";
        self.warning("Empty", "is empty".to_owned(), action, Holds::Nothing)
    }

    /// A file with `count` documents that are no manifests, the first of which is `at` this place.
    pub(crate) fn foreign(self, count: usize, at: Position, first: &Foreign) -> Skipped {
        let node = match first {
            Foreign::Read(node) => Some(node),
            Foreign::Broken(_) => None,
        };
        let owner = owner(self.at, node);
        let why = match (owner, first) {
            (Some(owner), _) => format!("is for {owner}, and is not applied"),
            (None, Foreign::Read(_)) => {
                "has neither `apiVersion` nor `kind`, so regraft skips it".to_owned()
            }
            (None, Foreign::Broken(why)) => {
                format!(
                    "cannot be read ({why}), and has neither `apiVersion` nor `kind`, so regraft skips it"
                )
            }
        };
        let mut skipped = self.warning("NoManifest", why, &advice(owner), Holds::Nothing);
        skipped.problem.location = at.of(self.at);
        if let (Some(doubt), 2..) = (&mut skipped.doubt, count) {
            doubt.mark = format!("{}#{count}", self.below);
        }
        skipped
    }

    /// A file with objects that the cluster generates. `first` is the location of the first.
    pub(crate) fn generated(
        self,
        first: &Location,
        maker: &str,
        objects: Vec<ObjectKey>,
    ) -> Skipped {
        let named = objects.first().map(ToString::to_string);
        let named = named.unwrap_or_default();
        let (why, action) = match objects.len() {
            0 | 1 => (
                format!("regraft skips {named}, because {maker} creates it"),
                "remove it from the file",
            ),
            count => (
                format!(
                    "regraft skips {named} and {} more, because the cluster creates them",
                    count - 1
                ),
                "remove them from the file",
            ),
        };
        let holds = Holds::These(objects.into_iter().collect());
        let mut skipped = self.warning("MadeByCluster", why, action, holds);
        skipped.problem.location = first.clone();
        skipped
    }

    /// A file or folder whose name begins with a dot, and the objects that it would give.
    pub(crate) fn hidden(self, objects: BTreeSet<ObjectKey>) -> Skipped {
        let owner = owner(self.at, None);
        let why = match owner {
            Some(owner) => format!("is for {owner}, so regraft ignores it"),
            None => "is ignored, because its name begins with a dot".to_owned(),
        };
        let action = if objects.is_empty() {
            "no action is needed"
        } else {
            "rename it if regraft should apply it, or move it out of the application's path"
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
