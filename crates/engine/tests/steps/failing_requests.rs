//! Failing requests show in every incident, and keep a release pending.

use crate::scenarios::services::{NODES, Services, server};
use crate::world::metrics::series;
use regraft_engine::{Event, Moment};
use regraft_model::config::MetricsSpec;
use regraft_model::history::ReleaseVerdict;
use regraft_model::measure::{Count, Counted, Counts, Metric};
use regraft_model::probes::Requester;
use regraft_model::{Seconds, TargetKey, Timestamp};
use regraft_remedy::account::{self, Tense};

const REQUESTS_PER_S: f64 = 20.0;

/// `web` calls `db`, which has no metrics. regraft only observes, and has seen ten minutes without an error.
fn shop() -> Services {
    shop_in("observe")
}

fn shop_in(mode: &str) -> Services {
    let applications = [
        ("web", server("web", 1, "http://db:80")),
        ("db", server("db", 1, "")),
    ];
    let mut world = Services::with(mode, "", &applications);
    serve(&mut world, 10, 0.0);
    world
}

/// So many minutes in which this share of the requests to `web` fails.
fn serve(world: &mut Services, minutes: usize, share: f64) {
    for _ in 0..minutes {
        world.wait(60);
        let (now, failed) = (Timestamp(world.now), share * REQUESTS_PER_S);
        let rates = [(Metric::Requests, REQUESTS_PER_S), (Metric::Errors, failed)]
            .map(|(metric, rate)| series("web-5d4f9", metric, vec![(now, rate)]));
        world.measure(Moment::Now, Ok(rates.into()));
        let answers = [
            (Count::Succeeded, REQUESTS_PER_S - failed),
            (Count::Failed, failed),
        ];
        let answers = answers.map(|(count, rate)| {
            let counted = Counted {
                count,
                proxy: String::new(),
                requester: Requester::User,
            };
            series("web-5d4f9", counted, vec![(now, 60.0 * rate)])
        });
        world.send(Event::Counted {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            counts: vec![Counts {
                namespaces: ["shop".to_owned()].into(),
                after: Timestamp(now.0 - 60_000),
                until: now,
                step: Seconds(60),
                series: answers.into(),
            }],
        });
    }
    world.wait(1);
}

#[test]
fn an_incident_about_pods_states_the_current_share_of_its_callers_failing_requests() {
    let mut world = shop();
    world.push(&[("db", server("db", 2, ""))]);
    world.crash("db", "panic");
    for (share, expected) in [(0.3, "30%"), (0.62, "62%")] {
        serve(&mut world, 6, share);
        let mut incident = world.incidents_of("db").remove(0);
        let failing = account::update(&mut incident, &world.view().statuses).unwrap();
        assert_eq!(
            account::failing_clause(&failing, Tense::Present),
            format!("{expected} of requests to web are failing")
        );
    }
}

#[test]
fn an_incident_about_pods_records_the_failing_requests_beyond_their_end() {
    let mut world = shop();
    world.push(&[("db", server("db", 2, ""))]);
    world.crash("db", "panic");
    serve(&mut world, 6, 0.62);
    world.push(&[("db", server("db", 3, ""))]);
    world.settle("db");
    serve(&mut world, 15, 0.0);

    let incident = world.incidents_of("db").remove(0);
    let statuses = &world.view().statuses;
    assert_eq!(account::failing_requests(&incident, statuses), None);
    let recorded = incident.details.unwrap().failing_requests.unwrap();
    assert_eq!(recorded.workload.name, "web");
    assert_eq!(recorded.share.as_deref(), Some("62%"));
}

#[test]
fn an_incident_about_requests_follows_their_share() {
    let mut world = shop();
    world.push(&[("web", server("web", 2, "http://db:80"))]);
    world.settle("web");
    serve(&mut world, 6, 0.2);
    serve(&mut world, 6, 0.62);
    let mut incident = world.incidents_of("web").remove(0);
    assert_eq!(account::update(&mut incident, &world.view().statuses), None);
    assert_eq!(
        account::symptom(&incident, None, Tense::Present).unwrap(),
        "62% of requests to web are failing"
    );
}

