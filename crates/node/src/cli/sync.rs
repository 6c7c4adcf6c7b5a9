//! `regraft sync`: asks for a sync of one application or of all, and waits for what comes of it.

use super::act::{What, accepted};
use super::deployer::{self, OwnCommand};
use super::names::Resolve;
use super::{Exit, Failure, complain, print, read};
use clap::Args;
use regraft_api::{ApplicationDocument, TargetState, after_colon};
use regraft_member::client::Client;
use regraft_model::finding::SyncState;
use regraft_model::health::Health;
use regraft_model::id::{ApplicationName, Fence};
use regraft_model::order::Hold;
use regraft_model::source::Revision;
use regraft_model::text::{SubjectError, counted, printable_line, without_repeats};
use regraft_model::time::Seconds;
use regraft_process::clock;
use regraft_wire::admin::v1 as wire;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How often `--wait` looks.
const POLL_PERIOD: Duration = Duration::from_millis(250);
const WAIT_TIMEOUT_DEFAULT: &str = "5m";

#[derive(Args)]
pub(crate) struct SyncArgs {
    #[command(flatten)]
    what: What,
    /// Wait until the application is synced and healthy in all its clusters; exit with code 5 if the sync is blocked
    #[arg(long)]
    wait: bool,
    /// Stop waiting after this time, such as `90s` or `5m`. The exit code is then 4 if a cluster is unreachable, and 6
    /// otherwise
    #[arg(long, default_value = WAIT_TIMEOUT_DEFAULT, value_parser = seconds, value_name = "TIME")]
    timeout: u64,
}

/// A time as it is written everywhere else, or a bare number of seconds.
pub(super) fn seconds(text: &str) -> Result<u64, &'static str> {
    let bare = text.parse().ok();
    bare.or_else(|| Some(Seconds::parse(text)?.0))
        .ok_or("write it as 90s, 5m or 1h30m")
}

impl Resolve for SyncArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.what.resolve(client).await
    }
}

pub(super) async fn sync(mut client: Client, args: &SyncArgs) -> Result<(), Failure> {
    let (asked, mut failures) = match &args.what.application {
        Some(name) => {
            deployer::check(&mut client, name, OwnCommand::Sync).await?;
            let name = ApplicationName::from(name.as_str());
            let fence = ask(&mut client, &name).await?;
            (BTreeMap::from([(name, fence)]), Vec::new())
        }
        None => ask_all(&mut client).await?,
    };
    if args.wait {
        let timeout = Duration::from_secs(args.timeout);
        failures.extend(wait(&mut client, asked, timeout).await?);
    }
    match failures.into_iter().reduce(Failure::and) {
        Some(failure) => Err(failure),
        None => Ok(()),
    }
}

/// Asks for one sync. Targets answer with the fence.
async fn ask(client: &mut Client, application: &ApplicationName) -> Result<Fence, Failure> {
    let request = wire::SyncRequest {
        application: application.to_string(),
    };
    Ok(Fence(accepted(client.sync(request).await, "audit")?.index))
}

/// Asks for a sync of everything that nobody paused. One that is refused keeps no other from being asked for.
async fn ask_all(
    client: &mut Client,
) -> Result<(BTreeMap<ApplicationName, Fence>, Vec<Failure>), Failure> {
    let targets = read::all_targets(client).await?;
    let (names, left_out) = to_ask(&targets);
    complain(&left_out);
    if names.is_empty() {
        return Err(Failure::new(
            Exit::Refused,
            "NothingToSync",
            "regraft has no application that it can sync now",
            "see `regraft get applications`; `regraft resume` ends a suspension",
        ));
    }
    let (mut asked, mut refused) = (BTreeMap::new(), Vec::new());
    for name in names {
        match ask(client, &name).await {
            Ok(fence) => drop(asked.insert(name, fence)),
            // Nobody is there to ask for the others either.
            Err(failure) if matches!(failure.exit, Exit::Unreachable | Exit::Unknown) => {
                return Err(failure);
            }
            Err(failure) => refused.push(failure),
        }
    }
    Ok((asked, refused))
}

/// The applications that are asked for, and a line for each that is paused.
fn to_ask(targets: &[ApplicationDocument]) -> (BTreeSet<ApplicationName>, String) {
    let (mut names, mut paused) = (BTreeSet::new(), BTreeMap::new());
    let (own, others): (Vec<_>, Vec<_>) =
        targets.iter().partition(|target| target.deployer.is_none());
    for target in own {
        match &target.suspended {
            Some(why) => drop(paused.insert(&target.name, why)),
            None => drop(names.insert(target.name.clone())),
        }
    }
    // A requested sync would release a version that has failed.
    let is_held = |target: &&ApplicationDocument| target.reason == Hold::BadVersion.as_str();
    for target in targets.iter().filter(is_held) {
        names.remove(&target.name);
        paused.insert(&target.name, &target.message);
    }
    let lines = paused.into_iter();
    let lines =
        lines.map(|(name, why)| SubjectError::new(name, format!("{name} is skipped: {why}")));
    let lines = without_repeats(lines).into_iter().map(|line| line + "\n");
    let others = (!others.is_empty()).then(|| {
        format!(
            "skipped {} that Flux or Argo CD deploys\n",
            counted(others.len(), "application")
        )
    });
    (names, lines.chain(others).collect())
}

