//! Watches the live workloads and Services of a target, and tells the changes that a commit brought from all others.
//!
//! Assumptions: a member sees no change from before it began to follow the target.

use super::scene::{Scene, is_blamable};
use super::values::{hash, hashes, lost_value, template, values};
use crate::fleet::Rendered;
use crate::small_map::SmallMap;
use regraft_alongside::is_deployer;
use regraft_model::deployer::{LAST_WRITER, LiveChange, word_marks};
use regraft_model::ownership::is_client;
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::{Object, ObjectKey};
use std::collections::{BTreeMap, BTreeSet};

/// Most words of one change that a status holds. A larger change is only ever proposed.
const MAX_MARKS: usize = 48;
/// Most images of one change that a status holds.
const MAX_IMAGES: usize = 4;
/// Longest text of a change, in bytes.
const MAX_TEXT_BYTES: usize = 300;
/// The field managers of programs in which people edit live objects. Lens has the second.
const DASHBOARDS: [&str; 5] = [
    "argocd-server",
    "node-fetch",
    "headlamp",
    "rancher",
    "dashboard",
];

/// The last settled form of each workload and Service.
#[derive(Debug, Default)]
pub(super) struct Templates {
    known: SmallMap<ObjectKey, Known>,
    pub(super) changes: BTreeMap<String, LiveChange>,
}

#[derive(Debug, Default)]
struct Known {
    /// The hash of its [`template`]; absent until it exists.
    whole: Option<u64>,
    /// The hash of each of its [`values`].
    values: Vec<u64>,
    /// The hashes of the last two sets of values that came from Git. Helm's rollback and a corrected drift return to them.
    committed: [u64; 2],
    /// The hash of its template in Git.
    in_git: u64,
    /// Whether a commit has changed that, and the live object has not followed yet.
    expects_change: bool,
    /// Whether a commit gave it the inputs that run.
    has_committed_inputs: bool,
    /// The hash of each value in Git, while a change is expected. After the first reading, of those that the object lacked.
    expected: Vec<u64>,
}

impl Known {
    /// Whether a commit accounts for a change of the live object.
    fn expects(&self, live: &Object) -> bool {
        self.expects_change
            || hashes(live)
                .iter()
                .any(|value| self.expected.contains(value))
    }

    /// Whether a controller or a webhook has only added to a commit that is not verified yet.
    fn follows_commit(
        &self,
        scene: &Scene<'_>,
        files: &Rendered,
        live: &Object,
        before: &[u64],
    ) -> bool {
        let key = live.key();
        let verified = scene
            .target
            .reported()
            .and_then(|status| status.verified_inputs.get(&key.to_string()));
        if !self.has_committed_inputs
            || is_client(writer(live))
            || DASHBOARDS.contains(&writer(live))
            || verified == files.digests.get(&key)
        {
            return false;
        }
        let built = files
            .objects
            .iter()
            .find(|object| !files.is_stand_in() && object.key() == key);
        let known = [before, &built.map(hashes).unwrap_or_default()].concat();
        let has_other_image = values(live)
            .iter()
            .any(|value| value.0.ends_with("/image") && !known.contains(&hash(value)));
        built.is_none_or(|built| lost_value(built, live).is_none())
            && (self.expects_change || !has_other_image)
    }
}

/// The author of a deployer's change for which regraft knows no commit.
pub(super) struct Unexplained {
    pub(super) author: String,
    /// Whether a commit that regraft does not read may have made it.
    pub(super) is_untraced: bool,
}

/// Where a target's new files came from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Commit,
    /// The files may be newer than the live objects that the member saw at its start.
    FirstReading,
    /// Another spec of the deployer's object.
    Other,
}

impl Templates {
    /// Notes which templates new files change.
    pub(super) fn expect(&mut self, before: Option<&Rendered>, files: &Rendered, cause: Cause) {
        for object in files
            .objects
            .iter()
            .filter(|object| Rendered::has_inputs(object) || object.key().may_have_operator())
        {
            let key = object.key();
            let Some(inputs) = files.digests.get(&key) else {
                continue;
            };
            let is_new = before.and_then(|before| before.digests.get(&key)) != Some(inputs);
            if cause == Cause::Commit && is_new {
                self.changes.remove(&key.to_string());
            }
            let in_git = if files.is_stand_in() {
                hash(inputs)
            } else {
                hash(&template(object))
            };
            let known = self.known.get_or_insert_with(key, Known::default);
            if is_new {
                known.has_committed_inputs = cause == Cause::Commit;
            }
            known.expects_change |=
                std::mem::replace(&mut known.in_git, in_git) != in_git && cause == Cause::Commit;
            if files.is_stand_in() {
                continue;
            }
            if known.expects_change {
                known.expected = hashes(object);
            } else if cause == Cause::FirstReading {
                known.expected = hashes(object);
                known.expected.retain(|value| !known.values.contains(value));
                known.expected.shrink_to_fit();
            }
        }
    }

    /// Whether the deployer has changed a live object, and no known commit accounts for that.
    pub(super) fn has_surprise(&self, scene: &Scene<'_>) -> bool {
        self.changed(scene).any(|(key, live)| {
            is_deployer(writer(live))
                && self.known.get(key).is_none_or(|known| !known.expects(live))
        })
    }

    /// Whether the deployer has created an object that no known commit has.
    pub(super) fn has_unknown_object(&self, scene: &Scene<'_>) -> bool {
        self.changed(scene)
            .any(|(key, _)| self.known.get(key).is_none())
    }

    /// Whether a commit has changed a template that the cluster does not show yet.
    pub(super) fn expects_change(&self) -> bool {
        self.known
            .values()
            .any(|known| known.expects_change && known.whole.is_some())
    }

