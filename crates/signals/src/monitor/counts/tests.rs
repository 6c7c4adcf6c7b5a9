use super::*;
use crate::tests::noise::Noise;
use regraft_model::impact::InEffect;
use regraft_model::probes::Requester;
use regraft_model::workload::DEPLOYMENT;

/// The release comes after this many seconds.
const RELEASE_S: i64 = 900;
const SEEDS: u64 = 20;

fn at(after_release_s: i64) -> Timestamp {
    Timestamp((RELEASE_S + after_release_s) * 1000)
}

fn release() -> [NearbyChange; 1] {
    let change = ObjectChange {
        object: DEPLOYMENT.key("shop", "web"),
        before: String::new(),
        revision: "new".into(),
        at: at(0),
        cuts_off: false,
        drops_port: false,
        has_new_settings: false,
        verification: None,
        previous: None,
        in_effect: Some(InEffect {
            from: at(0),
            until: at(10),
            is_in_place: false,
        }),
    };
    [NearbyChange {
        change,
        started_at: Some(at(10)),
    }]
}

/// The first confirmed impact within 15 minutes, with its time. `rates` has the answers a second, in the order of `sorts`.
fn confirmed<const N: usize>(
    seed: u64,
    releases: &[NearbyChange],
    rates: impl Fn(i64) -> [f64; N],
) -> Option<(i64, Impact)> {
    confirmed_behind("", seed, releases, rates)
}

/// The same for a service whose series name a proxy. The proxy `public` lacks routes, and `internal` blocks.
fn confirmed_behind<const N: usize>(
    proxy: &str,
    seed: u64,
    releases: &[NearbyChange],
    rates: impl Fn(i64) -> [f64; N],
) -> Option<(i64, Impact)> {
    all_confirmed(proxy, seed, releases, rates).next()
}

fn all_confirmed<const N: usize>(
    proxy: &str,
    seed: u64,
    releases: &[NearbyChange],
    rates: impl Fn(i64) -> [f64; N],
) -> impl Iterator<Item = (i64, Impact)> {
    let (mut random, mut counters) = (Noise::new(seed), Counters::default());
    let key = DEPLOYMENT.key("shop", "web");
    (-RELEASE_S..900).step_by(15).filter_map(move |now_s| {
        let sorts = [
            Count::Succeeded,
            Count::Rejected,
            Count::Failed,
            Count::Refused,
            Count::Redirected,
            Count::Unrouted,
            Count::Blocked,
            Count::Passed,
            Count::Denied,
            Count::DeniedByProxy,
        ]
        .into_iter()
        .take(N)
        .enumerate();
        let series = sorts.map(|(sort, count)| {
            let mut left: f64 = (now_s - 15..now_s).map(|second| rates(second)[sort]).sum();
            let arrivals = std::iter::repeat_with(|| {
                left += libm::log(random.even());
                left
            });
            let values = vec![(
                at(now_s),
                arrivals.take_while(|left| *left > 0.0).count() as f64,
            )];
            let (controller, proxy) = match count {
                Count::Unrouted => ("public-5d4f9bc7d8", ""),
                Count::Blocked | Count::Passed | Count::DeniedByProxy => {
                    ("internal-5d4f9bc7d8", "")
                }
                _ => ("service/web", proxy),
            };
            Series {
                namespace: "shop".into(),
                controller: controller.into(),
                metric: Counted {
                    count,
                    proxy: proxy.into(),
                    requester: Requester::User,
                },
                values,
            }
        });
        let counts = Counts {
            namespaces: ["shop".to_owned()].into(),
            after: at(now_s - 15),
            until: at(now_s),
            step: Seconds(5),
            series: series.collect(),
        };
        let releases = if now_s < 0 { &[] } else { releases };
        let context = CountContext {
            namespace: "shop",
            confirm_for: Seconds(120),
            releases,
            is_failing: false,
            blamed: None,
            shares_address: false,
            probes: ExpectedProbes::default(),
        };
        counters.take(&counts, &[(&key, context)].into());
        let impact = counters
            .impact(&key, at(now_s), Seconds(60))
            .impacts
            .pop()?;
        (impact.stage == ImpactStage::Confirmed).then_some((now_s, impact))
    })
}

