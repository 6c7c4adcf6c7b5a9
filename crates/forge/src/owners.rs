//! CODEOWNERS in the dialect of each forge.
//!
//! | Forge | Patterns | Owners of a file |
//! |---|---|---|
//! | GitHub | as in `.gitignore` | those of the last rule that matches |
//! | GitLab | globs; without a leading slash they match at any depth | those of the last match in each section |
//! | Gitea, Forgejo | regular expressions | those of every rule that matches |
//!
//! A line that cannot be read is skipped, as the forges do. So are mail addresses and roles, which name no account.

use crate::Kind;
use globset::GlobBuilder;
use regex::RegexBuilder;
use std::collections::BTreeMap;

/// Most reviewers of a pull request; GitHub takes 15.
pub const REVIEWERS_MAX: usize = 10;
/// GitHub ignores a larger file, too.
pub const FILE_BYTES_MAX: usize = 3 * 1024 * 1024;
/// Rules that are read.
const RULES_MAX: usize = 10_000;
/// Edited files whose owners are looked up.
const PATHS_MAX: usize = 100;
/// Longest pattern, and longest name of an owner.
const WORD_BYTES_MAX: usize = 255;
/// Memory of one compiled regular expression.
const REGEX_BYTES_MAX: usize = 256 * 1024;

/// A user, or a team or group with its organisation: `alice`, `acme/sre`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner(String);

impl Owner {
    /// Reads a name, with or without its `@`.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        let name = word.strip_prefix('@').unwrap_or(word);
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let is_name = |it: &str| !it.trim_matches('.').is_empty() && it.chars().all(is_allowed);
        (name.len() <= WORD_BYTES_MAX && name.split('/').all(is_name))
            .then(|| Self(name.to_owned()))
    }

    /// The name without `@`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The name of a team, without its organisation.
    pub(crate) fn team(&self) -> Option<&str> {
        self.0.rsplit_once('/').map(|(_, team)| team)
    }
}

/// Where a forge looks for the file. The first one that exists counts.
#[must_use]
pub fn places(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::GitHub => &[".github/CODEOWNERS", "CODEOWNERS", "docs/CODEOWNERS"],
        Kind::GitLab => &["CODEOWNERS", "docs/CODEOWNERS", ".gitlab/CODEOWNERS"],
        Kind::Gitea => &["CODEOWNERS", "docs/CODEOWNERS", ".gitea/CODEOWNERS"],
        Kind::Forgejo => &[
            "CODEOWNERS",
            "docs/CODEOWNERS",
            ".gitea/CODEOWNERS",
            ".forgejo/CODEOWNERS",
        ],
    }
}

/// The owners of these paths, each once, at most [`REVIEWERS_MAX`].
#[must_use]
pub fn owners(kind: Kind, file: &[u8], paths: &[String]) -> Vec<Owner> {
    if file.len() > FILE_BYTES_MAX {
        return Vec::new();
    }
    let text = String::from_utf8_lossy(file);
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    let lines = lines.filter(|it| !it.is_empty() && !it.starts_with('#'));
    let lines = lines.take(RULES_MAX);
    let paths = &paths[..paths.len().min(PATHS_MAX)];
    unique(match kind {
        Kind::GitHub => github(lines, paths),
        Kind::GitLab => gitlab(lines, paths),
        Kind::Gitea | Kind::Forgejo => gitea(lines, paths),
    })
}

/// The first [`REVIEWERS_MAX`] different owners. Forges ignore the case of names.
pub(crate) fn unique(all: impl IntoIterator<Item = Owner>) -> Vec<Owner> {
    let mut found: Vec<Owner> = Vec::new();
    for owner in all {
        let is_new = found.iter().all(|it| !it.0.eq_ignore_ascii_case(&owner.0));
        if is_new && found.len() < REVIEWERS_MAX {
            found.push(owner);
        }
    }
    found
}

fn github<'a>(lines: impl Iterator<Item = &'a str>, paths: &[String]) -> Vec<Owner> {
    let mut last = vec![Vec::new(); paths.len()];
    for line in lines {
        let (pattern, rest) = split(line);
        // GitHub has neither negation nor ranges.
        if pattern.starts_with('!') || pattern.contains('[') {
            continue;
        }
        let name = pattern.trim_matches('/');
        let glob = match pattern.trim_end_matches('/').contains('/') {
            true => name.to_owned(),
            false => format!("**/{name}"),
        };
        // Unlike in `.gitignore`, `docs/*` does not reach into folders.
        let globs = match pattern {
            "/" => vec!["**".to_owned()],
            _ if pattern.ends_with('/') => vec![format!("{glob}/**")],
            _ if pattern.ends_with("/*") => vec![glob],
            _ => vec![format!("{glob}/**"), glob],
        };
        let comment = rest.find('#').unwrap_or(rest.len());
        for index in globs.iter().flat_map(|it| matching(it, paths)) {
            last[index] = mentioned(&rest[..comment]);
        }
    }
    last.concat()
}

