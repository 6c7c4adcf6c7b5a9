//! Which silences mean hands off, and what holds while they are not known.

use crate::{END, FRESH_FOR, NOW, alert, answering, silence, starting, storefront};
use proptest::prelude::*;
use regraft_detect::alerts::{Alertmanager, Answer, HoldKind, Subject, WhenUnreachable, hold};
use regraft_model::time::{Seconds, Timestamp};

fn kind(alertmanager: &Alertmanager, now: Timestamp, subject: &Subject) -> Option<HoldKind> {
    hold(std::slice::from_ref(alertmanager), now, subject).map(|it| it.kind)
}

fn holds(matchers: &str, subject: &Subject) -> bool {
    kind(&answering(vec![], vec![silence(matchers)]), NOW, subject).is_some()
}

/// Alertmanager applies the silence to the alert.
fn muting(matchers: &str, labels: &str) -> Alertmanager {
    let mut alert = alert(labels).unwrap();
    alert.silenced_by = vec!["s1".to_owned()];
    answering(vec![alert], vec![silence(matchers)])
}

#[test]
fn a_silence_holds_if_it_covers_the_failing_workload_and_mentions_one_of_its_labels() {
    for (matchers, expected) in [
        ("namespace=shop", true),
        ("cluster=eu", true),
        ("application=storefront", true),
        ("cluster=~eu|us namespace=shop deployment=web", true),
        ("exported_namespace=shop", true),
        ("service=web", true),
        ("pod=~web-.*", true),
        ("pod=~web-7d9f6c5b4-.*", true),
        ("pod=web-6b7c8d9f5-zzzzz", true),
        ("namespace!=kube-system", true),
        ("namespace=shop alertname!=Watchdog", true),
        ("namespace=shop alertname=~.*", true),
        ("namespace=cart", false),
        ("cluster=us namespace=shop", false),
        ("namespace=shop deployment=api", false),
        ("namespace=shop deployment!=web", false),
        ("namespace=shop pod!~web-.*", false),
        ("namespace=shop statefulset=web", false),
        ("pod=~api-.*", false),
        ("cluster=eu node=a", false),
        ("namespace=shop alertname=CPUThrottlingHigh", false),
        ("namespace=shop severity=warning", false),
        ("alertname=Watchdog", false),
        ("alertname!=Watchdog", false),
        ("alertname=~.+", false),
        ("team!~a|b", false),
    ] {
        assert_eq!(holds(matchers, &storefront()), expected, "{matchers}");
    }
}

#[test]
fn without_a_failing_workload_only_the_labels_of_the_application_count() {
    let mut subject = storefront();
    subject.workloads.clear();
    for (matchers, expected) in [
        ("namespace=shop", true),
        ("namespace=shop deployment=web", false),
        ("namespace=shop pod=~web-.*", false),
        ("pod!=web-0", false),
    ] {
        assert_eq!(holds(matchers, &subject), expected, "{matchers}");
    }
}

#[test]
fn a_silence_of_regrafts_own_alert_holds_only_the_application_that_it_names() {
    for (matchers, expected) in [
        (
            "alertname=RegraftIncident application=storefront incident=storefront-7 severity=critical source=regraft",
            true,
        ),
        ("alertname=~Regraft.* application=storefront", true),
        ("source=regraft application=~cart|storefront", true),
        ("incident=storefront-7", true),
        ("incident=storefront-admin-7", false),
        ("source=regraft application=cart", false),
        ("source=regraft", false),
        ("alertname=~Regraft.*", false),
        ("alertname=RegraftClusterLost cluster=eu", false),
        ("alertname=HighLatency application=storefront", false),
    ] {
        assert_eq!(holds(matchers, &storefront()), expected, "{matchers}");
    }
}

#[test]
fn a_silence_of_regrafts_own_alert_in_one_cluster_delays_no_page_for_another() {
    let mut subject = storefront();
    subject.clusters.insert("dev".into());
    let (whole, partly) = (Some(HoldKind::Silenced), Some(HoldKind::PartlySilenced));
    for (matchers, expected) in [
        ("source=regraft cluster=eu", whole),
        ("source=regraft cluster=dev", partly),
        ("alertname=RegraftApplicationDegraded cluster=dev", partly),
        // Another installation has an application of the same name.
        ("source=regraft cluster=staging", None),
        ("incident=storefront-7 cluster=staging", None),
        // Prometheus adds its external labels to the alerts of rules.
        ("alertname=RegraftProposalWaits cluster=home", whole),
    ] {
        let silence = silence(&format!("application=storefront {matchers}"));
        let held = kind(&answering(vec![], vec![silence]), NOW, &subject);
        assert_eq!(held, expected, "{matchers}");
    }
}

#[test]
fn the_silence_of_a_firing_alert_holds_unless_the_alert_is_noise_or_about_something_else() {
    for (matchers, labels, expected) in [
        ("alertname=A", "alertname=A deployment=web", true),
        (
            "severity=warning",
            "severity=warning application=storefront",
            true,
        ),
        (
            "alertname=A",
            "alertname=A deployment=web severity=info",
            false,
        ),
        ("alertname=A", "alertname=A namespace=shop", false),
        ("alertname=A", "alertname=A deployment=api", false),
        (
            "alertname=A",
            "alertname=A deployment=web cluster=us",
            false,
        ),
        ("alertname!=Watchdog", "alertname=A deployment=web", false),
    ] {
        let held = kind(&muting(matchers, labels), NOW, &storefront());
        assert_eq!(held.is_some(), expected, "{matchers} on {labels}");
    }
}

