//! What names a release: the version of the workspace, and the facts of the commit.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::run;

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");
pub(crate) const LICENCE: &str = env!("CARGO_PKG_LICENSE");
pub(crate) const SUMMARY: &str = "self-healing GitOps controller for fleets of Kubernetes clusters";

/// The commit that is packed. Its time stands in for the clock.
pub(crate) struct Release {
    /// Its hash, with `-dirty` if tracked files differ from it.
    pub(crate) revision: String,
    /// `NAME <MAIL>`.
    pub(crate) committer: String,
    pub(crate) time_s: u64,
    pub(crate) time_rfc3339: String,
    pub(crate) time_rfc2822: String,
}

impl Release {
    pub(crate) fn of(checkout: &Path) -> Result<Self> {
        let git = |args: &[&str]| {
            let mut git = Command::new("git");
            let said = run::captured(git.current_dir(checkout).env("TZ", "UTC").args(args))?;
            anyhow::Ok(said.trim().to_owned())
        };
        let head = |format: &str, date: &str| {
            let (format, date) = (format!("--format={format}"), format!("--date={date}"));
            git(&["log", "-1", "--no-show-signature", &format, &date])
        };
        let changes = git(&["status", "--porcelain", "--untracked-files=no"])?;
        let mark = if changes.is_empty() { "" } else { "-dirty" };
        let time_s = head("%cd", "unix")?.parse();
        Ok(Self {
            revision: head("%H", "unix")? + mark,
            committer: head("%cn <%ce>", "unix")?,
            time_s: time_s.context("read the time of the commit")?,
            time_rfc3339: head("%cd", "format-local:%Y-%m-%dT%H:%M:%SZ")?,
            time_rfc2822: head("%cd", "rfc2822-local")?,
        })
    }

    /// For programs from an unknown commit.
    pub(crate) fn unnamed() -> Self {
        Self {
            revision: "unknown".to_owned(),
            committer: "unknown".to_owned(),
            time_s: 0,
            time_rfc3339: "1970-01-01T00:00:00Z".to_owned(),
            time_rfc2822: "Thu, 1 Jan 1970 00:00:00 +0000".to_owned(),
        }
    }
}

/// This machine's processor, as both Debian and OCI name it.
pub(crate) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
