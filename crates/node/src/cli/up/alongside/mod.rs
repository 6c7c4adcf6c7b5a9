//! A member beside Flux or Argo CD. It needs no repository, and changes nothing in the cluster.

mod deployed;

use super::context::Context;
use super::folder::{self, Folder};
use super::person::Person;
use super::section::{self, Section};
use super::{ModeArg, UpArgs, act, for_shell, plan, print, survey, usage, whole};
use clap::Args;
use regraft_config::MemberConfig;
use regraft_model::config::CONFIG_FOLDER;
use regraft_process::failure::Failure;
use regraft_repo::{Address, CredentialsSource, Origin};
use std::path::Path;

pub(super) use deployed::Deployed;

const HEADING: &str = "Alongside Flux or Argo CD";
/// Longest name of a cluster that is made from a context's.
const CLUSTER_CHARS_MAX: usize = 40;
/// Repositories below a prefix that are tried until one answers. An application may name one that is gone.
const REPOSITORIES_TRIED: usize = 3;

#[derive(Args, Default)]
pub(super) struct AlongsideArgs {
    /// Read the repositories of their applications below this URL; run `up` again to add another
    #[arg(long, value_name = "URL_PREFIX", help_heading = HEADING, conflicts_with_all = ["repository", "branch", "paths", "namespace", "force_conflicts"])]
    pub(super) git: Option<String>,
    /// Allow downloads of charts and remote bases from below this URL; may be repeated
    #[arg(long = "source", value_name = "URL", help_heading = HEADING, conflicts_with_all = ["repository", "branch", "paths", "namespace", "force_conflicts"])]
    sources: Vec<String>,
}

impl AlongsideArgs {
    pub(super) fn has_any(&self) -> bool {
        self.git.is_some() || !self.sources.is_empty()
    }
}

/// The applications to watch; none if regraft is to apply a repository itself.
pub(super) fn find(args: &UpArgs, context: &Context) -> Result<Option<Deployed>, Failure> {
    if args.names_repository() {
        return Ok(None);
    }
    if args.alongside.has_any() {
        return Deployed::read(context)?.or_refuse(context).map(Some);
    }
    let working_copy = Origin::around(&whole(Path::new(".")));
    let is_ours = working_copy.is_some_and(|(top, _)| top.join(CONFIG_FOLDER).exists());
    if is_ours && args.mode.is_none() {
        return Ok(None);
    }
    let deployed = Deployed::read(context)?;
    if deployed.is_empty() {
        print(&format!(
            "Found no application of Flux or Argo CD in the context `{}`.\n",
            context.name
        ))?;
        return Ok(None);
    }
    Ok(Some(deployed))
}

/// The first run. `git` is the prefix of the repositories to fetch.
pub(super) fn set_up(
    args: &UpArgs,
    folder: &Folder,
    (context, deployed): (&Context, &Deployed),
    git: Option<&str>,
    scratch: &Path,
) -> Result<(), Failure> {
    let cluster = args
        .cluster
        .clone()
        .unwrap_or_else(|| cluster_name(&context.name));
    print(&format!(
        "Kubeconfig  {}\nContext     {}\nServer      {}\nCluster     {cluster}\n\n{}\n",
        context.file.display(),
        context.name,
        context.server,
        deployed.summary()
    ))?;
    let text = format!(
        "# `regraft up` wrote this file; its --git and --mode change `alongside`. Edit it freely: `regraft reference` lists every field.\n\
         {}repositories: []\nclusters:\n  - name: {}\n{}",
        plan::member_fields(&cluster, folder::free_ports(args)?),
        plan::quoted(&cluster),
        plan::context_fields(context)
    );
    let mut section = Section::of(&text)?;
    follow_arguments(args, git, deployed, &mut section, scratch)?;
    let (text, offer) = with_sources(args, deployed, &section.file()?)?;
    folder::check(&text, scratch)?;
    folder.create(&text)?;
    print(&(offer + &next_step(args, deployed, &section)))
}

