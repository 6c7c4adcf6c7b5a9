//! One member beside a real deployer with many applications: the first list, the cost of bots' commits, and blame among them.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::alongside::{self, Deployer, Folder, Repository, Site, argocd, flux};
use regraft_testbed::charts::ChartServer;
use regraft_testbed::fleet::{list, newest_incident};
use regraft_testbed::{AuditMark, Author, Installation, Stopwatch, Usage, wait};
use serde_json::{Value, json};

use crate::figures::peak_mib;
use crate::idle;

const GOOD: &str = "1.0.0";
/// On two cores, a deployer needs minutes for a large repository.
const STEP_BOUND: Duration = Duration::from_secs(20 * 60);
/// A list of thousands of applications costs the member and the API server time.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
/// Argo CD compares each application once in this time, and writes its status.
const IDLE_MINUTES: u32 = 3;
/// One a minute, so that each is verified before the next.
const MEASURED_COMMITS: u32 = 3;
/// The published charts that half of the applications share.
const CHARTS: usize = 20;
/// The bots update the first applications of a repository, which are plain manifests.
const UPDATED: usize = 5;
const COMMITS_A_DAY: f64 = 100.0;
const SECONDS_A_DAY: f64 = 86_400.0;

/// What to measure.
#[derive(Clone, Copy, clap::Args)]
pub(crate) struct Shape {
    /// The tool that deploys
    #[arg(long, value_enum, default_value = "argocd")]
    pub(crate) deployer: Deployer,
    /// Applications of one Deployment each, half of them published charts; the simulated nodes have room for 3,000 pods
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(5..=2900))]
    apps: u32,
    /// How many share a repository; the deployer builds them all after each commit
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(5..))]
    apps_per_repository: u32,
}

pub(crate) fn alongside(dir: &Path, shape: Shape) -> Result<()> {
    let (mut site, watch) = (Site::start(dir, shape.deployer)?, Stopwatch::start());
    let charts = publish_charts()?;
    site.sources = vec![charts.http_url()];
    let names: Vec<String> = (0..shape.apps).map(name).collect();
    let groups = names.chunks(shape.apps_per_repository as usize).zip(0..);
    let repositories = groups.map(|(names, number)| deploy(&site, &team(number), names));
    let repositories = repositories.collect::<Result<Vec<_>>>()?;
    println!(
        "{} deployed {} applications from {} repositories in {:.0} s",
        shape.deployer,
        shape.apps,
        repositories.len(),
        watch.seconds()
    );

    let watch = Stopwatch::start();
    let observer = site.start_observer("")?;
    wait_for_all(&observer, names.len(), |application| {
        application["health"] == "Healthy"
    })?;
    println!(
        "from the start to the list with health: {:.1} s (bar: 30 s for 500)",
        watch.seconds()
    );
    println!(
        "peak memory without Git: {:.0} MiB",
        peak_mib(&usage(&observer)?)
    );
    drop(observer);

    let watch = Stopwatch::start();
    let (rules, policies) = (json!([{"mode": "auto"}]), alongside::policy("default", 3));
    let mut healer = site.start_healer(&rules, &policies)?;
    wait_for_all(&healer, names.len(), |application| {
        application["verified"].is_string()
    })?;
    println!(
        "from the start with Git until all are verified: {:.1} s",
        watch.seconds()
    );
    wait_for_all(&healer, names.len(), |application| {
        application["coverage"]["adjusts"] == "push"
    })?;
    measure_processor(&site, &repositories[0], &mut healer)?;
    println!(
        "memory at rest, with the helpers: {} MiB (bar: 250 MiB for 2,000)",
        usage(&healer)?.resident_bytes >> 20
    );
    let mut downloads = charts.requests_of_regraft();
    downloads.retain(|path| path.ends_with(".tgz"));
    let distinct = std::collections::BTreeSet::from_iter(&downloads).len();
    println!("{} downloads of {distinct} charts", downloads.len());
    check_blame(&site, &repositories[0], &healer)?;
    println!(
        "peak memory with Git: {:.0} MiB",
        peak_mib(&usage(&healer)?)
    );
    let forbidden = alongside::forbidden_writes(&site.plane, AuditMark::default())?;
    ensure!(forbidden.is_empty(), "regraft tried to write {forbidden:?}");
    Ok(())
}

