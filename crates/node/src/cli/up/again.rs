//! A later run: the stored configuration decides, and the command line must not contradict it.

use super::folder::Folder;
use super::person::Person;
use super::{UpArgs, print, unconfigured, url, usage, whole};
use crate::cli::api_server::ContextServer;
use regraft_config::{self as config, AdminAddress, ClusterAccess, MemberConfig, Purpose};
use regraft_model::text::redact;
use regraft_process::failure::{Exit, Failure};
use regraft_repo::Address;
use std::os::unix::net::UnixStream;
use std::path::Path;

pub(super) fn check(args: &UpArgs, folder: &Folder) -> Result<MemberConfig, Failure> {
    let file = folder.config();
    let stored = config::read(&file, Purpose::Ask).map_err(|it| Failure::problems(&it))?;
    if let Some(difference) = difference(args, &stored)? {
        return Err(usage(
            "OtherConfiguration",
            format!("{} {difference}", file.display()),
            "leave out the argument that differs, edit that file, or set up another member with --dir DIR",
        ));
    }
    if let AdminAddress::Unix(socket) = &stored.admin
        && UnixStream::connect(socket).is_ok()
    {
        return Err(Failure::new(
            Exit::Failed,
            "AlreadyRunning",
            format!("the member of {} is already running", file.display()),
            "stop it with Ctrl-C first, or inspect it with `regraft status`",
        ));
    }
    let mut lines = vec![format!("Reusing {}", file.display())];
    for it in &stored.repositories {
        lines.push(format!("Repository  {}, branch {}", it.url, it.branch));
        if let Some(folder) = &it.default_config {
            lines.push(format!(
                "Config      .regraft/ in the branch; regraft uses {} only if the branch has none",
                folder.path.display()
            ));
        }
    }
    lines.extend(stored.clusters.iter().filter_map(cluster_line));
    print(&(lines.join("\n") + "\n\n"))?;
    warn_of_unreachable_clusters(&stored);
    Ok(stored)
}

/// Names the context, or the cluster if the configuration names no context.
fn cluster_line(cluster: &ClusterAccess) -> Option<String> {
    let source = cluster.kubeconfig()?;
    // The member reports a broken kubeconfig itself, with its place in the file.
    let server = redact(&source.server().unwrap_or_default());
    Some(match source.context.as_deref() {
        Some(context) => format!("Context     {context}, server {server}"),
        None => format!("Cluster     {}, server {server}", cluster.name),
    })
}

/// The member waits for such a cluster, so it still starts.
fn warn_of_unreachable_clusters(stored: &MemberConfig) {
    let sources = stored.clusters.iter().filter_map(ClusterAccess::kubeconfig);
    for source in sources {
        let name = source.context.as_deref().unwrap_or("current");
        if let Err(unreachable) = ContextServer::at(name, source.clone()) {
            super::warn(&unreachable);
        }
    }
}

/// The first argument that the configuration does not match. A person may have added repositories and clusters.
fn difference(args: &UpArgs, stored: &MemberConfig) -> Result<Option<String>, Failure> {
    let mut repositories: Vec<_> = stored.repositories.iter().collect();
    if let Some(text) = args.repository.as_deref() {
        let address = url::find(Some(text), &Person::ABSENT)?;
        repositories.retain(|it| url::is_same(&it.url, address.url()));
        // The first run may have turned to Flux or Argo CD, which apply this repository.
        let is_followed = stored.alongside.settings.access(address.url()).is_some();
        if repositories.is_empty() && is_followed {
            return Ok(difference_of_clusters(args, stored));
        }
        if repositories.is_empty() {
            return Ok(Some(format!("names a different repository, not {address}")));
        }
    }
    if let Some(branch) = args.branch.as_deref()
        && !repositories.iter().any(|it| it.branch.as_str() == branch)
    {
        return Ok(Some(format!("names a different branch, not `{branch}`")));
    }
    let given = &args.credentials;
    let has_them = |it: &&config::Repository| {
        let address = Address::parse(&it.url).ok();
        let named = address.and_then(|address| given.first(&address, &Person::ABSENT).ok());
        let has_ca = given.ca().is_none_or(|ca| it.ca == Some(ca));
        has_ca && (!given.has_any() || named.as_ref() == Some(&it.credentials))
    };
    // --git and --mode store new credentials.
    let stores_them = args.alongside.git.is_some()
        || (args.mode.is_some()
            && repositories
                .iter()
                .any(|repository| repository.default_config.is_some()));
    let has_nothing_to_compare = repositories.is_empty() && given.is_empty();
    if !stores_them && !has_nothing_to_compare && !repositories.iter().any(has_them) {
        return Ok(Some("names other credentials".to_owned()));
    }
    Ok(
        difference_of_folders(args, &repositories)?
            .or_else(|| difference_of_clusters(args, stored)),
    )
}

