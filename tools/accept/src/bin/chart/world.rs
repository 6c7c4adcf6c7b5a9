//! What the steps share: the cluster, the repository, and the release that is installed.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use regraft_accept::load::{Load, Store};
use regraft_accept::report::Report;
use regraft_testbed::realnode::Network;
use serde_json::{Value, json};

use crate::image::{self, Image};
use crate::person::{self, Person};
use crate::shop::{NOTES, SHOP, Shop};
use crate::site::{NAMESPACE, Pod, Site, until};

/// The chart's default for `replicas`.
pub(crate) const MEMBERS: usize = 3;
/// The chart's default for `clusterId`.
pub(crate) const CLUSTER_ID: &str = "regraft";
/// The ids of the members after an install or a restore, by the ordinals of their pods.
pub(crate) const FIRST_IDS: [u64; MEMBERS] = [1, 2, 3];
/// A member that rejoins adds this to its id.
pub(crate) const REJOIN_STEP: u64 = 100;
/// The chart's port for the store.
pub(crate) const STORE_PORT: u16 = 7401;

pub(crate) struct World {
    pub(crate) site: Site,
    pub(crate) shop: Shop,
    pub(crate) network: Network,
    pub(crate) image: Image,
    pub(crate) dir: PathBuf,
    /// The release that the next step may use.
    pub(crate) release: Option<Release>,
    is_used: bool,
}

/// Three members that Helm installed.
pub(crate) struct Release {
    pub(crate) values: Value,
    pub(crate) person: Person,
    /// The members' ids, by the ordinals of their pods.
    pub(crate) ids: [u64; MEMBERS],
}

impl World {
    pub(crate) fn start(dir: &Path, image: Image) -> Result<Self> {
        let network = Network::start(dir)?;
        let mut site = Site::start(&network, dir, "home", &image)?;
        site.cluster.serve_names()?;
        site.add_nodes(MEMBERS)?;
        Ok(Self {
            site,
            shop: Shop::start(&network, dir)?,
            network,
            image,
            dir: dir.to_path_buf(),
            release: None,
            is_used: false,
        })
    }

    /// Removes regraft as the manual says, then the applications and their commits.
    pub(crate) fn clear(&mut self, report: &Report) -> Result<()> {
        if !std::mem::replace(&mut self.is_used, true) {
            return Ok(());
        }
        report.step("Remove the installation and its applications");
        self.release = None;
        self.site
            .helm("uninstall regraft --ignore-not-found --wait")?;
        let namespaces = format!("{NAMESPACE} regraft-system {SHOP} {NOTES}");
        self.site
            .kubectl(&format!("delete namespace --ignore-not-found {namespaces}"))?;
        self.shop.reset()
    }

    /// Creates the namespace and the repository's Secret. Gives the values that the manual starts with.
    pub(crate) fn prepare(&self) -> Result<Value> {
        self.site.create_namespace()?;
        Ok(json!({
            "image": {"repository": image::REPOSITORY},
            "repositories": [{
                "name": "fleet",
                "url": self.shop.url,
                "pollInterval": "2s",
                "credentials": {"secretName": Shop::share_password(&self.site)?},
            }],
        }))
    }
}

impl Release {
    /// Runs `helm upgrade` with the values, and waits until all members vote again.
    pub(crate) fn upgrade(&self, site: &Site) -> Result<()> {
        site.helm_chart("upgrade regraft --wait", &self.values)?;
        self.wait_whole(site).map(drop)
    }

    /// Starts writers. The first call turns on the store.
    pub(crate) fn start_load(&mut self, site: &Site, report: &Report, phase: &str) -> Result<Load> {
        if self.values["store"].is_null() {
            report.step("Turn on the store for the load");
            self.values["store"] = json!({"enabled": true});
            self.values["networkPolicy"]["from"]["store"] = json!("anywhere");
            self.upgrade(site)?;
        }
        let addresses = (0..MEMBERS).map(|it| format!("{}:{STORE_PORT}", person::host(it)));
        let store = Store {
            cluster: CLUSTER_ID.to_owned(),
            addresses: FIRST_IDS.into_iter().zip(addresses).collect(),
            tls: self.person.tls.clone(),
        };
        Load::start(&store, phase)
    }

    /// Waits until three pods are ready, and the leader hears from exactly the expected members, each with a vote.
    pub(crate) fn wait_whole(&self, site: &Site) -> Result<Vec<Pod>> {
        let mut expected = self.ids;
        expected.sort_unstable();
        until(&format!("the members {expected:?} vote"), || {
            let pods = site.ready_pods(NAMESPACE, MEMBERS)?;
            let (_, members) = self.leader()?;
            let votes = |it: &Value| it["role"] == "leader" || it["role"] == "follower";
            let all_vote = members
                .iter()
                .all(|it| votes(it) && it["contact"] == "Reachable");
            let ids = members.iter().filter_map(|it| it["id"].as_u64());
            ensure!(all_vote && ids.eq(expected), "{}", json!(members));
            Ok(pods)
        })
    }

    /// The ordinal of the leader's pod, and the members as the leader sees them.
    pub(crate) fn leader(&self) -> Result<(usize, Vec<Value>)> {
        for ordinal in 0..MEMBERS {
            let members = self.person.get(ordinal, "members")?;
            if members
                .iter()
                .any(|it| it["answering"] == true && it["role"] == "leader")
            {
                return Ok((ordinal, members));
            }
        }
        bail!("no member leads")
    }

    /// Waits until the application is Synced, and `is_wanted` holds for its row.
    pub(crate) fn wait_synced(&self, name: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<()> {
        until(&format!("the application {name} is as expected"), || {
            let row = application(self.person.get(0, "applications")?, name)?;
            ensure!(row["sync"] == "Synced" && is_wanted(&row), "{row}");
            Ok(())
        })
    }
}

/// The row of an application among those of `regraft get applications`.
pub(crate) fn application(rows: Vec<Value>, name: &str) -> Result<Value> {
    let row = rows.into_iter().find(|row| row["name"] == name);
    row.ok_or_else(|| anyhow!("regraft knows no application {name}"))
}

/// Whether a row of `regraft get applications` says Healthy.
pub(crate) fn is_healthy(application: &Value) -> bool {
    application["health"] == "Healthy"
}

/// Records a passed check, or ends the step: the rest of it depends on the check.
pub(crate) fn require<T>(report: &mut Report, name: &str, result: Result<T>) -> Result<T> {
    let value = result.with_context(|| format!("expected that {name}"))?;
    report.check(name, anyhow::Ok(()));
    Ok(value)
}
