//! Explains YAML syntax errors by their likely cause.
//!
//! A parser reports the token that it expected, often a line below the mistake. This module checks the nearby lines for
//! common mistakes. Call it only after a parser error. It never quotes a value, which may be a secret.
//! Assumptions: block style. Without a hint, the caller shows the parser's message.

use super::line::{Line, closing_quote, open_brackets};
use regraft_model::text::counted;

/// Lines before the one with the error that may have caused it.
const LINES_BEFORE: usize = 2;
/// Most lines that a quoted text or brackets may span before they count as closed.
const QUOTED_LINES_MAX: usize = 100;

/// Characters that look like those of YAML.
const LOOKALIKES: &[(char, &str)] = &[
    ('\u{a0}', "a no-break space"),
    ('\u{202f}', "a no-break space"),
    ('\u{3000}', "a full-width space"),
    ('\u{200b}', "an invisible space"),
    ('\u{ff1a}', "a full-width colon"),
    ('\u{201c}', "a curly quotation mark"),
    ('\u{201d}', "a curly quotation mark"),
];
/// YAML indicators that cannot begin a plain value.
const RESERVED: &[char] = &['@', '`', '%', '*', '&', '!'];
/// Git's conflict markers.
const CONFLICT: [&str; 3] = ["<<<<<<< ", "=======", ">>>>>>> "];
/// Words that a Helm template begins with, besides those that begin with a dot or a dollar.
const TEMPLATE_WORDS: [&str; 9] = [
    "if ",
    "else",
    "end",
    "range ",
    "with ",
    "define ",
    "include ",
    "template ",
    "/*",
];
/// The action for a line that may be a template, or literal text such as `{{ $labels.pod }}` in an alert.
pub(super) const QUOTE_OR_FILL: &str = "quote the braces if they are text. For a Helm chart, use its folder as `path`, or list it in `exclude`";
/// The action for a template among manifests.
pub(crate) const OUTPUT_OF_HELM: &str =
    "commit the output of `helm template`, or list the folder in the Application's `exclude`";

/// A mistake, and how to correct it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hint {
    /// The line, from 1.
    pub line: usize,
    /// The column, from 1.
    pub column: usize,
    /// The mistake.
    pub message: String,
    /// The one next action.
    pub action: String,
}

/// The likely cause of a syntax error at a line (from 1).
#[must_use]
pub fn hint(text: &str, line: usize) -> Option<Hint> {
    let lines: Vec<&str> = text.lines().collect();
    let near = Near {
        at: line.min(lines.len()).checked_sub(1)?,
        lines: &lines,
    };
    near.mistake()
}

/// Whether a line has a Helm template action.
pub(crate) fn is_template(line: &str) -> bool {
    line.split("{{").skip(1).any(|inner| {
        let inner = inner.trim_start_matches('-').trim_start();
        inner.starts_with(['.', '$']) || TEMPLATE_WORDS.iter().any(|word| inner.starts_with(word))
    })
}

/// The line with an error, among its neighbours.
struct Near<'a> {
    lines: &'a [&'a str],
    /// Its number, from 0.
    at: usize,
}

impl<'a> Near<'a> {
    /// The first mistake that explains the error. Certain causes come before likely ones.
    fn mistake(&self) -> Option<Hint> {
        let checks: [fn(&Near<'a>) -> Option<Hint>; 12] = [
            Self::conflict,
            Self::separator,
            Self::template,
            Self::lookalike,
            Self::tab,
            Self::bracket,
            Self::quote,
            Self::reserved,
            Self::no_space,
            Self::second_colon,
            Self::indentation,
            Self::no_colon,
        ];
        checks.iter().find_map(|check| check(self))
    }

    fn line(&self, at: usize) -> Line<'_> {
        Line::of(self.lines.get(at).copied().unwrap_or_default())
    }

    /// The line with the error, then those before it.
    fn before(&self) -> impl Iterator<Item = usize> + use<> {
        (self.at.saturating_sub(LINES_BEFORE)..=self.at).rev()
    }

    fn hint(&self, at: usize, message: impl Into<String>, action: &str) -> Option<Hint> {
        let line = self.lines.get(at).copied().unwrap_or_default();
        let before = line.chars().take_while(|c| c.is_whitespace()).count();
        Some(Hint {
            line: at + 1,
            column: before + 1,
            message: message.into(),
            action: action.to_owned(),
        })
    }

    fn conflict(&self) -> Option<Hint> {
        let is_mark = |at: &usize| {
            CONFLICT
                .iter()
                .any(|mark| self.lines[*at].starts_with(mark))
        };
        let found = self.before().find(is_mark)?;
        let message = "this is an unresolved merge conflict";
        let action = "keep one side, and remove the lines with `<<<<<<<`, `=======` and `>>>>>>>`";
        self.hint(found, message, action)
    }

    fn separator(&self) -> Option<Hint> {
        let is_dashes = |at: &usize| {
            let line = self.lines[*at].trim_end();
            line.len() > 1 && line != "---" && line.bytes().all(|byte| byte == b'-')
        };
        let found = self.before().find(is_dashes)?;
        let message = format!(
            "`{}` is not a valid separator between YAML documents",
            self.lines[found].trim_end()
        );
        self.hint(found, message, "write `---`")
    }

