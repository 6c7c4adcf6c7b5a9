//! Text to schema, and the parser's errors into words a person can act on.

use super::schema::File;
use regraft_model::problem::{Location, Problem, Severity};
use regraft_render::YamlBudget;
use serde_saphyr::{Error, UserMessageFormatter};

/// Fields in which people would put a secret; the file may only say where it is.
const SECRET_FIELDS: [&str; 5] = ["password", "token", "passphrase", "sshKey", "privateKey"];

/// What to do about no configuration at all.
pub(super) const MINIMUM: &str = "let `regraft up` write a configuration file; the shortest configuration has three lines: `member: {id: 1}`, `cluster: home` and `dataDir: data`";

/// Longest value that a message repeats, in characters.
const VALUE_CHARS_MAX: usize = 40;

/// The first thing that keeps a file from being read.
pub(super) struct Mistake {
    pub(super) problem: Problem,
    /// The field that is missing, if that is it.
    pub(super) missing: Option<String>,
    /// Whether there is nothing to read.
    pub(super) is_empty: bool,
    /// Whether it is no YAML from there on.
    pub(super) is_syntax: bool,
}

pub(super) fn parse(file: &str, text: &str) -> Result<File, Box<Mistake>> {
    parse_as(file, text)
}

pub(super) fn parse_as<T: serde::de::DeserializeOwned>(
    file: &str,
    text: &str,
) -> Result<T, Box<Mistake>> {
    // The parser has a budget of its own, but a larger one, and its error does not say that aliases are the cause.
    if let Some(problem) = YamlBudget::default().refusal(file, text.as_bytes()) {
        return Err(Box::new(Mistake {
            problem,
            missing: None,
            is_empty: false,
            is_syntax: true,
        }));
    }
    let options = serde_saphyr::options! { with_snippet: false };
    serde_saphyr::from_str_with_options(text, options).map_err(|error| {
        let error: Error = error;
        let bare = error.without_snippet();
        Box::new(Mistake {
            problem: hinted(file, text, &error).unwrap_or_else(|| explain(file, text, &error)),
            missing: match bare {
                Error::SerdeMissingField { field, .. } => Some(field.to_string()),
                _ => None,
            },
            is_empty: matches!(bare, Error::Eof { .. }),
            is_syntax: matches!(
                bare,
                Error::ExternalMessage { .. }
                    | Error::MultipleDocuments { .. }
                    | Error::Budget { .. }
            ),
        })
    })
}

/// Whether a file says how to reach clusters, and nothing of a member.
pub(super) fn is_kubeconfig(text: &str) -> bool {
    let is_mark = |line: &str| ["kind: Config", "\"kind\": \"Config\""].contains(&line);
    let mut lines = text.lines().map(|line| line.trim().trim_end_matches(','));
    lines.any(is_mark) && text.contains("contexts")
}

/// What a person did, where the parser would say what it expected.
fn hinted(file: &str, text: &str, error: &Error) -> Option<Problem> {
    let is_of_syntax = matches!(
        error.without_snippet(),
        Error::ExternalMessage { .. } | Error::Unexpected { .. }
    );
    let at = error.location().filter(|_| is_of_syntax)?;
    let hint = regraft_render::hint(text, usize::try_from(at.line()).ok()?)?;
    Some(Problem {
        location: Location {
            file: file.to_owned(),
            line: u32::try_from(hint.line).unwrap_or(u32::MAX),
            column: u32::try_from(hint.column).unwrap_or(u32::MAX),
        },
        severity: Severity::Error,
        reason: "Invalid".to_owned(),
        message: hint.message,
        action: hint.action,
    })
}

