//! Labels of a series, as its sender gave them.

use regraft_model::hash::hash_of;
use std::borrow::Cow;

/// Labels of one series. Where two have the same name, the first one counts, and the own ones go before those around them.
#[derive(Debug, Default)]
pub(super) struct Labels<'a> {
    own: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    around: Option<&'a Labels<'a>>,
    digest: u64,
}

impl<'a> Labels<'a> {
    /// With the labels that all series of a pod share.
    pub(super) fn within(around: &'a Labels<'a>) -> Self {
        Self {
            own: Vec::new(),
            around: Some(around),
            digest: around.digest,
        }
    }

    pub(super) fn push(&mut self, name: impl Into<Cow<'a, str>>, value: impl Into<Cow<'a, str>>) {
        let label = (name.into(), value.into());
        self.digest = self.digest.wrapping_add(hash_of(&label));
        self.own.push(label);
    }

    /// A value; empty where there is none.
    pub(super) fn get(&self, name: &str) -> &str {
        let own = self.own.iter().find(|(known, _)| known == name);
        match (own, self.around) {
            (Some((_, value)), _) => value,
            (None, Some(around)) => around.get(name),
            (None, None) => "",
        }
    }

    /// The value of the first of these that has one.
    pub(super) fn first(&self, names: &[&str]) -> &str {
        let mut values = names.iter().map(|name| self.get(name));
        values.find(|value| !value.is_empty()).unwrap_or_default()
    }

    /// The same for the same labels in any order.
    pub(super) fn digest(&self) -> u64 {
        self.digest
    }
}