/// Waits until every application has ended, well or not. Prints their obstacles at the end.
async fn wait(
    client: &mut Client,
    mut asked: BTreeMap<ApplicationName, Fence>,
    timeout: Duration,
) -> Result<Vec<Failure>, Failure> {
    let started = clock::instant();
    let mut failed = Vec::new();
    loop {
        let waited = started.elapsed();
        let time = match waited < timeout {
            true => Time::Left,
            false => Time::Over,
        };
        let targets = match asked.first_key_value() {
            Some((name, _)) if asked.len() == 1 => read::targets(client, name.as_str()).await?,
            _ => read::all_targets(client).await?,
        };
        let mut left = BTreeMap::new();
        for (name, fence) in asked {
            let of_it = targets.iter().filter(|target| target.name == name);
            let of_it: Vec<ApplicationDocument> = of_it.cloned().collect();
            match judged(&of_it, fence, time) {
                Wait::Done => print(&ended(&of_it))?,
                Wait::Failed(exit, reason, why, next) => {
                    let message = format!(
                        "{name} is not synced and healthy after {}s: {why}",
                        waited.as_secs()
                    );
                    failed.push(Failure::new(exit, reason, message, next));
                }
                Wait::On => drop(left.insert(name, fence)),
            }
        }
        if left.is_empty() {
            return Ok(failed);
        }
        asked = left;
        clock::pause(POLL_PERIOD).await;
    }
}

/// Whether one still waits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Time {
    Left,
    Over,
}

