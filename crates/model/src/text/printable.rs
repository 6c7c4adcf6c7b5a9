//! Text from people and clusters stays text in every view.
//!
//! Stored text is never changed. Each output applies [`printable`] last, and regraft's sentences cite others through [`quoted`].

use std::borrow::Cow;
use std::fmt::Write as _;

/// Whether a character drives a terminal, or reorders or breaks the text around it. Line feed and tab are layout, and pass.
#[must_use]
pub fn is_unprintable(character: char) -> bool {
    let is_control = character.is_control() && !matches!(character, '\n' | '\t');
    // Unicode's property Bidi_Control, and the separators of lines and paragraphs.
    is_control
        || matches!(
            character,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

/// The text with each [unprintable](is_unprintable) character spelled out as `\uXXXX`. A CRLF stays a line break.
///
/// JSON and double-quoted YAML read that spelling as the same character, so a serialized document keeps its meaning.
#[must_use]
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_unprintable) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        if is_unprintable(character) && !text[at..].starts_with("\r\n") {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    Cow::Owned(escaped)
}

/// The text on one [`printable`] line, so that it cannot pass for further lines of output.
#[must_use]
pub fn printable_line(text: &str) -> String {
    printable(text).replace("\r\n", " ").replace('\n', " ")
}

/// Somebody else's text for use in a sentence of regraft. Backticks mark regraft's own commands, so they become apostrophes.
#[must_use]
pub fn quoted(text: &str) -> String {
    printable_line(text).replace('`', "'")
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\u{1b}[2J\u{9b}1m\u{7f}\r\\\u{202e}b\u{2066}\n`reboot`";

    #[test]
    fn controls_are_spelled_out_and_ordinary_text_passes() {
        assert_eq!(
            quoted(HOSTILE),
            r"a\u001b[2J\u009b1m\u007f\u000d\\u202eb\u2066 'reboot'"
        );
        assert_eq!(quoted(&quoted(HOSTILE)), quoted(HOSTILE));
        let ordinary = "größer\tשלום 👩\u{200d}💻\r\n`code`\n";
        assert_eq!(printable(ordinary), ordinary);
    }

    #[test]
    fn printable_json_has_the_same_value() {
        let document = serde_json::json!({HOSTILE: [HOSTILE]});
        let printed = printable(&document.to_string()).into_owned();
        assert!(!printed.contains(is_unprintable), "{printed}");
        let parsed: serde_json::Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(parsed, document);
    }
}
