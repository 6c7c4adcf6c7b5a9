//! The last look before a push: a linearizable read, on the thread that is about to push (I2). Git remains the lock of
//! last resort for the moment between this look and the push.

use super::alerts::Alerts;
use super::state;
use regraft_engine::alerts::repair_hold;
use regraft_model::id::{Fence, IncidentId};
use regraft_model::incident::Phase;
use regraft_process::clock;
use regraft_replica::{Replica, WeakReplica};

/// Asks the replicated state from a thread outside the runtime. A thread that hangs in Git does not keep the databases
/// open.
pub(super) struct Gate {
    replica: WeakReplica,
    runtime: tokio::runtime::Handle,
    alerts: Alerts,
}

impl Gate {
    /// Must be called inside the runtime.
    pub(super) fn new(replica: &Replica, alerts: Alerts) -> Self {
        let runtime = tokio::runtime::Handle::current();
        Self {
            replica: replica.downgrade(),
            runtime,
            alerts,
        }
    }

    /// Whether an incident's commit may be pushed now. A proposal holds no lock, so only a silence stops it.
    pub(super) fn check(&self, id: &IncidentId, lock: Option<Fence>) -> Result<(), String> {
        lock.map_or(Ok(()), |fence| self.check_lock(id, fence))?;
        self.check_silences(id)
    }

    /// A silence may have come while Git was slow.
    fn check_silences(&self, id: &IncidentId) -> Result<(), String> {
        let alertmanagers = self.alerts.known();
        if alertmanagers.is_empty() {
            return Ok(());
        }
        let view = state::view(&self.replica()?).map_err(|error| error.to_string())?;
        let incident = view.incidents.get(id);
        let incident = incident.ok_or_else(|| format!("there is no incident {id}"))?;
        let plan = incident.plan.as_ref();
        let hold = repair_hold(&alertmanagers, clock::now(), &view, incident, plan);
        hold.map_or(Ok(()), |hold| Err(hold.message))
    }

    fn replica(&self) -> Result<Replica, String> {
        let replica = self.replica.upgrade();
        replica.ok_or_else(|| "this member is stopping".to_owned())
    }

    /// Whether the lock of an incident still has this fence and has not run out, nobody suspended its application, and
    /// the incident still wants its commit. Blocks until the majority has answered.
    fn check_lock(&self, id: &IncidentId, fence: Fence) -> Result<(), String> {
        let replica = self.replica()?;
        self.runtime
            .block_on(replica.barrier())
            .map_err(|error| format!("cannot check whether the lock is still held: {error}"))?;
        let standing = state::standing(&replica, id).map_err(|error| error.to_string())?;
        let lock = standing
            .lock
            .ok_or_else(|| format!("{id} no longer holds its lock"))?;
        if lock.fence != fence {
            return Err(format!(
                "the lock of {id} has the fencing token {}, not {fence}",
                lock.fence
            ));
        }
        // Our clock may be behind: the lock has run out when any member that led says so.
        if lock.expires_at <= clock::now().max(standing.stamped_at) {
            return Err(format!("the lock of {id} expired at {}", lock.expires_at));
        }
        if let Some(suspension) = standing.suspension {
            return Err(suspension.to_string());
        }
        match standing.incident {
            Some(incident) if incident.phase == Phase::Locked => Ok(()),
            Some(incident) => Err(format!(
                "incident {id} is in the {} phase, so it has nothing to commit",
                incident.phase
            )),
            None => Err(format!("there is no incident {id}")),
        }
    }
}
