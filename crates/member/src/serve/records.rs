//! The records of this member's decisions, for `regraft replay`.
//!
//! ```text
//! dataDir/decisions/INCIDENT+N.json, INCIDENT+escalation.json     the newest record of its plan N, and of its escalation
//! ```
//!
//! Guarantees: no repair waits for a record or depends on one. The folder is bounded, and the oldest file goes first.

use regraft_api::Replayed;
use regraft_model::id::IncidentId;
use regraft_process::clock;
use regraft_remedy::Record;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc;

const FOLDER: &str = "decisions";
/// Records that wait for the disk. A bad commit to shared files opens many incidents at once.
const QUEUE_RECORDS: usize = 64;
/// Most bytes of one record. Only one with all statuses of a large fleet comes near it.
const RECORD_BYTES_MAX: u64 = 16 << 20;
/// Most bytes of all records.
const FOLDER_BYTES_MAX: u64 = 128 << 20;
/// Most records: four for each incident that the state keeps.
const RECORDS_MAX: usize = 4 * regraft_state::MAX_ENDED_INCIDENTS;

/// Takes records to the disk, on a thread of its own.
pub(super) struct Recorder(mpsc::SyncSender<Box<Record>>);

impl Recorder {
    pub(super) fn start(data_dir: &Path) -> Self {
        let (sender, queue) = mpsc::sync_channel::<Box<Record>>(QUEUE_RECORDS);
        let folder = data_dir.join(FOLDER);
        let started = clock::start_thread("records", move || {
            for record in queue {
                if let Err(error) = write(&folder, &record).and_then(|()| prune(&folder)) {
                    lost(&record, &error);
                }
            }
        });
        if let Err(error) = started {
            tracing::warn!(%error, "cannot start the thread that records decisions, so `regraft replay` will have nothing to replay");
        }
        Self(sender)
    }

    pub(super) fn keep(&self, record: Box<Record>) {
        if let Err(mpsc::TrySendError::Full(record)) = self.0.try_send(record) {
            lost(&record, &io::Error::other("the disk is too slow"));
        }
    }
}

/// The record of a decision; none if this member has none.
pub(super) fn read(
    data_dir: &Path,
    incident: &IncidentId,
    decision: &str,
) -> io::Result<Option<Record>> {
    let file = match std::fs::File::open(path(&data_dir.join(FOLDER), incident, decision)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    let mut bytes = Vec::new();
    file.take(RECORD_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Some(serde_json::from_slice(&bytes)?))
}

fn lost(record: &Record, error: &io::Error) {
    let (incident, next) = (
        &record.incident.id,
        "check the disk of `dataDir`; repairs continue",
    );
    tracing::warn!(%incident, %error, next, "cannot record a decision, so it cannot be replayed");
}

fn path(folder: &Path, incident: &IncidentId, decision: &str) -> PathBuf {
    let attempt = decision.rsplit('.').next().unwrap_or(decision);
    folder.join(format!("{incident}+{attempt}.json"))
}

fn write(folder: &Path, record: &Record) -> io::Result<()> {
    let bytes = serde_json::to_vec(record)?;
    if bytes.len() as u64 > RECORD_BYTES_MAX {
        let why = format!(
            "the record has {} bytes, and the limit is {RECORD_BYTES_MAX}",
            bytes.len()
        );
        return Err(io::Error::other(why));
    }
    std::fs::create_dir_all(folder)?;
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.write_all(&bytes)?;
    file.as_file().sync_all()?;
    file.persist(path(folder, &record.incident.id, Replayed::name_of(record)))?;
    Ok(())
}

/// A file that a crash left unfinished goes like any other.
fn prune(folder: &Path) -> io::Result<()> {
    let mut files = Vec::new();
    for file in std::fs::read_dir(folder)? {
        let file = file?;
        let about = file.metadata()?;
        files.push((about.modified()?, about.len(), file.path()));
    }
    files.sort_by(|one, other| other.cmp(one));
    let mut total_bytes = 0;
    for (newer, (_, bytes, path)) in files.iter().enumerate() {
        total_bytes += bytes;
        if newer >= RECORDS_MAX || total_bytes > FOLDER_BYTES_MAX {
            std::fs::remove_file(path)?;
        }
    }
    Ok(())
}
