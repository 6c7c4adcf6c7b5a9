//! Workloads beyond a rolling Deployment: rollouts without a ready pod, CronJobs, Argo Rollouts, Flagger and operators.
//! The tests write the objects of those controllers themselves.

use crate::scenarios::services::{Services, ready, server, waiting};
use crate::world::metrics::series;
use crate::world::objects::{foreign, running, with};
use crate::world::{assert_contains, target};
use regraft_engine::Moment;
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::history::ReleaseVerdict;
use regraft_model::incident::OutcomeKind;
use regraft_model::measure::Metric;
use regraft_model::{FailureClass, Health, Timestamp};
use serde_json::{Value, json};

const BATCH: &str = "batch/v1";
const APPS: &str = "apps/v1";
const ARGO: &str = "argoproj.io/v1alpha1";
const FLAGGER: &str = "flagger.app/v1beta1";
const OPERATOR: &str = "example.com/v1";

/// The API version, kind and name of an object. Its UID is its name.
type Name<'a> = (&'a str, &'a str, &'a str);

fn object((version, kind, name): Name<'_>, more: Value) -> Value {
    let metadata = json!({"name": name, "namespace": "shop", "uid": name});
    with(
        json!({"apiVersion": version, "kind": kind, "metadata": metadata}),
        more,
    )
}

fn owned(name: Name<'_>, (version, kind, owner): Name<'_>, more: Value) -> Value {
    let owners = json!([{"apiVersion": version, "kind": kind, "name": owner, "uid": owner, "controller": true}]);
    with(
        object(name, more),
        json!({"metadata": {"ownerReferences": owners}}),
    )
}

fn pod(name: &str, owner: Name<'_>, container: Value) -> Value {
    let is_ready = if container["ready"] == true {
        "True"
    } else {
        "False"
    };
    let status = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": is_ready}],
        "containerStatuses": [with(container, json!({"name": "main"}))]});
    owned(("v1", "Pod", name), owner, json!({"status": status}))
}

fn shop(text: String) -> Services {
    Services::of(&[("web", text)])
}

fn is_verified(shop: &Services) -> bool {
    shop.status().verified == shop.status().applied
}

/// Waits for the revert of the only incident, which has this class.
#[track_caller]
fn check_reverted(shop: &mut Services, class: FailureClass, good: &str) {
    shop.until(|world| !world.git.requests.is_empty());
    shop.wait(2);
    assert_eq!(shop.file("web"), good);
    let classes = Vec::from_iter(shop.incidents().into_iter().map(|incident| incident.class));
    assert_eq!(classes, [class.into()]);
}

#[track_caller]
fn check_repair_is_verified(shop: &mut Services) {
    shop.wait(30);
    let incident = shop.newest_incident();
    let outcome = incident.outcome.map(|outcome| outcome.kind);
    assert_eq!(
        outcome,
        Some(OutcomeKind::Verified),
        "{:#?}",
        incident.steps
    );
    assert!(
        is_verified(shop) && shop.pages.is_empty(),
        "{:?}",
        shop.pages
    );
}

/// The request rate of a workload, after these controllers reported 10 requests each.
fn requests(shop: &mut Services, controllers: &[&str], workload: &str) -> Option<f64> {
    let values = vec![(Timestamp(shop.now), 10.0)];
    let all = controllers
        .iter()
        .map(|name| series(name, Metric::Requests, values.clone()));
    shop.measure(Moment::Now, Ok(all.collect()));
    let mut services = shop.services(&target()).unwrap().into_iter();
    let service = services.find(|service| service.workload.name == workload)?;
    Some(service.reading?.metrics[0].1)
}

/// The second release has pods that run, and are not ready.
fn starting() -> Services {
    let mut shop = shop(server("web", 1, ""));
    shop.push(&[("web", server("web", 2, ""))]);
    shop.pods(
        "web",
        &json!({"ready": false, "restartCount": 0, "state": running()}),
    );
    shop
}

