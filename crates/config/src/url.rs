//! URLs of other services.

use super::check::Check;
use crate::spanned::Spanned;
use url::Url;

impl Check<'_> {
    /// Must be an HTTP or HTTPS URL without a user. The problem does not repeat it: it may hold a secret.
    pub(super) fn url(&mut self, text: &Spanned<String>, example: &str) -> Option<Url> {
        let url = Url::parse(text.value.trim()).ok().filter(|url| {
            let has_user = !url.username().is_empty() || url.password().is_some();
            matches!(url.scheme(), "http" | "https") && !has_user
        });
        if url.is_none() {
            let action = format!("write it as `{example}`, without a user or a password");
            self.wrong(text, "BadUrl", "regraft cannot use this URL", &action);
        }
        url
    }
}