fn gitlab<'a>(lines: impl Iterator<Item = &'a str>, paths: &[String]) -> Vec<Owner> {
    // By path and section; none once a rule excludes the path from the section.
    let mut last: BTreeMap<(usize, String), Option<Vec<Owner>>> = BTreeMap::new();
    let (mut section, mut defaults) = (String::new(), Vec::new());
    for line in lines {
        let heading = line.trim_start_matches('^').strip_prefix('[');
        if let Some((name, rest)) = heading.and_then(|it| it.split_once(']')) {
            (section, defaults) = (name.to_lowercase(), mentioned(rest));
            continue;
        }
        let (rule, rest) = split(line);
        let pattern = rule.strip_prefix('!').unwrap_or(rule);
        let mut glob = match pattern.strip_prefix('/') {
            Some(anchored) => anchored.to_owned(),
            None => format!("**/{pattern}"),
        };
        if pattern.ends_with('/') {
            glob.push_str("**");
        }
        for index in matching(&glob, paths) {
            let known = last.entry((index, section.clone()));
            let known = known.or_insert_with(|| Some(Vec::new()));
            *known = match (&known, rest) {
                (None, _) => None,
                _ if rule.starts_with('!') => None,
                (_, "") => Some(defaults.clone()),
                _ => Some(mentioned(rest)),
            };
        }
    }
    last.into_values().flatten().flatten().collect()
}

fn gitea<'a>(lines: impl Iterator<Item = &'a str>, paths: &[String]) -> Vec<Owner> {
    let mut found = Vec::new();
    for line in lines {
        let words = unescaped_words(line);
        let Some((rule, names)) = words
            .split_first()
            .filter(|it| it.0.len() <= WORD_BYTES_MAX)
        else {
            continue;
        };
        let pattern = rule.strip_prefix('!').unwrap_or(rule);
        let whole = format!("^{}$", pattern.strip_prefix('/').unwrap_or(pattern));
        let Ok(regex) = RegexBuilder::new(&whole)
            .size_limit(REGEX_BYTES_MAX)
            .build()
        else {
            continue;
        };
        if paths
            .iter()
            .any(|it| regex.is_match(it) != rule.starts_with('!'))
        {
            found = unique(
                found
                    .into_iter()
                    .chain(names.iter().filter_map(|it| Owner::parse(it))),
            );
        }
    }
    found
}

/// The pattern, in which a backslash protects a space, and the rest of the line.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|c: char| {
        let ends = c.is_whitespace() && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        ends
    });
    let (pattern, rest) = line.split_at(end.unwrap_or(line.len()));
    (pattern, rest.trim())
}

/// Gitea takes one backslash from each escape before it reads a pattern, so a dot is written `\\.`.
fn unescaped_words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut chars) = (Vec::new(), String::new(), line.chars());
    while let Some(c) = chars.next() {
        match c {
            '\\' => word.extend(chars.next()),
            '#' => break,
            ' ' | '\t' => words.push(std::mem::take(&mut word)),
            c => word.push(c),
        }
    }
    words.push(word);
    words.retain(|it| !it.is_empty());
    words
}

fn mentioned(text: &str) -> Vec<Owner> {
    let words = text.split_whitespace().filter(|it| it.starts_with('@'));
    unique(words.filter_map(Owner::parse))
}

/// The indexes of the paths that a glob matches.
fn matching(glob: &str, paths: &[String]) -> Vec<usize> {
    // Most rules name a folder that no path has. Compiling costs far more than this look.
    let plain = glob.split(['*', '?', '[', '\\']).next().unwrap_or_default();
    if glob.len() > WORD_BYTES_MAX || !paths.iter().any(|it| it.starts_with(plain)) {
        return Vec::new();
    }
    // No forge knows alternatives in braces.
    let glob = glob.replace('{', "\\{").replace('}', "\\}");
    let Ok(glob) = GlobBuilder::new(&glob).literal_separator(true).build() else {
        return Vec::new();
    };
    let matcher = glob.compile_matcher();
    (0..paths.len())
        .filter(|it| matcher.is_match(&paths[*it]))
        .collect()
}
