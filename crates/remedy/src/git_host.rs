//! Links to commits and their pull requests, on the web pages of a Git host.
//!
//! Guarantees: a link always leads to the repository's own address. A commit message contributes only a number, so it cannot
//! send a reader elsewhere.

use core::net::IpAddr;
use regex::Regex;
use regraft_model::Commit;
use std::sync::LazyLock;

/// The web pages of one repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GitHost {
    /// `https://github.com/acme/fleet`, without credentials.
    url: String,
    /// Absent if neither the configuration nor the host's name shows it.
    product: Option<HostProduct>,
}

/// The products whose addresses regraft knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostProduct {
    /// GitHub.
    GitHub,
    /// GitLab.
    GitLab,
    /// Gitea or Forgejo.
    Gitea,
    /// Bitbucket Cloud. regraft links only to its commits.
    Bitbucket,
}

/// Where people read about a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeLink {
    /// The page of its pull request, or else that of the commit.
    pub url: String,
    /// The number of its pull request.
    pub pull_request: Option<u64>,
}

/// The pull request that a commit's message mentions.
struct Merged<'a> {
    number: u64,
    title: String,
    /// Absent for `(#12)`, which both GitHub and Gitea write.
    product: Option<HostProduct>,
    /// The project, if the message has it. A cherry-picked commit may come from another one.
    project: &'a str,
}

/// The lines that Git hosts write into merged commits, the most specific first.
static MERGE_LINES: LazyLock<[(Regex, Option<HostProduct>); 6]> = LazyLock::new(|| {
    use HostProduct::{GitHub, GitLab, Gitea};
    [
        (r"\AMerge pull request #(?<number>\d+) from ", Some(GitHub)),
        (
            r"(?m)^See merge request (?<project>[\w./-]*)!(?<number>\d+)\s*$",
            Some(GitLab),
        ),
        (
            r"\AMerge pull request '.*' \(#(?<number>\d+)\) from ",
            Some(Gitea),
        ),
        (
            r"(?m)^Reviewed-on: https?://[^/\s]+/(?<project>\S+)/pulls/(?<number>\d+)\s*$",
            Some(Gitea),
        ),
        (r"\A.* \(!(?<number>\d+)\)(\r?\n|\z)", Some(GitLab)),
        (r"\A.* \(#(?<number>\d+)\)(\r?\n|\z)", None),
    ]
    .map(|(pattern, product)| (Regex::new(pattern).expect("the pattern is valid"), product))
});

impl GitHost {
    /// The web pages of a remote, by HTTP or SSH. None for a folder, and for a server that probably has no such pages.
    #[must_use]
    pub fn of_remote(remote: &str, product: Option<HostProduct>) -> Option<Self> {
        let (scheme, authority, path) = split_remote(remote)?;
        let path = path.trim_matches('/');
        let path = path.strip_suffix(".git").unwrap_or(path);
        let host = without_port(authority).to_ascii_lowercase();
        let product = product.or_else(|| product_named(&host));
        let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        // Bitbucket Data Center clones from `/scm/`, and Azure DevOps from `v3/`. Their pages are elsewhere.
        let has_pages = !is_address
            && host.contains('.')
            && !path.starts_with("scm/")
            && !path.starts_with("v3/");
        let url = format!("{scheme}://{authority}/{path}");
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~%+:/[]".contains(c);
        ((product.is_some() || has_pages) && !path.is_empty() && url.chars().all(is_plain))
            .then_some(Self { url, product })
    }

    /// The link to a commit's pull request, or else to the commit.
    #[must_use]
    pub fn link(&self, commit: &Commit) -> ChangeLink {
        let pull_request = merged(commit).and_then(|merged| {
            let path = self.pull_request_path(&merged)?;
            Some((path, merged.number))
        });
        let url = match (pull_request, self.product) {
            (Some((path, number)), _) => format!("{}/{path}/{number}", self.url),
            (None, Some(HostProduct::GitLab)) => {
                format!("{}/-/commit/{}", self.url, commit.revision)
            }
            (None, Some(HostProduct::Bitbucket)) => {
                format!("{}/commits/{}", self.url, commit.revision)
            }
            (None, _) => format!("{}/commit/{}", self.url, commit.revision),
        };
        ChangeLink {
            url,
            pull_request: pull_request.map(|(_, number)| number),
        }
    }

