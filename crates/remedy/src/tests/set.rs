//! One value of one object changes, and not another byte.

use super::scenario::{WEB, application, web};
use crate::{Obstacle, Refusal, blob_id, restored, set};
use regraft_model::source::{Beyond, FileMode};
use regraft_model::{Edit, FieldPath, ObjectKey, SourceFile, SourceTree};
use serde_json::{Value, json};

const REPLICAS: &str = ".spec.replicas";

/// What the Deployment of most files begins with.
const HEAD: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n";

pub(super) fn tree(path: &str, bytes: &[u8]) -> SourceTree {
    let mut tree = SourceTree::default();
    let file = SourceFile {
        blob: blob_id(bytes),
        mode: FileMode::Regular,
        bytes: bytes.to_vec(),
    };
    tree.files.insert(path.to_owned(), file);
    tree
}

fn ask(tree: &SourceTree, object: &ObjectKey, field: &str, value: &Value) -> Result<Edit, Refusal> {
    let application = application("storefront", "apps/storefront");
    let field = FieldPath::parse(field).expect("a path");
    set(&application, tree, object, &field, value)
}

#[track_caller]
fn check_in(path: &str, before: &str, field: &str, value: Value, after: &str) {
    let tip = tree(path, before.as_bytes());
    let edit = ask(&tip, &web(), field, &value).unwrap_or_else(|why| panic!("{why}\n{before}"));
    let files = restored(&tip, &SourceTree::default(), std::slice::from_ref(&edit));
    let made = String::from_utf8_lossy(&files.files[path].bytes).into_owned();
    assert_eq!(made, after, "\n{made}");
    assert_eq!(edit.after, Some(blob_id(after.as_bytes())));
}

#[track_caller]
fn check(before: &str, field: &str, value: Value, after: &str) {
    check_in(WEB, before, field, value, after);
}

/// The text between the head of the Deployment and its end, before and after it got three replicas.
#[track_caller]
fn scale(before: &str, after: &str) {
    let whole = |rest: &str| format!("{HEAD}{rest}");
    check(&whole(before), REPLICAS, json!(3), &whole(after));
}

#[track_caller]
fn refused(before: &str, field: &str, value: Value, obstacle: Obstacle, message: &str) {
    let why = ask(&tree(WEB, before.as_bytes()), &web(), field, &value).expect_err("a refusal");
    assert_eq!(
        (why.obstacle, why.to_string().as_str()),
        (obstacle, message)
    );
}

#[test]
fn a_number_changes_and_its_line_stays_as_it_was() {
    scale("spec:\n  replicas: 2\n", "spec:\n  replicas: 3\n");
    scale(
        "spec:\n  replicas: 2 # two at night\n",
        "spec:\n  replicas: 3 # two at night\n",
    );
    scale(
        "spec:\n  replicas:   2   #\tTODO\t\n",
        "spec:\n  replicas:   3   #\tTODO\t\n",
    );
    scale(
        "spec:\n    replicas: 10\n    paused: no\n",
        "spec:\n    replicas: 3\n    paused: no\n",
    );
    scale("spec:\n  \"replicas\" : 2\n", "spec:\n  \"replicas\" : 3\n");
    scale("spec:\n  replicas: 2", "spec:\n  replicas: 3");
    scale(
        "spec: {replicas: 2, paused: true}\n",
        "spec: {replicas: 3, paused: true}\n",
    );
    scale("spec: { replicas: 2 }\n", "spec: { replicas: 3 }\n");
    scale(
        "spec:\n  replicas: !!int 2\n",
        "spec:\n  replicas: !!int 3\n",
    );
    scale(
        "spec:\n  replicas: 0x2\n...\n",
        "spec:\n  replicas: 3\n...\n",
    );
}

#[test]
fn a_field_without_a_value_gets_one_behind_its_colon() {
    scale(
        "spec:\n  replicas:\n  paused: true\n",
        "spec:\n  replicas: 3\n  paused: true\n",
    );
    scale(
        "spec:\n  replicas: # none yet\n",
        "spec:\n  replicas: 3 # none yet\n",
    );
    scale("spec:\n  replicas: ~\n", "spec:\n  replicas: 3\n");
}

