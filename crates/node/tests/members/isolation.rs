//! A member that is cut off from the majority.

use crate::support::{Trio, wait_logged};
use regraft_testbed::{Flow, Inbox, Link, Reply, wait};
use serde_json::{Value, json};
use std::time::Duration;

/// A member pages after a minute; the rest is for tests that share the machine.
const BOUND: Duration = Duration::from_secs(120);

/// Leads all Raft traffic from and to member 3 through links.
fn link_third(trio: &Trio) -> Vec<Link> {
    let link = |(id, to): (usize, usize)| {
        let port = trio.raft[to - 1].number();
        let link = Link::start(port).unwrap();
        let peer = |port: u16| format!(", raft: '127.0.0.1:{port}'");
        trio.edit(id, |config| config.replace(&peer(port), &peer(link.port())));
        link
    };
    [(1, 3), (2, 3), (3, 1), (3, 2)].map(link).into()
}

fn wait_events(inbox: &Inbox, count: usize) -> Vec<Value> {
    let events = wait::until("the pager gets an event", BOUND, || {
        let events = Vec::from_iter(inbox.letters("/pager").iter().map(|letter| letter.json()));
        let seen = format!("{events:?}");
        (events.len() >= count).then_some(events).ok_or(seen)
    });
    events.unwrap()
}

#[test]
fn a_member_that_is_cut_off_refuses_writes_pages_once_and_resolves_its_page() {
    let accepted = json!({"status": "success"}).to_string();
    let inbox = Inbox::start(move |_| Reply::Status(202, accepted.clone())).unwrap();
    let key = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(key.path(), "routing-key").unwrap();
    let pager = json!({"url": inbox.url("/pager"), "routingKeyFile": key.path()});
    let receivers = json!({"receivers": [{"name": "pager", "pagerduty": pager}]});
    let mut trio = Trio::start_with(&format!("notifications: {receivers}\n"));

    // These restarts and their elections must page nobody.
    let links = link_third(&trio);
    for id in 1..=3 {
        trio.members[id - 1].kill();
        trio.members[id - 1].restart().unwrap();
        trio.wait_ready(id);
    }

    for link in &links {
        link.set(Flow::Broken);
    }
    let page = wait_events(&inbox, 1).remove(0);
    assert_eq!(page["event_action"], "trigger");
    assert!(
        page.to_string().contains("Member 3 of regraft is cut off"),
        "{page}"
    );
    assert_ne!(trio.regraft(3, &["suspend", "--all"]).code, 0);
    let status = trio.regraft(1, &["status", "-o", "json"]).json();
    assert!(status["suspensions"][0].is_null(), "{status}");

    assert!(trio.members[2].stop());
    std::fs::remove_file(trio.members[2].log()).unwrap();
    trio.members[2].restart().unwrap();
    wait_logged(trio.members[2].log(), "member started");
    for link in &links {
        link.set(Flow::Open);
    }
    let events = wait_events(&inbox, 2);
    assert_eq!(events.len(), 2, "{events:?}");
    assert_eq!(events[1]["event_action"], "resolve");
    assert_eq!(events[1]["dedup_key"], page["dedup_key"]);
}
