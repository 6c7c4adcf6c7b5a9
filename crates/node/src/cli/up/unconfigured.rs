//! A repository without `.regraft/`. The member keeps the Applications in its own folder, so read access is enough.

use super::alongside::Deployed;
use super::context::Context;
use super::folder::Folder;
use super::folders::effect::Effect;
use super::folders::{self, Build, Candidate, choice, fleet_file, shown};
use super::person::Person;
use super::survey::{self, FetchedBranch};
use super::{UpArgs, act, alongside, for_shell, plan, print, usage};
use crate::cli::api_server::ContextServer;
use crate::cli::complain;
use regraft_config::{ConfigFolder, MemberConfig, Repository};
use regraft_manifests::{Sources, errors};
use regraft_model::Object;
use regraft_model::access::Access;
use regraft_model::config::{Application, CONFIG_FOLDER, Conflicts, Fleet, Mode};
use regraft_model::deployer::Tool;
use regraft_model::id::ApplicationName;
use regraft_model::problem::Problem;
use regraft_model::sources::lock_file;
use regraft_process::failure::{Exit, Failure};
use regraft_repo::{Address, DefaultConfig};
use regraft_source::{Pins, Resolver};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

/// What the user chose.
pub(super) enum Choice {
    Deploy(Applications),
    /// Flux or Argo CD goes on applying the repository.
    Alongside(Deployed),
}

/// The Applications of the chosen folders.
pub(super) struct Applications {
    pub(super) files: DefaultConfig,
    pub(super) fleet: Fleet,
    pub(super) effects: BTreeMap<ApplicationName, Effect>,
}

/// The cluster that the folders are compared with.
pub(super) struct Cluster<'a> {
    server: &'a ContextServer,
    deployed: Deployed,
    repository: &'a Address,
}

pub(super) fn choose(
    args: &UpArgs,
    (address, clone): (&Address, &FetchedBranch),
    (context, server): (&Context, &ContextServer),
    person: &Person,
) -> Result<Choice, Failure> {
    let cluster = Cluster::new(server, address);
    let mut chosen =
        folders::candidates(&clone.sources(&DefaultConfig::default())?, &args.folders)?;
    if args.folders.paths()?.is_empty() {
        let effects = cluster.compare_all(&chosen);
        let texts = Vec::from_iter(
            effects
                .iter()
                .map(|effect| effect.as_ref().map(Effect::in_short)),
        );
        print(&choice::list(&chosen, &texts))?;
        let mut deployers = chosen
            .iter()
            .zip(&effects)
            .filter_map(|(candidate, effect)| {
                Some((effect.as_ref()?.deployer?, candidate.folder.path.as_str()))
            });
        if let Some((tool, path)) = deployers.next() {
            if accepts_alongside(tool, path, person)? {
                return Ok(Choice::Alongside(Deployed::read(context)?));
            }
            print(&format!(
                "To run alongside {tool}: {}\n",
                alongside_command(address)
            ))?;
        }
        chosen = choice::ask(chosen, person)?;
    }
    let name = args
        .cluster
        .clone()
        .unwrap_or_else(|| alongside::cluster_name(&context.name));
    let text = fleet_file::text(&name, chosen, args.mode().unwrap_or_default());
    let files = DefaultConfig([(fleet_file::NAME.to_owned(), text.into_bytes())].into());
    let (files, sources) = pinned(clone, files)?;
    let mut effects = BTreeMap::new();
    for (name, application) in &sources.fleet.applications {
        let effect = cluster.effect_of(&sources, application)?;
        if let Some(tool) = effect.deployer {
            if accepts_alongside(tool, &application.path, person)? {
                return Ok(Choice::Alongside(Deployed::read(context)?));
            }
            return Err(already_deployed(tool, &application.path, address));
        }
        effects.insert(name.clone(), effect);
    }
    Ok(Choice::Deploy(Applications {
        files,
        fleet: sources.fleet,
        effects,
    }))
}

impl<'a> Cluster<'a> {
    pub(super) fn new(server: &'a ContextServer, repository: &'a Address) -> Self {
        Self {
            server,
            // A user who may not list the objects of Flux and Argo CD still sees their marks on the live objects.
            deployed: Deployed::through(server).unwrap_or_default(),
            repository,
        }
    }

