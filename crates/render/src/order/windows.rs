//! `syncWindows`: the times at which commits may reach a cluster.

use super::{MAX_ENTRIES, selected};
use crate::cron::Cron;
use crate::fields::{Fields, Reader};
use crate::schedule::{cron_field, timezone, zone_named};
use crate::spec;
use regraft_model::order::{Window, WindowKind};
use regraft_model::{ClusterName, Seconds, Timestamp};
use std::ops::RangeInclusive;

/// Cron counts in minutes, and repeats itself within a year.
const DURATIONS: RangeInclusive<Seconds> = Seconds(60)..=Seconds(366 * 24 * 3600);

/// The windows allow no commit now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// The kind that decides: a deny window is open, or all allow windows are closed.
    pub by: WindowKind,
    /// The earliest moment at which that changes; none if a schedule cannot be read.
    pub until: Option<Timestamp>,
    /// Whether `regraft sync` overrides all blocking windows.
    pub manual_sync: bool,
}

/// Why a cluster gets no commit now. A deny window wins over an allow window.
#[must_use]
pub fn closed(windows: &[Window], cluster: &ClusterName, now: Timestamp) -> Option<Closed> {
    let of = |kind| -> Vec<(&Window, bool, Option<Timestamp>)> {
        let windows = windows.iter().filter(|window| window.kind == kind);
        let windows = windows
            .filter(|window| window.clusters.is_empty() || window.clusters.contains(cluster));
        let state = |window| match state(window, now) {
            Some((is_open, until)) => (window, is_open, Some(until)),
            None => (window, kind == WindowKind::Deny, None),
        };
        windows.map(state).collect()
    };
    let (mut denying, mut allowing) = (of(WindowKind::Deny), of(WindowKind::Allow));
    denying.retain(|(_, is_open, _)| *is_open);
    if allowing.iter().any(|(_, is_open, _)| *is_open) {
        allowing.clear();
    }
    let (by, until) = match denying.iter().map(|(.., until)| *until).max() {
        Some(until) => (WindowKind::Deny, until),
        None => (
            WindowKind::Allow,
            allowing.iter().map(|(.., until)| *until).min()?,
        ),
    };
    let manual_sync = denying
        .iter()
        .chain(&allowing)
        .all(|(window, ..)| window.manual_sync);
    Some(Closed {
        by,
        until,
        manual_sync,
    })
}

/// Whether a window is open, and until when it stays as it is.
fn state(window: &Window, now: Timestamp) -> Option<(bool, Timestamp)> {
    let (cron, zone) = (
        Cron::parse(&window.schedule).ok()?,
        zone_named(&window.time_zone)?,
    );
    let end = cron
        .last(&zone, now)
        .map(|start| start.plus(window.duration));
    match end.filter(|end| now < *end) {
        Some(end) => Some((true, end)),
        None => Some((false, cron.next(&zone, now)?)),
    }
}

pub(super) fn read(reader: &mut Reader<'_>, spec: Fields<'_>, all: &[ClusterName]) -> Vec<Window> {
    let items = reader.list(spec, "syncWindows", MAX_ENTRIES).iter();
    let windows = items.filter_map(|item| {
        let fields = reader.fields(item, "spec.syncWindows[]", spec::SyncWindow::NAMES)?;
        window(reader, fields, all)
    });
    windows.collect()
}

fn window(reader: &mut Reader<'_>, fields: Fields<'_>, all: &[ClusterName]) -> Option<Window> {
    for name in ["kind", "duration"] {
        if fields.get(name).is_none() {
            reader.missing(fields, name);
        }
    }
    let kind = reader.word(fields, "kind");
    let schedule = cron_field(reader, fields, "schedule");
    let duration = reader.duration(fields, "duration", DURATIONS);
    let time_zone = match fields.get("timeZone") {
        Some(_) => timezone(reader, fields, "timeZone"),
        None => Some("UTC".to_owned()),
    };
    Some(Window {
        clusters: selected(reader, fields, all),
        manual_sync: reader.flag(fields, "manualSync").unwrap_or_default(),
        kind: kind?,
        schedule: schedule?.0.to_owned(),
        duration: duration?,
        time_zone: time_zone?,
    })
}
