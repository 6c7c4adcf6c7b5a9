//! The real program refuses aliased and oversized input within 512 MiB, and names the file.

use crate::support::Answer;
use regraft_testbed::{Binary, Stopwatch};
use std::path::Path;
use std::process::Command;

/// The limit holds for the helper of builds too.
const CAPPED: &str = "ulimit -d 524288 && exec \"$0\" \"$@\"";
const CHART: &str = "{apiVersion: v2, name: shop, version: 1.0.0}";

fn object(name: &str, fields: &str) -> String {
    format!("apiVersion: example.com/v1\nkind: Thing\nmetadata: {{name: {name}}}\n{fields}\n")
}

/// 13 KB that expand to a million copies of a text of 12 KB.
fn nested_aliases() -> String {
    let mut text = format!("a0: &a0 {}\n", "x".repeat(12_000));
    text.extend((1..=6).map(|level| {
        let aliases = format!("*a{}, ", level - 1).repeat(10);
        format!("a{level}: &a{level} [{aliases}]\n")
    }));
    text
}

/// A hundred files that each expand to 10 MB, which one file may.
fn many_files() -> Vec<(String, String)> {
    let fields = format!(
        "spec: [&a {}, {}]",
        "x".repeat(10_000),
        "*a, ".repeat(1_000)
    );
    let file = |number| {
        (
            format!("m{number:02}.yaml"),
            object(&format!("m{number}"), &fields),
        )
    };
    (0..100).map(file).collect()
}

fn folder_of(files: &[(impl AsRef<Path>, impl AsRef<[u8]>)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    folder
}

#[track_caller]
#[expect(clippy::print_stdout, reason = "times are shown, never asserted")]
fn check_refusal(folder: &Path, arguments: &[&str], file: &str, reason: &str) {
    let watch = Stopwatch::start();
    let output = Command::new("sh")
        .args(["-c", CAPPED, env!("CARGO_BIN_EXE_regraft")])
        .args(arguments)
        .current_dir(folder)
        .env_remove("REGRAFT_CONFIG")
        .env_remove("REGRAFT_ADDRESS")
        .env("XDG_STATE_HOME", "/nonexistent")
        .env("XDG_CACHE_HOME", folder.join(".cache"))
        .env("REGRAFT_BUILDER", Binary::Builder.path().unwrap())
        .output();
    let Answer { code, out, err } = output.unwrap().into();
    println!(
        "{:.2?}: regraft {} refused {file}",
        watch.elapsed(),
        arguments.join(" ")
    );
    let mut lines = err.lines().chain(out.lines());
    let is_named = lines.any(|line| line.contains(file) && line.contains(reason));
    assert!(
        code == 2 && is_named,
        "{arguments:?} exited with {code}: {err:.2000}{out:.2000}"
    );
}

#[track_caller]
fn check_both(files: &[(impl AsRef<Path>, impl AsRef<[u8]>)], file: &str, reason: &str) {
    let folder = folder_of(files);
    for command in ["validate", "render"] {
        check_refusal(folder.path(), &[command, "."], file, reason);
    }
}

#[test]
fn aliased_manifests_are_refused_under_a_cap() {
    check_both(
        &[("a.yaml", object("a", &nested_aliases()))],
        "a.yaml",
        "TooManyValues",
    );
    check_both(&many_files(), "m01.yaml", "TooManyValues");
}

#[test]
fn oversized_manifests_are_refused_under_a_cap() {
    let long = object("a", &format!("spec: {}", "x".repeat(50 << 20)));
    check_both(&[("a.yaml", long)], "a.yaml", "FileTooLarge");
    let dense = object("a", &format!("spec: [{}]", "{a},".repeat(1_000_000)));
    check_both(&[("a.yaml", dense)], "a.yaml", "TooManyValues");
}

#[test]
fn aliased_input_of_kustomize_and_helm_is_refused_under_a_cap() {
    let (values, manifest) = (nested_aliases(), object("a", &nested_aliases()));
    let kustomize = [
        ("kustomization.yaml", "resources: [a.yaml]"),
        ("a.yaml", manifest.as_str()),
    ];
    check_both(&kustomize, "a.yaml", "TooManyValues");
    let chart = [("Chart.yaml", CHART), ("values.yaml", values.as_str())];
    check_both(&chart, "values.yaml", "TooManyValues");

    let mut files = many_files();
    let names = Vec::from_iter(files.iter().map(|(name, _)| name.clone()));
    files.push((
        "kustomization.yaml".to_owned(),
        format!("resources: [{}]", names.join(", ")),
    ));
    check_both(&files, "m01.yaml", "TooManyValues");
}

#[test]
fn a_chart_that_outgrows_the_cap_is_stopped_at_its_template() {
    let template = "{{ range until 2000000 }}{{ repeat 1000 \"x\" }}{{ end }}";
    let folder = folder_of(&[
        ("shop/Chart.yaml", CHART),
        ("shop/templates/a.yaml", template),
    ]);
    check_refusal(
        folder.path(),
        &["render", "shop"],
        "templates/a.yaml",
        "memory",
    );
}

#[test]
fn aliased_configuration_is_refused_under_a_cap() {
    let folder = folder_of(&[
        (".regraft/a.yaml", nested_aliases()),
        ("regraft.yaml", nested_aliases()),
    ]);
    check_refusal(folder.path(), &["validate"], ".regraft/a.yaml", "aliases");
    check_refusal(
        folder.path(),
        &["serve", "--config", "regraft.yaml"],
        "regraft.yaml",
        "aliases",
    );
}
