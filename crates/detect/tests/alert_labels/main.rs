//! Which alerts belong to an application, and which silences hold its repairs.
#![expect(
    clippy::unwrap_used,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod belonging;
mod events;
mod holding;
mod matching;
mod vendors;

use regraft_detect::alerts::{
    Alert, Alertmanager, Answer, Coverage, Matcher, Operator, Silence, Subject, WhenUnreachable,
};
use regraft_model::object::ObjectKey;
use regraft_model::time::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

const NOW: Timestamp = Timestamp(1_700_000_000_000);
const END: Timestamp = Timestamp(NOW.0 + 3_600_000);
const FRESH_FOR: Seconds = Seconds(35);

fn workload(kind: &str, name: &str) -> ObjectKey {
    ObjectKey {
        group: "apps".to_owned(),
        kind: kind.to_owned(),
        namespace: "shop".to_owned(),
        name: name.to_owned(),
    }
}

/// The application `storefront`, whose Deployment `shop/web` fails in its only cluster, `eu`.
fn storefront() -> Subject {
    let pods = BTreeSet::from(["web-7d9f6c5b4-qq7lz".to_owned()]);
    Subject {
        application: "storefront".into(),
        namespace: "shop".to_owned(),
        clusters: ["eu".into()].into(),
        failing: ["eu".into()].into(),
        workloads: [(workload("Deployment", "web"), pods)].into(),
    }
}

fn starting() -> Alertmanager {
    let coverage = Coverage {
        clusters: BTreeSet::new(),
        cluster_label: "cluster".to_owned(),
        cluster_values: BTreeMap::new(),
        when_unreachable: WhenUnreachable::Wait,
        fresh_for: FRESH_FOR,
    };
    Alertmanager::new("main".to_owned(), coverage)
}

fn answering(alerts: Vec<Alert>, silences: Vec<Silence>) -> Alertmanager {
    let mut alertmanager = starting();
    alertmanager.polled(Ok(Answer {
        at: NOW,
        alerts,
        silences,
    }));
    alertmanager
}

/// Reads `namespace=shop pod=web-0`.
fn alert(labels: &str) -> Option<Alert> {
    let pairs = labels.split(' ').map(|it| it.split_once('=').unwrap());
    let labels = pairs.map(|(label, value)| (label.to_owned(), value.to_owned()));
    Alert::new(&labels.collect(), "cluster", "", NOW)
}

/// Reads `pod=~web-.*`.
fn matcher(text: &str) -> Matcher {
    let (label, rest) = text.split_at(text.find(['=', '!']).unwrap());
    let mut operators = Operator::ALL.iter().rev();
    let operator = *operators.find(|it| rest.starts_with(it.as_str())).unwrap();
    let value = &rest[operator.as_str().len()..];
    Matcher::new(label.to_owned(), operator, value.to_owned())
}

/// Reads matchers that spaces separate.
fn silence(matchers: &str) -> Silence {
    let matchers = matchers.split(' ').map(matcher).collect();
    Silence::new("s1", "ada", "migration", NOW..END, matchers)
}
