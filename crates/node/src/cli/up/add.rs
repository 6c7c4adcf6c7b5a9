//! A later run with --path adds those folders to the member's own Applications. It never removes one.

use super::folders::{self, fleet_file};
use super::unconfigured::{self, Cluster};
use super::{UpArgs, act, folder, plan, print, survey, usage};
use crate::cli::api_server::ContextServer;
use regraft_config::{ClusterAccess, MemberConfig};
use regraft_manifests::Sources;
use regraft_model::config::{Application, Fleet};
use regraft_model::id::ClusterName;
use regraft_model::text::counted;
use regraft_process::failure::Failure;
use regraft_repo::{Address, DefaultConfig};
use std::path::Path;

pub(super) fn new_folders(
    args: &UpArgs,
    member: &MemberConfig,
    scratch: &Path,
) -> Result<(), Failure> {
    // Alongside Flux or Argo CD, the member has no repository of its own.
    if args.folders.is_empty() || member.repositories.is_empty() {
        return Ok(());
    }
    let (_, repository, config_folder) = unconfigured::local_repository(member)?;
    let (mut files, before) = unconfigured::stored(config_folder)?;
    let paths = args.folders.new_paths(&before)?;
    if paths.is_empty() {
        return Ok(());
    }
    // A later --mode fetches again, and needs an empty folder for that.
    let (address, clone) = survey::again(args, repository, &scratch.join("add"))?;
    if clone.is_configured()? {
        return unconfigured::check_agrees_with_git(args, &clone.fleet()?);
    }
    let cluster = chosen_cluster(args, &before)?;
    let mut chosen =
        folders::candidates(&clone.sources(&DefaultConfig::default())?, &args.folders)?;
    chosen.retain(|candidate| paths.contains(&candidate.folder.path));
    let modes = before
        .applications
        .values()
        .map(|application| application.mode);
    // --mode changes all Applications afterwards, and asks its own question.
    let mode = modes.min().unwrap_or_default();
    let taken = before
        .applications
        .keys()
        .map(ToString::to_string)
        .collect();
    let documents = fleet_file::applications(cluster.as_str(), chosen, mode, taken);
    let file = files.0.entry(fleet_file::NAME.to_owned()).or_default();
    if !file.ends_with(b"\n") {
        file.push(b'\n');
    }
    file.extend(documents.into_bytes());

    let (files, sources) = unconfigured::pinned(&clone, files)?;
    let all = sources.fleet.applications.values();
    let added: Vec<_> = all
        .filter(|application| paths.contains(&application.path))
        .collect();
    let server = server_of(member, &before.clusters[cluster].credentials)?;
    print(&summary(&added, &sources, &server, &address)?)?;
    if !args.yes && !act::agreed_briefly(&format!("Start applying to the cluster `{cluster}`?"))? {
        return Err(act::not_confirmed());
    }
    folder::write_files(&config_folder.path, &files)
}

/// The Cluster of --cluster, or else the only one.
fn chosen_cluster<'a>(args: &UpArgs, fleet: &'a Fleet) -> Result<&'a ClusterName, Failure> {
    let is_meant = |name: &&ClusterName| {
        args.cluster
            .as_ref()
            .is_none_or(|given| given == name.as_str())
    };
    match fleet.clusters.keys().filter(is_meant).collect::<Vec<_>>()[..] {
        [only] => Ok(only),
        _ => Err(usage(
            "NoCluster",
            "regraft cannot tell which cluster the new folders are for",
            "name it with --cluster NAME",
        )),
    }
}

/// Only the cluster can tell whether Flux or Argo CD already applies a folder, so it has to answer.
fn server_of(member: &MemberConfig, credentials: &str) -> Result<ContextServer, Failure> {
    let mut clusters = member.clusters.iter();
    let access = clusters.find(|access| access.name.as_str() == credentials);
    let source = access.and_then(ClusterAccess::kubeconfig).ok_or_else(|| {
        usage(
            "NoKubeconfig",
            format!("the member has no kubeconfig for the cluster `{credentials}`"),
            "add one under `clusters` in its regraft.yaml",
        )
    })?;
    ContextServer::at(credentials, source.clone())
}

fn summary(
    added: &[&Application],
    sources: &Sources,
    server: &ContextServer,
    address: &Address,
) -> Result<String, Failure> {
    let cluster = Cluster::new(server, address);
    let mut lines = vec![format!(
        "regraft will add {}, and keep the others.",
        counted(added.len(), "application")
    )];
    for application in added {
        let effect = cluster.effect_of(sources, application)?;
        if let Some(tool) = effect.deployer {
            return Err(unconfigured::already_deployed(
                tool,
                &application.path,
                address,
            ));
        }
        lines.extend(plan::lines_of(application, Some(&effect)));
    }
    Ok(lines.join("\n") + "\n\n")
}
