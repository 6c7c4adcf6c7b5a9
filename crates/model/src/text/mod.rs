//! Sanitises untrusted text before it is replicated, logged or committed: no secrets, one line, bounded length.
//!
//! This is the only redaction of the program. [`redact`] knows patterns, [`SecretValues`] knows values, and [`redact_fields`]
//! applies both to an object.
//!
//! Redaction errs on the side of taking out too much, except where kubelet's messages *name* secrets
//! (`secret "db-credentials" not found`, `key 'DB_PASSWORD'`): those names are the evidence.

mod fields;
mod images;
mod logins;
mod printable;
mod repeats;
mod secret_values;
#[cfg(test)]
mod tests;

pub use fields::redact_fields;
pub use printable::{is_unprintable, printable, printable_line, quoted};
pub use repeats::{SubjectError, without_repeats};
pub use secret_values::SecretValues;

/// The replacement for a secret.
pub const REDACTED: &str = "[redacted]";
/// Marks where a text was cut.
const ELLIPSIS: &str = "…";
/// Digits of a commit id that stay in prose: enough to find the commit, too few to use a token of the same shape.
const SHORT_ID_CHARS: usize = 12;
/// Parts of a key that make its value a secret, in lower case without `-` and `_`.
const SENSITIVE: [&str; 15] = [
    "password",
    "requirepass",
    "masterauth",
    "passwd",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "apikey",
    "accesskey",
    "privatekey",
    "sessionkey",
    "credential",
    "authorization",
    "cookie",
];
/// Short forms that count only as the last word of a key: `bypass` and `pass_rate` hold no secret.
const SENSITIVE_ENDS: [&str; 2] = ["pass", "pw"];
/// Token prefixes of well-known issuers.
const TOKEN_PREFIXES: [&str; 12] = [
    "ghp_",
    "gho_",
    "ghs_",
    "ghu_",
    "github_pat_",
    "glpat-",
    "xoxb-",
    "xoxp-",
    "AKIA",
    "ASIA",
    "eyJ",
    "sk-",
];
/// Where the host of a URL ends.
const URL_ENDS: [char; 3] = ['/', '?', '#'];
/// Shortest run after a token prefix that is taken for one.
const MIN_PREFIXED_CHARS: usize = 16;
/// Shortest run of hexadecimal digits taken for a secret.
const MIN_HEX_CHARS: usize = 32;
/// Shortest run of mixed letters and digits taken for a secret.
const MIN_MIXED_CHARS: usize = 24;

/// The text without passwords, tokens, bearer credentials, user information of URLs, private keys, and long runs
/// that look like keys. Redacting twice changes nothing.
pub fn redact(text: &str) -> String {
    let mut redactor = Redactor {
        rest: text,
        out: String::with_capacity(text.len()),
        expects: Expects::Nothing,
        false_port: String::new(),
    };
    while !redactor.rest.is_empty() {
        redactor.step();
    }
    redactor.out
}

/// The same for sentences of people. A whole commit id looks like a token, so it is shortened instead of hidden.
#[must_use]
pub fn redact_prose(text: &str) -> String {
    let mut shortened = String::with_capacity(text.len());
    for word in text.split_inclusive(char::is_whitespace) {
        let stays = redact(word) == word;
        for run in word.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
            let rest = run.trim_start_matches(|c: char| c.is_ascii_hexdigit());
            let is_id = matches!(run.len() - rest.len(), 40 | 64) && rest.len() <= 1;
            if is_id && !stays {
                shortened.extend([&run[..SHORT_ID_CHARS], rest]);
            } else {
                shortened.push_str(run);
            }
        }
    }
    redact(&shortened)
}

/// The same for the whole value of a field. A name such as `password` hides all its words and lines.
#[must_use]
pub fn redact_value(name: &str, value: &str) -> String {
    if is_sensitive(name) && !value.is_empty() {
        REDACTED.to_owned()
    } else if images::is_version_field(name, value) {
        value.to_owned()
    } else if value.contains('\n') {
        redact(&redact_settings(value))
    } else {
        redact(value)
    }
}

