//! The keys that a build gets, and the decryption of plain manifests.
//!
//! Guarantees: a member never applies placeholders, and a repository gets only its own keys. Files keep their ciphertext.

use super::{Builds, without_helper};
use regraft_build::{Decryption, Entry, Failure, Files, Found, Key, Options, Tool};
use regraft_model::config::Application;
use regraft_model::git::History;
use regraft_model::id::RepositoryName;
use regraft_model::source::{Built, SourceFile, SourceTree};
use regraft_render::encrypted_files;
use std::sync::Arc;

/// A key, and the repositories that may use it.
#[derive(Clone, Debug)]
pub struct DecryptionKey {
    /// The key, with the name of its file.
    pub key: Key,
    /// All if absent.
    pub repositories: Option<Vec<RepositoryName>>,
}

impl DecryptionKey {
    /// Whether this repository may use the key.
    pub fn is_for(&self, repository: &RepositoryName) -> bool {
        self.repositories
            .as_ref()
            .is_none_or(|names| names.contains(repository))
    }
}

impl Builds {
    pub(super) fn decryption(&self, application: &Application) -> Decryption {
        let Some(keys) = self
            .keys
            .as_ref()
            .filter(|_| application.deployer.is_none())
        else {
            return Decryption::Placeholders;
        };
        let keys = keys.iter().filter(|it| it.is_for(&application.repository));
        Decryption::With {
            keys: keys.map(|it| it.key.clone()).collect(),
        }
    }

    /// Adds the objects of the encrypted files to a folder of plain manifests.
    pub fn decrypted(&self, mut tree: SourceTree, application: &Application) -> SourceTree {
        let (mut decrypted, mut references) = (Vec::new(), Vec::new());
        for (path, file) in encrypted_files(application, &tree) {
            let (built, secret_references) = self.open(path, file, application);
            references.extend(secret_references);
            decrypted.push((file.blob.clone(), Arc::new(built)));
        }
        tree.decrypted.extend(decrypted);
        tree.secret_references.extend(references);
        tree
    }

    /// Does the same for each revision of a history.
    pub fn decrypted_history(&self, mut history: History, application: &Application) -> History {
        let commits = history.commits.iter_mut().map(|commit| &mut commit.tree);
        for tree in commits.chain([&mut history.base, &mut history.tip]) {
            *tree = self.decrypted(std::mem::take(tree), application);
        }
        history
    }

    /// The objects of one file, and the references in them that are secret.
    fn open(
        &self,
        path: &str,
        file: &SourceFile,
        application: &Application,
    ) -> (Built, Vec<String>) {
        let (options, decryption) = (Options::default(), self.decryption(application));
        let built = self.builder().and_then(|builder| {
            builder.build_with(&OneFile(file), path, Tool::Sops, &options, &decryption)
        });
        match built {
            Ok(built) => {
                let objects = built.objects.iter();
                let objects = objects.map(|it| (it.object.clone(), it.location.clone()));
                let opened = Built {
                    objects: objects.collect(),
                    problems: built.problems.clone(),
                };
                (opened, built.secret_references.clone())
            }
            Err(error) => {
                let failed = Built {
                    objects: Vec::new(),
                    problems: vec![without_helper(path.to_owned(), &error)],
                };
                (failed, Vec::new())
            }
        }
    }
}

/// The only file that [`Tool::Sops`] asks for.
struct OneFile<'a>(&'a SourceFile);

impl Files for OneFile<'_> {
    fn find(&self, path: &str) -> Result<Found, Failure> {
        Ok(Found::File {
            at: path.to_owned(),
            digest: self.0.blob.0.clone(),
        })
    }

    fn read(&self, _: &str) -> Result<Vec<u8>, Failure> {
        Ok(self.0.bytes.clone())
    }

    fn list(&self, _: &str) -> Result<Vec<Entry>, Failure> {
        Ok(Vec::new())
    }
}