#[test]
fn line_ends_and_a_byte_order_mark_stay() {
    let texts = |replicas: &str| {
        let text = format!("{HEAD}spec:\n  replicas: {replicas}\n  paused: true\n");
        let windows = text.replace('\n', "\r\n");
        let marked = format!("\u{feff}{windows}");
        let ended = windows.trim_end().to_owned();
        [text, windows, marked, ended]
    };
    for (before, after) in texts("2").iter().zip(&texts("3")) {
        check(before, REPLICAS, json!(3), after);
    }
    let without = format!("\u{feff}{HEAD}spec:\n  paused: true").replace('\n', "\r\n");
    let with = without.replace("  paused", "  replicas: 3\r\n  paused");
    check(&without, REPLICAS, json!(3), &with);
}

#[test]
fn the_right_object_of_many_changes() {
    let object = |kind: &str, name: &str, replicas: u8| {
        format!(
            "apiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec:\n  replicas: {replicas}\n"
        )
    };
    let file = |replicas: u8| {
        let notes = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata:\n  a: |\n    replicas: 2\n\n    ☂ grün\n";
        [
            &object("StatefulSet", "web", 2),
            notes,
            &object("Deployment", "web", replicas),
            &object("Deployment", "web2", 2),
        ]
        .map(str::to_owned)
        .join("--- # next\n")
    };
    check(&file(2), REPLICAS, json!(3), &file(3));
    let list = |replicas: u8| {
        let items = [
            object("Deployment", "api", 2),
            object("Deployment", "web", replicas),
        ];
        let items = items.map(|it| format!("- {}\n", it.trim_end().replace('\n', "\n  ")));
        format!("apiVersion: v1\nkind: List\nitems:\n{}", items.concat())
    };
    check(&list(2), REPLICAS, json!(3), &list(3));
    let without =
        |text: String| text.replace("  spec:\n    replicas: 2\n", "  spec:\n    paused: true\n");
    let with = without(list(2)).replacen("web}\n  spec:\n", "web}\n  spec:\n    replicas: 3\n", 1);
    check(&without(list(2)), REPLICAS, json!(3), &with);
}

#[test]
fn what_stands_before_and_after_does_not_matter() {
    let long = "    # nothing\n".repeat(20_000);
    let file = |replicas: u8| {
        format!(
            "# The shop's front.\n\n{HEAD}  annotations:\n    note: |+\n      spec:\n        replicas: 2\n\n\n    more: >-\n      \
             replicas:\n      2\nspec:\n{long}  replicas: {replicas}\n  template:\n    spec:\n      containers:\n      - name: web\n        \
             args: ['--replicas=2',\n          'replicas: 2']\n"
        )
    };
    check(&file(2), REPLICAS, json!(3), &file(3));
}

#[test]
fn text_keeps_its_quotes_as_far_as_they_can_hold_it() {
    let file = |memory: &str| {
        format!(
            "{HEAD}spec:\n  template:\n    spec:\n      containers:\n      - name: side\n        resources: {{limits: {{memory: 1Mi}}}}\n      \
             - name: web\n        resources:\n          limits:\n            cpu: 1\n            memory: {memory}\n"
        )
    };
    let field = ".spec.template.spec.containers[name=web].resources.limits.memory";
    for (before, value, after) in [
        ("512Mi", "1Gi", "1Gi"),
        ("\"512Mi\" # half", "1Gi", "\"1Gi\" # half"),
        ("'512Mi'", "1Gi", "'1Gi'"),
        ("512Mi", "1073741824", "\"1073741824\""),
    ] {
        check(&file(before), field, json!(value), &file(after));
    }
}

#[test]
fn a_missing_field_gets_a_line_below_its_parent() {
    scale(
        "spec: # the front\n  # How it finds its pods.\n  selector: {}\n",
        "spec: # the front\n  replicas: 3\n  # How it finds its pods.\n  selector: {}\n",
    );
    scale(
        "spec:\n    paused: true\n",
        "spec:\n    replicas: 3\n    paused: true\n",
    );
    scale(
        "spec:\n  \"paused\": true\n",
        "spec:\n  \"replicas\": 3\n  \"paused\": true\n",
    );
    scale(
        "spec: {paused: true}\n",
        "spec: {replicas: 3, paused: true}\n",
    );
    scale("spec: {}\n", "spec: {replicas: 3}\n");
    scale("spec:\n", "spec:\n  replicas: 3\n");
    scale("spec:", "spec:\n  replicas: 3");
    scale("spec: ~\n", "spec: {replicas: 3}\n");
    scale(
        "spec: {\n  # all\n  paused: true }\n",
        "spec: {\n  # all\n  replicas: 3,\n  paused: true }\n",
    );
}

