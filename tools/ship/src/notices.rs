//! The licences and copyright notices of all parts, as one text.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use crate::parts::Part;
use crate::run;

const RULE: &str =
    "================================================================================";

/// Each text appears once, below the names of its parts.
pub(crate) fn text(parts: &[Part]) -> Result<String> {
    let mut users: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for part in parts {
        let texts = part.notices.iter().map(|file| run::read_text(file));
        let mut texts = texts.collect::<Result<Vec<_>>>()?;
        if texts.is_empty() {
            let licence = part.licence.as_deref().unwrap_or("not named");
            texts.push(format!(
                "Its package holds no licence file. Its licence is {licence}."
            ));
        }
        for text in texts {
            let names = users.entry(text.trim_end().to_owned()).or_default();
            names.insert(format!("{} {}\n", part.name, part.version));
        }
    }
    let mut sections: Vec<String> = users
        .into_iter()
        .map(|(text, names)| format!("\n{RULE}\n{}{RULE}\n{text}\n", String::from_iter(names)))
        .collect();
    sections.sort();
    Ok(format!(
        "regraft contains these works of others.\n{}",
        sections.concat()
    ))
}
