//! What people name: a kind, and things of it, as `kubectl` takes them: `KIND NAME...` and `KIND/NAME...`.

use super::{Exit, Failure};
use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Command, ValueEnum};
use std::ffi::OsStr;
use std::marker::PhantomData;

/// What can be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    #[value(alias = "application", alias = "apps", alias = "app")]
    Applications,
    #[value(alias = "baseline")]
    Baselines,
    #[value(alias = "cluster")]
    Clusters,
    #[value(alias = "failovers")]
    Failover,
    #[value(alias = "incident")]
    Incidents,
    #[value(alias = "lock")]
    Locks,
    #[value(alias = "member")]
    Members,
    #[value(alias = "operation", alias = "ops")]
    Operations,
    #[value(alias = "repository", alias = "repos", alias = "repo")]
    Repositories,
    #[value(alias = "service", alias = "svc")]
    Services,
}

/// What has a story.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Describable {
    /// An application's sync status, objects and problems in each cluster
    #[value(alias = "applications", alias = "apps", alias = "app")]
    Application,
    /// A cluster's connection, applications and incidents
    #[value(alias = "clusters")]
    Cluster,
    /// An incident's impact, cause, repair and next step
    #[value(alias = "incidents")]
    Incident,
    /// A service's metrics over the last hours, with their usual ranges
    #[value(alias = "services", alias = "svc")]
    Service,
}

impl Describable {
    /// As `regraft get` calls it.
    pub(super) const fn listed(self) -> Kind {
        match self {
            Self::Application => Kind::Applications,
            Self::Cluster => Kind::Clusters,
            Self::Incident => Kind::Incidents,
            Self::Service => Kind::Services,
        }
    }
}

impl Kind {
    pub(super) fn plural(self) -> &'static str {
        match self {
            Self::Applications => "applications",
            Self::Baselines => "baselines",
            Self::Clusters => "clusters",
            Self::Failover => "failovers",
            Self::Incidents => "incidents",
            Self::Locks => "locks",
            Self::Members => "members",
            Self::Operations => "operations",
            Self::Repositories => "repositories",
            Self::Services => "services",
        }
    }

    pub(super) fn singular(self) -> &'static str {
        match self {
            Self::Repositories => "repository",
            other => other.plural().trim_end_matches('s'),
        }
    }

    /// The field of its documents that names one.
    pub(super) fn name_field(self) -> &'static str {
        match self {
            Self::Applications
            | Self::Baselines
            | Self::Clusters
            | Self::Operations
            | Self::Repositories
            | Self::Services => "name",
            Self::Incidents | Self::Members => "id",
            Self::Failover => "lost",
            Self::Locks => "incident",
        }
    }
}

/// The first word of `KIND`, `KIND NAME...` and `KIND/NAME...`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Thing<K> {
    pub(super) kind: K,
    name: Option<String>,
}

impl<K: ValueEnum + PartialEq> Thing<K> {
    /// All names of a command line, given what follows the first word.
    pub(super) fn names(&self, more: &[String]) -> Result<Vec<String>, Failure> {
        let Some(first) = &self.name else {
            return Ok(more.to_vec());
        };
        let mut names = vec![first.clone()];
        for text in more {
            let named = text.split_once('/').filter(|(kind, name)| {
                !name.is_empty() && K::from_str(kind, true).is_ok_and(|kind| kind == self.kind)
            });
            let (_, name) = named.ok_or_else(|| {
                Failure::new(
                    Exit::Usage,
                    "MixedNames",
                    format!("`{text}` is not of the same kind as the earlier arguments"),
                    "write `KIND NAME NAME` or `KIND/NAME KIND/NAME`, with the same kind for all names",
                )
            })?;
            names.push(name.to_owned());
        }
        Ok(names)
    }
}

/// Reads a [`Thing`], in upper or lower case.
#[derive(Clone)]
pub(super) struct Things<K>(PhantomData<K>);

impl<K> Things<K> {
    pub(super) const fn new() -> Self {
        Self(PhantomData)
    }
}

impl<K: ValueEnum + Clone + Send + Sync + 'static> TypedValueParser for Things<K> {
    type Value = Thing<K>;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<Thing<K>, clap::Error> {
        let text = value.to_string_lossy();
        let (kind, name) = match text.split_once('/') {
            Some((kind, name)) => (kind, Some(name)),
            None => (&*text, None),
        };
        let kind = kind.to_lowercase();
        let kind = EnumValueParser::<K>::new().parse_ref(command, argument, kind.as_ref())?;
        let name = name.filter(|name| !name.is_empty()).map(str::to_owned);
        Ok(Thing { kind, name })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let kinds = K::value_variants().iter();
        Some(Box::new(kinds.filter_map(K::to_possible_value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(line: &[&str]) -> String {
        let command = Command::new("get").arg(Arg::new("kind").value_parser(Things::<Kind>::new()));
        let found = command.try_get_matches_from(["get", line[0]]);
        let thing = match &found {
            Ok(found) => found.get_one::<Thing<Kind>>("kind").unwrap(),
            Err(error) => {
                return error
                    .to_string()
                    .lines()
                    .take(4)
                    .collect::<Vec<_>>()
                    .join("\n");
            }
        };
        let more: Vec<String> = line[1..].iter().map(|name| (*name).to_owned()).collect();
        match thing.names(&more) {
            Ok(names) => format!("{} {}", thing.kind.plural(), names.join(" ")),
            Err(failure) => failure.to_string(),
        }
    }

    #[test]
    fn kinds_and_names_are_taken_as_kubectl_takes_them() {
        for line in [
            &["application", "shop", "cart"][..],
            &["applications", "shop", "cart"],
            &["Apps", "shop", "cart"],
            &["app/shop", "applications/cart"],
            &["application/shop", "App/cart"],
        ] {
            assert_eq!(named(line), "applications shop cart", "{line:?}");
        }
        assert_eq!(named(&["repo"]), "repositories ");
        assert_eq!(named(&["app/shop/eu"]), "applications shop/eu");
    }

    #[test]
    fn a_wrong_kind_is_told_with_the_right_ones() {
        insta::assert_snapshot!(named(&["aplications"]), @r"
        error: invalid value 'aplications' for '[kind]'
          [possible values: applications, baselines, clusters, failover, incidents, locks, members, operations, repositories, services]

          tip: a similar value exists: 'applications'
        ");
        insta::assert_snapshot!(named(&["app/shop", "cart"]), @r"
        error: MixedNames: `cart` is not of the same kind as the earlier arguments
          next: write `KIND NAME NAME` or `KIND/NAME KIND/NAME`, with the same kind for all names
        ");
        insta::assert_snapshot!(named(&["app/shop", "cluster/eu"]), @r"
        error: MixedNames: `cluster/eu` is not of the same kind as the earlier arguments
          next: write `KIND NAME NAME` or `KIND/NAME KIND/NAME`, with the same kind for all names
        ");
    }
}
