//! `alongside`: the applications of Flux and Argo CD.

use crate::check::Check;
use crate::schema::present;
use crate::spanned::Spanned;
use crate::{ClusterAccess, MemberConfig, Repository, schema};
use regraft_alongside::{Allowed, GitAccess, Settings, Signing};
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::deployer::Remote;
use regraft_model::{ClusterName, Mode, Seconds, Severity, SourceFile, SourceTree};
use regraft_render::{Policies, did_you_mean, with_policies};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// regraft watches the applications of [Flux and Argo CD](../start/alongside.md), and repairs them by committing to Git.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Alongside")]
pub(super) struct Written {
    /// The clusters in which Flux or Argo CD runs; without entries, none. Default: `all that are not in destinations`. Example: `[east]`.
    #[serde(default, deserialize_with = "present")]
    clusters: Option<Vec<Spanned<String>>>,
    /// Maps each remote cluster that Flux or Argo CD deploys to onto a cluster in `clusters`. The key is Argo CD's server or cluster
    /// name, or Flux's `kubeConfig` as `NAMESPACE/NAME`. Example: `{'https://east.example.com:6443': east}`.
    #[serde(default)]
    destinations: BTreeMap<String, Spanned<String>>,
    /// The repositories that regraft may fetch, besides those in `repositories`. Example: `[]`.
    #[serde(default)]
    git: Vec<Prefix>,
    /// File with Policy, Playbook, Boundary, HealthCheck and Cluster objects, as in `.regraft/`. Example: `policies.yaml`.
    policy_file: Option<Spanned<String>>,
    /// Rules that set the mode and the Policy of applications; the first matching rule applies. Example: `[{mode: propose}]`.
    #[serde(default)]
    rules: Vec<Rule>,
    /// Lets the annotations `regraft.dev/mode` and `regraft.dev/policy` on a Flux or Argo CD object override the rules.
    /// Example: `true`.
    #[serde(default)]
    annotations: bool,
    /// Extra actions that regraft may take: request a refresh after its commit, end a sync that blocks a repair, and delete a broken
    /// pod that blocks the revert of a StatefulSet. Example: `[refresh, terminate]`.
    #[serde(default)]
    allow: Vec<Allowed>,
}

/// Access to all repositories at or below one URL.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "GitPrefix")]
struct Prefix {
    /// The URL prefix. The longest matching entry applies, whichever scheme Flux or Argo CD uses.
    /// Example: `https://git.example.com/team`.
    url: Spanned<String>,
    /// How often regraft fetches each branch. Default: `30s`. Example: `10s`.
    poll_interval: Option<Spanned<Seconds>>,
    /// Git credentials, with the same fields as in `repositories`. Example: `{username: regraft, passwordFile: git-password}`.
    #[serde(default)]
    credentials: schema::Credentials,
    /// The author of regraft's commits. Default: `regraft`. Example: `{name: regraft, mail: regraft@example.com}`.
    author: Option<schema::Author>,
    /// A [template](../integrate/forges.md#push-rules) for its commit messages. Example: `'OPS-1 {subject}'`.
    commit_message: Option<Spanned<String>>,
    /// A [template](../integrate/forges.md#push-rules) for the branches of its proposals. Default: `regraft/{plan}`. Example: `'fix/OPS-1-regraft-{plan}'`.
    proposal_branch: Option<Spanned<String>>,
    /// The key with which regraft signs its commits. Example: `{keyFile: key}`.
    sign: Option<schema::Sign>,
    /// The Git host, for pull requests. regraft derives the project from each repository's URL. Example: `{kind: github}`.
    forge: Option<crate::forge::Written>,
}

/// A rule applies to the applications that match all of `names`, `namespaces`, `labels`, `clusters` and `previews`. In names, `*`
/// stands for any characters. With a list or map that has no entries, a rule that allows repairs matches nothing, and one that
/// restricts them matches as if that key were absent.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "AlongsideRule")]
struct Rule {
    /// Names of the Kustomization, HelmRelease or Application. Default: `all`. Example: `['shop-*']`.
    #[serde(default, deserialize_with = "present")]
    names: Option<Vec<String>>,
    /// The namespace of that object, or the one that it deploys to. Default: `all`. Example: `[shop]`.
    #[serde(default, deserialize_with = "present")]
    namespaces: Option<Vec<String>>,
    /// Labels that the object must have. Example: `{team: shop}`.
    #[serde(default, deserialize_with = "present")]
    labels: Option<BTreeMap<String, String>>,
    /// The cluster that the object deploys to. Default: `all`. Example: `[east]`.
    #[serde(default, deserialize_with = "present")]
    clusters: Option<Vec<String>>,
    /// Selects only preview environments of pull requests. Without such a rule, regraft only observes previews. Example: `true`.
    #[serde(default)]
    previews: bool,
    /// Whether regraft only reports repairs, proposes them, or pushes them. Default: `the Policy's, or observe`. Example: `auto`.
    mode: Option<Mode>,
    /// The name of a Policy in `policyFile`. Default: `default`. Example: `default`.
    policy: Option<Spanned<String>>,
    /// The folder in Git that its OCI artifact is made from. Default: `the root`. Example: `deploy`.
    artifact_root: Option<String>,
    /// Makes regraft ignore the application. Example: `true`.
    #[serde(default)]
    ignore: bool,
}