fn explain(file: &str, text: &str, error: &Error) -> Problem {
    let error = error.without_snippet();
    let location = error.location().map_or(
        Location {
            file: file.to_owned(),
            line: 0,
            column: 0,
        },
        |at| location(file, &at),
    );
    let of_field = match field_at(text, &location) {
        Some(field) => format!(" of `{field}`"),
        None => String::new(),
    };
    let (reason, message, action) = match error {
        Error::Eof { .. } => ("Empty", "the file is empty".to_owned(), MINIMUM.to_owned()),
        Error::MultipleDocuments { .. } => (
            "Invalid",
            "the file contains more than one YAML document".to_owned(),
            "keep one document, without `---` after it".to_owned(),
        ),
        Error::NullIntoString { .. } => (
            "WrongType",
            format!("the value{of_field} is empty, but must be text"),
            "write the value".to_owned(),
        ),
        Error::InvalidScalar { ty, .. } => (
            "WrongType",
            // Neither numbers nor flags are secrets.
            format!(
                "the value{of_field} is `{}`, not {}",
                value_at(text, &location),
                in_words(ty)
            ),
            "correct the value".to_owned(),
        ),
        Error::Budget { .. } => (
            "TooLarge",
            "the file is too large or too deeply nested to be a configuration".to_owned(),
            "pass the right file with --config".to_owned(),
        ),
        Error::SerdeUnknownField { field, .. } if SECRET_FIELDS.contains(&field.as_str()) => (
            "PlainSecret",
            format!("`{field}` would put a secret into this file"),
            format!(
                "write the secret to a file of mode 0600 and set `{field}File`, or set `{field}Env` to an environment variable"
            ),
        ),
        Error::SerdeUnknownField { field, .. } if field.contains(':') => (
            "Invalid",
            "there is no space after the colon".to_owned(),
            "write `name: value`".to_owned(),
        ),
        Error::DuplicateMappingKey { key: Some(key), .. } => (
            "Duplicate",
            format!("`{key}` is set twice"),
            "keep one of the two".to_owned(),
        ),
        Error::SerdeUnknownField {
            field, expected, ..
        } => (
            "UnknownField",
            format!("`{field}` is not a known field here"),
            one_of(field, expected),
        ),
        Error::SerdeMissingField { field, .. } => (
            "MissingField",
            format!("`{field}` is missing"),
            format!("add `{field}:`"),
        ),
        Error::SerdeUnknownVariant {
            variant, expected, ..
        } => (
            "UnknownValue",
            format!("`{variant}` is not a valid value here"),
            one_of(variant, expected),
        ),
        Error::SerdeInvalidType {
            unexpected,
            expected,
            ..
        }
        | Error::SerdeInvalidValue {
            unexpected,
            expected,
            ..
        } => (
            "WrongType",
            format!("expected {expected}, found {unexpected}"),
            "correct the value".to_owned(),
        ),
        Error::UnknownAnchor { .. } => (
            "Invalid",
            "a value that starts with `*` is a YAML alias, and no anchor has this name".to_owned(),
            "put the value in quotes, or define the anchor above".to_owned(),
        ),
        Error::Unexpected { expected, .. } => (
            "WrongType",
            format!("expected {} here", kind_in_words(expected)),
            "correct the value".to_owned(),
        ),
        other => (
            "Invalid",
            without_place(&other.render_with_formatter(&UserMessageFormatter)),
            "correct the file".to_owned(),
        ),
    };
    Problem {
        location,
        severity: Severity::Error,
        reason: reason.to_owned(),
        message,
        action,
    }
}

/// The name of the field whose value stands at a place.
fn field_at<'a>(text: &'a str, at: &Location) -> Option<&'a str> {
    let line = usize::try_from(at.line).ok()?.checked_sub(1)?;
    let line = text.lines().nth(line)?;
    let column = usize::try_from(at.column).ok()?.saturating_sub(1);
    let end = line
        .char_indices()
        .nth(column)
        .map_or(line.len(), |it| it.0);
    // An empty value stands at its key, or behind it.
    let before = line.get(..end)?.trim_end();
    let before = before.split(" #").next()?.trim_end();
    let before = before.strip_suffix(':').unwrap_or(before);
    let start = before
        .rfind(|letter: char| !letter.is_alphanumeric())
        .map_or(0, |place| place + 1);
    before.get(start..).filter(|name| !name.is_empty())
}

/// The value at a place, up to where the next one may begin.
fn value_at(text: &str, at: &Location) -> String {
    let line = usize::try_from(at.line).unwrap_or(1).saturating_sub(1);
    let column = usize::try_from(at.column).unwrap_or(1).saturating_sub(1);
    let line = text.lines().nth(line).unwrap_or_default();
    let value = line
        .chars()
        .skip(column)
        .take_while(|it| !",}]#".contains(*it));
    let value: String = value.take(VALUE_CHARS_MAX).collect();
    value.trim().to_owned()
}

/// A type of the program as people say it.
fn in_words(name: &str) -> &str {
    match name {
        "bool" => "true or false",
        name if name.starts_with(['u', 'i']) => "a whole number",
        name if name.starts_with('f') => "a number",
        name => name,
    }
}

/// What the parser expected, as people say it.
fn kind_in_words(expected: &str) -> &str {
    match expected {
        "mapping start" => "a group of fields (`name: value`)",
        "sequence start" => "a list",
        "string scalar" => "a single value",
        other => other,
    }
}

pub(super) fn location(file: &str, at: &serde_saphyr::Location) -> Location {
    Location {
        file: file.to_owned(),
        line: u32::try_from(at.line()).unwrap_or(u32::MAX),
        column: u32::try_from(at.column()).unwrap_or(u32::MAX),
    }
}

fn one_of(given: &str, expected: &[&'static str]) -> String {
    match regraft_render::closest(given, expected.iter().copied()) {
        Some(name) => format!("did you mean `{name}`?"),
        None => format!("one of: {}", expected.join(", ")),
    }
}

/// The place is told by the problem's location already.
fn without_place(text: &str) -> String {
    let text = text.lines().next().unwrap_or_default();
    let cut = text.find(" at line ").unwrap_or(text.len());
    text[..cut].trim_end_matches([',', ':']).to_owned()
}
