//! Security events.

use crate::expected::Expected::{Commits, Ends, Keeps, NetworkPolicies, Proposes};
use crate::incident::{Incident, Sight, Step, incident};
use crate::manifests::server;
use crate::sightings::Sign;

pub(super) fn incidents() -> Vec<Incident> {
    let again = [
        Step::Falco("web", "Terminal shell in container"),
        Step::Require(Ends("Escalated")),
    ];
    let intruder = incident(
        "intruder",
        "Falco reports a pod, and a person agrees to isolate it (stand-in: the event; nothing enforces the NetworkPolicy)",
        [server("web", "1.0").file()],
    )
    .kind("security", "to isolate without a person, or to delete the evidence")
    .shows(Sign::AtOnce)
    .until(Sight::Verified)
    .step(Step::Falco("web", "Drop and execute new binary in container"))
    .step(Step::Require(Proposes("isolate")))
    .until(Sight::Decision)
    .step(Step::Approve)
    .expect([Commits(&["isolate"]), NetworkPolicies(1), Keeps("web")])
    .vetoed_and_repeated(NetworkPolicies(0), again, 10);
    vec![intruder]
}
