//! The fields of `dashboard`.

use super::Part;
use regraft_render::reference::field;

pub(super) const DASHBOARD: Part = Part {
    place: "dashboard",
    does: "The [dashboard](../integrate/dashboard.md) on `listen.http`. `regraft dashboard` signs people in without any of this.",
    fields: &[
        field(
            "url",
            "URL",
            "none",
            "https://regraft.example.com",
            "where browsers reach it; messages and pull requests link to it",
        ),
        field(
            "sessionDuration",
            "time",
            "12h",
            "8h",
            "how long a sign-in lasts, at most 30 days",
        ),
        field(
            "tokens",
            "list",
            "none",
            "[]",
            "secrets for the sign-in form, and for programs",
        ),
        field(
            "oidc",
            "map",
            "none",
            "{issuer: 'https://login.example.com', clientId: regraft, roles: {viewer: {groups: [dev]}}}",
            "an OpenID Connect provider; it needs `url`",
        ),
    ],
};

pub(super) const TOKEN: Part = Part {
    place: "dashboard.tokens[]",
    does: "One token of at least 32 characters. Changing or removing it ends its sessions.",
    fields: &[
        field("name", "name", "", "ada", "the audit says `token/NAME`"),
        field(
            "role",
            "viewer, operator or admin",
            "",
            "operator",
            "a viewer reads; the others also act",
        ),
        field(
            "tokenFile",
            "file",
            "none",
            "ada.token",
            "holds the token; the member reads it at each use",
        ),
        field(
            "tokenEnv",
            "variable",
            "none",
            "ADA_TOKEN",
            "instead of `tokenFile`",
        ),
    ],
};

pub(super) const OIDC: Part = Part {
    place: "dashboard.oidc",
    does: "The identity provider. Register `URL/auth/callback` there.",
    fields: &[
        field(
            "issuer",
            "URL",
            "",
            "https://login.example.com",
            "its `/.well-known/openid-configuration` lies below this",
        ),
        field(
            "clientId",
            "text",
            "",
            "regraft",
            "the dashboard's id at the provider",
        ),
        field(
            "clientSecretFile",
            "file",
            "none",
            "oidc.secret",
            "holds the client's secret; a public client has none",
        ),
        field(
            "clientSecretEnv",
            "variable",
            "none",
            "OIDC_SECRET",
            "instead of `clientSecretFile`",
        ),
        field(
            "caFile",
            "file",
            "the system's",
            "ca.pem",
            "the authority that signed the provider's certificate",
        ),
        field(
            "scopes",
            "list",
            "[email, profile]",
            "[email, profile, groups]",
            "asked for besides `openid`",
        ),
        field(
            "usernameClaim",
            "text",
            "email",
            "sub",
            "names the person; `email` counts only with `email_verified`",
        ),
        field(
            "groupsClaim",
            "text",
            "groups",
            "roles",
            "lists the person's groups",
        ),
        field(
            "roles",
            "map",
            "",
            "{operator: {groups: [sre]}}",
            "who has which role; everybody else is refused",
        ),
    ],
};

pub(super) const ROLES: Part = Part {
    place: "dashboard.oidc.roles",
    does: "A person has the highest role that names them.",
    fields: &[
        field("viewer", "map", "nobody", "{groups: [dev]}", "who reads"),
        field(
            "operator",
            "map",
            "nobody",
            "{groups: [sre]}",
            "who also approves, vetoes, suspends, resumes and syncs",
        ),
        field(
            "admin",
            "map",
            "nobody",
            "{users: [ada@example.com]}",
            "in the dashboard, the same as `operator`",
        ),
    ],
};

pub(super) const RULE: Part = Part {
    place: "dashboard.oidc.roles.operator",
    does: "Who has one role. `viewer` and `admin` have the same fields.",
    fields: &[
        field("groups", "list", "none", "[sre]", "values of `groupsClaim`"),
        field(
            "users",
            "list",
            "none",
            "[ada@example.com]",
            "values of `usernameClaim`",
        ),
    ],
};