/// In a file of settings, a secret reaches to the end of its line, and over the deeper lines of a YAML block.
fn redact_settings(file: &str) -> String {
    let (mut shown, mut secret_depth) = (String::new(), None);
    for line in file.split_inclusive('\n') {
        let depth = line.len() - line.trim_start_matches([' ', '\t', '-']).len();
        if secret_depth.is_some_and(|above| depth > above || line.trim().is_empty()) {
            continue;
        }
        let separator = line.find([':', '=']).filter(|&at| {
            let key = line[depth..at].trim_end();
            let key = key.strip_prefix("export ").unwrap_or(key);
            let value = line[at + 1..].trim();
            // `redact` hides a private key up to its last line, which is no deeper than the first.
            let is_own_value = !value.is_empty() && !value.contains("-----BEGIN ");
            is_own_value && !key.contains(char::is_whitespace) && is_sensitive(key)
        });
        secret_depth = separator.map(|_| depth);
        match separator {
            Some(at) => shown.extend([&line[..=at], " ", REDACTED, "\n"]),
            None => shown.push_str(line),
        }
    }
    shown
}

/// The text on one line: every run of white space and control characters is one space.
pub fn one_line(text: &str) -> String {
    text.split(|c: char| c.is_whitespace() || c.is_control())
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// A number of things: `1 file`, `2 files`.
pub fn counted(number: usize, thing: &str) -> String {
    match number {
        1 => format!("1 {thing}"),
        _ => format!("{number} {thing}s"),
    }
}

/// The text cut to `max_bytes` at a character, with `…` where it was cut.
pub fn truncate(text: &str, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    let mut end = max_bytes.saturating_sub(ELLIPSIS.len());
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let mut cut = text[..end].to_owned();
    if max_bytes >= ELLIPSIS.len() {
        cut.push_str(ELLIPSIS);
    }
    cut
}

/// The token that the preceding words predict.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expects {
    Nothing,
    /// A sensitive key without a separator: `password`.
    Separator,
    /// A key and a separator on its own, `token :`; only a quoted value follows in data.
    QuotedSecret,
    /// `password=`, `Bearer`.
    Secret,
}

struct Redactor<'t> {
    rest: &'t str,
    out: String,
    expects: Expects,
    /// The start of the last URL's password, if parsers take it for the port. Their errors quote it.
    false_port: String,
}

