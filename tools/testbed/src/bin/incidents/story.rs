//! What a person wants to read about an incident that went wrong.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context as _, Result};

use crate::verdict::Verdict;
use crate::world::World;

pub(crate) const FILE: &str = "story.txt";

/// Writes `story.txt` beside the member's log.
pub(crate) fn write(world: &World<'_>, verdict: &Verdict) -> Result<()> {
    let mut text = String::new();
    let mut chapter = |title: &str, content: Result<String>| {
        let content = content.unwrap_or_else(|error| format!("{error:#}"));
        writeln!(text, "== {title}\n{}\n", content.trim_end())
    };
    chapter("expected", Ok(verdict.expected.join("\n")))?;
    chapter("happened", Ok(verdict.complaints().join("\n")))?;
    let regraft = |arguments: &[&str]| Ok(world.regraft.regraft(arguments)?);
    chapter(
        "applications",
        regraft(&["get", "applications", "-o", "wide"]),
    )?;
    chapter("services", regraft(&["get", "services"]))?;
    for incident in world.incidents().unwrap_or_default() {
        let id = incident["id"].as_str().unwrap_or_default();
        chapter("incident", regraft(&["describe", "incident", id, "--all"]))?;
    }
    chapter("commits", world.history())?;
    chapter("pods", world.kubectl("get pods -o wide"))?;
    chapter("last words", world.last_words())?;
    chapter("nodes", world.kubectl("get nodes"))?;
    let events = "get events --sort-by=.lastTimestamp";
    chapter("events", world.kubectl(events))?;
    let path = world.dir().join(FILE);
    std::fs::write(&path, text).with_context(|| format!("write {}", path.display()))
}

/// Whether any incident below this folder left one.
pub(crate) fn is_any_in(dir: &Path) -> bool {
    let mut entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.path().join(FILE).exists())
}