    pub(super) fn effect_of(
        &self,
        sources: &Sources,
        application: &Application,
    ) -> Result<Effect, Failure> {
        let built = sources.render(application, None)?.objects;
        let objects: Vec<_> = built.into_iter().map(|built| built.object).collect();
        Ok(self.compare(
            &application.path,
            &objects,
            application.access.clone(),
            application.conflicts,
        ))
    }

    fn compare_all(&self, candidates: &[Candidate]) -> Vec<Option<Effect>> {
        if candidates.len() > 1 {
            complain("Comparing them with the cluster\n");
        }
        let compare = |candidate: &Candidate| {
            let (path, mut access) = (&candidate.folder.path, Access::default());
            access.creates_namespace = candidate
                .creates_namespace()
                .then(|| candidate.namespace.clone());
            match &candidate.build {
                Build::Objects(objects) => {
                    Some(self.compare(path, objects, access, candidate.conflicts))
                }
                Build::NeedsDownloads | Build::Failed(_) => {
                    Some(self.compare(path, &[], Access::default(), candidate.conflicts))
                        .filter(|effect| effect.deployer.is_some())
                }
            }
        };
        candidates.iter().map(compare).collect()
    }

    fn compare(
        &self,
        path: &str,
        objects: &[Object],
        access: Access,
        conflicts: Conflicts,
    ) -> Effect {
        let created = access
            .creates_namespace
            .clone()
            .filter(|name| self.lacks_namespace(name));
        let mut effect = Effect::new(&self.server.preview(access, conflicts, objects));
        if let Some(name) = created {
            effect.add_namespace(&name);
        }
        effect.deployer = self
            .deployed
            .tool_of(self.repository.url(), path)
            .or(effect.deployer);
        effect
    }

    fn lacks_namespace(&self, name: &str) -> bool {
        use regraft_import::ApiServer as _;
        let namespace =
            Object(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}));
        matches!(self.server.get(&namespace), Ok(None))
    }
}

fn accepts_alongside(tool: Tool, path: &str, person: &Person) -> Result<bool, Failure> {
    person.agrees(&format!(
        "{tool} already applies `{}`. Run alongside {tool}, and leave deploying to it?",
        shown(path)
    ))
}

pub(super) fn already_deployed(tool: Tool, path: &str, address: &Address) -> Failure {
    Failure::new(
        Exit::Refused,
        "AlreadyDeployed",
        format!(
            "{tool} already applies `{}`, and two controllers would overwrite each other",
            shown(path)
        ),
        format!(
            "run alongside it with `{}`, or migrate with `regraft import`",
            alongside_command(address)
        ),
    )
}

fn alongside_command(address: &Address) -> String {
    format!("regraft up --git {}", for_shell(Path::new(address.url())))
}

/// The configuration with the lock files that its Applications need. It fails if a member could not apply them.
pub(super) fn pinned(
    clone: &FetchedBranch,
    mut files: DefaultConfig,
) -> Result<(DefaultConfig, Sources), Failure> {
    let sources = clone.sources(&files)?;
    let (mut resolver, revision) = (Resolver::new(sources.fetcher()), sources.files()?);
    for (name, application) in &sources.fleet.applications {
        let locked = resolver.lock(&revision, application, Pins::Keep);
        if let Some(text) = locked
            .map_err(|problems| Failure::problems(&problems))?
            .text
        {
            let file = lock_file(name);
            let below = file
                .trim_start_matches(CONFIG_FOLDER)
                .trim_start_matches('/');
            files.0.insert(below.to_owned(), text.into_bytes());
        }
    }
    let sources = clone.sources(&files)?;
    check(&sources)?;
    Ok((files, sources))
}

/// Refuses Applications with errors, and those that would share an object.
pub(super) fn check(sources: &Sources) -> Result<(), Failure> {
    let (problems, _) = sources.check(&Vec::from_iter(sources.fleet.applications.values()))?;
    if let Some(shared) = errors(&problems)
        .find(|problem| ["SharedObject", "OverlappingPaths"].contains(&&*problem.reason))
    {
        let message = format!(
            "two of the folders define the same object: {}: {}",
            shared.location, shared.message
        );
        return Err(usage(&shared.reason, message, "choose only one of them"));
    }
    let mistakes: Vec<Problem> = errors(&problems).cloned().collect();
    if mistakes.is_empty() {
        Ok(())
    } else {
        Err(Failure::problems(&mistakes))
    }
}

