//! Rollbacks of applications that kustomize or Helm build.

use super::repository::{BASE, FLEET, OVERLAY, Repository, TEMPLATE, VALUES, numbered};
use super::scenario::{deployment, secret};
use crate::{Violation, check, rendered_difference};
use regraft_model::Plan;
use regraft_model::confidential::CONFIDENTIAL_ANNOTATION;
use regraft_model::plan::Delivery;

const API: &str = "apps/storefront/api.yaml";

#[track_caller]
fn pushed(repository: &mut Repository) -> Plan {
    let plan = repository.plan(&mut repository.failing(&[]));
    assert_eq!(plan.delivery, Delivery::Push, "{}", plan.message);
    plan
}

fn paths(plan: &Plan) -> Vec<&str> {
    plan.edits.iter().map(|it| it.path.as_str()).collect()
}

#[test]
fn a_bad_base_is_restored_beside_later_commits_even_one_that_did_not_build() {
    let mut repository = Repository::overlays(&[]);
    repository.commit().change(BASE, "web:1", "web:2");
    repository.commit().add(OVERLAY, "- api.yaml\n");
    repository.commit().add(API, &deployment("api", "1"));
    let plan = pushed(&mut repository);
    assert_eq!(plan.undoes().suspects, [numbered(1)]);
    assert_eq!(paths(&plan), [BASE]);
    let untried = repository.failing(&[]);
    assert_eq!(
        untried.with(|case| check(&plan, case)),
        [Violation::NotBuilt]
    );
}

#[test]
fn a_rollback_that_does_not_build_is_left_to_a_person() {
    let mut repository = Repository::overlays(&[]);
    repository
        .commit()
        .add(BASE, "        args: [bad]\n---\n")
        .add(BASE, &deployment("api", "1"));
    repository
        .commit()
        .add(OVERLAY, "replicas: [{name: api, count: 2}]\n");
    let told = repository.escalation(&mut repository.failing(&[]));
    assert!(told.starts_with("RestoreBroken"), "{told}");
}

#[test]
fn a_file_that_was_there_before_the_bad_commit_used_it_stays() {
    let mut repository = Repository::overlays(&[]);
    let component = "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nimages: [{name: shop/web, newTag: bad}]\n";
    repository
        .commit()
        .add("next/kustomization.yaml", component);
    repository
        .commit()
        .add(OVERLAY, "components: [../../next]\n");
    assert_eq!(paths(&pushed(&mut repository)), [OVERLAY]);
}

#[test]
fn a_whole_file_goes_back_and_the_message_names_the_healthy_workload_in_it() {
    let mut repository = Repository::overlays(&[]);
    repository
        .add(OVERLAY, "- api.yaml\n")
        .add(API, &deployment("api", "1"));
    let verified = repository.tip().clone();
    repository.commit().add(
        OVERLAY,
        "images:\n- {name: shop/web, newTag: bad}\n- {name: shop/api, newTag: good}\n",
    );
    let plan = pushed(&mut repository);
    assert_eq!(repository.edited(&plan.edits), verified);
    let told = "It also changes Deployment.apps shop/api.";
    assert!(
        plan.message.replace('\n', " ").contains(told),
        "{}",
        plan.message
    );
}

#[test]
fn a_generated_config_map_goes_back_without_a_person() {
    let mut repository = Repository::overlays(&[]);
    repository.add(
        OVERLAY,
        "configMapGenerator: [{name: settings, literals: [mode=good]}]\n",
    );
    repository.commit().change(OVERLAY, "good", "bad");
    assert_eq!(paths(&pushed(&mut repository)), [OVERLAY]);
}

#[test]
fn a_values_file_elsewhere_in_the_repository_is_restored() {
    let mut repository = Repository::releases(&["outlet"]);
    repository
        .add(FLEET, "  helm: {valuesFiles: [/teams/shop.yaml]}\n")
        .add("teams/shop.yaml", "tag: two\n");
    repository.commit().change("teams/shop.yaml", "two", "bad");
    assert_eq!(paths(&pushed(&mut repository)), ["teams/shop.yaml"]);
}

