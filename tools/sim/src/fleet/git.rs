//! A branch of text files. A revision is the number of its commit.

use data_encoding::HEXLOWER;
use regraft_engine::{Effect, Event};
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::git::{Relation, Snapshot};
use regraft_model::release::ChartContext;
use regraft_model::source::FileMode;
use regraft_model::{BlobId, Revision, SourceFile, SourceTree, TreeId};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// The folders of each commit.
#[derive(Default)]
pub(super) struct Git(BTreeMap<Revision, BTreeMap<String, SourceTree>>);

impl Git {
    pub(super) fn commit(&mut self, files: impl IntoIterator<Item = (String, String)>) {
        let digest = |text: &str| HEXLOWER.encode(&Sha256::digest(text)[..20]);
        let mut folders = self.0.values().next_back().cloned().unwrap_or_default();
        for (path, text) in files {
            let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
            let tree = folders.entry(folder.to_owned()).or_default();
            let file = SourceFile {
                blob: BlobId(digest(&text)),
                mode: FileMode::Regular,
                bytes: text.into_bytes(),
            };
            tree.files.insert(path, file);
            let blobs: String = tree.files.values().map(|it| it.blob.0.as_str()).collect();
            tree.id = TreeId(digest(&blobs));
        }
        let revision = Revision(format!("{:040}", self.0.len()));
        for tree in folders.values_mut() {
            tree.revision = revision.clone();
        }
        self.0.insert(revision, folders);
    }

    /// Answers the effects that read the branch.
    pub(super) fn answer(&self, effect: Effect) -> Option<Event> {
        Some(match effect {
            Effect::Fetch { repository, known } => {
                let tip = self.0.keys().next_back()?;
                let relation = known.map(|known| match known == *tip {
                    true => Relation::Same,
                    false => Relation::Descends,
                });
                Event::Fetched {
                    repository,
                    outcome: Ok((tip.clone(), relation)),
                }
            }
            Effect::Load {
                repository,
                revision,
                ..
            } => {
                let folders = self.0.get(&revision)?;
                let outcome = Ok(Snapshot {
                    revision: revision.clone(),
                    config: folders.get(CONFIG_FOLDER)?.clone(),
                    trees: folders
                        .iter()
                        .map(|(path, it)| (path.clone(), it.id.clone()))
                        .collect(),
                    ..Snapshot::default()
                });
                Event::Loaded {
                    repository,
                    revision,
                    outcome,
                }
            }
            Effect::Read {
                application,
                revision,
            } => {
                let tree = self.0.get(&revision)?.get(&application.path)?;
                let outcome = Ok((tree.id.clone(), filled(tree, &ChartContext::default())));
                Event::SourceRead {
                    application: application.name,
                    revision,
                    outcome,
                }
            }
            Effect::Build(request) => {
                let application = &request.application;
                let tree = self.0.get(&request.revision)?.get(&application.path)?;
                let outcome = Ok(filled(tree, application.build.helm.context.as_ref()?));
                Event::Built { request, outcome }
            }
            _ => return None,
        })
    }
}

/// Stands in for Helm: fills `$OCCASION`, `$REVISION`, `$TIME` and `$VERSION` into the files.
fn filled(tree: &SourceTree, context: &ChartContext) -> SourceTree {
    let mut tree = tree.clone();
    let release = context.release;
    let version = context.cluster.as_ref().map_or("", |it| &it.version);
    for file in tree.files.values_mut() {
        let text = String::from_utf8_lossy(&file.bytes);
        let of_release = text
            .replace("$OCCASION", release.occasion.as_str())
            .replace("$REVISION", &release.revision.to_string())
            .replace("$TIME", &release.time.to_rfc3339());
        tree.reads.release |= of_release != text;
        tree.reads.cluster |= text.contains("$VERSION");
        file.bytes = of_release.replace("$VERSION", version).into_bytes();
    }
    tree
}
