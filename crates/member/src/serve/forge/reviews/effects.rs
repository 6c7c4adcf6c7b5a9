//! The difference between the objects of an application before and after a pull request, and whom it cuts off.

use regraft_api::{ObjectChange, ObjectDiffDocument, shown_object};
use regraft_forge::effect::Effect;
use regraft_model::confidential::hidden;
use regraft_model::text::{SecretValues, redact_fields};
use regraft_model::{Application, ClusterName, Object, ObjectKey};
use regraft_render::{Rendered, selects};
use regraft_state::view::View;
use similar::TextDiff;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// After this time, the diff of one object becomes coarser.
const DIFF_BOUND: Duration = Duration::from_millis(200);
/// No comment has room for more of one object.
const MAX_DIFF_LINES: usize = 400;

/// An effect whose callers are not looked up yet.
pub(super) struct Difference {
    effect: Effect,
    repository: regraft_model::RepositoryName,
    /// The Services and workloads that stop answering, each with the reason.
    stopped: Vec<(ObjectKey, &'static str)>,
}

/// An application at one commit, if it exists there.
pub(super) type Built<'a> = Option<(&'a Application, &'a Rendered)>;

/// The differences for the clusters that lose the application, keep it, and get it.
pub(super) fn differences(before: Built<'_>, after: Built<'_>) -> Vec<Difference> {
    let [old, new] = [before, after].map(|side| {
        BTreeSet::from_iter(
            side.iter()
                .flat_map(|(application, _)| application.clusters.clone()),
        )
    });
    let groups = [
        (&old - &new, before, None),
        (&old & &new, before, after),
        (&new - &old, None, after),
    ];
    let groups = groups
        .into_iter()
        .filter(|(clusters, ..)| !clusters.is_empty());
    groups
        .filter_map(|(clusters, before, after)| Difference::of(clusters, before, after))
        .collect()
}

impl Difference {
    fn of(clusters: BTreeSet<ClusterName>, before: Built<'_>, after: Built<'_>) -> Option<Self> {
        let (application, _) = after.or(before)?;
        let [old, new] = [before, after].map(|side| {
            BTreeMap::from_iter(
                side.into_iter()
                    .flat_map(|(_, rendered)| &rendered.objects)
                    .map(|found| (found.object.key(), &found.object)),
            )
        });
        let keys = BTreeSet::from_iter(old.keys().chain(new.keys()));
        let changed = Vec::from_iter(keys.into_iter().filter(|key| old.get(key) != new.get(key)));
        // A chart may put the value of a Secret into other objects too.
        let secrets =
            SecretValues::from_objects(old.values().chain(new.values()).copied(), |_| true);
        let selects_pods = |all: &BTreeMap<ObjectKey, &Object>, service: &Object| {
            all.values().any(|workload| selects(service, workload))
        };
        let why_stopped = |key: &ObjectKey| {
            let (was, is_service) = (old.get(key)?, key.kind == "Service");
            let is_idle = |workload: &Object| workload.number("/spec/replicas") == Some(0);
            match new.get(key) {
                _ if !is_service && (!key.workload_kind().is_long_running() || is_idle(was)) => {
                    None
                }
                None => Some("is deleted"),
                Some(now) if is_service => (selects_pods(&old, was) && !selects_pods(&new, now))
                    .then_some("no longer selects the pods of its application"),
                Some(now) => is_idle(now).then_some("gets 0 replicas"),
            }
        };
        (!changed.is_empty()).then(|| Self {
            stopped: changed
                .iter()
                .filter_map(|&key| Some((key.clone(), why_stopped(key)?)))
                .collect(),
            repository: application.repository.clone(),
            effect: Effect {
                application: application.name.clone(),
                clusters: clusters.into_iter().collect(),
                objects: changed
                    .iter()
                    .map(|key| {
                        diff(
                            application,
                            key,
                            old.get(key).copied(),
                            new.get(key).copied(),
                            &secrets,
                        )
                    })
                    .collect(),
                cut_off: Vec::new(),
            },
        })
    }

    /// About the bytes that it takes in memory.
    pub(super) fn memory_bytes(&self) -> usize {
        let objects = self.effect.objects.iter();
        objects.map(|it| it.object.len() + it.diff.len()).sum()
    }

    /// It names only the callers from the same repository. Others may belong to another team.
    pub(super) fn with_callers(mut self, view: &View) -> Effect {
        let statuses = view.statuses.values().filter(|status| {
            !self.stopped.is_empty() && self.effect.clusters.contains(&status.key.cluster)
        });
        let services = Vec::from_iter(statuses.flat_map(|status| {
            status
                .traffic
                .services
                .iter()
                .map(|service| (&status.key.application, service))
        }));
        let is_own = |name| {
            view.application(name)
                .is_some_and(|application| application.repository == self.repository)
        };
        for (key, why) in &self.stopped {
            let own = services
                .iter()
                .filter(|(_, service)| service.workload == *key);
            let names = BTreeSet::from_iter(
                own.flat_map(|(_, service)| service.addresses.iter().cloned())
                    .chain([key.qualified_name()]),
            );
            let callers = services
                .iter()
                .filter(|(_, service)| !service.calls.is_disjoint(&names));
            let callers = BTreeMap::from_iter(
                callers.map(|&(name, service)| (service.workload.qualified_name(), is_own(name))),
            );
            let mut named = Vec::from_iter(
                callers
                    .iter()
                    .filter(|(_, is_own)| **is_own)
                    .map(|(name, _)| name.clone()),
            );
            if named.len() < callers.len() {
                named.push(format!(
                    "{} from other repositories",
                    callers.len() - named.len()
                ));
            }
            self.effect.cut_off.push(match named.as_slice() {
                [] => format!("`{key}` {why}. regraft knows of no callers."),
                _ => format!("`{key}` {why}. Its callers: {}.", named.join(", ")),
            });
        }
        self.effect
    }
}

fn diff(
    application: &Application,
    key: &ObjectKey,
    before: Option<&Object>,
    after: Option<&Object>,
    secrets: &SecretValues,
) -> ObjectDiffDocument {
    // The values in a deployer's live object are not in Git, so the readers of a pull request may not know them.
    let has_live_values = application
        .recipe()
        .and_then(|recipe| recipe.lineage.last())
        .is_some_and(|link| link.has_values);
    let shown = |object: &Object| {
        let value = if has_live_values {
            hidden(&object.0, before.map(|before| &before.0))
        } else {
            let mut redacted = object.clone();
            redact_fields(&mut redacted.0, secrets);
            shown_object(redacted, object)
        };
        serde_saphyr::to_string(&value).unwrap_or_default()
    };
    let [old, new] = [before, after].map(|object| object.map(shown).unwrap_or_default());
    let text = TextDiff::configure()
        .timeout(DIFF_BOUND)
        .diff_lines(&old, &new)
        .unified_diff()
        .to_string();
    ObjectDiffDocument {
        object: key.to_string(),
        change: match (before, after) {
            (None, _) => ObjectChange::Creates,
            (_, None) => ObjectChange::Deletes,
            _ => ObjectChange::Changes,
        },
        diff: match text.match_indices('\n').nth(MAX_DIFF_LINES) {
            _ if text.is_empty() => "  (only hidden values change)\n".to_owned(),
            Some((end, _)) => format!("{}\n  (the rest is left out)\n", &text[..end]),
            None => text,
        },
    }
}
