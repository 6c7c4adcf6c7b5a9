//! Reads a unit from the object of either tool.

use crate::kinds::{APPLICATION, HELM_RELEASE, KUSTOMIZATION, RESOURCE_SET};
use crate::{Unit, argocd, flux, text, typed};
use regraft_model::Object;
use regraft_model::deployer::{LAST_WRITER, Tool};

impl Unit {
    /// None for any other kind.
    #[must_use]
    pub fn of(object: &Object) -> Option<Self> {
        let key = object.key();
        let (tool, (spec, status)) = match &key {
            key if KUSTOMIZATION.has(key) => (Tool::Flux, flux::kustomization(object)),
            key if HELM_RELEASE.has(key) => (Tool::Flux, flux::release(object)),
            key if RESOURCE_SET.has(key) => (Tool::Flux, flux::resource_set(object)),
            key if APPLICATION.has(key) => (Tool::ArgoCd, argocd::application(object)),
            _ => return None,
        };
        let (metadata, wishes) = (
            &object.0["metadata"],
            ["regraft.dev/mode", "regraft.dev/policy"],
        );
        Some(Self {
            key,
            tool,
            writer: text(&metadata[LAST_WRITER]).to_owned(),
            labels: typed(&metadata["labels"]),
            wishes: wishes.map(|name| object.annotation(name).map(str::to_owned)),
            spec,
            status,
            report: crate::StatusReport::of(object, tool),
        })
    }
}
