//! What one cluster knows of its workloads helps another one that is new, and costs little.

use crate::load::{learned, minutes, scaled, signals};
use crate::scenarios::shop::{Shop, manifest};
use crate::world::{SECOND, metrics, target};
use regraft_engine::{Effect, Moment, SHARES_A_MINUTE};
use regraft_model::SignalClass;
use regraft_model::id::{MemberId, TargetKey};
use regraft_model::measure::Metric;
use regraft_model::time::Timestamp;
use regraft_signals::metrics::CARRIED_ENTRY;
use regraft_signals::monitor::Experience;
use regraft_state::command::{Command, SharedBaselines};

const OTHER_CLUSTER: &str = "
---
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: us}
";

/// What a member told other clusters so far.
fn told(shop: &Shop) -> Vec<SharedBaselines> {
    let proposed = shop.state.proposed.iter();
    let shared = proposed.filter_map(|command| match command {
        Command::ShareBaselines(shared) => Some(shared.clone()),
        _ => None,
    });
    shared.collect()
}

/// What a cluster tells that had 40 requests a second on two pods for three days.
fn known() -> SharedBaselines {
    let mut shop = learned("");
    minutes(&mut shop, 2, 40.0, 2.0);
    let mut all = told(&shop);
    assert_eq!(all.len(), 1, "{all:?}");
    all.remove(0)
}

/// A cluster without any history; another one runs the same application, under another member.
fn new() -> Shop {
    let mut shop = Shop::verified();
    let configuration = shop.configuration.replace("[eu]", "[eu, us]");
    shop.configuration = configuration + OTHER_CLUSTER;
    shop.push(SECOND, "scaled", &scaled(2));
    shop.wait(20);
    shop.assign_target(in_us(), 2);
    shop
}

fn in_us() -> TargetKey {
    TargetKey {
        cluster: "us".into(),
        ..target()
    }
}

/// Whoever works on a target tells this of it.
fn tell(shop: &mut Shop, target: &TargetKey, shared: SharedBaselines) {
    let held = shop.view().assignments[target].clone();
    assert_eq!(
        held.member,
        MemberId(if *target == in_us() { 2 } else { 1 })
    );
    shop.replicate(&Command::ShareBaselines(SharedBaselines {
        target: held.target,
        member: held.member,
        fence: held.fence,
        ..shared
    }));
}

fn experience(shop: &Shop) -> Experience {
    let services = shop.services(&target()).unwrap();
    services[0].reading.as_ref().unwrap().experience
}

#[test]
fn a_surge_in_a_new_cluster_is_told_in_its_first_hour_with_what_another_cluster_knows() {
    let shared = known();
    for has_peers in [true, false] {
        let mut shop = new();
        if has_peers {
            tell(&mut shop, &in_us(), shared.clone());
        }
        minutes(&mut shop, 30, 40.0, 2.0);
        assert_eq!(signals(&shop), has_peers.then(Vec::new));
        minutes(&mut shop, 5, 160.0, 2.0);
        let surge = has_peers.then(|| vec![SignalClass::Surge]);
        assert_eq!(signals(&shop), surge);
        let expected = match has_peers {
            true => Experience::Peers,
            false => Experience::Own,
        };
        assert_eq!(experience(&shop), expected);
    }
}

/// Memory has a sample at each of these minutes, and the request rate from the third on.
fn measure_with_late_rate(shop: &mut Shop, minutes: std::ops::Range<i64>) {
    for minute in minutes {
        shop.wait(60);
        let wobble = (minute % 3) as f64;
        let series = |metric, value: f64| {
            metrics::series("web-5d4f9", metric, vec![(Timestamp(shop.now), value)])
        };
        let mut all = vec![series(Metric::Memory, 1e8 + wobble * 1e6)];
        all.extend((minute >= 2).then(|| series(Metric::Requests, 40.0 + wobble)));
        shop.measure(Moment::Now, Ok(all));
    }
}

