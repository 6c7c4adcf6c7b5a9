//! The applications of Flux and Argo CD in one context, as a member will see them, and their repositories.

use crate::cli::api_server::ContextServer;
use crate::cli::table::{Width, or_dash, table};
use crate::cli::up::{Context, for_shell, usage};
use regraft_alongside::{Hub, Settings, Unit, kinds, url};
use regraft_import::ApiServer as _;
use regraft_model::apply::ClusterEvent;
use regraft_model::deployer::Tool;
use regraft_model::sources::{Source, has_secret};
use regraft_model::text::{counted, one_line, printable};
use regraft_process::failure::Failure;
use regraft_repo::Address;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Applications that are listed before the rest is counted.
const APPLICATIONS_SHOWN: usize = 30;
/// Prefixes and other clusters that are named.
const HINTS_SHOWN: usize = 3;

#[derive(Default)]
pub(in crate::cli::up) struct Deployed(Hub);

impl Deployed {
    pub(in crate::cli::up) fn read(context: &Context) -> Result<Self, Failure> {
        Self::through(&ContextServer::open(context)?)
    }

    pub(in crate::cli::up) fn through(server: &ContextServer) -> Result<Self, Failure> {
        let mut hub = Hub::default();
        for kind in kinds::ALL {
            // A context may lack the right to list these, and the applications show without them.
            let is_optional = kind.group == kinds::FLUX_OPERATOR
                || ["HelmRepository", "HelmChart"].contains(&kind.kind);
            let listed = server.list(kind.group, kind.kind);
            for object in if is_optional {
                listed.unwrap_or_default()
            } else {
                listed?
            } {
                hub.observe(ClusterEvent::Seen(object));
            }
        }
        Ok(Self(hub))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.units().next().is_none()
    }

    /// The tool that applies this folder of a repository.
    pub(in crate::cli::up) fn tool_of(&self, repository: &str, folder: &str) -> Option<Tool> {
        let applies = |unit: &&Unit| {
            self.0.places(unit).values().any(|place| {
                let applied = place.recipe.source.paths.first();
                url::identity(&place.origin.url) == url::identity(repository)
                    && applied.is_some_and(|applied| applied == folder)
            })
        };
        self.0.units().find(applies).map(|unit| unit.tool)
    }

    /// Whether any application comes from this repository.
    pub(in crate::cli::up) fn follows(&self, repository: &str) -> bool {
        self.urls()
            .any(|followed| url::identity(&followed) == url::identity(repository))
    }

    pub(super) fn or_refuse(self, context: &Context) -> Result<Self, Failure> {
        if self.is_empty() {
            let message = format!(
                "without a repository URL, --git, --source and --mode apply only to applications of Flux or Argo CD, and the context `{}` has none",
                context.name
            );
            return Err(usage(
                "NoDeployer",
                message,
                "name their cluster with --context, or let regraft deploy: `regraft up URL`",
            ));
        }
        Ok(self)
    }

    pub(super) fn summary(&self) -> String {
        let (settings, hub) = (Settings::default(), "".into());
        let (mut here, mut elsewhere) = (Vec::new(), Vec::new());
        for unit in self
            .0
            .units()
            .filter(|unit| !unit.is_resource_set() || !unit.inventory().is_empty())
        {
            match settings.destination(&hub, unit) {
                Ok(_) => here.push(unit),
                Err(cluster) => elsewhere.push(cluster),
            }
        }
        let tools: BTreeSet<&str> = self.0.units().map(|unit| unit.tool.as_str()).collect();
        let mut text = format!(
            "Found {}. regraft will watch {} and any new ones, and write nothing to the cluster.\n",
            Vec::from_iter(tools).join(" and "),
            counted(here.len(), "application")
        );
        let rows = here.iter().take(APPLICATIONS_SHOWN).map(|unit| {
            let key = unit.key.clone();
            [
                key.name,
                key.kind,
                key.namespace,
                or_dash(&self.urls_of(unit).join(", ")),
            ]
        });
        if !here.is_empty() {
            let rows = table(
                Width::Endless,
                ["NAME", "KIND", "NAMESPACE", "REPOSITORY"],
                rows,
            );
            text.extend(rows.lines().map(|line| format!("  {line}\n")));
        }
        if here.len() > APPLICATIONS_SHOWN {
            text += &format!("  and {} more\n", here.len() - APPLICATIONS_SHOWN);
        }
        if !elsewhere.is_empty() {
            let count = counted(elsewhere.len(), "application");
            let clusters =
                Vec::from_iter(BTreeSet::from_iter(elsewhere).into_iter().take(HINTS_SHOWN));
            text += &format!(
                "regraft will not watch {count} in other clusters, such as {}. Add those clusters to `clusters` and `alongside.destinations` in regraft.yaml.\n",
                printable(&one_line(&clusters.join(", ")))
            );
        }
        text
    }

