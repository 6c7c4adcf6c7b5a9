//! Everything that runs, and the questions that the steps ask of it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use regraft_state::command::NEWEST_FORMAT;
use regraft_testbed::fleet::list;
use regraft_testbed::{
    AuditMark, Author, ControlPlane, GitServer, HttpOptions, StartOptions, WorkClone, wait,
};
use serde_json::Value;

use crate::shop;
use crate::trio::{IDS, Trio, Version};

/// Many times what a sync or a repair takes, also on a busy machine.
const SETTLE_BOUND: Duration = Duration::from_secs(120);
/// Each question starts a process.
const ASK_INTERVAL: Duration = Duration::from_millis(300);
/// More entries than a run writes into the audit.
const AUDIT_ENTRIES_MAX: &str = "1000";

/// Dropping it ends everything, the members first.
pub(crate) struct World {
    pub(crate) trio: Trio,
    pub(crate) clone: WorkClone,
    git: GitServer,
    plane: ControlPlane,
    /// The format of the state that the released version writes.
    pub(crate) released_format: u32,
}

/// An incident that waits for a person.
pub(crate) struct Proposal {
    pub(crate) id: String,
    pub(crate) executor: u64,
    diff_hash: String,
}

/// The cluster at one moment.
pub(crate) struct Mark {
    requests: AuditMark,
    pods: BTreeSet<String>,
}

impl World {
    /// Starts everything with released members, and waits until they have verified all applications.
    pub(crate) fn start(dir: &Path, released: PathBuf) -> Result<Self> {
        let git = GitServer::http(dir, HttpOptions { credentials: None })?;
        let clone = git.work_clone(&Author::named("Platform Team"))?;
        shop::write(&clone)?;
        clone.commit("Add the shop")?;
        clone.push()?;
        let plane = ControlPlane::start(dir, &StartOptions::named(shop::CLUSTER))?;
        let mut trio = Trio::configure(
            dir.join("regraft"),
            released,
            &git.url(),
            &plane.regraft_kubeconfig(),
        )?;
        trio.start_all(Version::Released)?;
        let mut world = Self {
            trio,
            clone,
            git,
            plane,
            released_format: 0,
        };
        world.wait_verified(shop::applications())?;
        world.released_format =
            world.wait_for("the members have raised the format", Self::format)?;
        Ok(world)
    }

    /// Whether the new version has a newer format than the released one.
    pub(crate) fn raises_format(&self) -> bool {
        self.released_format < NEWEST_FORMAT
    }

    /// Asks until `probe` succeeds. Fails at once if a member ends.
    pub(crate) fn wait_for<T>(
        &mut self,
        what: &str,
        probe: impl Fn(&Self) -> Result<T>,
    ) -> Result<T> {
        wait::until_every(ASK_INTERVAL, what, SETTLE_BOUND, || {
            if let Err(ended) = self.trio.check() {
                return Ok(Err(ended));
            }
            probe(self).map(Ok).map_err(|error| format!("{error:#}"))
        })?
    }