impl<'t> Redactor<'t> {
    fn take_word(&mut self) -> &'t str {
        let end = self.rest.find(is_delimiter).unwrap_or(self.rest.len());
        // A private key may begin right after its name.
        let before_key = self.rest[..end].strip_suffix("-----BEGIN");
        let end = before_key
            .map(str::len)
            .filter(|end| *end > 0)
            .unwrap_or(end);
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        word
    }

    fn step(&mut self) {
        if let Some(after) = self.rest.strip_prefix(REDACTED) {
            self.out.push_str(REDACTED);
            self.rest = after;
            self.expects = Expects::Nothing;
            if after.starts_with('@') {
                // An earlier pass redacted the URL's user information. Its host follows.
                let word = self.take_word();
                let host_end = word.find(URL_ENDS).unwrap_or(word.len());
                self.out.push_str(&word[..host_end]);
                self.after_host(&word[host_end..]);
            }
        } else if self.rest.starts_with("-----BEGIN ") && self.take_private_key() {
            self.expects = Expects::Nothing;
        } else if let Some(delimiter) = self.rest.chars().next().filter(|c| is_delimiter(*c)) {
            self.delimiter(delimiter);
        } else {
            let word = self.take_word();
            self.expects = self.word(word);
            if self.expects == Expects::Secret && is_flag(word) {
                self.take_argument_separator();
            }
        }
    }

    /// Copies what parts a flag from the next argument: in a list of JSON or YAML, or in a quoted or continued command line.
    fn take_argument_separator(&mut self) {
        const QUOTES: [char; 2] = ['"', '\''];
        let closed = self.rest.strip_prefix(QUOTES);
        let closed = closed.filter(|rest| rest.starts_with([',', ' ', '\n']));
        let mut rest = closed.unwrap_or(self.rest);
        let next = rest.trim_start();
        let marks = [",", "- ", "\\ ", "\\\n"];
        if let Some(after) = marks.iter().find_map(|mark| next.strip_prefix(*mark)) {
            rest = after.trim_start();
        }
        // A list inside a JSON string has escaped quotes.
        let escaped = rest.trim_start_matches(' ').strip_prefix('\\');
        let rest = escaped
            .filter(|rest| rest.starts_with(QUOTES))
            .unwrap_or(rest);
        self.out
            .push_str(&self.rest[..self.rest.len() - rest.len()]);
        self.rest = rest;
    }

    /// Redacts a PEM private key, whole or truncated. Certificates are not secret.
    fn take_private_key(&mut self) -> bool {
        let header = self.rest.get(..64).unwrap_or(self.rest);
        if !header.contains("PRIVATE KEY-----") {
            return false;
        }
        let after_header = self.rest.find("PRIVATE KEY-----").unwrap_or(0) + 1;
        self.rest = match self.rest[after_header..].find("-----END ") {
            Some(end) => {
                let footer = &self.rest[after_header + end + "-----END ".len()..];
                footer
                    .find("-----")
                    .map_or("", |close| &footer[close + "-----".len()..])
            }
            None => "",
        };
        self.out.push_str(REDACTED);
        true
    }

    fn delimiter(&mut self, delimiter: char) {
        self.out.push(delimiter);
        self.rest = &self.rest[delimiter.len_utf8()..];
        let quoted = matches!(delimiter, '"' | '\'' | '`');
        if quoted && matches!(self.expects, Expects::Secret | Expects::QuotedSecret) {
            let end = self.rest.find(delimiter).unwrap_or(self.rest.len());
            if end > 0 {
                self.out.push_str(REDACTED);
            }
            self.rest = &self.rest[end..];
            self.expects = Expects::Nothing;
            // Consume the closing quote, so that it does not open another string.
            if self.rest.starts_with(delimiter) {
                self.out.push(delimiter);
                self.rest = &self.rest[delimiter.len_utf8()..];
            }
        } else if matches!(delimiter, ',' | ';' | '}' | ')' | '\n') {
            self.expects = Expects::Nothing;
        }
    }

    /// Writes a word, and returns the token to expect next.
    fn word(&mut self, word: &str) -> Expects {
        let is_separator = matches!(word, "=" | ":" | ":=");
        match self.expects {
            Expects::Secret if is_scheme(word) || is_separator => {
                self.out.push_str(word);
                return Expects::Secret;
            }
            Expects::Secret => {
                self.out.push_str(REDACTED);
                return Expects::Nothing;
            }
            Expects::Separator if is_separator => {
                self.out.push_str(word);
                return match word {
                    ":" => Expects::QuotedSecret,
                    _ => Expects::Secret,
                };
            }
            Expects::Separator if word.starts_with([':', '=']) => {
                self.out.push_str(&word[..1]);
                self.out.push_str(REDACTED);
                return Expects::Nothing;
            }
            _ => {}
        }
        if word.contains("://") {
            self.url(word);
            return Expects::Nothing;
        }
        if let Some(login) = logins::hidden(word, self.out.rsplit(is_delimiter)) {
            self.out.push_str(&login);
            return Expects::Nothing;
        }
        if !self.false_port.is_empty() && word.trim_matches([':', '\\']) == self.false_port {
            self.out.push_str(REDACTED);
            return Expects::Nothing;
        }
        self.plain(word)
    }

    /// Writes a word that is not a URL: `key=value` pairs, schemes, options, tokens.
    fn plain(&mut self, word: &str) -> Expects {
        let mut start = 0;
        for (at, separator) in word.match_indices(['=', ':', '&', '?']) {
            // An image may be called `shop/token-service`.
            if matches!(separator, "=" | ":")
                && is_sensitive(&word[start..at])
                && !images::is_pinned(word)
            {
                self.redact_keys(&word[..start]);
                self.out.push_str(&word[start..=at]);
                if at + 1 == word.len() {
                    return Expects::Secret;
                }
                self.out.push_str(REDACTED);
                return Expects::Nothing;
            }
            start = at + 1;
        }
        self.redact_keys(word);
        if is_sensitive(word) {
            return if word.starts_with('-') {
                Expects::Secret
            } else {
                Expects::Separator
            };
        }
        if word.eq_ignore_ascii_case("bearer") {
            Expects::Secret
        } else {
            Expects::Nothing
        }
    }

    fn url(&mut self, word: &str) {
        let authority_start = word.find("://").map_or(0, |at| at + 3);
        let end_after = |from: usize| {
            word[from..]
                .find(URL_ENDS)
                .map_or(word.len(), |at| from + at)
        };
        let mut authority_end = end_after(authority_start);
        // A password with an unescaped `/` or `?` looks like a port that is no number.
        let first = &word[authority_start..authority_end];
        let port = first
            .split_once(':')
            .filter(|_| !first.contains(['@', '[']));
        if let Some((_, port)) = port.filter(|(_, port)| port.parse::<u16>().is_err())
            && let Some(at) = word[authority_end..].rfind('@')
        {
            authority_end = end_after(authority_end + at);
            port.clone_into(&mut self.false_port);
        }
        let authority = &word[authority_start..authority_end];
        self.out.push_str(&word[..authority_start]);
        match authority.rsplit_once('@') {
            Some((_, host)) => {
                self.out.push_str(REDACTED);
                self.out.push('@');
                self.out.push_str(host);
            }
            None => self.redact_keys(authority),
        }
        self.after_host(&word[authority_end..]);
    }

    /// Path, query and fragment of a URL, piece by piece.
    fn after_host(&mut self, word: &str) {
        let mut start = 0;
        while start < word.len() {
            let end = word[start + 1..]
                .find(['&', '?', '#', '/'])
                .map_or(word.len(), |at| start + 1 + at);
            self.plain(&word[start..end]);
            start = end;
        }
    }

    /// Writes a piece, without the runs in it that look like keys.
    fn redact_keys(&mut self, piece: &str) {
        let mut start = 0;
        while start < piece.len() {
            let run_end = piece[start..]
                .find(|c: char| !is_key_char(c))
                .map_or(piece.len(), |at| start + at);
            let run = &piece[start..run_end];
            if looks_like_key(run) && !images::is_tag_or_digest(&self.out, run, &piece[run_end..]) {
                self.out.push_str(REDACTED);
            } else {
                self.out.push_str(run);
            }
            let next = piece[run_end..]
                .find(is_key_char)
                .map_or(piece.len(), |at| run_end + at);
            self.out.push_str(&piece[run_end..next]);
            start = next;
        }
    }
}