fn from<T: Copy>(onset_s: i64, before: T, after: T) -> impl Fn(i64) -> T {
    move |second| if second < onset_s { before } else { after }
}

#[test]
fn one_error_in_a_hundred_is_found_after_a_release_and_only_then() {
    let rates = from(5, [20.0, 0.5, 0.01], [19.8, 0.5, 0.2]);
    for seed in 0..SEEDS {
        assert!(confirmed(seed, &release(), &rates).is_some(), "{seed}");
        assert_eq!(confirmed(seed, &[], &rates), None);
    }
}

#[test]
fn the_wait_counts_from_an_onset_that_is_known_to_a_scrape() {
    for seed in 0..SEEDS {
        let (after_s, impact) = confirmed(
            seed,
            &release(),
            from(50, [10.0, 0.0, 0.0], [7.0, 0.0, 3.0]),
        )
        .unwrap();
        assert!((170..=200).contains(&after_s), "{after_s}");
        assert!(
            (at(35)..=at(50)).contains(&impact.not_before.unwrap()),
            "{impact:?}"
        );
        assert!((at(50)..=at(60)).contains(&impact.since), "{impact:?}");
    }
}

#[test]
fn rejections_count_only_if_they_replace_successes() {
    let usual = [10.0, 0.3, 0.0];
    for seed in 0..SEEDS {
        let (_, impact) = confirmed(seed, &release(), from(5, usual, [6.8, 3.5, 0.0])).unwrap();
        assert!(!impact.is_uncertain);
        assert!(confirmed(seed, &[], from(5, usual, [2.0, 8.3, 0.0])).is_some());
        assert_eq!(
            confirmed(seed, &release(), from(5, usual, [10.0, 6.0, 0.0])),
            None
        );
    }
}

#[test]
fn the_share_of_server_errors_includes_the_refusals_beside_them() {
    let rates = from(5, [20.0, 0.0, 0.0, 0.0], [8.0, 0.0, 6.0, 6.0]);
    for seed in 0..SEEDS {
        let (_, impact) = confirmed(seed, &release(), &rates).unwrap();
        let share = f64::from(impact.size);
        assert!((0.55..0.65).contains(&share), "{seed}: {share}");
    }
}

#[test]
fn the_silence_before_the_first_request_hides_no_rejections() {
    let rates = |second| match second {
        ..-300 => [0.0; 4],
        -300..5 => [10.0, 0.0, 0.0, 0.0],
        5.. => [8.5, 0.0, 0.0, 1.5],
    };
    for seed in 0..SEEDS {
        assert!(confirmed(seed, &release(), rates).is_some(), "{seed}");
    }
}

#[test]
fn rejections_that_follow_server_errors_without_a_pause_have_their_own_onset() {
    let rates = |second| match second {
        ..-240 => [2.0, 0.0, 0.0, 0.0],
        -240..5 => [1.5, 0.0, 0.5, 0.0],
        5..60 => [1.4, 0.0, 0.2, 0.4],
        60.. => [1.6, 0.0, 0.0, 0.4],
    };
    let dated = (0..SEEDS).filter(|seed| {
        let releases = release();
        let mut impacts = all_confirmed("", *seed, &releases, rates);
        impacts.any(|(_, impact)| impact.rejection.is_some() && impact.since > at(-30))
    });
    let dated = dated.count() as u64;
    assert!(dated >= SEEDS * 9 / 10, "{dated}");
}

#[test]
fn rejections_are_a_denial_if_most_are_401_403_or_429_and_other_requests_succeed() {
    let (refused, denied, denied_by_proxy) = (3, 8, 9);
    let rates = |sort: usize, rate: f64| {
        let mut rates = [0.0; 10];
        (rates[0], rates[sort]) = (10.0 - rate, rate);
        rates
    };
    let mut rerouted = release();
    rerouted[0].change.object.kind = "Ingress".to_owned();
    for (sort, rate, changes, expected) in [
        (denied, 4.0, release(), true),
        (denied_by_proxy, 4.0, rerouted, true),
        (denied, 10.0, release(), false),
        (refused, 4.0, release(), false),
    ] {
        for seed in 0..SEEDS {
            let rates = from(5, rates(sort, 0.0), rates(sort, rate));
            let (_, impact) = confirmed(seed, &changes, rates).unwrap();
            assert_eq!(impact.is_denial, expected, "{sort} {rate} {impact:?}");
        }
    }
}

