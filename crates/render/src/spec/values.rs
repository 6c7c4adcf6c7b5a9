//! The types of fields.

use regraft_model::boundary::{Duty, OnTimeout};
use regraft_model::config::{
    Conflicts, DeletionPolicy, Denials, Detector, Downgrades, Drift, Hurts, Mode, PartialFailure,
    WavesAndHooks,
};
use regraft_model::order::WindowKind;
use regraft_model::{Issue, Remedy};
use schemars::JsonSchema;
use std::collections::BTreeMap;
use std::marker::PhantomData;

pub(super) type Map<T> = BTreeMap<String, T>;
pub(super) type Count = Range<1, { u32::MAX }>;

#[derive(JsonSchema)]
#[schemars(inline)]
#[expect(dead_code, reason = "only its schema is used")]
pub(super) struct Range<const MIN: u32, const MAX: u32>(
    #[schemars(range(min = MIN, max = MAX))] u32,
);

#[derive(JsonSchema)]
#[schemars(inline, untagged)]
#[expect(dead_code, reason = "only its schema is used")]
pub(super) enum Either<A, B> {
    Left(A),
    Right(B),
}

#[derive(JsonSchema)]
#[schemars(inline, with = "String", bound = "T: Word", extend("enum" = T::words()))]
pub(super) struct OneOf<T>(PhantomData<T>);

/// The texts that [`regraft_model::quantity::parse`] reads.
const QUANTITY_PATTERN: &str =
    r"^\+?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?([numk]|Ki|[MGTPE]i?)?$";

#[derive(JsonSchema)]
#[schemars(inline, with = "String", extend("pattern" = QUANTITY_PATTERN))]
pub(super) struct Quantity;

/// An enum whose values people write as words.
pub(crate) trait Word: Copy {
    /// Each value with its word.
    fn all() -> impl Iterator<Item = (&'static str, Self)>;

    fn words() -> Vec<&'static str> {
        Self::all().map(|(word, _)| word).collect()
    }

    /// The value of a word, in any case.
    fn named(text: &str) -> Option<Self> {
        Self::all().find_map(|(word, value)| word.eq_ignore_ascii_case(text).then_some(value))
    }
}

/// The kind of an object that holds values.
#[derive(Clone, Copy)]
pub(crate) struct ValuesKind(pub(crate) &'static str);

impl Word for ValuesKind {
    fn all() -> impl Iterator<Item = (&'static str, Self)> {
        ["ConfigMap", "Secret"]
            .map(|kind| (kind, Self(kind)))
            .into_iter()
    }
}

/// An enum of `words!` is written as it is stored. Any other is written with the names of its variants.
macro_rules! word {
    ($($type:ident),+) => {$(
        impl Word for $type {
            fn all() -> impl Iterator<Item = (&'static str, Self)> {
                Self::ALL.iter().map(|value| (value.as_str(), *value))
            }
        }
    )+};
    ($type:ident: $($variant:ident),+) => {
        impl Word for $type {
            fn all() -> impl Iterator<Item = (&'static str, Self)> {
                [$((stringify!($variant), Self::$variant)),+].into_iter()
            }
        }
    };
}

word! { Detector, Duty, Hurts, Issue, Mode, OnTimeout, Remedy, WindowKind }
word! { Conflicts: Refuse, Force }
word! { DeletionPolicy: Orphan, Delete }
word! { Denials: Review, Revert }
word! { Drift: Correct, Warn }
word! { Downgrades: Review, Safe }
word! { PartialFailure: Propose, Revert }
word! { WavesAndHooks: Follow, Ignore }
