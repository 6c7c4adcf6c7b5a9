//! Reads the signs of a migration from one container: its names, its command, its scripts and its switches.
//!
//! Guarantees: the address, the client or the volume of a database is no sign, and neither is a switch that is off.

use super::{Stage, name, version};
use regraft_model::Object;
use serde_json::Value;

/// Programs whose only job is to migrate. Those with "migrat" in their name need no entry.
const TOOLS: [&str; 12] = [
    "alembic",
    "dbmate",
    "dbsync",
    "dbup",
    "flyway",
    "hbm2ddl",
    "liquibase",
    "pgroll",
    "phinx",
    "skeema",
    "sqitch",
    "updatedb",
];
/// One of these beside one of [`VERBS`] is a migration, as in `airflow db upgrade`, `prisma db push` or `update-schema`.
const SUBJECTS: [&str; 3] = ["db", "database", "schema"];
const VERBS: [&str; 7] = [
    "apply",
    "prepare",
    "push",
    "sync",
    "synchronize",
    "update",
    "upgrade",
];
/// Other pairs of words that name one.
const PHRASES: [[&str; 2]; 9] = [
    ["auto", "upgrade"],
    ["ddl", "auto"],
    ["drush", "updb"],
    ["mysql", "upgrade"],
    ["occ", "upgrade"],
    ["pg", "upgrade"],
    ["py", "upgrade"],
    ["sentry", "upgrade"],
    ["setup", "upgrade"],
];
/// Words that turn the meaning of a switch round, as in `SKIP_MIGRATIONS`.
const NEGATIONS: [&str; 5] = ["disable", "disabled", "no", "skip", "without"];
const ON: [&str; 10] = [
    "1", "always", "auto", "enabled", "latest", "on", "true", "up", "update", "yes",
];
const OFF: [&str; 4] = ["0", "false", "no", "off"];

/// The part of a container that shows a migration. `settings` are the ConfigMaps and Secrets that it reads.
pub(super) fn sign(
    owner: &Object,
    container: &Value,
    stage: Stage,
    settings: &[&Object],
) -> Option<&'static str> {
    let parts = ["command", "args"].map(|field| container[field].as_array());
    let parts = parts.into_iter().flatten().flatten();
    let command = parts
        .filter_map(Value::as_str)
        .collect::<Vec<_>>()
        .join(" ");
    let program = version(container).split([':', '@']).next();
    // A service may have migrations as its business, and then names everything after them.
    let is_named = if stage == Stage::Task {
        names_migration(owner.name()) || names_migration(name(container))
    } else {
        names_migration(name(container)) && (stage == Stage::Init || !names_migration(owner.name()))
    };
    let files: Vec<(&str, &str)> = settings.iter().flat_map(|object| entries(object)).collect();
    let runs_script = files
        .iter()
        .any(|(file, text)| command.contains(*file) && is_script(file, text) && migrates(text));
    let mut variables = container["env"].as_array().into_iter().flatten();
    let has_switch = variables.any(|variable| {
        let value = variable["value"].as_str().unwrap_or_default();
        is_switched_on(name(variable), value) || has_flag(value)
    }) || files.iter().any(|(key, text)| {
        let mut lines = code_lines(text).filter_map(|line| line.split_once(['=', ':']));
        is_switched_on(key, text) || lines.any(|(key, value)| is_switched_on(key, value))
    });
    let has_tool_image = stage != Stage::Main && program.is_some_and(names_migration);
    [
        (migrates(&command), "its command"),
        (runs_script, "the script that it runs"),
        (has_switch, "its settings"),
        (is_named, "its name"),
        (has_tool_image, "its image"),
    ]
    .into_iter()
    .find_map(|(is_shown, sign)| is_shown.then_some(sign))
}

/// The keys and values of a ConfigMap or a Secret, as they stand in Git.
pub(super) fn entries(settings: &Object) -> impl Iterator<Item = (&str, &str)> {
    let maps = ["data", "stringData"].map(|field| settings.0[field].as_object());
    let all = maps.into_iter().flatten().flatten();
    all.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
}

fn is_script(file: &str, text: &str) -> bool {
    file.ends_with(".sh") || text.starts_with("#!")
}

/// Whether a command line or a shell script runs a migration.
fn migrates(script: &str) -> bool {
    let mut commands = code_lines(script).flat_map(|line| line.split([';', '&', '|']));
    commands.any(|command| {
        let all = command.split_whitespace();
        let (flags, plain): (Vec<&str>, Vec<&str>) = all
            .take_while(|word| !matches!(*word, "echo" | "printf") && !word.starts_with('#'))
            .partition(|word| word.starts_with('-') || word.contains('='));
        names_migration(&plain.join(" ")) || flags.into_iter().any(is_flag_on)
    })
}

fn code_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| !line.trim_start().starts_with('#'))
}

/// Whether a variable such as `JAVA_OPTS` holds a flag that switches migrations on.
fn has_flag(value: &str) -> bool {
    let mut flags = value.split_whitespace();
    flags.any(|flag| flag.starts_with('-') && is_flag_on(flag))
}

fn is_flag_on(flag: &str) -> bool {
    let (key, value) = flag.split_once('=').unwrap_or((flag, "true"));
    is_switched_on(key, value)
}

fn is_switched_on(key: &str, value: &str) -> bool {
    let value = value
        .trim_matches(|letter: char| !letter.is_alphanumeric())
        .to_lowercase();
    let words = words(key);
    let values: &[&str] = if is_negated(&words) { &OFF } else { &ON };
    values.contains(&value.as_str()) && mentions_migration(&words)
}

fn names_migration(text: &str) -> bool {
    let words = words(text);
    mentions_migration(&words) && !is_negated(&words)
}

fn is_negated(words: &[String]) -> bool {
    words.iter().any(|word| NEGATIONS.contains(&word.as_str()))
}

fn mentions_migration(words: &[String]) -> bool {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let is_word = |word: &&str| {
        let is_about_people = word.starts_with("immigra") || word.starts_with("emigra");
        (word.contains("migrat") && !is_about_people) || TOOLS.contains(word)
    };
    let is_phrase = |pair: &[&str]| {
        let (first, second) = (pair[0], pair[1]);
        (SUBJECTS.contains(&first) && VERBS.contains(&second))
            || (VERBS.contains(&first) && SUBJECTS.contains(&second))
            || PHRASES.contains(&[first, second])
    };
    // The options of goose stand between its name and its verb.
    let is_goose = words.contains(&"goose") && words.contains(&"up");
    words.iter().any(is_word) || words.windows(2).any(is_phrase) || is_goose
}

/// The words of a text in lower case. `skipMigrations` has two.
fn words(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for letter in text.chars() {
        if follows_lower_case && letter.is_uppercase() {
            spaced.push(' ');
        }
        follows_lower_case = letter.is_lowercase();
        spaced.push(if letter.is_alphanumeric() {
            letter
        } else {
            ' '
        });
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}
