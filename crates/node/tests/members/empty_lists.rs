//! `validate` and `doctor` point out lists whose entries are all commented out, and keep their exit codes.

use crate::support::{READY_BOUND, Single, regraft};
use regraft_testbed::{GitServer, HttpOptions, wait};
use serde_json::json;

const BOUNDARY: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Boundary
metadata: {name: careful}
spec:
  namespaces:
  # - shop
---
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
";
const TEAMS: &str =
    "teams:\n- name: shop\n  role: operator\n  groups: [shop]\n  applications:\n  # - shop\n";
const WARNINGS: [&str; 2] = [
    "`spec.namespaces` has no entries, so it matches everything",
    "`teams[].applications` has no entries, so it grants nothing",
];

#[test]
fn validate_and_doctor_warn_of_empty_lists_in_git_and_in_the_members_file() {
    let folder = tempfile::tempdir().unwrap();
    let git = GitServer::http(folder.path(), HttpOptions::default()).unwrap();
    let files = folder.path().join("files");
    std::fs::create_dir_all(files.join(".regraft")).unwrap();
    std::fs::write(files.join(".regraft/fleet.yaml"), BOUNDARY).unwrap();
    git.seed(&files).unwrap();
    let repository = json!({"name": "fleet", "url": git.url(), "branch": "main"});
    let mut single = Single::start_with(&format!("repositories: [{repository}]\n{TEAMS}"));
    single.wait_ready();

    let config = single.config();
    let validated = regraft(&[
        "validate",
        files.to_str().unwrap(),
        "--config",
        config.to_str().unwrap(),
    ]);
    assert_eq!(validated.code, 0, "{}{}", validated.out, validated.err);
    assert!(
        validated
            .out
            .contains(".regraft/fleet.yaml:5:3: warning: EmptyList"),
        "{}",
        validated.out
    );
    assert!(
        WARNINGS
            .iter()
            .all(|warning| validated.out.contains(warning)),
        "{}",
        validated.out
    );

    let reported = wait::until("doctor shows both warnings", READY_BOUND, || {
        let out = single.regraft(&["doctor", "--read-only", "-o", "json"]).out;
        let checks: Vec<regraft_api::Check> =
            serde_json::from_str(&out).map_err(|_| out.clone())?;
        let is_shown = |warning: &&str| {
            let mut warnings = checks
                .iter()
                .filter(|check| check.result == regraft_api::CheckResult::Warning);
            warnings.any(|check| check.message == *warning && !check.next.is_empty())
        };
        WARNINGS.iter().all(is_shown).then_some(()).ok_or(out)
    });
    reported.unwrap();
}
