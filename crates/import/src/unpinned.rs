//! Folders whose kustomizations name a remote base, file or chart. The import downloads nothing, so it cannot build them.
//! Their Applications need no build: `regraft lock` pins the addresses afterwards.

use super::Notes;
use super::checkout::{Checkout, Found, normal};
use super::fields::{list, text};
use regraft_model::source::links::is_within;
use serde_json::Value;
use std::collections::BTreeSet;

/// The note for each such Application.
const NOTE: &str = "the import did not read the kustomization's remote bases, files and charts; pin them with `regraft lock`, then check the output of `regraft render` for Flux or Argo CD objects";

impl Checkout<'_> {
    /// As [`Self::objects`], for a spec that becomes an Application. A folder that needs a pin gives no objects, like a
    /// remote chart.
    pub(super) fn application_objects(
        &self,
        spec: &Value,
        notes: &mut Notes,
    ) -> Result<Vec<Found>, String> {
        let Some(place) = self.first_unpinned(spec) else {
            return self.objects(spec);
        };
        // Only a build shows these objects with their patches. The Application would hand them back to the other tool.
        let written = self.unbuilt_objects(spec);
        if let Some(found) = written.into_iter().find(|found| self.tool.deploys(found)) {
            return Err(format!(
                "its folder has {} next to the remote base or chart at {place}, which the import does not download; \
                 move one of them to a folder that is deployed separately",
                found.id()
            ));
        }
        notes.insert(NOTE.to_owned());
        Ok(Vec::new())
    }

    /// The local objects of a folder that needs a pin, as they are written. Any other folder gives none.
    pub(super) fn unbuilt_objects(&self, spec: &Value) -> Vec<&Found> {
        if self.first_unpinned(spec).is_none() {
            return Vec::new();
        }
        let inside = |folder: &str, name: &Value| normal(&format!("{folder}/{}", text(name)));
        let root = normal(text(&spec["path"]));
        let components = list(&spec["kustomize"]["components"]).iter();
        let mut waiting: Vec<String> = components.map(|name| inside(&root, name)).collect();
        if self.kustomization_in(&root).is_none() {
            // A generated kustomization takes in all files and kustomizations below.
            let is_below = |found: &&Found| is_within(&found.file, &root);
            for found in self.written.iter().filter(is_below) {
                if found.is_kustomization_file() {
                    waiting.push(found.folder().to_owned());
                } else if !self.patches.contains(&found.file) {
                    waiting.push(found.file.clone());
                }
            }
        }
        waiting.push(root);
        let mut reached = BTreeSet::new();
        while let Some(path) = waiting.pop() {
            if reached.insert(path.clone())
                && let Some(kustomization) = self.kustomization_in(&path)
            {
                let names = ["resources", "bases", "components"]
                    .into_iter()
                    .flat_map(|field| list(&kustomization.object[field]));
                waiting.extend(names.map(|name| inside(&path, name)));
            }
        }
        let written = self.written.iter();
        written
            .filter(|found| reached.contains(&found.file))
            .collect()
    }
}