fn difference_of_folders(
    args: &UpArgs,
    repositories: &[&config::Repository],
) -> Result<Option<String>, Failure> {
    if args.folders.is_empty() {
        return Ok(None);
    }
    let Some(folder) = repositories
        .iter()
        .find_map(|repository| repository.default_config.as_ref())
    else {
        return Ok(Some(
            "takes its Applications from Git, not from --path or --namespace".to_owned(),
        ));
    };
    let (_, fleet) = unconfigured::stored(folder)?;
    Ok(args.folders.changes_any(&fleet)?.then(|| {
        format!(
            "has Applications with another `namespace` or `conflicts`, in {}",
            folder.path.display()
        )
    }))
}

fn difference_of_clusters(args: &UpArgs, stored: &MemberConfig) -> Option<String> {
    let all = stored.clusters.iter();
    let mut clusters: Vec<_> = all
        .filter_map(|it| Some((&it.name, it.kubeconfig()?)))
        .collect();
    if let Some(context) = args.context.as_deref() {
        clusters.retain(|(_, it)| it.context.as_deref() == Some(context));
        if clusters.is_empty() {
            return Some(format!("names a different context, not `{context}`"));
        }
    }
    if let Some(file) = args.kubeconfig.as_deref() {
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        clusters.retain(|(_, it)| real(&it.path) == real(&whole(file)));
        if clusters.is_empty() {
            return Some(format!(
                "names a different kubeconfig, not {}",
                file.display()
            ));
        }
    }
    let cluster = args.cluster.as_deref()?;
    // A Cluster may name its credentials differently; then only the member carries its name.
    let is_stored =
        stored.name == cluster || clusters.iter().any(|(name, _)| name.as_str() == cluster);
    (!is_stored).then(|| format!("has no cluster `{cluster}` for this context"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;
    use crate::cli::{Cli, Command};
    use clap::Parser as _;

    const STORED: &str = "\
member: {id: 1}
cluster: home
dataDir: data
repositories: [{name: fleet, url: 'https://a.example/fleet.git', branch: main}]
clusters: [{name: eu, kubeconfig: /kube/config, context: kind}]
";

    fn told(line: &str) -> String {
        let folder = folder_of(&[("regraft.yaml", STORED)]);
        let stored = config::read(&folder.path().join("regraft.yaml"), Purpose::Ask).unwrap();
        let words = ["regraft", "up"].into_iter().chain(line.split_whitespace());
        let Command::Up(args) = Cli::try_parse_from(words).unwrap().command else {
            panic!("`{line}` is another command");
        };
        difference(&args, &stored).unwrap().unwrap_or_default()
    }

    #[test]
    fn a_kubeconfig_without_a_context_is_named_after_its_cluster() {
        let text = STORED.replace(", context: kind", "");
        let folder = folder_of(&[("regraft.yaml", text.as_str())]);
        let stored = config::read(&folder.path().join("regraft.yaml"), Purpose::Ask).unwrap();
        let line = cluster_line(&stored.clusters[0]).unwrap();
        assert!(line.starts_with("Cluster     eu, server"), "{line}");
    }

    #[test]
    fn the_first_line_and_no_argument_both_fit() {
        assert_eq!(told(""), "");
        let line = "https://a.example/fleet --branch main --kubeconfig /kube/config --context kind --cluster eu";
        assert_eq!(told(line), "");
    }

    #[test]
    fn no_argument_is_silently_ignored() {
        let lines = [
            "https://a.example/other",
            "--branch next",
            "--token-env PATH",
            "--context prod",
            "--kubeconfig /kube/other",
            "--cluster us",
        ];
        insta::assert_snapshot!(lines.map(told).join("\n"), @r"
        names a different repository, not https://a.example/other
        names a different branch, not `next`
        names other credentials
        names a different context, not `prod`
        names a different kubeconfig, not /kube/other
        has no cluster `us` for this context
        ");
    }
}