    /// The repositories below a prefix, in its form: the most used one, and the others.
    pub(super) fn repositories_below(
        &self,
        prefix: &str,
    ) -> Result<(Address, Vec<Address>), Failure> {
        if has_secret(prefix) {
            return Err(crate::cli::up::url::holds_secret());
        }
        let below = most_used(self.urls().filter_map(|url| url::below(prefix, &url)));
        let mut addresses = below.iter().filter_map(|url| Address::parse(url).ok());
        let first = addresses.next().ok_or_else(|| {
            usage(
                "UnusedPrefix",
                "no application has a repository below the URL of --git",
                self.name_a_prefix(),
            )
        })?;
        Ok((first, addresses.collect()))
    }

    /// The branches that the applications follow.
    pub(super) fn origins(&self) -> Vec<regraft_alongside::Origin> {
        self.0
            .units()
            .flat_map(|unit| self.0.places(unit).into_values())
            .map(|place| place.origin)
            .collect()
    }

    /// The registries of their charts, the most used first.
    pub(super) fn registries(&self) -> Vec<String> {
        let sources = self.0.units().flat_map(|unit| self.0.downloads(unit));
        most_used(sources.filter_map(|source| match source {
            Source::Chart { url, .. } => Some(url),
            Source::Git { .. } => None,
        }))
    }

    pub(super) fn name_a_prefix(&self) -> String {
        match self.git_arguments(&[]).as_slice() {
            [] => {
                "run `regraft up` without arguments, because no application follows a branch in Git"
                    .to_owned()
            }
            arguments => format!("give {}", arguments.join(", or ")),
        }
    }

    /// The arguments that add the repositories outside of the known prefixes, the most used first.
    pub(super) fn git_arguments(&self, known: &[&str]) -> Vec<String> {
        let missing = self
            .urls()
            .filter(|url| known.iter().all(|prefix| url::below(prefix, url).is_none()));
        let mut arguments = most_used(missing.filter_map(|url| arguments_for(&url)));
        arguments.truncate(HINTS_SHOWN);
        arguments
    }

    fn urls(&self) -> impl Iterator<Item = String> {
        self.0.units().flat_map(|unit| self.urls_of(unit))
    }

    fn urls_of(&self, unit: &Unit) -> Vec<String> {
        self.0
            .places(unit)
            .values()
            .map(|place| without_secret(&place.origin.url))
            .collect()
    }
}

fn most_used(texts: impl Iterator<Item = String>) -> Vec<String> {
    let mut counts = BTreeMap::<String, usize>::new();
    for text in texts {
        *counts.entry(text).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter().map(|(text, _)| text).collect()
}

fn without_secret(url: &str) -> String {
    let plain = match (url.split_once("://"), url.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, rest))) if has_secret(url) => format!("{scheme}://{rest}"),
        _ => url.to_owned(),
    };
    plain
        .split(['?', '#'])
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// The prefix is the repository's owner or folder.
fn arguments_for(url: &str) -> Option<String> {
    let credentials = match Address::parse(url).ok()? {
        Address::Http { .. } => " --token-file FILE",
        Address::Ssh { .. } => " --ssh-key FILE",
        Address::File { .. } => "",
    };
    let url = url.trim_end_matches('/');
    let prefix = url.rsplit_once('/').map_or(url, |(owner, _)| owner);
    Some(format!(
        "--git {}{credentials}",
        for_shell(Path::new(prefix))
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::Object;
    use serde_json::json;

    fn deployed() -> Deployed {
        let mut hub = Hub::default();
        for (name, url, cluster) in [
            ("blog", "git@a.example:web/blog.git", "in-cluster"),
            (
                "cart",
                "https://me:hunter2@b.example/shop/cart.git",
                "in-cluster",
            ),
            ("till", "https://b.example/shop/till", "west"),
        ] {
            hub.observe(ClusterEvent::Seen(Object(json!({
                "apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": name, "namespace": "argocd"},
                "spec": {"source": {"repoURL": url, "path": "."}, "destination": {"name": cluster}},
            }))));
        }
        Deployed(hub)
    }

    #[test]
    fn the_summary_names_other_clusters_and_no_password() {
        insta::assert_snapshot!(deployed().summary(), @r"
        Found Argo CD. regraft will watch 2 applications and any new ones, and write nothing to the cluster.
          NAME   KIND          NAMESPACE   REPOSITORY
          blog   Application   argocd      git@a.example:web/blog.git
          cart   Application   argocd      https://b.example/shop/cart.git
        regraft will not watch 1 application in other clusters, such as west. Add those clusters to `clusters` and `alongside.destinations` in regraft.yaml.
        ");
    }

    #[test]
    fn the_most_used_prefix_comes_first_and_a_known_one_not_at_all() {
        let (shop, web) = (
            "--git https://b.example/shop --token-file FILE",
            "--git git@a.example:web --ssh-key FILE",
        );
        assert_eq!(deployed().git_arguments(&[]), [shop, web]);
        assert_eq!(deployed().git_arguments(&["https://a.example/web"]), [shop]);
    }
}
