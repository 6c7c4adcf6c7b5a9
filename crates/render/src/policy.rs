//! `Policy`: when and how much healing may act.

use crate::alerts::alerts;
use crate::fields::{Fields, Reader, excerpt};
use regraft_model::Seconds;
use regraft_model::config::{Failover, Mode, Policy};

/// Longest duration in a policy: nobody waits longer.
const LONGEST: Seconds = Seconds(30 * 86_400);
/// Longest lead time for scaling ahead: forecasts further out are too imprecise.
const AHEAD_MAX: Seconds = Seconds(7200);
/// Shortest lease: it has to survive a change of the Raft leader (about 1.5 s) with room to renew.
const SHORTEST_LEASE: Seconds = Seconds(5);

/// A cluster that reconnects is back sooner.
const FAILOVER_AFTER: Seconds = Seconds(30);

/// Reads `spec` with its defaults, and the mode if it sets one.
pub(crate) fn policy(
    reader: &mut Reader<'_>,
    name: &str,
    spec: Fields<'_>,
) -> (Policy, Option<Mode>) {
    let mut policy = Policy {
        name: name.to_owned(),
        ..Policy::default()
    };
    read_spans(reader, spec, &mut policy);
    read_counts(reader, spec, &mut policy);
    let ahead = reader.duration(spec, "scaleAhead", Seconds(0)..=AHEAD_MAX);
    policy.scaling.ahead = ahead.filter(|span| span.0 > 0);
    policy.scaling.schedules = crate::schedule::schedules(reader, spec);
    policy.scaling.failover = failover(reader, spec, policy.scaling.limit);
    policy.partial_failure = reader.word(spec, "partialFailure").unwrap_or_default();
    policy.downgrades = reader.word(spec, "downgrades").unwrap_or_default();
    policy.denials = reader.word(spec, "denials").unwrap_or_default();
    policy.hold_bad_versions = reader.flag(spec, "holdBadVersions").unwrap_or_default();
    policy.detector = reader.word(spec, "detector").unwrap_or_default();
    policy.review.on_timeout = reader.word(spec, "onApprovalTimeout").unwrap_or_default();
    policy.duties = reader.words(spec, "duties").unwrap_or_default();
    policy.alerts = alerts(reader, spec);
    let bots = reader.texts(spec, "bots").into_iter().flatten();
    policy.bots = bots.map(|(name, _)| name.to_owned()).collect();
    policy.links = crate::links::links(reader, spec);
    let mode = reader.word(spec, "mode");
    (policy, mode)
}

/// An empty map turns it off.
fn failover(reader: &mut Reader<'_>, spec: Fields<'_>, scale_limit: u32) -> Option<Failover> {
    let known = crate::spec::Failover::NAMES;
    let fields = reader.fields(spec.get("failover")?, "spec.failover", known)?;
    if known.iter().all(|name| fields.get(name).is_none()) {
        return None;
    }
    let after = reader.duration(fields, "after", Seconds(1)..=LONGEST);
    let clusters = reader.texts(fields, "clusters").unwrap_or_default();
    if clusters.is_empty() {
        reader.missing(fields, "clusters");
    }
    for (name, at) in &clusters {
        if name
            .strip_suffix('*')
            .unwrap_or(name)
            .contains(['*', '?', '['])
        {
            let message = format!("`spec.failover.clusters` lists `{}`", excerpt(name));
            reader.fail(
                *at,
                "BadPattern",
                message,
                "write a name, or a prefix such as `eu-*`",
            );
        }
    }
    if scale_limit == 1 {
        let message = "`scaleLimit: 1` does not allow the pods that `spec.failover` would add";
        reader.fail(
            fields.at(),
            "ScalingIsOff",
            message,
            "raise `scaleLimit`, or remove `spec.failover`",
        );
    }
    Some(Failover {
        clusters: clusters
            .iter()
            .map(|(name, _)| (*name).to_owned())
            .collect(),
        after: after.unwrap_or(FAILOVER_AFTER),
    })
}

fn read_spans(reader: &mut Reader<'_>, spec: Fields<'_>, policy: &mut Policy) {
    const SOME: Seconds = Seconds(1);
    const NONE: Seconds = Seconds(0);
    let spans: [(&str, &mut Seconds, Seconds); 9] = [
        ("confirmFor", &mut policy.confirm_for, SOME),
        ("verifyFor", &mut policy.verify_for, SOME),
        ("rolloutWait", &mut policy.rollout_wait, NONE),
        ("verifyDeadline", &mut policy.verify_deadline, SOME),
        ("cooldown", &mut policy.cooldown, NONE),
        ("lockLease", &mut policy.lock_lease, SHORTEST_LEASE),
        ("stormWindow", &mut policy.storm_window, SOME),
        ("scaleBackAfter", &mut policy.scaling.back_after, SOME),
        ("approvalTimeout", &mut policy.review.timeout, SOME),
    ];
    let node_down_for = reader.duration(spec, "nodeDownFor", NONE..=LONGEST);
    policy.node_down_for = node_down_for.filter(|span| *span != NONE);
    for (field, place, shortest) in spans {
        if let Some(span) = reader.duration(spec, field, shortest..=LONGEST) {
            *place = span;
        }
    }
}

fn read_counts(reader: &mut Reader<'_>, spec: Fields<'_>, policy: &mut Policy) {
    let counts: [(&str, &mut u32, u32, u32); 9] = [
        (
            "maxActionsPerHour",
            &mut policy.max_actions_per_hour,
            1,
            u32::MAX,
        ),
        (
            "maxSameActionPerDay",
            &mut policy.max_same_action_per_day,
            1,
            u32::MAX,
        ),
        (
            "maxConcurrentRepairs",
            &mut policy.max_concurrent_repairs,
            1,
            u32::MAX,
        ),
        ("stormPercent", &mut policy.storm_percent, 1, 100),
        ("stormWorkloads", &mut policy.storm_workloads, 1, u32::MAX),
        ("deleteCapPercent", &mut policy.delete_cap_percent, 0, 100),
        ("scaleLimit", &mut policy.scaling.limit, 1, 100),
        ("scaleMemoryLimit", &mut policy.scaling.memory, 1, 100),
        ("scaleCpuLimit", &mut policy.scaling.cpu, 1, 100),
    ];
    for (field, place, least, most) in counts {
        if let Some(count) = reader.number(spec, field, least..=most) {
            *place = count;
        }
    }
}
