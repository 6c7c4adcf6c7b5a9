//! Which workloads depend on metrics, and what else waits for them.

use super::{blind_spots, is_verified, status, verdict};
use crate::scenarios::services::{Services, server};
use crate::world::git::FLEET;
use crate::world::{assert_contains, metrics};
use regraft_engine::{Event, Moment};
use regraft_model::Timestamp;
use regraft_model::config::MetricsSpec;
use regraft_model::history::ReleaseVerdict::{Pending, TooLittleTraffic};
use regraft_model::incident::OutcomeKind;
use regraft_model::measure::{Metric, Series};
use regraft_model::sight::EvidenceSource::Metrics;
use regraft_model::sight::SourceFault;

/// The pods of a service, and their requests a second if they export any.
fn reading(world: &Services, name: &str, requests: Option<f64>) -> Vec<Series> {
    let rates = requests.map(|rate| [(Metric::Requests, rate), (Metric::Errors, 0.0)]);
    let values = rates.into_iter().flatten().chain([(Metric::Pods, 2.0)]);
    let (controller, now) = (format!("{name}-bcdfg"), Timestamp(world.now));
    values
        .map(|(metric, value)| metrics::series(&controller, metric, vec![(now, value)]))
        .collect()
}

fn serve(world: &mut Services, name: &str, requests: Option<f64>, minutes: usize) {
    for _ in 0..minutes {
        world.wait(60);
        let series = reading(world, name, requests);
        world.measure(Moment::Now, Ok(series));
    }
}

fn fail(world: &mut Services) {
    world.measure(Moment::Now, Err("connection refused".to_owned()));
}

fn release(world: &mut Services, name: &str) {
    world.push(&[(name, server(name, 2, ""))]);
    world.settle(name);
}

fn configure(world: &mut Services, from: &str, to: &str) {
    world.git.commit("Configure", |files| {
        let text = files[FLEET].replace(from, to);
        files.insert(FLEET.to_owned(), text);
    });
    world.push(&[]);
}

#[test]
fn a_source_that_was_never_there_holds_no_release_up() {
    let mut world = Services::of(&[("web", server("web", 1, ""))]);
    fail(&mut world);
    release(&mut world, "web");
    world.wait(600);
    assert_eq!(blind_spots(&world, "web"), []);
    assert_eq!(verdict(&world, "web"), TooLittleTraffic);
    assert_eq!(world.pages, []);
}

#[test]
fn a_release_that_ends_the_series_of_a_service_waits_only_if_the_service_was_busy() {
    for (requests, expected) in [(0.0, TooLittleTraffic), (10.0, Pending)] {
        let mut world = Services::of(&[("web", server("web", 1, ""))]);
        serve(&mut world, "web", Some(requests), 5);
        release(&mut world, "web");
        serve(&mut world, "web", None, 15);
        assert_eq!(verdict(&world, "web"), expected, "{requests}");
    }
}

#[test]
fn a_service_that_comes_back_from_zero_replicas_without_requests_is_no_blind_spot() {
    let mut world = Services::of(&[("web", server("web", 1, ""))]);
    serve(&mut world, "web", Some(10.0), 5);
    let stopped = server("web", 1, "").replace("replicas: 2", "replicas: 0");
    world.push(&[("web", stopped)]);
    crate::parked::stop(&mut world, "web");
    serve(&mut world, "web", None, 10);
    release(&mut world, "web");
    serve(&mut world, "web", None, 15);
    assert_eq!(blind_spots(&world, "web"), []);
    assert_eq!(verdict(&world, "web"), TooLittleTraffic);
}

#[test]
fn removing_the_metrics_from_the_cluster_retires_them() {
    const URL: &str = "http://prometheus.example.com";
    let plain = "metadata: {name: eu}\n";
    let measured = format!("{plain}spec: {{metrics: {{url: '{URL}'}}}}\n");
    let mut world = Services::of(&[("web", server("web", 1, ""))]);
    configure(&mut world, plain, &measured);
    world.wait(60);
    let series = reading(&world, "web", Some(10.0));
    world.send(Event::Measured {
        cluster: "eu".into(),
        spec: MetricsSpec {
            url: URL.to_owned(),
            ..MetricsSpec::default()
        },
        moment: Moment::Now,
        outcome: Ok(series),
    });
    world.wait(300);
    assert_eq!(
        blind_spots(&world, "web"),
        [(Metrics, SourceFault::Failing)]
    );
    configure(&mut world, &measured, plain);
    release(&mut world, "web");
    world.wait(600);
    assert_eq!(blind_spots(&world, "web"), []);
    assert!(is_verified(&world, "web"));
}

#[test]
fn an_application_waits_for_a_release_of_its_dependency_that_regraft_cannot_see() {
    let mut world = Services::of(&["db", "web"].map(|name| (name, server(name, 1, ""))));
    configure(
        &mut world,
        "path: apps/web",
        "dependsOn: [db], path: apps/web",
    );
    serve(&mut world, "db", Some(10.0), 5);
    fail(&mut world);
    world.push(&["db", "web"].map(|name| (name, server(name, 2, ""))));
    world.settle("db");
    world.wait(60);
    assert_contains(
        &status(&world, "web").sync.message,
        "regraft cannot tell whether db is healthy in eu, because regraft cannot see its metrics",
    );
}

#[test]
fn a_rollback_that_regraft_cannot_measure_is_not_verified_and_marks_no_version() {
    let mut world = Services::of(&[("web", server("web", 1, ""))]);
    serve(&mut world, "web", Some(10.0), 5);
    fail(&mut world);
    world.push(&[("web", server("web", 2, ""))]);
    world.crash("web", "no such table");
    world.until(|world| !world.git.requests.is_empty());
    world.push(&[]);
    world.settle("web");
    world.wait(1800);
    let outcome = world.newest_incident().outcome.unwrap();
    assert_eq!(outcome.kind, OutcomeKind::Unverified, "{outcome:?}");
    assert_contains(&outcome.message, "regraft cannot read the metrics of eu");
    assert!(world.view().bad_versions.is_empty());
}
