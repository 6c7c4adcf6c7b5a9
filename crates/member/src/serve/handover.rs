//! Makes another member the leader, when the engine finds this one sick.

use regraft_model::id::MemberId;
use regraft_process::clock;
use regraft_replica::{MemberChange, Replica, WeakReplica};

/// The engine's way to Raft's transfer of leadership.
pub(super) struct Handover {
    replica: WeakReplica,
    runtime: tokio::runtime::Handle,
}

impl Handover {
    /// Must be called inside the runtime.
    pub(super) fn new(replica: &Replica) -> Self {
        Self {
            replica: replica.downgrade(),
            runtime: tokio::runtime::Handle::current(),
        }
    }

    /// Starts the transfer, which takes two seconds at most. The engine asks again if this member still leads.
    pub(super) fn start(&self, to: MemberId) {
        let Some(replica) = self.replica.upgrade() else {
            return;
        };
        let _runtime = self.runtime.enter();
        clock::start(async move {
            let status = replica.status();
            // A follower would forward the request, and unseat a leader that is well.
            if status.leader != Some(status.node_id) {
                return;
            }
            let actor = format!("member/{}", status.node_id);
            let change = MemberChange::Lead { id: to.0 };
            if let Err(error) = replica.change_members(&actor, change).await {
                tracing::warn!(next = to.0, %error, "cannot hand the leadership over; regraft will retry");
            }
        });
    }
}
