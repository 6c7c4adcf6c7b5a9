//! Passwords on command lines whose flag does not name them: `curl -u admin:secret`, `mysql -psecret`, `redis-cli -a secret`.

use super::REDACTED;

/// How many words before a password its program may stand.
const MAX_LOOK_BACK: usize = 16;
/// The start of a program's name, and the flag whose next word is its password.
const PASSWORD_FLAGS: [(&str, &str); 4] = [
    ("redis-cli", "-a"),
    ("valkey-cli", "-a"),
    ("sshpass", "-p"),
    ("mongo", "-p"),
];
/// The starts of words after which `-p` has a password attached.
const BEFORE_ATTACHED: [&str; 4] = ["mysql", "mariadb", "sshpass", "-u"];

/// A word without its password, if it is such a login. `earlier` are the words before it, the nearest first.
pub(super) fn hidden<'a>(word: &str, earlier: impl Iterator<Item = &'a str>) -> Option<String> {
    // A lone dash begins an item of a YAML list.
    let earlier = earlier.filter(|word| !matches!(*word, "" | "-"));
    let mut earlier = earlier.take(MAX_LOOK_BACK).peekable();
    let previous = earlier.peek().copied().unwrap_or_default();
    let mut programs = earlier.filter_map(|word| word.rsplit('/').next());
    let is_new = |password: &str| !password.is_empty() && password != REDACTED;
    if word.strip_prefix("-p").is_some_and(is_new) {
        let is_login = programs.any(|it| BEFORE_ATTACHED.iter().any(|name| it.starts_with(name)));
        return is_login.then(|| format!("-p{REDACTED}"));
    }
    let takers = PASSWORD_FLAGS.iter().filter(|(_, flag)| *flag == previous);
    if takers.clone().next().is_some() {
        let is_login = programs.any(|it| takers.clone().any(|(name, _)| it.starts_with(name)));
        return is_login.then(|| REDACTED.to_owned());
    }
    let (user, password) = word.split_once(':')?;
    let is_flag = |word: &str| word.starts_with("-u") || word.starts_with("--user=");
    // Docker's `--user 1000:1000` names a group.
    let is_login = is_new(password)
        && password.parse::<u32>().is_err()
        && (is_flag(user) || matches!(previous, "-u" | "--user"));
    is_login.then(|| format!("{user}:{REDACTED}"))
}