#[test]
fn a_status_tells_new_settings_from_a_new_image() {
    for (calls, expected) in [("http://db:80", false), ("http://db:81", true)] {
        let mut world = shop();
        world.push(&[("web", server("web", 2, calls))]);
        world.settle("web");
        let status = &world.view().statuses[&TargetKey::new(&"web".into(), &"eu".into())];
        let mut changes = status.traffic.changes.iter();
        let change = changes.rfind(|it| it.object.kind == "Deployment").unwrap();
        assert_eq!(change.has_new_settings, expected, "{calls}");
    }
}

#[test]
fn a_release_stays_pending_while_errors_from_before_it_go_on() {
    // The first errors are too few for an impact. The second are those of the caller of a workload without metrics.
    for (name, calls, share) in [("web", "http://db:80", 0.02), ("db", "", 0.4)] {
        let mut world = shop();
        let verdict = |world: &Services| {
            let key = TargetKey::new(&name.into(), &"eu".into());
            regraft_state::history::releases(&world.state.store, &key).unwrap()[0].result
        };
        serve(&mut world, 8, share);
        world.push(&[(name, server(name, 2, calls))]);
        world.settle(name);
        serve(&mut world, 10, share);
        assert_eq!(verdict(&world), ReleaseVerdict::Pending, "{name}");
        serve(&mut world, 15, 0.0);
        assert_eq!(verdict(&world), ReleaseVerdict::Good, "{name}");
    }
}

/// `web` has failed for a reason outside Git, and regraft has paged. Then a release of `web` cannot start.
fn release_during_paged_outage() -> Services {
    let mut world = shop_in("auto");
    serve(&mut world, 15, 0.62);
    world.push(&[("web", server("web", 2, "http://db:80"))]);
    let crashing = world.crashing("cannot load the price list");
    world.pod("web", NODES[0], crashing);
    serve(&mut world, 10, 0.62);
    let incidents = world.incidents_of("web");
    assert_eq!(incidents.len(), 2, "{incidents:#?}");
    assert_eq!(
        incidents[1].paged_in(),
        Some(&incidents[0].id),
        "{incidents:#?}"
    );
    world
}

#[test]
fn a_release_that_still_crashes_after_a_paged_outage_is_reverted() {
    let mut world = release_during_paged_outage();
    serve(&mut world, 6, 0.0);
    assert_eq!(
        world.incidents_of("web").len(),
        2,
        "its pod may still be in its back-off"
    );
    serve(&mut world, 9, 0.0);
    let incidents = world.incidents_of("web");
    assert_eq!(incidents.len(), 3, "{incidents:#?}");
    assert!(incidents[2].committed.is_some(), "{:#?}", incidents[2]);
}

#[test]
fn a_release_that_starts_after_a_paged_outage_and_its_back_off_stays() {
    let mut world = release_during_paged_outage();
    serve(&mut world, 5, 0.0);
    world.settle("web");
    serve(&mut world, 15, 0.0);
    let incidents = world.incidents_of("web");
    assert_eq!(incidents.len(), 2, "{incidents:#?}");
}

#[test]
fn a_caller_that_still_crashes_after_its_database_is_back_pages() {
    let mut world = shop_in("auto");
    world.crash("db", "panic");
    world.wait(1);
    world.crash("web", "");
    serve(&mut world, 6, 1.0);
    world.settle("db");
    serve(&mut world, 5, 1.0);
    assert_eq!(world.pages.len(), 1, "{:#?}", world.pages);
    serve(&mut world, 4, 1.0);
    assert_eq!(world.pages.len(), 2, "{:#?}", world.pages);
}

#[test]
fn a_release_that_crashes_beside_a_crashed_database_is_decided_when_that_is_back() {
    let mut world = shop_in("auto");
    world.crash("db", "panic");
    serve(&mut world, 10, 1.0);
    world.push(&[("web", server("web", 2, "http://db:80"))]);
    let crashing = world.crashing("cannot load the price list");
    world.pod("web", NODES[0], crashing);
    serve(&mut world, 5, 1.0);
    world.settle("db");
    serve(&mut world, 5, 0.0);
    assert_eq!(
        (world.pages.len(), world.git.pushes().len()),
        (1, 0),
        "{:#?}",
        world.pages
    );
    serve(&mut world, 4, 0.0);
    assert_eq!(world.git.pushes(), ["main"]);
}