    /// Whether the deployer has written new values that no known commit accounts for.
    pub(super) fn has_unknown_values(&self, scene: &Scene<'_>) -> bool {
        self.changed(scene).any(|(key, live)| {
            let is_new = |known: &Known| {
                !known.expects(live)
                    && known.whole.is_some()
                    && !known.committed.contains(&hash(&hashes(live)))
            };
            is_deployer(writer(live)) && self.known.get(key).is_some_and(is_new)
        })
    }

    /// Accepts the live objects as they are, and returns the changed ones.
    pub(super) fn settle(
        &mut self,
        scene: &Scene<'_>,
        files: Option<&Rendered>,
        unexplained: Option<&Unexplained>,
    ) -> Vec<ObjectKey> {
        let changed = Vec::from_iter(self.changed(scene));
        for (key, live) in &changed {
            let known = self
                .known
                .get_or_insert_with((*key).clone(), Known::default);
            let before = std::mem::replace(&mut known.values, hashes(live));
            let (values, is_first) = (
                hash(&known.values),
                known.whole.replace(hash(&template(live))).is_none(),
            );
            // A commit that has every new value explains the change, whoever wrote last.
            let mut new = known
                .values
                .iter()
                .filter(|value| !before.contains(value))
                .peekable();
            let is_in_git = new.peek().is_some() && new.all(|value| known.expected.contains(value));
            let is_certain =
                is_deployer(writer(live)) && unexplained.is_some_and(|change| !change.is_untraced);
            let follows_commit = !is_certain
                && before != known.values
                && files.is_some_and(|files| known.follows_commit(scene, files, live, &before));
            let person = Some(writer(live)).filter(|writer| {
                !is_deployer(writer) && !is_first && !is_in_git && !follows_commit
            });
            let is_expected = person.is_none() && known.expects(live);
            if is_expected {
                (known.expects_change, known.expected) = (false, Vec::new());
            }
            if before == known.values {
                continue;
            }
            if !is_expected && known.committed.contains(&values) {
                self.changes
                    .retain(|name, change| *name != key.to_string() || change.author.is_none());
                continue;
            }
            let unexplained = unexplained
                .filter(|_| person.is_none() && !is_expected && !is_first && !follows_commit);
            let author = person.or(unexplained.map(|change| change.author.as_str()));
            if author.is_none() {
                known.committed = [values, known.committed[0]];
            }
            if !is_first {
                let is_untraced = unexplained.is_some_and(|change| change.is_untraced);
                self.changes.insert(
                    key.to_string(),
                    LiveChange {
                        is_untraced,
                        ..describe(live, &before, author)
                    },
                );
            }
        }
        changed.into_iter().map(|(key, _)| key.clone()).collect()
    }

    /// Forgets the objects that neither Git nor the cluster has.
    pub(super) fn keep_only(&mut self, scene: &Scene<'_>, rendered: &Rendered) {
        self.known
            .retain(|key, _| scene.inventory.contains(key) || rendered.digests.contains_key(key));
        let names = BTreeSet::from_iter(self.known.keys().map(ToString::to_string));
        self.changes.retain(|name, _| names.contains(name));
    }

    fn changed<'a>(
        &self,
        scene: &'a Scene<'_>,
    ) -> impl Iterator<Item = (&'a ObjectKey, &'a Object)> {
        let keys = scene.inventory.iter().filter(|key| is_blamable(key));
        let live = keys.filter_map(|key| Some((key, scene.observed.live.get(key)?)));
        live.filter(|(key, live)| {
            self.known.get(*key).and_then(|known| known.whole) != Some(hash(&template(live)))
        })
    }
}

fn describe(live: &Object, before: &[u64], author: Option<&str>) -> LiveChange {
    let mut new = values(live);
    new.retain(|value| !before.contains(&hash(value)));
    let words = new
        .iter()
        .flat_map(|(path, value)| word_marks(value).chain(word_marks(path)));
    let images = new.iter().filter(|(path, _)| path.ends_with("/image"));
    let summary = match images.clone().next().or(new.first()) {
        Some((path, image)) if path.ends_with("/image") => format!("got the image {image}"),
        Some((path, _)) => format!("got a new `{}`", path.trim_start_matches('/')),
        None => "lost a field".to_owned(),
    };
    let bounded = |text: &str| truncate(&redact(&one_line(text)), MAX_TEXT_BYTES);
    LiveChange {
        summary: bounded(&summary),
        marks: BTreeSet::from_iter(words)
            .into_iter()
            .take(MAX_MARKS)
            .collect(),
        author: author.map(bounded),
        is_untraced: false,
        images: images
            .take(MAX_IMAGES)
            .map(|(_, image)| truncate(image, MAX_TEXT_BYTES))
            .collect(),
    }
}

fn writer(live: &Object) -> &str {
    live.0["metadata"][LAST_WRITER].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_commit_that_precedes_the_first_reading_explains_only_its_own_values() {
        let release = |image: &str| {
            Object(
                json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
                "spec": {"template": {"spec": {"containers": [{"name": "main", "image": image}]}}}}),
            )
        };
        let (key, mut templates) = (release("1").key(), Templates::default());
        templates
            .known
            .get_or_insert_with(key.clone(), Known::default)
            .values = hashes(&release("1"));
        let files = Rendered {
            digests: regraft_render::digests_of(&[&release("2")]).into(),
            objects: regraft_model::packed::Packed::new(vec![release("2")]),
            ..Rendered::default()
        };
        templates.expect(None, &files, Cause::FirstReading);
        let known = templates.known.get(&key).unwrap();
        assert_eq!(
            ["1", "2", "3"].map(|image| known.expects(&release(image))),
            [false, true, false]
        );
    }
}