impl Rule {
    fn has_empty_selector(&self) -> bool {
        let mut lists = [&self.names, &self.namespaces, &self.clusters]
            .into_iter()
            .flatten();
        lists.any(Vec::is_empty) || self.labels.as_ref().is_some_and(BTreeMap::is_empty)
    }

    /// The mode that it gives its applications.
    fn resulting_mode(&self, policies: &Policies) -> Mode {
        if self.ignore {
            return Mode::Observe;
        }
        let policy = self
            .policy
            .as_ref()
            .map_or("default", |name| name.value.as_str());
        self.mode.unwrap_or_else(|| mode_of(policies, policy))
    }
}

fn mode_of(policies: &Policies, name: &str) -> Mode {
    let mode = policies.get(name).and_then(|(_, mode)| *mode);
    mode.unwrap_or_default()
}

/// The positions of the rules that allow repairs, and have an empty selector: they match nothing.
///
/// A rule that keeps applications from a higher mode further down is a restriction. Without it regraft could do more than before,
/// so it stays.
fn void_rules(rules: &[Rule], policies: &Policies) -> BTreeSet<usize> {
    let mut void = BTreeSet::new();
    let mut highest_below = mode_of(policies, "default");
    for (index, rule) in rules.iter().enumerate().rev() {
        let mode = rule.resulting_mode(policies);
        if rule.has_empty_selector() && mode > Mode::Observe && mode >= highest_below {
            void.insert(index);
        } else {
            highest_below = highest_below.max(mode);
        }
    }
    void
}

/// The valid section.
#[derive(Clone, Debug, Default)]
pub struct Alongside {
    /// For the engine.
    pub settings: Settings,
    /// The credentials and keys of each entry of `settings.git`.
    entries: Vec<Repository>,
    /// The positions of the written rules that match nothing, and are not in `settings`.
    pub(crate) void_rules: BTreeSet<usize>,
}

impl Alongside {
    /// The entries of `alongside.git` that have a forge.
    pub fn forges(&self) -> impl Iterator<Item = &Repository> {
        let entries = self.entries.iter().zip(&self.settings.git);
        entries
            .filter(|(entry, access)| entry.forge.is_some() && access.configured.is_none())
            .map(|(entry, _)| entry)
    }

    /// The configuration of a branch that a deployer follows; none if no entry covers its URL.
    #[must_use]
    pub fn repository(&self, remote: &Remote) -> Option<Repository> {
        let (access, url) = self.settings.access(&remote.url)?;
        let entry = self
            .entries
            .iter()
            .rfind(|entry| entry.url == access.url)?
            .clone();
        let mut forge = if access.configured.is_some() {
            entry.forge
        } else {
            entry.forge.and_then(|forge| forge.for_remote(&url))
        };
        // regraft has no right to a dry run of another tool's objects.
        forge
            .iter_mut()
            .for_each(|forge| forge.dry_run_comments = false);
        Some(Repository {
            name: remote.name.clone(),
            branch: remote.branch.clone(),
            url,
            forge,
            ..entry
        })
    }
}

impl MemberConfig {
    /// The credentials of `repositories` and `alongside.git`, in the form of `sources`.
    #[must_use]
    pub fn git_access(&self) -> Vec<regraft_source::Access> {
        let entries = self.repositories.iter().chain(&self.alongside.entries);
        let access = entries.map(|entry| regraft_source::Access {
            url: entry.url.clone(),
            credentials: entry.credentials.clone(),
            ca: entry.ca.clone(),
            ..Default::default()
        });
        access.collect()
    }

    /// Whether regraft opens pull requests anywhere.
    #[must_use]
    pub fn has_forge(&self) -> bool {
        self.repositories
            .iter()
            .chain(&self.alongside.entries)
            .any(|repository| repository.forge.is_some())
    }
}