    fn template(&self) -> Option<Hint> {
        let line = self.lines[self.at];
        let is_one = is_template(line) || line.trim_start().starts_with("{%");
        let found = is_one.then_some(self.at)?;
        self.hint(
            found,
            "this is a template, which regraft does not render",
            QUOTE_OR_FILL,
        )
    }

    fn lookalike(&self) -> Option<Hint> {
        self.before().find_map(|at| {
            let line = self.lines[at];
            let found = LOOKALIKES.iter().find(|(c, _)| line.contains(*c));
            let (name, action) = match found {
                Some((_, name)) => (*name, "replace it with the plain ASCII character"),
                None if line.starts_with("```") => ("a Markdown code fence", "remove it"),
                None => return None,
            };
            self.hint(at, format!("this line has {name}"), action)
        })
    }

    fn tab(&self) -> Option<Hint> {
        let has_tab = |at: &usize| {
            let line = self.lines.get(*at).copied().unwrap_or_default();
            line.trim_start_matches(' ').starts_with('\t')
        };
        // After a plain text that could continue there, the parser stops a line early.
        let found = [self.at, self.at + 1].into_iter().find(has_tab)?;
        self.hint(
            found,
            "this line is indented with a tab",
            "indent it with spaces",
        )
    }

    fn quote(&self) -> Option<Hint> {
        let line = self.line(self.at);
        if let Some((quote, end)) = closing_quote(line.value)
            && !line.value[end..].trim_start().is_empty()
            && !line.value[end..].trim_start().starts_with('#')
        {
            let action = match quote {
                '\'' => "inside single quotes, write an apostrophe as `''`",
                _ => "write a `\"` within double quotes as `\\\"`",
            };
            return self.hint(self.at, "there is text after the closing quote", action);
        }
        let first = self.at.saturating_sub(QUOTED_LINES_MAX);
        let found = (first..=self.at).rev().find(|at| {
            let value = self.line(*at).value;
            value.starts_with(['"', '\'']) && closing_quote(value).is_none()
        })?;
        let quote = self.line(found).value.chars().next()?;
        let is_closed = self.lines[found + 1..]
            .iter()
            .take(self.at.saturating_sub(found + 1))
            .any(|line| line.contains(quote));
        if is_closed {
            None
        } else {
            self.hint(found, "the quote is not closed", "close it")
        }
    }

    fn bracket(&self) -> Option<Hint> {
        self.before().find_map(|at| {
            let bracket = self.line(at).value.chars().next()?;
            let close = match bracket {
                '{' => '}',
                '[' => ']',
                _ => return None,
            };
            let own = open_brackets(self.line(at).value);
            if own < 0 {
                return self.hint(at, format!("there is an extra `{close}`"), "remove it");
            }
            let below: i64 = self.lines[at + 1..]
                .iter()
                .map(|line| open_brackets(line))
                .sum();
            let message = format!("the `{bracket}` is not closed");
            if own > 0 && own + below > 0 {
                self.hint(at, message, &format!("close it with `{close}`"))
            } else {
                None
            }
        })
    }

    fn reserved(&self) -> Option<Hint> {
        let line = self.line(self.at);
        let first = line.value.chars().next().filter(|c| RESERVED.contains(c))?;
        let message = match first {
            '*' => "`*` starts a YAML alias, but no anchor has this name".to_owned(),
            first => format!("a value cannot begin with `{first}` unless it is quoted"),
        };
        self.hint(self.at, message, "quote the value if it is text")
    }

    fn no_space(&self) -> Option<Hint> {
        let found = self.before().find(|at| self.line(*at).lacks_space())?;
        let name = self.line(found).value.split(':').next()?;
        let message = format!("there is no space after `{name}:`");
        self.hint(found, message, "put a space after the colon")
    }

    fn second_colon(&self) -> Option<Hint> {
        let line = self.line(self.at);
        let is_plain = !line.value.starts_with(['"', '\'', '{', '[', '|', '>', '#']);
        let has_colon = line.value.contains(": ") || line.value.ends_with(':');
        let key = line.key.filter(|_| is_plain && has_colon)?;
        let message = format!("the value of `{key}` has a colon in it");
        self.hint(self.at, message, "quote the value")
    }

    /// A line whose indentation matches no line above it.
    fn indentation(&self) -> Option<Hint> {
        let own = self.line(self.at);
        let above = (0..self.at).rev().filter(|at| !self.line(*at).is_empty());
        let above: Vec<usize> = above.collect();
        let last = self.line(*above.first()?);
        let fits = |at: &usize| [self.line(*at).start, self.line(*at).text].contains(&own.start);
        let may_begin = if own.start > last.text {
            last.value.is_empty()
                || last.value.starts_with(['#', '&', '!'])
                || open_brackets(last.value) > 0
        } else {
            above.iter().any(fits)
        };
        if may_begin || own.is_empty() {
            return None;
        }
        let message = format!(
            "this line is indented by {}, but the line above by {}",
            counted(own.start, "space"),
            last.text
        );
        self.hint(self.at, message, "indent sibling fields equally")
    }

