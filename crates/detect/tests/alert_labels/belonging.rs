//! From the labels of an alert to a workload.

use crate::{FRESH_FOR, NOW, alert, answering, storefront, workload};
use proptest::prelude::*;
use regraft_detect::alerts::{Alert, Subject, Tie};
use regraft_model::time::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

fn tie<'a>(subject: &'a Subject, labels: &str) -> Option<Tie<'a>> {
    let alertmanager = answering(alert(labels).into_iter().collect(), vec![]);
    let tied = alertmanager.alerts_of(NOW, subject, &"eu".into());
    tied.first().map(|(tie, _)| *tie)
}

fn owns(kind: &str, name: &str, pod: &str) -> bool {
    let subject = Subject {
        workloads: [(workload(kind, name), BTreeSet::new())].into(),
        ..storefront()
    };
    tie(&subject, &format!("namespace=shop pod={pod}")).is_some()
}

#[test]
fn labels_tie_an_alert_to_a_workload_an_application_or_a_namespace() {
    let (subject, web) = (storefront(), workload("Deployment", "web"));
    let web = Some(Tie::Workload(&web));
    for (labels, expected) in [
        ("namespace=shop deployment=web", web),
        ("cluster=eu namespace=shop workload=web", web),
        ("namespace=shop pod=web-5d8c7b9f64-x2x4z", web),
        ("namespace=shop horizontalpodautoscaler=web", web),
        ("service=web", web),
        (
            "namespace=shop deployment=web pod=exporter-0 service=exporter",
            web,
        ),
        (
            "namespace=monitoring exported_namespace=shop pod=exporter-0 exported_pod=web-5d8c7b9f64-x2x4z",
            web,
        ),
        ("namespace=shop deployment=web application=spring-name", web),
        ("application=storefront", Some(Tie::Application)),
        (
            "application=storefront namespace=probes pod=blackbox-0",
            Some(Tie::Application),
        ),
        ("namespace=shop", Some(Tie::Namespace)),
        ("cluster=us namespace=shop deployment=web", None),
        ("namespace=cart deployment=web", None),
        ("namespace=shop deployment=api service=web", None),
        ("namespace=shop statefulset=web", None),
        ("namespace=shop application=cart", None),
        ("namespace=cart", None),
        ("cluster=eu node=a", None),
        ("namespace=shop severity=none", None),
        ("application=storefront source=regraft", None),
        (
            "application=storefront alertname=RegraftApplicationDegraded",
            None,
        ),
    ] {
        assert_eq!(tie(&subject, labels), expected, "{labels}");
    }
}

#[test]
fn a_pod_belongs_to_the_workload_whose_controller_gives_such_names() {
    for (kind, pod, expected) in [
        ("Deployment", "web-5d8c7b9f64-x2x4z", true),
        ("Deployment", "web-api-5d8c7b9f64-x2x4z", false),
        ("Deployment", "web-agent-x2x4z", false),
        ("Deployment", "web-db-x2x4z", false),
        ("CronJob", "web-2-x2x4z", false),
        ("Deployment", "web-x2x4z", false),
        ("Deployment", "web-0", false),
        ("Deployment", "wébééé", false),
        ("StatefulSet", "web-12", true),
        ("StatefulSet", "web-db-0", false),
        ("StatefulSet", "web-", false),
        ("DaemonSet", "web-x2x4z", true),
        ("DaemonSet", "web-5d8c7b9f64-x2x4z", false),
        ("Job", "web-x2x4z", true),
        ("Job", "web-3-x2x4z", true),
        ("CronJob", "web-29012345-x2x4z", true),
    ] {
        assert_eq!(owns(kind, "web", pod), expected, "{kind} {pod}");
    }
}

#[test]
fn the_closest_and_worst_alert_comes_first_and_an_old_answer_gives_none() {
    let alerts = [
        "alertname=Quota namespace=shop severity=critical",
        "alertname=Throttled deployment=web severity=info",
        "alertname=Odd deployment=web",
        "alertname=Probe application=storefront severity=critical",
        "alertname=Errors deployment=web severity=critical",
    ];
    let alertmanager = answering(alerts.into_iter().filter_map(alert).collect(), vec![]);
    let subject = storefront();
    let names = |now: Timestamp| {
        let tied = alertmanager.alerts_of(now, &subject, &"eu".into());
        let names = tied.iter().map(|(_, alert)| alert.name.as_str());
        names.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(names(NOW), "Errors Odd Throttled Probe Quota");
    assert_eq!(names(NOW.plus(FRESH_FOR).plus(Seconds(1))), "");
}

#[test]
fn the_texts_of_an_alert_are_redacted_bounded_and_on_one_line() {
    let labels = [
        ("alertname", "A\nB".repeat(100)),
        ("namespace", "shop".to_owned()),
    ];
    let labels = BTreeMap::from(labels.map(|(label, value)| (label.to_owned(), value)));
    let summary = format!("login fails\n\x1b[2Jpassword=hunter2 {}", "é ".repeat(9000));
    let alert = Alert::new(&labels, "cluster", &summary, NOW).unwrap();
    assert!(alert.summary.starts_with("login fails "), "{alert:?}");
    assert!(alert.name.len() <= 80 && alert.summary.len() <= 240);
    let told = format!("{}{}", alert.name, alert.summary);
    assert!(!told.contains("hunter2") && !told.contains(char::is_control));
}

proptest! {
    #[test]
    fn every_pod_of_a_deployment_is_recognised_however_long_its_name(
        name in "[a-z][a-z-]{0,61}[a-z]",
        hash in "[456789bcdf]{6,10}",
        suffix in "[bcdfghjklmnpqrstvwxz2456789]{5}",
    ) {
        let mut pod = format!("{name}-{hash}-");
        pod.truncate(58);
        pod.push_str(&suffix);
        prop_assert!(owns("Deployment", &name, &pod), "{}", pod);
        let other = format!("0{name}");
        prop_assert!(!owns("Deployment", &other, &pod), "{}", pod);
    }
}
