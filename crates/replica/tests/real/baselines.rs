//! What one cluster's member shares of its baselines arrives whole at another member.

use crate::support::{Fleet, applied, kill_all, leader_of, until};
use prost::Message as _;
use regraft_model::id::{Fence, MemberId, TargetKey};
use regraft_model::time::Timestamp;
use regraft_replica::{Proposed, Replica, StateMachine};
use regraft_state::baseline::{BASELINE_BYTES_MAX, SHARED_MAX};
use regraft_state::command::{COMMAND_FORMAT, Command, Envelope, Response, SharedBaselines};
use regraft_state::record::Baseline;
use regraft_state::view::{self, View};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The leader's time: a Saturday, 06:00 UTC.
const NOW: Timestamp = Timestamp(1_700_287_200_000);

fn envelope(client: &str, sequence: u64, command: &Command) -> Vec<u8> {
    let envelope = Envelope {
        client: client.to_owned(),
        sequence,
        actor: "member/1".to_owned(),
        format: COMMAND_FORMAT,
        command: serde_json::to_vec(command).unwrap(),
        operation: None,
    };
    envelope.encode_to_vec()
}

/// Proposes until it is taken; the session sees to it that it is applied once.
async fn propose(member: &Replica, client: &str, sequence: u64, command: &Command) -> Proposed {
    let proposed = until("proposed", async || {
        let bytes = envelope(client, sequence, command);
        member.propose(bytes).await.map_err(|it| it.to_string())
    })
    .await;
    let response: Response = serde_json::from_slice(&proposed.response).unwrap();
    assert_eq!(response, Response::Done);
    proposed
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_shared_through_one_follower_is_read_whole_from_the_other() {
    let fleet = Fleet::new(3);
    fleet.clock_ms.store(NOW.0, Ordering::Relaxed);
    let mut members = BTreeMap::new();
    for id in fleet.addresses.keys() {
        let mut config = fleet.config(*id);
        config.machine = Arc::new(StateMachine);
        members.insert(*id, Replica::start(config).await.unwrap());
    }
    let leader = leader_of(&members).await;
    let followers: Vec<_> = members.keys().filter(|id| **id != leader).collect();
    let (teller, reader) = (&members[followers[0]], &members[followers[1]]);

    let target = TargetKey {
        application: "shop".into(),
        cluster: "eu".into(),
    };
    let assign = Command::Assign {
        after: Fence(0),
        grants: vec![(target.clone(), MemberId(*followers[0]))],
        revoked: vec![],
    };
    let assigned = propose(teller, "teller", 1, &assign).await;
    applied(teller, assigned.index).await;
    let view = teller.read(|read| View::read(read)).unwrap().unwrap();

    // The largest command that a member may send.
    let entries = BTreeMap::from_iter((0..SHARED_MAX).map(|number| {
        let version = u64::try_from(NOW.0).unwrap();
        let summary = (number..number + BASELINE_BYTES_MAX)
            .map(|byte| byte as u8)
            .collect();
        (format!("metric-{number}"), Baseline { version, summary })
    }));
    let assignment = &view.assignments[&target];
    let share = Command::ShareBaselines(SharedBaselines {
        target,
        member: assignment.member,
        fence: assignment.fence,
        workload: "cart".to_owned(),
        entries: entries.clone(),
    });
    let index = propose(teller, "teller", 2, &share).await.index;
    applied(reader, index).await;
    let known = reader
        .read(|read| view::baselines(read, &"shop".into(), "cart"))
        .unwrap()
        .unwrap();
    assert!(known.known == BTreeMap::from([("eu".into(), entries)]));
    kill_all(members.into_values()).await;
}