fn is_delimiter(c: char) -> bool {
    c.is_whitespace()
        || matches!(
            c,
            '"' | '\'' | '`' | ',' | ';' | '(' | ')' | '[' | ']' | '{' | '}' | '<' | '>'
        )
}

/// Whether a word is an option whose value may be the next argument.
fn is_flag(word: &str) -> bool {
    word.starts_with('-') && !word.contains(['=', ':', ' '])
}

fn is_scheme(word: &str) -> bool {
    ["bearer", "basic", "digest", "token"]
        .iter()
        .any(|scheme| word.eq_ignore_ascii_case(scheme))
}

fn is_sensitive(key: &str) -> bool {
    let plain: String = key
        .chars()
        .filter(|c| !matches!(c, '-' | '_' | '.'))
        .map(|c| c.to_ascii_lowercase())
        .collect();
    let last_word = key.rsplit(['-', '_', '.']).next().unwrap_or_default();
    let is_short_form = |end: &&str| last_word.eq_ignore_ascii_case(end);
    SENSITIVE.iter().any(|part| plain.contains(part)) || SENSITIVE_ENDS.iter().any(is_short_form)
}

fn is_key_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '_' | '=' | '-' | '.')
}

/// Whether a run looks like a key. The names that Kubernetes makes do not.
fn looks_like_key(run: &str) -> bool {
    if run.len() >= MIN_PREFIXED_CHARS
        && TOKEN_PREFIXES.iter().any(|prefix| run.starts_with(prefix))
    {
        return true;
    }
    run.split(['/', '-', '.', '_'])
        .any(|part| part.len() >= MIN_HEX_CHARS && part.bytes().all(|b| b.is_ascii_hexdigit()))
        || run.split('/').any(is_mixed)
}

/// Whether it has the mix of characters of base64.
fn is_mixed(run: &str) -> bool {
    let count = |is: fn(&u8) -> bool| run.bytes().filter(is).count();
    run.len() >= MIN_MIXED_CHARS
        && count(u8::is_ascii_uppercase) >= 2
        && count(u8::is_ascii_lowercase) >= 2
        && count(u8::is_ascii_digit) >= 2
}
