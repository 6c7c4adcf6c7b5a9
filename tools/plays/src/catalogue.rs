//! `stacks.yaml` and `changes.yaml` in `tests/stacks`, which explain the fields.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result};
use regraft_plays::Kind;
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The application that stands before every stack, in a namespace of its own.
pub(crate) const INGRESS: &str = "traefik";

/// One stack, with the routines, accidents and entries of its applications.
pub(crate) struct Catalogue {
    pub(crate) name: String,
    pub(crate) stack: Stack,
    pub(crate) routines: Vec<Routine>,
    pub(crate) accidents: Vec<Accident>,
    pub(crate) entries: Vec<Entry>,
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
    /// It prints the visitors' token.
    pub(crate) login: Option<PodCommand>,
    #[serde(default)]
    pub(crate) setup: Vec<Request>,
    pub(crate) visits_per_second: f64,
    pub(crate) visits: Vec<Vec<Request>>,
    /// A path that gives 404.
    pub(crate) missing: String,
}

/// A shell command in a ready pod of an application.
#[derive(Clone, Deserialize)]
pub(crate) struct PodCommand {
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

/// A commit that no mutation can make.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Entry {
    pub(crate) kind: Kind,
    pub(crate) message: String,
    #[serde(default)]
    pub(crate) prepare: Vec<Edit>,
    #[serde(default)]
    pub(crate) edits: Vec<Edit>,
    /// The files whose first routine is part of the commit.
    #[serde(default)]
    pub(crate) routines: Vec<String>,
    pub(crate) undo: Option<PodCommand>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Edit {
    pub(crate) file: String,
    pub(crate) from: String,
    pub(crate) to: String,
}

impl Catalogue {
    pub(crate) fn read(name: &str) -> Result<Self> {
        let mut file: File = parse("stacks.yaml")?;
        let stack = file.stacks.remove(name);
        let mut stack = stack.with_context(|| format!("stacks.yaml has no stack {name}"))?;
        stack.applications.push(INGRESS.to_owned());
        let has = |name: &str| stack.applications.iter().any(|known| known == name);
        file.routines
            .retain(|routine| has(application_of(&routine.file)));
        file.accidents.retain(|accident| has(&accident.pod));
        let mut entries = entries()?;
        entries.retain(|entry| entry.files().all(|file| has(application_of(file))));
        Ok(Self {
            name: name.to_owned(),
            stack,
            routines: file.routines,
            accidents: file.accidents,
            entries,
        })
    }

    pub(crate) fn can_play(&self, kind: Kind) -> bool {
        if kind == Kind::TwoFaults {
            return !self.callees_and_callers().is_empty();
        }
        !kind.has_entries() || self.entries.iter().any(|entry| entry.kind == kind)
    }

    /// Pairs of mistakes that need no preparation. A stack lists an application before its callers, so the second mistake is in
    /// the last application that has one.
    pub(crate) fn callees_and_callers(&self) -> Vec<[&Entry; 2]> {
        let position = |entry: &Entry| {
            let application = application_of(entry.files().next()?);
            let mut applications = self.stack.applications.iter();
            applications.position(|name| name == application)
        };
        let mut mistakes: Vec<&Entry> = self.entries.iter().collect();
        mistakes.retain(|entry| entry.kind == Kind::Harms && entry.prepare.is_empty());
        let front = mistakes.iter().filter_map(|entry| position(entry)).max();
        let (callers, callees): (Vec<&Entry>, Vec<&Entry>) = mistakes
            .into_iter()
            .partition(|entry| position(entry) == front);
        let mut pairs = Vec::new();
        for callee in callees {
            pairs.extend(callers.iter().map(|caller| [callee, *caller]));
        }
        pairs
    }
}

impl Routine {
    /// The end of a line that the text has, and the one that replaces it.
    pub(crate) fn direction(&self, text: &str) -> [String; 2] {
        let [first, second] = self.either.each_ref().map(|end| format!("{end}\n"));
        if text.contains(&first) {
            [first, second]
        } else {
            [second, first]
        }
    }
}

impl Entry {
    pub(crate) fn files(&self) -> impl Iterator<Item = &String> {
        let edits = self.edits.iter().chain(&self.prepare);
        self.routines.iter().chain(edits.map(|edit| &edit.file))
    }
}

pub(crate) fn stack_names() -> Result<Vec<String>> {
    Ok(parse::<File>("stacks.yaml")?.stacks.into_keys().collect())
}

/// The entries of all stacks.
pub(crate) fn entries() -> Result<Vec<Entry>> {
    parse("changes.yaml")
}

fn parse<T: DeserializeOwned>(name: &str) -> Result<T> {
    let text = std::fs::read_to_string(folder().join(name))?;
    serde_saphyr::from_str(&text).with_context(|| format!("read {name}"))
}

pub(crate) fn folder() -> PathBuf {
    regraft_testbed::checkout().join("tests/stacks")
}

pub(crate) fn application_of(file: &str) -> &str {
    file.split('/').next().unwrap_or(file)
}
