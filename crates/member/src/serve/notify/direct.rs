//! Pages that a member sends by itself, because the state cannot carry them. No memo records them, so the leader never resolves them.

use super::attempt::attempt;
use regraft_config::MemberConfig;
use regraft_model::time::Timestamp;
use regraft_notify::{
    Due, MemberFault, Message, Receiver, Record, Standing, Subject, Topic, Turn, Words,
};
use regraft_outbound::Retry;
use regraft_process::clock;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Time for all attempts. A member that has to end waits no longer.
const DIRECT_BOUND: Duration = Duration::from_secs(10);
/// Pause before each attempt.
const PAUSES: [Duration; 3] = [
    Duration::ZERO,
    Duration::from_secs(1),
    Duration::from_secs(3),
];
/// In the data folder: when the member last paged each receiver about its end. A supervisor may restart it in a loop.
const PAGED_FILE: &str = "paged";

/// Pages about the end of this member, at most once an hour.
pub(in crate::serve) async fn last_words(config: &MemberConfig, why: &str, next: &str) {
    let words = Words {
        headline: format!("Member {} of regraft has stopped", config.member),
        why: why.to_owned(),
        next: format!("someone must {next}"),
        ..Words::default()
    };
    let fault = MemberFault::new(&format!("{}/stopped", config.member), &words, clock::now());
    let file = config.data_dir.join(PAGED_FILE);
    send_hourly(&file, &config.cluster, &config.notifications, &fault).await;
}

/// Counts the hour for each receiver: a chat that takes the page must not silence a pager that missed it.
async fn send_hourly(file: &Path, trio: &str, receivers: &[Receiver], fault: &MemberFault) {
    let mut paged: BTreeMap<String, Timestamp> = read_record(file).unwrap_or_default();
    paged.retain(|_, at| (*at..at.plus(MemberFault::QUIET)).contains(&fault.seen_at));
    let due = receivers.iter().filter(|it| !paged.contains_key(&it.name));
    let due: Vec<&Receiver> = due.collect();
    let before = paged.len();
    let delivered = send(trio, due, fault)
        .await
        .into_iter()
        .filter(|(_, is_delivered)| *is_delivered);
    paged.extend(delivered.map(|(name, _)| (name, fault.seen_at)));
    if paged.len() > before
        && let Err(error) = std::fs::write(file, serde_json::json!(paged).to_string())
    {
        tracing::debug!(%error, "this page may be sent again at the next start");
    }
}

/// A file in which this member has noted its own pages.
pub(super) fn read_record<T: DeserializeOwned>(file: &Path) -> Option<T> {
    serde_json::from_slice(&std::fs::read(file).ok()?).ok()
}

/// Sends a fault to those receivers whose routes take it now. Gives each of their names, and whether it may have the page.
pub(super) async fn send(
    trio: &str,
    receivers: Vec<&Receiver>,
    fault: &MemberFault,
) -> Vec<(String, bool)> {
    let (subject, now) = (fault.subject(), clock::now());
    let topic = Topic {
        about: &subject.about,
        severity: subject.severity,
        at: now,
    };
    let routed = receivers
        .into_iter()
        .filter(|it| it.routes.iter().any(|route| route.takes(topic)));
    deliver_all(trio, routed.collect(), &subject, fault).await
}

/// Ends the page that these receivers got for a fault. Gives each of their names, and whether it may know.
pub(super) async fn resolve(
    trio: &str,
    receivers: Vec<&Receiver>,
    fault: &MemberFault,
) -> Vec<(String, bool)> {
    let subject = Subject {
        standing: Standing::Over,
        turn: Turn::Resolved,
        ..fault.subject()
    };
    deliver_all(trio, receivers, &subject, fault).await
}

async fn deliver_all(
    trio: &str,
    receivers: Vec<&Receiver>,
    subject: &Subject,
    fault: &MemberFault,
) -> Vec<(String, bool)> {
    let record = Record::claiming(None, &Due::of(subject), fault.seen_at);
    let Some(mut message) = Message::of(trio, &record, &fault.words, clock::now()) else {
        return Vec::new();
    };
    // Alertmanager may never get it again.
    message.lasts = MemberFault::QUIET;
    let sends: Vec<_> = receivers
        .into_iter()
        .map(|receiver| deliver(receiver, message.clone()))
        .collect();
    futures::future::join_all(sends).await
}

async fn deliver(receiver: &Receiver, mut message: Message) -> (String, bool) {
    let name = receiver.name.clone();
    let attempts = async {
        for pause in PAUSES {
            clock::pause(pause).await;
            let Err(error) = attempt(&receiver.channel, &message).await else {
                return true;
            };
            tracing::warn!(receiver = name, %error, next = error.next, "cannot deliver a page to a receiver");
            message.is_repeat |= error.retry == Retry::InDoubt;
            if error.retry == Retry::Useless {
                break;
            }
        }
        false
    };
    let is_delivered = tokio::time::timeout(DIRECT_BOUND, attempts).await == Ok(true);
    (name, is_delivered)
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_api::Severity;
    use regraft_notify::channel::{Address, Teams};
    use regraft_notify::{Channel, Route};
    use regraft_testbed::{Inbox, Reply, TestDir};
    use std::sync::atomic::{AtomicBool, Ordering};

    #[tokio::test]
    async fn a_member_that_ends_again_and_again_pages_each_receiver_once_an_hour() {
        let has_refused = AtomicBool::new(false);
        let inbox = Inbox::start(move |letter| {
            let refuses = letter.path() == "/late" && !has_refused.swap(true, Ordering::SeqCst);
            Reply::Status(if refuses { 403 } else { 202 }, String::new())
        });
        let (inbox, dir) = (inbox.unwrap(), TestDir::new("last-words").unwrap());
        let receivers = ["/early", "/late"].map(|path| Receiver {
            name: path.to_owned(),
            channel: Channel::Teams(Teams {
                url: Address::Plain(inbox.url(path).parse().unwrap()),
                ca: None,
            }),
            routes: vec![Route::from_severity(Severity::Critical)],
        });
        for (minute, expected) in [(0, [1, 0]), (1, [1, 1]), (2, [1, 1]), (60, [2, 1])] {
            let fault =
                MemberFault::new("1/stopped", &Words::default(), Timestamp(minute * 60_000));
            send_hourly(&dir.path().join(PAGED_FILE), "prod", &receivers, &fault).await;
            let accepted = |path| {
                inbox
                    .letters(path)
                    .iter()
                    .filter(|it| it.is_accepted)
                    .count()
            };
            assert_eq!(
                ["/early", "/late"].map(accepted),
                expected,
                "minute {minute}"
            );
        }
    }
}
