//! What members send each other.

use crate::Seeds;
use anyhow::Result;
use prost::Message;
use regraft_fuzz::input::join;
use regraft_replica::fuzzing;
use regraft_wire::raft::v1 as raft;

impl Seeds {
    pub(super) fn snapshots(&self) -> Result<()> {
        let pair = |key: &str| raft::Pair {
            key: key.into(),
            value: b"2".to_vec(),
        };
        let chunk = |keys: &[&str]| raft::SnapshotChunk {
            pairs: keys.iter().map(|key| pair(key)).collect(),
        };
        let chunks = vec![chunk(&["a", "b"]), chunk(&["meta/format"])];
        let stream = fuzzing::write_snapshot(&header(), chunks.clone())?;
        self.write("snapshots", "raw", &[b"R", stream.as_slice()].concat())?;
        let frame = |kind: u8, message: Vec<u8>| [vec![kind], message].concat();
        let mut parts = vec![frame(b'h', header().encode_to_vec()), b"e".to_vec()];
        self.write("snapshots", "empty", &join(&parts))?;
        for chunk in &chunks {
            parts.insert(1, frame(b'c', chunk.encode_to_vec()));
        }
        self.write("snapshots", "chunks", &join(&parts))?;
        for end in ["n", "m"] {
            let counted = [&parts[..parts.len() - 1], &[end.into()]].concat();
            self.write("snapshots", &format!("counted-{end}"), &join(&counted))?;
        }
        let damages: [&[u8]; 5] = [
            b"x\x40\x00\x01",
            b"x\x0b\x00\x01",
            b"tmore",
            b"k\x50\x00",
            b"e",
        ];
        for (number, damage) in damages.into_iter().enumerate() {
            let damaged = [parts.clone(), vec![damage.to_vec()]].concat();
            self.write("snapshots", &format!("damaged-{number}"), &join(&damaged))?;
        }
        Ok(())
    }

    pub(super) fn wire(&self) -> Result<()> {
        let id = raft::LogId {
            term: 3,
            node_id: 2,
            index: 17,
        };
        let ballot = raft::Ballot {
            term: 3,
            node_id: 2,
            committed: true,
        };
        let membership = membership();
        let payloads = [
            raft::entry::Payload::Blank(raft::Blank {}),
            raft::entry::Payload::Command(b"\x00\xff raw".as_slice().into()),
            raft::entry::Payload::Membership(membership.clone()),
        ];
        let entries: Vec<raft::Entry> = payloads
            .into_iter()
            .map(|payload| raft::Entry {
                log_id: Some(id),
                payload: Some(payload),
            })
            .collect();
        for (number, entry) in entries.iter().enumerate() {
            let name = format!("entry-{number}");
            self.write("wire", &name, &message(b'e', entry))?;
        }
        let append = raft::AppendRequest {
            caller: Some(caller()),
            ballot: Some(ballot),
            previous: Some(id),
            entries,
            leader_commit: Some(id),
        };
        self.write("wire", "append", &message(b'a', &append))?;
        let appended = raft::AppendResponse {
            disk_id: b"d1".to_vec(),
            outcome: Some(raft::append_response::Outcome::Higher(ballot)),
        };
        self.write("wire", "appended", &message(b'A', &appended))?;
        let vote = raft::VoteRequest {
            caller: Some(caller()),
            ballot: Some(ballot),
            last_log: Some(id),
            leadership_transfer: true,
        };
        self.write("wire", "vote", &message(b'v', &vote))?;
        let voted = raft::VoteResponse {
            disk_id: b"d1".to_vec(),
            ballot: Some(ballot),
            granted: true,
            last_log: Some(id),
        };
        self.write("wire", "voted", &message(b'V', &voted))?;
        let stored = raft::StoredMembership {
            log_id: Some(id),
            membership: Some(membership),
        };
        self.write("wire", "membership", &message(b'm', &stored))?;
        let promote = raft::Promote { id: 4, replaces: 2 };
        let change = raft::ChangeMembersRequest {
            caller: Some(caller()),
            change: Some(raft::change_members_request::Change::Promote(promote)),
            actor: "user/ada".to_owned(),
        };
        self.write("wire", "change", &message(b'c', &change))?;
        self.write("wire", "caller", &message(0, &caller()))?;
        self.write("wire", "header", &message(12, &header()))
    }
}

fn message(kind: u8, message: &impl Message) -> Vec<u8> {
    [&[kind], message.encode_to_vec().as_slice()].concat()
}

fn caller() -> raft::Caller {
    raft::Caller {
        cluster_id: "shop".to_owned(),
        node_id: 1,
        target_node_id: 2,
        disk_id: b"d1".to_vec(),
    }
}

fn membership() -> raft::Membership {
    let node = |id| raft::Node {
        id,
        address: format!("host-{id}:7000"),
    };
    raft::Membership {
        configs: vec![
            raft::Voters { ids: vec![1, 2] },
            raft::Voters { ids: vec![1, 3] },
        ],
        nodes: vec![node(1), node(2), node(3), node(4)],
    }
}

fn header() -> raft::SnapshotHeader {
    let id = raft::LogId {
        term: 3,
        node_id: 2,
        index: 17,
    };
    raft::SnapshotHeader {
        cluster_id: "shop".to_owned(),
        last_log: Some(id),
        membership: Some(raft::StoredMembership {
            log_id: Some(id),
            membership: Some(membership()),
        }),
        taken_ms: 5,
    }
}
