//! `regraft up` on a repository without `.regraft/`: from the choice of folders to a proposed revert, and on to `regraft init`.

use crate::up::{ASK_INTERVAL, Home, OwnPorts};
use crate::{REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::fleet::list;
use regraft_testbed::{Author, BareRepository, ControlPlane, TestDir, WorkClone, wait};
use serde_json::Value;

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: 'registry.example.com/web:1.0.0'}]
";
const MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: blog}\ndata: {step: one}\n";
const FILES: [(&str, &str); 8] = [
    ("apps/shop/web.yaml", WEB),
    ("apps/blog/base/map.yaml", MAP),
    (
        "apps/blog/base/kustomization.yaml",
        "resources: [map.yaml]\n",
    ),
    (
        "apps/blog/prod/kustomization.yaml",
        "namespace: blog\nresources: [../base]\n",
    ),
    (
        "charts/wiki/Chart.yaml",
        "apiVersion: v2\nname: wiki\nversion: 1.0.0\n",
    ),
    ("charts/wiki/templates/map.yaml", MAP),
    (
        "canary/rollout.yaml",
        "apiVersion: argoproj.io/v1alpha1\nkind: Rollout\nmetadata: {name: web}\n",
    ),
    ("compose.yaml", "services: {}\n"),
];
const QUICK: &str = "---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: default}
spec: {confirmFor: 3s, verifyFor: 3s}
";
const CHOSEN: [&str; 5] = [
    "origin.git",
    "--path",
    "./apps/shop/",
    "--path",
    "apps/blog/prod",
];

#[test]
fn a_repository_without_configuration_is_deployed_healed_and_moved_into_git() {
    let home = Home(TestDir::new("unconfigured").unwrap());
    let plane = ControlPlane::shared(home.path(), "kind").unwrap();
    std::fs::copy(
        plane.regraft_kubeconfig(),
        home.0.folder(".kube").unwrap().join("config"),
    )
    .unwrap();
    let origin = BareRepository::create(&home.path().join("origin.git")).unwrap();
    origin
        .seed(
            folder_with("unconfigured-files", &FILES).path(),
            &home.path().join("seed"),
        )
        .unwrap();
    let person = origin
        .clone_to(&home.path().join("work"), &Author::named("alice"))
        .unwrap();

    the_user_sees_each_folder_before_anything_changes(&home, &plane);

    let ports = OwnPorts::reserve();
    let first_run = [&CHOSEN[..], &ports.flags(), &["--yes"]].concat();
    let mut member = home.up(home.path(), &first_run);
    home.wait_synced(&mut member, &person.head().unwrap());
    wait_for_all(&home, |row| {
        row["sync"] == "Synced" && row["mode"] == "observe"
    });
    let doctor = printed(&home, &["doctor"]);
    assert!(doctor.contains("no push"), "{doctor}");
    assert_eq!(origin.branches().unwrap(), ["main"]);
    assert!(member.stop().unwrap().success());

    let kept = home.path().join(".local/state/regraft/.regraft/fleet.yaml");
    std::fs::write(&kept, std::fs::read_to_string(&kept).unwrap() + QUICK).unwrap();
    home.refused(
        &["--path", "apps/shop", "-n", "moved"],
        2,
        "OtherConfiguration",
    );
    let another = ["--path", "apps/blog/base", "-n", "notes"];
    let plan = home.refused(&another, 5, "NotConfirmed");
    assert!(
        plan.contains("creates Namespace notes and ConfigMap blog"),
        "{plan}"
    );
    home.refused(&["--mode", "auto"], 5, "NotConfirmed");
    let mut member = home.up(
        home.path(),
        &[&another[..], &["--mode", "propose", "--yes"]].concat(),
    );
    a_bad_commit_gets_its_revert_on_a_branch(&home, &origin, &person);
    plane
        .kubectl(["get", "configmap", "blog", "-n", "notes"])
        .unwrap();
    init_moves_the_applications_into_git(&home, &plane, &person);
    doctor_finds_a_missing_namespace(&home, &person);
    assert!(member.stop().unwrap().success());

    let log = std::fs::read_to_string(home.path().join("up.log")).unwrap();
    for noise in ["export ", "regraft::serve", "=\"\"", "openraft"] {
        assert!(!log.contains(noise), "{noise}: {log}");
    }
}

