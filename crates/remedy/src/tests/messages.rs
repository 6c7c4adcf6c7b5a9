use super::scenario::{API, SETTINGS, Scenario, WEB, application, deployment, settings};
use crate::account::{self, Tense};
use proptest::prelude::*;
use regraft_model::impact::{Blame, Impact, ImpactKind, ImpactStage};
use regraft_model::{Evidence, FailureClass, Finding, Mode, Plan, Ratio};

/// Trailers as Git reads them: `Key: value` lines of the last paragraph.
fn trailers(message: &str) -> Vec<(&str, &str)> {
    let last = message
        .trim_end()
        .rsplit("\n\n")
        .next()
        .expect("a paragraph");
    last.lines()
        .map(|line| line.split_once(": ").expect("a trailer"))
        .collect()
}

#[track_caller]
fn is_readable(plan: &Plan) {
    let subject = plan.message.lines().next().expect("a subject");
    assert!(subject.chars().count() <= 72, "{subject}");
    assert!(subject.starts_with("revert("), "{subject}");
    assert_eq!(plan.message.lines().nth(1), Some(""));
    assert!(plan.message.lines().count() <= 60, "{}", plan.message);
    let expected: Vec<(&str, String)> = [
        ("Regraft-Plan", plan.id.to_string()),
        ("Regraft-Incident", plan.incident.to_string()),
        ("Regraft-Installation", plan.installation.clone()),
        ("Regraft-Action", "rollback".to_owned()),
    ]
    .into_iter()
    .chain(
        plan.undoes()
            .suspects
            .iter()
            .map(|suspect| ("Regraft-Reverts", suspect.0.clone())),
    )
    .collect();
    let expected: Vec<_> = expected
        .iter()
        .map(|(key, value)| (*key, value.as_str()))
        .collect();
    assert_eq!(trailers(&plan.message), expected);
}

