//! `regraft restore`: the data folder of a new member from a backup, while no member runs on it.

use super::{Exit, Failure, Format, backup, output, print};
use clap::Args;
use regraft_api::RestoreDocument;
use regraft_config::{self as config, MemberConfig, Purpose};
use regraft_member::serve::replica_config;
use regraft_replica::Error;
use regraft_replica::backup::{ClusterName, Restored, restore};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

#[derive(Args)]
pub(crate) struct RestoreArgs {
    /// The backup file, or `-` for standard input. Pass the new member's configuration with --config
    file: PathBuf,
    /// Accept a backup of another installation, and use the `cluster:` name from the configuration
    #[arg(long)]
    new_cluster_id: bool,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

pub(super) fn run(config: Option<&Path>, args: &RestoreArgs) -> Result<(), Failure> {
    let path = config.ok_or_else(|| {
        Failure::new(
            Exit::Usage,
            "NoConfiguration",
            "`regraft restore` needs the configuration of the member to restore",
            "pass --config FILE, or set REGRAFT_CONFIG",
        )
    })?;
    let config =
        config::read(path, Purpose::Run).map_err(|problems| Failure::problems(&problems))?;
    let name = match args.new_cluster_id {
        true => ClusterName::New,
        false => ClusterName::Same,
    };
    let spooled = (args.file == Path::new(backup::STREAM))
        .then(spool)
        .transpose()?;
    let file = spooled.as_ref().map_or(&*args.file, NamedTempFile::path);
    let restored = restore(file, &replica_config(&config), name);
    let restored = restored.map_err(|mut error| {
        // The person knows `-`, not the temporary file.
        if let Error::DamagedBackup { path, .. } | Error::NewerBackup { path, .. } = &mut error {
            path.clone_from(&args.file);
        }
        refused(&error, &config)
    })?;
    print(&summary(&args.file, &config, &restored, args.output)?)
}

/// Standard input as a file: a backup is read twice.
fn spool() -> Result<NamedTempFile, Failure> {
    let spooled = NamedTempFile::with_prefix("standard-input-").and_then(|mut file| {
        let size_bytes = std::io::copy(&mut std::io::stdin(), &mut file)?;
        Ok((file, size_bytes))
    });
    let (file, size_bytes) = spooled.map_err(|error| {
        let action = "set TMPDIR to a writable folder with enough space for the backup";
        Failure::of(Exit::Failed, "CannotWrite", &error, action)
    })?;
    if size_bytes == 0 {
        let action = "add `< FILE`; with `kubectl exec`, also add -i";
        return Err(Failure::new(
            Exit::Usage,
            "NoBackup",
            "standard input is empty",
            action,
        ));
    }
    Ok(file)
}

fn refused(error: &Error, config: &MemberConfig) -> Failure {
    let (exit, reason, action) = match error {
        Error::FolderNotEmpty { .. } => (
            Exit::Refused,
            "NotEmpty",
            "restore into an empty `dataDir`. If the other members still run, replace this member with `regraft members add` instead".to_owned(),
        ),
        Error::DatabaseInUse { .. } => (
            Exit::Failed,
            "DataInUse",
            "stop the member that uses this `dataDir`, or choose another folder".to_owned(),
        ),
        Error::OtherClustersBackup { .. } => (
            Exit::Usage,
            "WrongCluster",
            format!("use a backup of `{}`, or add --new-cluster-id to move this backup into this member's installation", config.cluster),
        ),
        Error::DamagedBackup { .. } | Error::NewerBackup { .. } | Error::ReadFile { .. } => {
            return backup::unusable(error);
        }
        Error::WriteFile { .. } | Error::DiskFull { .. } => (
            Exit::Failed,
            "CannotWrite",
            "free some space on the disk of `dataDir`, and repeat the command".to_owned(),
        ),
        _ => (
            Exit::Failed,
            "CannotRestore",
            "fix the problem above, and repeat the command".to_owned(),
        ),
    };
    Failure::of(exit, reason, error, action)
}

fn summary(
    file: &Path,
    config: &MemberConfig,
    restored: &Restored,
    format: Format,
) -> Result<String, Failure> {
    let document = RestoreDocument {
        member: config.member,
        cluster: config.cluster.clone(),
        data_dir: config.data_dir.clone(),
        line: restored.line.clone(),
        index: restored.index,
        backup: backup::document(file, &restored.backup),
    };
    if format != Format::Table {
        return output::written(&document, format);
    }
    Ok(format!(
        "Restored {} for member {} of installation {}: {} records up to log index {}, taken at {}; the log begins at {}\n\
         Restore ID {}: it must be the same on every member. Before you start any member, restore all of them and stop the old members permanently.\n",
        document.data_dir.display(),
        document.member,
        document.cluster,
        document.backup.records,
        document.backup.index,
        document.backup.taken_at.to_rfc3339(),
        document.index,
        document.line,
    ))
}
