//! A bad commit to a base that several applications read.

use super::repository::{BASE, OVERLAY, Repository};
use super::scenario::{Scenario, at, deployment, incident};
use crate::{Decision, identity};
use regraft_model::consent::Consent;
use regraft_model::deployer::{Deployer, Side, Tool};
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::order::Hold;
use regraft_model::plan::Delivery;
use regraft_model::{Guard, Health, Mode, Phase};

const OTHERS: [&str; 2] = ["kiosk", "outlet"];

fn bad_base() -> Repository {
    let mut repository = Repository::overlays(&OTHERS);
    repository.commit().change(BASE, "web:1", "web:2");
    repository
}

fn outlet(scenario: &mut Scenario) -> impl Iterator<Item = &mut TargetStatus> {
    scenario
        .statuses
        .values_mut()
        .filter(|it| it.key.application.as_str() == "outlet")
}

/// Checks the decision, and the end of the guard's answer.
#[track_caller]
fn check(repository: &mut Repository, scenario: &mut Scenario, expected: &str, why: &str) {
    let (word, guards) = match repository.decide(scenario) {
        Decision::Act(plan) => (plan.delivery.to_string(), plan.guards),
        Decision::Wait { guards, .. } => ("wait".to_owned(), guards),
        other => panic!("{other:?}"),
    };
    let said = guards
        .iter()
        .find(|it| it.guard == Guard::SharedFiles)
        .unwrap();
    assert!(
        word == expected && said.message.ends_with(why),
        "{word}: {said:?}"
    );
}

#[test]
fn one_commit_repairs_all_readers_and_their_failures_are_no_storm() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&OTHERS);
    scenario.find_smallest_storm();
    let plan = repository.plan(&mut scenario);
    assert_eq!(plan.delivery, Delivery::Push);
    assert!(
        plan.message
            .replace('\n', " ")
            .contains("It also repairs kiosk and outlet."),
        "{}",
        plan.message
    );
}

#[test]
fn failures_that_the_base_does_not_explain_are_still_a_storm() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&OTHERS);
    outlet(&mut scenario).for_each(|it| it.findings[0].change = Change::Unknown);
    scenario.find_smallest_storm();
    let Decision::Wait { message, .. } = repository.decide(&mut scenario) else {
        panic!("it does not wait");
    };
    assert!(message.starts_with("1 of 4 workloads"), "{message}");
}

#[test]
fn a_healthy_reader_makes_it_a_proposal() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    check(
        &mut repository,
        &mut scenario,
        "propose",
        "read by outlet: healthy with the current files",
    );
    scenario.approve();
    assert_eq!(scenario.plan().delivery, Delivery::Push);
}

#[test]
fn the_preview_of_a_pull_request_is_no_reader() {
    for (is_preview, delivery) in [(true, Delivery::Push), (false, Delivery::Propose)] {
        let mut repository = bad_base();
        let mut scenario = repository.failing(&["kiosk"]);
        let outlet = scenario.fleet.applications.get_mut(&"outlet".into());
        outlet.unwrap().deployer = Some(Box::new(Deployer {
            tool: Tool::Flux,
            cluster: "eu".into(),
            object: super::scenario::web(),
            side: Side::Source,
            remotes: Default::default(),
            is_preview,
            recipe: None,
        }));
        assert_eq!(repository.plan(&mut scenario).delivery, delivery);
    }
}

#[test]
fn a_team_reads_only_the_rendered_values_of_its_own_applications() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    let whole = repository.plan(&mut scenario);
    let values_for = |visible: &[&str]| {
        let mut plan = whole.clone();
        crate::hide_rendered_values(&mut plan, |name| visible.contains(&name.as_str()));
        assert!(plan.message.contains("Application outlet changes too"));
        assert_eq!(plan.message.lines().last(), whole.message.lines().last());
        let lines = crate::rendered_difference(&plan);
        lines.filter(|line| line.starts_with("  ")).count()
    };
    let own = whole.application.as_str();
    let each = values_for(&[own]);
    assert!(each > 0);
    assert_eq!(values_for(&["kiosk"]), each);
    assert_eq!(values_for(&[own, "kiosk", "outlet"]), 3 * each);
    assert_eq!(values_for(&[]), 0);
}

