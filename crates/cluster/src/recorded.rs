//! What the watches would report of a recorded object, for replays.

use crate::watched::Watched;
use crate::{foreign, trim};
use regraft_model::Object;
use regraft_model::apply::KindVersion;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The group and the name of each foreign kind that is watched beside these kinds.
pub fn foreign_kinds(wanted: &BTreeSet<KindVersion>) -> Vec<(&'static str, &'static str)> {
    foreign::rows(wanted)
        .map(|row| (row.group, row.kind))
        .collect()
}

/// An object as the watch of its kind reports it.
pub fn trimmed(object: &Object) -> Option<Object> {
    let mut value = Watched::deserialize(&object.0).ok()?.value;
    trim::trim(object.kind(), &mut value);
    Some(Object(value))
}

/// An object as the watch of a foreign kind reports it.
pub fn as_foreign(wanted: &BTreeSet<KindVersion>, object: &Object) -> Option<Object> {
    let key = object.key();
    let row = foreign::rows(wanted).find(|row| row.group == key.group && row.kind == key.kind)?;
    Some(Object(
        row.trim(Watched::deserialize(&object.0).ok()?.value),
    ))
}
