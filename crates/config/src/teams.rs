//! Teams: people with a role in a part of the fleet.

use super::check::Check;
use crate::schema::present;
use crate::spanned::Spanned;
use regraft_web::{Role, RoleRule, Team};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;

/// Each request looks at all of them.
const MAX_TEAMS: usize = 1000;
/// How the audit begins the name of a person: by certificate, by dashboard token, by OIDC.
const USER_PREFIXES: [&str; 3] = ["user/", "token/", "oidc/"];

/// Users with [a role in a part of the fleet](../run/teams.md). The role applies where `applications`, `namespaces` and
/// `clusters` all match. A name may end in `*`. A list without entries matches nothing.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Team")]
pub(super) struct Written {
    /// The team's name. Example: `shop`.
    name: Spanned<String>,
    /// The team's users, written as in the audit log. Default: `[]`. Example: `[oidc/ada@example.com, user/ada, token/ci]`.
    #[serde(default)]
    users: Vec<Spanned<String>>,
    /// Groups of the OIDC provider. Default: `[]`. Example: `[shop-developers]`.
    #[serde(default)]
    groups: Vec<String>,
    /// `viewer` or `operator`. Example: `operator`.
    role: Role,
    /// Whether the team may read the logs of pods. Example: `true`.
    #[serde(default)]
    logs: bool,
    /// The applications that the role applies to. Default: `all`. Example: `[shop, shop-*]`.
    #[serde(default, deserialize_with = "present")]
    applications: Option<Vec<String>>,
    /// The `namespace` of the applications. Default: `all`. Example: `[shop]`.
    #[serde(default, deserialize_with = "present")]
    namespaces: Option<Vec<String>>,
    /// The clusters that the role applies to. Default: `all`. Example: `[staging]`.
    #[serde(default, deserialize_with = "present")]
    clusters: Option<Vec<String>>,
}

pub(super) fn read(check: &mut Check<'_>, written: &[Written]) -> Vec<Team> {
    if let Some(surplus) = written.get(MAX_TEAMS) {
        let message = format!("there are more than {MAX_TEAMS} teams");
        check.wrong(&surplus.name, "TooMany", message, "merge some of them");
    }
    let mut names = BTreeSet::new();
    for team in written
        .iter()
        .filter(|team| !names.insert(&team.name.value))
    {
        let message = format!("two teams have the name `{}`", team.name.value);
        check.wrong(&team.name, "Duplicate", message, "rename one of them");
    }
    written.iter().map(|team| self::team(check, team)).collect()
}

/// Lets the members of teams sign in by OIDC, without a role in the whole fleet.
pub(super) fn sign_in_rule(teams: &[Team]) -> RoleRule {
    let users = teams.iter().flat_map(|team| &team.users);
    RoleRule {
        role: Role::Team,
        groups: teams.iter().flat_map(|team| team.groups.clone()).collect(),
        users: users
            .filter_map(|user| Some(user.strip_prefix("oidc/")?.to_owned()))
            .collect(),
    }
}

fn team(check: &mut Check<'_>, written: &Written) -> Team {
    let name = &written.name;
    check.name("team", name);
    if !matches!(written.role, Role::Viewer | Role::Operator) {
        let message = format!("a team cannot have the role `{}`", written.role);
        check.wrong(name, "OutOfRange", message, "write `viewer` or `operator`");
    }
    if written.users.is_empty() && written.groups.is_empty() {
        check.wrong(
            name,
            "MissingField",
            "the team has no members",
            "add `users` or `groups`",
        );
    }
    for user in written.users.iter().filter(|user| {
        !USER_PREFIXES
            .iter()
            .any(|prefix| user.value.starts_with(prefix))
    }) {
        let message = format!("`{}` does not specify how the user signs in", user.value);
        check.wrong(
            user,
            "BadName",
            message,
            "write oidc/NAME, token/NAME, or user/NAME for a certificate",
        );
    }
    Team {
        name: name.value.clone(),
        users: written
            .users
            .iter()
            .map(|user| user.value.clone())
            .collect(),
        groups: written.groups.clone(),
        role: written.role,
        reads_logs: written.logs,
        applications: written.applications.clone(),
        namespaces: written.namespaces.clone(),
        clusters: written.clusters.clone(),
    }
}
