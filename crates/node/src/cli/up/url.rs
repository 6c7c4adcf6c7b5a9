//! Turns a pasted URL or a folder into the address of a repository that accepts pushes.
//!
//! A working copy stands for its origin: Git refuses a push to a branch that is checked out, so no repair could land
//! there. No message repeats a text that is not a valid address, because it may hold a token.

use super::person::Person;
use super::{for_shell, print, usage, whole};
use regraft_model::sources::has_secret;
use regraft_process::failure::Failure;
use regraft_repo::{Address, Origin};
use std::path::Path;

const NAME_ONE: &str =
    "give the URL that you would clone, as in `regraft up https://example.com/team/fleet.git`";

pub(super) fn find(given: Option<&str>, person: &Person) -> Result<Address, Failure> {
    const QUESTION: &str = "Repository (a URL or a folder)";
    let here = whole(Path::new("."));
    let text = match (given, Origin::around(&here)) {
        (Some(text), _) => text.to_owned(),
        (None, Some((top, origin))) => match origin_of(&top, &origin) {
            Ok(address) => person.offer(QUESTION, address.url())?,
            Err(missing) => person.ask(QUESTION, missing)?,
        },
        (None, None) => {
            let missing = usage("NoRepository", "no repository was given", NAME_ONE);
            person.ask(QUESTION, missing)?
        }
    };
    let address = parse(&text, &here)?;
    let Address::File { path, .. } = &address else {
        return Ok(address);
    };
    match Origin::around(path) {
        Some((top, origin)) => {
            let origin = origin_of(&top, &origin)?;
            print(
                "This folder is a working copy. regraft reads its origin, so it deploys only pushed commits.\n",
            )?;
            Ok(origin)
        }
        None if path.join("HEAD").is_file() => Ok(address),
        None => {
            let message = format!("{} is not a Git repository", path.display());
            Err(usage("NoRepository", message, NAME_ONE))
        }
    }
}

/// Whether two URLs differ at most in the ending that forges ignore.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    fn stem(url: &str) -> &str {
        let url = url.trim_end_matches('/');
        match url.starts_with("file://") {
            true => url,
            false => url.strip_suffix(".git").unwrap_or(url),
        }
    }
    stem(one) == stem(other)
}

/// Whether a remote of the working copy at `top` leads to this repository, over any protocol.
pub(super) fn is_remote(remote: &str, top: &Path, url: &str) -> bool {
    use regraft_alongside::url::identity;
    parse(remote, top).is_ok_and(|address| identity(address.url()) == identity(url))
}

fn origin_of(top: &Path, origin: &Origin) -> Result<Address, Failure> {
    let refusal = |top: &Path| {
        let message = format!(
            "{} is a working copy, and regraft follows only a repository on a server, or a bare one",
            top.display()
        );
        let bare = for_shell(&top.with_added_extension("git"));
        let action = format!(
            "name a repository that you push to; `git clone --bare {} {bare}` makes one",
            for_shell(top)
        );
        usage("WorkingCopy", message, action)
    };
    let remote = origin.remotes.first().ok_or_else(|| refusal(top))?;
    let address = parse(remote, top)?;
    if let Address::File { path, .. } = &address
        && let Some((other, _)) = Origin::around(path)
    {
        return Err(refusal(&other));
    }
    Ok(address)
}

/// A relative folder counts from `base`.
fn parse(text: &str, base: &Path) -> Result<Address, Failure> {
    let text = text.trim();
    let folder = match Address::parse(text) {
        Ok(Address::File { path, .. }) => path,
        _ if text.starts_with('~') => whole(Path::new(text)),
        _ => base.join(text),
    };
    let url = match folder.canonicalize() {
        Ok(folder) => format!("file://{}", folder.to_string_lossy().replace('%', "%25")),
        Err(_) if has_secret(text) => {
            return Err(holds_secret());
        }
        Err(_) if !text.contains(':') => {
            let message = "the repository is neither a URL nor an existing folder";
            return Err(usage("BadUrl", message, NAME_ONE));
        }
        Err(_) => text.trim_end_matches('/').to_owned(),
    };
    Address::parse(&url).map_err(|problem| {
        let message = format!("the URL cannot be used: {problem}");
        usage("BadUrl", message, NAME_ONE)
    })
}

pub(super) fn holds_secret() -> Failure {
    usage(
        "BadUrl",
        "the URL contains a user name or a password",
        "leave them out, and give --username with --token-file FILE or --token-env NAME",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;

    #[test]
    fn urls_and_folders_are_taken_as_people_paste_them() {
        let folder = folder_of(&[("my 100%.git/HEAD", "")]);
        let base = folder.path().canonicalize().unwrap();
        let url = |text: &str| parse(text, &base).unwrap().url().to_owned();
        assert_eq!(url(" https://a.example/b/ "), "https://a.example/b");
        assert_eq!(url("git@a.example:b.git"), "git@a.example:b.git");
        assert_eq!(url("ssh://git@a.example:2/b"), "ssh://git@a.example:2/b");
        let local = format!("file://{}/my 100%25.git", base.display());
        assert_eq!(url("./my 100%.git/"), local);
        assert_eq!(url(&local), local);
    }

    #[test]
    fn a_refusal_never_repeats_the_text() {
        let folder = folder_of(&[]);
        let told = ["https://me:hunter2@a.example/b", "hunter2"]
            .map(|text| parse(text, folder.path()).unwrap_err().to_string());
        insta::assert_snapshot!(told.concat(), @r"
        error: BadUrl: the URL contains a user name or a password
          next: leave them out, and give --username with --token-file FILE or --token-env NAME
        error: BadUrl: the repository is neither a URL nor an existing folder
          next: give the URL that you would clone, as in `regraft up https://example.com/team/fleet.git`
        ");
    }

    #[test]
    fn a_working_copy_without_a_remote_is_refused() {
        let failure = origin_of(Path::new("/srv/fleet"), &Origin::default()).unwrap_err();
        insta::assert_snapshot!(failure.to_string(), @r"
        error: WorkingCopy: /srv/fleet is a working copy, and regraft follows only a repository on a server, or a bare one
          next: name a repository that you push to; `git clone --bare /srv/fleet /srv/fleet.git` makes one
        ");
    }

    #[test]
    fn only_forges_ignore_the_ending() {
        assert!(is_same("https://a.example/b.git", "https://a.example/b/"));
        assert!(!is_same("https://a.example/b", "https://a.example/c"));
        assert!(!is_same("file:///srv/b.git", "file:///srv/b"));
    }
}
