//! Versions that arrive while their workload does not run. [`crate::kinds`] has those of CronJobs.

use crate::scenarios::services::{Services, deployment, waiting};
use crate::scenarios::storefront::{Storefront, manifest};
use crate::world::objects::deployment_status;
use crate::world::{World, assert_contains};
use regraft_model::history::{Release, ReleaseVerdict};
use regraft_model::incident::OutcomeKind;
use regraft_model::{FailureClass, TargetKey};
use serde_json::json;

/// One application with a server and a worker.
fn files(web: u32, worker: u32, replicas: u32) -> [(&'static str, String); 1] {
    let worker = deployment("worker", &format!("worker:{worker}"), "")
        .replace("replicas: 2", &format!("replicas: {replicas}"));
    let web = deployment("web", &format!("web:{web}"), "");
    [("web", format!("{web}---\n{worker}"))]
}

fn release(world: &World) -> Release {
    *world.status().release.unwrap()
}

fn is_verified(world: &World) -> bool {
    world.status().verified == world.status().applied
}

/// The controller ends the pods of a Deployment that has no replicas.
pub(crate) fn stop(shop: &mut Services, name: &str) {
    shop.change("Deployment", name, |live| {
        live["spec"]["replicas"] = json!(0);
        live["status"] = deployment_status(0, 0, "NewReplicaSetAvailable");
    });
    let own = shop.cluster.of_kind("Pod");
    let own = own.filter(|pod| pod["metadata"]["labels"]["app"] == name);
    let pods = Vec::from_iter(own.map(|pod| pod["metadata"]["name"].as_str().unwrap().to_owned()));
    for pod in pods {
        shop.delete(&pod);
    }
}

/// Pushes versions for a worker without replicas, and waits for the verification.
fn push_parked(shop: &mut Services, web: u32, worker: u32) {
    shop.push(&files(web, worker, 0));
    shop.settle("web");
    stop(shop, "worker");
    shop.wait(30);
    assert!(is_verified(shop), "{:?}", shop.status());
}

/// The worker has run its first version, and has got the second while Git had scaled it to zero.
fn updated_while_parked() -> Services {
    let mut shop = Services::of(&files(1, 1, 2));
    push_parked(&mut shop, 1, 1);
    assert!(release(&shop).result.is_verified());
    push_parked(&mut shop, 1, 2);
    shop
}

/// Git leaves the replicas to an autoscaler, which has taken all of them. The second version has arrived since.
fn updated_while_idle() -> Services {
    let mut shop = Services::of(&autoscaled(1));
    stop(&mut shop, "web");
    shop.push(&autoscaled(2));
    stop(&mut shop, "web");
    shop.wait(30);
    assert!(is_verified(&shop), "{:?}", shop.status());
    shop
}

fn autoscaled(version: u32) -> [(&'static str, String); 1] {
    let web = deployment("web", &format!("web:{version}"), "");
    [("web", web.replace("  replicas: 2\n", ""))]
}

fn scale_up(shop: &mut Services) {
    shop.change("Deployment", "web", |live| {
        live["spec"]["replicas"] = json!(2);
        live["status"] = deployment_status(2, 0, "NewReplicaSetAvailable");
    });
}

#[track_caller]
fn check_reverted(shop: &mut Services, [(_, expected)]: [(&str, String); 1]) {
    shop.until(|world| !world.git.requests.is_empty());
    shop.wait(2);
    assert_eq!(shop.file("web"), expected);
}

#[test]
fn a_version_without_replicas_stays_pending_and_says_why() {
    let shop = updated_while_parked();
    let release = release(&shop);
    assert_eq!(release.result, ReleaseVerdict::Pending);
    assert_contains(
        &release.why_untried().unwrap(),
        "Deployment worker is scaled to zero",
    );
}

#[test]
fn a_later_release_of_another_workload_passes_without_the_parked_version() {
    let mut shop = updated_while_parked();
    push_parked(&mut shop, 2, 2);
    let release = release(&shop);
    assert!(release.result.is_verified());
    assert!(release.leaves_untried("worker:2") && !release.leaves_untried("web:2"));
}

#[test]
fn another_workload_is_healed_and_the_parked_version_stays() {
    let mut shop = updated_while_parked();
    shop.push(&files(2, 2, 0));
    stop(&mut shop, "worker");
    shop.crash("web", "panic");
    check_reverted(&mut shop, files(1, 2, 0));
}

#[test]
fn a_version_that_fails_at_its_start_is_blamed_and_the_version_that_ran_keeps_the_replicas() {
    let mut shop = updated_while_parked();
    let update = shop.git.tip().revision.clone();
    shop.restart();
    shop.push(&files(1, 2, 2));
    shop.crash("worker", "panic");
    check_reverted(&mut shop, files(1, 1, 2));
    shop.settle("worker");
    shop.wait(30);
    let incident = shop.newest_incident();
    assert_eq!(incident.suspects(), [update]);
    assert_eq!(incident.outcome.unwrap().kind, OutcomeKind::Verified);
    let status = shop.status();
    assert!(status.untried.is_empty(), "{:?}", status.untried);
}

#[test]
fn the_revert_of_a_commit_that_also_starts_the_workload_does_not_switch_it_off() {
    let mut shop = updated_while_parked();
    shop.push(&files(1, 3, 2));
    shop.crash("worker", "panic");
    check_reverted(&mut shop, files(1, 1, 2));
}

#[test]
fn a_version_that_fails_after_its_verification_goes_back_past_the_one_that_never_ran() {
    let mut shop = updated_while_parked();
    shop.push(&files(1, 3, 2));
    shop.settle("worker");
    shop.wait(30);
    assert!(shop.status().untried.is_empty() && release(&shop).result.is_verified());
    shop.crash("worker", "panic");
    shop.until(|world| !world.git.requests.is_empty());
    let proposed = shop.git.edited(&shop.git.proposals()[0]);
    assert_eq!(proposed["apps/web/all.yaml"], files(1, 1, 2)[0].1);
}

#[test]
fn a_revert_across_verified_releases_of_a_running_workload_needs_a_person() {
    let both = |version: u32, replicas| {
        let [(name, text)] = files(version, version, replicas);
        [(name, text.replace("image: worker:", "image: web:"))]
    };
    let mut shop = Services::of(&both(1, 2));
    for version in 1..=3 {
        shop.push(&both(version, 0));
        shop.settle("web");
        stop(&mut shop, "worker");
        shop.wait(30);
    }
    // The server runs the same image.
    assert!(release(&shop).result.is_verified() && release(&shop).untried.is_empty());
    shop.push(&both(3, 2));
    shop.crash("worker", "panic");
    shop.until(|world| !world.git.requests.is_empty());
    assert_eq!(shop.git.proposals().len(), 1);
    assert_contains(
        &format!("{:?}", shop.newest_incident().plan),
        "undoes a verified release of",
    );
}

#[test]
fn a_version_that_an_autoscaler_starts_gets_its_verdict_after_it_has_run() {
    let mut shop = updated_while_idle();
    assert_eq!(release(&shop).result, ReleaseVerdict::Pending);
    scale_up(&mut shop);
    shop.settle("web");
    shop.wait(3);
    // Requests that fail from now on find the commit.
    let (status, update) = (shop.status(), &shop.git.tip().revision);
    let suspects = Vec::from_iter(status.traffic.unverified().map(|change| &change.revision));
    assert_eq!(suspects, [update]);
    assert_eq!(release(&shop).result, ReleaseVerdict::Pending);
    shop.wait(15);
    assert!(release(&shop).result.is_verified());
    assert_eq!(shop.status().traffic.unverified().count(), 0);
}

#[test]
fn a_short_run_counts_if_a_failure_would_have_been_confirmed() {
    for (seconds, has_run) in [(2, false), (7, true)] {
        let mut shop = updated_while_idle();
        scale_up(&mut shop);
        shop.settle("web");
        shop.wait(seconds);
        stop(&mut shop, "web");
        shop.wait(30);
        assert_eq!(release(&shop).result.is_verified(), has_run, "{seconds}");
    }
}

#[test]
fn a_version_that_crashes_when_an_autoscaler_starts_it_is_reverted() {
    let mut shop = updated_while_idle();
    scale_up(&mut shop);
    shop.crash("web", "panic");
    check_reverted(&mut shop, autoscaled(1));
}

#[test]
fn a_version_that_never_gets_ready_after_its_start_is_reverted_after_rollout_wait() {
    let mut shop = updated_while_idle();
    scale_up(&mut shop);
    shop.pods("web", &waiting("ContainerCreating", ""));
    shop.wait(50);
    assert!(shop.incidents().is_empty());
    check_reverted(&mut shop, autoscaled(1));
    assert_eq!(shop.newest_incident().class, FailureClass::NotReady.into());
}

#[test]
fn a_paused_deployment_has_no_verdict_and_the_revert_does_not_pause_it_again() {
    let file = |version: u32, pause: &str| {
        let web = deployment("web", &format!("web:{version}"), "");
        [(
            "web",
            web.replace("  replicas", &format!("{pause}  replicas")),
        )]
    };
    let mut shop = Services::of(&file(1, ""));
    shop.push(&file(1, "  paused: true\n"));
    shop.wait(30);
    assert!(release(&shop).result.is_verified());
    shop.push(&file(2, "  paused: true\n"));
    shop.patch("web", &json!({"status": {"updatedReplicas": null}}));
    shop.wait(30);
    assert!(is_verified(&shop) && !release(&shop).result.is_verified());
    shop.push(&file(2, ""));
    shop.crash("web", "panic");
    check_reverted(&mut shop, file(1, ""));
}

#[test]
fn a_good_release_lifts_no_mark_of_a_version_that_has_not_run() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "bad"));
    shop.pass(1200);
    let job = "apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: '@weekly'
  suspend: true
  jobTemplate: {spec: {template: {spec: {containers: [{name: main, image: 'cart:bad'}]}}}}
