//! Bad releases under real Argo Rollouts and real Flagger.
//!
//! One cluster runs each play twice, all at once: regraft deploys `own-PLAY`, and Argo CD deploys `argocd-PLAY`.

mod case;
mod flagger;
mod promotion;
mod rollouts;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use regraft_testbed::alongside::{self, Deployer, Repository, Site, isolation};
use regraft_testbed::git::Credentials;
use regraft_testbed::{Installation, InstallationOptions, TestDir};
use serde_json::json;

use self::case::Case;

type Play = (&'static str, fn(&Case<'_>));

const PLAYS: [Play; 6] = [
    ("rollout-aborted", rollouts::aborted_canary),
    ("rollout-promoted", rollouts::failure_after_promotion),
    ("rollout-paused", rollouts::endless_pause),
    ("flagger-aborted", flagger::aborted_canary),
    ("flagger-promoted", flagger::failure_after_promotion),
    ("flagger-paused", flagger::endless_pause),
];
/// A promoted release has to fail within this time.
const VERIFY_FOR_S: u64 = 20;

#[test]
#[ignore = "needs Argo CD and a network namespace"]
fn a_revert_is_made_once_and_judged_when_it_serves() {
    isolation::test(Deployer::ArgoCd, || {
        let dir = TestDir::new("delivery").unwrap();
        let mut site = Site::start(dir.path(), Deployer::ArgoCd).unwrap();
        site.start_progressive_delivery().unwrap();
        let policy = alongside::policy("default", 5)
            .replace("verifyFor: 5s", &format!("verifyFor: {VERIFY_FOR_S}s"));
        let healer = site
            .start_healer(&json!([{"mode": "auto"}]), &policy)
            .unwrap();
        let shared = site.add_repository("own").unwrap();
        let deployer = start_deployer(&dir, &site, &shared, &policy);
        let shared = Arc::new(Mutex::new(shared));
        let chosen = std::env::var("REGRAFT_PLAYS").unwrap_or_default();
        let mut cases = Vec::new();
        for (name, play) in PLAYS {
            let separate = Arc::new(Mutex::new(site.add_repository(name).unwrap()));
            for (prefix, regraft, repository) in [
                ("own", &deployer, Arc::clone(&shared)),
                ("argocd", &healer, separate),
            ] {
                let name = format!("{prefix}-{name}");
                if chosen.split(',').any(|part| name.contains(part)) {
                    cases.push((
                        Case {
                            name,
                            site: &site,
                            regraft,
                            repository,
                        },
                        play,
                    ));
                }
            }
        }
        assert!(!cases.is_empty(), "there is no play {chosen}");
        let failed = Mutex::new(Vec::new());
        std::thread::scope(|scope| {
            for (case, play) in &cases {
                let (dir, failed) = (dir.path(), &failed);
                let run = move || {
                    if catch_unwind(AssertUnwindSafe(|| play(case))).is_ok() {
                        eprintln!("ok      {}", case.name);
                    } else {
                        failed.lock().unwrap().push(case.name.clone());
                        eprintln!("FAILED  {}\n{}", case.name, case.evidence(dir));
                    }
                };
                let thread = std::thread::Builder::new().name(case.name.clone());
                thread.spawn_scoped(scope, run).unwrap();
            }
        });
        assert_eq!(failed.into_inner().unwrap(), [""; 0]);
    });
}

/// Starts a member that deploys a repository itself.
fn start_deployer(
    dir: &TestDir,
    site: &Site,
    repository: &Repository,
    policy: &str,
) -> Installation {
    let cluster = site.plane.name();
    let settings = format!(
        "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata:\n  name: {cluster}\n{policy}"
    );
    repository
        .person
        .write(".regraft/settings.yaml", &settings)
        .unwrap();
    repository.person.publish("Set up regraft").unwrap();
    let options = InstallationOptions {
        members: 1,
        repository: repository.url.clone(),
        credentials: Some(Credentials {
            user: alongside::GIT_USER.to_owned(),
            password: alongside::GIT_PASSWORD.to_owned(),
        }),
        poll_interval_s: 2,
        clusters: [(cluster.to_owned(), site.plane.regraft_kubeconfig())].into(),
        log_level: "info".to_owned(),
    };
    Installation::start(&dir.path().join("own"), &options).unwrap()
}
