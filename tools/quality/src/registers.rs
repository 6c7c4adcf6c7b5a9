//! What a cluster tells others, by way of the state that all members share: as commands, through its bounds, and back.

use anyhow::{Context as _, Result, anyhow, bail};
use prost::Message as _;
use regraft_engine::baselines::{peers, share};
use regraft_model::{ClusterName, MemberId, TargetKey, Timestamp};
use regraft_signals::metrics::{Summary, Watch};
use regraft_state::command::{COMMAND_FORMAT, Command, Envelope, Response, Stamped};
use regraft_state::store::Memory;
use regraft_state::view::{self, View};

const APPLICATION: &str = "suite";
const WORKLOAD: &str = "series";
/// Who knows the series, and who is new.
const OLD: &str = "old";
const NEW: &str = "new";

/// A state with one application in two clusters.
struct Registers {
    store: Memory,
    view: View,
    entries: u64,
    now: Timestamp,
}

/// What a new cluster reads of a service that another one has watched until now.
pub(crate) fn told(watch: &Watch) -> Result<Vec<Summary>> {
    let mut registers = Registers {
        store: Memory::default(),
        view: View::default(),
        entries: 0,
        now: watch.learned_until().unwrap_or_default(),
    };
    for cluster in [OLD, NEW] {
        registers.run(&Command::RegisterCluster {
            cluster: cluster.into(),
            uid: cluster.to_owned(),
        })?;
    }
    let target = TargetKey {
        application: APPLICATION.into(),
        cluster: OLD.into(),
    };
    registers.run(&Command::Assign {
        after: registers.view.spread,
        grants: vec![(target.clone(), MemberId(1))],
        revoked: vec![],
    })?;
    let assignment = registers.view.assignments.get(&target);
    let assignment = assignment.context("the state did not assign the series")?;
    for command in share(assignment, WORKLOAD, watch) {
        registers.run(&command)?;
    }
    let told = view::baselines(&registers.store, &APPLICATION.into(), WORKLOAD)
        .map_err(|error| anyhow!("{error}"))?;
    let (summaries, unusable) = peers(&told.known, &ClusterName::from(NEW));
    match unusable.into_iter().next() {
        Some(problem) => Err(problem.into()),
        None => Ok(summaries),
    }
}

impl Registers {
    /// Applies a command the way it lies in the log.
    fn run(&mut self, command: &Command) -> Result<()> {
        self.entries += 1;
        let envelope = Envelope {
            client: "quality".to_owned(),
            sequence: self.entries,
            actor: "member/1".to_owned(),
            format: COMMAND_FORMAT,
            command: serde_json::to_vec(command)?,
            operation: None,
        };
        let entry = Stamped {
            stamped_ms: self.now.0,
            command: envelope.encode_to_vec(),
        };
        let applied = regraft_state::apply(&self.store, self.entries, &entry.encode_to_vec())?;
        self.view.apply(&applied.batch.writes)?;
        self.store.write(applied.batch);
        match serde_json::from_slice(&applied.response)? {
            Response::Rejected(rejection) => bail!("the state refuses a command: {rejection:?}"),
            _ => Ok(()),
        }
    }
}
