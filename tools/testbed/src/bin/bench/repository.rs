//! One repository with very many applications of one ConfigMap, spread over three clusters. It is measured at a tenth of its size
//! too, which shows what grows faster than the work.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::{
    ApiClient, AuditMark, Author, Binary, ControlPlane, GitServer, HttpOptions, Installation,
    InstallationOptions, Program, Stopwatch, WorkClone, wait,
};
use serde_json::json;

use crate::figures::peak_mib;
use crate::fleet::{NAMESPACE, name};
use crate::reconcile::start_cluster;
use crate::{alone, idle};

const CLUSTERS: [&str; 3] = ["a", "b", "c"];
const BOUND: Duration = Duration::from_secs(1800);
/// Pause between two looks: they must take little from what is measured.
const LOOK_EVERY: Duration = Duration::from_secs(2);
const POLL_INTERVAL_S: u64 = 30;
/// A member is idle only once it has verified everything.
const POLICY: &str = "{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: quick}, spec: {confirmFor: 5s, verifyFor: 10s}}\n";

struct Bench {
    apps: u32,
    clusters: Vec<ControlPlane>,
    _git: GitServer,
    person: WorkClone,
    regraft: Installation,
}

/// Prints the figures of both sizes, and their ratios.
pub(crate) fn repository(dir: &Path, apps: u32) -> Result<()> {
    let (small, _) = measure(&dir.join("small"), apps / 10)?;
    let (large, mut bench) = measure(&dir.join("large"), apps)?;
    println!(
        "{:<34} {:>8} {apps:>8} {:>8}",
        "applications",
        apps / 10,
        "ratio"
    );
    for ((title, small), (_, large)) in small.iter().zip(&large) {
        println!(
            "{title:<34} {small:>8.2} {large:>8.2} {:>8.1}",
            large / small
        );
    }
    bench.idle()
}

fn measure(dir: &Path, apps: u32) -> Result<([(&'static str, f64); 9], Bench)> {
    println!("measuring {apps} applications");
    let alone_s = servers_alone(&dir.join("alone"), apps, |api, name| {
        apply_alone(api, name, "&dryRun=All")?;
        write_alone(api, name)
    })?;
    let writes_s = servers_alone(&dir.join("writes"), apps, write_alone)?;
    let mut bench = Bench::start(dir, apps)?;
    write_applications(&bench.person, apps)?;
    let validate_s = validate(bench.person.path())?;
    let first_s = bench.first_sync()?;
    let one_s = bench.change_one()?;
    let memory = peak_mib(&bench.usage()?);
    let figures = [
        ("validate, seconds", validate_s),
        ("first sync, seconds", first_s),
        ("the API servers alone, seconds", alone_s),
        ("first sync over the servers alone", first_s / alone_s),
        ("their writes alone, seconds", writes_s),
        ("first sync over the writes alone", first_s / writes_s),
        ("a commit to one, seconds", one_s),
        ("peak memory, MiB", memory),
        ("a restart, seconds", bench.restart()?),
    ];
    Ok((figures, bench))
}

fn start_clusters(dir: &Path) -> Result<Vec<ControlPlane>> {
    let start = |cluster: &&str| start_cluster(&dir.join(cluster));
    CLUSTERS.iter().map(start).collect()
}

/// The time that the API servers take for these requests of each application.
fn servers_alone(
    dir: &Path,
    apps: u32,
    requests: fn(&ApiClient, &str) -> Result<()>,
) -> Result<f64> {
    let clusters = start_clusters(dir)?;
    let watch = Stopwatch::start();
    std::thread::scope(|scope| {
        let senders = Vec::from_iter(clusters.iter().map(|cluster| {
            let api = cluster.audited_api();
            scope.spawn(move || alone::send(api, apps / 3, requests))
        }));
        let mut ends = senders.into_iter().map(|sender| sender.join().ok());
        ends.try_for_each(|end| end.context("a sender ended")?)
    })?;
    Ok(watch.seconds())
}

fn apply_alone(api: &ApiClient, name: &str, effect: &str) -> Result<()> {
    let (list, manifest) = (config_maps(), config_map(name, 1));
    let path = format!("{list}/{name}?fieldManager=alone&fieldValidation=Strict{effect}");
    let body = ("application/apply-patch+yaml", manifest.as_str());
    let answer = api.request("PATCH", &path, Some(body))?;
    ensure!(answer.status < 300, "{path}: {}", answer.body);
    Ok(())
}

/// The apply, and a ConfigMap in the place of the inventory.
fn write_alone(api: &ApiClient, name: &str) -> Result<()> {
    apply_alone(api, name, "")?;
    let metadata = json!({"name": format!("inventory-{name}")});
    let inventory = json!({"metadata": metadata, "data": {"entries": config_map(name, 1)}});
    api.create(&config_maps(), &inventory)?;
    Ok(())
}

fn config_maps() -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/configmaps")
}

fn config_map(name: &str, version: u32) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata: {{version: '{version}'}}\n"
    )
}

fn write_config_map(clone: &WorkClone, number: u32, version: u32) -> Result<()> {
    let name = name(number);
    Ok(clone.write(
        &format!("apps/{name}/app.yaml"),
        &config_map(&name, version),
    )?)
}

fn cluster_of(number: u32) -> usize {
    number as usize % CLUSTERS.len()
}

