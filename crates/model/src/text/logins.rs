//! Passwords on command lines whose flag does not name them: `curl -u admin:secret`, `mysql -uroot -psecret`.

use super::REDACTED;

/// How many words before `-p` may show that it is a password.
const MAX_LOOK_BACK: usize = 16;

/// A word without its password, if it is such a login. `earlier` are the words before it, the nearest first.
pub(super) fn hidden<'a>(word: &str, earlier: impl Iterator<Item = &'a str>) -> Option<String> {
    // A lone dash begins an item of a YAML list.
    let mut earlier = earlier.filter(|word| !matches!(*word, "" | "-"));
    let is_new = |password: &str| !password.is_empty() && password != REDACTED;
    if word.strip_prefix("-p").is_some_and(is_new) {
        let mut before = earlier.take(MAX_LOOK_BACK);
        return before
            .any(is_database_login)
            .then(|| format!("-p{REDACTED}"));
    }
    let (user, password) = word.split_once(':')?;
    // Docker's `--user 1000:1000` names a group.
    let is_login = is_new(password)
        && password.parse::<u32>().is_err()
        && (user.starts_with("--user=") || matches!(earlier.next(), Some("-u" | "--user")));
    is_login.then(|| format!("{user}:{REDACTED}"))
}

fn is_database_login(word: &str) -> bool {
    let program = word.rsplit('/').next().unwrap_or_default();
    ["mysql", "mariadb"]
        .iter()
        .any(|name| program.starts_with(name))
        || word.starts_with("-u")
}
