//! Seconds, processor time, requests and memory of reconciling many small applications.
//!
//! A step counts from the webhook that announces its push, or from an edit by hand, until the API server has answered
//! regraft's last write. The audit log has that time, so the benchmark looks rarely and takes little from what it measures.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::{
    ApiRequests, Author, ControlPlane, GitServer, HttpOptions, Installation, InstallationOptions,
    StartOptions, Stopwatch, Usage, WorkClone, wait,
};
use serde_json::{Value, json};

use crate::figures::{median, peak_mib};
use crate::fleet::{self, CLUSTER, NAMESPACE, Shape};
use crate::{alone, idle};

/// Time for a step, and as much again for every so many applications.
const STEP_BOUND: Duration = Duration::from_secs(120);
const STEP_BOUND_APPS: u32 = 200;
const READY_BOUND: Duration = Duration::from_secs(60);
/// Pause between two looks at the cluster.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A member fetches at most once a second. Without this pause, a step would wait for the one before it.
pub(crate) const FETCH_PAUSE: Duration = Duration::from_secs(1);
/// The default of a member.
const POLL_INTERVAL_S: u64 = 30;
/// The default of a policy.
const VERIFY_FOR: Duration = Duration::from_secs(300);

const SERVER_ALONE: &str = "server alone: first apply";
const IMAGES_ALONE: &str = "server alone: every image";
const WRITES_ALONE: &str = "the same without dry runs";
const FIRST_APPLY: &str = "first apply";
const EVERY_IMAGE: &str = "every image changed";
const ONE_IMAGE: &str = "one image changed";
const BY_HAND: &str = "one edit by hand put back";

struct Bench {
    cluster: ControlPlane,
    git: GitServer,
    person: WorkClone,
    regraft: Installation,
    /// Longest wait for a step.
    bound: Duration,
    /// The most that the build helpers took in any step. They exit when they are idle.
    helpers_peak_mib: f64,
}

/// What one step of a round took.
struct Figure {
    title: &'static str,
    seconds: f64,
    member_cpu_s: f64,
    api_cpu_s: f64,
}

/// What is counted from one moment to another.
struct Meter {
    mark: regraft_testbed::AuditMark,
    member: Usage,
    api: Usage,
}

/// Runs all steps as often as asked for, prints a line each, and then the medians.
pub(crate) fn reconcile(dir: &Path, shape: Shape, rounds: u32) -> Result<()> {
    let apps = shape.apps;
    let kind = if shape.plain {
        "plain folders"
    } else {
        "kustomizations"
    };
    println!(
        "{apps} {kind} of a Deployment, ServiceAccount, Service and Ingress each; one member, a webhook, poll interval {POLL_INTERVAL_S} s\n"
    );
    println!(
        "{:<28} {:>8} {:>11} {:>11} {:>9} {:>9}  requests",
        "step", "seconds", "first-last", "member CPU", "API CPU", "peak MiB"
    );
    let mut measured = Vec::new();
    for round in 1..=rounds {
        let dir = dir.join(format!("round-{round}"));
        std::fs::create_dir(&dir)?;
        // The sides take turns at going first: the second finds a warm cache, and a disk that still writes.
        let is_regraft_first = (rounds - round) % 2 == 1;
        if !is_regraft_first {
            measured.extend(server_alone(&dir.join("alone"), apps)?);
        }
        let mut bench = Bench::start(&dir, apps)?;
        measured.extend(bench.round(shape)?);
        if round == rounds {
            print_medians(&measured, rounds);
            bench.idle(shape)?;
        }
        drop(bench);
        if is_regraft_first {
            measured.extend(server_alone(&dir.join("alone"), apps)?);
        }
    }
    Ok(())
}