";
    shop.commit(
        "payment",
        format!("{}\n---\n{job}", manifest("payment", "2")),
    );
    shop.pass(600);
    let payment = &shop.view().statuses[&TargetKey::new(&"payment".into(), &"eu".into())];
    assert_eq!(
        payment.release.as_ref().unwrap().result,
        ReleaseVerdict::Good
    );
    let marks = shop.view().bad_versions.values();
    assert_eq!(Vec::from_iter(marks.map(|mark| mark.is_weakened)), [false]);
}

#[test]
fn a_decrypted_value_does_not_pass_the_version_of_a_parked_workload() {
    let decrypted = |web, worker, replicas| {
        let [(name, text)] = files(web, worker, replicas);
        let marked = "metadata: {annotations: {regraft.dev/confidential: salt}, name: worker";
        assert_contains(&text, "metadata: {name: worker");
        [(name, text.replacen("metadata: {name: worker", marked, 1))]
    };
    let mut shop = Services::of(&decrypted(1, 1, 2));
    for (web, worker) in [(1, 1), (2, 2)] {
        shop.push(&decrypted(web, worker, 0));
        shop.settle("web");
        stop(&mut shop, "worker");
        shop.wait(30);
    }
    let release = release(&shop);
    assert!(release.leaves_untried("worker:2") && !release.leaves_untried("web:2"));
}