    /// Waits until the members have seen the tip of the branch, and these applications are Synced, Healthy and verified.
    pub(crate) fn wait_verified<'a>(
        &mut self,
        names: impl IntoIterator<Item = &'a str>,
    ) -> Result<()> {
        let names: Vec<&str> = names.into_iter().collect();
        self.wait_for("the applications are verified", |world| {
            let tip = world.git.repository().head()?;
            let all = world.trio.json(&["get", "applications"])?;
            for name in &names {
                let it = list(&all).find(|it| it["name"] == *name);
                let it = it.with_context(|| format!("{name} is not listed"))?;
                let is_well = it["sync"] == "Synced" && it["health"] == "Healthy";
                let is_current = it["head"] == tip.as_str() && it["verified"] == it["revision"];
                ensure!(is_well && is_current, "{it}");
            }
            Ok(())
        })
    }

    /// Commits a release that crashes, and waits until a member proposes its revert.
    pub(crate) fn break_release(&mut self, application: &str, tag: &str) -> Result<Proposal> {
        self.clone.pull()?;
        shop::write_deployment(&self.clone, application, tag)?;
        self.clone
            .publish(&format!("Release {application} {tag}"))?;
        self.wait_for("a repair is proposed", |world| {
            let all = world.trio.json(&["get", "incidents"])?;
            let found =
                list(&all).find(|it| it["application"] == application && it["phase"] == "Proposed");
            let found = found.with_context(|| format!("incidents: {}", phases(&all)))?;
            let text = |value: &Value| {
                value
                    .as_str()
                    .map(str::to_owned)
                    .with_context(|| found.to_string())
            };
            Ok(Proposal {
                id: text(&found["id"])?,
                executor: found["executor"].as_u64().context("it has no executor")?,
                diff_hash: text(&found["plan"]["diffHash"])?,
            })
        })
    }

    pub(crate) fn incident(&self, proposal: &Proposal) -> Result<Value> {
        Ok(self.trio.json(&["describe", "incident", &proposal.id])?["incident"].take())
    }

    /// Fails unless the incident still waits for the approval of the same diff.
    pub(crate) fn still_waits(&self, proposal: &Proposal) -> Result<()> {
        let it = self.incident(proposal)?;
        let is_same = it["plan"]["diffHash"] == proposal.diff_hash.as_str();
        ensure!(it["phase"] == "Proposed" && is_same, "{it}");
        Ok(())
    }

    /// Approves the diff that was proposed at first. Fails unless the incident ends as Verified, with one commit.
    pub(crate) fn approve(&mut self, proposal: &Proposal) -> Result<()> {
        self.trio
            .ask(&["approve", &proposal.id, "--diff", &proposal.diff_hash])?;
        let outcome = self.wait_ended(proposal)?;
        ensure!(outcome["kind"] == "Verified", "it ended with {outcome}");
        self.has_one_repair(proposal)
    }

    /// Gives the outcome.
    pub(crate) fn wait_ended(&mut self, proposal: &Proposal) -> Result<Value> {
        self.wait_for("the incident ends", |world| {
            let mut it = world.incident(proposal)?;
            ensure!(
                it["phase"] == "Ended",
                "{}: {}",
                it["phase"],
                it["waitsFor"]
            );
            Ok(it["outcome"].take())
        })
    }

    pub(crate) fn has_one_repair(&self, proposal: &Proposal) -> Result<()> {
        let plans = self
            .git
            .repository()
            .log("%(trailers:key=Regraft-Plan,valueonly)")?;
        let prefix = format!("{}.", proposal.id);
        let repairs = plans.iter().filter(|it| it.starts_with(&prefix)).count();
        ensure!(repairs == 1, "the branch has {repairs} commits of it");
        Ok(())
    }

    pub(crate) fn has_config_map(&self, application: &str, name: &str) -> Result<bool> {
        let path = format!("/api/v1/namespaces/{application}/configmaps/{name}");
        let answer = self.plane.api().request("GET", &path, None)?;
        match answer.status {
            200 => Ok(true),
            404 => Ok(false),
            status => bail!("GET {path}: HTTP {status}: {}", answer.body),
        }
    }

    /// The newest format to which the members have raised the state, by the audit.
    pub(crate) fn format(&self) -> Result<u32> {
        let audit = self.trio.json(&["audit", "--limit", AUDIT_ENTRIES_MAX])?;
        let format = |entry: &Value| {
            entry["subject"]
                .as_str()?
                .strip_prefix("format/")?
                .parse()
                .ok()
        };
        let raises = list(&audit).filter(|entry| entry["reason"] == "FormatRaised");
        raises
            .filter_map(format)
            .max()
            .context("the audit names no format")
    }

    /// Waits until the own copy of each member holds the same whole audit chain. Diverged states never do.
    pub(crate) fn wait_same_audit(&mut self) -> Result<()> {
        self.wait_for("all members hold the same audit chain", |world| {
            let verify = ["audit", "verify", "--stale", "-o", "json"];
            let ask = |id| world.trio.ask_at(id, Version::Released, &verify);
            let chains: BTreeSet<String> = IDS.into_iter().map(ask).collect::<Result<_>>()?;
            ensure!(chains.len() == 1, "{chains:?}");
            Ok(())
        })
    }

    /// Waits until no pod is about to go, and notes the cluster.
    pub(crate) fn mark(&mut self) -> Result<Mark> {
        let pods = self.wait_for("old pods are gone", Self::pods)?;
        let requests = self.plane.audit_mark();
        Ok(Mark { requests, pods })
    }

    /// Fails if a pod came or went since the mark, or regraft wrote anything but its inventories.
    pub(crate) fn untouched_since(&self, mark: &Mark) -> Result<()> {
        let pods = self.pods()?;
        let changed: Vec<_> = pods.symmetric_difference(&mark.pods).collect();
        ensure!(changed.is_empty(), "pods came or went: {changed:?}");
        let mut written = self.plane.regraft_requests(mark.requests)?.written;
        written.retain(|it| !it.contains(" regraft-system/regraft-inventory-"));
        ensure!(written.is_empty(), "regraft wrote: {}", written.join(", "));
        Ok(())
    }

    /// Asks for a sync of each application and waits for it: then its member has compared it with the cluster.
    pub(crate) fn sync<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> Result<()> {
        let timeout = SETTLE_BOUND.as_secs().to_string();
        let sync = |name| {
            self.trio
                .ask(&["sync", name, "--wait", "--timeout", &timeout])
                .map(drop)
        };
        std::thread::scope(|scope| {
            let asked: Vec<_> = names
                .into_iter()
                .map(|name| scope.spawn(move || sync(name)))
                .collect();
            asked
                .into_iter()
                .try_for_each(|it| it.join().ok().context("a sync panicked")?)
        })
    }

    fn pods(&self) -> Result<BTreeSet<String>> {
        let pods = self.plane.api().get("/api/v1/pods")?;
        let named = list(&pods["items"]).map(|pod| {
            let it = &pod["metadata"];
            ensure!(
                it["deletionTimestamp"].is_null(),
                "pod {} is being deleted",
                it["name"]
            );
            Ok(format!("{} {}", it["name"], it["uid"]))
        });
        named.collect()
    }
}

fn phases(incidents: &Value) -> String {
    let told = list(incidents).map(|it| {
        format!(
            "{} {} {} {}",
            it["id"], it["phase"], it["waitsFor"], it["outcome"]
        )
    });
    told.collect::<Vec<_>>().join("; ")
}