#[test]
fn steady_errors_and_a_restart_are_no_impact() {
    for seed in 0..SEEDS {
        assert_eq!(confirmed(seed, &release(), |_| [20.0, 2.0, 0.4]), None);
        let restart = |second| {
            if (0..90).contains(&second) {
                [0.0, 0.0, 5.0]
            } else {
                [5.0, 0.0, 0.0]
            }
        };
        assert_eq!(confirmed(seed, &release(), restart), None);
    }
}

#[test]
fn a_failure_after_a_restart_has_an_onset_of_its_own() {
    let rates = |second| match second {
        0..10 => [0.0, 0.0, 5.0],
        45.. => [3.0, 0.0, 2.0],
        _ => [5.0, 0.0, 0.0],
    };
    for seed in 0..SEEDS {
        let (_, impact) = confirmed(seed, &release(), rates).unwrap();
        assert!(!release()[0].change.coincides_with(&impact), "{impact:?}");
    }
}

#[test]
fn nothing_is_confirmed_while_the_first_new_pods_start() {
    let starting = release().map(|release| NearbyChange {
        started_at: None,
        ..release
    });
    assert_eq!(
        confirmed(0, &starting, from(0, [5.0, 0.0, 0.0], [0.0, 0.0, 5.0])),
        None
    );
}

#[test]
fn an_ended_outage_does_not_hide_a_small_harm() {
    let rates = |second| match second {
        -600..-420 => [0.0, 0.0, 20.0],
        5.. => [19.8, 0.0, 0.2],
        _ => [20.0, 0.0, 0.0],
    };
    for seed in 0..SEEDS {
        assert!(
            confirmed(seed, &release(), rates).unwrap().0 < 300,
            "{seed}"
        );
    }
}

fn of_users(count: Count) -> Counted {
    Counted {
        count,
        proxy: String::new(),
        requester: Requester::User,
    }
}

/// An hour of scrapes, from the release on.
fn points(counts: impl Fn(f64) -> Vec<(Count, f64)>) -> Vec<Point> {
    let mut points = Vec::new();
    for second in (0..3600_i32).step_by(15) {
        let mut point = Point::empty(at(second.into()), Seconds(5));
        for (count, value) in counts(f64::from(second)) {
            point.add(&of_users(count), value);
        }
        points.push(point.following(&points));
    }
    points
}

#[test]
fn a_long_queue_is_no_harm_once_it_drains() {
    let queue = points(|second| vec![(Count::Waiting, (second - 600.0).min(6000.0 - second))]);
    assert!(compare::backlog(&queue[..200], false).is_some());
    assert!(compare::backlog(&queue, false).is_none());
}

#[test]
fn an_impact_from_before_the_first_count_lasts_as_long_as_its_share() {
    let (_, impact) = confirmed(0, &release(), from(5, [10.0, 0.0, 0.0], [6.0, 4.0, 0.0])).unwrap();
    for (rejected, goes_on) in [(60.0, true), (3.0, false)] {
        let later = points(|_| vec![(Count::Succeeded, 90.0), (Count::Rejected, rejected)]);
        assert_eq!(compare::continues(&later[100..], &impact), goes_on);
    }
}

/// In how many of the seeds an impact is confirmed before the release would be verified.
fn found_in_time<const N: usize>(
    releases: &[NearbyChange],
    rates: impl Fn(i64) -> [f64; N],
    accepts: fn(&Impact) -> bool,
) -> usize {
    let found = (0..SEEDS).filter_map(|seed| confirmed(seed, releases, &rates));
    found
        .filter(|(after_s, impact)| *after_s <= 300 && accepts(impact))
        .count()
}

#[test]
fn refusals_show_beside_usual_redirects_and_in_their_place() {
    let usual = [3.0, 0.4, 0.0, 0.0, 0.6];
    for after in [[2.6, 0.4, 0.0, 0.4, 0.6], [3.0, 0.4, 0.0, 0.6, 0.0]] {
        assert_eq!(
            found_in_time(&release(), from(5, usual, after), |_| true),
            20
        );
    }
    let on_top = from(5, usual, [3.0, 0.4, 0.0, 2.0, 0.6]);
    assert_eq!(
        found_in_time(&release(), on_top, Impact::has_dated_errors),
        0
    );
}

