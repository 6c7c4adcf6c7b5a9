//! Probes and scrapes are no traffic: they make no release good.

use crate::scenarios::services::{Services, server};
use crate::world::World;
use crate::world::git::FLEET;
use crate::world::metrics::series;
use regraft_engine::{Event, Moment};
use regraft_model::config::MetricsSpec;
use regraft_model::history::{Release, ReleaseVerdict};
use regraft_model::measure::{Count, Counted, Counts, Metric, Series};
use regraft_model::probes::Requester;
use regraft_model::{Seconds, TargetKey, Timestamp};

const PROBES: &str = "          livenessProbe: {httpGet: {path: /healthz, port: 80}}
          readinessProbe: {httpGet: {path: /healthz, port: 80}}
";
/// Two pods, each with two probes and a scrape every 15 seconds.
const PROBES_PER_S: f64 = 2.0 * (0.2 + 1.0 / 15.0);

/// The kinds of answers that `web` gives, each with its rate.
type Answers<'a> = &'a [(Requester, Count, f64)];

/// What the metrics of a cluster offer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    /// As Prometheus does.
    Counts,
    /// As pushed metrics do.
    Rates,
    /// Rates of a service without its namespace, as Datadog does.
    Traces,
}

/// `web` calls `db`, which has no metrics.
struct Staging {
    world: Services,
    source: Source,
    spec: MetricsSpec,
}

fn web(version: u32) -> (&'static str, String) {
    let file = server("web", version, "http://db:80");
    ("web", file.replacen("---", &format!("{PROBES}---"), 1))
}

/// The newest first.
fn releases(world: &World, name: &str) -> Vec<Release> {
    let key = TargetKey::new(&name.into(), &"eu".into());
    regraft_state::history::releases(&world.state.store, &key).unwrap()
}

impl Staging {
    fn new(source: Source) -> Self {
        Self {
            world: Services::of(&[web(1), ("db", server("db", 1, ""))]),
            source,
            spec: MetricsSpec::default(),
        }
    }

    /// The newest release of an application, after its new file has run for ten minutes.
    fn release(&mut self, (name, file): (&str, String), answers: Answers<'_>) -> Release {
        self.serve(5, answers);
        self.world.push(&[(name, file)]);
        self.world.settle(name);
        self.serve(10, answers);
        self.newest(name)
    }

    fn newest(&self, name: &str) -> Release {
        releases(&self.world, name).remove(0)
    }

    fn serve(&mut self, minutes: usize, answers: Answers<'_>) {
        for _ in 0..minutes {
            self.world.wait(60);
            self.send_rates(answers);
            if self.source == Source::Counts {
                self.send_counts(answers);
            }
        }
    }

    fn series<M>(&self, metric: M, value: f64) -> Series<M> {
        let values = vec![(Timestamp(self.world.now), value)];
        let mut one = series("web-5d4f9", metric, values);
        if self.source == Source::Traces {
            (one.namespace, one.controller) = (String::new(), "service/web".to_owned());
        }
        one
    }

    fn send_rates(&mut self, answers: Answers<'_>) {
        let mut all = Vec::new();
        for &(requester, count, rate) in answers {
            let part = match count {
                Count::Failed => Some(Metric::Errors),
                _ => requester.metric(),
            };
            let metrics = [Metric::Requests].into_iter().chain(part);
            all.extend(metrics.map(|metric| self.series(metric, rate)));
        }
        self.world.send(Event::Measured {
            cluster: "eu".into(),
            spec: self.spec.clone(),
            moment: Moment::Now,
            outcome: Ok(all),
        });
    }

    fn send_counts(&mut self, answers: Answers<'_>) {
        let all = answers.iter().map(|&(requester, count, rate)| {
            let counted = Counted {
                count,
                proxy: String::new(),
                requester,
            };
            self.series(counted, 60.0 * rate)
        });
        let counts = Counts {
            namespaces: ["shop".to_owned()].into(),
            after: Timestamp(self.world.now - 60_000),
            until: Timestamp(self.world.now),
            step: Seconds(60),
            series: all.collect(),
        };
        self.world.send(Event::Counted {
            cluster: "eu".into(),
            spec: self.spec.clone(),
            counts: vec![counts],
        });
    }
}

fn successes(requester: Requester, rate: f64) -> (Requester, Count, f64) {
    (requester, Count::Succeeded, rate)
}

#[test]
fn a_release_is_good_only_by_the_requests_of_users() {
    use ReleaseVerdict::{Good, TooLittleTraffic};
    let probes = successes(Requester::Probe, PROBES_PER_S);
    let unlabelled = |users: f64| successes(Requester::Anyone, PROBES_PER_S + users);
    for source in [Source::Counts, Source::Rates, Source::Traces] {
        for (answers, expected) in [
            (vec![probes], TooLittleTraffic),
            (vec![unlabelled(0.0)], TooLittleTraffic),
            (vec![probes, successes(Requester::UserOrProbe, 0.2)], Good),
            (vec![unlabelled(1.0)], Good),
            (vec![successes(Requester::User, 0.2)], Good),
        ] {
            let release = Staging::new(source).release(web(2), &answers);
            assert_eq!(release.result, expected, "{source:?} {answers:?}");
        }
    }
}

