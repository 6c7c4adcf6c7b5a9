//! Overlays of one shared base, and a stand-in for the tool that builds them.

use super::source::{entries, mode};
use super::store::{Author, Store, StoredCommit, Tree, hash};
use crate::content::{Content, Flavour, Image};
use regraft_model::git::{History, HistoryError};
use regraft_model::source::Built;
use regraft_model::{
    Application, Location, Object, Problem, Revision, Severity, SourceFile, SourceTree, TreeId,
};
use regraft_remedy::{Reads, Revisions, Trial, TrialRequest, built_history, try_out};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The workload that every overlay runs in its own namespace.
pub(crate) const BASE: &str = "base/common.yaml";

impl Store {
    /// Whether the overlay in a folder pins the base's image; none if the folder is no overlay.
    pub(crate) fn pins(&self, files: &Tree, folder: &str) -> Option<bool> {
        match self.content(files.get(&format!("{folder}/kustomization.yaml"))?)? {
            Content::Overlay { pins } => Some(*pins),
            _ => None,
        }
    }

    /// The object that a folder gets from the base.
    pub(crate) fn inherited(&self, files: &Tree, folder: &str) -> Option<Value> {
        let pins = self.pins(files, folder)?;
        let Content::Deployment(mut workload) = self.content(files.get(BASE)?)?.clone() else {
            return None;
        };
        folder
            .rsplit('/')
            .next()?
            .clone_into(&mut workload.namespace);
        if pins {
            workload.image = Image {
                version: 1,
                flavour: Flavour::Good,
            };
        }
        Content::Deployment(workload).object()
    }

    /// The id of an overlay's inputs.
    pub(super) fn built_id(&self, commit: &StoredCommit, folder: &str) -> Option<TreeId> {
        self.pins(&commit.files, folder)?;
        let (own, base) = (commit.trees.get(folder)?, commit.files.get(BASE)?);
        Some(TreeId(hash(&[own.0.as_bytes(), base.0.as_bytes()])))
    }

    /// Builds a folder's files if it is an overlay.
    pub(super) fn build(&self, commit: &StoredCommit, folder: &str, tree: &mut SourceTree) {
        let Some(id) = self.built_id(commit, folder) else {
            return;
        };
        let at = |file: &str| Location {
            file: file.to_owned(),
            line: 1,
            column: 1,
        };
        let mut built = Built::default();
        built.objects.extend(
            self.inherited(&commit.files, folder)
                .map(|it| (Object(it), at(BASE))),
        );
        for (path, blob) in entries(&commit.files, folder) {
            match self.content(blob) {
                Some(Content::Unreadable { .. }) => built.problems.push(Problem {
                    location: at(path),
                    severity: Severity::Error,
                    reason: "Syntax".to_owned(),
                    message: "is no YAML".to_owned(),
                    action: "correct it".to_owned(),
                }),
                content => built.objects.extend(
                    content
                        .and_then(Content::object)
                        .map(|it| (Object(it), at(path))),
                ),
            }
        }
        if !built.problems.is_empty() {
            built.objects.clear();
        }
        tree.beyond.files.extend(self.listed_file(commit, BASE));
        (tree.id, tree.built) = (id, Some(Arc::new(built)));
    }

    /// The history of an application, built or plain.
    pub(crate) fn history_of(
        &self,
        from: &Revision,
        to: &Revision,
        of: &Application,
    ) -> Result<History, HistoryError> {
        let tip = self.get(to).and_then(|it| self.built_id(it, &of.path));
        if tip.is_none() || !self.descends(to, from) {
            return self.history(from, to, &of.path);
        }
        let line = self.line(to).take_while(|it| it.revision != *from);
        let mut line: Vec<_> = line.map(|it| self.told(it, &of.path)).collect();
        line.reverse();
        built_history(self, of, from, line, super::store::MAX_HISTORY_COMMITS)
    }

    /// Builds edits in a commit that is on no branch.
    pub(crate) fn trial(&mut self, request: &TrialRequest) -> Result<Box<Trial>, String> {
        self.receive(&request.edits)?;
        let files = self.edited(&request.parent, &request.edits)?;
        let edited = self.commit(
            Some(request.parent.clone()),
            files,
            Author::Regraft,
            "Trial".to_owned(),
            0,
        );
        try_out(self, request, &edited).map(Box::new)
    }

    fn listed_file(&self, commit: &StoredCommit, path: &str) -> Option<(String, SourceFile)> {
        let blob = commit.files.get(path)?.clone();
        let mode = mode(self.content(&blob)?);
        Some((
            path.to_owned(),
            SourceFile {
                blob,
                mode,
                bytes: Vec::new(),
            },
        ))
    }

    fn known(&self, at: &Revision) -> Result<&StoredCommit, String> {
        self.get(at)
            .ok_or_else(|| format!("no commit {}", at.short()))
    }
}

impl Revisions for Store {
    fn configuration(&self, at: &Revision) -> Result<SourceTree, String> {
        Ok(self.source(self.known(at)?, ".regraft"))
    }

    fn inputs(&self, at: &Revision, of: &Application) -> Result<Reads, String> {
        let tree = self.source(self.known(at)?, &of.path);
        let mut problems = tree.built.iter().flat_map(|it| &it.problems);
        let is_partial = problems.any(|it| it.severity == Severity::Error);
        let paths = tree.files.into_keys().chain(tree.beyond.files.into_keys());
        Ok(Reads {
            id: tree.id,
            paths: paths.collect(),
            is_partial,
        })
    }

    fn source(&self, at: &Revision, of: &Application) -> Result<SourceTree, String> {
        Ok(self.source(self.known(at)?, &of.path))
    }

    fn listed(
        &self,
        at: &Revision,
        paths: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, String> {
        let commit = self.known(at)?;
        Ok(paths
            .iter()
            .filter_map(|path| self.listed_file(commit, path))
            .collect())
    }

    fn bytes(&self, at: &Revision, path: &str) -> Result<Vec<u8>, String> {
        let blob = self
            .known(at)?
            .files
            .get(path)
            .and_then(|it| self.blobs.get(it));
        blob.map(|it| it.bytes.clone())
            .ok_or_else(|| format!("no file {path}"))
    }
}
