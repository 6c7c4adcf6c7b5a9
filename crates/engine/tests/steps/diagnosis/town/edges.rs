//! Git, the API server and the Deployment controller of a town.

use super::{Town, status};
use crate::desk::REPOSITORY;
use regraft_engine::{Effect, Event, Level};
use regraft_model::apply::{ApplyOutcome, ApplyRequest, Written};
use regraft_model::git::{CommitOutcome, CommitRequest, History, Relation};
use regraft_model::source::{BlobId, Commit, FileMode, SourceFile, SourceTree, TreeId};
use regraft_model::{Object, Revision, Timestamp};
use serde_json::{Value, json};
use std::collections::VecDeque;

impl Town {
    pub(in crate::diagnosis) fn answer(&mut self, asked: Vec<Effect>) {
        let mut asked = VecDeque::from(asked);
        while let Some(effect) = asked.pop_front() {
            let head = self.line.len() - 1;
            let event = match effect {
                Effect::Fetch { repository, known } => {
                    let relation = known
                        .filter(|it| *it != revision(head))
                        .map(|_| Relation::Descends);
                    let outcome = Ok((revision(head), relation));
                    Event::Fetched {
                        repository,
                        outcome,
                    }
                }
                Effect::Load { revision, .. } => {
                    let (files, _) = &self.line[number(&revision)];
                    let trees = files
                        .iter()
                        .map(|(name, text)| (format!("apps/{name}"), tree_id(text)))
                        .collect();
                    let configuration = self.desk.configuration.clone();
                    asked.extend(self.desk.load_trees(
                        REPOSITORY,
                        &revision.0,
                        &configuration,
                        trees,
                    ));
                    continue;
                }
                Effect::Read {
                    application,
                    revision,
                } => {
                    let tree = self.tree(application.name.as_str(), number(&revision));
                    let outcome = Ok((tree.id.clone(), tree));
                    Event::SourceRead {
                        application: application.name,
                        revision,
                        outcome,
                    }
                }
                Effect::History {
                    incident,
                    from,
                    to,
                    application,
                    ..
                } => {
                    let outcome =
                        Ok(self.history(application.name.as_str(), number(&from), number(&to)));
                    Event::HistoryRead {
                        incident,
                        from,
                        to,
                        outcome,
                    }
                }
                Effect::Commit {
                    incident, request, ..
                } => {
                    let outcome = CommitOutcome::Committed(self.commit(&request));
                    Event::Committed {
                        incident,
                        key: request.key,
                        outcome,
                    }
                }
                Effect::Apply(request) => {
                    self.apply(*request);
                    continue;
                }
                Effect::Say {
                    level: Level::Page,
                    subject,
                    message,
                } => {
                    self.pages.push((subject, message));
                    continue;
                }
                _ => continue,
            };
            asked.extend(self.desk.tell(event));
        }
    }

    fn apply(&mut self, request: ApplyRequest) {
        let staged = request.stages.iter().flat_map(|it| &it.objects);
        let mut objects: Vec<Object> = staged.map(|it| it.object.clone()).collect();
        for object in &mut objects {
            let known = self
                .live
                .get(&(object.kind().to_owned(), object.name().to_owned()));
            if let Some(status) = known.and_then(|it| it.get("status")) {
                object.0["status"] = status.clone();
            }
            if object.kind() == "Deployment" {
                // An autoscaler may own them.
                object.0["spec"]["replicas"] = json!(2);
            }
            object.0["metadata"]["uid"] = json!(format!("{}/{}", object.kind(), object.name()));
        }
        let asked = self.desk.tell(Event::Applied(ApplyOutcome {
            number: request.number,
            target: request.target,
            revision: request.revision,
            objects: objects
                .iter()
                .map(|it| (it.clone(), Written::Written))
                .collect(),
            ..ApplyOutcome::default()
        }));
        for object in objects {
            self.see(object.0.clone());
            if object.kind() == "Deployment" {
                self.roll(object.name(), &object.0["spec"]["template"]);
            }
        }
        self.answer(asked);
    }

    /// The first template comes up by itself. A later one gets only its ReplicaSet.
    fn roll(&mut self, name: &str, template: &Value) {
        let known = self.templates.entry(name.to_owned()).or_default();
        if known.last() == Some(template) {
            return;
        }
        known.push(template.clone());
        let (number, set) = (known.len(), self.set(name));
        self.see(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet",
            "metadata": {"name": set, "namespace": "shop", "uid": set,
                "annotations": {"deployment.kubernetes.io/revision": number.to_string()},
                "ownerReferences": [{"kind": "Deployment", "name": name,
                    "uid": format!("Deployment/{name}"), "controller": true}]},
            "spec": {"replicas": 2, "template": template}}));
        self.change("Deployment", name, |it| {
            it["status"] = status(3, "True", "ReplicaSetUpdated")
        });
        if number == 1 {
            self.settle(name);
        }
    }

    fn commit(&mut self, request: &CommitRequest) -> Revision {
        self.pushes.push(request.push_to.to_string());
        if request.push_to != request.branch {
            return "f".repeat(40).as_str().into();
        }
        let mut files = self.line.last().unwrap().0.clone();
        for edit in &request.edits {
            let name = edit.path.split('/').nth(1).unwrap();
            let held = |id: &BlobId| {
                let mut known = self.line.iter().map(|(files, _)| &files[name]);
                known.find(|text| blob(text) == *id).map(String::as_bytes)
            };
            let bytes = match held(edit.after.as_ref().unwrap()) {
                Some(whole) => whole.to_vec(),
                None => regraft_model::plan::assemble(&edit.parts, held).unwrap(),
            };
            files.insert(name.to_owned(), String::from_utf8(bytes).unwrap());
        }
        self.line.push((files, request.message.clone()));
        revision(self.line.len() - 1)
    }

    fn tree(&self, name: &str, at: usize) -> SourceTree {
        let text = &self.line[at].0[name];
        let file = SourceFile {
            blob: blob(text),
            mode: FileMode::Regular,
            bytes: text.clone().into_bytes(),
        };
        SourceTree {
            revision: revision(at),
            id: tree_id(text),
            files: [(format!("apps/{name}/all.yaml"), file)].into(),
            ..SourceTree::default()
        }
    }

    fn history(&self, name: &str, from: usize, to: usize) -> History {
        let changes =
            (from + 1..=to).filter(|at| self.line[*at].0[name] != self.line[at - 1].0[name]);
        let commits = changes.map(|at| Commit {
            revision: revision(at),
            parent: Some(revision(at - 1)),
            author: "Ada <ada@example.com>".to_owned(),
            committed_at: Timestamp(self.desk.now),
            message: self.line[at].1.clone(),
            trailers: vec![],
            tree: self.tree(name, at),
        });
        History {
            from: revision(from),
            to: revision(to),
            base: self.tree(name, from),
            commits: commits.collect(),
            tip: self.tree(name, to),
        }
    }
}

pub(super) fn revision(number: usize) -> Revision {
    format!("{:08}{}", number + 1, "0".repeat(32))
        .as_str()
        .into()
}

fn number(revision: &Revision) -> usize {
    revision.0[..8].parse::<usize>().unwrap() - 1
}

fn blob(text: &str) -> BlobId {
    regraft_remedy::blob_id(text.as_bytes())
}

fn tree_id(text: &str) -> TreeId {
    TreeId(blob(text).0)
}