#[test]
fn a_limit_for_each_minute_is_one_impact_and_two_restarts_are_none() {
    let bursts = |until_s| {
        move |second: i64| {
            if second % 60 >= 40 && second < until_s {
                [0.0, 0.0, 0.0, 5.0]
            } else {
                [5.0, 0.0, 0.0, 0.0]
            }
        }
    };
    assert_eq!(found_in_time(&release(), bursts(900), |_| true), 20);
    assert_eq!(found_in_time(&release(), bursts(120), |_| true), 0);
}

#[test]
fn a_lost_part_of_the_requests_counts_after_the_change_of_a_route() {
    let mut route = release();
    route[0].change.object.kind = "Ingress".to_owned();
    let is_lost = |impact: &Impact| impact.kind == ImpactKind::LostTraffic;
    assert_eq!(found_in_time(&route, from(0, [10.0], [6.0]), is_lost), 20);
    assert_eq!(found_in_time(&route, from(0, [10.0], [8.5]), is_lost), 0);
    assert_eq!(
        found_in_time(&release(), from(0, [10.0], [6.0]), is_lost),
        0
    );
}

#[test]
fn dead_letters_do_not_hide_a_growing_queue() {
    let queue = points(|second| vec![(Count::Waiting, 500.0 + (second - 600.0).max(0.0))]);
    assert!(compare::backlog(&queue[..40], false).is_none());
    assert_eq!(
        compare::backlog(&queue[..48], false).unwrap().since,
        at(615)
    );
}

#[test]
fn a_queue_that_has_stopped_growing_is_harm_only_if_it_may_be_full() {
    let queue = points(|second| vec![(Count::Waiting, (second - 600.0).min(200.0))]);
    assert_eq!(compare::backlog(&queue, true).unwrap().since, at(615));
    assert!(compare::backlog(&queue, false).is_none());
}

#[test]
fn the_failures_in_a_long_scrape_say_when_they_likely_began() {
    let mut points = Vec::new();
    for second in (0..900).step_by(60) {
        let failed = if second >= 600 { 120.0 } else { 0.0 };
        let mut point = Point::empty(at(second), Seconds(5));
        point.add(&of_users(Count::Succeeded), 1200.0 - failed);
        point.add(&of_users(Count::Failed), failed);
        points.push(point.following(&points));
    }
    let decline = &compare::answers(&points, &[])[0];
    assert!(decline.since > at(590), "{decline:?}");
    assert!(
        (at(540)..at(555)).contains(&decline.likely_since.unwrap()),
        "{decline:?}"
    );
}

#[test]
fn a_form_that_is_no_longer_found_counts_although_it_only_redirected() {
    let rates = from(5, [10.0, 0.1, 0.0, 0.0, 4.0], [10.0, 4.1, 0.0, 0.0, 0.0]);
    for seed in 0..SEEDS {
        assert!(confirmed(seed, &release(), &rates).is_some(), "{seed}");
    }
}

/// The change of a route in a namespace.
fn rerouted(namespace: &str) -> [NearbyChange; 1] {
    let mut route = release();
    let object = &mut route[0].change.object;
    (object.kind, object.namespace) = ("Ingress".to_owned(), namespace.to_owned());
    route
}

/// So many requests succeed, and the proxy turns so many away by itself.
fn behind_proxy(succeeded: f64, unrouted: f64) -> [f64; 6] {
    [succeeded, 0.0, 0.0, 0.0, 0.0, unrouted]
}

#[test]
fn earlier_answers_of_a_proxy_for_another_service_date_no_onset() {
    let rates = |second| match second {
        ..-90 => behind_proxy(10.0, 0.0),
        -90..5 => behind_proxy(10.0, 1.0),
        _ => behind_proxy(6.5, 4.5),
    };
    let is_dated = |impact: &Impact| rerouted("shop")[0].change.coincides_with(impact);
    assert!(found_in_time(&rerouted("shop"), rates, is_dated) >= 18);
}