/// The time that the API server takes for the requests of the first two steps when nobody has to decide on them. It has a
/// control plane of its own, so that it starts from the same state as regraft.
fn server_alone(dir: &Path, apps: u32) -> Result<Vec<Figure>> {
    let cluster = start_cluster(dir)?;
    let steps: [(_, alone::Requests); 3] = [
        (SERVER_ALONE, alone::first_apply),
        (IMAGES_ALONE, alone::new_image),
        (WRITES_ALONE, alone::new_image_at_once),
    ];
    let mut figures = Vec::new();
    for (title, requests) in steps {
        let (before, watch) = (api_usage(&cluster)?, Stopwatch::start());
        alone::send(cluster.audited_api(), apps, requests)?;
        let (seconds, api_cpu_s) = (watch.seconds(), api_usage(&cluster)?.cpu_s - before.cpu_s);
        println!("{title:<28} {seconds:>8.2} {api_cpu_s:>33.2}");
        figures.push(Figure {
            title,
            seconds,
            member_cpu_s: 0.0,
            api_cpu_s,
        });
        wait_controllers(&cluster, step_bound(apps))?;
    }
    Ok(figures)
}

pub(crate) fn start_cluster(dir: &Path) -> Result<ControlPlane> {
    let cluster = ControlPlane::start(dir, &StartOptions::named(CLUSTER))
        .context("start the control plane")?;
    cluster.api().create(
        "/api/v1/namespaces",
        &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}),
    )?;
    Ok(cluster)
}

pub(crate) fn start_member(
    dir: &Path,
    cluster: &ControlPlane,
    git: &GitServer,
) -> Result<Installation> {
    let options = InstallationOptions {
        members: 1,
        repository: git.url(),
        credentials: None,
        poll_interval_s: POLL_INTERVAL_S,
        clusters: [(CLUSTER.to_owned(), cluster.regraft_kubeconfig())].into(),
        log_level: "info".to_owned(),
    };
    Installation::start(&dir.join("regraft"), &options).context("start the member")
}

fn step_bound(apps: u32) -> Duration {
    STEP_BOUND * (1 + apps / STEP_BOUND_APPS)
}

fn api_usage(cluster: &ControlPlane) -> Result<Usage> {
    let mut servers = cluster.usage().into_iter();
    let api = servers.find(|(name, _)| *name == "apiserver");
    Ok(api.context("the API server ended")?.1)
}

/// Waits until the cluster's own controllers have seen all Deployments: they are slow on purpose, and would work beside the
/// next step.
pub(crate) fn wait_controllers(cluster: &ControlPlane, bound: Duration) -> Result<()> {
    let list = format!("/apis/apps/v1/namespaces/{NAMESPACE}/deployments");
    let what = "the controllers have seen everything";
    Ok(wait::until_every(
        Duration::from_secs(2),
        what,
        bound,
        || {
            let found = cluster
                .api()
                .get(&list)
                .map_err(|error| format!("{error:?}"))?;
            let deployments = found["items"].as_array().into_iter().flatten();
            let waiting = deployments
                .filter(|it| it["status"]["observedGeneration"] != it["metadata"]["generation"]);
            match waiting.count() {
                0 => Ok(()),
                waiting => Err(format!("{waiting} Deployments are not")),
            }
        },
    )?)
}

impl Bench {
    fn round(&mut self, Shape { apps, plain, .. }: Shape) -> Result<[Figure; 4]> {
        if !plain {
            fleet::write_kustomizations(&self.person, apps)?;
        }
        fleet::write_applications(&self.person, apps, 1)?;
        let first = self.step(
            FIRST_APPLY,
            |bench| bench.push("Add the applications"),
            |bench| bench.wait_objects(apps),
        )?;
        fleet::write_applications(&self.person, apps, 2)?;
        let every = self.step(
            EVERY_IMAGE,
            |bench| bench.push("Upgrade all"),
            |bench| bench.wait_images(apps, 2),
        )?;
        fleet::write_manifests(&self.person, 1, 3)?;
        let one = self.step(
            ONE_IMAGE,
            |bench| bench.push("Upgrade one"),
            |bench| bench.wait_images(1, 3),
        )?;
        let by_hand = self.step(BY_HAND, Bench::edit_by_hand, |bench| {
            bench.wait_images(1, 3)
        })?;
        Ok([first, every, one, by_hand])
    }

