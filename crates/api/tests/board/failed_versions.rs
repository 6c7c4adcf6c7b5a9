//! Versions whose release is bad, before and after their marks decide.

use super::{add_incident, fleet};
use regraft_api::{failed_versions, targets_with_failures};
use regraft_model::history::{Release, ReleaseBlame, ReleaseVerdict};
use regraft_model::id::TargetKey;
use regraft_model::version::{Version, VersionChange};
use std::collections::BTreeSet;

fn shop() -> TargetKey {
    TargetKey::new(&"shop".into(), &"a".into())
}

fn bad_release(from: Option<&str>) -> Release {
    let version = Version::of_image("acme/web:2").unwrap();
    Release {
        changes: vec![VersionChange {
            from: from.map(str::to_owned),
            to: version.clone(),
        }],
        versions: vec![version],
        blame: Some(ReleaseBlame {
            incident: "shop-5".into(),
            symptom: "CrashLoopBackOff".to_owned(),
            commit: None,
        }),
        ..Release::default()
    }
}

#[test]
fn the_version_of_a_bad_release_has_failed_and_is_a_suspect_until_a_cure() {
    use ReleaseVerdict::{Good, Pending};
    for (outcome, next, from, is_suspect) in [
        (None, Good, Some("1"), true),
        (Some("Escalated"), Pending, Some("1"), true),
        (Some("Escalated"), Good, Some("1"), false),
        (Some("Verified"), Pending, Some("1"), false),
        (None, Pending, None, false),
    ] {
        let mut view = fleet();
        add_incident(
            &mut view,
            "shop-5",
            outcome.map_or("Proposed", |_| "Ended"),
            outcome,
        );
        let later = Release {
            result: next,
            ..Release::default()
        };
        let failed = failed_versions(&view, &shop(), &[later, bad_release(from)]);
        let failed = failed
            .iter()
            .map(|one| (one.version.to_string(), one.is_suspect));
        assert_eq!(
            failed.collect::<Vec<_>>(),
            [("acme/web:2".to_owned(), is_suspect)],
            "{outcome:?} {next} {from:?}"
        );
    }
}

#[test]
fn only_targets_with_an_incident_and_the_image_are_searched() {
    let mut view = fleet();
    for status in view.statuses.values_mut() {
        status.release = Some(Box::new(bad_release(Some("1"))));
    }
    add_incident(&mut view, "shop-5", "Open", None);
    let found = |name: &str| targets_with_failures(&view, &BTreeSet::from([name]));
    assert_eq!(found("acme/web"), BTreeSet::from([shop()]));
    assert_eq!(found("acme/cart"), BTreeSet::new());
}
