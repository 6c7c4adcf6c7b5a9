//! How each object of a target is, for who asks.

use crate::Engine;
use crate::observed::{ObservedCluster, Sight};
use regraft_diff::health::{Profile, Rules, WAITS_FOR_CONSUMER};
use regraft_model::health::Health;
use regraft_model::id::{RepositoryName, TargetKey};
use regraft_model::object::{Object, ObjectKey};
use regraft_model::time::Timestamp;
use std::collections::BTreeMap;

/// Reason of an object that Git says and the cluster has not.
const NOT_THERE: &str = "NotFound";

/// One object that Git says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectHealth {
    /// Which.
    pub key: ObjectKey,
    /// How it is.
    pub health: Health,
    /// Stable word for why.
    pub reason: String,
    /// The same for people; may be empty.
    pub message: String,
}

impl ObjectHealth {
    /// In a sentence.
    pub(crate) fn told(&self) -> String {
        match self.reason.as_str() {
            NOT_THERE => format!("{} {}", self.key, self.message),
            reason => format!("{}: {reason}: {}", self.key, self.message),
        }
    }
}

impl Engine {
    /// How the objects of a target are, in the order of their files.
    ///
    /// # Errors
    /// Why this member does not know, for people.
    pub fn objects(&self, now: Timestamp, target: &TargetKey) -> Result<Vec<ObjectHealth>, String> {
        let observed = self.observed.get(&target.cluster);
        let observed = observed.ok_or("this member does not watch the cluster")?;
        match &observed.sight {
            Sight::Clear { .. } => {}
            Sight::Unknown => return Err("the cluster is being connected".to_owned()),
            Sight::Lost { reason } => return Err(reason.clone()),
        }
        let rendered = self.rendered.of(target);
        let rendered = rendered.ok_or("its files are not read yet")?;
        let inventory = self.told_inventory(target);
        let made = inventory.map(|inventory| &inventory.notes.ran);
        let placed = observed.placed(&rendered.objects);
        let rules = self.rules(&rendered.application.repository);
        let status = self.view.statuses.get(target);
        let failures = status.iter().flat_map(|it| &it.findings);
        let failures = failures.filter(|it| !it.symptom.class.is_measured());
        let failures: BTreeMap<_, _> = failures
            .map(|it| (&it.symptom.workload, it.symptom.class))
            .collect();
        // A Deployment whose new pods crash calls itself Progressing.
        let blamed = |object: ObjectHealth| match failures.get(&object.key) {
            Some(class) if object.health == Health::Progressing => ObjectHealth {
                health: Health::Degraded,
                reason: class.to_string(),
                message: format!("its pods fail with {class}"),
                key: object.key,
            },
            _ => object,
        };
        Ok(judged(now, &rules, &placed, observed, made)
            .map(blamed)
            .collect())
    }

    /// How a repository wants objects to be judged.
    pub(crate) fn rules(&self, repository: &RepositoryName) -> Rules {
        let effective = self.effective.get(repository);
        effective.map(|it| it.rules.clone()).unwrap_or_default()
    }
}

/// Every object that Git says, judged. What was `made` and is not there removed itself when it was done.
pub(crate) fn judged<'a>(
    now: Timestamp,
    rules: &'a Rules,
    placed: &'a [Object],
    observed: &'a ObservedCluster,
    made: Option<&'a BTreeMap<ObjectKey, String>>,
) -> impl Iterator<Item = ObjectHealth> + 'a {
    placed.iter().filter_map(move |desired| {
        let key = desired.key();
        let (health, reason, message) = match observed.live.get(&key) {
            None if made.is_some_and(|made| made.contains_key(&key)) => return None,
            None => (
                Health::Missing,
                NOT_THERE.to_owned(),
                "is not there".to_owned(),
            ),
            Some(live) => {
                let verdict = rules.judge(live, Profile::Regraft, now);
                let waits = Some(live).filter(|_| verdict.reason == WAITS_FOR_CONSUMER);
                match waits.and_then(|claim| observed.provisioning_failure(now, claim)) {
                    Some(why) => (Health::Progressing, "NotBound".to_owned(), why.to_owned()),
                    None => (verdict.health, verdict.reason, verdict.message),
                }
            }
        };
        Some(ObjectHealth {
            key,
            health,
            reason,
            message,
        })
    })
}