fn the_user_sees_each_folder_before_anything_changes(home: &Home, plane: &ControlPlane) {
    let listed = home.refused(&["origin.git", "--yes"], 2, "NoFolder");
    assert!(listed.contains("Skipping apps/blog/base, "), "{listed}");
    let table = listed
        .lines()
        .filter(|line| line.starts_with("  ") && !line.contains("next:"));
    insta::assert_snapshot!(Vec::from_iter(table).join("\n"), @"
    #   FOLDER           TYPE        NAMESPACE   EFFECT
    1   apps/blog/prod   kustomize   blog        creates 2 objects
    2   apps/shop        YAML        shop        creates 2 objects
    3   canary           YAML        default     the cluster lacks the kind Rollout.argoproj.io
    4   charts/wiki      Helm        default     creates 1 object
    ");
    let plan = home.refused(&CHOSEN, 5, "NotConfirmed");
    assert!(
        plan.contains("creates Namespace shop and Deployment web"),
        "{plan}"
    );
    assert!(plane.kubectl(["get", "namespace", "shop"]).is_err());

    let create = [
        "create",
        "configmap",
        "blog",
        "-n",
        "default",
        "--from-literal=step=two",
    ];
    plane.kubectl(create).unwrap();
    let plan = home.refused(&["origin.git", "--path", "charts/wiki"], 5, "NotConfirmed");
    assert!(
        plan.contains("refuses ConfigMap blog") && plan.contains("add --force-conflicts"),
        "{plan}"
    );
    let forced = ["origin.git", "--path", "charts/wiki", "--force-conflicts"];
    let plan = home.refused(&forced, 5, "NotConfirmed");
    assert!(
        plan.contains("changes ConfigMap blog (") && !plan.contains("refuses"),
        "{plan}"
    );
    let both = [
        "origin.git",
        "--path",
        "charts/wiki",
        "--path",
        "apps/blog/base",
        "--yes",
    ];
    home.refused(&both, 2, "SharedObject");
    assert!(!home.path().join(".local").exists());
}

fn a_bad_commit_gets_its_revert_on_a_branch(
    home: &Home,
    origin: &BareRepository,
    person: &WorkClone,
) {
    let good = person.head().unwrap();
    wait_for_all(home, |row| {
        row["mode"] == "propose" && row["verified"] == good
    });
    person
        .replace("apps/shop/web.yaml", "web:1.0.0", "web:crash-2.0.0")
        .unwrap();
    let bad = person.publish("Release web 2.0.0").unwrap();
    let branch = wait::until_every(ASK_INTERVAL, "a revert is proposed", REPAIR_BOUND, || {
        let mut branches = origin.branches().unwrap().into_iter();
        let proposal = branches.find(|name| name.starts_with("regraft/"));
        proposal.ok_or_else(|| printed(home, &["get", "incidents"]))
    })
    .unwrap();
    // The member's own Applications are not part of the commit.
    let changed = origin.git(["diff", "--name-only", &bad, &branch]).unwrap();
    assert_eq!(changed.trim(), "apps/shop/web.yaml");
    assert_eq!(
        origin
            .file_at(&branch, "apps/shop/web.yaml")
            .unwrap()
            .trim(),
        WEB.trim()
    );
    person
        .git(["pull", "--ff-only", "origin", &branch])
        .unwrap();
    person.push().unwrap();
    let merged = person.head().unwrap();
    wait_for_all(home, |row| {
        row["name"] != "shop" || row["verified"] == merged
    });
}

fn init_moves_the_applications_into_git(home: &Home, plane: &ControlPlane, person: &WorkClone) {
    let versions = || {
        let path = "jsonpath={.items[*].metadata.uid} {.items[*].metadata.generation}";
        plane
            .kubectl(["get", "deployments,replicasets", "-n", "shop", "-o", path])
            .unwrap()
    };
    let before = versions();
    let written = printed(home, &["init", "work"]);
    assert!(written.contains("restarts no pod"), "{written}");
    let kept = home.path().join(".local/state/regraft/.regraft/fleet.yaml");
    assert_eq!(
        person.read(".regraft/fleet.yaml").unwrap(),
        std::fs::read_to_string(kept).unwrap()
    );
    person.publish("Keep the Applications in Git").unwrap();
    // Only the committed file has this mode.
    person
        .replace(".regraft/fleet.yaml", "mode: propose", "mode: observe")
        .unwrap();
    let head = person.publish("Only observe").unwrap();
    wait_for_all(home, |row| row["head"] == head && row["sync"] == "Synced");
    wait::until_every(ASK_INTERVAL, "Git decides the mode", SETTLE_BOUND, || {
        let rows = printed(home, &["get", "applications"]);
        rows.contains("observe").then_some(()).ok_or(rows)
    })
    .unwrap();
    assert_eq!(versions(), before);
    let again = printed(home, &["init", "work"]);
    assert!(again.contains("AlreadyConfigured"), "{again}");
}

fn doctor_finds_a_missing_namespace(home: &Home, person: &WorkClone) {
    let fleet = person.read(".regraft/fleet.yaml").unwrap();
    let wiki = "apiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata: {name: wiki}\n";
    let cluster = fleet
        .lines()
        .find(|line| line.starts_with("  clusters:"))
        .unwrap();
    let wiki = format!("{wiki}spec:\n  path: charts/wiki\n  namespace: wiki\n{cluster}\n");
    person.write(".regraft/wiki.yaml", &wiki).unwrap();
    person.publish("Add the wiki").unwrap();
    wait::until_every(ASK_INTERVAL, "doctor fails", SETTLE_BOUND, || {
        let output = home.run(&["doctor", "--read-only"]);
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let has_failed =
            !output.status.success() && text.contains("the namespace `wiki` does not exist");
        has_failed.then_some(()).ok_or(text)
    })
    .unwrap();
    person
        .write(
            ".regraft/wiki.yaml",
            &format!("{wiki}  createNamespace: true\n"),
        )
        .unwrap();
    let head = person.publish("Create the wiki's namespace").unwrap();
    wait_for_all(home, |row| row["head"] == head && row["sync"] == "Synced");
}

fn printed(home: &Home, words: &[&str]) -> String {
    let output = home.run(words);
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[track_caller]
fn wait_for_all(home: &Home, holds: impl Fn(&Value) -> bool) {
    wait::until_every(
        ASK_INTERVAL,
        "all applications are as expected",
        SETTLE_BOUND,
        || {
            let text = printed(home, &["get", "applications", "-o", "json"]);
            let rows: Value = serde_json::from_str(&text).map_err(|_| text.clone())?;
            (list(&rows).count() >= 2 && list(&rows).all(&holds))
                .then_some(())
                .ok_or(text)
        },
    )
    .unwrap();
}
