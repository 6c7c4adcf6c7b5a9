//! Checks where the members run, and whether their timeouts fit the distance between them.

use crate::{Check, CheckResult, MemberDocument, MemberRole};
use regraft_model::network::Network;
use std::collections::BTreeSet;

/// The findings of `regraft doctor` about the members' network and clusters.
#[must_use]
pub fn placement_checks(members: &[MemberDocument]) -> Vec<Check> {
    let mut checks = Vec::from_iter(members.iter().filter_map(longest_round_trip));
    checks.extend(mixed_settings(members));
    checks.extend(majority_in_one_cluster(members));
    checks
}

fn longest_round_trip(member: &MemberDocument) -> Option<Check> {
    let longest = member.round_trips.iter().max_by_key(|it| it.ms)?;
    let (network, subject) = (member.network?, format!("member {}", member.id));
    let measured = format!(
        "its round trip to member {} is {} ms",
        longest.to, longest.ms
    );
    Some(match network.advice(longest.ms) {
        None => Check::ok(
            "network",
            subject,
            format!("{measured}, which suits `network: {network}`"),
        ),
        Some(next) => Check::problem(
            CheckResult::Warning,
            ("network", subject),
            format!(
                "{measured}, which is too long for `network: {network}`, so the members may lose their leader"
            ),
            next,
        ),
    })
}

fn mixed_settings(members: &[MemberDocument]) -> Option<Check> {
    let settings: BTreeSet<Network> = members.iter().filter_map(|it| it.network).collect();
    (settings.len() > 1).then(|| {
        Check::problem(
            CheckResult::Warning,
            ("network", "members"),
            "their settings of `network` differ, so the leader may change without need",
            "give all members the same setting",
        )
    })
}

fn majority_in_one_cluster(members: &[MemberDocument]) -> Option<Check> {
    let is_voter =
        |it: &&MemberDocument| !matches!(it.role, MemberRole::Learner | MemberRole::None);
    let voters = Vec::from_iter(members.iter().filter(is_voter));
    let places = voters.iter().filter_map(|it| it.runs_in.as_ref());
    let counted = places
        .clone()
        .map(|cluster| (places.clone().filter(|it| *it == cluster).count(), cluster));
    let (count, cluster) = counted.max()?;
    // Half of the voters are enough: the others are no majority.
    (2 * count >= voters.len() && voters.len() > 1).then(|| {
        Check::problem(
            CheckResult::Warning,
            ("placement", cluster),
            format!(
                "{count} of {} voting members run in this cluster, so regraft stops if it is lost",
                voters.len()
            ),
            "run one member in each of three clusters",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The subjects of the warnings for members with these clusters, settings and round trips.
    fn warned(members: &[(&str, &str, u64)]) -> Vec<String> {
        let members = members.iter().zip(1..).map(|((cluster, network, ms), id)| {
            let member = json!({"id": id, "role": "follower", "address": "", "answering": false,
                "runsIn": cluster, "network": network, "roundTrips": [{"to": 9, "ms": ms}]});
            serde_json::from_value(member).unwrap()
        });
        let mut checks = placement_checks(&Vec::from_iter(members));
        checks.retain(|check| check.result != CheckResult::Ok);
        checks.into_iter().map(|check| check.subject).collect()
    }

    #[test]
    fn a_round_trip_has_to_fit_the_setting() {
        let near = [("eu", "local", 2), ("us", "local", 50), ("ap", "local", 51)];
        assert_eq!(warned(&near), ["member 3"]);
        let far = [
            ("eu", "regions", 2),
            ("us", "regions", 400),
            ("ap", "local", 2),
        ];
        assert_eq!(warned(&far), ["member 2", "members"]);
    }

    #[test]
    fn a_cluster_must_not_hold_a_majority() {
        let member = |cluster| (cluster, "local", 1);
        assert_eq!(warned(&["eu", "us", "eu"].map(member)), ["eu"]);
        assert_eq!(warned(&["eu", "us", "ap", "us"].map(member)), ["us"]);
        assert_eq!(warned(&["eu", "us", "ap"].map(member)), [""; 0]);
        assert_eq!(warned(&["eu"].map(member)), [""; 0]);
    }
}