#[test]
fn a_release_that_failed_only_while_the_metrics_were_lost_waits_for_an_hour() {
    let well = [successes(Requester::User, 5.0)];
    for (count, has_failed) in [(Count::Succeeded, false), (Count::Failed, true)] {
        let mut staging = Staging::new(Source::Counts);
        staging.serve(10, &well);
        staging.world.push(&[web(2)]);
        staging.world.settle("web");
        for answers in [[(Requester::User, count, 5.0)], well] {
            for _ in 0..4 {
                staging.world.wait(60);
                let refusal = Err("connection refused".to_owned());
                staging.world.measure(Moment::Now, refusal);
                // The edge reads these from the history, once the source is back.
                staging.send_counts(&answers);
            }
        }
        staging.serve(15, &well);
        let key = TargetKey::new(&"web".into(), &"eu".into());
        let missed = staging.world.view().statuses[&key].missed_failure();
        assert_eq!(missed.is_some(), has_failed, "{missed:?}");
        assert_eq!(staging.newest("web").result.is_verified(), !has_failed);
        staging.serve(50, &well);
        assert_eq!(staging.newest("web").result, ReleaseVerdict::Good);
    }
}

#[test]
fn the_probes_of_a_caller_say_nothing_about_its_database() {
    for (users, expected) in [
        (0.0, ReleaseVerdict::TooLittleTraffic),
        (1.0, ReleaseVerdict::Good),
    ] {
        let answers = [successes(Requester::Anyone, PROBES_PER_S + users)];
        let release = Staging::new(Source::Counts).release(("db", server("db", 2, "")), &answers);
        assert_eq!(release.result, expected);
    }
}

#[test]
fn an_idle_cluster_does_not_weaken_the_mark_of_a_bad_version() {
    for (users, is_weakened) in [(0.0, false), (1.0, true)] {
        let mut staging = Staging::new(Source::Counts);
        let world = &mut staging.world;
        world.push(&[("db", server("db", 1, "").replace("db:1", "web:2"))]);
        world.crash("db", "panic");
        world.until(|world| releases(world, "db").len() == 3);
        world.settle("db");
        world.until(|world| !world.view().bad_versions.is_empty());
        staging.release(
            web(2),
            &[successes(Requester::Anyone, PROBES_PER_S + users)],
        );
        let marks = staging.world.view().bad_versions.values();
        assert_eq!(
            Vec::from_iter(marks.map(|mark| mark.is_weakened)),
            [is_weakened]
        );
    }
}

#[test]
fn successful_probes_do_not_pass_a_release_that_fails_every_user() {
    let answers = [
        successes(Requester::Anyone, PROBES_PER_S),
        (Requester::Anyone, Count::Rejected, 0.5),
    ];
    let release = Staging::new(Source::Counts).release(web(2), &answers);
    assert_eq!(release.result, ReleaseVerdict::Pending);
    assert_eq!(release.figures[0].after.successes, Some(0));
}

#[test]
fn the_failed_probes_of_starting_pods_do_not_hold_up_a_verdict() {
    let mut staging = Staging::new(Source::Counts);
    let probes = successes(Requester::Anyone, PROBES_PER_S);
    staging.serve(5, &[probes]);
    staging.world.push(&[web(2)]);
    staging.world.wait(30);
    staging.send_counts(&[probes, (Requester::Anyone, Count::Failed, 0.6)]);
    staging.world.settle("web");
    staging.serve(10, &[probes]);
    assert_eq!(
        staging.newest("web").result,
        ReleaseVerdict::TooLittleTraffic
    );
}

#[test]
fn traces_that_two_clusters_share_make_no_release_good() {
    for (other_env, expected) in [
        ("prod", ReleaseVerdict::TooLittleTraffic),
        ("test", ReleaseVerdict::Good),
    ] {
        let mut staging = Staging::new(Source::Traces);
        let spec = |env: &str| {
            format!("spec: {{metrics: {{credentials: datadog, labels: {{env: {env}}}}}}}\n")
        };
        let clusters = format!(
            "metadata: {{name: eu}}\n{}---\napiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{name: us}}\n{}",
            spec("prod"),
            spec(other_env)
        );
        staging.world.git.commit("Read Datadog", |files| {
            let fleet = files[FLEET].replace("metadata: {name: eu}\n", &clusters);
            files.insert(FLEET.to_owned(), fleet);
        });
        staging.world.push(&[]);
        staging.spec.credentials = "datadog".to_owned();
        staging.spec.labels = [("env".to_owned(), "prod".to_owned())].into();
        let release = staging.release(web(2), &[successes(Requester::Anyone, 20.0)]);
        assert_eq!(release.result, expected);
    }
}