    fn no_colon(&self) -> Option<Hint> {
        let line = self.line(self.at);
        let is_bare = line.key.is_none() && !line.is_empty() && line.start == line.text;
        let above = self.lines[..self.at].iter().rev().take(QUOTED_LINES_MAX);
        let is_within = above.map(|line| open_brackets(line)).sum::<i64>() > 0;
        (is_bare && !is_within).then_some(())?;
        self.hint(
            self.at,
            "this line has no colon",
            "write `name: value`, or `name:` with its content indented below",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OBJECT: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n";

    /// The hint for a text with a syntax error at a line.
    fn explain(text: &str, line: usize) -> String {
        match hint(text, line) {
            Some(Hint {
                line,
                column,
                message,
                action,
            }) => format!("{line}:{column} {message} ({action})"),
            None => "-".to_owned(),
        }
    }

    #[test]
    fn common_mistakes_get_a_hint() {
        let cases = [
            ("cluster:home\ndataDir: data\n", 1),
            ("apiVersion:v1\nkind: ConfigMap\n", 2),
            ("a: b\n<<<<<<< HEAD\nc: d\n=======\n", 2),
            ("a: b\n--\nc: d\n", 2),
            ("a: b\n----\nc: d\n", 2),
            ("a:\n\tb: c\n", 2),
            ("a: b\nc: \"d\ne: f\n", 3),
            ("a: 'it's'\n", 1),
            ("a: {b: c\nd: {e: f}\n", 2),
            ("a: [b\n", 1),
            ("a: {b: c}}\n", 1),
            ("a: @b\n", 1),
            ("a:\n- *.example.com\n", 2),
            ("a: b: c\n", 1),
            ("a:\n  b: c\n d: e\n", 3),
            ("a:\n  b: c\n   d: e\n", 3),
            ("a:\n- b: c\n   d: e\n", 3),
            ("a: b\nmetadata\n  c: d\n", 2),
            ("a: b\n{{- if .Values.c }}\nd: e\n", 2),
            ("a: b\n{% if c %}\n", 2),
        ];
        let shown: Vec<String> = cases
            .iter()
            .map(|(text, line)| explain(text, *line))
            .collect();
        insta::assert_snapshot!(shown.join("\n"), @"
        1:1 there is no space after `cluster:` (put a space after the colon)
        1:1 there is no space after `apiVersion:` (put a space after the colon)
        2:1 this is an unresolved merge conflict (keep one side, and remove the lines with `<<<<<<<`, `=======` and `>>>>>>>`)
        2:1 `--` is not a valid separator between YAML documents (write `---`)
        2:1 `----` is not a valid separator between YAML documents (write `---`)
        2:2 this line is indented with a tab (indent it with spaces)
        2:1 the quote is not closed (close it)
        1:1 there is text after the closing quote (inside single quotes, write an apostrophe as `''`)
        1:1 the `{` is not closed (close it with `}`)
        1:1 the `[` is not closed (close it with `]`)
        1:1 there is an extra `}` (remove it)
        1:1 a value cannot begin with `@` unless it is quoted (quote the value if it is text)
        2:1 `*` starts a YAML alias, but no anchor has this name (quote the value if it is text)
        1:1 the value of `a` has a colon in it (quote the value)
        3:2 this line is indented by 1 space, but the line above by 2 (indent sibling fields equally)
        3:4 this line is indented by 3 spaces, but the line above by 2 (indent sibling fields equally)
        3:4 this line is indented by 3 spaces, but the line above by 2 (indent sibling fields equally)
        2:1 this line has no colon (write `name: value`, or `name:` with its content indented below)
        2:1 this is a template, which regraft does not render (quote the braces if they are text. For a Helm chart, use its folder as `path`, or list it in `exclude`)
        2:1 this is a template, which regraft does not render (quote the braces if they are text. For a Helm chart, use its folder as `path`, or list it in `exclude`)
        ");
    }

    #[test]
    fn valid_lines_get_no_hint() {
        for line in 1..=4 {
            assert_eq!(explain(OBJECT, line), "-");
        }
        for text in [
            "",
            "a: \"b\n  c\"\nd: e\n",
            "a: {b: c,\n  d: e}\nf: g\n",
            "- a: b\n  c: d\n- e: f\n",
            "a: http://b\n",
            "a: # c\n  b: d\n",
            "a: [\n  b]\n",
            "a: &c\n  b: d\n",
        ] {
            let last = text.lines().count();
            assert_eq!(explain(text, last), "-", "{text}");
        }
    }

    #[test]
    fn a_value_is_never_repeated() {
        for text in [
            "password:hunter2\na: b\n",
            "hunter2\n",
            "password: 'hunter2\na: b\n",
            "password: @hunter2\n",
            "password: hunter2: x\n",
        ] {
            for line in [1, 2] {
                assert!(!explain(text, line).contains("hunter2"), "{text}");
            }
        }
    }
}