#[test]
fn a_replay_recognises_the_plan_that_a_team_sees() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    let whole = repository.plan(&mut scenario);
    let mut seen = whole.clone();
    crate::hide_rendered_values(&mut seen, |name| *name == whole.application);
    assert_ne!(seen.message, whole.message);
    assert!(crate::has_same_message(&seen, &whole));
    seen.message.push_str("Another ending\n");
    assert!(!crate::has_same_message(&seen, &whole));
}

#[test]
fn an_approval_counts_only_with_rights_on_every_reader() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    let plan = repository.plan(&mut scenario);
    assert_eq!(
        Vec::from_iter(plan.also_changes.iter().map(|name| name.as_str())),
        OTHERS
    );
    assert!(
        crate::rendered_difference(&plan).any(|line| line == "Application outlet changes too:"),
        "{}",
        plan.message
    );
    scenario.approve();
    let own = plan.application.as_str();
    for (names, delivery) in [
        (vec![own, "kiosk"], Delivery::Propose),
        (vec!["kiosk", "outlet"], Delivery::Propose),
        (vec![own, "kiosk", "outlet"], Delivery::Push),
    ] {
        scenario.incident.consent = Some(Consent {
            diff_hash: plan.diff_hash.clone(),
            applications: names.into_iter().map(Into::into).collect(),
            ..Consent::default()
        });
        assert_eq!(scenario.plan().delivery, delivery);
    }
}

#[test]
fn a_healthy_reader_whose_sync_has_not_ended_is_waited_for() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    let applying = regraft_model::SyncReason::Applying;
    outlet(&mut scenario).for_each(|status| status.sync.reason = applying.to_string());
    check(
        &mut repository,
        &mut scenario,
        "wait",
        "outlet, whose health with these files is not known yet",
    );
}

#[test]
fn a_reader_that_still_rolls_out_is_waited_for_until_the_deadline() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    outlet(&mut scenario).for_each(|it| it.health = Health::Progressing);
    check(
        &mut repository,
        &mut scenario,
        "wait",
        "outlet, whose health with these files is not known yet",
    );
    scenario.now = at(720);
    check(
        &mut repository,
        &mut scenario,
        "propose",
        "outlet: not known to work or to fail with these files",
    );
}

#[test]
fn a_reader_that_is_held_back_from_the_bad_commit_is_not_waited_for() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&["kiosk"]);
    for status in outlet(&mut scenario) {
        status.applied.clone_from(&status.verified);
        status.sync.reason = Hold::Dependency.to_string();
    }
    check(
        &mut repository,
        &mut scenario,
        "push",
        "kiosk: failing too, and repaired by the same commit",
    );
}

#[test]
fn no_application_pushes_a_repair_for_one_that_needs_a_person() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&OTHERS);
    let mut closed = scenario.clone();
    scenario
        .fleet
        .applications
        .values_mut()
        .next()
        .unwrap()
        .mode = Mode::Observe;
    check(
        &mut repository,
        &mut scenario,
        "propose",
        "their mode, their playbook or a suspension",
    );
    let tree = outlet(&mut closed)
        .next()
        .unwrap()
        .applied
        .clone()
        .unwrap()
        .tree;
    closed.closed.insert(("outlet".into(), tree));
    check(
        &mut repository,
        &mut closed,
        "propose",
        "their mode, their playbook or a suspension",
    );
}

#[test]
fn the_oldest_incident_repairs_unless_another_has_begun() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&OTHERS);
    let plan = repository.plan(&mut scenario);
    scenario.others.push(incident("outlet-6", "outlet"));
    scenario.others[0].opened_at = at(119);
    check(
        &mut repository,
        &mut scenario,
        "wait",
        "incident outlet-6 repairs the same files for outlet",
    );
    scenario.others[0].opened_at = at(121);
    check(
        &mut repository,
        &mut scenario,
        "push",
        "repaired by the same commit",
    );
    (scenario.others[0].phase, scenario.others[0].plan) = (Phase::Proposed, Some(plan));
    check(
        &mut repository,
        &mut scenario,
        "wait",
        "incident outlet-6 repairs the same files for outlet",
    );
}

