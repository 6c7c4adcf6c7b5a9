//! The secrets that a target's programs may print, and their removal from its status.
//!
//! Expected flow: a diagnosis reads the messages of a cluster as they are, because a Secret may hold the host that a message
//! names. [`TargetSecrets::redact`] follows, before the status is replicated or opens an incident.
//! Assumptions: a member knows only the values that it has rendered since it took the target over.

use crate::{Sources, Target};
use regraft_model::TargetKey;
use regraft_model::finding::TargetStatus;
use regraft_model::text::SecretValues;

/// Replaced sets of values that a target remembers. A release and its repair replace two, and pods outlive few releases.
const MAX_FORMER: usize = 8;

/// The current and the former secrets of one target. After a revert, the pods of the bad release still show theirs.
#[derive(Debug, Default)]
pub(crate) struct TargetSecrets {
    current: Vec<SecretValues>,
    /// The newest is first.
    former: Vec<SecretValues>,
    all: SecretValues,
}

impl TargetSecrets {
    /// Adds the values that are rendered now.
    pub(crate) fn update(&mut self, target: Target<'_>) {
        let current = rendered_for(target.sources, target.key);
        if current == self.current {
            return;
        }
        let replaced = std::mem::replace(&mut self.current, current);
        let mut former = [replaced, std::mem::take(&mut self.former)].concat();
        former.retain(|values| !self.current.contains(values));
        former.truncate(MAX_FORMER);
        self.all = SecretValues::union(self.current.iter().chain(&former));
        self.former = former;
    }

    pub(crate) fn values(&self) -> &SecretValues {
        &self.all
    }

    /// Walks the status in the form in which it is replicated, so that no new message can be forgotten here.
    pub(crate) fn redact(&self, status: &mut TargetStatus) {
        if !self.all.is_empty()
            && let Ok(mut document) = serde_json::to_value(&*status)
            && self.all.redact_quotes(&mut document)
            && let Ok(redacted) = serde_json::from_value(document)
        {
            *status = redacted;
        }
    }
}

/// The values of a target's application, and of this member's other applications whose Secrets its pods read.
pub(crate) fn rendered_for(sources: &Sources, target: &TargetKey) -> Vec<SecretValues> {
    let all = &sources.rendered;
    let own = [all.get(&target.application), all.of(target)];
    let own = own.into_iter().flatten();
    let read = own.clone().flat_map(|rendered| &rendered.reads_secrets);
    let others = read.flat_map(|secret| all.declaring(secret));
    let mut sets = Vec::new();
    for rendered in own.chain(others.filter_map(|name| all.get(name))) {
        if !rendered.secrets.is_empty() && !sets.contains(&rendered.secrets) {
            sets.push(rendered.secrets.clone());
        }
    }
    sets
}
