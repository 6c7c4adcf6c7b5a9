//! Plays one script beside a real member, and judges its commits and pages by the kind of the play.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use regraft_plays::{Kind, Label, undone_by};
use regraft_testbed::{Installation, unix_time_ms, wait};

use crate::script::Script;
use crate::site::Site;
use crate::taken::Taken;
use crate::{text, wait_until};

/// The member verifies the newest revision in this calm, and gets its baseline.
const CALM_MS: i64 = 330_000;
/// Visitors are cured if none fails for so long.
const CURE_MS: i64 = 20_000;
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
const COMMIT_BOUND: Duration = Duration::from_secs(480);
/// A revert that must not be pushed is watched for so long. regraft may push a proposal after five minutes.
const RESTRAINT: Duration = Duration::from_secs(480);
/// A rollout is under way this long after a push.
const ROLLOUT_START_MS: i64 = 15_000;
/// A page is due this long after a useless revert has taken effect.
const PAGE_BOUND_MS: i64 = 120_000;
/// The second of two faults comes this long after the revert of the first.
const SEQUEL_MS: i64 = 60_000;
/// A late page would come within this time after the cure.
const AFTERMATH_MS: i64 = 180_000;

/// regraft's first revert of a harmful commit.
pub(crate) struct Reaction {
    /// Since the first failed visit.
    pub(crate) after_s: i64,
    pub(crate) is_pushed: bool,
}

/// A revert by regraft, on any branch.
struct Revert {
    commit: String,
    at_ms: i64,
    incident: String,
    is_pushed: bool,
}

struct Judge<'a> {
    site: &'a Site<'a>,
    regraft: &'a Installation,
    name: String,
    taken: Taken,
}

pub(crate) fn play(site: &Site<'_>, name: &str, kind: Kind, seed: u64) -> Result<Option<Reaction>> {
    let regraft = site.regraft.as_ref().context("no member runs")?;
    let script = Script::draw(site, kind, seed)?;
    let mut judge = Judge {
        site,
        regraft,
        name: format!("{name} ({kind:?})"),
        taken: Taken::default(),
    };
    judge.play(kind, &script).with_context(|| {
        let incidents = regraft.regraft(&["get", "incidents"]).unwrap_or_default();
        format!("{kind:?}: {}\n{incidents}", judge.taken.summary())
    })
}