    fn start(dir: &Path, apps: u32) -> Result<Self> {
        let cluster = start_cluster(dir)?;
        let git = GitServer::http(dir, HttpOptions::default())?;
        let person = git.work_clone(&Author::named("Bench Example"))?;
        fleet::write_start(&person)?;
        person.commit("Begin with one application")?;
        person.push()?;
        let mut regraft = start_member(dir, &cluster, &git)?;
        regraft.wait_for("the first application is synced", READY_BOUND, |regraft| {
            let listed = regraft
                .json(&["get", "applications"])
                .map_err(|error| error.to_string())?;
            if listed[0]["sync"] == "Synced" {
                Ok(())
            } else {
                Err(listed.to_string())
            }
        })?;
        Ok(Self {
            cluster,
            git,
            person,
            regraft,
            bound: step_bound(apps),
            helpers_peak_mib: 0.0,
        })
    }

    fn step(
        &mut self,
        title: &'static str,
        cause: impl FnOnce(&mut Self) -> Result<Meter>,
        done: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<Figure> {
        let meter = cause(self)?;
        done(self).with_context(|| title.to_owned())?;
        let helpers = self.regraft.member(1)?.usage_of_children();
        let peak: f64 = helpers.iter().map(peak_mib).sum();
        self.helpers_peak_mib = self.helpers_peak_mib.max(peak);
        self.settle()?;
        let seconds = self.cluster.regraft_requests(meter.mark)?.last_write_s;
        let figure = self.print(title, seconds, &meter)?;
        wait_controllers(&self.cluster, self.bound)?;
        Ok(figure)
    }

    fn push(&mut self, message: &str) -> Result<Meter> {
        let watch = Stopwatch::start();
        self.person.publish(message)?;
        ensure!(
            self.git.repository().head()? == self.person.head()?,
            "the push did not arrive"
        );
        wait::until("the member may fetch again", READY_BOUND, || {
            (watch.elapsed() >= FETCH_PAUSE)
                .then_some(())
                .ok_or_else(String::new)
        })?;
        let meter = self.meter()?;
        self.regraft.announce_push(1)?;
        Ok(meter)
    }

    /// As a person would in a hurry.
    fn edit_by_hand(&mut self) -> Result<Meter> {
        let name = fleet::name(1);
        let path = format!(
            "/apis/apps/v1/namespaces/{NAMESPACE}/deployments/{name}?fieldManager=kubectl-set"
        );
        let container = json!({"name": "app", "image": fleet::image(9)});
        let patch =
            json!({"spec": {"template": {"spec": {"containers": [container]}}}}).to_string();
        let meter = self.meter()?;
        let body = ("application/strategic-merge-patch+json", patch.as_str());
        let answer = self.cluster.api().request("PATCH", &path, Some(body))?;
        ensure!(answer.status == 200, "{path}: {}", answer.body);
        Ok(meter)
    }

    /// Waits until the objects of all applications are there. Looking must not cost the API server what is measured: it
    /// is asked for counts, and for the names once they are there.
    fn wait_objects(&mut self, apps: u32) -> Result<()> {
        let lists = [
            format!("/apis/apps/v1/namespaces/{NAMESPACE}/deployments"),
            format!("/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/ingresses"),
            format!("/api/v1/namespaces/{NAMESPACE}/services"),
            format!("/api/v1/namespaces/{NAMESPACE}/serviceaccounts"),
        ];
        let api = self.cluster.api();
        let wanted = usize::try_from(apps)?;
        for list in lists {
            wait::until_every(
                LOOK_EVERY,
                &format!("{apps} objects are at {list}"),
                self.bound,
                || {
                    let first = api.get(&format!("{list}?limit=1"));
                    let first = first.map_err(|error| format!("{error:?}"))?;
                    let others = first["metadata"]["remainingItemCount"].as_u64();
                    if others.unwrap_or_default() < u64::from(apps) {
                        return Err(format!("{others:?} besides the first"));
                    }
                    let found = api.get(&list).map_err(|error| format!("{error:?}"))?;
                    let ours = names(&found)
                        .filter(|name| name.starts_with("app-") && **name != fleet::name(0))
                        .count();
                    if ours == wanted {
                        Ok(())
                    } else {
                        Err(format!("{ours} of {wanted}"))
                    }
                },
            )?;
        }
        Ok(())
    }

    /// Waits until the first `count` applications have the image of a version. Looking must cost little: it asks for the last
    /// one by name, and then for one list.
    fn wait_images(&mut self, count: u32, version: u32) -> Result<()> {
        let (api, image) = (self.cluster.api(), fleet::image(version));
        let list = format!("/apis/apps/v1/namespaces/{NAMESPACE}/deployments");
        let last = (1..=count).map(fleet::name).max().unwrap_or_default();
        let has_it =
            |it: &&Value| it["spec"]["template"]["spec"]["containers"][0]["image"] == *image;
        let get = |path: &str| api.get(path).map_err(|error| format!("{error:?}"));
        let wanted = usize::try_from(count)?;
        wait::until_every(
            LOOK_EVERY,
            &format!("{count} have the image {image}"),
            self.bound,
            || {
                let found = match has_it(&&get(&format!("{list}/{last}"))?) {
                    true if wanted > 1 => get(&list)?["items"]
                        .as_array()
                        .into_iter()
                        .flatten()
                        .filter(has_it)
                        .count(),
                    has => usize::from(has),
                };
                (found == wanted)
                    .then_some(())
                    .ok_or(format!("{found} of {wanted}"))
            },
        )?;
        Ok(())
    }

    /// Waits until regraft itself says that all is synced: its last requests belong to the step.
    fn settle(&mut self) -> Result<()> {
        self.wait_for_all("Synced", |it| it["sync"] == "Synced")
    }

    fn wait_for_all(&mut self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
        Ok(self.regraft.wait_for(
            &format!("all applications are {what}"),
            self.bound + VERIFY_FOR,
            |regraft| {
                let listed = regraft
                    .json(&["get", "applications"])
                    .map_err(|error| error.to_string())?;
                let waiting: Vec<_> = listed
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter(|target| !holds(target))
                    .collect();
                match waiting.first() {
                    None => Ok(()),
                    Some(first) => Err(format!("{} are not, the first: {first}", waiting.len())),
                }
            },
        )?)
    }

    fn idle(&mut self, shape: Shape) -> Result<()> {
        let peak = self.helpers_peak_mib;
        println!("regraft-builder: {peak:.0} MiB at its peak\n");
        if shape.config_maps > 0 {
            fleet::write_config_maps(&self.person, shape)?;
            fleet::write_manifests(&self.person, 0, 2)?;
            self.push("Add settings")?;
            let head = self.person.head()?;
            self.wait_for_all("at the head", |it| it["revision"] == head)?;
        }
        // Until then the member judges the releases of the steps before.
        self.wait_for_all("verified", |it| it["verified"] == it["revision"])?;
        // It lets go of what it needed for them, and for this benchmark's questions.
        let member = self.regraft.member(1)?;
        idle::a_minute(|| member.check())?;
        let meter = self.meter()?;
        let member = self.regraft.member(1)?;
        let seconds = idle::a_minute(|| member.check())?;
        let helpers = member.usage_of_children();
        let (requests, member, _) = self.since(&meter)?;
        self.print("idle", seconds, &meter)?;
        let bytes: u64 = helpers
            .iter()
            .chain([&member])
            .map(|it| it.resident_bytes)
            .sum();
        println!(
            "\nidle: {} writes; the member and {} helpers have {} MiB",
            requests.writes,
            helpers.len(),
            bytes >> 20
        );
        ensure!(
            requests.writes == 0,
            "regraft wrote while nothing was to do: {:?}",
            requests.written
        );
        idle::judge("the member", member.cpu_s, seconds, 1.0)
    }

    fn meter(&mut self) -> Result<Meter> {
        let (member, api) = self.usage()?;
        Ok(Meter {
            mark: self.cluster.audit_mark(),
            member,
            api,
        })
    }

    fn usage(&mut self) -> Result<(Usage, Usage)> {
        let member = self
            .regraft
            .member(1)?
            .usage()
            .context("the member ended")?;
        Ok((member, api_usage(&self.cluster)?))
    }

    /// Requests, and processor time of member and API server, since the meter's moment.
    fn since(&mut self, meter: &Meter) -> Result<(ApiRequests, Usage, Usage)> {
        let (mut member, mut api) = self.usage()?;
        member.cpu_s -= meter.member.cpu_s;
        api.cpu_s -= meter.api.cpu_s;
        Ok((self.cluster.regraft_requests(meter.mark)?, member, api))
    }

    fn print(&mut self, title: &'static str, seconds: f64, meter: &Meter) -> Result<Figure> {
        let (requests, member, api) = self.since(meter)?;
        let verbs: Vec<String> = requests
            .by_verb
            .iter()
            .map(|(verb, count)| format!("{verb} {count}"))
            .collect();
        let peak_mib = peak_mib(&member);
        println!(
            "{title:<28} {seconds:>8.2} {:>11.2} {:>11.2} {:>9.2} {peak_mib:>9.0}  {}",
            requests.writes_span_s,
            member.cpu_s,
            api.cpu_s,
            verbs.join(", ")
        );
        Ok(Figure {
            title,
            seconds,
            member_cpu_s: member.cpu_s,
            api_cpu_s: api.cpu_s,
        })
    }
}

/// The medians of all rounds, and how regraft's compare with those of the server alone.
fn print_medians(figures: &[Figure], rounds: u32) {
    println!(
        "\n{:<28} {:>8} {:>11} {:>11} {:>9}",
        format!("median of {rounds}"),
        "seconds",
        "worst",
        "member CPU",
        "API CPU"
    );
    for title in [
        SERVER_ALONE,
        IMAGES_ALONE,
        WRITES_ALONE,
        FIRST_APPLY,
        EVERY_IMAGE,
        ONE_IMAGE,
        BY_HAND,
    ] {
        let of_all = |read: fn(&Figure) -> f64| -> Vec<f64> {
            let figures = figures.iter().filter(|figure| figure.title == title);
            figures.map(read).collect()
        };
        let seconds = of_all(|it| it.seconds);
        let worst = seconds.iter().copied().fold(0.0, f64::max);
        println!(
            "{title:<28} {:>8.2} {worst:>11.2} {:>11.2} {:>9.2}",
            median(seconds),
            median(of_all(|it| it.member_cpu_s)),
            median(of_all(|it| it.api_cpu_s)),
        );
    }
    let seconds = |title| {
        let figures = figures.iter().filter(move |figure| figure.title == title);
        figures.map(|figure| figure.seconds)
    };
    println!();
    for (ours, alone, requests) in [
        (FIRST_APPLY, SERVER_ALONE, "dry runs and writes"),
        (EVERY_IMAGE, IMAGES_ALONE, "dry runs and writes"),
        (EVERY_IMAGE, WRITES_ALONE, "the writes alone"),
    ] {
        let ratio = median(seconds(ours).collect()) / median(seconds(alone).collect());
        println!("{ours}: {ratio:.2} times the API server's own time for {requests}");
    }
}

fn names(list: &Value) -> impl Iterator<Item = &str> {
    list["items"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|item| item["metadata"]["name"].as_str())
}
