//! The fields of `repositories`, `sources` and `decryption`.

use super::Part;
use regraft_render::reference::field;

pub(super) const REPOSITORY: Part = Part {
    place: "repositories[]",
    does: "One tracked branch.",
    fields: &[
        field("name", "name", "", "fleet", "its name here"),
        field(
            "url",
            "URL",
            "",
            "https://git.example.com/fleet.git",
            "https, http, ssh or file, without user and password",
        ),
        field(
            "branch",
            "name",
            "",
            "main",
            "the branch that clusters follow, and that repairs are pushed to",
        ),
        field(
            "pollInterval",
            "duration from 1s",
            "30s",
            "10s",
            "how often the remote is asked for news",
        ),
        field(
            "credentials",
            "map",
            "none",
            "{username: regraft, passwordFile: git-password}",
            "how it signs in",
        ),
        field(
            "author",
            "map",
            "regraft",
            "{name: regraft, mail: regraft@example.com}",
            "author of its commits",
        ),
        field(
            "verify",
            "map",
            "none",
            "{keyFiles: [team.asc]}",
            "trusted keys",
        ),
        field("sign", "map", "none", "{keyFile: key}", "its signing key"),
        field(
            "webhook",
            "map",
            "none",
            "{secretFile: secret}",
            "the forge's secret",
        ),
        field(
            "forge",
            "map",
            "none",
            "{kind: github}",
            "pull requests and commit statuses",
        ),
    ],
};

pub(super) const CREDENTIALS: Part = Part {
    place: "repositories[].credentials",
    does: "User and password, a token, or an SSH key. Secrets are in files or environment variables, never here.",
    fields: &[
        field("username", "text", "none", "regraft", "user for a password"),
        field(
            "passwordFile",
            "file",
            "none",
            "git-password",
            "file with the password",
        ),
        field(
            "passwordEnv",
            "name",
            "none",
            "GIT_PASSWORD",
            "environment variable with the password",
        ),
        field(
            "tokenFile",
            "file",
            "none",
            "git-token",
            "file with a bearer token",
        ),
        field(
            "tokenEnv",
            "name",
            "none",
            "GIT_TOKEN",
            "environment variable with a bearer token",
        ),
        field(
            "sshKeyFile",
            "file",
            "none",
            "id_ed25519",
            "private SSH key",
        ),
        field(
            "passphraseFile",
            "file",
            "none",
            "passphrase",
            "file with the key's passphrase",
        ),
        field(
            "passphraseEnv",
            "name",
            "none",
            "SSH_PASSPHRASE",
            "environment variable with the key's passphrase",
        ),
        field(
            "knownHostsFile",
            "file",
            "none",
            "known_hosts",
            "host keys that SSH trusts; needed with an SSH key",
        ),
        field(
            "caFile",
            "file",
            "the system's",
            "git-ca.pem",
            "authorities that alone may sign the server's certificate; the root is enough if the server sends its intermediates",
        ),
    ],
};

pub(super) const AUTHOR: Part = Part {
    place: "repositories[].author",
    does: "Who commits.",
    fields: &[
        field("name", "text", "", "regraft", "name"),
        field("mail", "text", "", "regraft@example.com", "mail address"),
    ],
};

pub(super) const SOURCE: Part = Part {
    place: "sources[]",
    does: "How to reach the [sources](../deploy/sources.md#credentials) at or below one URL. Public ones need no entry.",
    fields: &[
        field(
            "url",
            "URL",
            "",
            "oci://registry.example.com/team",
            "the longest matching entry counts",
        ),
        field(
            "credentials",
            "map",
            "none",
            "{username: bot, passwordEnv: TOKEN}",
            "as for a repository",
        ),
        field(
            "plainHttp",
            "true or false",
            "false",
            "true",
            "reaches a registry without TLS",
        ),
        field(
            "tokenService",
            "URL",
            "the registry",
            "https://auth.example.com",
            "may exchange the password for a token",
        ),
        field(
            "verify",
            "map",
            "none",
            "{keyFiles: [vendor.asc]}",
            "one of these keys must have [signed](../run/security.md#verify-sources) a pinned commit or its tag",
        ),
    ],
};

pub(super) const DECRYPTION: Part = Part {
    place: "decryption[]",
    does: "One file of private keys for [SOPS](../deploy/secrets.md). The member reads it when it starts.",
    fields: &[
        field(
            "keyFile",
            "file",
            "",
            "age.key",
            "age identities, or an armored PGP key without a passphrase",
        ),
        field(
            "repositories",
            "list",
            "all",
            "[fleet]",
            "the repositories that may use it",
        ),
    ],
};