/// A later run. It writes --git, --mode and --source into the configuration.
pub(super) fn update(
    args: &UpArgs,
    folder: &Folder,
    stored: &MemberConfig,
    scratch: &Path,
) -> Result<(), Failure> {
    if !args.alongside.has_any() && args.mode.is_none() {
        return Ok(());
    }
    let text = folder.read()?;
    let mut section = Section::of(&text)?;
    let mut kubeconfigs = stored
        .clusters
        .iter()
        .filter_map(|cluster| cluster.kubeconfig());
    let source =
        kubeconfigs.find(|source| args.context.is_none() || source.context == args.context);
    let source = source.ok_or_else(|| {
        usage(
            "NoKubeconfig",
            "the member has no cluster with a kubeconfig",
            "edit `alongside` in its regraft.yaml",
        )
    })?;
    let context = Context::named(Some(&source.path), source.context.as_deref())?;
    let deployed = Deployed::read(&context)?.or_refuse(&context)?;
    follow_arguments(
        args,
        args.alongside.git.as_deref(),
        &deployed,
        &mut section,
        scratch,
    )?;
    let (changed, offer) = with_sources(args, &deployed, &section.file()?)?;
    if changed != text {
        folder.replace(&changed)?;
        print(&format!("Changed {}\n", folder.config().display()))?;
    }
    print(&(offer + &next_step(args, &deployed, &section)))
}

/// The branches that the deployers follow, in the clusters that answer.
pub(in crate::cli) fn deployed_origins(config: &MemberConfig) -> Vec<regraft_alongside::Origin> {
    let kubeconfigs = config
        .clusters
        .iter()
        .filter_map(|cluster| cluster.kubeconfig());
    let hubs = kubeconfigs.filter_map(|source| {
        Deployed::read(&Context::named(Some(&source.path), source.context.as_deref()).ok()?).ok()
    });
    let mut origins = Vec::from_iter(hubs.flat_map(|deployed| deployed.origins()));
    origins.sort();
    origins.dedup_by(|one, other| one.url == other.url);
    origins
}

/// The file with each --source, and the offer of the registries that it still lacks.
fn with_sources(
    args: &UpArgs,
    deployed: &Deployed,
    text: &str,
) -> Result<(String, String), Failure> {
    if args
        .alongside
        .sources
        .iter()
        .any(|url| regraft_model::sources::has_secret(url))
    {
        return Err(super::url::holds_secret());
    }
    let (text, allowed) = section::with_sources(text, &args.alongside.sources)?;
    let mut missing = deployed.registries();
    missing.retain(|url| {
        !allowed.iter().any(|prefix| {
            format!("{url}/").starts_with(&format!("{}/", prefix.trim_end_matches('/')))
        })
    });
    let flags = missing.iter().map(|url| {
        format!(
            "  --source {}\n",
            for_shell(Path::new(&regraft_model::text::printable_line(url)))
        )
    });
    let offer = match String::from_iter(flags).as_str() {
        "" => String::new(),
        flags => format!(
            "Some charts come from registries. regraft needs them to test a repair before committing it. To allow the downloads, add these flags to `regraft up`:\n{flags}\n"
        ),
    };
    Ok((text, offer))
}

