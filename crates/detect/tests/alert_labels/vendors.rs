//! The webhook templates of the manual, filled as the documents of Datadog, Dynatrace and New Relic describe.

use crate::{NOW, storefront, workload};
use regraft_detect::alerts::Tie;
use regraft_detect::alerts::event::{SentAlert, read};
use regraft_model::time::Timestamp;
use std::collections::BTreeMap;

const PAGE: &str = include_str!("../../../../docs/integrate/vendors.md");

/// The tags of an alert. Datadog writes a missing one as an empty text, and New Relic skips its `#if`.
type Tags<'a> = &'a [(&'a str, &'a str)];
/// Fills a vendor's template with a status, the number of the alert, and its tags.
type Vendor = fn(&str, u8, Tags<'_>) -> String;

/// The Deployment `shop/web`, in the tags of every vendor.
const WEB: Tags<'static> = &[
    ("kube_namespace", "shop"),
    ("kube_deployment", "web"),
    ("namespace", "shop"),
    ("workload", "web"),
];
/// Each vendor with its usual words for the start and the end.
const VENDORS: [(Vendor, &str, &str); 3] = [
    (datadog, "Triggered", "Recovered"),
    (dynatrace, "OPEN", "RESOLVED"),
    (new_relic, "ACTIVATED", "CLOSED"),
];

fn template(heading: &str) -> &'static str {
    let (_, section) = PAGE.split_once(&format!("\n### {heading}\n")).unwrap();
    let block = section.split("```").nth(1).unwrap();
    block.split_once('\n').unwrap().1
}

fn tag<'a>(tags: Tags<'a>, key: &str) -> &'a str {
    let found = tags.iter().find(|(known, _)| *known == key);
    found.map_or("", |(_, value)| *value)
}

/// The number tells the groups of one monitor apart. Each notification has its own `$ID`.
fn datadog(status: &str, number: u8, tags: Tags<'_>) -> String {
    let mut body = template("Datadog")
        .replace("$ID", &format!("81{number}{}", status.len()))
        .replace("$ALERT_TRANSITION", status)
        .replace("$ALERT_ID", "4711")
        .replace("$ALERT_SCOPE", &format!("env:prod, shard:{number}"));
    for key in ["kube_namespace", "kube_deployment", "service"] {
        body = body.replace(&format!("$TAGS[{key}]"), tag(tags, key));
    }
    body
}

fn dynatrace(status: &str, number: u8, _: Tags<'_>) -> String {
    template("Dynatrace")
        .replace("\"shop\"", "\"storefront\"")
        .replace("{PID}", &format!("-41{number}_1700000000000V2"))
        .replace("{ProblemID}", &format!("P-2311{number}"))
        .replace("{State}", status)
}

fn new_relic(status: &str, number: u8, tags: Tags<'_>) -> String {
    let issue = format!("\"0b9c41d7-52e6-4a38-9f10-7c3d5e8a6b2{number}\"");
    let mut body = template("New Relic")
        .replace("{{json issueId}}", &issue)
        .replace("{{json state}}", &format!("\"{status}\""));
    for key in ["namespace", "workload"] {
        let block = "{{#if accumulations.tag.KEY}}{{escape accumulations.tag.KEY.[0]}}{{/if}}";
        body = body.replace(&block.replace("KEY", key), tag(tags, key));
    }
    body
}

fn hour(hours: u16) -> Timestamp {
    Timestamp(NOW.0 + i64::from(hours) * 3_600_000)
}

/// The vendors send plain JSON, without the headers of CloudEvents.
fn check(body: &str, at: Timestamp) -> Option<SentAlert> {
    let headers = BTreeMap::from([("content-type".to_owned(), "application/json".to_owned())]);
    let sent = read(&headers, body.as_bytes(), at).unwrap().pop()?;
    let is_filled = |value: &String| !value.contains(['$', '{']);
    assert!(sent.labels.values().all(is_filled), "{sent:?}");
    Some(sent)
}

#[test]
fn an_end_has_the_labels_of_its_own_alert_and_resolves_it() {
    for (vendor, start, end) in VENDORS {
        let firing = check(&vendor(start, 1, WEB), NOW).unwrap();
        let ended = check(&vendor(end, 1, WEB), hour(3)).unwrap();
        assert_eq!(ended.labels, firing.labels);
        assert_eq!(ended.after(&firing).unwrap().fires_until, None);
        let other = check(&vendor(end, 2, WEB), hour(3)).unwrap();
        assert_ne!(other.labels, firing.labels);
    }
}

#[test]
fn every_status_fires_for_the_longest_time_or_ends_the_alert_or_changes_nothing() {
    let fires = Some(Some(hour(25)));
    let (ends, ignored) = (Some(None), None);
    let expect = |vendor: Vendor, statuses: &[&str], expected: Option<Option<Timestamp>>| {
        for status in statuses {
            let sent = check(&vendor(status, 1, WEB), NOW);
            assert_eq!(sent.map(|sent| sent.fires_until), expected, "{status}");
            assert!(PAGE.contains(&format!("`{status}`")), "{status}");
        }
    };
    expect(datadog, &["Triggered", "Re-Triggered"], fires);
    expect(datadog, &["Recovered", "Warn", "Re-Warn"], ends);
    expect(datadog, &["No Data", "Re-No Data", "Renotify"], ignored);
    expect(dynatrace, &["OPEN"], fires);
    expect(dynatrace, &["RESOLVED", "MERGED"], ends);
    expect(new_relic, &["CREATED", "ACTIVATED"], fires);
    expect(new_relic, &["CLOSED"], ends);
}

#[test]
fn a_reminder_puts_off_the_expiry_and_keeps_the_start() {
    let firing = check(&datadog("Triggered", 1, WEB), NOW).unwrap();
    let reminder = check(&datadog("Re-Triggered", 1, WEB), hour(20)).unwrap();
    let next = reminder.after(&firing).unwrap();
    assert_eq!((next.since, next.fires_until), (NOW, Some(hour(45))));
}

#[test]
fn an_alert_belongs_to_the_closest_thing_that_its_tags_name() {
    let (subject, web) = (storefront(), workload("Deployment", "web"));
    let tie = |body: String| check(&body, NOW).unwrap().alert()?.tie(&subject);
    let tagged: [(Vendor, &str); 2] = [(datadog, "Triggered"), (new_relic, "ACTIVATED")];
    for (vendor, start) in tagged {
        assert_eq!(tie(vendor(start, 1, WEB)), Some(Tie::Workload(&web)));
        let shop = [("kube_namespace", "shop"), ("namespace", "shop")];
        assert_eq!(tie(vendor(start, 1, &shop)), Some(Tie::Namespace));
        let lab = [("kube_namespace", "lab"), ("namespace", "lab")];
        assert_eq!(tie(vendor(start, 1, &lab)), None);
        assert_eq!(tie(vendor(start, 1, &[])), None);
    }
    assert_eq!(
        tie(datadog("Triggered", 1, &[("service", "web")])),
        Some(Tie::Workload(&web))
    );
    assert_eq!(tie(dynatrace("OPEN", 1, &[])), Some(Tie::Application));
}
