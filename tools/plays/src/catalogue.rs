//! `tests/stacks/stacks.yaml`, which explains the fields.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::Deserialize;

/// The application that stands before every stack, in a namespace of its own.
pub(crate) const INGRESS: &str = "traefik";

/// One stack, with the routines and accidents of its applications.
pub(crate) struct Catalogue {
    pub(crate) name: String,
    pub(crate) stack: Stack,
    pub(crate) routines: Vec<Routine>,
    pub(crate) accidents: Vec<Accident>,
}

#[derive(Deserialize)]
struct File {
    stacks: BTreeMap<String, Stack>,
    routines: Vec<Routine>,
    accidents: Vec<Accident>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Stack {
    pub(crate) applications: Vec<String>,
    pub(crate) authorization: String,
    pub(crate) login: Option<Login>,
    #[serde(default)]
    pub(crate) setup: Vec<Request>,
    pub(crate) visits_per_second: f64,
    pub(crate) visits: Vec<Vec<Request>>,
    /// A path that gives 404.
    pub(crate) missing: String,
}

/// A command that prints the visitors' token.
#[derive(Clone, Deserialize)]
pub(crate) struct Login {
    pub(crate) pod: String,
    pub(crate) run: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Request {
    /// The method and the path.
    pub(crate) request: String,
    pub(crate) body: String,
    pub(crate) anonymous: bool,
    pub(crate) after_seconds: i64,
    /// A part of the right answer.
    pub(crate) expect: String,
    /// By name: a JSON pointer into the answer, or the name of a header.
    pub(crate) capture: BTreeMap<String, String>,
}

#[derive(Deserialize)]
pub(crate) struct Routine {
    pub(crate) file: String,
    pub(crate) either: [String; 2],
    pub(crate) author: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct Accident {
    pub(crate) name: String,
    pub(crate) pod: String,
    pub(crate) begin: Option<String>,
    pub(crate) end: Option<String>,
}

impl Catalogue {
    pub(crate) fn read(name: &str) -> Result<Self> {
        let path = folder().join("stacks.yaml");
        let mut file: File = serde_saphyr::from_str(&std::fs::read_to_string(&path)?)?;
        let stack = file.stacks.remove(name);
        let mut stack = stack.with_context(|| format!("{} has no stack {name}", path.display()))?;
        stack.applications.push(INGRESS.to_owned());
        let has = |name: &str| stack.applications.iter().any(|known| known == name);
        file.routines
            .retain(|routine| has(application_of(&routine.file)));
        file.accidents.retain(|accident| has(&accident.pod));
        Ok(Self {
            name: name.to_owned(),
            stack,
            routines: file.routines,
            accidents: file.accidents,
        })
    }
}

pub(crate) fn folder() -> PathBuf {
    regraft_testbed::checkout().join("tests/stacks")
}

pub(crate) fn application_of(file: &str) -> &str {
    file.split('/').next().unwrap_or(file)
}
