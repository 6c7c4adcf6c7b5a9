//! Reads a workload's shared baselines, from this member's part of the state. On a thread that may wait for the disk: the
//! engine must not.

use super::engine::Engine;
use super::state;
use regraft_engine::Event;
use regraft_model::id::{ApplicationName, TargetKey};
use regraft_model::object::ObjectKey;
use regraft_replica::{Replica, WeakReplica};
use regraft_state::store::ReadError;
use regraft_state::view::Baselines;

pub(super) struct Recall {
    replica: WeakReplica,
    engine: Engine,
    runtime: tokio::runtime::Handle,
}

impl Recall {
    /// Must be called inside the runtime.
    pub(super) fn new(replica: &Replica, engine: Engine) -> Self {
        Self {
            replica: replica.downgrade(),
            engine,
            runtime: tokio::runtime::Handle::current(),
        }
    }

    /// Answers with [`Event::Recalled`]. Where the state cannot be read there is no answer, and the engine asks again.
    pub(super) fn read(
        &self,
        target: TargetKey,
        workload: ObjectKey,
        namesakes: Vec<ApplicationName>,
    ) {
        let (replica, engine) = (self.replica.clone(), self.engine.clone());
        self.runtime.spawn_blocking(move || {
            let Some(replica) = replica.upgrade() else {
                return;
            };
            let applications = namesakes.iter().chain([&target.application]);
            let shared = baselines(&replica, applications, &workload.name);
            drop(replica);
            match shared {
                Ok(shared) => engine.tell_blocking(Event::Recalled {
                    target,
                    workload,
                    told: shared,
                }),
                Err(error) => {
                    tracing::warn!(%error, %target, "cannot read the shared baselines of a workload");
                }
            }
        });
    }
}

/// A later application wins for a cluster that several have.
fn baselines<'a>(
    replica: &Replica,
    applications: impl Iterator<Item = &'a ApplicationName>,
    workload: &str,
) -> Result<Baselines, ReadError> {
    let mut all = Baselines::default();
    for application in applications {
        let mut shared = state::baselines(replica, application, workload)?;
        all.known.append(&mut shared.known);
        all.unreadable.append(&mut shared.unreadable);
    }
    Ok(all)
}
