//! Recognises the previews of pull requests. Their branches belong to developers, and nobody is on call for them.

use crate::definition::generators;
use crate::kinds::INPUT_PROVIDER;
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
                // Such as `GitHubPullRequest` and `GitLabMergeRequest`.
|| self.providers(unit).any(|provider| provider.text("/spec/type").ends_with("Request"))
        })
    }

    /// The providers of a ResourceSet's inputs. They are in its namespace.
    pub(crate) fn providers<'a>(&'a self, unit: &'a Unit) -> impl Iterator<Item = &'a Object> {
        let (inputs, namespace) = (crate::items(&unit.spec.providers), &unit.key.namespace);
        self.others
            .range(INPUT_PROVIDER.key(namespace, "")..)
            .take_while(move |(other, _)| {
                !inputs.is_empty() && INPUT_PROVIDER.has(other) && other.namespace == *namespace
            })
            .map(|(_, provider)| provider)
            .filter(move |provider| inputs.iter().any(|input| selects(input, provider)))
    }
}

fn selects(input: &Value, provider: &Object) -> bool {
    let labels = &input["selector"];
    input["name"] == provider.name() || (labels.is_object() && selector::selects(labels, provider))
}