    /// None if the pull request belongs to another project or another product, as in a mirror.
    fn pull_request_path(&self, merged: &Merged<'_>) -> Option<&'static str> {
        let project = format!("/{}", merged.project.to_ascii_lowercase());
        if !merged.project.is_empty() && !self.url.to_ascii_lowercase().ends_with(&project) {
            return None;
        }
        match (self.product.or(merged.product)?, merged.product) {
            (HostProduct::GitHub, None | Some(HostProduct::GitHub)) => Some("pull"),
            (HostProduct::Gitea, None | Some(HostProduct::Gitea)) => Some("pulls"),
            // On GitLab, `#12` is an issue.
            (HostProduct::GitLab, Some(HostProduct::GitLab)) => Some("-/merge_requests"),
            _ => None,
        }
    }
}

/// What a commit changed, in its author's words: the title of its pull request, or else its subject.
#[must_use]
pub fn change_title(commit: &Commit) -> String {
    let title = merged(commit).map(|merged| merged.title);
    title
        .filter(|title| !title.is_empty())
        .unwrap_or_else(|| commit.short_subject())
}

fn merged(commit: &Commit) -> Option<Merged<'_>> {
    MERGE_LINES.iter().find_map(|(pattern, product)| {
        let captures = pattern.captures(&commit.message)?;
        let number = captures["number"].parse().ok()?;
        Some(Merged {
            number,
            title: title(commit, number),
            product: *product,
            project: captures.name("project").map_or("", |name| name.as_str()),
        })
    })
}

/// A squashed commit and Gitea's merge commit have the title in their subject. Other merge commits have it below.
fn title(commit: &Commit, number: u64) -> String {
    let subject = commit.short_subject();
    let quoted = subject.strip_prefix("Merge pull request '");
    if let Some((title, _)) = quoted.and_then(|rest| rest.rsplit_once("' (#")) {
        return title.to_owned();
    }
    if subject.starts_with("Merge pull request #") || subject.starts_with("Merge branch '") {
        let mut body = commit.message.lines().skip(1).map(str::trim);
        let first = body.find(|line| !line.is_empty() && !line.starts_with("See merge request "));
        return first.unwrap_or_default().to_owned();
    }
    let mut suffixes = ['#', '!']
        .into_iter()
        .map(|sign| format!(" ({sign}{number})"));
    let title = suffixes.find_map(|suffix| subject.strip_suffix(&suffix));
    title.unwrap_or(&subject).to_owned()
}

/// The scheme and the authority of a remote's web pages, and its path. The port of SSH says nothing about that of HTTPS.
fn split_remote(remote: &str) -> Option<(&str, &str, &str)> {
    let (scheme, (login, path)) = match remote.split_once("://") {
        Some((scheme, rest)) => (scheme, rest.split_once('/')?),
        None => ("ssh", remote.rsplit_once(':')?),
    };
    let authority = login.rsplit('@').next()?;
    match (scheme, without_port(authority)) {
        ("http" | "https", _) => Some((scheme, authority, path)),
        // Both also serve SSH on port 443, under another name.
        ("ssh", "ssh.github.com") => Some(("https", "github.com", path)),
        ("ssh", "altssh.gitlab.com") => Some(("https", "gitlab.com", path)),
        ("ssh", host) => Some(("https", host, path)),
        _ => None,
    }
}

fn without_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    }
}

