//! Runs plays side by side in one cluster, and reports each by itself.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use regraft_testbed::alongside::{self, Deployer, Remote, Site, isolation};
use regraft_testbed::charts::ChartServer;
use regraft_testbed::git::{GitServer, HttpOptions};
use regraft_testbed::{AuditMark, Chain, Installation, Stopwatch, TestDir};
use serde_json::{Value, json};

use crate::team::Team;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// These plays set up an obstacle after the bad release has arrived, or wait for two applications, so regraft confirms their
/// failures later.
const PATIENT: [&str; 9] = [
    "quick-pushes",
    "turned*",
    "suspended",
    "source-suspended",
    "skipped",
    "depends-on",
    "window",
    "retry",
    "hook",
];

/// These crash a workload without a commit. regraft takes that as a shared cause of every release that crashes in the same seconds,
/// so they run after the others.
const DISTURBING: [&str; 2] = ["route", "unrendered"];

/// The name of its application, namespace and repository, and what happens.
pub(crate) type Play = (&'static str, fn(&Team<'_>));

pub(crate) struct World {
    /// None if a person repairs by hand.
    pub(crate) regraft: Option<Installation>,
    pub(crate) site: Site,
    pub(crate) charts: ChartServer,
    /// Needs no credentials, which a deployer would lack for a remote base.
    pub(crate) public_git: GitServer,
    /// Asking costs a process, so all plays share the last answer.
    lists: Mutex<Option<(Stopwatch, Value)>>,
    pub(crate) dir: TestDir,
}

/// Runs plays beside one deployer. helm-controller works on four releases at a time, so each wait of Helm delays the others.
pub(crate) fn play(deployer: Deployer, plays: &[Play]) {
    isolation::test(deployer, || {
        let plays = chosen(crate::public::plays().unwrap_or_else(|| plays.to_vec()));
        let (world, mut chain) = (&World::start(deployer, &plays), Chain::default());
        std::thread::scope(|scope| {
            let start = |play: &Play| {
                let (play, thread) = (*play, std::thread::Builder::new().name(play.0.to_owned()));
                thread.spawn_scoped(scope, move || world.run(play)).unwrap()
            };
            let (last, first): (Vec<Play>, Vec<Play>) = plays
                .iter()
                .copied()
                .partition(|(name, _)| DISTURBING.contains(name));
            for round in [first, last] {
                let threads: Vec<_> = round.iter().map(start).collect();
                for ((name, _), thread) in round.iter().zip(threads) {
                    chain.run(name, || {
                        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
                    });
                }
            }
        });
        chain.run("regraft writes only what `allow` allows", || {
            for plane in [&world.site.plane, &world.remote().plane] {
                let writes = alongside::forbidden_writes(plane, AuditMark::default());
                let mut writes = writes.unwrap();
                writes.retain(|write| {
                    write != "delete pods stuck-pod/stuck-pod-1" && !crate::public::unblocks(write)
                });
                assert_eq!(writes, [""; 0]);
            }
        });
        chain.finish();
    });
}

fn chosen(plays: Vec<Play>) -> Vec<Play> {
    let Ok(names) = std::env::var("REGRAFT_PLAYS") else {
        return plays;
    };
    let find = |name| plays.iter().find(|play| play.0 == name);
    let named = |name| *find(name).unwrap_or_else(|| panic!("there is no play {name}"));
    names.split(',').map(named).collect()
}

/// A rule and a policy for each play whose workload needs one more replica all year.
fn schedules(plays: &[Play]) -> (Vec<Value>, String) {
    let scaled = plays.iter().filter_map(|(name, _)| {
        let own = name.starts_with("scaled").then(|| ((*name).to_owned(), 2));
        Some((name, own.or_else(|| crate::public::scaled(name))?))
    });
    let each = scaled.map(|(name, (workload, replicas))| {
        let schedule = json!([{"workload": workload, "timezone": "UTC", "start": "0 0 1 1 *", "end": "59 23 31 12 *", "desiredReplicas": replicas}]);
        let policy = format!("{}  scaleSchedule: {schedule}\n", alongside::policy(name, 3));
        (json!({"names": [name], "mode": "auto", "policy": name}), policy)
    });
    each.unzip()
}