#[test]
fn a_rollout_without_a_ready_pod_is_reverted_after_confirm_for() {
    let mut shop = starting();
    shop.wait(20);
    assert!(shop.incidents().is_empty(), "the old pods still serve");
    shop.drop_older_pods("web");
    shop.wait(4);
    assert!(shop.incidents().is_empty());
    check_reverted(&mut shop, FailureClass::NotReady, &server("web", 1, ""));
    // The restored version may start slowly too.
    shop.pods("web", &waiting("ContainerCreating", ""));
    shop.wait(20);
    shop.settle("web");
    check_repair_is_verified(&mut shop);
    let message = shop.newest_incident().outcome.unwrap().message;
    assert!(message.ends_with("(ready pods only)"), "{message}");
}

#[test]
fn a_short_gap_in_a_rollout_is_no_trouble() {
    let mut shop = starting();
    shop.drop_older_pods("web");
    shop.wait(4);
    assert!(shop.status().troubles.is_empty());
    shop.settle("web");
    shop.wait(12);
    assert!(is_verified(&shop) && shop.incidents().is_empty());
}

#[test]
fn a_rollout_that_drops_its_pods_and_may_create_none_is_reverted() {
    let mut shop = shop(server("web", 1, ""));
    shop.push(&[("web", server("web", 2, ""))]);
    shop.drop_older_pods("web");
    let refused = json!({"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate",
        "message": "violates PodSecurity"});
    shop.patch("web-2", &json!({"status": {"conditions": [refused]}}));
    check_reverted(&mut shop, FailureClass::NotReady, &server("web", 1, ""));
    assert!(shop.pages.is_empty(), "{:?}", shop.pages);
}

#[test]
fn the_first_rollout_of_a_new_workload_may_start_slowly() {
    let mut shop = shop(server("web", 1, ""));
    let both = format!("{}---\n{}", server("web", 1, ""), server("cart", 1, ""));
    shop.push(&[("web", both)]);
    shop.pods("cart", &waiting("ContainerCreating", ""));
    shop.wait(30);
    assert!(shop.incidents().is_empty());
}

const REPORT: Name<'_> = (BATCH, "CronJob", "report");

fn cron_job(version: u32) -> String {
    format!(
        "apiVersion: batch/v1
kind: CronJob
metadata: {{name: report}}
spec:
  schedule: '@weekly'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: main
              image: r.example.com/report:{version}
"
    )
}

/// A run starts, and gets this status.
fn run(shop: &mut Services, name: &str, status: Value) {
    shop.wait(1);
    let more = json!({"metadata": {"creationTimestamp": shop.time()}, "status": status});
    shop.cluster_event(foreign(owned((BATCH, "Job", name), REPORT, more)));
}

fn ended(result: &str) -> Value {
    json!({"conditions": [{"type": result, "status": "True", "reason": "BackoffLimitExceeded"}]})
}

/// Its first version has run, so a revert may restore it.
fn working_cron_job() -> Services {
    let mut shop = shop(cron_job(1));
    run(&mut shop, "report-0", ended("Complete"));
    shop.wait(1);
    shop
}

fn changed_cron_job() -> Services {
    let mut shop = shop(cron_job(1));
    run(&mut shop, "report-1", ended("Complete"));
    shop.push(&[("web", cron_job(2))]);
    shop
}

#[test]
fn a_commit_that_makes_runs_fail_is_reverted_and_the_revert_needs_no_run() {
    for status in [ended("Failed"), json!({"failed": 2})] {
        let mut shop = changed_cron_job();
        shop.wait(30);
        assert!(!is_verified(&shop));
        run(&mut shop, "report-2", status);
        // The next run is under way, and has no result yet.
        run(&mut shop, "report-3", json!({"active": 1}));
        check_reverted(&mut shop, FailureClass::RunFailed, &cron_job(1));
        check_repair_is_verified(&mut shop);
    }
}

