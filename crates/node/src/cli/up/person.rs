//! Questions to the person at the terminal. Without a terminal, a question fails at once and names its flag.

use super::{act, print};
use regraft_process::failure::Failure;
use std::io::IsTerminal as _;

pub(super) struct Person {
    has_terminal: bool,
    takes_defaults: bool,
}

impl Person {
    /// Takes every default, and answers nothing else.
    pub(super) const ABSENT: Self = Self {
        has_terminal: false,
        takes_defaults: true,
    };

    pub(super) fn new(takes_defaults: bool) -> Self {
        Self {
            has_terminal: std::io::stdin().is_terminal(),
            takes_defaults,
        }
    }

    /// The answer to a question that has no default. Without an answer it fails with `missing`.
    pub(super) fn ask(&self, question: &str, missing: Failure) -> Result<String, Failure> {
        self.answer(&format!("{question}: "))?.ok_or(missing)
    }

    /// The answer, or else the default. The confirmation shows it again.
    pub(super) fn offer(&self, question: &str, default: &str) -> Result<String, Failure> {
        let answer = match self.takes_defaults {
            true => None,
            false => self.answer(&format!("{question} [{default}]: "))?,
        };
        Ok(answer.unwrap_or_else(|| default.to_owned()))
    }

    /// Whether the user accepts an offer. `--yes` accepts none.
    pub(super) fn agrees(&self, question: &str) -> Result<bool, Failure> {
        Ok(self.has_terminal && !self.takes_defaults && act::agreed_briefly(question)?)
    }

    fn answer(&self, prompt: &str) -> Result<Option<String>, Failure> {
        Ok(self.line(prompt)?.filter(|answer| !answer.is_empty()))
    }

    /// The line that the user types, which may be empty. There is none without a terminal, or after Ctrl-D.
    pub(super) fn line(&self, prompt: &str) -> Result<Option<String>, Failure> {
        if !self.has_terminal {
            return Ok(None);
        }
        print(prompt)?;
        let mut line = String::new();
        let read = std::io::stdin().read_line(&mut line);
        Ok(read
            .is_ok_and(|bytes| bytes > 0)
            .then(|| line.trim().to_owned()))
    }
}