#[test]
fn the_veto_of_one_applications_repair_holds_for_the_others() {
    let mut repository = bad_base();
    let mut vetoed = incident("outlet-6", "outlet");
    let mut plan = repository.plan(&mut repository.failing(&OTHERS));
    plan.application = "outlet".into();
    repository.commit().change(BASE, "web:2", "web:3");
    let mut scenario = repository.failing(&OTHERS);
    scenario.vetoes.insert(identity(&plan));
    (vetoed.phase, vetoed.plan) = (Phase::Ended, Some(plan));
    scenario.others.push(vetoed);
    assert!(repository.escalation(&mut scenario).starts_with("Veto"));
}

#[test]
fn an_undone_repair_of_another_reader_is_a_veto_before_anybody_records_it() {
    let mut repository = bad_base();
    let mut scenario = repository.failing(&OTHERS);
    let mut plan = repository.plan(&mut scenario);
    plan.application = "outlet".into();
    let mut earlier = incident("outlet-6", "outlet");
    (earlier.phase, earlier.plan) = (Phase::Ended, Some(plan));
    earlier.committed = Some("repair".into());
    scenario.others.push(earlier);
    // The head does not show the repair yet.
    let decision = repository.decide(&mut scenario);
    assert!(
        !matches!(decision, Decision::Escalate { .. }),
        "{decision:?}"
    );
    scenario.others[0].plan.as_mut().unwrap().parent = "older".into();
    assert!(repository.escalation(&mut scenario).starts_with("Veto"));
}

#[test]
fn a_repair_that_breaks_the_build_of_a_reader_is_refused() {
    let mut repository = bad_base();
    let account = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: api}}";
    repository.add(BASE, &format!("---\n{account}\n"));
    repository.add(
        "apps/outlet/kustomization.yaml",
        &format!("patches: [{{patch: '{account}'}}]\n"),
    );
    let told = repository.escalation(&mut repository.failing(&[]));
    assert!(
        told.starts_with("SharedFiles: the repair would break the files of outlet"),
        "{told}"
    );
}

#[test]
fn plain_manifests_that_a_kustomization_reads_are_shared() {
    let mut repository = Repository::overlays(&["outlet"]);
    repository.change(super::repository::FLEET, "apps/storefront", "base/plain");
    repository.change("base/kustomization.yaml", "web.yaml", "plain/web.yaml");
    repository.add("base/plain/web.yaml", &deployment("web", "1"));
    repository
        .commit()
        .change("base/plain/web.yaml", "web:1", "web:2");
    let mut scenario = repository.failing(&[]);
    check(
        &mut repository,
        &mut scenario,
        "propose",
        "outlet: healthy with the current files",
    );
}

#[test]
fn a_broken_application_makes_a_proposal_of_edits_that_it_may_read() {
    let unknown = "may also be read by outlet, which regraft cannot build";
    for (names, edited, expected, why) in [
        ("../../base", BASE, "propose", unknown),
        ("../../bsae", BASE, "propose", unknown),
        ("../storefront", OVERLAY, "propose", unknown),
        ("../../base", OVERLAY, "push", "reads the changed files"),
    ] {
        let mut repository = Repository::overlays(&["outlet"]);
        *repository.file("apps/outlet/kustomization.yaml") = format!("resuorces: [{names}]\n");
        repository.commit();
        match edited {
            BASE => repository.change(BASE, "web:1", "web:2"),
            _ => repository.add(OVERLAY, "images: [{name: shop/web, newTag: bad}]\n"),
        };
        let mut scenario = repository.failing(&[]);
        check(&mut repository, &mut scenario, expected, why);
    }
}

#[test]
fn a_repair_waits_only_for_a_slow_build_that_may_read_its_files() {
    for (edited, expected, why) in [
        (BASE, "propose", "outlet: healthy with the current files"),
        (OVERLAY, "push", "reads the changed files"),
    ] {
        let mut repository = Repository::overlays(&["outlet"]);
        repository.commit();
        match edited {
            BASE => repository.change(BASE, "web:1", "web:2"),
            _ => repository.add(OVERLAY, "images: [{name: shop/web, newTag: bad}]\n"),
        };
        let mut scenario = repository.failing(&[]);
        repository.unbuilt.insert("outlet".into());
        repository.asked.take();
        check(&mut repository, &mut scenario, expected, why);
        let has_waited = repository.asked.take().contains(&"outlet".into());
        assert_eq!(has_waited, edited == BASE);
    }
}