/// What waiting for a sync came to.
#[derive(Debug, PartialEq, Eq)]
enum Wait {
    Done,
    On,
    /// With the reason's word, what is in the way, and what to do.
    Failed(Exit, &'static str, String, String),
}

fn judged(targets: &[ApplicationDocument], fence: Fence, time: Time) -> Wait {
    let name = targets.first().map_or("", |target| target.name.as_str());
    let mut blocked = targets
        .iter()
        .filter(|target| target.answered_sync >= fence && target.sync == SyncState::Blocked);
    if let Some(target) = blocked.next() {
        let next = format!("see `regraft diff {name}`");
        return Wait::Failed(Exit::Refused, "Blocked", how(target), next);
    }
    let left = unfinished(targets, fence);
    if left.is_empty() {
        return Wait::Done;
    }
    if time == Time::Left {
        return Wait::On;
    }
    let states = left
        .iter()
        .map(|target| SubjectError::new(&target.cluster, how(target)));
    let why = without_repeats(states).join("; ");
    let unreachable = |target: &&ApplicationDocument| target.sync == SyncState::Unreachable;
    match left.iter().any(unreachable) {
        true => Wait::Failed(
            Exit::Unreachable,
            "ClusterUnreachable",
            why,
            "see `regraft get clusters`; the sync continues when the cluster is reachable again"
                .to_owned(),
        ),
        false => Wait::Failed(
            Exit::Unknown,
            "TimedOut",
            why,
            format!(
                "the sync continues in the background; see `regraft describe application {name}`"
            ),
        ),
    }
}

/// Clusters that have not answered a requested sync yet, or are not healthy at what it brought. Where a person paused
/// the work nothing is to come.
fn unfinished(targets: &[ApplicationDocument], fence: Fence) -> Vec<&ApplicationDocument> {
    let is_done = |target: &&ApplicationDocument| {
        target.sync == SyncState::Suspended
            || (target.answered_sync >= fence
                && target.sync == SyncState::Synced
                && target.health == Health::Healthy)
    };
    targets.iter().filter(|target| !is_done(target)).collect()
}

fn how(target: &ApplicationDocument) -> String {
    let standing = format!(
        "{}: {} {}",
        target.cluster,
        target.sync,
        target.health_word()
    );
    let message = if target.is_corrected() {
        &target.state_message
    } else {
        &target.message
    };
    match message.as_str() {
        "" => standing,
        message => format!("{standing}, {message}"),
    }
}

/// Where each cluster ended. The exit code says only that the objects are healthy, so the words must say the rest.
fn ended(targets: &[ApplicationDocument]) -> String {
    let mut text = String::new();
    for target in targets {
        let how = match target.sync {
            SyncState::Suspended => "suspended",
            _ => "synced",
        };
        let revision = target.revision.as_ref().map_or("-", Revision::short);
        let ending = match target.state() {
            TargetState::Healthy if target.workloads == 0 => {
                format!("{how} and healthy at {revision}; it has no workloads")
            }
            TargetState::Healthy => format!("{how} and healthy at {revision}"),
            TargetState::Suspended => format!("{how} at {revision}"),
            state => format!(
                "{how} at {revision}, but its state is {state}{}",
                after_colon(&printable_line(&target.state_message))
            ),
        };
        text.push_str(&format!(
            "{} in {} is {ending}\n",
            target.name, target.cluster
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn target(cluster: &str, sync: &str, health: &str, answered: u64) -> ApplicationDocument {
        serde_json::from_value(json!({
            "name": "shop", "cluster": cluster, "repository": "fleet", "path": "apps/shop", "mode": "auto",
            "member": 1, "head": null, "revision": null, "sync": sync, "reason": sync, "message": "",
            "health": health, "since": 0, "appliedAt": null, "verified": null, "verifiedAt": null,
            "workloads": 1, "failures": [], "incident": null, "suspended": null, "pendingDeletion": null,
            "answeredSync": answered,
        }))
        .unwrap()
    }

    #[track_caller]
    fn check(targets: &[ApplicationDocument], time: Time, expected: Option<(Exit, &str, &str)>) {
        let found = match judged(targets, Fence(7), time) {
            Wait::Done => None,
            Wait::On => Some((Exit::Failed, "On", String::new())),
            Wait::Failed(exit, reason, why, _) => Some((exit, reason, why)),
        };
        let found = found
            .as_ref()
            .map(|(exit, reason, why)| (*exit, *reason, why.as_str()));
        assert_eq!(found, expected);
    }

    #[test]
    fn waiting_for_a_sync_ends_with_the_code_of_what_is_in_the_way() {
        let done = || target("eu", "Synced", "Healthy", 7);
        let early = || target("eu", "Synced", "Healthy", 6);
        let lost = || target("us", "Unreachable", "Unknown", 6);
        let blocked = |answered| target("us", "Blocked", "Healthy", answered);
        let still = Some((Exit::Failed, "On", ""));
        check(&[done()], Time::Left, None);
        check(
            &[done(), target("us", "Suspended", "Unknown", 0)],
            Time::Left,
            None,
        );
        check(&[done(), lost()], Time::Left, still);
        let why = "us: Unreachable Unknown";
        let expected = Some((Exit::Unreachable, "ClusterUnreachable", why));
        check(&[done(), lost()], Time::Over, expected);
        check(&[early()], Time::Left, still);
        let expected = Some((Exit::Unknown, "TimedOut", "eu: Synced Healthy"));
        check(&[early()], Time::Over, expected);
        // What blocked it before the request may not block what the request brings.
        check(&[done(), blocked(6)], Time::Left, still);
        let expected = Some((Exit::Refused, "Blocked", "us: Blocked Healthy"));
        check(&[lost(), blocked(7)], Time::Left, expected);
    }

    #[test]
    fn a_sync_ends_with_its_exit_code_but_calls_nothing_healthy_that_fails_or_is_not_seen() {
        for (state, expected) in [
            (TargetState::Healthy, "synced and healthy at -"),
            (
                TargetState::Failing,
                "synced at -, but its state is failing: why",
            ),
            (
                TargetState::Unknown,
                "synced at -, but its state is unknown: why",
            ),
        ] {
            let targets = [ApplicationDocument {
                state: Some(state),
                state_message: "why".to_owned(),
                ..target("eu", "Synced", "Healthy", 7)
            }];
            check(&targets, Time::Left, None);
            assert_eq!(ended(&targets), format!("shop in eu is {expected}\n"));
        }
    }

    #[test]
    fn a_time_to_wait_is_written_as_times_are_or_in_seconds() {
        for (text, expected) in [("5s", 5), ("5", 5), ("1m30s", 90), ("0", 0)] {
            assert_eq!(seconds(text), Ok(expected), "{text}");
        }
        for text in ["", "soon", "-5", "5 s", "1.5h"] {
            assert!(seconds(text).is_err(), "{text}");
        }
    }

    #[test]
    fn what_is_paused_is_left_out_of_a_sync_of_all() {
        let mut paused = target("eu", "Suspended", "Healthy", 0);
        paused.name = "cart".into();
        paused.suspended = Some("suspended in Git".to_owned());
        let targets = [
            target("eu", "Synced", "Healthy", 0),
            target("us", "Synced", "Healthy", 0),
            paused,
        ];
        let (names, left_out) = to_ask(&targets);
        assert_eq!(names, BTreeSet::from(["shop".into()]));
        assert_eq!(left_out, "cart is skipped: suspended in Git\n");
    }

    #[test]
    fn a_sync_of_all_releases_no_bad_version() {
        let mut held = target("us", "OutOfSync", "Healthy", 0);
        held.reason = Hold::BadVersion.to_string();
        let (names, left_out) = to_ask(&[target("eu", "Synced", "Healthy", 0), held]);
        assert!(names.is_empty() && left_out.starts_with("shop is skipped"));
    }
}