fn follow_arguments(
    args: &UpArgs,
    git: Option<&str>,
    deployed: &Deployed,
    section: &mut Section<'_>,
    scratch: &Path,
) -> Result<(), Failure> {
    let mode = args.mode;
    let lacks_git =
        mode.is_some_and(|mode| mode != ModeArg::Observe) && section.prefixes().is_empty();
    match git.map(str::trim) {
        // Its stored credentials stay.
        Some(prefix) if section.has(prefix) && args.credentials.is_empty() => {}
        Some(prefix) => {
            let credentials = prove_access(args, &deployed.repositories_below(prefix)?, scratch)?;
            section.set_git(
                prefix,
                plan::credential_fields(&credentials, args.credentials.ca().as_deref()),
            );
        }
        None if lacks_git || !args.credentials.is_empty() => {
            return Err(usage(
                "NoGit",
                "repairs and credentials need the URL of a Git server",
                deployed.name_a_prefix(),
            ));
        }
        None => {}
    }
    let is_new = mode.is_some_and(|mode| section.set_mode(mode));
    let question = "Let regraft push repairs to the deployed branches without a review?";
    if is_new && mode == Some(ModeArg::Auto) && !args.yes && !act::agreed_briefly(question)? {
        return Err(act::not_confirmed());
    }
    Ok(())
}

/// The credentials with which one of the repositories answers.
fn prove_access(
    args: &UpArgs,
    (first, others): &(Address, Vec<Address>),
    scratch: &Path,
) -> Result<CredentialsSource, Failure> {
    let sign_in = |address, person: &Person, number: usize| {
        survey::sign_in(args, address, person, &scratch.join(number.to_string()))
    };
    let (credentials, _) = sign_in(first, &Person::new(args.yes), 0).or_else(|failure| {
        let mut others = (1..REPOSITORIES_TRIED).zip(others);
        others
            .find_map(|(number, address)| sign_in(address, &Person::ABSENT, number).ok())
            .ok_or(failure)
    })?;
    if plan::is_anonymous(first, &credentials) {
        print(&format!("{}\n", plan::NEEDS_TOKEN))?;
    }
    Ok(credentials)
}

/// What the member will do, and the command that lets it do more.
fn next_step(args: &UpArgs, deployed: &Deployed, section: &Section<'_>) -> String {
    const WAIT: &str = "It rolls back to the last revision that stayed healthy, even if that was before this start. `regraft get applications -o wide` shows that revision as VERIFIED.";
    let dir = args
        .dir
        .as_deref()
        .map(|dir| format!(" --dir {}", for_shell(dir)));
    let up = format!("  regraft up{}", dir.unwrap_or_default());
    let missing = deployed.git_arguments(&section.prefixes());
    let (mut lines, mode) = match section.mode() {
        "propose" => (vec![format!("regraft pushes each repair to a branch for review.\n{WAIT}")], ""),
        "auto" => (vec![format!("regraft commits repairs.\n{WAIT}")], ""),
        _ => (vec!["regraft only reports failures. To get proposals for repairs, press Ctrl-C and run:".to_owned()], " --mode propose"),
    };
    match (mode, missing.as_slice()) {
        ("", []) => {}
        ("", _) => lines.push(
            "regraft can read only some of the repositories so far. To add the others, press Ctrl-C and run:"
                .to_owned(),
        ),
        (_, []) if section.prefixes().is_empty() => {
            return "regraft only reports failures: no application follows a branch in Git.\n\n"
                .to_owned();
        }
        (_, []) => lines.push(format!("{up}{mode}")),
        _ => {}
    }
    lines.extend(
        missing
            .iter()
            .map(|arguments| format!("{up} {arguments}{mode}")),
    );
    lines.join("\n") + "\n\n"
}

/// Clouds put the cluster's name at the end of a long context name.
pub(super) fn cluster_name(context: &str) -> String {
    let last = context
        .rsplit(['/', '@'])
        .next()
        .unwrap_or_default()
        .to_ascii_lowercase();
    let plain = last.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    match plain[plain.len().saturating_sub(CLUSTER_CHARS_MAX)..].trim_matches('-') {
        "" => "default".to_owned(),
        name => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_context_gives_a_valid_name() {
        let contexts = [
            "arn:aws:eks:eu-west-1:1:cluster/Shop",
            "admin@home",
            "gke_a_b_shop",
            "é",
        ];
        assert_eq!(
            contexts.map(cluster_name),
            ["shop", "home", "gke-a-b-shop", "default"]
        );
    }
}
