//! Rollbacks of releases that hooks or waves put into an order.

use super::repository::{BASE, Repository, TEMPLATE, VALUES};
use super::scenario::{API, Scenario, WEB, blob, deployment, put};
use crate::hooks_not_undone;
use regraft_model::Plan;
use regraft_model::order::Occasion;
use regraft_model::plan::Delivery;

const FIRST: &str = "metadata:\n  annotations: {argocd.argoproj.io/sync-wave: \"-1\"}\n";

/// One file with web in an early wave, and a worker after it.
fn release(version: &str) -> String {
    let web = deployment("web", version).replacen("metadata:\n", FIRST, 1);
    format!("{web}---\n{}", deployment("worker", version))
}

fn bad_release(verified: &str) -> Scenario {
    let mut scenario = Scenario::quiet();
    put(&mut scenario.history.base, WEB, Some(verified));
    scenario.commit('a', "Release 2", &[(WEB, Some(&release("2")))]);
    scenario.knows_troubles = true;
    scenario.seen_at('a');
    scenario.began_with('a');
    scenario
}

fn is_proposed_as_a_mix(plan: &Plan) -> bool {
    plan.delivery == Delivery::Propose
        && plan
            .guards
            .iter()
            .any(|it| it.message.contains("untested mix"))
}

#[test]
fn a_failed_wave_takes_the_later_ones_of_its_file_back() {
    let plan = bad_release(&release("1")).plan();
    assert_eq!(plan.delivery, Delivery::Push);
    assert_eq!(plan.edits[0].after, Some(blob(&release("1"))));
}

#[test]
fn a_rollback_that_lets_a_later_commit_pass_the_failed_wave_is_proposed() {
    for verified in [release("1"), release("1").replace(FIRST, "metadata:\n")] {
        let mut scenario = bad_release(&verified);
        scenario.commit(
            'b',
            "Release api 2",
            &[(API, Some(&deployment("api", "2")))],
        );
        assert!(is_proposed_as_a_mix(&scenario.plan()));
    }
}

#[test]
fn a_shared_base_goes_back_by_itself_only_to_the_verified_release_of_each_reader() {
    let mut repository = Repository::overlays(&["outlet"]);
    *repository.file(BASE) = release("1");
    *repository.commit().file(BASE) = release("2");
    let plan = repository.plan(&mut repository.failing(&["outlet"]));
    assert_eq!(plan.delivery, Delivery::Push);
    repository.add(
        "apps/outlet/kustomization.yaml",
        "images: [{name: shop/worker, newTag: next}]\n",
    );
    assert!(is_proposed_as_a_mix(
        &repository.plan(&mut repository.failing(&["outlet"]))
    ));
}

/// A chart whose bad release has a new version of one hook for each of these events.
fn with_hooks(hooks: &[(&str, &str)]) -> Repository {
    let mut repository = Repository::releases(&[]);
    for (name, events) in hooks {
        let job = format!(
            "---\napiVersion: batch/v1\nkind: Job\nmetadata:\n  name: {name}\n  annotations: {{helm.sh/hook: '{events}'}}\n\
             spec:\n  template:\n    spec:\n      containers:\n      - name: main\n        image: tools:{{{{ .Values.tag }}}}\n"
        );
        repository.add(TEMPLATE, &job);
    }
    repository.commit().change(VALUES, "one", "bad");
    repository
}

#[test]
fn a_revert_says_that_a_migration_ran_and_does_not_show_it_as_going_back() {
    for name in ["migrate", "migrate-{{ .Values.tag }}"] {
        let mut repository =
            with_hooks(&[(name, "pre-install, pre-upgrade"), ("seed", "post-install")]);
        let plan = repository.plan(&mut repository.failing(&[]));
        assert_eq!(plan.delivery, Delivery::Propose, "{}", plan.message);
        let expected = format!(
            "Hook Job {} ran in eu-west and us-east. A rollback does not undo a hook: any migration that ran stays in place.",
            name.replace("{{ .Values.tag }}", "bad")
        );
        assert_eq!(hooks_not_undone(&plan), Some(expected));
        assert!(!plan.message.contains("Job.batch"), "{}", plan.message);
    }
}

#[test]
fn a_downgrade_needs_a_person_only_after_a_hook_that_migrates_and_has_been_reached() {
    for (hook, unfinished, delivery) in [
        (("migrate", "post-upgrade"), None, Delivery::Propose),
        (
            ("migrate", "post-upgrade"),
            Some(Occasion::Upgrade),
            Delivery::Push,
        ),
        (
            ("migrate", "pre-upgrade"),
            Some(Occasion::Upgrade),
            Delivery::Propose,
        ),
        (("announce", "pre-upgrade"), None, Delivery::Push),
    ] {
        let mut repository = with_hooks(&[hook]);
        let mut scenario = repository.failing(&[]);
        for cluster in ["eu-west", "us-east"] {
            scenario.status(cluster, |status| status.unfinished = unfinished);
        }
        let plan = repository.plan(&mut scenario);
        assert_eq!(plan.delivery, delivery, "{hook:?}: {}", plan.message);
    }
}

#[test]
fn a_revert_names_no_hook_that_an_unfinished_release_has_not_reached() {
    let mut repository = with_hooks(&[("migrate", "pre-upgrade"), ("announce", "post-upgrade")]);
    let mut scenario = repository.failing(&[]);
    scenario.status("eu-west", |status| {
        status.unfinished = Some(Occasion::Upgrade)
    });
    let told = hooks_not_undone(&repository.plan(&mut scenario)).unwrap();
    let expected = "Hook Job announce ran in us-east. Hook Job migrate ran in eu-west and us-east.";
    assert!(told.starts_with(expected), "{told}");
}

#[test]
fn a_revert_says_that_a_migration_ran_in_a_job_that_is_no_hook() {
    let job = "---\napiVersion: batch/v1\nkind: Job\nmetadata: {name: migrate-2}\n\
               spec: {template: {spec: {containers: [{name: main, image: 'tools:{{ .Values.tag }}'}]}}}\n";
    let mut repository = Repository::releases(&[]);
    repository.commit().change(VALUES, "one", "bad");
    repository.add(TEMPLATE, job);
    let plan = repository.plan(&mut repository.failing(&[]));
    let expected = "Job migrate-2 ran in eu-west and us-east. A rollback does not undo a Job: any migration that ran stays in place.";
    assert_eq!(hooks_not_undone(&plan).as_deref(), Some(expected));
}
