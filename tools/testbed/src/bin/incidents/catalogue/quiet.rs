//! Times at which regraft must not do anything.

use super::{SURGE, loaded, measured, shop};
use crate::configuration::platform;
use crate::expected::Expected::{Cordoned, Incidents, Keeps, Paged, Pages, Ready, Repairs, Runs};
use crate::history::History;
use crate::incident::{Incident, NodeFault, Presence, Sight, Step, incident};
use crate::manifests::{server, settings};
use crate::stage::{Build, Place};

/// More failing servers than a storm needs.
const SERVERS: [&str; 6] = ["web", "cart", "search", "orders", "prices", "pictures"];

pub(super) fn incidents(minutes: u64) -> Vec<Incident> {
    let all = [
        healthy(minutes),
        storm(),
        silent_kubelet(),
        api_server(),
        prometheus(),
    ];
    let quiet = |it: Incident| it.expect([Repairs(0), Keeps("web")]);
    all.map(quiet).into()
}

fn healthy(minutes: u64) -> Incident {
    let about = "nothing happens, with visitors, metrics and the duty `nodes`";
    let files = [shop().spread().file(), platform()];
    measured("healthy-stretch", about, files, History::CALM)
        .on(Place::Own(2, Build::Measured))
        .stay(60 * minutes)
        .until(Sight::Measured)
        .expect([Incidents(&[]), Pages(0), Ready("web", 2, 2)])
}

/// Each service has a release to blame.
fn storm() -> Incident {
    let files = |tag| SERVERS.map(|name| server(name, tag).replicas(1).needs_database().file());
    incident(
        "storm-without-a-commit",
        "six services fail at once",
        files("1.0"),
    )
    .innocent(files("1.1"))
    .step(Step::Database(Presence::Away))
    .until(Sight::Failure)
    .stay(60)
    .step(Step::Database(Presence::There))
    .expect([Paged, Runs("web", "1.1"), Ready("web", 1, 1)])
}

fn silent_kubelet() -> Incident {
    let web = server("web", "1.0").spread();
    let about = "one of two kubelets is stopped for two minutes, with the duty `nodes`";
    let played = incident("silent-kubelet", about, [web.file(), platform()])
        .on(Place::Own(2, Build::Usual))
        .innocent([web.version("1.1").file()])
        .step(Step::Nodes(1, NodeFault::Kubelet(Presence::Away)))
        .stay(120)
        .step(Step::Nodes(1, NodeFault::Kubelet(Presence::There)));
    still_works(played).expect([Cordoned(0)])
}

fn api_server() -> Incident {
    let about = "the API server is killed twice, with the duty `nodes`";
    let played = incident(
        "api-server-restart",
        about,
        [server("web", "1.0").file(), platform()],
    )
    .on(Place::Own(1, Build::Usual))
    .innocent([server("web", "1.1").file()])
    .step(Step::RestartApiServer)
    .stay(15)
    .step(Step::RestartApiServer)
    .stay(15);
    still_works(played).expect([Incidents(&[])])
}

/// A regraft that hangs does nothing either. So it has to apply and verify one more commit.
fn still_works(played: Incident) -> Incident {
    played
        .step(Step::Require(Keeps("web")))
        .push(
            "Add settings",
            [settings("ConfigMap", "web", "currency", "EUR")],
        )
        .until(Sight::Verified)
        .expect([Runs("web", "1.1"), Ready("web", 2, 2)])
}

/// The surge that follows would be reason for more pods, if anybody measured it.
fn prometheus() -> Incident {
    let about = "Prometheus is killed, and then more visitors come";
    loaded("prometheus-gone", about)
        .step(Step::KillPrometheus)
        .step(SURGE)
        .stay(75)
        .expect([Runs("web", "1.0"), Ready("web", 2, 2)])
}
