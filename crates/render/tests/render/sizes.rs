//! Small files that would take much memory, and ordinary ones that must keep working.

use crate::shop::{map, render, tree};
use regraft_model::Problem;
use regraft_render::{configuration, is_over_budget};

/// A ConfigMap whose aliases repeat a text of 10 KB. It has few values, however large it gets.
fn repeating(name: &str, times: usize) -> String {
    let (text, aliases) = ("x".repeat(10_000), "*a, ".repeat(times));
    format!("{}text: &a {text}\ncopies: [{aliases}]\n", map(name))
}

fn refused_files(problems: &[Problem]) -> Vec<&str> {
    let refusals = problems.iter().filter(|problem| is_over_budget(problem));
    Vec::from_iter(refusals.map(|problem| problem.location.file.as_str()))
}

#[test]
fn aliases_of_a_long_text_are_refused_by_their_bytes_and_spare_other_files() {
    let rendered = render(&[
        ("apps/shop/a.yaml", &repeating("a", 2_000)),
        ("apps/shop/b.yaml", &repeating("b", 1)),
    ]);
    assert_eq!(refused_files(&rendered.problems), ["apps/shop/a.yaml"]);
    let names = Vec::from_iter(rendered.objects.iter().map(|found| found.object.name()));
    assert_eq!(names, ["b"]);
}

#[test]
fn the_files_of_an_application_share_the_room_for_aliases() {
    let rendered = render(&[
        ("apps/shop/a.yaml", &repeating("a", 1_000)),
        ("apps/shop/b.yaml", &repeating("b", 1_000)),
    ]);
    assert_eq!(refused_files(&rendered.problems), ["apps/shop/b.yaml"]);
}

#[test]
fn nested_anchors_are_refused_without_any_alias() {
    let opened = String::from_iter((0..90).map(|level| format!("&a{level} [")));
    let text = format!(
        "{}nested: {opened}{}{}\n",
        map("a"),
        "x".repeat(500_000),
        "]".repeat(90)
    );
    let rendered = render(&[("apps/shop/a.yaml", &text)]);
    assert_eq!(refused_files(&rendered.problems), ["apps/shop/a.yaml"]);
}

#[test]
fn many_small_maps_are_refused_by_their_memory() {
    let text = format!("{}maps: [{}]\n", map("a"), "{a},".repeat(400_000));
    let rendered = render(&[("apps/shop/a.yaml", &text)]);
    assert_eq!(refused_files(&rendered.problems), ["apps/shop/a.yaml"]);
}

#[test]
fn every_object_of_a_large_application_may_use_anchors_and_merges() {
    let object = |number: usize| {
        format!(
            "---\napiVersion: apps/v1\nkind: Deployment\n\
             metadata: {{name: web-{number}, labels: &labels {{app: web, team: shop}}}}\n\
             spec:\n  selector: {{matchLabels: *labels}}\n  template:\n    metadata: {{labels: *labels}}\n    spec:\n      containers:\n      \
             - &web {{name: web, image: web, resources: {{limits: {{cpu: 1}}, requests: {{cpu: 1}}}}}}\n      \
             - {{<<: *web, name: worker}}\n"
        )
    };
    // Their aliases repeat more than a small application may.
    let rendered = render(&[(
        "apps/shop/a.yaml",
        &String::from_iter((0..4_000).map(object)),
    )]);
    assert_eq!(rendered.problems.first(), None);
    assert_eq!(rendered.objects.len(), 4_000);
    let worker = &rendered.objects[0].object.0["spec"]["template"]["spec"]["containers"][1];
    assert_eq!(worker["image"], "web");
}

#[test]
fn a_flood_of_errors_ends_with_one_that_names_the_file() {
    for text in [
        "---\napiVersion: v1\nkind: *unknown\n".repeat(30_000),
        format!(
            "apiVersion: v1\nkind: List\nitems: [{}]\n",
            "1,".repeat(30_000)
        ),
    ] {
        let problems = render(&[("apps/shop/a.yaml", &text)]).problems;
        assert_eq!(refused_files(&problems), ["apps/shop/a.yaml"]);
        assert!(problems.len() < 11_000, "{}", problems.len());
    }
}

#[test]
fn a_large_policy_is_not_copied_into_applications_without_end() {
    let head = "---\napiVersion: regraft.dev/v1alpha1\nkind:";
    let bot = "x".repeat(1_000_000);
    let mut text = format!(
        "{head} Cluster\nmetadata: {{name: east}}\n{head} Policy\nmetadata: {{name: default}}\nspec: {{bots: [{bot}]}}\n"
    );
    text.extend((0..200).map(|number| {
        format!("{head} Application\nmetadata: {{name: a{number}}}\nspec: {{path: a, clusters: [east]}}\n")
    }));
    let (fleet, problems) = configuration(&"fleet".into(), &tree(&[(".regraft/a.yaml", &text)]));
    let reasons = Vec::from_iter(problems.iter().map(|problem| problem.reason.as_str()));
    assert_eq!(reasons, ["ConfigurationTooLarge"]);
    assert!(fleet.applications.len() < 100);
}