/// The Applications in a member's own folder.
pub(super) fn stored(folder: &ConfigFolder) -> Result<(DefaultConfig, Fleet), Failure> {
    let files = ConfigFolder::read(&folder.path).map_err(|error| {
        let message = format!("cannot read {}: {error}", folder.path.display());
        usage(
            "Unreadable",
            message,
            "put the folder back, or remove `defaultConfig` from regraft.yaml",
        )
    })?;
    let fleet = parsed(&files);
    Ok((files, fleet))
}

fn parsed(files: &DefaultConfig) -> Fleet {
    let files = files.0.iter().map(|(path, bytes)| {
        let file = regraft_model::SourceFile {
            bytes: bytes.clone(),
            blob: Default::default(),
            mode: Default::default(),
        };
        (format!("{CONFIG_FOLDER}/{path}"), file)
    });
    let tree = regraft_model::SourceTree {
        files: files.collect(),
        ..Default::default()
    };
    regraft_render::configuration(&super::REPOSITORY.into(), &tree).0
}

/// The same files with this mode for every Application.
pub(super) fn with_mode(
    mut files: DefaultConfig,
    mode: Mode,
    folder: &Path,
) -> Result<DefaultConfig, Failure> {
    if let Some(file) = files.0.get_mut(fleet_file::NAME) {
        *file = fleet_file::with_mode(&String::from_utf8_lossy(file), mode).into_bytes();
    }
    if parsed(&files)
        .applications
        .values()
        .any(|application| application.mode != mode)
    {
        return Err(usage(
            "EditedByHand",
            format!(
                "regraft cannot set the mode of all Applications in {}",
                folder.display()
            ),
            format!("write `mode: {mode}` into each Application there, and leave --mode out"),
        ));
    }
    Ok(files)
}

/// The repository whose Applications the member keeps, with its position in regraft.yaml and their folder.
pub(super) fn local_repository(
    member: &MemberConfig,
) -> Result<(usize, &Repository, &ConfigFolder), Failure> {
    let mut repositories = member.repositories.iter().enumerate();
    repositories
        .find_map(|(index, repository)| {
            Some((index, repository, repository.default_config.as_ref()?))
        })
        .ok_or_else(configured_in_git)
}

/// A later run with --mode. It also takes the credentials that pushing needs.
pub(super) fn change_mode(
    args: &UpArgs,
    folder: &Folder,
    member: &MemberConfig,
    mode: Mode,
    scratch: &Path,
) -> Result<(), Failure> {
    let (index, repository, config_folder) = local_repository(member)?;
    let (address, clone) = survey::again(args, repository, scratch)?;
    let (before, _) = stored(config_folder)?;
    let files = if clone.is_configured()? {
        check_agrees_with_git(args, &clone.fleet()?)?;
        before.clone()
    } else {
        with_mode(before.clone(), mode, &config_folder.path)?
    };
    let question = format!(
        "Let regraft push repairs to the branch `{}` without a review?",
        repository.branch
    );
    if mode == Mode::Auto && files != before && !args.yes && !act::agreed_briefly(&question)? {
        return Err(act::not_confirmed());
    }
    if !args.credentials.is_empty() {
        let fields = plan::credential_fields(&clone.credentials, clone.ca.as_deref());
        folder.replace(&super::section::with_credentials(
            &folder.read()?,
            index,
            fields,
        )?)?;
    }
    super::folder::write_files(&config_folder.path, &files)?;
    print(&format!("regraft {}.\n", plan::repairs_in(mode)))?;
    if mode != Mode::Observe && plan::is_anonymous(&address, &clone.credentials) {
        print(&format!("{}\n", plan::NEEDS_TOKEN))?;
    }
    print("\n")
}

/// Refuses --path, --namespace and --mode unless the repository's own Applications say the same.
pub(super) fn check_agrees_with_git(args: &UpArgs, fleet: &Fleet) -> Result<(), Failure> {
    let has_mode = |mode| {
        fleet
            .applications
            .values()
            .all(|application| application.mode == mode)
    };
    if args.mode().is_none_or(has_mode) && args.folders.agree_with(fleet)? {
        Ok(())
    } else {
        Err(configured_in_git())
    }
}

fn configured_in_git() -> Failure {
    usage(
        "AlreadyConfigured",
        "the repository has a `.regraft/`, which decides what regraft deploys and in which mode",
        "leave out --path, --namespace, --force-conflicts and --mode, and commit the change to the Applications there",
    )
}