#[test]
fn a_run_that_cannot_pull_its_image_is_reverted_and_does_not_speak_against_the_revert() {
    let mut shop = changed_cron_job();
    run(&mut shop, "report-2", json!({"active": 1}));
    let stuck = waiting("ImagePullBackOff", "not found");
    shop.put(pod("report-2-a", (BATCH, "Job", "report-2"), stuck));
    check_reverted(&mut shop, FailureClass::ImagePull, &cron_job(1));
    check_repair_is_verified(&mut shop);
}

#[test]
fn a_successful_run_verifies_a_commit_and_ends_a_failure() {
    let mut shop = changed_cron_job();
    run(&mut shop, "report-2", ended("Failed"));
    run(&mut shop, "report-3", ended("Complete"));
    shop.wait(15);
    assert!(is_verified(&shop) && shop.incidents().is_empty());
}

#[test]
fn a_rare_job_is_verified_after_rollout_wait_and_still_reverted_if_its_first_run_fails() {
    let mut shop = changed_cron_job();
    shop.wait(3600);
    assert!(is_verified(&shop));
    run(&mut shop, "report-2", ended("Failed"));
    check_reverted(&mut shop, FailureClass::RunFailed, &cron_job(1));
    check_repair_is_verified(&mut shop);
}

#[test]
fn the_release_of_a_rare_job_does_not_wait_for_its_schedule_but_its_version_does() {
    let mut shop = changed_cron_job();
    shop.wait(3600);
    let release = shop.status().release.unwrap();
    assert_eq!(release.result, ReleaseVerdict::TooLittleTraffic);
    assert_eq!(release.untried.len(), 1);
    assert_contains(&release.why_untried().unwrap(), "has had no successful run");
    run(&mut shop, "report-2", ended("Complete"));
    shop.wait(1);
    assert!(shop.status().release.unwrap().untried.is_empty());
}

#[test]
fn the_first_run_of_a_suspended_job_is_blamed_after_a_day_and_the_revert_resumes_the_old_version() {
    let suspended =
        |version| cron_job(version).replace("  schedule:", "  suspend: true\n  schedule:");
    let verdict = |shop: &Services| shop.status().release.unwrap().result;
    let mut shop = working_cron_job();
    shop.push(&[("web", suspended(1))]);
    shop.wait(30);
    assert!(verdict(&shop).is_verified());
    shop.push(&[("web", suspended(2))]);
    shop.wait(30);
    assert!(is_verified(&shop) && !verdict(&shop).is_verified());
    shop.push(&[("web", cron_job(2))]);
    shop.wait(90);
    shop.advance(2 * 24 * 3_600_000);
    shop.wait(90);
    assert!(is_verified(&shop) && !shop.status().release.unwrap().untried.is_empty());
    run(&mut shop, "report-2", ended("Failed"));
    check_reverted(&mut shop, FailureClass::RunFailed, &cron_job(1));
}

#[test]
fn a_commit_that_breaks_a_job_before_its_first_run_is_reverted() {
    let mut shop = shop(cron_job(1));
    shop.push(&[("web", cron_job(2))]);
    run(&mut shop, "report-2", ended("Failed"));
    check_reverted(&mut shop, FailureClass::RunFailed, &cron_job(1));
}

#[test]
fn a_run_that_began_before_a_commit_does_not_speak_for_it() {
    let mut shop = shop(cron_job(1));
    let began = shop.time();
    shop.wait(1);
    shop.push(&[("web", cron_job(2))]);
    shop.wait(30);
    let mut status = ended("Complete");
    status["completionTime"] = json!(shop.time());
    let more = json!({"metadata": {"creationTimestamp": began}, "status": status});
    shop.cluster_event(foreign(owned((BATCH, "Job", "report-1"), REPORT, more)));
    let status = json!({"lastSuccessfulTime": shop.time(), "lastScheduleTime": began});
    shop.patch("report", &json!({"status": status}));
    shop.wait(3600);
    run(&mut shop, "report-2", ended("Failed"));
    check_reverted(&mut shop, FailureClass::RunFailed, &cron_job(1));
}

