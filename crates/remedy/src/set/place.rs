//! Finds the place of a field in a file.

use regraft_model::field::Step;
use regraft_render::{Entry, Form, Layout, Written};
use serde_json::Value;

/// Where a value goes.
#[derive(Debug)]
pub(super) enum Place<'w> {
    /// Replaces an existing value.
    Over {
        /// The map entry that holds it; none in a list.
        owner: Option<&'w Entry>,
        value: &'w Written,
    },
    /// Goes into a map that lacks the first of these nested keys.
    Into {
        /// The entry that holds the map, and its layout; none in a list or at the top of the document.
        owner: Option<(&'w Entry, Layout)>,
        map: &'w Written,
        names: Vec<String>,
    },
}

/// Why there is no place.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NoPlace<'w> {
    /// The path leads to no value, to several, or to a collection.
    NotOne,
    /// This value has an anchor.
    Anchored(&'w Written),
    /// The value is this alias.
    Alias(&'w Written),
    /// A merge key gives the value to this map.
    Merged(&'w Written),
}

/// Follows a path through an object as it is written and as it was `read`.
pub(super) fn find<'w>(
    object: &'w Written,
    read: &Value,
    steps: &[Step],
) -> Result<Place<'w>, NoPlace<'w>> {
    let (mut value, mut owner) = (object, None);
    let mut read = Some(read);
    for (index, step) in steps.iter().enumerate() {
        expect_own(value)?;
        let missing = |map| {
            let names = names(&steps[index..]).ok_or(NoPlace::NotOne)?;
            Ok(Place::Into { owner, map, names })
        };
        match &value.form {
            Form::Map(layout, entries) => {
                let name = step.field().ok_or(NoPlace::NotOne)?;
                read = read.and_then(|map| map.get(&*name));
                let mut entries = entries.iter();
                let Some(entry) = entries.find(|entry| entry.name.as_deref() == Some(&*name))
                else {
                    return match read {
                        Some(_) => Err(NoPlace::Merged(value)),
                        None => missing(value),
                    };
                };
                (value, owner) = (&entry.value, Some((entry, *layout)));
            }
            Form::List(items) => {
                let list = read.and_then(Value::as_array).ok_or(NoPlace::NotOne)?;
                let mut named = (0..list.len()).filter(|at| step.names(*at, &list[*at]));
                let (Some(at), None) = (named.next(), named.next()) else {
                    return Err(NoPlace::NotOne);
                };
                read = list.get(at);
                (value, owner) = (items.get(at).ok_or(NoPlace::NotOne)?, None);
            }
            _ if read == Some(&Value::Null) => return missing(value),
            _ => return Err(NoPlace::NotOne),
        }
    }
    expect_own(value)?;
    let owner = owner.map(|(entry, _)| entry);
    match value.form {
        Form::Scalar(_) => Ok(Place::Over { owner, value }),
        _ => Err(NoPlace::NotOne),
    }
}

/// Rejects aliases and anchors: an edit would change every place that shares the value.
fn expect_own(value: &Written) -> Result<(), NoPlace<'_>> {
    match &value.form {
        Form::Alias => Err(NoPlace::Alias(value)),
        _ if value.is_anchored => Err(NoPlace::Anchored(value)),
        _ => Ok(()),
    }
}

/// The keys to create; none if that would need a new list element.
fn names(steps: &[Step]) -> Option<Vec<String>> {
    let (first, rest) = steps.split_first()?;
    let rest = rest.iter().map(|step| match step {
        Step::Field(name) => Some(name.clone()),
        _ => None,
    });
    let first = first.field().map(|name| name.into_owned());
    std::iter::once(first).chain(rest).collect()
}