#[test]
fn answers_of_a_proxy_for_another_service_hide_no_loss_and_are_no_impact() {
    let usual = behind_proxy(4.0, 0.0);
    let found =
        |namespace, after| found_in_time(&rerouted(namespace), from(5, usual, after), |_| true);
    assert_eq!(found("shop", behind_proxy(1.5, 30.0)), 20);
    assert!(found("blog", behind_proxy(4.0, 1.0)) <= 1);
    assert_eq!(found("blog", behind_proxy(2.0, 2.0)), 20);
}

#[test]
fn the_change_of_its_route_dates_a_small_fall_amid_other_answers() {
    let mut all = points(|second| {
        let (succeeded, unrouted) = match second {
            ..=600.0 => (60.0, 0.0),
            ..=645.0 => (60.0, 12.0),
            _ => (45.0, 27.0),
        };
        vec![(Count::Succeeded, succeeded), (Count::Unrouted, unrouted)]
    });
    all.truncate(49);
    let since = |rerouted: &[Timestamp]| compare::answers(&all, rerouted)[0].since;
    assert!(since(&[]) < at(630));
    assert!(since(&[at(646)]) >= at(645));
    let share = compare::answers(&all, &[at(646)])[0].share;
    assert!((0.2..0.3).contains(&share), "{share}");
}

#[test]
fn only_the_proxy_of_a_service_answers_for_it() {
    let rates = |second| match second {
        ..-90 => [20.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0],
        -90..5 => [20.0, 0.0, 0.0, 0.0, 0.0, 0.0, 30.0],
        _ => [13.0, 0.0, 0.0, 0.0, 0.0, 7.0, 30.0],
    };
    let route = rerouted("shop");
    for seed in 0..SEEDS {
        let (_, impact) = confirmed_behind("shop/public-5d4f9bc7d8", seed, &route, rates).unwrap();
        assert_eq!(impact.proxies, ["shop/public".to_owned()].into());
        assert!((0.3..0.4).contains(&f64::from(impact.size)), "{impact:?}");
        assert!(
            route[0].change.coincides_with(&impact) && !impact.is_uncertain,
            "{impact:?}"
        );
        let (_, unnamed) = confirmed(seed, &route, rates).unwrap();
        assert_eq!(unnamed.proxies.len(), 2);
    }
}

#[test]
fn probes_do_not_dilute_the_refusals_of_users() {
    for (requester, is_found) in [(Requester::Probe, true), (Requester::User, false)] {
        let (key, releases) = (DEPLOYMENT.key("shop", "web"), release());
        let mut counters = Counters::default();
        for now_s in (-RELEASE_S..300).step_by(15) {
            let series = |count, requester, value| Series {
                namespace: "shop".into(),
                controller: "web-5d4f9".into(),
                metric: Counted {
                    count,
                    proxy: String::new(),
                    requester,
                },
                values: vec![(at(now_s), value)],
            };
            let answer = if now_s > 0 {
                Count::Refused
            } else {
                Count::Succeeded
            };
            let counts = Counts {
                namespaces: ["shop".to_owned()].into(),
                after: at(now_s - 15),
                until: at(now_s),
                step: Seconds(5),
                series: vec![
                    series(Count::Succeeded, requester, 150.0),
                    series(answer, Requester::UserOrProbe, 3.0),
                ],
            };
            let context = CountContext {
                namespace: "shop",
                confirm_for: Seconds(120),
                releases: &releases,
                is_failing: false,
                blamed: None,
                shares_address: false,
                probes: ExpectedProbes::default(),
            };
            counters.take(&counts, &[(&key, context)].into());
        }
        let report = counters.impact(&key, at(300), Seconds(60));
        assert_eq!(!report.impacts.is_empty(), is_found, "{report:?}");
    }
}

/// The confirmed impacts on a service with a third of its proxy's requests. `after` has the proxy's successes and its own
/// refusals, from a change of `changed` on.
fn after_proxy_change(changed: &str, after: (f64, f64)) -> Vec<Impact> {
    let rates =
        |(passed, blocked): (f64, f64)| [passed / 3.0, 0.0, 0.0, 0.0, 0.0, 0.0, blocked, passed];
    let mut change = release();
    change[0].change.object.name = changed.to_owned();
    let rates = from(12, rates((30.0, 0.0)), rates(after));
    let found = (0..SEEDS)
        .filter_map(|seed| confirmed_behind("shop/internal-5d4f9bc7d8", seed, &change, &rates));
    found.map(|(_, impact)| impact).collect()
}