#[test]
fn a_job_that_fails_after_it_has_succeeded_with_a_commit_gets_a_proposal() {
    let mut shop = changed_cron_job();
    run(&mut shop, "report-2", ended("Complete"));
    shop.wait(61);
    run(&mut shop, "report-3", ended("Failed"));
    shop.wait(30);
    assert_eq!(shop.status().health, Health::Degraded);
    assert_eq!(
        (shop.git.proposals().len(), shop.file("web")),
        (1, &*cron_job(2))
    );
}

#[test]
fn a_job_that_already_failed_pages_and_its_next_commit_is_not_reverted_unasked() {
    let mut shop = shop(cron_job(1));
    run(&mut shop, "report-1", ended("Failed"));
    shop.until(|world| !world.pages.is_empty());
    shop.push(&[("web", cron_job(2))]);
    shop.wait(20);
    run(&mut shop, "report-2", ended("Failed"));
    shop.wait(30);
    assert_eq!(
        (shop.git.proposals().len(), shop.file("web")),
        (1, &*cron_job(2))
    );
}

#[test]
fn without_the_right_to_watch_jobs_the_status_of_the_cron_job_shows_a_failed_run() {
    let mut shop = shop(cron_job(1));
    shop.cluster_event(ClusterEvent::Foreign(Box::new(ClusterEvent::Unseen {
        kind: KindVersion::new(BATCH, "Job"),
        reason: "forbidden".to_owned(),
    })));
    let succeeded = shop.time();
    shop.push(&[("web", cron_job(2))]);
    shop.wait(1);
    let status = json!({"lastSuccessfulTime": succeeded, "lastScheduleTime": shop.time()});
    shop.patch("report", &json!({"status": status}));
    check_reverted(&mut shop, FailureClass::RunFailed, &cron_job(1));
}

const ROLLOUT: Name<'_> = (ARGO, "Rollout", "pay");

fn inline_rollout(version: u32) -> String {
    let deployment = server("pay", version, "");
    let (deployment, _) = deployment.split_once("---").unwrap();
    let rollout = deployment.replace(
        "apps/v1\nkind: Deployment",
        &format!("{ARGO}\nkind: Rollout"),
    );
    format!("{}---\n{rollout}", server("web", 1, ""))
}

fn rollout_status(phase: &str, current: &str) -> Value {
    json!({"status": {"phase": phase, "stableRS": "a", "currentPodHash": current, "abort": phase == "Degraded"}})
}

/// A ReplicaSet with one pod.
fn replica_set(shop: &mut Services, owner: Name<'_>, revision: u32, container: Value) {
    let name = format!("{}-{revision}", owner.2);
    let set = (APPS, "ReplicaSet", name.as_str());
    let annotation = match owner.1 {
        "Rollout" => "rollout.argoproj.io/revision",
        _ => "deployment.kubernetes.io/revision",
    };
    let more = json!({"metadata": {"annotations": {(annotation): revision.to_string()}}, "spec": {"replicas": 1}});
    shop.put(owned(set, owner, more));
    shop.put(pod(&format!("{name}-a"), set, container));
}

/// The controller writes a status for the current generation.
fn observe_rollout(shop: &mut Services, phase: &str, current: &str) {
    let generation = shop.cluster.object("pay").unwrap()["metadata"]["generation"].to_string();
    let observed = json!({"status": {"observedGeneration": generation}});
    shop.patch("pay", &with(rollout_status(phase, current), observed));
}

/// An inline Rollout that pauses with its second version.
fn paused_rollout() -> Services {
    let mut shop = shop(server("web", 1, ""));
    shop.push(&[("web", inline_rollout(1))]);
    shop.patch(
        "pay",
        &with(
            rollout_status("Healthy", "a"),
            json!({"spec": {"replicas": 2}}),
        ),
    );
    replica_set(&mut shop, ROLLOUT, 1, ready());
    shop.wait(15);
    assert!(is_verified(&shop), "{:?}", shop.status());
    shop.push(&[("web", inline_rollout(2))]);
    shop.patch("pay", &rollout_status("Paused", "b"));
    shop
}

