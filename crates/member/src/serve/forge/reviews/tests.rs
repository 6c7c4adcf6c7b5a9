//! Branches of a real repository, built by the real helper.

use super::files::{Examined, Scope, examine};
use regraft_manifests::Builds;
use regraft_repo::{Config, Repository};
use regraft_testbed::{Author, BareRepository, TestDir};

const MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {a: b}\n";
const JOB: &str = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a}\nspec: {template: {spec: {restartPolicy: Never, \
                   containers: [{name: a, image: a, envFrom: [{configMapRef: {name: a}}]}]}}}\n";
const LOCK: &str = ".regraft/locks/shop.lock";
const DROPPED_LOCK: &str = ".regraft/locks/cart.lock";

/// What a branch with these files gives: its findings, what is not checked, and the objects of its dry run.
fn check(files: &[(&str, &str)]) -> Vec<String> {
    let found = examined(files);
    let findings = found.review.findings.iter();
    let findings = findings.map(|it| format!("{} {}", it.problem.location, it.problem.reason));
    let sent = found.changes.iter().flat_map(|it| &it.changed);
    let sent = sent.map(|it| it.object.key().to_string());
    findings
        .chain(found.review.unchecked.clone())
        .chain(sent)
        .collect()
}

fn examined(files: &[(&str, &str)]) -> Examined {
    let dir = TestDir::new("reviews").unwrap();
    let remote = BareRepository::create(&dir.path().join("fleet.git")).unwrap();
    let clone = remote
        .clone_to(&dir.path().join("alice"), &Author::named("alice"))
        .unwrap();
    let publish = |branch: &str, files: &[(&str, &str)]| {
        for (path, text) in files {
            clone.write(path, text).unwrap();
        }
        clone.commit("Change").unwrap();
        clone
            .git([
                "push",
                "--quiet",
                "origin",
                &format!("HEAD:refs/heads/{branch}"),
            ])
            .unwrap();
    };
    let start = "---\napiVersion: regraft.dev/v1alpha1\nkind";
    let application = |name| {
        format!(
            "{start}: Application\nmetadata: {{name: {name}}}\nspec: {{path: {name}, namespace: {name}, clusters: [eu]}}\n"
        )
    };
    let fleet = format!(
        "{start}: Cluster\nmetadata: {{name: eu}}\n{}{}{}",
        application("cart"),
        application("shop"),
        application("blog")
    );
    let tracked = [
        (".regraft/fleet.yaml", fleet.as_str()),
        ("base/kustomization.yaml", "resources: [map.yaml]\n"),
        ("base/map.yaml", MAP),
        (
            "shop/kustomization.yaml",
            "resources: [../base, job.yaml]\n",
        ),
        ("blog/map.yaml", MAP),
        ("blog/old.yaml", "broken: [\n"),
        ("cart/map.yaml", MAP),
        ("shop/job.yaml", JOB),
        (DROPPED_LOCK, "# A pin that the tracked branch drops\n"),
    ];
    publish("main", &tracked);
    publish("theirs", files);
    // The branch is behind, and is not blamed for the difference.
    clone.reset_hard("HEAD~1").unwrap();
    publish(
        "main",
        &[
            ("blog/map.yaml", &MAP.replace("a: b", "a: newer")),
            (DROPPED_LOCK, ""),
        ],
    );
    let config = Config::new("fleet", remote.file_url(), "main", dir.path().join("clone"));
    let (mut repository, builds) = (Repository::open(config).unwrap(), Builds::default());
    let scope = Scope {
        is_configured: true,
        followed: &[],
        tracked_builds: &builds,
    };
    assert!(
        examine(&mut repository, &builds, &scope, "*")
            .unwrap()
            .is_none()
    );
    examine(&mut repository, &builds, &scope, "theirs")
        .unwrap()
        .unwrap()
}

#[test]
fn a_review_keeps_no_more_of_many_applications_than_of_one_large_one() {
    let start = "---\napiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata:";
    let many = String::from_iter((0..10).map(|number| {
        format!("{start} {{name: a{number}}}\nspec: {{path: big, namespace: a{number}, clusters: [eu]}}\n")
    }));
    let big = format!("{MAP}x: [{}]\n", "{a: b},".repeat(20_000));
    let found = examined(&[(".regraft/many.yaml", &many), ("big/map.yaml", &big)]);
    let left_out = found.without_dry_run.len();
    assert!((1..9).contains(&left_out), "{:?}", found.review);
    assert_eq!(found.changes.len() + left_out, 10);
    assert!(found.without_dry_run[0].contains("192 MiB"));
}

#[test]
fn the_effect_begins_with_deletions_and_shows_no_secret() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: c}\nstringData: {a: hunter2}\n";
    let job = JOB.replace(
        "image: a,",
        "image: 'a:2', env: [{name: DB_PASSWORD, value: hunter2}],",
    );
    let mut found = examined(&[("blog/map.yaml", secret), ("shop/job.yaml", &job)]);
    assert_eq!(
        Vec::from_iter(found.versions.iter().map(ToString::to_string)),
        ["a:2"]
    );
    found.review.effects.extend(
        found
            .differences
            .into_iter()
            .map(|difference| difference.with_callers(&Default::default())),
    );
    let comment = found.review.comment();
    let places = [
        "`ConfigMap blog/a` in eu",
        "# Secret blog/c",
        "shop in eu:",
        "a:2",
    ]
    .map(|words| comment.find(words));
    assert!(
        places[0].is_some() && places.is_sorted() && !comment.contains("hunter2"),
        "{comment}"
    );
}

#[test]
fn a_branch_answers_only_for_what_it_changes() {
    assert_eq!(check(&[("blog/README.md", "Hello\n")]), [""; 0]);
    assert_eq!(
        check(&[("base/map.yaml", &MAP.replace("a: b", "a: c"))]),
        ["ConfigMap shop/a"]
    );
    assert_eq!(
        check(&[("base/kustomization.yaml", "resources: [gone.yaml]\n")]),
        ["base/kustomization.yaml:1:13 MissingFile"]
    );
}

#[test]
fn a_branch_answers_for_an_object_that_it_removes_and_a_workload_still_names() {
    assert_eq!(
        check(&[("base/map.yaml", &MAP.replace("name: a", "name: b"))]),
        ["shop/job.yaml:1:1 RemovedButNamed", "ConfigMap shop/b"]
    );
}

#[test]
fn an_unreviewed_branch_gets_no_download_and_sends_no_secret() {
    assert_eq!(regraft_model::sources::lock_file(&"shop".into()), LOCK);
    assert_eq!(
        check(&[
            (LOCK, "# Another pin\n"),
            ("base/map.yaml", &MAP.replace("a: b", "a: c"))
        ]),
        [
            "shop: the pull request changes its lock file, and regraft downloads nothing for a pull request"
        ]
    );
    assert_eq!(
        check(&[("cart/map.yaml", &MAP.replace("a: b", "a: c"))]),
        ["cart: the tracked branch has a different lock file; update this branch"]
    );
    let value = "'ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]'";
    let encrypted = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: b}}\ndata: {{a: {value}}}\nsops: {{mac: {value}}}\n"
    );
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: c}\nstringData: {a: b}\n";
    assert_eq!(
        check(&[("blog/b.yaml", &encrypted), ("blog/c.yaml", secret)]),
        [""; 0]
    );
}
