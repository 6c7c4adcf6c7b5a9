//! `regraft backup`: the whole state in one file, checked while it arrives.
//!
//! ```text
//! member --parts--> FILE.partial --every checksum and the end--> synced --> FILE
//! ```

use super::status::failure_of;
use super::{Exit, Failure, Format, complain, connection, output, print};
use clap::Args;
use regraft_api::{BackupDocument, BackupMemberDocument};
use regraft_member::client::Client;
use regraft_model::id::MemberId;
use regraft_model::time::Timestamp;
use regraft_process::clock;
use regraft_replica::Error;
use regraft_replica::backup::{self, BackupInfo};
use regraft_wire::admin::v1 as wire;
use std::fs::{File, OpenOptions, Permissions, TryLockError};
use std::io::{IsTerminal as _, Read, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::mpsc;

/// The whole state is in it, so only its owner reads it.
const FILE_MODE: u32 = 0o600;
/// The name of standard output and input.
pub(super) const STREAM: &str = "-";
const PARTIAL_SUFFIX: &str = ".partial";
/// Parts that wait for the disk.
const PARTS_MAX: usize = 4;
/// A member that sends nothing for this long is not waited for.
const PART_TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes between two looks at how far it is.
const PROGRESS_BYTES: u64 = 4 << 20;

#[derive(Args)]
pub(crate) struct BackupArgs {
    /// The backup file; `-` means standard output, or standard input with --verify
    file: PathBuf,
    /// Verify an existing backup and describe it, without contacting a member
    #[arg(long, conflicts_with = "force")]
    verify: bool,
    /// Overwrite an existing file
    #[arg(long)]
    force: bool,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

pub(super) fn run(connection: &super::Connection, args: &BackupArgs) -> Result<(), Failure> {
    if args.verify {
        let read = match args.file == Path::new(STREAM) {
            true => backup::read(&args.file, std::io::stdin(), &mut |_, _| Ok(())),
            false => backup::verify(&args.file),
        };
        let info = read.map_err(|error| unusable(&error))?;
        return print(&summary(&args.file, &info, args.output)?);
    }
    if args.file == Path::new(STREAM) {
        return connection::ask(connection, async |client| stream(client, args).await);
    }
    refuse_existing(args)?;
    connection::ask(connection, async |client| take(client, args).await)
}

/// A failure to read a backup.
pub(super) fn unusable(error: &Error) -> Failure {
    let (reason, action) = match error {
        Error::DamagedBackup { .. } => (
            "BackupDamaged",
            "use another copy, or an older backup; check it first with `regraft backup --verify FILE`",
        ),
        Error::NewerBackup { .. } => (
            "NewerBackup",
            "use the version of regraft that took the backup, or a newer one",
        ),
        _ => (
            "BackupUnreadable",
            "check the path and the permissions of the backup file",
        ),
    };
    Failure::of(Exit::Usage, reason, error, action)
}

/// What a backup is, for eyes or programs.
pub(super) fn summary(file: &Path, info: &BackupInfo, format: Format) -> Result<String, Failure> {
    let document = document(file, info);
    if format != Format::Table {
        return output::written(&document, format);
    }
    let members: Vec<String> = document
        .members
        .iter()
        .map(|it| it.id.to_string())
        .collect();
    Ok(format!(
        "{} is intact: cluster {} with member {}, up to log index {}, taken at {}; {} records, {} bytes, sha256 {}\n",
        file.display(),
        document.cluster,
        members.join(", "),
        document.index,
        document.taken_at.to_rfc3339(),
        document.records,
        document.bytes,
        document.sha256,
    ))
}

/// What a backup is, for programs.
pub(super) fn document(file: &Path, info: &BackupInfo) -> BackupDocument {
    let member = |(id, address): (&u64, &String)| BackupMemberDocument {
        id: MemberId(*id),
        address: address.clone(),
        votes: info.voters.contains(id),
    };
    BackupDocument {
        file: file.to_owned(),
        cluster: info.cluster_id.clone(),
        index: info.index,
        taken_at: Timestamp(info.taken_ms),
        records: info.pairs,
        bytes: info.bytes,
        sha256: info.sha256.clone(),
        format: info.format,
        members: info.members.iter().map(member).collect(),
    }
}

async fn take(mut client: Client, args: &BackupArgs) -> Result<(), Failure> {
    let started = clock::instant();
    let parts = ask(&mut client).await?;
    let partial = Partial::open(&args.file)?;
    let out = partial.file.try_clone();
    let out = out.map_err(|error| cannot_write(&args.file, &error))?;
    let info = write(parts, out, args).await?;
    refuse_existing(args)?;
    partial.finish(&args.file)?;
    let text = summary(&args.file, &info, args.output)?;
    match args.output {
        Format::Table => print(&text.replace(
            " is intact: ",
            &format!(" was written in {:.1}s: ", started.elapsed().as_secs_f64()),
        )),
        Format::Json | Format::Yaml => print(&text),
    }
}

/// Only the exit code says whether the output is whole. The summary goes to standard error.
async fn stream(mut client: Client, args: &BackupArgs) -> Result<(), Failure> {
    let out = std::io::stdout();
    if out.is_terminal() {
        let action = "redirect it: `regraft backup - > FILE`; with `kubectl exec`, leave out -t";
        return Err(Failure::new(
            Exit::Usage,
            "NotAFile",
            "a backup is binary data, so regraft does not print it to a terminal",
            action,
        ));
    }
    let out = out.as_fd().try_clone_to_owned();
    let out = out.map_err(|error| cannot_write(&args.file, &error))?;
    let info = write(ask(&mut client).await?, out.into(), args).await?;
    complain(&summary(&args.file, &info, args.output)?);
    Ok(())
}

async fn ask(client: &mut Client) -> Result<tonic::Streaming<wire::BackupPart>, Failure> {
    let answer = client.backup(wire::BackupRequest {}).await;
    Ok(answer.map_err(|status| failure_of(&status))?.into_inner())
}

/// Writes the parts into `out`, and checks them on the way.
async fn write(
    mut parts: tonic::Streaming<wire::BackupPart>,
    out: File,
    args: &BackupArgs,
) -> Result<BackupInfo, Failure> {
    let (arriving, receiver) = mpsc::channel(PARTS_MAX);
    let input = Arriving {
        parts: receiver,
        part: Vec::new(),
        read: 0,
        out,
    };
    let file = args.file.clone();
    let checking =
        tokio::task::spawn_blocking(move || backup::read(&file, input, &mut |_, _| Ok(())));
    let mut progress = Progress::new();
    let received = receive(&mut parts, arriving, &mut progress).await;
    progress.end();
    let checked = checking.await.map_err(|error| {
        Failure::of(
            Exit::Failed,
            "BackupFailed",
            &error,
            "please report this as a bug",
        )
    })?;
    // A stream that broke is cut short, too; why it broke says more.
    received?;
    checked.map_err(|error| not_whole(&args.file, &error))
}

/// Hands the parts to who checks and writes them, until the last or until that one wants no more.
async fn receive(
    parts: &mut tonic::Streaming<wire::BackupPart>,
    arriving: mpsc::Sender<Vec<u8>>,
    progress: &mut Progress,
) -> Result<(), Failure> {
    loop {
        let Ok(part) = tokio::time::timeout(PART_TIMEOUT, parts.message()).await else {
            return Err(Failure::new(
                Exit::Unreachable,
                "BackupStalled",
                format!("the member sent nothing for {}s", PART_TIMEOUT.as_secs()),
                "try again, or use another member",
            ));
        };
        let Some(part) = part.map_err(|status| failure_of(&status))? else {
            return Ok(());
        };
        progress.add(part.data.len());
        if arriving.send(part.data).await.is_err() {
            return Ok(());
        }
    }
}

fn refuse_existing(args: &BackupArgs) -> Result<(), Failure> {
    let name = args.file.display();
    match std::fs::metadata(&args.file) {
        // Replacing a device or a pipe would break whoever else uses it.
        Ok(found) if !found.is_file() => Err(Failure::new(
            Exit::Refused,
            "NotAFile",
            format!("{name} is not a regular file"),
            "pass the path of a regular file",
        )),
        Ok(_) if !args.force => Err(Failure::new(
            Exit::Refused,
            "FileExists",
            format!("{name} already exists"),
            "choose another file, or overwrite this one with --force",
        )),
        _ => Ok(()),
    }
}

fn not_whole(file: &Path, error: &Error) -> Failure {
    match error {
        Error::ReadFile { source, .. } => cannot_write(file, source),
        _ => Failure::of(
            Exit::Failed,
            "BackupDamaged",
            error,
            "no backup was saved; try again. If the error persists, use another member, and check this member's disk and network",
        ),
    }
}

fn cannot_write(file: &Path, error: &std::io::Error) -> Failure {
    Failure::new(
        Exit::Failed,
        "CannotWrite",
        format!("cannot write {}: {error}", file.display()),
        "choose a writable folder with enough free space",
    )
}

/// The file until it is whole; gone when it does not become so.
struct Partial {
    path: PathBuf,
    file: File,
    finished: bool,
}

impl Partial {
    /// One that an earlier command left is written over, unless that still runs.
    fn open(file: &Path) -> Result<Self, Failure> {
        let mut name = file.as_os_str().to_owned();
        name.push(PARTIAL_SUFFIX);
        let path = PathBuf::from(name);
        let failed = |error: std::io::Error| cannot_write(&path, &error);
        let mut options = OpenOptions::new();
        options
            .write(true)
            .create(true)
            .truncate(false)
            .mode(FILE_MODE);
        let opened = options.open(&path).map_err(failed)?;
        match opened.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(Failure::new(
                    Exit::Refused,
                    "BackupRuns",
                    format!("another command is writing {}", path.display()),
                    "wait for the other backup to finish, or choose another file",
                ));
            }
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        opened
            .set_permissions(Permissions::from_mode(FILE_MODE))
            .and_then(|()| opened.set_len(0))
            .map_err(failed)?;
        Ok(Self {
            path,
            file: opened,
            finished: false,
        })
    }

    /// Durable under its name, or not there.
    fn finish(mut self, file: &Path) -> Result<(), Failure> {
        let folder = match file.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => parent,
            _ => Path::new("."),
        };
        self.file
            .sync_all()
            .and_then(|()| std::fs::rename(&self.path, file))
            .map_err(|error| cannot_write(file, &error))?;
        self.finished = true;
        let synced = File::open(folder).and_then(|folder| folder.sync_all());
        synced.map_err(|error| cannot_write(file, &error))
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        if !self.finished {
            // The next command writes over what cannot be removed.
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Reads what arrives, and writes it down on the way.
struct Arriving {
    parts: mpsc::Receiver<Vec<u8>>,
    part: Vec<u8>,
    /// Bytes of the part that were read.
    read: usize,
    out: File,
}

impl Read for Arriving {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        while self.read == self.part.len() {
            let Some(part) = self.parts.blocking_recv() else {
                return Ok(0);
            };
            self.out.write_all(&part)?;
            (self.part, self.read) = (part, 0);
        }
        let rest = self.part.get(self.read..).unwrap_or_default();
        let length = rest.len().min(buffer.len());
        for (to, from) in buffer.iter_mut().zip(rest) {
            *to = *from;
        }
        self.read += length;
        Ok(length)
    }
}

/// How far it is, for eyes.
struct Progress {
    shown: bool,
    bytes: u64,
    next: u64,
}

impl Progress {
    fn new() -> Self {
        Self {
            shown: std::io::stderr().is_terminal(),
            bytes: 0,
            next: PROGRESS_BYTES,
        }
    }

    fn add(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        if self.shown && self.bytes >= self.next {
            self.next = self.bytes + PROGRESS_BYTES;
            super::output::complain_after("\r", &format!("{} MiB", self.bytes >> 20));
        }
    }

    fn end(&self) {
        if self.shown && self.next > PROGRESS_BYTES {
            complain("\n");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arriving(parts: &[&[u8]], out: &File) -> Arriving {
        let (send, receive) = mpsc::channel(parts.len().max(1));
        for part in parts {
            send.try_send(part.to_vec()).unwrap();
        }
        Arriving {
            parts: receive,
            part: Vec::new(),
            read: 0,
            out: out.try_clone().unwrap(),
        }
    }

    #[test]
    fn what_arrives_is_read_in_one_piece_and_written_down() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        let out = File::create(&path).unwrap();
        let mut read = Vec::new();
        let mut input = arriving(&[b"re", b"", b"graft"], &out);
        input.read_to_end(&mut read).unwrap();
        assert_eq!(read, b"regraft");
        assert_eq!(std::fs::read(&path).unwrap(), b"regraft");
    }

    #[test]
    fn a_partial_file_is_the_owners_alone_and_goes_unless_it_becomes_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("state");
        let partial = dir.path().join("state.partial");
        // What an earlier command left, and left readable.
        std::fs::write(&partial, "something longer").unwrap();
        std::fs::set_permissions(&partial, Permissions::from_mode(0o644)).unwrap();
        let mut first = Partial::open(&file).unwrap();
        let mode = std::fs::metadata(&partial).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, FILE_MODE);
        let second = Partial::open(&file).map(drop).unwrap_err();
        assert!(second.to_string().contains("BackupRuns"), "{second}");
        first.file.write_all(b"new").unwrap();
        drop(first);
        assert!(!partial.exists() && !file.exists());

        let mut whole = Partial::open(&file).unwrap();
        whole.file.write_all(b"new").unwrap();
        whole.finish(&file).unwrap();
        assert!(!partial.exists());
        assert_eq!(std::fs::read(&file).unwrap(), b"new");
    }
}