#[test]
fn a_rollout_is_not_verified_during_its_analysis_and_its_abort_is_reverted() {
    let mut shop = paused_rollout();
    shop.wait(120);
    assert!(!is_verified(&shop) && shop.incidents().is_empty());
    observe_rollout(&mut shop, "Degraded", "b");
    check_reverted(&mut shop, FailureClass::RolloutAborted, &inline_rollout(1));
    observe_rollout(&mut shop, "Healthy", "a");
    check_repair_is_verified(&mut shop);
}

#[test]
fn the_pods_of_a_rollout_are_judged_and_measured() {
    let mut shop = paused_rollout();
    assert_eq!(requests(&mut shop, &["pay-5d8c7b9f64"], "pay"), Some(10.0));
    let crashing = shop.crashing("panic");
    replica_set(&mut shop, ROLLOUT, 2, crashing);
    check_reverted(
        &mut shop,
        FailureClass::CrashLoopBackOff,
        &inline_rollout(1),
    );
}

fn referring(name: Name<'_>, field: &str, more: Value) -> ClusterEvent {
    let web = json!({"apiVersion": APPS, "kind": "Deployment", "name": "web"});
    foreign(with(object(name, more), json!({"spec": {(field): web}})))
}

#[test]
fn a_rollout_with_a_workload_ref_is_a_part_of_its_deployment() {
    let mut shop = shop(server("web", 1, ""));
    let rollout =
        |phase, current| referring(ROLLOUT, "workloadRef", rollout_status(phase, current));
    shop.cluster_event(rollout("Healthy", "a"));
    assert_eq!(requests(&mut shop, &["pay-5d8c7b9f64"], "web"), Some(10.0));
    shop.push(&[("web", server("web", 2, ""))]);
    shop.cluster_event(rollout("Paused", "b"));
    shop.settle("web");
    shop.wait(300);
    assert!(!is_verified(&shop));
    shop.cluster_event(rollout("Degraded", "b"));
    check_reverted(
        &mut shop,
        FailureClass::RolloutAborted,
        &server("web", 1, ""),
    );
}

const CANARY: Name<'_> = (FLAGGER, "Canary", "web-canary");
const PRIMARY: Name<'_> = (APPS, "Deployment", "web-primary");

fn canary(shop: &mut Services, phase: &str, promoted: &str) {
    let condition = json!({"type": "Promoted", "status": promoted, "reason": phase, "lastUpdateTime": shop.time(),
        "message": "Canary analysis failed"});
    let status = json!({"status": {"phase": phase, "conditions": [condition]}});
    shop.cluster_event(referring(CANARY, "targetRef", status));
}

fn with_flagger() -> Services {
    let mut shop = shop(server("web", 1, ""));
    canary(&mut shop, "Initialized", "True");
    let rolled_out = json!({"status": {"conditions": [{"type": "Progressing", "reason": "NewReplicaSetAvailable"}]}});
    shop.cluster_event(foreign(owned(PRIMARY, CANARY, rolled_out)));
    replica_set(&mut shop, PRIMARY, 1, ready());
    shop
}

#[test]
fn a_failed_canary_is_reverted_and_its_lasting_phase_does_not_speak_against_the_revert() {
    let mut shop = with_flagger();
    shop.push(&[("web", server("web", 2, ""))]);
    shop.settle("web");
    shop.wait(30);
    canary(&mut shop, "Progressing", "Unknown");
    shop.wait(120);
    assert!(!is_verified(&shop));
    canary(&mut shop, "Failed", "False");
    check_reverted(
        &mut shop,
        FailureClass::RolloutAborted,
        &server("web", 1, ""),
    );
    assert_contains(
        &format!("{:?}", shop.newest_incident().targets),
        "Canary analysis failed",
    );
    shop.settle("web");
    check_repair_is_verified(&mut shop);
}

