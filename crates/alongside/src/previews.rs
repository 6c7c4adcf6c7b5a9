//! Recognises the previews of pull requests. Their branches belong to developers, and nobody is on call for them.

use crate::definition::generators;
use crate::kinds::{INPUT_PROVIDER, RESOURCE_SET};
use crate::places::MAX_PARENTS;
use crate::{Hub, Unit};
use regraft_model::{Object, selector};
use serde_json::Value;

impl Hub {
    /// Whether a unit, or one of its parents, was generated for a pull request.
    #[must_use]
    pub fn is_preview(&self, unit: &Unit) -> bool {
        let lineage = std::iter::successors(Some(unit), |unit| self.parent_of(unit));
        lineage.take(1 + MAX_PARENTS).any(|unit| {
            let set = self.set_of(unit);
            set.is_some_and(|set| !generators(&set.0["spec"], "pullRequest").is_empty())
                || self.pull_request_provider(unit).is_some()
        })
    }

    /// Flux Operator labels the objects of a ResourceSet, whose inputs come from providers in its namespace.
    fn pull_request_provider(&self, unit: &Unit) -> Option<&Object> {
        let label = |name: &str| {
            unit.labels
                .get(&format!("resourceset.{}/{name}", RESOURCE_SET.group))
        };
        let key = RESOURCE_SET.key(label("namespace")?, label("name")?);
        let inputs = self.others.get(&key)?.list("/spec/inputsFrom");
        self.others
            .range(INPUT_PROVIDER.key(&key.namespace, "")..)
            .take_while(|(other, _)| INPUT_PROVIDER.has(other) && other.namespace == key.namespace)
            .map(|(_, provider)| provider)
            // Such as `GitHubPullRequest` and `GitLabMergeRequest`.
            .filter(|provider| provider.text("/spec/type").ends_with("Request"))
            .find(|provider| inputs.iter().any(|input| selects(input, provider)))
    }
}

fn selects(input: &Value, provider: &Object) -> bool {
    let labels = &input["selector"];
    input["name"] == provider.name() || (labels.is_object() && selector::selects(labels, provider))
}