#[test]
fn only_the_build_options_of_the_one_application_go_back() {
    let helm = "  helm:\n    # released on Monday\n    values:\n      tag: two\n";
    let variable = "  postBuild:\n    substitute: {tag: two}\n";
    let both = format!("{helm}{variable}");
    for (good, bad) in [
        (helm, &*helm.replace("two", "bad")),
        (variable, &variable.replace("two", "bad")),
        ("", &both),
        (&both, ""),
        (variable, &helm.replace("two", "bad")),
    ] {
        for (is_windows, below) in [(false, "  # keep\n  prune: true\n"), (true, "")] {
            let mut repository = Repository::releases(&["outlet"]);
            repository.change(VALUES, "tag: one", "tag: ${tag}");
            let old = repository.file(FLEET).clone();
            let new = old
                .replacen("mode: auto", "helm: {values: {tag: own}}", 1)
                .replace("  path:", "  drift: Warn\n  path:");
            let write = |repository: &mut Repository, above: &str, options: &str| {
                *repository.file(FLEET) = format!("{above}{options}{below}");
                if is_windows {
                    repository.save_on_windows(FLEET);
                }
            };
            write(&mut repository, &old, good);
            write(repository.commit(), &new, bad);
            let plan = pushed(&mut repository);
            let after = repository.edited(&plan.edits);
            write(&mut repository, &new, good);
            assert_eq!(after, *repository.tip());
        }
    }
}

#[test]
fn build_options_between_brackets_go_back() {
    let (two, bad) = (
        ", helm: {values: {tag: two}}",
        ", helm: {values: {tag: bad}}",
    );
    for (good, bad) in [(two, bad), ("", bad), (two, "")] {
        let mut repository = Repository::releases(&[]);
        let above = repository
            .file(FLEET)
            .rsplit_once("spec:")
            .unwrap()
            .0
            .to_owned();
        let text = |it| {
            format!(
                "{above}spec: {{path: chart, namespace: shop, mode: auto, clusters: [eu-west, us-east]{it}}}\n"
            )
        };
        *repository.file(FLEET) = text(good);
        *repository.commit().file(FLEET) = text(bad);
        let plan = pushed(&mut repository);
        assert_eq!(repository.edited(&plan.edits)[FLEET], text(good));
    }
}

#[test]
fn options_stay_if_an_anchor_would_take_another_setting_with_them() {
    let mut repository = Repository::releases(&[]);
    repository.add(
        FLEET,
        "  helm: {values: {tag: two, tidy: &tidy true}}\n  prune: *tidy\n",
    );
    repository
        .commit()
        .change(FLEET, "two", "bad")
        .change(FLEET, "true", "false");
    let told = repository.escalation(&mut repository.failing(&[]));
    assert!(
        told.starts_with("CannotEdit: .regraft/fleet.yaml:")
            && told.ends_with("revert 11111111 yourself"),
        "{told}"
    );
}

#[test]
fn a_later_change_of_the_options_is_not_lost() {
    let mut repository = Repository::releases(&[]);
    repository
        .commit()
        .add(FLEET, "  helm:\n    values:\n      tag: bad\n");
    repository.commit().add(FLEET, "      server: {pods: 9}\n");
    let plan = pushed(&mut repository);
    assert_eq!(
        repository.edited(&plan.edits)[FLEET],
        repository.tip()[FLEET].replace("      tag: bad\n", "")
    );
}

