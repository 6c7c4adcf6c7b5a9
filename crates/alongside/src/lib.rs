//! Reads the objects of Flux and Argo CD: what they deploy, from which files, and which revision runs.
//!
//! ```text
//! Kustomization, HelmRelease ─ flux ──┐                  ┌─ places: repository, recipe, running revision
//! Application ──────────────── argocd ┴─> Unit ─> Hub ───┼─ obstacle: what holds a commit up
//! sources, projects, sets, stages ─────────────────┘     └─ nudges: refresh, terminate
//! ```
//!
//! A **unit** is one Kustomization, HelmRelease, ResourceSet or Application. A **hub** is a cluster that has units. This crate never reads a
//! cluster or a repository itself.

mod argocd;
mod artifacts;
pub mod definition;
mod flux;
mod hub;
pub mod kinds;
mod lineage;
mod names;
mod nudges;
mod obstacles;
mod places;
mod previews;
mod quote;
mod read;
mod reports;
mod settings;
#[cfg(test)]
mod tests;
mod unit;
pub mod url;

pub use argocd::Promotion;
pub use flux::labelled_owner;
pub use hub::{Hub, News};
pub use names::application_name;
pub use obstacles::Signing;
pub use places::Place;
pub use reports::StatusReport;
pub use settings::{Allowed, GitAccess, Rule, Settings};
pub use unit::{Hook, Origin, Phase, Running, Unit, is_deployer};

use regraft_model::source::links::resolved;
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// SHA-256 of a text, in hex.
#[must_use]
pub fn digest(text: &str) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(text))
}

/// Whether a text matches a pattern in which `*` stands for any characters.
#[must_use]
pub fn matches(pattern: &str, text: &str) -> bool {
    let plain = pattern.trim_end_matches('*');
    if !plain.contains(['*', '?', '[', '{']) {
        return text == pattern || (plain != pattern && text.starts_with(plain));
    }
    globset::Glob::new(pattern).is_ok_and(|glob| glob.compile_matcher().is_match(text))
}

/// An object with nothing but its name.
#[must_use]
pub fn named_object(key: &ObjectKey) -> Object {
    let kind = regraft_model::deployer::deployed_kinds()
        .find(|kind| kind.kind == key.kind && kind.group() == key.group);
    let (version, metadata) = (
        kind.map_or_else(|| format!("{}/v1", key.group), |kind| kind.api_version),
        json!({"namespace": key.namespace, "name": key.name}),
    );
    Object(json!({"apiVersion": version, "kind": key.kind, "metadata": metadata}))
}

/// The folders of a pattern before its first wildcard.
#[must_use]
pub fn before_wildcard(pattern: &str) -> String {
    let plain = pattern
        .split('/')
        .take_while(|part| !part.contains(['*', '?', '[', '{']));
    resolved("", &Vec::from_iter(plain).join("/"))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The first text that is not empty.
fn first_of<const N: usize>(texts: [&str; N]) -> &str {
    let mut texts = texts.into_iter();
    texts.find(|text| !text.is_empty()).unwrap_or_default()
}

/// A field that has the form of one of regraft's own options; its default otherwise.
fn typed<T: serde::de::DeserializeOwned + Default>(value: &Value) -> T {
    T::deserialize(value).unwrap_or_default()
}