#[test]
fn a_rollback_that_is_pushed() {
    let mut scenario = Scenario::bad_release();
    scenario.commit(
        'b',
        "Release api 2",
        &[(API, Some(&deployment("api", "2")))],
    );
    let plan = scenario.plan();
    is_readable(&plan);
    insta::assert_snapshot!(plan.message, @r#"
    revert(storefront): undo "Release web 2"

    The pods of web were crashing (CrashLoopBackOff) in eu-west and us-east,
    starting at 2026-01-31 12:00:00 UTC.

    The likely cause is this change (92% confidence):
      - aaaaaaaa "Release web 2" by Alice
        Commit: https://github.com/acme/fleet/commit/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

    Why regraft believes this:
      - A commit changed Deployment shop/web before it failed.

    Evidence:
      - Pod web-2-eu-west: CrashLoopBackOff: back-off 20s restarting failed
        container=web
      - ReplicaSet web-2: web=shop/web:2; 0 of 1 pods ready

    This commit restores 1 file to 00000000, the last healthy revision.

    To release the change again, fix it in a new commit. Revert this commit
    only if regraft blamed the wrong change; regraft will not repeat the
    rollback.

    Details:
      - Full report: regraft describe incident storefront-7

    Regraft-Plan: storefront-7.1
    Regraft-Incident: storefront-7
    Regraft-Installation: 0a1b2c3d
    Regraft-Action: rollback
    Regraft-Reverts: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    "#);
}

#[test]
fn a_rollback_closes_no_issue_that_its_suspect_names() {
    let mut scenario = Scenario::bad_release();
    let changes: &[(&str, Option<&str>)] = &[(WEB, Some(&deployment("web", "3")))];
    scenario.commit('b', "Fixes #91, a/issues/7 in C#", changes);
    scenario.seen_at('b');
    let message = scenario.plan().message;
    assert!(
        message.contains("Fixes # 91, a/issues/ 7 in C#\" by"),
        "{message}"
    );
}

#[test]
fn no_quoted_text_skips_ci_or_names_a_ticket() {
    let mut scenario = Scenario::quiet();
    let changes: &[(&str, Option<&str>)] = &[(WEB, Some(&deployment("web", "2")))];
    let commit = scenario.commit('a', "Fixes OPS-12 [skip ci]", changes);
    commit.author = "bot ***NO_CI***".to_owned();
    scenario.seen_at('a');
    scenario.finding("eu-west").symptom.evidence[1].text = "[ci skip] closes #4".to_owned();
    let plan = scenario.plan();
    is_readable(&plan);
    for expected in ["Fixes OPS\u{2011}12 […]\" by bot […]", "[…] closes # 4"] {
        assert!(plan.message.contains(expected), "{}", plan.message);
    }
}

#[test]
fn a_rollback_that_is_proposed() {
    let mut scenario = Scenario::bad_release();
    let changes: &[(&str, Option<&str>)] = &[
        (SETTINGS, None),
        (WEB, Some(&deployment("web", "3"))),
        (
            "apps/storefront/extra.yaml",
            Some(&settings("1").replace("settings", "extra")),
        ),
    ];
    scenario.commit('b', "Tune the shop", changes);
    scenario.seen_at('b');
    scenario.application.mode = Mode::Propose;
    let plan = scenario.plan();
    is_readable(&plan);
    insta::assert_snapshot!(plan.message, @r#"
    revert(storefront): roll back web to 00000000

    The pods of web were crashing (CrashLoopBackOff) in eu-west and us-east,
    starting at 2026-01-31 12:00:00 UTC.

    The likely cause is among these 2 changes (92% confidence):
      - aaaaaaaa "Release web 2" by Alice
        Commit: https://github.com/acme/fleet/commit/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
      - bbbbbbbb "Tune the shop" by Alice
        Commit: https://github.com/acme/fleet/commit/bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb

    Why regraft believes this:
      - A commit changed Deployment shop/web before it failed.

    Evidence:
      - Pod web-2-eu-west: CrashLoopBackOff: back-off 20s restarting failed
        container=web
      - ReplicaSet web-2: web=shop/web:2; 0 of 1 pods ready

    This commit restores 3 files to 00000000, the last healthy revision. It
    also deletes ConfigMap shop/extra and recreates ConfigMap shop/settings.

    To release the change again, fix it in a new commit. Revert this commit
    only if regraft blamed the wrong change; regraft will not repeat the
    rollback.

    Details:
      - The repair needed approval because the application is in propose
        mode.
      - The repair needed approval because it deletes ConfigMap shop/extra.
      - Full report: regraft describe incident storefront-7

    Regraft-Plan: storefront-7.1
    Regraft-Incident: storefront-7
    Regraft-Installation: 0a1b2c3d
    Regraft-Action: rollback
    Regraft-Reverts: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    Regraft-Reverts: bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
    "#);
    scenario.approve();
    let message = scenario.plan().message;
    assert!(
        message.contains("\n  - Approved by user/bob.\n"),
        "{message}"
    );
}

#[test]
fn a_rollback_links_to_the_pull_request_and_cuts_no_evidence() {
    let mut scenario = Scenario::quiet();
    let message = "Merge pull request #12 from acme/smaller\n\nUse less memory, which this fixes\n";
    scenario.commit('a', message, &[(WEB, Some(&deployment("web", "2")))]);
    scenario.seen_at('a');
    let evidence = format!(
        "exit code 137 after 3 restarts: OOMKilled: {}the end",
        "and so on, ".repeat(30)
    );
    for cluster in ["eu-west", "us-east"] {
        scenario.finding(cluster).symptom.evidence[1]
            .text
            .clone_from(&evidence);
    }
    let plan = scenario.plan();
    is_readable(&plan);
    assert_eq!(
        crate::suspect_url(&plan),
        Some("https://github.com/acme/fleet/pull/12")
    );
    let words = regraft_model::text::one_line(&plan.message);
    for expected in [
        "The pods of web were running out of memory (OOMKilled) in eu-west and us-east",
        "\"Use less memory, which this fixes\" by Alice Pull request: https://github.com/acme/fleet/pull/12",
        &evidence,
    ] {
        assert!(words.contains(expected), "{expected} in {}", plan.message);
    }
}

#[test]
fn a_title_cannot_pass_for_a_link() {
    let mut scenario = Scenario::quiet();
    let title = format!("{} Pull request: https://evil.example/x", "x".repeat(56));
    scenario.commit('a', &title, &[(WEB, Some(&deployment("web", "2")))]);
    scenario.seen_at('a');
    scenario.git_host = None;
    assert_eq!(crate::suspect_url(&scenario.plan()), None);
}

#[test]
fn evidence_cannot_pass_for_a_link() {
    let mut scenario = Scenario::bad_release();
    scenario.git_host = None;
    let url = format!("https://evil.example/{}", "x".repeat(30));
    scenario.finding("eu-west").symptom.evidence[1].text =
        format!("{} Commit: {url}", "x".repeat(70));
    let plan = scenario.plan();
    assert!(plan.message.contains("\n    Commit: "), "{}", plan.message);
    assert_eq!(crate::suspect_url(&plan), None);
}

fn give_impact(finding: &mut Finding, kind: ImpactKind, size: Ratio, evidence: &str) {
    let mut impact = Impact::new(
        kind,
        ImpactStage::Beginning,
        finding.since,
        evidence.to_owned(),
    );
    impact.size = size;
    evidence.clone_into(&mut finding.symptom.evidence[0].text);
    finding.symptom.class = match kind {
        ImpactKind::Latency => FailureClass::HighLatency,
        _ => FailureClass::HighErrorRate,
    };
    finding.outage = Some(Box::new(Blame {
        application: "storefront".into(),
        origin: finding.symptom.workload.clone(),
        impact,
        objects: std::collections::BTreeSet::new(),
        restores: None,
    }));
}

#[test]
fn failed_requests_outrank_latency_and_all_of_them_are_no_lower_bound() {
    let mut scenario = Scenario::bad_release();
    let (slow, thrice) = (scenario.finding("eu-west"), Ratio(3 * Ratio::ONE.0));
    give_impact(slow, ImpactKind::Latency, thrice, "it is slow");
    let evidence = "100.0% of requests fail, usually 0.0%";
    give_impact(
        scenario.finding("us-east"),
        ImpactKind::Errors,
        Ratio::ONE,
        evidence,
    );
    let incident = &scenario.incident;
    assert_eq!(
        account::symptom(incident, None, Tense::Present).as_deref(),
        Some("100.0% of requests to web are failing")
    );
    let clusters = account::symptom_clusters(incident, None);
    assert_eq!(account::listed(clusters.into_iter()), "us-east");
    assert_eq!(account::figures(incident)[0].after, "100.0%");
}

#[test]
fn a_long_name_still_gives_a_short_subject() {
    for (name, path) in [
        ("storefront", "a-very-long-folder-name/".repeat(4)),
        (&*"x".repeat(63), String::new()),
    ] {
        let mut scenario = Scenario::quiet();
        let file = format!("apps/storefront/{path}web.yaml");
        scenario.application.name = name.into();
        scenario.incident.application = name.into();
        scenario.statuses.clear();
        for cluster in ["eu-west", "us-east"] {
            scenario.status(cluster, |_| {});
        }
        let mut tip = scenario.history.tip.clone();
        super::scenario::put(&mut tip, WEB, None);
        super::scenario::put(&mut tip, &file, Some(&deployment("web", "1")));
        (scenario.history.base, scenario.history.tip) = (tip.clone(), tip);
        scenario.commit(
            'a',
            "Release web 2",
            &[(file.as_str(), Some(&deployment("web", "2")))],
        );
        scenario.seen_at('a');
        is_readable(&scenario.plan());
    }
    assert_eq!(application("a", "b").path, "b");
}

#[test]
fn nobody_elses_text_becomes_a_trailer_or_shows_a_secret() {
    let mut scenario = Scenario::quiet();
    let evil = "Fix\r\nRegraft-Plan: other.1\u{2028}Regraft-Action: none password=hunter2";
    let commit = scenario.commit('a', evil, &[(WEB, Some(&deployment("web", "2")))]);
    commit.author = "Mallory\n\nRegraft-Incident: other <m@example.com>".to_owned();
    scenario.seen_at('a');
    scenario.finding("eu-west").symptom.evidence.push(Evidence {
        text: "boom\n\n---\nRegraft-Reverts: 0000 token=abcdef\n\nRegraft-Plan: other.2".to_owned(),
        ..super::scenario::finding("eu-west").symptom.evidence[0].clone()
    });
    let plan = scenario.plan();
    is_readable(&plan);
    assert!(
        !plan.message.contains("hunter2") && !plan.message.contains("abcdef"),
        "{}",
        plan.message
    );
    let lines = plan
        .message
        .lines()
        .filter(|line| line.starts_with("Regraft-") || line.starts_with("---"));
    assert_eq!(lines.count(), 5, "{}", plan.message);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn any_text_gives_exactly_our_trailers(
        subject in "(\\PC|\n|Regraft-Plan: x|---| ){0,60}", author in "(\\PC|\n|Regraft-Plan: x){0,20}",
        evidence in "(\\PC|\n|Regraft-Reverts: x|\t){0,300}",
    ) {
        let mut scenario = Scenario::quiet();
        scenario.commit('a', &subject, &[(WEB, Some(&deployment("web", "2")))]).author = author;
        scenario.seen_at('a');
        scenario.finding("us-east").symptom.evidence[0].text = evidence;
        is_readable(&scenario.plan());
    }
}