#[test]
fn missing_parents_come_with_a_field() {
    let field = ".spec.template.metadata.annotations[\"kubectl.kubernetes.io/restartedAt\"]";
    let at = || json!("2026-01-31T12:00:00Z");
    let line = "kubectl.kubernetes.io/restartedAt: \"2026-01-31T12:00:00Z\"";
    let file = |metadata: &str| format!("{HEAD}spec:\n  template:\n{metadata}    spec: {{}}\n");
    let labels = "      labels:\n        app: web\n";
    for (before, after) in [
        (
            String::new(),
            format!("    metadata:\n      annotations:\n        {line}\n"),
        ),
        (
            format!("    metadata:\n{labels}"),
            format!("    metadata:\n      annotations:\n        {line}\n{labels}"),
        ),
        (
            format!("    metadata:\n      name: web\n{labels}"),
            format!("    metadata:\n      name: web\n      annotations:\n        {line}\n{labels}"),
        ),
        (
            format!("    metadata:\n      annotations:\n        a: b\n{labels}"),
            format!("    metadata:\n      annotations:\n        {line}\n        a: b\n{labels}"),
        ),
        (
            "    metadata: {labels: {app: web}}\n".to_owned(),
            format!("    metadata: {{annotations: {{{line}}}, labels: {{app: web}}}}\n"),
        ),
    ] {
        check(&file(&before), field, at(), &file(&after));
    }
    let file = |resources: &str| {
        format!(
            "{HEAD}spec:\n  template:\n    spec:\n      containers:\n      - name: web\n        image: web:1\n{resources}        ports: []\n"
        )
    };
    let field = ".spec.template.spec.containers[0].resources.limits.memory";
    let lines = "        resources:\n          limits:\n            memory: 1Gi\n";
    check(&file(""), field, json!("1Gi"), &file(lines));
}

#[test]
fn an_element_of_a_list_keeps_its_first_line_if_it_can() {
    let file = |container: &str| {
        format!("{HEAD}spec:\n  template:\n    spec:\n      containers:\n{container}")
    };
    let container = |policy: &str| {
        file(&format!(
            "      - name: web\n        image: web:1 # stable\n{policy}        envFrom:\n        - configMapRef:\n            name: a\n"
        ))
    };
    let policy = "        imagePullPolicy: Always\n";
    let field = ".spec.template.spec.containers[name=web].imagePullPolicy";
    check(&container(""), field, json!("Always"), &container(policy));
    let prefixed = container("").replace("- configMapRef", "- prefix: A_\n          configMapRef");
    let field = ".spec.template.spec.containers[0].envFrom[0].prefix";
    check(&container(""), field, json!("A_"), &prefixed);
}

