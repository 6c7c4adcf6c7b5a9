//! The requests with which the helper fills the templates of an ApplicationSet or a ResourceSet.

use super::Definition;
use crate::kinds::{APPLICATION_SET, RESOURCE_SET};
use crate::lineage::reads;
use regraft_model::Object;
use serde_json::{Map, Value, json};

/// Flux Operator refuses more combinations of inputs.
const MAX_INPUTS: usize = 10_000;

impl Definition<'_> {
    /// The spec for the helper; none for any other kind.
    #[must_use]
    pub fn set(&self) -> Option<Value> {
        let spec = || {
            self.object.0["spec"]
                .as_object()
                .cloned()
                .map(Value::Object)
        };
        match self.object.kind() {
            kind if kind == APPLICATION_SET.kind => {
                let mut spec = spec()?;
                self.mark_generators(&mut spec);
                spec["branch"] = json!(self.origin.reference);
                Some(spec)
            }
            kind if kind == RESOURCE_SET.kind => {
                let mut spec = spec()?;
                spec["inputs"] = self.inputs().into();
                Some(spec)
            }
            _ => None,
        }
    }

    /// Marks the Git generators that read this branch.
    fn mark_generators(&self, holder: &mut Value) {
        let generators = holder
            .get_mut("generators")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten();
        for (kind, generator) in generators.filter_map(Value::as_object_mut).flatten() {
            if kind == "git" && generator.is_object() {
                generator["isHere"] = reads(generator, &self.origin).into();
            }
            self.mark_generators(generator);
        }
    }

    fn inputs(&self) -> Vec<Map<String, Value>> {
        let own = (&self.object, crate::typed(&self.object.0["spec"]["inputs"]));
        let providers = self
            .live_sources
            .iter()
            .map(|provider| (provider, self.provided(provider)));
        let mut groups: Vec<(&Object, Vec<Map<_, _>>)> =
            [own].into_iter().chain(providers).collect();
        groups.retain(|(_, inputs)| !inputs.is_empty());
        for (provider, inputs) in &mut groups {
            let about = json!({"kind": provider.kind(), "name": provider.name(), "namespace": provider.namespace()});
            for input in inputs {
                input.insert("provider".to_owned(), about.clone());
            }
        }
        if !groups.is_empty() && self.object.text("/spec/inputStrategy/name") != "Permute" {
            return groups.into_iter().flat_map(|(_, inputs)| inputs).collect();
        }
        groups
            .iter()
            .fold(vec![Map::new()], |combined, (provider, inputs)| {
                let name = &provider.name().replace(['-', '.'], "_");
                let longer = combined.iter().flat_map(|others| {
                    inputs.iter().map(move |input| {
                        others
                            .clone()
                            .into_iter()
                            .chain([(name.clone(), json!(input))])
                            .collect()
                    })
                });
                longer.take(MAX_INPUTS).collect()
            })
    }

    /// The inputs that a provider exports now, with the default values that Git gives it.
    fn provided(&self, provider: &Object) -> Vec<Map<String, Value>> {
        let mut inputs: Vec<Map<_, _>> = crate::typed(&provider.0["status"]["exportedInputs"]);
        if let Some(in_git) =
            self.in_git(&json!({"kind": provider.kind(), "name": provider.name()}))
        {
            for input in &mut inputs {
                input.retain(|name, _| name == "id" || provider.text("/spec/type") != "Static");
                input.append(&mut crate::typed(&in_git.0["spec"]["defaultValues"]));
            }
        }
        inputs
    }
}