fn product_named(host: &str) -> Option<HostProduct> {
    host.split('.').find_map(|label| match label {
        "github" | "ghe" => Some(HostProduct::GitHub),
        "gitlab" => Some(HostProduct::GitLab),
        "gitea" | "forgejo" | "codeberg" => Some(HostProduct::Gitea),
        _ => (host == "bitbucket.org").then_some(HostProduct::Bitbucket),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(remote: &str, message: &str, url: &str, title: &str) {
        let commit = Commit {
            revision: "abc".into(),
            parent: None,
            author: String::new(),
            committer: String::new(),
            branch_author: None,
            committed_at: Default::default(),
            message: message.to_owned(),
            trailers: Vec::new(),
            tree: Default::default(),
        };
        let host = GitHost::of_remote(remote, None).expect("a host with pages");
        assert_eq!(host.link(&commit).url, url);
        assert_eq!(change_title(&commit), title);
    }

    #[test]
    fn merged_and_squashed_commits_link_to_their_pull_request() {
        for message in [
            "Merge pull request #12 from acme/ship\n\nShip 2\n",
            "Ship 2 (#12)\n\n* one (#3)\n",
        ] {
            let url = "https://github.com/acme/fleet/pull/12";
            check("git@github.com:acme/fleet.git", message, url, "Ship 2");
        }
        for message in [
            "Merge branch 'ship' into 'main'\n\nShip 2\n\nSee merge request acme/ops/fleet!12\n",
            "Ship 2 (!12)",
        ] {
            let url = "https://git.example.com/acme/ops/fleet/-/merge_requests/12";
            check(
                "ssh://git@git.example.com:2222/acme/ops/fleet.git",
                message,
                url,
                "Ship 2",
            );
        }
        for message in [
            "Merge pull request 'Ship 2' (#12) from ship into main\n",
            "Ship 2 (#12)\n\nReviewed-on: https://elsewhere.example/acme/fleet/pulls/12\n",
        ] {
            let url = "http://git.example.com:3000/acme/fleet/pulls/12";
            check(
                "http://git.example.com:3000/acme/fleet.git",
                message,
                url,
                "Ship 2",
            );
        }
    }

    #[test]
    fn a_commit_without_a_certain_pull_request_links_to_itself() {
        let gitlab = "https://gitlab.com/acme/fleet";
        for message in [
            "Ship 2",
            "Ship 2 (#12)",
            "Ship 2\n\nSee merge request other/fleet!12",
        ] {
            check(gitlab, message, &format!("{gitlab}/-/commit/abc"), "Ship 2");
        }
        let github = "https://github.com/acme/fleet";
        check(
            github,
            "Fix #12 again",
            &format!("{github}/commit/abc"),
            "Fix #12 again",
        );
        let unknown = "https://git.example.com/acme/fleet";
        check(
            unknown,
            "Ship 2 (#12)",
            &format!("{unknown}/commit/abc"),
            "Ship 2",
        );
        let bitbucket = "https://bitbucket.org/acme/fleet";
        check(
            bitbucket,
            "Ship 2",
            &format!("{bitbucket}/commits/abc"),
            "Ship 2",
        );
    }

    #[test]
    fn a_link_has_no_credentials() {
        let url = "https://github.com/acme/fleet/commit/abc";
        check(
            "https://ada:hunter2@github.com/acme/fleet.git/",
            "Ship",
            url,
            "Ship",
        );
    }

    #[test]
    fn a_remote_without_web_pages_gets_no_links() {
        for remote in [
            "file:///srv/fleet.git",
            "http://127.0.0.1:8080/fleet.git",
            "ssh://git@[::1]:22/fleet.git",
            "git@vault:fleet.git",
            "https://code.example.com/scm/ops/fleet.git",
            "https://github.com/acme/fleet?token=x",
        ] {
            assert_eq!(GitHost::of_remote(remote, None), None, "{remote}");
        }
        let configured = GitHost::of_remote("http://127.0.0.1:3000/a/b", Some(HostProduct::Gitea));
        assert!(configured.is_some());
    }
}
