//! Parses one line of block-style YAML without its neighbours.

/// One line.
pub(super) struct Line<'a> {
    /// Its indentation.
    pub(super) start: usize,
    /// Characters before its text, including the dashes of list items.
    pub(super) text: usize,
    pub(super) key: Option<&'a str>,
    /// The text after the key, or the whole line if it has no key.
    pub(super) value: &'a str,
}

impl<'a> Line<'a> {
    pub(super) fn of(line: &'a str) -> Self {
        let whole = line.trim_start_matches(' ');
        let mut text = whole;
        while let Some(item) = text.strip_prefix("- ") {
            text = item.trim_start_matches(' ');
        }
        let (start, text_start) = (line.len() - whole.len(), line.len() - text.len());
        let text = text.trim_end();
        let is_plain = !text.starts_with(['"', '\'', '{', '[', '#']);
        let split = text
            .split_once(": ")
            .or_else(|| Some((text.strip_suffix(':')?, "")));
        let (key, value) = match split.filter(|_| is_plain) {
            Some((key, value)) => (Some(key), value.trim_start()),
            None => (None, text),
        };
        Self {
            start,
            text: text_start,
            key,
            value,
        }
    }

    /// Whether it is blank or a comment.
    pub(super) fn is_empty(&self) -> bool {
        self.key.is_none() && (self.value.is_empty() || self.value.starts_with('#'))
    }

    /// Whether it is `name:value`.
    pub(super) fn lacks_space(&self) -> bool {
        let Some((name, value)) = self.value.split_once(':') else {
            return false;
        };
        let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        self.key.is_none()
            && self.start == self.text
            && name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.chars().all(is_name)
            && !value.starts_with("//")
    }
}

/// The opening quote of a value, and the offset after its closing quote.
pub(super) fn closing_quote(value: &str) -> Option<(char, usize)> {
    let quote = value.chars().next().filter(|c| ['"', '\''].contains(c))?;
    let mut letters = value.char_indices().skip(1).peekable();
    while let Some((at, letter)) = letters.next() {
        let next = letters.peek().map(|(_, next)| *next);
        if (letter == '\\' && quote == '"')
            || (letter == quote && quote == '\'' && next == Some(quote))
        {
            letters.next();
        } else if letter == quote {
            return Some((quote, at + 1));
        }
    }
    None
}

/// Opened minus closed brackets in a line. Those in quotes do not count.
pub(super) fn open_brackets(line: &str) -> i64 {
    let (mut open, mut rest) = (0, line);
    while let Some(at) = rest.find(['{', '[', '}', ']', '"', '#']) {
        let found = &rest[at..];
        let length = match found.as_bytes().first() {
            Some(b'{' | b'[') => {
                open += 1;
                1
            }
            Some(b'}' | b']') => {
                open -= 1;
                1
            }
            Some(b'#') if rest[..at].ends_with(' ') => return open,
            Some(b'"') => closing_quote(found).map_or(found.len(), |(_, end)| end),
            _ => 1,
        };
        rest = &found[length..];
    }
    open
}