#[test]
fn a_silenced_alert_that_goes_away_holds_for_five_minutes_or_until_its_silence_ends() {
    for (after_s, is_silenced, expected) in
        [(299, true, true), (300, true, false), (1, false, false)]
    {
        let mut alertmanager = muting("alertname=A", "alertname=A deployment=web");
        let at = NOW.plus(Seconds(after_s));
        // The first of these polls must not make the alert younger.
        for at in [Timestamp(at.0 - 500), at] {
            alertmanager.polled(Ok(Answer {
                at,
                alerts: vec![],
                silences: is_silenced
                    .then(|| silence("alertname=A"))
                    .into_iter()
                    .collect(),
            }));
        }
        let held = kind(&alertmanager, at, &storefront());
        assert_eq!(held.is_some(), expected, "{after_s} s");
    }
}

#[test]
fn a_silence_in_one_cluster_holds_the_commit_for_all_and_says_who_why_and_until_when() {
    let alertmanagers = [answering(vec![], vec![silence("cluster=us")])];
    let mut subject = storefront();
    subject.clusters.insert("us".into());
    let held = hold(&alertmanagers, NOW, &subject).unwrap();
    assert_eq!(
        (held.kind, held.until),
        (HoldKind::PartlySilenced, Some(END))
    );
    assert_eq!(
        held.message,
        "ada silenced storefront in us until 2023-11-14T23:13:20.000Z: migration (silence s1 of Alertmanager main); \
         nobody silenced eu, but a repair commit would change the silenced cluster too"
    );
    assert_eq!(held.alertmanager, "main");
    assert!(alertmanagers[0].is_source_of(&held.message));
    subject.failing = ["us".into()].into();
    let held = kind(&alertmanagers[0], NOW, &subject);
    assert_eq!(held, Some(HoldKind::Silenced));
}

#[test]
fn people_say_which_clusters_an_alertmanager_speaks_for_and_how_it_names_them() {
    let mut alertmanager = answering(vec![], vec![silence("k8s=prod-eu-1")]);
    alertmanager.coverage.cluster_label = "k8s".to_owned();
    assert_eq!(kind(&alertmanager, NOW, &storefront()), None);
    alertmanager.coverage.cluster_values = [("eu".into(), "prod-eu-1".to_owned())].into();
    assert!(kind(&alertmanager, NOW, &storefront()).is_some());
    alertmanager.coverage.clusters = ["us".into()].into();
    assert_eq!(kind(&alertmanager, NOW, &storefront()), None);
    alertmanager.polled(Err("refused".to_owned()));
    assert_eq!(kind(&alertmanager, NOW, &storefront()), None);
}

#[test]
fn unknown_silences_hold_repairs_unless_people_choose_otherwise() {
    let stale = NOW.plus(FRESH_FOR).plus(Seconds(1));
    let unknown = Some(HoldKind::Unknown);
    for (choice, unknown) in [
        (WhenUnreachable::Wait, unknown),
        (WhenUnreachable::Repair, None),
    ] {
        let mut alertmanager = starting();
        alertmanager.coverage.when_unreachable = choice;
        let at = |it: &Alertmanager, now| kind(it, now, &storefront());
        assert_eq!(at(&alertmanager, NOW), Some(HoldKind::Starting));
        let answer = |silences| Answer {
            at: NOW,
            alerts: vec![],
            silences,
        };
        alertmanager.polled(Ok(answer(vec![])));
        assert_eq!(at(&alertmanager, NOW), None);
        assert_eq!(at(&alertmanager, stale), unknown);
        assert_eq!(at(&alertmanager, Timestamp(NOW.0 - 1)), unknown);
        alertmanager.polled(Err("refused".to_owned()));
        assert_eq!(at(&alertmanager, NOW), unknown);
        alertmanager.polled(Ok(answer(vec![silence("namespace=shop")])));
        alertmanager.polled(Err("refused".to_owned()));
        assert_eq!(at(&alertmanager, stale), Some(HoldKind::Silenced));
        assert_eq!(at(&alertmanager, END), unknown);
    }
}

#[test]
fn a_silence_that_begins_between_two_polls_holds_from_its_start() {
    let (mut planned, start) = (silence("namespace=shop"), NOW.plus(Seconds(5)));
    planned.span.start = start;
    let alertmanager = answering(vec![], vec![planned]);
    assert_eq!(kind(&alertmanager, NOW, &storefront()), None);
    assert!(kind(&alertmanager, start, &storefront()).is_some());
}

proptest! {
    #[test]
    fn no_silence_on_foreign_labels_alone_holds_a_repair(
        matchers in prop::collection::vec("(alertname|severity|team|source)(=|!=|=~|!~)(Regraft|regraft|\\.\\*|\\.\\+|)", 1..4),
    ) {
        prop_assert!(!holds(&matchers.join(" "), &storefront()));
    }

    #[test]
    fn a_silence_on_our_labels_holds_exactly_if_each_of_its_matchers_would_alone(
        matchers in prop::collection::vec("(cluster|namespace|deployment|application)(=|!=|=~|!~)(eu|shop|web|s\\.\\*|\\.\\+)", 1..4),
    ) {
        let each = matchers.iter().all(|it| holds(it, &storefront()));
        prop_assert_eq!(holds(&matchers.join(" "), &storefront()), each);
    }
}

#[test]
fn alerts_and_silences_of_a_primary_count_for_the_workload_that_has_its_pods() {
    let (plain, mut flagged) = (storefront(), storefront());
    for pods in flagged.workloads.values_mut() {
        pods.insert("web-primary-7d9f6c5b4-qq7lz".to_owned());
    }
    for labels in ["deployment=web-primary", "pod=web-primary-6b7c8d9f5-zzzzz"] {
        for (subject, expected) in [(&plain, false), (&flagged, true)] {
            assert_eq!(holds(labels, subject), expected, "{labels}");
            assert_eq!(alert(labels).unwrap().tie(subject).is_some(), expected);
        }
    }
}