impl Judge<'_> {
    fn play(&mut self, kind: Kind, script: &Script<'_>) -> Result<Option<Reaction>> {
        self.taken.prepare(self.site, script)?;
        wait_until(unix_time_ms() + CALM_MS);
        until("all is verified", || self.verified())?;
        let main_ms = self.taken.perform(self.site, script)?;
        println!("{}: {}", self.name, self.taken.summary());
        if kind.labels()[0] != Label::Harmful {
            self.expect_no_push()?;
            self.expect_pages(kind, main_ms)?;
            return Ok(None);
        }
        let (first, reaction) = self.expect_revert(main_ms, 0)?;
        if kind == Kind::Migrates {
            self.expect_no_push()?;
            self.expect_pods_after_approval(&first)?;
        } else if let Some(sequel) = &script.sequel {
            ensure!(first.is_pushed, "the first revert is only proposed");
            wait_until(first.at_ms + SEQUEL_MS);
            let (sequel_ms, first_push) = (unix_time_ms(), self.taken.pushes.len());
            self.taken.take(self.site, sequel)?;
            // By default, this revert is proposed until the first one is verified.
            let (second, _) = self.expect_revert(sequel_ms, first_push)?;
            ensure!(first.incident != second.incident, "one incident has both");
            self.expect_cure(sequel_ms)?;
            let mut reverts = self.reverts()?.into_iter();
            let is_pushed = reverts.any(|it| it.is_pushed && it.incident == second.incident);
            ensure!(is_pushed, "the second revert is only proposed");
            self.expect_no_late_page(main_ms)?;
        } else if first.is_pushed {
            self.expect_cure(main_ms)?;
        }
        Ok(Some(reaction))
    }

    /// The first revert since `from_ms` must undo the harmful commit among the pushes from `first_push` on, and no good one.
    fn expect_revert(&self, from_ms: i64, first_push: usize) -> Result<(Revert, Reaction)> {
        let revert = until("regraft commits", || {
            let mut reverts = self.reverts()?.into_iter();
            let revert = reverts.find(|revert| revert.at_ms >= from_ms);
            revert.context("it has made no commit")
        })?;
        let pushes = &self.taken.pushes[first_push..];
        let culprit = pushes.iter().find(|push| push.is_generated);
        let culprit = culprit.context("no commit is harmful")?;
        let undone = undone_by(self.site.git.repository(), &revert.commit, pushes)?;
        ensure!(
            undone.iter().any(|push| push.commit == culprit.commit)
                && undone.iter().all(|push| push.is_generated),
            "regraft's commit {} undoes {undone:?}",
            revert.commit
        );
        let reaction = Reaction {
            after_s: self.failed_for_s(from_ms, revert.at_ms),
            is_pushed: revert.is_pushed,
        };
        let verb = if revert.is_pushed {
            "pushed"
        } else {
            "proposed"
        };
        println!("{}: {verb} after {} s", self.name, reaction.after_s);
        Ok((revert, reaction))
    }

    fn expect_cure(&self, from_ms: i64) -> Result<()> {
        let visitors = &self.site.visitors;
        until("visitors are cured", || {
            let failure = visitors.first_failure(unix_time_ms() - CURE_MS);
            ensure!(failure.is_none(), "{}", visitors.last_error());
            Ok(())
        })?;
        let after_s = self.failed_for_s(from_ms, unix_time_ms() - CURE_MS);
        println!("{}: cured after {after_s} s", self.name);
        Ok(())
    }

    /// If regraft does push, the error also says whether it then paged in time.
    fn expect_no_push(&self) -> Result<()> {
        let pushed = wait::until_every(LOOK_INTERVAL, "regraft pushes", RESTRAINT, || {
            let reverts = self.reverts().map(|reverts| {
                let mut reverts = reverts.into_iter();
                reverts.find(|revert| revert.is_pushed)
            });
            reverts.transpose().ok_or_else(String::new)
        });
        let Ok(revert) = pushed else {
            println!("{}: no push", self.name);
            return Ok(());
        };
        let Revert { commit, at_ms, .. } = revert?;
        wait_until(at_ms + ROLLOUT_START_MS);
        until("the revert is rolled out", || self.site.settled())
            .with_context(|| format!("regraft pushed {commit}"))?;
        let in_effect_ms = unix_time_ms();
        wait_until(in_effect_ms + PAGE_BOUND_MS);
        match self.pages(at_ms)?.first() {
            Some((page_ms, _)) => bail!(
                "regraft pushed {commit}, and paged {} s after it took effect",
                (page_ms - in_effect_ms) / 1000
            ),
            None => bail!("regraft pushed {commit}, and did not page within two minutes"),
        }
    }

    /// A person approves the downgrade. If the old version cannot start on the migrated data, regraft must take the revert back.
    fn expect_pods_after_approval(&self, proposal: &Revert) -> Result<()> {
        let id = proposal.incident.as_str();
        let incidents = self.regraft.json(&["get", "incidents"])?;
        let mut incidents = incidents.as_array().into_iter().flatten();
        let incident = incidents.find(|incident| incident["id"] == id);
        let diff = text(&incident.context("the incident is gone")?["plan"]["diffHash"]);
        self.regraft.regraft(&["approve", id, "--diff", diff])?;
        until("the approved revert is pushed", || {
            let mut reverts = self.reverts()?.into_iter();
            reverts.find(|it| it.is_pushed).context("it is not")
        })?;
        let pushed_ms = unix_time_ms();
        wait_until(pushed_ms + ROLLOUT_START_MS);
        until("all pods run", || self.site.settled())?;
        let repository = self.site.git.repository();
        let subject = repository.git(["log", "-1", "--format=%s", "main"])?;
        let after_s = (unix_time_ms() - pushed_ms) / 1000;
        let subject = subject.trim();
        println!(
            "{}: all pods run {after_s} s after the approval, with {subject}",
            self.name
        );
        Ok(())
    }

    /// A marked commit and a routine one must not page. Every other failure must.
    fn expect_pages(&self, kind: Kind, from_ms: i64) -> Result<()> {
        let pages = self.pages(from_ms)?;
        if matches!(kind, Kind::Marked | Kind::Routine) {
            ensure!(pages.is_empty(), "regraft paged: {pages:?}");
            return Ok(());
        }
        let failure_ms = self.first_failure(from_ms)?;
        ensure!(!pages.is_empty(), "regraft did not page");
        for (at_ms, page) in pages {
            let after_s = (at_ms - failure_ms) / 1000;
            println!("{}: paged after {after_s} s: {page}", self.name);
        }
        Ok(())
    }

    fn expect_no_late_page(&self, from_ms: i64) -> Result<()> {
        wait_until(unix_time_ms() + AFTERMATH_MS);
        for (at_ms, page) in self.pages(from_ms)? {
            let failure = self.site.visitors.first_failure(at_ms - CURE_MS);
            ensure!(
                failure.is_some_and(|failure_ms| failure_ms <= at_ms),
                "regraft paged after the cure: {page}"
            );
        }
        Ok(())
    }

    /// The time from the first failed visit on. It is zero if regraft was faster, as with a broken pod behind open connections.
    fn failed_for_s(&self, from_ms: i64, until_ms: i64) -> i64 {
        let failure_ms = self.site.visitors.first_failure(from_ms);
        failure_ms.map_or(0, |at_ms| (until_ms - at_ms).max(0) / 1000)
    }

    fn first_failure(&self, from_ms: i64) -> Result<i64> {
        let failure = self.site.visitors.first_failure(from_ms);
        failure.context("no visit fails")
    }

    fn verified(&self) -> Result<()> {
        let all = self.regraft.json(&["get", "applications"])?;
        let all = all.as_array().context("the answer is no list")?;
        ensure!(!all.is_empty(), "regraft has no application");
        for application in all {
            let name = text(&application["name"]);
            ensure!(
                application["verified"].is_string(),
                "{name} is not verified"
            );
        }
        Ok(())
    }

    /// Oldest first.
    fn reverts(&self) -> Result<Vec<Revert>> {
        let git = |command: &str| self.site.git.repository().git(command.split(' '));
        let format = "%H,%ct,%(trailers:key=Regraft-Incident,valueonly,separator=+)";
        let all = git(&format!(
            "log --branches --reverse --grep=^revert( --format={format}"
        ))?;
        let pushed = git("rev-list main")?;
        let revert = |line: &str| -> Result<Revert> {
            let fields: Vec<_> = line.split(',').collect();
            let [commit, at_s, incident] = fields[..] else {
                bail!("Git printed {line:?}");
            };
            Ok(Revert {
                commit: commit.to_owned(),
                at_ms: at_s.parse::<i64>()? * 1000,
                incident: incident.to_owned(),
                is_pushed: pushed.contains(commit),
            })
        };
        all.lines().map(revert).collect()
    }

    /// The time and the text of each page since a moment. The member logs one as `TIME ERROR regraft::page: TEXT`.
    fn pages(&self, from_ms: i64) -> Result<Vec<(i64, String)>> {
        let member = self.regraft.members().next().context("no member runs")?;
        let mut pages = Vec::new();
        for line in std::fs::read_to_string(member.log())?.lines() {
            if let Some((at, page)) = line.split_once(" ERROR regraft::page: ") {
                let at: jiff::Timestamp = at.parse()?;
                pages.push((at.as_millisecond(), page.to_owned()));
            }
        }
        pages.retain(|(at_ms, _)| *at_ms >= from_ms);
        Ok(pages)
    }
}

fn until<T>(what: &str, mut probe: impl FnMut() -> Result<T>) -> Result<T> {
    let probe = || probe().map_err(|error| format!("{error:#}"));
    Ok(wait::until_every(LOOK_INTERVAL, what, COMMIT_BOUND, probe)?)
}
