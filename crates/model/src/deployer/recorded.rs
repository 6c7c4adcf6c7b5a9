//! A recipe in the record of a decision. A replay builds the objects from it again.

use super::Recipe;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};
use std::sync::Arc;

/// The kind of a link whose `spec` is a folder with its options. Records of format 4 hold those, and no live objects.
pub const RECORDED_FOLDER: &str = "RecordedFolder";

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Link {
    object: String,
    sources: Vec<String>,
    paths: Vec<String>,
    versions: Vec<(String, String)>,
    has_values: bool,
}

impl From<Link> for super::Link {
    fn from(link: Link) -> Self {
        Self {
            object: link.object.into(),
            sources: link.sources.into_iter().map(Arc::from).collect(),
            paths: link.paths,
            versions: link.versions,
            has_values: link.has_values,
        }
    }
}

impl From<super::Link> for Link {
    fn from(link: super::Link) -> Self {
        Self {
            object: link.object.to_string(),
            sources: link.sources.iter().map(ToString::to_string).collect(),
            paths: link.paths,
            versions: link.versions,
            has_values: link.has_values,
        }
    }
}

pub(super) fn serialize<S: Serializer>(
    recipe: &Option<Arc<Recipe>>,
    to: S,
) -> Result<S::Ok, S::Error> {
    recipe.as_deref().serialize(to)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<Arc<Recipe>>, D::Error> {
    let mut recipe = Value::deserialize(from)?;
    if recipe.get("definitions").is_some() {
        recipe["lineage"] = lineage_of_format_4(&recipe);
        recipe["origin"] = json!(["", ""]);
    }
    let recipe = Option::<Recipe>::deserialize(recipe).map_err(D::Error::custom)?;
    Ok(recipe.map(Arc::new))
}

fn lineage_of_format_4(recipe: &Value) -> Value {
    let (source, key) = (&recipe["source"], &recipe["definitions"][0]);
    let link = |folder: &Value| {
        let object =
            json!({"kind": RECORDED_FOLDER, "metadata": {"name": key["name"]}, "spec": folder});
        json!({"object": object.to_string(), "paths": folder["paths"]})
    };
    let Some(group) = key["group"]
        .as_str()
        .filter(|_| source["unbuildable"].is_string())
    else {
        return json!([link(source)]);
    };
    let metadata = json!({"name": key["name"], "namespace": key["namespace"]});
    let object = json!({"apiVersion": format!("{group}/v1"), "kind": key["kind"], "metadata": metadata, "spec": {}});
    let own = json!({"object": object.to_string(), "paths": source["paths"], "hasValues": true});
    json!([own, link(&recipe["parent"])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_keeps_the_lineage() {
        let link = crate::deployer::Link {
            object: r#"{"kind":"HelmRelease"}"#.into(),
            sources: vec![r#"{"kind":"HelmRepository"}"#.into()],
            paths: vec!["web".to_owned()],
            versions: vec![("web".to_owned(), "1.2.3".to_owned())],
            has_values: true,
        };
        let recipe = Some(Arc::new(Recipe {
            lineage: vec![link],
            ..Recipe::default()
        }));
        let record = serialize(&recipe, serde_json::value::Serializer).unwrap();
        assert_eq!(deserialize(record).unwrap(), recipe);
    }
}