impl World {
    fn start(deployer: Deployer, plays: &[Play]) -> Self {
        let dir = TestDir::new("alongside").unwrap();
        eprintln!("{deployer} runs in {}", dir.path().display());
        if let Some(shell) = isolation::shell_command() {
            eprintln!("to reach its servers: {shell}");
        }
        let mut site = Site::start(dir.path(), deployer).unwrap();
        site.start_extensions().unwrap();
        site.remote = Some(Remote::start(dir.path(), site.client()).unwrap());
        let charts = ChartServer::start().unwrap();
        let public_git =
            GitServer::http(&dir.path().join("public"), HttpOptions::default()).unwrap();
        site.sources = vec![charts.http_url(), charts.oci_url(), public_git.url()];
        let (mut rules, schedules) = schedules(plays);
        let others = json!([
            {"names": ["reloader", "restarter"], "mode": "auto", "policy": "thorough"},
            {"names": ["hanging-hook"], "mode": "auto", "policy": "hasty"},
            {"names": ["route"], "mode": "auto", "policy": "route"},
            {"names": ["observed", "broken-before*"], "ignore": true},
            {"names": PATIENT, "mode": "auto", "policy": "patient"},
            {"names": ["unverified", "rolled-back-early"], "mode": "auto", "policy": "slow"},
            {"mode": "auto"},
        ]);
        rules.extend(others.as_array().unwrap().clone());
        let hasty = alongside::policy("hasty", 3) + "  rolloutWait: 20s\n";
        let thorough = alongside::policy("thorough", 10).replace("verifyFor: 5s", "verifyFor: 30s");
        let slow = alongside::policy("slow", 3).replace("verifyFor: 5s", "verifyFor: 1h");
        let policies = alongside::policy("default", 3)
            + &alongside::policy("patient", 15)
            + &slow
            + &hasty
            + &alongside::policy("route", 3)
            + "  scaleBackAfter: 5s\n"
            + &thorough
            + "---\n{apiVersion: regraft.dev/v1alpha1, kind: Boundary, metadata: {name: range}, spec: {applications: [range], critical: true, allow: [rollback_deployment]}}\n"
            + &schedules;
        let has_member = std::env::var_os("REGRAFT_BY_HAND").is_none();
        Self {
            regraft: has_member.then(|| site.start_healer(&rules.into(), &policies).unwrap()),
            site,
            charts,
            public_git,
            lists: Mutex::default(),
            dir,
        }
    }

    pub(crate) fn remote(&self) -> &Remote {
        self.site.remote.as_ref().unwrap()
    }

    /// What the member lists as `applications` or `incidents`.
    pub(crate) fn list(&self, kind: &str) -> Result<Value, String> {
        let mut lists = self.lists.lock().unwrap();
        if let Some((age, lists)) = &*lists
            && age.elapsed() < POLL_INTERVAL
        {
            return Ok(lists[kind].clone());
        }
        let regraft = self.regraft.as_ref().ok_or("no member runs")?;
        let get = |kind| {
            regraft
                .json(&["get", kind])
                .map_err(|error| error.to_string())
        };
        let new = json!({"applications": get("applications")?, "incidents": get("incidents")?});
        Ok(lists.insert((Stopwatch::start(), new)).1[kind].clone())
    }

    fn run(&self, (name, play): Play) {
        let (watch, team) = (Stopwatch::start(), Team::new(self, name));
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| play(&team))) {
            let path = self.dir.path().join(format!("{name}.json"));
            self.write_evidence(name, &path);
            eprintln!("FAILED  {name}: see {}", path.display());
            resume_unwind(panic);
        }
        eprintln!("ok      {name} ({:.0} s)", watch.seconds());
    }

    /// The deployer's objects of a play, and regraft's view of them.
    fn write_evidence(&self, name: &str, path: &Path) {
        let is_own = |value: &Value| value.as_str().is_some_and(|text| text.starts_with(name));
        let (client, mut evidence) = (self.site.client(), Vec::new());
        for (kind, field) in [("applications", "name"), ("incidents", "application")] {
            let all = self.list(kind).unwrap_or_default();
            let all = regraft_testbed::fleet::list(&all);
            evidence.extend(all.filter(|item| is_own(&item[field])).cloned());
        }
        for kind in
            "Application ApplicationSet GitRepository OCIRepository Kustomization HelmRelease ResourceSet"
                .split(' ')
        {
            let names = client.names(kind, |object| is_own(&object["metadata"]["name"]));
            evidence.extend(
                names
                    .iter()
                    .flatten()
                    .flat_map(|name| client.get(kind, name)),
            );
        }
        std::fs::write(path, format!("{:#}", json!(evidence))).unwrap();
    }
}
