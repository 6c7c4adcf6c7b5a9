//! A fleet with a made-up past in a real Git server and a real Prometheus, and members that have just started on it.
//!
//! Each service has one pod, scraped every minute, with a daily wave of requests and rare errors. A release arrives up to three minutes
//! after its commit. Every tenth one fails a few requests as it starts. Bad ones fail 30 % of their requests or crash, in turn.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use crate::{
    ControlPlane, GitServer, HttpOptions, Installation, InstallationOptions, Program, Prometheus,
    start_fleet, unix_time_s,
};

/// People revert a bad release after so many seconds.
pub const REVERTED_AFTER_S: i64 = 40 * 60;
const CLUSTER: &str = "production";
const SERVICES_A_NAMESPACE: i64 = 10;
const BOUND: Duration = Duration::from_secs(300);

/// The size of the past.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Shape {
    /// How many services, each an application
    #[arg(long, default_value_t = 200, value_parser = 1..)]
    pub services: i64,
    /// How many releases, without the reverts
    #[arg(long, default_value_t = 1000, value_parser = 1..)]
    pub releases: i64,
    /// One of so many releases is bad
    #[arg(long, default_value_t = 49, value_parser = 1..)]
    pub bad_every: i64,
    /// The length of the past
    #[arg(long, default_value_t = 14, value_parser = 1..=60)]
    pub days: i64,
}

/// Everything that runs.
pub struct PastReleases {
    /// The members.
    pub regraft: Installation,
    /// The repository.
    pub git: GitServer,
    /// The metrics.
    pub prometheus: Prometheus,
    /// The subjects of the bad commits, oldest first.
    pub bad: Vec<String>,
    _clusters: Vec<ControlPlane>,
}

#[derive(Clone, Copy)]
struct Release {
    service: i64,
    version: i64,
    committed_s: i64,
    fault: Option<Fault>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    Errors,
    Crash,
}

impl PastReleases {
    /// Returns once a member reads the metrics.
    ///
    /// # Errors
    /// A part does not start.
    pub fn start(dir: &Path, shape: Shape, members: u64) -> Result<Self> {
        let now_s = unix_time_s();
        let releases = shape.releases(now_s);
        let prometheus =
            Prometheus::start_serving(&dir.join("prometheus"), &samples(&releases, now_s)?)?;
        let git = GitServer::http(dir, HttpOptions::default())?;
        std::fs::write(
            dir.join("commits"),
            commits(&releases, &configuration(shape, &prometheus.url()), now_s),
        )?;
        Program::new("git")
            .args(["fast-import", "--quiet"])
            .current_dir(git.repository().path())
            .input(dir.join("commits"))
            .run()?;
        let clusters = start_fleet(dir, &[CLUSTER])?;
        for service in (0..shape.services).filter(|service| service % SERVICES_A_NAMESPACE == 0) {
            clusters[0].api().create(
                "/api/v1/namespaces",
                &serde_json::json!({"metadata": {"name": namespace(service)}}),
            )?;
        }
        let options = InstallationOptions {
            members,
            repository: git.url(),
            credentials: None,
            poll_interval_s: 30,
            clusters: [(CLUSTER.to_owned(), clusters[0].regraft_kubeconfig())].into(),
            log_level: "warn".to_owned(),
        };
        let mut regraft = Installation::start(&dir.join("regraft"), &options)?;
        regraft.wait_for(
            "all applications are healthy, and their metrics are read",
            BOUND,
            |regraft| {
                let get = |kind| {
                    regraft
                        .json(&["get", kind])
                        .map_err(|error| error.to_string())
                };
                let (clusters, targets) = (get("clusters")?.to_string(), get("applications")?);
                let is_healthy = targets
                    .as_array()
                    .into_iter()
                    .flatten()
                    .all(|target| target["health"] == "Healthy");
                (is_healthy && clusters.contains(&prometheus.url()))
                    .then_some(())
                    .ok_or_else(|| format!("{clusters} {}", targets[0]))
            },
        )?;
        let bad = releases
            .iter()
            .filter(|release| release.fault.is_some())
            .map(Release::subject)
            .collect();
        Ok(Self {
            regraft,
            git,
            prometheus,
            bad,
            _clusters: clusters,
        })
    }
}

impl Shape {
    fn releases(self, now_s: i64) -> Vec<Release> {
        let (start_s, pause_s) = (
            now_s - self.days * 86_400,
            (self.days * 86_400 - 4 * 3600) / self.releases,
        );
        let first = |service| Release {
            service,
            version: 0,
            committed_s: start_s - 3600,
            fault: None,
        };
        let mut all = Vec::from_iter((0..self.services).map(first));
        for version in 1..=self.releases {
            let (service, committed_s) =
                (version % self.services, start_s + 3600 + version * pause_s);
            let fault = if version / self.bad_every % 2 == 0 {
                Fault::Crash
            } else {
                Fault::Errors
            };
            let fault = (version % self.bad_every == 0).then_some(fault);
            let restored = fault.and(
                all.iter()
                    .rfind(|release| release.service == service)
                    .copied(),
            );
            all.push(Release {
                service,
                version,
                committed_s,
                fault,
            });
            all.extend(restored.map(|good| Release {
                committed_s: committed_s + REVERTED_AFTER_S,
                ..good
            }));
        }
        all.sort_by_key(|release| release.committed_s);
        all
    }
}

