//! `regraft backtest` on the first day of a trio.

use regraft_testbed::TestDir;
use regraft_testbed::past_releases::{PastReleases, REVERTED_AFTER_S, Shape};

/// With two applications, one of the three members reads no metrics.
#[test]
fn each_member_lists_the_bad_releases_beside_their_reverts_and_writes_nothing() {
    let dir = TestDir::new("backtest").unwrap();
    let shape = Shape {
        services: 2,
        releases: 12,
        bad_every: 5,
        days: 1,
    };
    let past = PastReleases::start(dir.path(), shape, 3).unwrap();
    let refs = || past.git.repository().git(["for-each-ref"]).unwrap();
    let (regraft, before) = (&past.regraft, refs());

    let answer = regraft.json(&["backtest", "--since", "1d"]).unwrap();
    let findings = answer["clusters"][0]["findings"].as_array().unwrap();
    assert_eq!(findings.len(), 2, "{answer:#}");
    for (found, subject) in findings.iter().zip(&past.bad) {
        assert_eq!(
            [
                &found["commit"]["subject"],
                &found["regraft"]["action"],
                &found["people"]
            ],
            [subject, "revert", "reverted"],
            "{found:#}"
        );
        let lost_minutes = REVERTED_AFTER_S / 60 - found["minutesSaved"].as_i64().unwrap();
        assert!((2..=8).contains(&lost_minutes), "{found:#}");
    }
    for id in regraft.ids() {
        let text = regraft
            .regraft_at(id, &["backtest", "--since=1d", "-a", "svc1"])
            .unwrap();
        for part in [
            "production: 7 releases",
            "have reverted 1,",
            "svc1 1.3.0 → 1.5.0",
            "reverted after 40m",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
    for (flag, message) in [
        ("--since=100d", "90 days"),
        ("--cluster=prodution", "production"),
    ] {
        let error = regraft
            .regraft(&["backtest", flag])
            .unwrap_err()
            .to_string();
        assert!(error.contains(message), "{error}");
    }
    assert_eq!(refs(), before);
    assert_eq!(
        regraft.json(&["get", "incidents"]).unwrap(),
        serde_json::json!([])
    );
}
