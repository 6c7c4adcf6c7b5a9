//! CODEOWNERS in each dialect.

use proptest::prelude::*;
use regraft_forge::Kind;
use regraft_forge::owners::{FILE_BYTES_MAX, REVIEWERS_MAX, owners};

fn of(kind: Kind, file: &str, path: &str) -> String {
    let found = owners(kind, file.as_bytes(), &[path.to_owned()]);
    found
        .iter()
        .map(|owner| owner.as_str().to_owned())
        .collect::<Vec<_>>()
        .join(" ")
}

fn check(kind: Kind, file: &str, cases: &[(&str, &str)]) {
    let saved_on_windows = format!("\u{feff}{}", file.replace('\n', "\r\n"));
    for (path, expected) in cases {
        assert_eq!(of(kind, file, path), *expected, "{path}");
        assert_eq!(of(kind, &saved_on_windows, path), *expected, "{path}");
    }
}

#[test]
fn on_github_the_last_rule_wins() {
    let file = "* @all\n*.json @data # not @bob\n/apps/ @acme/sre a@example.com\n/apps/free\ndocs/* @docs\n\
                charts/ @helm\n**/logs @logs\nmy\\ app/ @space\n!a.txt @no\n[ab].txt @no\n";
    let cases = [
        ("a.txt", "all"),
        ("x/y.json", "data"),
        ("apps/shop/y.json", "acme/sre"),
        ("x/apps/a.yaml", "all"),
        ("apps/free/a.yaml", ""),
        ("docs/a.md", "docs"),
        ("docs/deep/a.md", "all"),
        ("apps/charts/a/b.yaml", "helm"),
        ("a/logs/b", "logs"),
        ("my app/a", "space"),
    ];
    check(Kind::GitHub, file, &cases);
}

#[test]
fn on_gitlab_each_section_has_its_own_last_rule() {
    let file = "* @all\nshop/web.yaml @web\n[Run time][2] @acme/ops/sre @@maintainer\n/apps/\n/apps/cart/ @cart\n!*.lock\n\
                ^[Docs]\n*.md @docs\n[run TIME]\n/apps/pay/ @pay\n";
    let cases = [
        ("a.txt", "all"),
        ("apps/shop/web.yaml", "web acme/ops/sre"),
        ("apps/cart/a.md", "all docs cart"),
        ("apps/pay/a.yaml", "all pay"),
        ("apps/pay/a.lock", "all"),
    ];
    check(Kind::GitLab, file, &cases);
}

#[test]
fn on_gitea_every_regular_expression_counts() {
    let file = ".*\\\\.yaml @yaml\napps/(shop|cart)/.* bob @acme/sre # not @carol\n!apps/.* @rest\n(.* @broken\n";
    let cases = [
        ("apps/shop/a.yaml", "yaml bob acme/sre"),
        ("apps/pay/a_yaml", ""),
        ("x/apps/shop/a", "rest"),
    ];
    check(Kind::Gitea, file, &cases);
    check(Kind::Forgejo, file, &cases);
}

#[test]
fn a_file_beyond_the_bound_names_nobody() {
    let file = format!("* @all\n#{}", "x".repeat(FILE_BYTES_MAX));
    assert_eq!(of(Kind::GitHub, &file, "a"), "");
}

proptest! {
    #![proptest_config(crate::seeded())]

    /// Whatever stands before it, a rule for the very file makes its owner a reviewer, or finds the list full.
    #[test]
    fn a_last_rule_for_the_file_counts_after_any_text(
        lines in prop::collection::vec(r"[\[\]\^*?/\\.(){}#ab é]{0,12}( @[a-z/]{1,3}){0,4}", 0..12),
        path in "[ab]{1,2}(/[ab]{1,2}){0,2}",
    ) {
        for kind in Kind::ALL {
            let file = format!("{}\n/{path} @the-owner\n", lines.join("\n"));
            let found = owners(*kind, file.as_bytes(), std::slice::from_ref(&path));
            let names: Vec<&str> = found.iter().map(|it| it.as_str()).collect();
            prop_assert!(names.len() <= REVIEWERS_MAX);
            prop_assert!(names.contains(&"the-owner") || names.len() == REVIEWERS_MAX, "{kind}: {names:?}");
            prop_assert!(*kind != Kind::GitHub || names.len() == 1, "{names:?}");
        }
    }
}