fn deploy(site: &Site, namespace: &str, names: &[String]) -> Result<Repository> {
    let repository = site.add_repository(namespace)?;
    site.client().create_namespace(namespace)?;
    let (plain, published) = names.split_at((names.len() / 2).max(UPDATED).min(names.len()));
    for (number, name) in published.iter().enumerate() {
        let release = release(
            site,
            Folder {
                name,
                path: "",
                namespace,
            },
            number % CHARTS,
        )?;
        repository
            .person
            .write(&format!("releases/{name}.yaml"), &format!("{release:#}\n"))?;
    }
    for name in plain {
        repository
            .person
            .write(&file(name), &alongside::deployment(name, GOOD))?;
    }
    repository.person.publish("Add the applications")?;
    if !published.is_empty() {
        let parent = Folder {
            name: namespace,
            path: "releases",
            namespace: site.client().deployer().namespace(),
        };
        site.client()
            .deploy(parent, &repository.url, repository.person.path())?;
    }
    for name in plain {
        let folder = Folder {
            name,
            path: name,
            namespace,
        };
        site.client()
            .deploy(folder, &repository.url, repository.person.path())?;
    }
    for name in names {
        wait_for_pods(site, namespace, name, GOOD)?;
    }
    Ok(repository)
}

fn publish_charts() -> Result<ChartServer> {
    let (server, template) = (
        ChartServer::start()?,
        alongside::deployment("{{ .Release.Name }}", "{{ .Values.tag }}"),
    );
    for number in 0..CHARTS {
        server.publish(
            &format!("chart-{number}"),
            GOOD,
            &[("templates/deployment.yaml", &template)],
        )?;
    }
    Ok(server)
}

/// The deployer's object for a published chart with inline values.
fn release(site: &Site, folder: Folder<'_>, chart: usize) -> Result<Value> {
    let (url, chart, values) = (
        &site.sources[0],
        format!("chart-{chart}"),
        json!({"tag": GOOD}),
    );
    if site.client().deployer() == Deployer::ArgoCd {
        let mut application = argocd::application(folder, url);
        application["spec"]["source"] = json!({"repoURL": url, "chart": chart, "targetRevision": GOOD, "helm": {"valuesObject": values}});
        return Ok(application);
    }
    site.client()
        .create(&flux::helm_repository("charts", url))?;
    let mut release = flux::helm_release(folder, "");
    release["spec"]["chart"]["spec"] = json!({"sourceRef": {"kind": "HelmRepository", "name": "charts"}, "chart": chart, "version": GOOD});
    release["spec"]["values"] = values;
    Ok(release)
}

/// A day is too long to wait for, so its figure is the sum of the idle share and the cost of its commits.
fn measure_processor(
    site: &Site,
    repository: &Repository,
    healer: &mut Installation,
) -> Result<()> {
    let (before_s, watch) = (usage(healer)?.cpu_s, Stopwatch::start());
    for _ in 0..IDLE_MINUTES {
        idle::a_minute(|| healer.member(1)?.check())?;
    }
    let idle_share = (usage(healer)?.cpu_s - before_s) / watch.seconds();
    let (before_s, watch) = (usage(healer)?.cpu_s, Stopwatch::start());
    for name in (0..MEASURED_COMMITS).map(name) {
        update(repository, &name, "1.1.0")?;
        site.client().announce_push(&repository.url)?;
        wait_for_pods(site, &team(0), &name, "1.1.0")?;
        idle::a_minute(|| healer.member(1)?.check())?;
    }
    let extra_s = usage(healer)?.cpu_s - before_s - idle_share * watch.seconds();
    let commit_s = extra_s.max(0.0) / f64::from(MEASURED_COMMITS);
    let day_share = idle_share + commit_s * COMMITS_A_DAY / SECONDS_A_DAY;
    println!(
        "idle: {:.2} % of a core; a bot's commit: {commit_s:.2} s more",
        idle_share * 100.0
    );
    println!(
        "computed for {COMMITS_A_DAY} commits a day: {:.2} % of a core (bar: 2 % for 2,000)",
        day_share * 100.0
    );
    Ok(())
}