#[test]
fn labels_and_annotations_need_a_person_only_where_they_may_grant_something() {
    let rbac = "rbac.authorization.k8s.io/v1";
    let (chart, aggregate) = (
        "helm.sh/chart",
        "rbac.authorization.k8s.io/aggregate-to-admin",
    );
    for (version, kind, section, key, delivery) in [
        (rbac, "Role", "labels", chart, Delivery::Push),
        (
            rbac,
            "RoleBinding",
            "annotations",
            "example.com/build",
            Delivery::Push,
        ),
        (
            rbac,
            "ClusterRole",
            "labels",
            "app.kubernetes.io/version",
            Delivery::Push,
        ),
        ("v1", "Secret", "labels", "build", Delivery::Push),
        (
            "v1",
            "PersistentVolumeClaim",
            "labels",
            chart,
            Delivery::Push,
        ),
        ("v1", "Namespace", "labels", chart, Delivery::Push),
        (rbac, "ClusterRole", "labels", aggregate, Delivery::Propose),
        (
            "v1",
            "Namespace",
            "labels",
            "pod-security.kubernetes.io/enforce-version",
            Delivery::Propose,
        ),
        (
            "v1",
            "Secret",
            "annotations",
            "kubernetes.io/service-account.name",
            Delivery::Propose,
        ),
        (
            "v1",
            "PersistentVolumeClaim",
            "annotations",
            "helm.sh/resource-policy",
            Delivery::Propose,
        ),
    ] {
        let mut repository = Repository::releases(&[]);
        let object = format!(
            "---\napiVersion: {version}\nkind: {kind}\nmetadata:\n  name: extra\n  {section}:\n    {key}: {{{{ .Values.tag }}}}\n"
        );
        repository.add(TEMPLATE, &object);
        repository.commit().change(VALUES, "one", "bad");
        let plan = repository.plan(&mut repository.failing(&[]));
        assert_eq!(plan.delivery, delivery, "{kind} {key}: {}", plan.message);
    }
}

#[test]
fn a_proposal_shows_the_rendered_difference_without_secrets() {
    let mut repository = Repository::releases(&[]);
    let marked = format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: marked, annotations: {{{CONFIDENTIAL_ANNOTATION}: salt}}}}\n\
         data: {{ {{{{ .Values.word }}}}: a }}\n"
    );
    repository.add(VALUES, "word: swordfish\n");
    repository.add(
        TEMPLATE,
        "        env: [{name: DB_PASSWORD, value: {{ .Values.word }} }]\n---\n",
    );
    repository
        .add(TEMPLATE, &secret("{{ .Values.word }}"))
        .add(TEMPLATE, &marked);
    repository
        .commit()
        .change(VALUES, "one", "two")
        .change(VALUES, "swordfish", "catfish");
    let plan = repository.plan(&mut repository.failing(&[]));
    assert_eq!(plan.delivery, Delivery::Propose);
    assert!(!format!("{plan:?}").contains("fish"), "{plan:?}");
    insta::assert_snapshot!(rendered_difference(&plan).collect::<Vec<_>>().join("\n"), @r"
    ConfigMap shop/marked: changed; its values are secret
    Secret shop/keys: changed; its values are secret
    Deployment.apps shop/web
      .spec.template.spec.containers[name=web].env[name=DB_PASSWORD].value
      - [redacted]
      + [redacted]
      .spec.template.spec.containers[name=web].image
      - shop/web:two
      + shop/web:one
    ");
}

#[test]
fn a_rendered_difference_hides_arguments_and_the_values_of_secrets() {
    let mut repository = Repository::releases(&[]);
    repository.add(VALUES, "word: swordfish\nlogin: sunfish\n");
    repository.add(
        TEMPLATE,
        "        args: [--password, {{ .Values.login }}, --greeting, {{ .Values.word }} ]\n---\n",
    );
    repository.add(TEMPLATE, &secret("{{ .Values.word }}"));
    repository
        .commit()
        .change(VALUES, "one", "two")
        .change(VALUES, "swordfish", "catfish")
        .change(VALUES, "sunfish", "dogfish");
    let plan = repository.plan(&mut repository.failing(&[]));
    assert!(!plan.message.contains("fish"), "{}", plan.message);
    let hidden = rendered_difference(&plan).filter(|line| line.ends_with("[redacted]"));
    assert_eq!(hidden.count(), 4, "{}", plan.message);
}

#[test]
fn a_long_rendered_difference_is_cut() {
    let mut repository = Repository::releases(&[]);
    repository.commit().add(
        TEMPLATE,
        "        args: [{{ range until 500 }}{{ repeat 200 \"ab \" }},{{ end }}]\n",
    );
    let plan = pushed(&mut repository);
    assert_eq!(
        rendered_difference(&plan).last(),
        Some("and 941 more lines")
    );
    assert!(plan.message.len() < 10_000);
}
