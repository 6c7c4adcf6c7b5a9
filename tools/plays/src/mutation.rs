//! Changes one value of a file, or drops a key or an object. It knows the structure of files, and nothing about programs.

use std::ops::Range;
use std::sync::LazyLock;

use rand::Rng;
use rand::seq::SliceRandom;
use regex::Regex;

/// Words that people exchange for each other.
const ALTERNATIVES: &[&[&str]] = &[
    &["true", "false"],
    &["on", "off"],
    &["yes", "no"],
    &["http", "https"],
    &["disable", "require"],
    &["session", "transaction", "statement"],
    &["Prefix", "Exact"],
    &["PathPrefix", "Path"],
    &["websecure", "web"],
    &["json", "pickle"],
    &["info", "warning"],
    &["s", "ms", "m"],
    &["mb", "kb"],
];

static TOKEN: LazyLock<Regex> = LazyLock::new(|| pattern("[0-9]+|[A-Za-z]+"));
/// The indentation and the key of a line in YAML, INI, a list of flags, or a file of directives.
static KEY: LazyLock<Regex> = LazyLock::new(|| pattern(r"^\s*(- )?([\w./-]+(:( |$)| ?= ?| ))?"));
/// Lines that say what an object is, and those in YAML's flow style: the stacks write their plumbing that way.
static PLUMBING: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^(apiVersion:|  name:|---|\[)|(:|-) [\[{]"));

/// A changed file.
pub(crate) struct Mutation {
    pub(crate) file: String,
    pub(crate) text: String,
    /// The index of the line whose value changed; none if lines were dropped.
    pub(crate) line: Option<usize>,
    /// For people.
    pub(crate) summary: String,
}

/// Each line with a value is equally likely. `files` has the path and the text of each.
pub(crate) fn draw(files: &[(String, String)], random: &mut impl Rng) -> Option<Mutation> {
    let places = files.iter().flat_map(|(file, text)| {
        let lines = text.lines().enumerate();
        let lines = lines.filter(|(_, line)| !tokens(line).is_empty());
        lines.map(move |(index, _)| (file, text, index))
    });
    let (file, text, index) = *places.collect::<Vec<_>>().choose(random)?;
    let mut lines: Vec<&str> = text.lines().collect();
    let line = lines[index];
    if !line.starts_with("kind:") && !random.gen_bool(0.15) {
        return change_value(file, text, index, random);
    }
    lines.drain(extent(&lines, index));
    Some(Mutation {
        file: file.clone(),
        text: lines.join("\n") + "\n",
        line: None,
        summary: format!("{file}:{}: drop `{}`", index + 1, line.trim()),
    })
}

/// Changes the line of an earlier mutation once more.
pub(crate) fn draw_again(earlier: &Mutation, random: &mut impl Rng) -> Option<Mutation> {
    change_value(&earlier.file, &earlier.text, earlier.line?, random)
}

fn change_value(file: &str, text: &str, index: usize, random: &mut impl Rng) -> Option<Mutation> {
    let mut lines: Vec<&str> = text.lines().collect();
    let line = lines[index];
    let token = tokens(line).choose(random)?.clone();
    let mut changed = line.to_owned();
    changed.replace_range(token.clone(), &another(&line[token], random));
    lines[index] = &changed;
    let summary = format!("`{}` becomes `{}`", line.trim(), changed.trim());
    Some(Mutation {
        file: file.to_owned(),
        text: lines.join("\n") + "\n",
        line: Some(index),
        summary: format!("{file}:{}: {summary}", index + 1),
    })
}

/// The numbers and words of a line's value. No revert brings the data of a claim back, so claims stay.
fn tokens(line: &str) -> Vec<Range<usize>> {
    if PLUMBING.is_match(line) || line == "kind: PersistentVolumeClaim" {
        return Vec::new();
    }
    let value = KEY.find(line).map_or(0, |key| key.end());
    let all = TOKEN.find_iter(line).map(|token| token.range());
    all.filter(|token| token.start >= value).collect()
}

/// The lines of an object, or of a key with its children.
fn extent(lines: &[&str], index: usize) -> Range<usize> {
    let depth = |at: usize| lines[at].len() - lines[at].trim_start().len();
    let mut later = index + 1..lines.len();
    if lines[index].starts_with("kind:") {
        let start = (0..index).rfind(|at| lines[*at] == "---").unwrap_or(0);
        return start..later.find(|at| lines[*at] == "---").unwrap_or(lines.len());
    }
    let end = later.find(|at| depth(*at) <= depth(index));
    index..end.map_or(lines.len(), |end| {
        end + usize::from(lines[index].ends_with('{'))
    })
}

fn another(token: &str, random: &mut impl Rng) -> String {
    let mut others: Vec<String> = if let Ok(number) = token.parse::<u64>() {
        // Ten times the pods would starve the other plays.
        let more = if number == 1 { 2 } else { number * 10 };
        let numbers = [
            0,
            1,
            number / 100,
            number / 10,
            number / 10,
            number + 1,
            more,
        ];
        numbers.iter().map(u64::to_string).collect()
    } else if let Some(words) = ALTERNATIVES.iter().find(|words| words.contains(&token)) {
        words.iter().map(|word| (*word).to_owned()).collect()
    } else {
        let mut shorter = token.to_owned();
        shorter.remove(random.gen_range(0..token.len()));
        vec![shorter, format!("{token}s"), format!("{token}2")]
    };
    others.retain(|other| other != token);
    others.swap_remove(random.gen_range(0..others.len()))
}

pub(crate) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("each pattern is a valid constant")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    fn check(text: &str, expected: &[&str]) {
        let files = [("file".to_owned(), text.to_owned())];
        let drawn = (0..200).filter_map(|seed| draw(&files, &mut ChaCha8Rng::seed_from_u64(seed)));
        let drawn: BTreeSet<_> = drawn.map(|mutation| mutation.text).collect();
        assert_eq!(Vec::from_iter(drawn), expected);
    }

    #[test]
    fn a_value_changes_and_its_key_stays() {
        check("a:\n  tls: true\n", &["a:\n", "a:\n  tls: false\n"]);
        check("- --size=1\n", &["\n", "- --size=0\n", "- --size=2\n"]);
        check("fsync = on\n", &["\n", "fsync = off\n"]);
    }

    #[test]
    fn an_object_goes_whole_and_a_claim_stays() {
        let claim = "kind: PersistentVolumeClaim\n";
        check(
            &format!("{claim}---\napiVersion: v1\nkind: Service\nspec: {{a: 1}}\n"),
            &[claim],
        );
    }
}
