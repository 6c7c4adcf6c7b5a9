//! Short hashes of an object's fields. They show whether Git has changed a field, without a copy of the object.
//!
//! Guarantees: the values of a Secret are never hashed here. Clusters store these hashes, so they must never change.

use super::{APPLIED_FIELDS_ANNOTATION, is_guarded};
use crate::field::{FieldPath, Step};
use crate::object::Object;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// Deeper fields share the fingerprint of their ancestor. That keeps the schema of a CRD out of the annotation.
const MAX_DEPTH: usize = 6;
/// Most fingerprints of one object: 12 KiB of the 256 KiB that its annotations may have.
const MAX_FIELDS: usize = 1000;
/// Hexadecimal digits of one hash.
const DIGITS: usize = 6;

/// The hash of each field's value, by the hash of its place.
#[derive(Debug, Default)]
pub(super) struct Fingerprints(BTreeMap<u32, u32>);

/// A field of Git's object. An item of a list goes by its name, or else by its position.
#[derive(Clone, Default)]
pub(super) struct Place {
    steps: Vec<Step>,
    id: u32,
}

impl Fingerprints {
    /// Fingerprints Git's object, without guarded fields and those in `leave`. `None` if it has too many fields.
    pub(super) fn of(desired: &Object, leave: &[FieldPath]) -> Option<Self> {
        let mut fingerprints = Self::default();
        let is_skipped = |path: &FieldPath| {
            is_guarded(desired, path) || leave.iter().any(|left| left.covers(path))
        };
        for (name, value) in desired.0.as_object()? {
            if !matches!(name.as_str(), "apiVersion" | "kind" | "status") {
                fingerprints.add(value, &Place::default().field(name), &is_skipped);
            }
        }
        (fingerprints.0.len() <= MAX_FIELDS).then_some(fingerprints)
    }

    /// The fingerprints of the last apply; `None` if the annotation is missing or damaged.
    pub(super) fn stored_in(live: &Object) -> Option<Self> {
        let text = live.annotation(APPLIED_FIELDS_ANNOTATION)?;
        let number = |at: usize| u32::from_str_radix(text.get(at..at + DIGITS)?, 16).ok();
        let starts = (0..text.len()).step_by(2 * DIGITS);
        let pairs = starts.map(|at| Some((number(at)?, number(at + DIGITS)?)));
        pairs.collect::<Option<_>>().map(Self)
    }

    pub(super) fn at(&self, place: &Place) -> Option<u32> {
        self.0.get(&place.id).copied()
    }

    fn add(&mut self, value: &Value, place: &Place, is_skipped: &dyn Fn(&FieldPath) -> bool) {
        if self.0.len() > MAX_FIELDS || is_skipped(&place.path()) {
            return;
        }
        let descends = place.steps.len() < MAX_DEPTH;
        // A map is merged key by key, so only its presence counts.
        let content = if descends && value.is_object() {
            0
        } else {
            hash_value(value)
        };
        let slot = self.0.entry(place.id).or_default();
        *slot ^= content;
        match value {
            Value::Object(fields) if descends => {
                for (name, value) in fields {
                    self.add(value, &place.field(name), is_skipped);
                }
            }
            Value::Array(items) if descends => {
                let items = items.iter().enumerate();
                for (at, item) in items.filter(|(_, item)| item.is_object()) {
                    self.add(item, &place.item(at, item), is_skipped);
                }
            }
            _ => {}
        }
    }
}

impl fmt::Display for Fingerprints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut pairs = self.0.iter();
        pairs.try_for_each(|(place, value)| write!(f, "{place:0DIGITS$x}{value:0DIGITS$x}"))
    }
}

impl Place {
    /// Follows a path of `managedFields` through Git's object; none if Git does not set the field.
    pub(super) fn find<'v>(
        object: &'v mut Value,
        path: &FieldPath,
    ) -> Option<(&'v mut Value, Self)> {
        let (mut value, mut place) = (object, Self::default());
        for step in path.steps() {
            value = match (value, step) {
                (Value::Object(fields), Step::Field(name)) => {
                    place = place.field(name);
                    fields.get_mut(name)?
                }
                (Value::Array(items), Step::Element(keys)) => {
                    let mut items = items.iter_mut().enumerate();
                    let (at, item) = items.find(|(_, item)| has_keys(item, keys))?;
                    place = place.item(at, item);
                    item
                }
                _ => return None,
            };
        }
        Some((value, place))
    }

    pub(super) fn field(&self, name: &str) -> Self {
        self.child(Step::Field(name.to_owned()), name)
    }

    pub(super) fn path(&self) -> FieldPath {
        FieldPath::new(self.steps.clone())
    }

    fn item(&self, at: usize, item: &Value) -> Self {
        match item["name"].as_str() {
            Some(name) => {
                let keys = vec![("name".to_owned(), name.to_owned())];
                self.child(Step::Element(keys), name)
            }
            None => self.child(Step::At(at), &at.to_string()),
        }
    }

    fn child(&self, step: Step, name: &str) -> Self {
        let mut child = self.clone();
        if child.steps.len() < MAX_DEPTH {
            child.id = hash(&format!("{}/{name}", self.id));
        }
        child.steps.push(step);
        child
    }
}

/// Git may leave out a key that has a default, such as the protocol of a port.
fn has_keys(item: &Value, keys: &[(String, String)]) -> bool {
    let given = keys.iter().filter(|(key, _)| !item[key].is_null());
    let given: Vec<_> = given.cloned().collect();
    !given.is_empty() && Step::Element(given).names(0, item)
}

/// The fingerprint of one value as text.
pub(super) fn fingerprint(value: &Value) -> String {
    format!("{:0DIGITS$x}", hash_value(value))
}

fn hash_value(value: &Value) -> u32 {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    hash(&sorted.to_string())
}

/// FNV-1a, folded to 24 bits as its authors describe.
fn hash(text: &str) -> u32 {
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let hash = text.bytes().fold(0x811c_9dc5, step);
    (hash >> 24) ^ (hash & 0x00ff_ffff)
}
