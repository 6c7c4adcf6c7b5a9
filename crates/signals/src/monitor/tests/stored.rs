//! A member that was down for a while.

use super::*;

/// What is known after three hours without this member: once by one that was never down, once by one that kept what it had
/// learned and read a day again.
#[test]
fn a_monitor_goes_on_from_what_it_kept() {
    let mut world = World::known();
    world.live(10, 1.0);
    let mut kept = Monitor::from_bytes(&world.monitor.to_bytes()).unwrap();
    let now = Timestamp((world.minute + 180) * MINUTE_MS);
    let mut workloads = BTreeMap::from([(web(), two_pods())]);
    let back = kept.reads_back(now, &workloads).unwrap();
    assert_eq!(back.0 / 3600, 29);
    workloads.insert(other(), two_pods());
    assert_eq!(kept.reads_back(now, &workloads), None);
    let before = world.monitor.summary(&web()).unwrap();
    // The day that is read again is learned no second time.
    let first = now.0 / MINUTE_MS - i64::try_from(back.0 / 60).unwrap();
    std::mem::swap(&mut world.monitor, &mut kept);
    let last = world.minute;
    for minute in (first..last).step_by(5) {
        world.minute = minute;
        world.measure(Moment::Past, usual(minute), usual(minute) / 100.0);
    }
    world.minute = last;
    assert_eq!(world.monitor.summary(&web()), None);
    world.live(1, 4.0);
    assert_eq!(world.said(), Some(vec![(SignalClass::Surge, 5)]));
    let (_, after) = world.monitor.summary(&web()).unwrap();
    assert_eq!(after.carried, before.1.carried);
}

#[test]
fn what_no_monitor_wrote_is_refused() {
    let mut world = World::known();
    world.live(1, 1.0);
    let bytes = world.monitor.to_bytes();
    for broken in [&b""[..], &[9], &bytes[..bytes.len() / 2]] {
        assert!(Monitor::from_bytes(broken).is_err());
    }
}

fn other() -> ObjectKey {
    ObjectKey {
        name: "other".to_owned(),
        ..web()
    }
}