/// Five commits of a bot arrive together, and the third one is bad.
fn check_blame(site: &Site, repository: &Repository, healer: &Installation) -> Result<()> {
    let tags = ["1.2.0", "1.2.0", "crash-1.2.0", "1.2.0", "1.2.0"];
    let commits = (0..)
        .zip(tags)
        .map(|(number, tag)| update(repository, &name(number), tag));
    let commits = commits.collect::<Result<Vec<_>>>()?;
    let (broken, watch) = (name(2), Stopwatch::start());
    site.client().announce_push(&repository.url)?;
    let incident = wait::until_every(ASK_INTERVAL, "the incident ends", STEP_BOUND, || {
        let all = healer
            .json(&["get", "incidents"])
            .map_err(|error| error.to_string())?;
        let ended = newest_incident(&all, &broken).filter(|incident| incident["phase"] == "Ended");
        ended.cloned().ok_or(all.to_string())
    })?;
    let is_blamed = incident["plan"]["suspects"] == json!([commits[2]]);
    ensure!(
        is_blamed && incident["outcome"]["kind"] == "Verified",
        "regraft did not revert {}: {incident:#}",
        commits[2]
    );
    let changed = repository
        .bare
        .git(["diff", "--name-only", &commits[4], "main"])?;
    ensure!(
        changed.trim() == file(&broken),
        "the repair changed {changed}"
    );
    println!(
        "the bad one of five commits was blamed, reverted and verified in {:.1} s",
        watch.seconds()
    );
    Ok(())
}

fn update(repository: &Repository, name: &str, tag: &str) -> Result<String> {
    let bot = repository
        .person
        .with_author(&Author::named("renovate[bot]"));
    bot.write(&file(name), &alongside::deployment(name, tag))?;
    Ok(bot.publish(&format!("Update {name} to {tag}"))?)
}

fn wait_for_pods(site: &Site, namespace: &str, name: &str, tag: &str) -> Result<()> {
    let (what, probe) = (format!("{name} runs {tag}"), || {
        site.runs(namespace, name, tag)
    });
    Ok(wait::until_every(ASK_INTERVAL, &what, STEP_BOUND, probe)?)
}

fn wait_for_all(regraft: &Installation, count: usize, is_ready: fn(&Value) -> bool) -> Result<()> {
    let probe = || {
        let all = regraft
            .json(&["get", "applications"])
            .map_err(|error| error.to_string())?;
        let ready = list(&all)
            .filter(|application| application["workloads"] == 1 && is_ready(application))
            .count();
        (ready == count)
            .then_some(())
            .ok_or(format!("{ready} of {count}"))
    };
    Ok(wait::until_every(
        ASK_INTERVAL,
        "all applications are listed",
        STEP_BOUND,
        probe,
    )?)
}

/// The member together with its builder, if one runs.
fn usage(regraft: &Installation) -> Result<Usage> {
    let member = regraft.members().next().context("there is no member")?;
    let mut sum = member.usage().context("the member ended")?;
    for child in member.usage_of_children() {
        sum.peak_bytes += child.peak_bytes;
        sum.resident_bytes += child.resident_bytes;
        sum.cpu_s += child.cpu_s;
    }
    sum.cpu_s += cpu_s_of_ended_children(member.pid().context("the member ended")?)?;
    Ok(sum)
}

/// An idle builder exits. The kernel then adds its time to its parent's `cutime` and `cstime`, in hundredths of a second.
fn cpu_s_of_ended_children(pid: u32) -> Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").context("`stat` names no program")?;
    let ticks = fields.split(' ').skip(13).take(2).map(str::parse::<f64>);
    Ok(ticks.sum::<Result<f64, _>>()? / 100.0)
}

fn name(number: u32) -> String {
    format!("app-{number:04}")
}

fn team(number: u32) -> String {
    format!("team-{number}")
}

fn file(name: &str) -> String {
    format!("{name}/deployment.yaml")
}