#[test]
fn json_stays_json() {
    let head = r#""apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}"#;
    for (before, after) in [
        (r#""spec": {"replicas": 2}"#, r#""spec": {"replicas": 3}"#),
        (r#""spec": {}"#, r#""spec": {"replicas": 3}"#),
        (
            r#""spec":{"paused":true}"#,
            r#""spec":{"replicas":3,"paused":true}"#,
        ),
        (
            "\"spec\": {\r\n\t\t\"paused\": true\r\n\t}",
            "\"spec\": {\r\n\t\t\"replicas\": 3,\r\n\t\t\"paused\": true\r\n\t}",
        ),
    ] {
        let file = |rest: &str| format!("{{{head},\n\t{rest}}}");
        let (before, after) = (file(before), file(after));
        let read = |text: &str| serde_json::from_str::<Value>(text).is_ok();
        assert!(read(&before) && read(&after));
        check_in(
            "apps/storefront/web.json",
            &before,
            REPLICAS,
            json!(3),
            &after,
        );
    }
}

#[test]
fn what_others_repeat_is_left_to_a_person() {
    let rest = "spec: &all\n  replicas: 2\n";
    refused(
        &format!("{HEAD}{rest}"),
        REPLICAS,
        json!(3),
        Obstacle::Shared,
        "apps/storefront/web.yaml:6:3: `.spec.replicas` of Deployment.apps shop/web is part of a YAML anchor (`&`), \
         so an edit could change other fields too; set it to 3 by hand",
    );
    let rest = "x-count: &count 2\nspec:\n  replicas: *count\n";
    refused(
        &format!("{HEAD}{rest}"),
        REPLICAS,
        json!(3),
        Obstacle::Shared,
        "apps/storefront/web.yaml:7:13: `.spec.replicas` of Deployment.apps shop/web comes from a YAML alias (`*`), \
         so an edit could change other fields too; set it to 3 by hand",
    );
    let rest = "x-spec: &spec {replicas: 2}\nspec:\n  <<: *spec\n  paused: true\n";
    refused(
        &format!("{HEAD}{rest}"),
        REPLICAS,
        json!(3),
        Obstacle::Shared,
        "apps/storefront/web.yaml:7:3: `.spec.replicas` of Deployment.apps shop/web comes from a YAML merge key (`<<`), \
         so an edit could change other fields too; set it to 3 by hand",
    );
    // What the map says itself is its own.
    let own = |replicas: u8| {
        format!("x-spec: &spec {{paused: true}}\nspec:\n  <<: *spec\n  replicas: {replicas}\n")
    };
    scale(&own(2), &own(3));
}

#[test]
fn what_a_program_writes_is_left_to_a_person() {
    refused(
        &format!("# Source: shop/templates/web.yaml\n{HEAD}spec:\n  replicas: 2\n"),
        REPLICAS,
        json!(3),
        Obstacle::Generated,
        "apps/storefront/web.yaml:1:1: regraft does not edit generated files, and this one has the comment \
         `Source: shop/templates/web.yaml`; set `.spec.replicas` \
         of Deployment.apps shop/web to 3 in the source that this file is generated from",
    );
}

#[test]
fn a_file_that_only_a_link_leads_to_is_left_to_a_person() {
    let text = format!("{HEAD}spec:\n  replicas: 2\n");
    let mut tip = tree(WEB, b"../../common/web.yaml");
    tip.files.get_mut(WEB).expect("just made").mode = FileMode::Link;
    tip.beyond = Beyond {
        files: tree("common/web.yaml", text.as_bytes()).files,
        ..Beyond::default()
    };
    let why = ask(&tip, &web(), REPLICAS, &json!(3)).expect_err("a refusal");
    assert_eq!(why.obstacle, Obstacle::Linked);
    let expected = "common/web.yaml:1:1: `.spec.replicas` of Deployment.apps shop/web is in a symlinked file \
                    outside `apps/storefront`, which other applications may use; set it to 3 by hand";
    assert_eq!(why.to_string(), expected);
}

#[test]
fn what_cannot_be_set_says_why() {
    let file = format!(
        "{HEAD}spec:\n  replicas: 2\n  notes: |\n    two\n  ports: [{{port: 80}}, {{port: 81}}]\n"
    );
    let here = "apps/storefront/web.yaml:1:1";
    let check = |field: &str, value: Value, obstacle, what: &str| {
        let message = format!("{here}: `{field}` of Deployment.apps shop/web {what}");
        refused(&file, field, value, obstacle, &message);
    };
    check(
        REPLICAS,
        json!(2),
        Obstacle::Unchanged,
        "is 2 already; no edit is needed",
    );
    for field in [
        ".spec",
        ".spec.ports[*].port",
        ".spec.ports[port=82].port",
        ".spec.replicas.a",
    ] {
        let what = "is not a single value, or cannot be located in the object; set it to 3 by hand";
        check(field, json!(3), Obstacle::NotOneValue, what);
    }
    let what = "can only be set to a string, a number or a boolean; set it to [3] by hand";
    check(REPLICAS, json!([3]), Obstacle::NotOneValue, what);
    let what = "is written in a style that regraft cannot edit in place; set it to \"a\" by hand";
    check(".spec.notes", json!("a"), Obstacle::NotSpliced, what);
    let what =
        "cannot be edited without also changing other fields or objects; set it to \"api\" by hand";
    check(".metadata.name", json!("api"), Obstacle::NotSpliced, what);
    let long = "x".repeat(5000);
    let what = format!(
        "cannot be edited, because the edit would add more than 4096 bytes; set it to \"{long}\" by hand"
    );
    check(".spec.note", json!(long), Obstacle::NotSpliced, &what);
}

#[test]
fn an_object_that_no_file_has_and_a_file_in_utf_16_are_named() {
    let text = format!("{HEAD}spec:\n  replicas: 2\n");
    let other = ObjectKey {
        name: "api".to_owned(),
        ..web()
    };
    let why = ask(&tree(WEB, text.as_bytes()), &other, REPLICAS, &json!(3)).expect_err("a refusal");
    assert_eq!(why.obstacle, Obstacle::NotInFiles);
    let units = std::iter::once(0xfeff).chain(text.encode_utf16());
    let bytes: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    let why = ask(&tree(WEB, &bytes), &web(), REPLICAS, &json!(3)).expect_err("a refusal");
    let said = why.to_string();
    let expected = "is in a file that is not UTF-8; save the file as UTF-8";
    assert!(said.ends_with(expected), "{said}");
}