#[test]
fn a_metric_that_starts_late_is_shared_and_adopted_as_soon_as_it_has_enough_samples() {
    let mut staging = new();
    measure_with_late_rate(&mut staging, 0..210);
    let mut shared = told(&staging).pop().unwrap();
    assert!(shared.entries.contains_key("requests"), "{shared:?}");

    let mut production = new();
    // Its clock starts anew, and the state refuses a version from the future.
    for baseline in shared.entries.values_mut() {
        baseline.version = production.now.unsigned_abs();
    }
    tell(&mut production, &in_us(), shared);
    let mut bands = Vec::new();
    for minute in 0..40 {
        measure_with_late_rate(&mut production, minute..minute + 1);
        let services = production.services(&target()).unwrap();
        let metrics = services[0].reading.iter().flat_map(|it| &it.metrics);
        bands.push(metrics.filter(|(.., band)| band.is_some()).count());
    }
    let minutes_with_one = bands.iter().filter(|count| **count == 1).count();
    assert!(minutes_with_one <= 2 && bands.ends_with(&[2]), "{bands:?}");
}

#[test]
fn who_takes_a_target_over_goes_on_from_what_its_cluster_told() {
    let mut shop = new();
    tell(&mut shop, &target(), known());
    minutes(&mut shop, 30, 40.0, 2.0);
    assert_eq!(experience(&shop), Experience::Own);
    minutes(&mut shop, 5, 160.0, 2.0);
    assert_eq!(signals(&shop), Some(vec![SignalClass::Surge]));
}

#[test]
fn what_is_damaged_is_named_and_hinders_nothing_else() {
    let mut shared = known();
    for (metric, baseline) in &mut shared.entries {
        if metric != CARRIED_ENTRY {
            baseline.summary.truncate(9);
        }
    }
    let mut shop = new();
    tell(&mut shop, &in_us(), shared);
    let effects = minutes(&mut shop, 30, 40.0, 2.0);
    let said = effects.iter().find_map(|effect| match effect {
        Effect::Say {
            subject, message, ..
        } if subject.ends_with("/web") => Some(message),
        _ => None,
    });
    let expected = "cannot use the baseline of * that cluster us shares: cannot read a stored summary: its checksum does not match \
        (and 2 more); regraft uses the remaining baselines";
    assert_eq!(said.unwrap(), expected);
    minutes(&mut shop, 5, 160.0, 2.0);
    assert_eq!(signals(&shop), Some(vec![SignalClass::Surge]));
}

#[test]
fn many_workloads_are_told_one_after_the_other_each_once_an_hour() {
    const WORKLOADS: usize = 70;
    let web = manifest(1, 1);
    let (_, deployment) = web.split_once("---").unwrap();
    let name = |index: usize| format!("web{index}");
    let more = (0..WORKLOADS).map(|index| {
        let named = format!("name: {}", name(index));
        format!("---{}", deployment.replace("name: web", &named))
    });
    let text = web.clone() + &more.collect::<String>();
    let mut shop = Shop::verified();
    shop.push(SECOND, "many", &text);
    let now = shop.now;
    let series = |steps: std::ops::Range<i64>| {
        let values: Vec<_> = steps
            .map(|step| (Timestamp(now + step * 300_000), 20.0 + (step % 3) as f64))
            .collect();
        let series = (0..WORKLOADS).map(|index| {
            metrics::series(
                &format!("{}-5d4f9", name(index)),
                Metric::Requests,
                values.clone(),
            )
        });
        series.collect::<Vec<_>>()
    };
    shop.measure(Moment::Past, Ok(series(-300..0)));
    shop.wait(10);
    assert_eq!(told(&shop).len(), 0, "history may go on");
    shop.measure(Moment::Now, Ok(series(0..1)));
    let mut before = 0;
    for _ in 0..10 {
        shop.wait(60);
        let count = told(&shop).len();
        assert!(count - before <= SHARES_A_MINUTE as usize);
        before = count;
    }
    let mut workloads: Vec<_> = told(&shop).into_iter().map(|it| it.workload).collect();
    workloads.sort();
    workloads.dedup();
    assert_eq!((before, workloads.len()), (WORKLOADS, WORKLOADS));
}