pub(super) fn read(
    check: &mut Check<'_>,
    written: Written,
    clusters: &[ClusterAccess],
    repositories: &[Repository],
) -> Alongside {
    let mut settings = Settings {
        heeds_annotations: written.annotations,
        allowed: written.allow.into_iter().collect(),
        ..Settings::default()
    };
    let names = || clusters.iter().map(|cluster| cluster.name.as_str());
    let mut cluster = |name: &Spanned<String>| {
        check_known(
            check,
            name,
            names(),
            "`clusters` has no",
            "add the cluster to `clusters`, with its kubeconfig",
        );
        ClusterName::from(name.value.as_str())
    };
    settings.destinations = written
        .destinations
        .iter()
        .map(|(theirs, ours)| (theirs.clone(), cluster(ours)))
        .collect();
    settings.hubs = match &written.clusters {
        Some(hubs) => hubs.iter().map(cluster).collect(),
        None => names()
            .map(ClusterName::from)
            .filter(|name| {
                clusters.len() == 1 || !settings.destinations.values().any(|other| other == name)
            })
            .collect(),
    };
    for name in names() {
        settings
            .destinations
            .entry(name.to_owned())
            .or_insert_with(|| name.into());
    }
    let before = check.problems();
    if let Some(file) = &written.policy_file {
        read_policies(check, file, &mut settings);
    }
    // A Policy with a mistake is missing, although the file has it.
    let policies = (check.problems() == before).then_some(&settings.policies);
    let void_rules = void_rules(&written.rules, &settings.policies);
    let rules = written.rules.into_iter();
    settings.rules = rules
        .map(|written| rule(check, written, policies))
        .enumerate()
        .filter_map(|(index, rule)| (!void_rules.contains(&index)).then_some(rule))
        .collect();
    let prefixes = Vec::from_iter(
        written
            .git
            .into_iter()
            .flat_map(|written| prefix(check, written)),
    );
    let access = |entry: &Repository, configured| GitAccess {
        url: entry.url.clone(),
        configured,
        poll: entry.poll,
        branch_template: entry.branch_template.clone(),
        signing: if entry.trust.sign.is_some() {
            Signing::Signs
        } else {
            Signing::Unsigned
        },
    };
    settings
        .git
        .extend(prefixes.iter().map(|entry| access(entry, None)));
    settings.git.extend(
        repositories
            .iter()
            .map(|entry| access(entry, Some((entry.name.clone(), entry.branch.clone())))),
    );
    Alongside {
        settings,
        entries: [&prefixes, repositories].concat(),
        void_rules,
    }
}

/// Checks a prefix as one of the repositories below it.
fn prefix(check: &mut Check<'_>, written: Prefix) -> Option<Repository> {
    let at = |value: &str| Spanned {
        value: value.to_owned(),
        referenced: written.url.referenced,
    };
    let example = schema::Repository {
        name: at("any"),
        url: at(&format!(
            "{}/any/any",
            written.url.value.trim_end_matches('/')
        )),
        branch: at("main"),
        poll_interval: written.poll_interval,
        credentials: written.credentials,
        author: written.author,
        commit_message: written.commit_message,
        proposal_branch: written.proposal_branch,
        default_config: None,
        verify: None,
        sign: written.sign,
        webhook: None,
        forge: written.forge,
    };
    let checked = check.repositories(vec![example]).pop()?;
    Some(Repository {
        url: written.url.value,
        ..checked
    })
}

fn rule(
    check: &mut Check<'_>,
    written: Rule,
    policies: Option<&Policies>,
) -> regraft_alongside::Rule {
    if let Some((name, policies)) = written.policy.as_ref().zip(policies)
        && check.looks_at_machine()
    {
        check_known(
            check,
            name,
            policies.keys().map(String::as_str).chain(["default"]),
            "there is no Policy",
            "add it to the file in `alongside.policyFile`",
        );
    }
    regraft_alongside::Rule {
        names: written.names.unwrap_or_default(),
        namespaces: written.namespaces.unwrap_or_default(),
        labels: written.labels.unwrap_or_default(),
        clusters: written.clusters.unwrap_or_default(),
        previews: written.previews,
        mode: written.mode,
        policy: written.policy.map(|name| name.value),
        artifact_root: written.artifact_root,
        is_ignored: written.ignore,
    }
}

fn read_policies(check: &mut Check<'_>, named: &Spanned<String>, settings: &mut Settings) {
    let before = check.problems();
    let path = check.file("policy file", named);
    if check.problems() > before || !check.looks_at_machine() {
        return;
    }
    let bytes = match crate::text(&path) {
        Ok(text) => text.into_bytes(),
        Err(_) => {
            return check.wrong(
                named,
                "Unreadable",
                "this is not a valid policy file",
                "save it as UTF-8 text of at most 1 MiB",
            );
        }
    };
    let file = SourceFile {
        bytes,
        blob: Default::default(),
        mode: Default::default(),
    };
    let files = SourceTree {
        files: [(format!("{CONFIG_FOLDER}/policies.yaml"), file)].into(),
        ..SourceTree::default()
    };
    let problems;
    (settings.fleet, settings.policies, problems) = with_policies(&Default::default(), &files);
    for mut problem in problems
        .into_iter()
        .filter(|problem| problem.reason != regraft_render::HEALING_STOPPED)
    {
        problem.location.file = path.display().to_string();
        problem.action = problem
            .action
            .replace(&format!("to {CONFIG_FOLDER},"), "to this file,");
        match problem.severity {
            Severity::Error => check.problems.push(problem),
            Severity::Warning => check.warnings.push(problem),
        }
    }
    if let Some(name) = settings.fleet.applications.keys().next() {
        check.wrong(
            named,
            "UnknownKind",
            format!("the policy file contains the Application `{name}`"),
            "move it to `.regraft/` of a repository",
        );
    }
}

fn check_known<'a>(
    check: &mut Check<'_>,
    name: &Spanned<String>,
    known: impl Iterator<Item = &'a str> + Clone,
    lack: &str,
    action: &str,
) {
    if !known.clone().any(|known| known == name.value) {
        let message = format!(
            "{lack} `{}`{}",
            name.value,
            did_you_mean(&name.value, known)
        );
        check.wrong(name, "UnknownReference", message, action);
    }
}
