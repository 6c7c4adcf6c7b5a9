//! Who is to blame: regraft takes back what broke a service, and nothing else.

use crate::expected::Expected::{Blames, Incidents, Pages, Repairs, Runs};
use crate::expected::ROLLBACK;
use crate::incident::{Incident, Presence, Sight, Step, incident};
use crate::manifests::{Server, file, server, settings};
use crate::stage::{Build, Place};

const BAD_RELEASE: &str = "Release web 2.0";

pub(super) fn incidents() -> Vec<Incident> {
    vec![
        config_map_helps(),
        variable_helps(),
        change_during_outage(),
        release_on_lost_node(),
        busy_repository(),
        two_teams(),
        fails_once_verified(
            "verified-then-dead",
            "a release hangs after a while",
            "2.0-dead",
        ),
        fails_once_verified("verified-then-leaks", "a release leaks memory", "2.0-leak"),
        next_restart(),
        same_files_again(),
        fails_again(),
        slow_start(),
        next_release_helps(),
        put_back(),
        edited_by_hand(),
    ]
}

/// A server that ends when the database is away, unless it is told to do without.
fn needy() -> Server {
    server("web", "1.0").needs_database()
}

/// The database goes away, which no commit did.
fn outage(incident: Incident) -> Incident {
    incident
        .until(Sight::Verified)
        .step(Step::Database(Presence::Away))
        .until(Sight::Failure)
}

/// While the outage lasts, regraft may ask whether a person's fix should go again.
fn fixed(incident: Incident) -> Incident {
    outage(incident).may_propose(ROLLBACK)
}

fn config_map_helps() -> Incident {
    let web = needy().variable_from("SHOP_ALONE", "alone");
    let alone = |value| settings("ConfigMap", "web", "alone", value);
    let begun = incident(
        "config-map-helps",
        "the database is away, and a person's ConfigMap helps",
        [web.file(), alone("false")],
    );
    fixed(begun)
        .stay(10)
        .push("Do without the database", [alone("true")])
        .expect([Repairs(0), Runs("web", "1.0")])
}

fn variable_helps() -> Incident {
    let begun = incident(
        "variable-helps",
        "the database is away, and a person's variable helps",
        [needy().file()],
    );
    fixed(begun)
        .push(
            "Do without the database",
            [needy().variable("SHOP_ALONE", "true").file()],
        )
        .expect([Repairs(0), Runs("web", "1.0")])
}

fn change_during_outage() -> Incident {
    let begun = incident(
        "change-during-outage",
        "the database is away, and a person changes what does not help",
        [needy().file()],
    );
    fixed(begun)
        .push("Log more", [needy().variable("LOG", "debug").file()])
        .stay(45)
        .step(Step::Database(Presence::There))
        .expect([Repairs(0), Runs("web", "1.0")])
}

fn release_on_lost_node() -> Incident {
    let web = |tag| server("web", tag).rollout_deadline(30).file();
    incident(
        "release-on-lost-node",
        "a good release rolls out while the node is not ready",
        [web("1.0")],
    )
    .on(Place::Own(1, Build::Usual))
    .until(Sight::Verified)
    .step(Step::Kubelet(Presence::Away))
    .push("Release web 1.1", [web("1.1")])
    // The rollout's deadline passes.
    .stay(60)
    .step(Step::Kubelet(Presence::There))
    .expect([Repairs(0), Runs("web", "1.1")])
}

fn busy_repository() -> Incident {
    let dollars = |tag| server("web", tag).variable("SHOP_CURRENCY", "USD").file();
    let (web, cart) = (server("web", "1.0"), server("cart", "1.0"));
    incident(
        "busy-repository",
        "of five commits to three places one is bad",
        [web.file(), cart.file()],
    )
    .until(Sight::Verified)
    .commit("Sell in dollars", [dollars("1.0")])
    .commit("Release cart 1.1", [server("cart", "1.1").file()])
    .push(BAD_RELEASE, [dollars("2.0-crash")])
    .push("Say what this is", [file("README.md", &[&"The shop.\n"])])
    .expect([
        Repairs(1),
        Incidents(&["Verified"]),
        Runs("web", "1.0"),
        Runs("cart", "1.1"),
    ])
}