#[test]
fn a_canary_may_start_slowly_and_its_promotion_verifies_the_commit() {
    let mut shop = with_flagger();
    shop.push(&[("web", server("web", 2, ""))]);
    canary(&mut shop, "Progressing", "Unknown");
    shop.pods("web", &waiting("ContainerCreating", ""));
    shop.drop_older_pods("web");
    shop.wait(20);
    shop.settle("web");
    canary(&mut shop, "Succeeded", "True");
    shop.wait(12);
    assert!(is_verified(&shop) && shop.incidents().is_empty());
}

#[test]
fn the_pods_of_flaggers_primary_are_judged_and_measured() {
    let mut shop = with_flagger();
    let controllers = ["web-primary-5d8c7b9f64", "web-7c9f6b5d4"];
    assert_eq!(requests(&mut shop, &controllers, "web"), Some(20.0));
    let crashing = shop.crashing("panic");
    replica_set(&mut shop, PRIMARY, 1, crashing);
    shop.until(|world| !world.pages.is_empty());
    assert_eq!(shop.status().findings[0].symptom.workload.name, "web");
}

const DATABASE: Name<'_> = (OPERATOR, "Database", "db");

fn database(version: u32) -> String {
    format!(
        "apiVersion: {OPERATOR}\nkind: Database\nmetadata: {{name: db}}\nspec:\n  version: {version}\n"
    )
}

#[test]
fn an_operators_pods_belong_to_the_object_in_git_through_any_chain() {
    let (set, pool) = (
        (APPS, "StatefulSet", "db-main"),
        (OPERATOR, "PodSet", "db-pool"),
    );
    let status = json!({"status": {"currentRevision": "a", "updateRevision": "a"}});
    for owner in [DATABASE, set, pool] {
        let mut shop = shop(database(1));
        assert_eq!(shop.status().workloads, 0);
        if owner != DATABASE {
            shop.cluster_event(foreign(owned(owner, DATABASE, status.clone())));
        }
        let name = format!("{}-0", owner.2);
        let labels = json!({"metadata": {"labels": {"controller-revision-hash": "a"}}});
        shop.put(with(pod(&name, owner, ready()), labels.clone()));
        shop.until(|world| world.services(&target()).is_ok());
        assert_eq!(
            requests(&mut shop, &[owner.2], "db"),
            Some(10.0),
            "{owner:?}"
        );
        shop.push(&[("web", database(2))]);
        let crashing = shop.crashing("bad setting");
        shop.put(with(pod(&name, owner, crashing), labels.clone()));
        check_reverted(&mut shop, FailureClass::CrashLoopBackOff, &database(1));
        assert!(
            shop.cluster.object(&name).is_some(),
            "its operator replaces it"
        );
        shop.put(with(pod(&name, owner, ready()), labels));
        check_repair_is_verified(&mut shop);
    }
}

#[test]
fn a_revert_stays_and_pages_while_an_operator_keeps_its_broken_pod() {
    let mut shop = shop(database(1));
    shop.put(pod("db-0", DATABASE, ready()));
    shop.until(|world| world.services(&target()).is_ok());
    shop.wait(20);
    shop.push(&[("web", database(2))]);
    let crashing = shop.crashing("bad setting");
    shop.put(pod("db-0", DATABASE, crashing));
    check_reverted(&mut shop, FailureClass::CrashLoopBackOff, &database(1));
    shop.wait(1200);
    assert_eq!(
        (shop.git.pushes().len(), shop.pages.len()),
        (1, 1),
        "{:?}",
        shop.pages
    );
    crate::world::assert_contains(
        &shop.pages[0].1,
        "`kubectl delete pod --namespace shop db-0`",
    );
    shop.put(pod("db-0", DATABASE, ready()));
    shop.pages.clear();
    check_repair_is_verified(&mut shop);
}

#[test]
fn pods_that_run_once_make_no_workload_of_a_custom_resource() {
    let mut shop = shop(database(1));
    let once = json!({"spec": {"restartPolicy": "OnFailure"}});
    let crashing = shop.crashing("no bucket");
    shop.put(with(pod("db-backup", DATABASE, crashing), once));
    shop.wait(20);
    assert!(shop.incidents().is_empty() && shop.status().workloads == 0);
}