impl Release {
    fn subject(&self) -> String {
        format!("Release svc{} 1.{}.0", self.service, self.version)
    }

    fn started_s(&self) -> i64 {
        self.committed_s + 10 + noise(self.version, 170)
    }
}

fn namespace(service: i64) -> String {
    format!("team{}", service / SERVICES_A_NAMESPACE)
}

fn configuration(shape: Shape, url: &str) -> String {
    let object = |kind: &str, name: &str, spec: String| {
        format!(
            "---\napiVersion: regraft.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n"
        )
    };
    let application = |service| {
        object(
            "Application",
            &format!("svc{service}"),
            format!(
                "path: apps/svc{service}, namespace: {}, clusters: [{CLUSTER}]",
                namespace(service)
            ),
        )
    };
    // The members' own reading of the past would count as the backtest's.
    object(
        "Cluster",
        CLUSTER,
        format!("metrics: {{url: '{url}', history: 1h}}"),
    ) + &String::from_iter((0..shape.services).map(application))
}

/// The input of `git fast-import`. The last commit adopts regraft.
fn commits(releases: &[Release], configuration: &str, now_s: i64) -> String {
    let commit = |at_s: i64, subject: &str, path: &str, text: &str| {
        let (subject_bytes, text_bytes) = (subject.len(), text.len());
        format!(
            "commit refs/heads/main\ncommitter Developer <developer@example.com> {at_s} +0000\n\
            data {subject_bytes}\n{subject}\nM 644 inline {path}\ndata {text_bytes}\n{text}\n"
        )
    };
    let all = releases.iter().map(|release| {
        let (name, version) = (format!("svc{}", release.service), release.version);
        let manifest = format!("apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}}}\nspec:\n  selector: {{matchLabels: {{app: {name}}}}}\n  \
            template:\n    metadata: {{labels: {{app: {name}}}}}\n    \
            spec: {{containers: [{{name: app, image: 'registry.example.com/{name}:1.{version}.0'}}]}}\n");
        commit(release.committed_s, &release.subject(), &format!("apps/{name}/app.yaml"), &manifest)
    });
    String::from_iter(all) + &commit(now_s, "Adopt regraft", ".regraft/fleet.yaml", configuration)
}

fn samples(releases: &[Release], now_s: i64) -> Result<String> {
    let mut text = String::new();
    for (index, release) in releases.iter().enumerate() {
        let (
            Release {
                service,
                version,
                fault,
                ..
            },
            started_s,
        ) = (*release, release.started_s());
        // The old pod goes on serving beside one that crashes.
        let next = releases[index + 1..]
            .iter()
            .find(|next| next.service == service && next.fault != Some(Fault::Crash));
        let hash = format!("{version:06}")
            .replace('0', "b")
            .replace('1', "c")
            .replace('3', "d");
        let pod = format!(
            "namespace=\"{}\",pod=\"svc{service}-{hash}-x{index}\"",
            namespace(service)
        );
        let scrapes = (started_s + 15..next.map_or(now_s, Release::started_s)).step_by(60);
        let (mut good, mut bad) = (0, if version % 10 == 1 { 40 } else { 0 });
        for (scrape, at_s) in scrapes.enumerate() {
            if scrape % 5 == 0 {
                writeln!(text, "kube_pod_start_time{{{pod}}} {started_s} {at_s}")?;
            }
            if fault == Some(Fault::Crash) {
                writeln!(
                    text,
                    "kube_pod_container_status_waiting_reason{{{pod},reason=\"CrashLoopBackOff\"}} 1 {at_s}"
                )?;
                continue;
            }
            // The traffic depends on a sample's age, so that it is the same at any time of day.
            let age_s = now_s - at_s;
            let requests = 200 + (age_s % 86_400 - 43_200).abs() / 100 + noise(age_s + service, 60);
            let requests = requests * (at_s - started_s).min(60) / 60;
            let failed = if fault.is_some() {
                requests * 3 / 10
            } else {
                noise(age_s * 7 + service, 4) / 3
            };
            (good, bad) = (good + requests - failed, bad + failed);
            writeln!(
                text,
                "http_requests_total{{{pod},code=\"200\"}} {good} {at_s}"
            )?;
            writeln!(
                text,
                "http_requests_total{{{pod},code=\"500\"}} {bad} {at_s}"
            )?;
        }
    }
    Ok(text + "# EOF\n")
}

fn noise(seed: i64, below: i64) -> i64 {
    let mix = |value: i64| (value ^ (value >> 29)).wrapping_mul(0x5851_f42d_4c95_7f2d);
    (mix(mix(seed)) >> 32).rem_euclid(below)
}