fn write_applications(clone: &WorkClone, apps: u32) -> Result<()> {
    let application = |number: u32| {
        let (name, cluster) = (name(number), CLUSTERS[cluster_of(number)]);
        format!(
            "---\napiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata: {{name: {name}}}\n\
             spec: {{path: apps/{name}, namespace: {NAMESPACE}, clusters: [{cluster}], policy: quick}}\n"
        )
    };
    let all = String::from_iter((1..=apps).map(application));
    clone.write(".regraft/applications.yaml", &all)?;
    (1..=apps).try_for_each(|number| write_config_map(clone, number, 1))
}

fn validate(folder: &Path) -> Result<f64> {
    let program = Program::new(Binary::Regraft.path()?).args(["validate"]);
    let watch = Stopwatch::start();
    program.current_dir(folder).within(BOUND).run()?;
    Ok(watch.seconds())
}

impl Bench {
    fn start(dir: &Path, apps: u32) -> Result<Self> {
        let clusters = start_clusters(dir)?;
        let git = GitServer::http(dir, HttpOptions::default())?;
        let person = git.work_clone(&Author::named("Bench Example"))?;
        let declared = CLUSTERS.map(|cluster| {
            format!("---\napiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{name: {cluster}}}\n")
        });
        person.write(".regraft/clusters.yaml", &declared.concat())?;
        person.write(".regraft/policy.yaml", POLICY)?;
        person.commit("Add the clusters")?;
        person.push()?;
        let kubeconfigs = clusters.iter().map(ControlPlane::regraft_kubeconfig);
        let options = InstallationOptions {
            members: 1,
            repository: git.url(),
            credentials: None,
            poll_interval_s: POLL_INTERVAL_S,
            clusters: CLUSTERS
                .map(str::to_owned)
                .into_iter()
                .zip(kubeconfigs)
                .collect(),
            log_level: "warn".to_owned(),
        };
        let mut regraft = Installation::start(&dir.join("regraft"), &options)?;
        regraft.wait_leader(BOUND)?;
        Ok(Self {
            apps,
            clusters,
            _git: git,
            person,
            regraft,
        })
    }

    fn first_sync(&mut self) -> Result<f64> {
        self.person.publish("Add the applications")?;
        let marks = self.marks();
        self.regraft.announce_push(1)?;
        for cluster in &self.clusters {
            wait::until_every(LOOK_EVERY, "the ConfigMaps exist", BOUND, || {
                let page = cluster.api().get(&format!("{}?limit=1", config_maps()));
                let page = page.map_err(|error| error.to_string())?;
                let others = page["metadata"]["remainingItemCount"].as_u64();
                let has_all = others >= Some(u64::from(self.apps / 3));
                has_all.then_some(()).ok_or(format!("{others:?}"))
            })?;
        }
        self.wait_verified()?;
        self.last_write_s(marks)
    }

    fn change_one(&mut self) -> Result<f64> {
        write_config_map(&self.person, self.apps, 2)?;
        self.person.publish("Change one")?;
        let marks = self.marks();
        self.regraft.announce_push(1)?;
        self.wait_version(2)?;
        self.last_write_s(marks)
    }

    /// From the start of the process until it has applied a commit that arrived while it was down.
    fn restart(&mut self) -> Result<f64> {
        self.regraft.member(1)?.stop();
        write_config_map(&self.person, self.apps, 3)?;
        self.person.publish("Change it again")?;
        let marks = self.marks();
        self.regraft.member(1)?.restart()?;
        self.wait_version(3)?;
        self.last_write_s(marks)
    }

    fn idle(&mut self) -> Result<()> {
        self.wait_verified()?;
        let before = self.usage()?;
        let member = self.regraft.member(1)?;
        let seconds = idle::a_minute(|| member.check())?;
        idle::judge(
            "the member",
            self.usage()?.cpu_s - before.cpu_s,
            seconds,
            2.0,
        )
    }

    fn wait_version(&self, version: u32) -> Result<()> {
        let api = self.clusters[cluster_of(self.apps)].api();
        let path = format!("{}/{}", config_maps(), name(self.apps));
        Ok(wait::until_every(
            LOOK_EVERY,
            "the change is applied",
            BOUND,
            || {
                let found = api.get(&path).map_err(|error| error.to_string())?;
                let is_new = found["data"]["version"] == *version.to_string();
                is_new.then_some(()).ok_or_else(|| found.to_string())
            },
        )?)
    }

    /// Until then, the member still writes statuses.
    fn wait_verified(&self) -> Result<()> {
        Ok(wait::until_every(
            LOOK_EVERY * 5,
            "all are verified",
            BOUND,
            || {
                let listed = self.regraft.json(&["get", "applications"]);
                let listed = listed.map_err(|error| error.to_string())?;
                let mut targets = listed.as_array().into_iter().flatten();
                let waiting = targets.find(|target| target["verified"] != target["revision"]);
                waiting.map_or(Ok(()), |target| Err(target.to_string()))
            },
        )?)
    }

    fn marks(&self) -> Vec<AuditMark> {
        self.clusters.iter().map(ControlPlane::audit_mark).collect()
    }

    fn last_write_s(&self, marks: Vec<AuditMark>) -> Result<f64> {
        let mut all = self.clusters.iter().zip(marks);
        all.try_fold(0.0, |last: f64, (cluster, mark)| {
            Ok(last.max(cluster.regraft_requests(mark)?.last_write_s))
        })
    }

    fn usage(&mut self) -> Result<regraft_testbed::Usage> {
        self.regraft.member(1)?.usage().context("the member ended")
    }
}
