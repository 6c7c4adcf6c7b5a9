//! Splits a file of settings, or a list of arguments, into its settings. Two commits to one file may change different ones.
//!
//! It knows no syntax: a line's first word names its setting, and the indentation gives its block. Settings with the same name in
//! one block are one field.

use regraft_model::hash::hash_of;
use serde_json::Value;
use std::collections::BTreeMap;

/// The texts of each setting, by a path that begins with a slash.
pub(crate) type Settings<'a> = BTreeMap<String, Vec<&'a str>>;

/// None for a value that is a single setting.
pub(crate) fn settings_of(value: &Value) -> Option<Settings<'_>> {
    match value {
        Value::String(text) if text.contains('\n') => Some(of_file(text)),
        Value::Array(items) => {
            let arguments: Option<Vec<&str>> = items.iter().map(Value::as_str).collect();
            arguments.map(of_arguments)
        }
        _ => None,
    }
}

fn of_file(text: &str) -> Settings<'_> {
    let mut settings = Settings::new();
    // The lines that the current one may belong to, each with its indentation and the hash of its block. Paths hold hashes, because
    // a line may be long and contain slashes.
    let mut blocks: Vec<(usize, u64)> = Vec::new();
    for line in text.lines() {
        let setting = line.trim();
        if setting.is_empty() || setting.starts_with('#') {
            continue;
        }
        let indentation = line.len() - line.trim_start().len();
        blocks.truncate(blocks.partition_point(|(outer, _)| *outer < indentation));
        let block = blocks.last().map_or(0, |(_, hash)| *hash);
        let path = format!("/{block:x}/{:x}", hash_of(name_of(setting)));
        settings.entry(path).or_default().push(setting);
        blocks.push((indentation, hash_of((block, setting))));
    }
    settings
}

/// An argument without a dash is a value of the flag before it.
fn of_arguments(arguments: Vec<&str>) -> Settings<'_> {
    let (mut settings, mut flag) = (Settings::new(), 0);
    for argument in arguments {
        if argument.starts_with('-') {
            flag = hash_of(name_of(argument));
        }
        let path = format!("/{flag:x}");
        settings.entry(path).or_default().push(argument);
    }
    settings
}

fn name_of(setting: &str) -> &str {
    let mut words = setting.split([' ', '\t', '=', ':', '>']);
    words.next().unwrap_or_default()
}