#[test]
fn a_changed_proxy_that_rejects_a_small_share_of_all_requests_is_an_impact() {
    let impacts = after_proxy_change("internal", (26.4, 3.6));
    assert_eq!(impacts.len(), 20);
    for impact in impacts {
        assert!(
            impact.has_dated_errors() && impact.is_unrouted,
            "{impact:?}"
        );
        assert!((0.09..0.15).contains(&f64::from(impact.size)), "{impact:?}");
    }
    assert_eq!(after_proxy_change("other", (26.4, 3.6)), []);
}

#[test]
fn refusals_on_top_of_the_successes_of_a_changed_proxy_prove_nothing() {
    let impacts = after_proxy_change("internal", (30.0, 3.6));
    assert!(impacts.iter().all(|impact| impact.is_uncertain));
    assert_eq!(after_proxy_change("internal", (30.0, 15.0)), []);
}

#[test]
fn a_crawler_that_comes_with_a_change_of_the_proxy_is_no_impact() {
    let mut change = release();
    change[0].change.object.name = "public".to_owned();
    let key = DEPLOYMENT.key("shop", "web");
    for (passed, is_found) in [(450.0, false), (330.0, true)] {
        let mut counters = Counters::default();
        for now_s in (-RELEASE_S..300).step_by(15) {
            let series = |controller: &str, count, value| Series {
                namespace: "shop".into(),
                controller: controller.into(),
                metric: Counted {
                    proxy: "shop/public-5d4f9bc7d8".into(),
                    ..of_users(count)
                },
                values: vec![(at(now_s), value)],
            };
            let (passed, unrouted) = from(15, (450.0, 0.0), (passed, 120.0))(now_s);
            let counts = Counts {
                namespaces: ["shop".to_owned()].into(),
                after: at(now_s - 15),
                until: at(now_s),
                step: Seconds(5),
                series: vec![
                    series("service/web", Count::Succeeded, passed / 3.0),
                    series("public-5d4f9bc7d8", Count::Passed, passed),
                    series("public-5d4f9bc7d8", Count::Unrouted, unrouted),
                ],
            };
            let context = CountContext {
                namespace: "shop",
                confirm_for: Seconds(120),
                releases: &change,
                is_failing: false,
                blamed: None,
                shares_address: false,
                probes: ExpectedProbes::default(),
            };
            counters.take(&counts, &[(&key, context)].into());
        }
        let report = counters.impact(&key, at(300), Seconds(60));
        assert_eq!(!report.impacts.is_empty(), is_found, "{report:?}");
    }
}

#[test]
fn only_requests_that_somebody_denied_are_called_rejected() {
    for (bad, verb) in [
        (vec![(Count::Unserved, 60.0)], "fail"),
        (vec![(Count::Abandoned, 60.0)], "fail"),
        (
            vec![(Count::Failed, 45.0), (Count::Abandoned, 15.0)],
            "fail",
        ),
        (vec![(Count::Failed, 45.0), (Count::Refused, 15.0)], "fail"),
        (vec![(Count::Refused, 60.0)], "are rejected"),
        (vec![(Count::Blocked, 60.0)], "are rejected"),
    ] {
        let all = points(|second| {
            if second < 3000.0 {
                vec![(Count::Succeeded, 150.0)]
            } else {
                [vec![(Count::Succeeded, 90.0)], bad.clone()].concat()
            }
        });
        let declines = compare::answers(&all, &[]);
        assert!(!declines.is_empty(), "{bad:?}");
        for decline in declines {
            let expected = format!("% of requests {verb}, usually");
            assert!(decline.evidence.contains(&expected), "{decline:?}");
        }
    }
}

#[test]
fn failures_are_above_the_baseline_until_they_end_and_steady_ones_never_are() {
    let failing = |seconds: Range<f64>| {
        points(|second| {
            let failed = if seconds.contains(&second) { 6.0 } else { 0.0 };
            vec![(Count::Succeeded, 300.0), (Count::Failed, failed)]
        })
    };
    assert!(compare::fails_above_baseline(&failing(1500.0..3600.0)));
    assert!(!compare::fails_above_baseline(&failing(1500.0..3400.0)));
    assert!(!compare::fails_above_baseline(&failing(0.0..3600.0)));
}
