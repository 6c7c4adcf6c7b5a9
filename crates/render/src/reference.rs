//! Every field of the configuration in a repository, as a JSON Schema and as constants.

use crate::spec;
use regraft_model::config::CONFIG_API_VERSION;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

/// One field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub takes: &'static str,
    /// What holds without it; empty where it is required.
    pub default: &'static str,
    /// A value, as it is written in YAML.
    pub example: &'static str,
    /// What it does.
    pub does: &'static str,
}

/// One kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kind {
    /// Its name.
    pub name: &'static str,
    /// What it is for.
    pub does: &'static str,
    /// Fields of its `spec`.
    pub fields: &'static [Field],
}

/// A field.
#[must_use]
pub const fn field(
    name: &'static str,
    takes: &'static str,
    default: &'static str,
    example: &'static str,
    does: &'static str,
) -> Field {
    Field {
        name,
        takes,
        default,
        example,
        does,
    }
}

macro_rules! kinds {
    ($($kind:ident),+) => {
        /// The kinds of `.regraft/`.
        pub const KINDS: &[Kind] = &[$(spec::$kind::KIND),+];

        /// The names of a kind's fields.
        pub(crate) fn names(kind: &str) -> &'static [&'static str] {
            match kind {
                $(stringify!($kind) => spec::$kind::NAMES,)+
                _ => &[],
            }
        }

        fn specs(generator: &mut SchemaGenerator) -> Vec<Schema> {
            vec![$(generator.subschema_for::<spec::$kind>()),+]
        }
    };
}

kinds!(
    Cluster,
    Application,
    Policy,
    Playbook,
    Boundary,
    HealthCheck,
    Operation
);

/// One object in `.regraft/`.
#[derive(JsonSchema)]
#[schemars(rename = ".regraft", schema_with = "document")]
pub struct Document;

/// Defines the `spec` of each kind under the kind's name.
fn document(generator: &mut SchemaGenerator) -> Schema {
    let names: Vec<&str> = KINDS.iter().map(|kind| kind.name).collect();
    let by_kind = names.iter().zip(specs(generator)).map(|(name, spec)| {
        json!({
            "if": {"properties": {"kind": {"const": name}}, "required": ["kind"]},
            "then": {"properties": {"spec": spec}},
        })
    });
    json_schema!({
        "type": "object",
        "properties": {
            "apiVersion": {"const": CONFIG_API_VERSION},
            "kind": {"enum": names},
            "metadata": spec::Metadata::json_schema(generator),
            "spec": true,
        },
        "required": ["apiVersion", "kind", "metadata"],
        "additionalProperties": false,
        "allOf": by_kind.collect::<Value>(),
    })
}
