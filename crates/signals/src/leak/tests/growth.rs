//! Growth that ends by itself, beside leaks. Seeds were looked at while the detector was made, or held back until it was done.
//! `--nocapture` prints what was told.

use crate::leak::{Detector, Verdict};
use crate::tests::memory::{Growth, SAMPLES, memory};
use regraft_model::Timestamp;

const PODS: u64 = 25;
const DAYS: usize = 7;
const LOOKED_AT: u64 = 0;
const HELD_BACK: u64 = 600_000;

/// The limit that memory stays below, after five sixths of the way from its first day.
fn nearly_reached(values: &[f64]) -> f64 {
    let day = &values[..24 * SAMPLES];
    let first = day.iter().sum::<f64>() / day.len() as f64;
    first + 1.2 * (values.iter().copied().fold(first, f64::max) - first)
}

/// Of how many pods a leak is told, and how often.
fn told(growth: Growth, half: u64, limit: fn(&[f64]) -> Option<f64>) -> (u32, u32) {
    let (mut pods, mut all) = (0, 0);
    for seed in half..half + PODS {
        let values = memory(growth, DAYS, seed);
        let mut detector = Detector::new(limit(&values));
        let (mut leaked, mut times) = (false, 0);
        for (at, value) in values.into_iter().enumerate() {
            let at = Timestamp(at as i64 * 3_600_000 / SAMPLES as i64);
            let verdict = detector.observe(at, value);
            let leaks = matches!(verdict, Verdict::Leak(_));
            times += u32::from(leaks && !leaked);
            leaked = leaks;
        }
        pods += u32::from(times > 0);
        all += times;
    }
    let kind = if half == HELD_BACK {
        "held back"
    } else {
        "looked at"
    };
    println!("{growth:?}, {kind}: {pods} of {PODS} pods, {all} times in {DAYS} days");
    (pods, all)
}

#[test]
fn growth_that_ends_by_itself_is_seldom_a_leak_and_told_once() {
    for half in [LOOKED_AT, HELD_BACK] {
        for (growth, most) in [
            (Growth::None, 1),
            (Growth::Pause, 1),
            (Growth::Batch, 5),
            (Growth::Cache, 7),
            (Growth::Steps, 4),
        ] {
            let (pods, times) = told(growth, half, |_| None);
            assert!(pods <= most, "{growth:?}: {pods} of {PODS}");
            assert!(times <= pods + 1, "{growth:?}: {times} times of {pods}");
        }
    }
}

#[test]
fn growth_without_end_is_a_leak() {
    for half in [LOOKED_AT, HELD_BACK] {
        for (growth, least) in [
            (Growth::Leak, 20),
            (Growth::Blocks, 20),
            (Growth::LargeBlocks, 15),
            (Growth::Table, 18),
        ] {
            let (pods, _) = told(growth, half, |_| None);
            assert!(pods >= least, "{growth:?}: {pods} of {PODS}");
        }
    }
}

/// A leak that nears its limit has to be told in time, so that much of this growth is told before it ends.
#[test]
fn growth_that_ends_near_the_limit_is_not_always_a_leak() {
    for (growth, most) in [
        (Growth::Steps, 12),
        (Growth::Batch, 15),
        (Growth::Cache, 20),
    ] {
        println!("with a limit that is nearly reached:");
        let (pods, _) = told(growth, HELD_BACK, |values| Some(nearly_reached(values)));
        assert!(pods <= most, "{growth:?}: {pods} of {PODS}");
    }
}