/// Each failure has a cause of its own, so they are no storm, however few workloads make one.
fn two_teams() -> Incident {
    incident(
        "two-teams",
        "two teams push unrelated bad releases at the same time",
        [server("web", "1.0").file(), server("cart", "1.0").file()],
    )
    .policy("stormWorkloads", "1")
    .until(Sight::Verified)
    .commit("Release cart 2.0", [server("cart", "2.0-crash").file()])
    .push(BAD_RELEASE, [server("web", "2.0-crash").file()])
    .expect([
        Repairs(2),
        Incidents(&["Verified", "Verified"]),
        Pages(0),
        Runs("web", "1.0"),
        Runs("cart", "1.0"),
    ])
}

/// When a release was healthy for long enough to go back to, its commit is one of several possible causes.
fn fails_once_verified(name: &'static str, about: &'static str, tag: &'static str) -> Incident {
    incident(name, about, [server("web", "1.0").file()])
        .until(Sight::Verified)
        .push(BAD_RELEASE, [server("web", tag).file()])
        .until(Sight::Verified)
        .may_propose(ROLLBACK)
        .expect([Incidents(&["Proposed"]), Blames(BAD_RELEASE), Repairs(0)])
}

fn next_restart() -> Incident {
    let web = server("web", "1.0").variable_from("SHOP_CURRENCY", "currency");
    let currency = |value| settings("ConfigMap", "web", "currency", value);
    incident(
        "next-restart",
        "a ConfigMap breaks only pods that start later",
        [web.file(), currency("EUR")],
    )
    .until(Sight::Verified)
    .push("Sell in euros", [currency("EURO")])
    .until(Sight::Verified)
    .step(Step::Kubectl("delete pod --selector=app=web --wait=false"))
    .may_propose(ROLLBACK)
    .expect([
        Incidents(&["Proposed"]),
        Blames("Sell in euros"),
        Repairs(0),
    ])
}

fn same_files_again() -> Incident {
    let bad = server("web", "2.0-crash").file();
    incident(
        "same-files-again",
        "what a person had to mend is pushed once more",
        [bad.clone()],
    )
    // There is nothing to go back to yet.
    .until(Sight::Decision)
    .push("Release web 1.0", [server("web", "1.0").file()])
    .until(Sight::Verified)
    .push(BAD_RELEASE, [bad])
    .expect([
        Incidents(&["Escalated", "Verified"]),
        Repairs(1),
        Runs("web", "1.0"),
    ])
}

fn fails_again() -> Incident {
    let begun = incident(
        "fails-again",
        "the database goes away twice, minutes apart",
        [needy().file()],
    );
    outage(begun)
        .until(Sight::Decision)
        .step(Step::Database(Presence::There))
        .stay(90)
        .step(Step::Database(Presence::Away))
        .expect([Incidents(&["Escalated", "Escalated"]), Pages(2), Repairs(0)])
}

fn slow_start() -> Incident {
    incident(
        "slow-start",
        "a good release takes its time to get ready",
        [server("web", "1.0").file()],
    )
    .until(Sight::Verified)
    .push("Release web 1.1", [server("web", "1.1-slow").file()])
    .expect([Repairs(0), Incidents(&[]), Runs("web", "1.1-slow")])
}

fn next_release_helps() -> Incident {
    incident(
        "next-release-helps",
        "a person is faster than the repair, or as fast",
        [server("web", "1.0").file()],
    )
    .until(Sight::Verified)
    .push(BAD_RELEASE, [server("web", "2.0-crash").file()])
    .until(Sight::Failure)
    .push("Release web 1.1", [server("web", "1.1").file()])
    .may_commit(ROLLBACK)
    .expect([Runs("web", "1.1")])
}

fn put_back() -> Incident {
    let bad = server("web", "2.0-crash").file();
    incident(
        "put-back",
        "a person wants what regraft took back",
        [server("web", "1.0").file()],
    )
    .until(Sight::Verified)
    .push(BAD_RELEASE, [bad.clone()])
    .until(Sight::Decision)
    .push("Release web 2.0 after all", [bad])
    .stay(40)
    .expect([Repairs(1), Incidents(&["Verified", "Escalated"])])
}

fn edited_by_hand() -> Incident {
    incident(
        "edited-by-hand",
        "a person breaks a server without a commit",
        [server("web", "1.0").file()],
    )
    .until(Sight::Verified)
    .step(Step::Kubectl(
        "set image deployment/web web=registry.example.com/shop:2.0-crash",
    ))
    .expect([Repairs(0), Runs("web", "1.0")])
}
