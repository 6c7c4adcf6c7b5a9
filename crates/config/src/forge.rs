//! The forge of a repository: pull requests, commit statuses and dry-run comments.

use super::check::Check;
use super::parse::location;
use super::{Repository, schema};
use crate::spanned::Spanned;
use regraft_forge::owners::{Owner, REVIEWERS_MAX};
use regraft_forge::{Credential, Kind, Project};
use regraft_model::problem::{Problem, Severity};
use regraft_outbound::{Client, is_loopback};
use regraft_process::failure;
use regraft_repo::{CredentialsSource, SecretSource};
use schemars::JsonSchema;
use serde::Deserialize;
use std::path::PathBuf;
use std::time::Duration;

/// Labels of a pull request.
const LABELS_MAX: usize = 10;
/// The longest name that every forge takes for a label.
const LABEL_CHARS_MAX: usize = 50;
/// Time for one call. A forge runs Git before it answers a new pull request.
const CALL_BOUND: Duration = Duration::from_secs(20);
/// Largest answer: a page of 50 pull requests with the longest descriptions.
const ANSWER_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// The Git host on which regraft opens [pull requests](../integrate/forges.md) for its proposals, and sets commit statuses.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Forge")]
pub(super) struct Written {
    /// The type of Git host. Example: `github`.
    kind: Spanned<Kind>,
    /// Root of the API. Default: `from the repository's URL`. Example: `https://git.example.com/api/v1`.
    url: Option<Spanned<String>>,
    /// Owner and name; on GitLab with its subgroups. Default: `from the repository's URL`. Example: `acme/fleet`.
    project: Option<Spanned<String>>,
    /// File with the token. Default: `the repository's token or password`. Example: `forge-token`.
    token_file: Option<Spanned<String>>,
    /// Environment variable with the token. Example: `FORGE_TOKEN`.
    token_env: Option<Spanned<String>>,
    /// File with the only CAs that may sign the API's certificate. Default: `the repository's`. Example: `forge-ca.pem`.
    ca_file: Option<Spanned<String>>,
    /// Labels of each pull request. Default: `[regraft]`. Example: `[regraft, urgent]`.
    labels: Option<Vec<Spanned<String>>>,
    /// Users and teams that review each proposal. Example: `[alice, acme/sre]`.
    reviewers: Option<Vec<Spanned<String>>>,
    /// Whether regraft also requests reviews from the code owners of the edited files. Default: `true`. Example: `false`.
    code_owners: Option<bool>,
    /// Whether regraft sets a status on each commit that shows the health of its applications. Default: `true`. Example: `false`.
    commit_status: Option<bool>,
    /// Whether regraft comments on users' pull requests that fail a dry run. Default: `false`. Example: `true`.
    dry_run_comments: Option<bool>,
    /// Whether regraft sets the commit status `regraft-dry-run` on pull requests. It fails if the dry run finds a problem. Default: `false`. Example: `true`.
    dry_run_status: Option<bool>,
    /// Whether regraft comments on users' pull requests with their rendered diff. Default: `false`. Example: `true`.
    effect_comments: Option<bool>,
}

/// The valid settings of a forge.
#[derive(Clone, Debug)]
pub struct Forge {
    /// The repository, as the forge names it.
    pub project: Project,
    /// Whether the file names the root of the API.
    has_api: bool,
    token: SecretSource,
    /// The setting that the token comes from.
    pub credential: Credential,
    ca: Option<PathBuf>,
    /// Labels for regraft's pull requests.
    pub labels: Vec<String>,
    /// People and teams who review regraft's pull requests.
    pub reviewers: Vec<Owner>,
    /// Whether the code owners of the changed files review them too.
    pub code_owners: bool,
    /// Whether regraft reports the rollout of each commit as a status.
    pub commit_status: bool,
    /// Whether regraft comments on people's pull requests with a dry run.
    pub dry_run_comments: bool,
    /// Whether that comment has the rendered diff.
    pub effect_comments: bool,
    /// Whether a pull request gets the result of its dry run as a status.
    pub dry_run_status: bool,
}

impl Forge {
    /// The same settings for another repository on the same server.
    pub(super) fn for_remote(self, url: &str) -> Option<Self> {
        let project = Project::of_remote(
            self.project.kind,
            url,
            Some(&self.project.api).filter(|_| self.has_api),
        )?;
        project.is_well_formed().then_some(Self { project, ..self })
    }

    /// What a person does about a failed call.
    pub fn next_action(&self, error: &regraft_forge::Error) -> &'static str {
        error.next_action_with(self.project.kind, self.credential)
    }

    /// A client that reads the token again for each call.
    pub fn client(&self) -> regraft_forge::Forge {
        let client = Client {
            ca: self.ca.clone(),
            timeout: CALL_BOUND,
            limit_bytes: ANSWER_BYTES_MAX,
        };
        let source = self.token.clone();
        let token = move || source.load().map_err(|error| failure::chain(&error));
        regraft_forge::Forge::new(self.project.clone(), client, Box::new(token))
    }
}

pub(super) fn read(
    check: &mut Check<'_>,
    given: &schema::Repository,
    read: &Repository,
) -> Option<Forge> {
    let written = given.forge.as_ref()?;
    let (labels, reviewers) = (
        forge_labels(check, written),
        forge_reviewers(check, written),
    );
    let has_app = given.credentials.github_app.is_some();
    // The App proves that GitHub has the branches, so no other forge can open pull requests for them.
    if has_app && written.kind.value != Kind::GitHub {
        let kind = written.kind.value;
        let message =
            format!("`credentials.githubApp` works only with GitHub, but `forge.kind` is `{kind}`");
        let action = "set `forge.kind` to `github`, or replace `githubApp` with `passwordFile`";
        check.wrong(&written.kind, "Ambiguous", message, action);
        return None;
    }
    let project = forge_project(check, written, &read.url)?;
    let is_same_server = project.is_served_by(&read.url);
    let credential = if written.token_file.is_some() || written.token_env.is_some() {
        Credential::ForgeToken
    } else if has_app {
        Credential::GitHubApp
    } else {
        Credential::RepositorySecret
    };
    let ca = match &written.ca_file {
        Some(file) => Some(check.file("CA certificate", file)),
        None => read.ca.clone().filter(|_| is_same_server),
    };
    let shared = match &read.credentials {
        CredentialsSource::Basic {
            password: secret, ..
        }
        | CredentialsSource::Bearer { token: secret } => Some(secret),
        CredentialsSource::None | CredentialsSource::Ssh { .. } => None,
    };
    let token = match (credential, &written.url) {
        (Credential::GitHubApp, Some(url)) if !is_same_server => {
            let message = "`forge.url` points to another server, but regraft sends the GitHub App's token only to the repository's own server";
            let action = "remove `forge.url`, or set it to the API of the repository's server";
            check.wrong(url, "BadUrl", message, action);
            return None;
        }
        // An App that gives no token has its own problem already.
        (Credential::GitHubApp, _) => shared.filter(|_| is_same_server)?.clone(),
        _ => forge_token(check, written, shared.filter(|_| is_same_server))?,
    };
    if project.api.scheme() == "http" && !is_loopback(&project.api) {
        check.warnings.push(Problem {
            location: location(check.file, &written.kind.referenced),
            severity: Severity::Warning,
            reason: "NoTls".to_owned(),
            message: "regraft sends the Git host's token without TLS".to_owned(),
            action: "set `forge.url` to an `https://` address".to_owned(),
        });
    }
    Some(Forge {
        project,
        has_api: written.url.is_some(),
        token,
        credential,
        ca,
        labels,
        reviewers,
        code_owners: written.code_owners.unwrap_or(true),
        commit_status: written.commit_status.unwrap_or(true),
        dry_run_comments: written.dry_run_comments.unwrap_or(false),
        dry_run_status: written.dry_run_status.unwrap_or(false),
        effect_comments: written.effect_comments.unwrap_or(false),
    })
}

fn forge_project(check: &mut Check<'_>, written: &Written, remote: &str) -> Option<Project> {
    let kind = written.kind.value;
    let api = match &written.url {
        Some(url) => Some(check.url(url, "https://git.example.com/api/v1")?),
        None => None,
    };
    let derived = Project::of_remote(kind, remote, api.as_ref());
    let api = api.or(derived.as_ref().map(|it| it.api.clone()));
    let path = written.project.as_ref().map(|it| it.value.clone());
    let (Some(api), Some(path)) = (api, path.or(derived.map(|it| it.path))) else {
        let message = "regraft cannot derive the Git host's API from the repository's URL";
        check.wrong(
            &written.kind,
            "MissingField",
            message,
            "set `forge.url` and `forge.project`",
        );
        return None;
    };
    let project = Project { kind, api, path };
    if !project.is_well_formed() {
        let message = format!("`{}` is not a valid {kind} project", project.path);
        let action = "set `forge.project` to the owner and the name, as in `acme/fleet`";
        match &written.project {
            Some(at) => check.wrong(at, "BadName", message, action),
            None => check.wrong(&written.kind, "BadName", message, action),
        }
    }
    Some(project)
}

/// `shared` is the repository's secret, if the forge may get it.
fn forge_token(
    check: &mut Check<'_>,
    written: &Written,
    shared: Option<&SecretSource>,
) -> Option<SecretSource> {
    let (file, env) = (written.token_file.as_ref(), written.token_env.as_ref());
    let Some(at) = file.or(env) else {
        if shared.is_none() {
            let message =
                "`forge` has no token, and cannot reuse one from the repository's credentials";
            check.wrong(
                &written.kind,
                "MissingField",
                message,
                "set `forge.tokenFile` or `forge.tokenEnv`",
            );
        }
        return shared.cloned();
    };
    let before = check.problems();
    let token = check.secret("Git host's token", file, env)?;
    if check.problems() == before
        && check.looks_at_machine()
        && let Err(error) = token.load()
    {
        check.wrong(
            at,
            error.reason(),
            failure::chain(&error),
            error.next_action(),
        );
    }
    Some(token)
}

fn forge_labels(check: &mut Check<'_>, written: &Written) -> Vec<String> {
    let Some(labels) = &written.labels else {
        return vec!["regraft".to_owned()];
    };
    forge_list(check, labels, LABELS_MAX, "labels");
    for label in labels {
        let name = label.value.trim();
        // GitLab splits at commas.
        let is_odd = name.contains(|c: char| c == ',' || c.is_control());
        if is_odd || !(1..=LABEL_CHARS_MAX).contains(&name.chars().count()) {
            let action = format!("use 1 to {LABEL_CHARS_MAX} characters, and no comma");
            check.wrong(label, "BadName", "this is not a valid label name", action);
        }
    }
    labels.iter().map(|it| it.value.trim().to_owned()).collect()
}

fn forge_reviewers(check: &mut Check<'_>, written: &Written) -> Vec<Owner> {
    let names = written.reviewers.as_deref().unwrap_or_default();
    forge_list(check, names, REVIEWERS_MAX, "reviewers");
    let mut reviewers = Vec::new();
    for name in names {
        match Owner::parse(&name.value) {
            Some(owner) => reviewers.push(owner),
            None => {
                let action = "write a login, as `alice`, or a team, as `acme/sre`";
                check.wrong(
                    name,
                    "BadName",
                    "this is not a valid user or team name",
                    action,
                );
            }
        }
    }
    reviewers
}

fn forge_list(check: &mut Check<'_>, items: &[Spanned<String>], most: usize, what: &str) {
    if let Some(excess) = items.get(most) {
        let message = format!("there are more than {most} {what}");
        check.wrong(excess, "OutOfRange", message, "remove some");
    }
}

#[cfg(test)]
mod tests {
    use super::Forge;
    use crate::{Purpose, read};
    use regraft_forge::Error;

    const PASSWORD: &str = "{username: regraft, passwordFile: password}";
    const APP: &str = "{githubApp: {appId: 1, privateKeyFile: app.pem}}";
    const GITHUB: &str = "https://github.com/acme/fleet.git";

    /// The project and the token's file, or the problems.
    fn check(url: &str, forge: &str) -> String {
        let credentials = if url.starts_with("http") {
            PASSWORD
        } else {
            "{}"
        };
        check_with(url, credentials, forge, |forge| {
            let project = &forge.project;
            format!("{} {} {:?}", project.api, project.path, forge.token)
        })
    }

    /// What `show` says of the forge and the reasons of the warnings, or the problems.
    fn check_with(
        url: &str,
        credentials: &str,
        forge: &str,
        show: impl Fn(&Forge) -> String,
    ) -> String {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("member.yaml");
        let text = format!(
            "member: {{id: 1}}\ncluster: demo\ndataDir: data\nrepositories:\n  - name: fleet\n    url: {url}\n    \
             branch: main\n    credentials: {credentials}\n    forge: {forge}\n"
        );
        std::fs::write(&path, text).unwrap();
        let told = match read(&path, Purpose::Ask) {
            Ok(config) => {
                let shown = show(config.repositories[0].forge.as_ref().unwrap());
                let warnings = config.warnings.iter().map(|it| format!(" {}", it.reason));
                format!("{shown}{}", warnings.collect::<String>())
            }
            Err(problems) => problems
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("\n"),
        };
        told.replace(&format!("{}/", folder.path().display()), "")
    }

    #[test]
    fn a_dry_run_sets_a_status_only_when_asked() {
        for (forge, expected) in [
            ("{kind: github, dryRunComments: true}", "false"),
            ("{kind: github, dryRunStatus: true}", "true"),
        ] {
            let shown = check_with(GITHUB, PASSWORD, forge, |forge| {
                forge.dry_run_status.to_string()
            });
            assert!(shown.starts_with(expected), "{forge}: {shown}");
        }
    }

    #[test]
    fn a_hint_names_the_credential_in_use() {
        let refused = |status| Error::Refused {
            action: "read the project",
            status,
            said: String::new(),
        };
        let errors = [
            Error::Token(String::new()),
            refused(401),
            refused(403),
            refused(404),
        ];
        let hint = |credentials: &str, forge: &str, error: &Error| {
            check_with(GITHUB, credentials, forge, |forge| {
                forge.next_action(error).to_owned()
            })
        };
        for error in &errors {
            let told = hint(APP, "{kind: github}", error);
            assert!(
                told.contains("App") && !told.contains("tokenFile"),
                "{told}"
            );
        }
        for error in &errors[..2] {
            let told = hint(APP, "{kind: github, tokenFile: token}", error);
            assert!(
                told.contains("tokenFile") && !told.contains("App"),
                "{told}"
            );
            let told = hint(PASSWORD, "{kind: github}", error);
            assert!(told.contains("the repository's `credentials`"), "{told}");
        }
    }

    #[test]
    fn a_github_app_fits_only_the_forge_of_its_repository() {
        let other_kind = "member.yaml:9:19: Ambiguous: `credentials.githubApp` works only";
        for (forge, expected) in [
            ("{kind: gitlab}", other_kind),
            ("{kind: gitea, tokenFile: token}", other_kind),
            (
                "{kind: github, url: 'https://other.example.com'}",
                "own server",
            ),
        ] {
            let told = check_with(GITHUB, APP, forge, |_| String::new());
            assert!(
                told.contains(expected) && !told.contains("tokenFile"),
                "{told}"
            );
        }
    }

    #[test]
    fn the_repositorys_secret_goes_only_to_its_own_server() {
        let https = "https://git.example.com/acme/fleet.git";
        let told = [
            check("https://github.com/acme/fleet", "{kind: github}"),
            check(
                https,
                "{kind: gitea, url: 'https://git.example.com/api/v1'}",
            ),
            check(
                https,
                "{kind: gitea, url: 'https://other.example.com/api/v1'}",
            ),
            check(
                https,
                "{kind: gitea, url: 'https://git.example.com:8443/api/v1'}",
            ),
            check(https, "{kind: gitea, url: 'http://git.example.com/api/v1'}"),
            check(
                https,
                "{kind: gitea, url: 'http://git.example.com/api/v1', tokenFile: token}",
            ),
        ];
        insta::assert_snapshot!(told.join("\n"));
    }

    #[test]
    fn mistakes_in_a_forge_are_told_with_their_place() {
        let https = "https://git.example.com/acme/fleet.git";
        let told = [
            check(https, "{kind: bitbucket}"),
            check(https, "{kind: gitea, project: ../admin}"),
            check(
                https,
                "{kind: gitea, url: 'https://me:hunter2@git.example.com'}",
            ),
            check(
                https,
                "{kind: gitea, labels: ['a,b'], reviewers: [a@example.com]}",
            ),
            check(
                https,
                "{kind: gitea, labels: [a, b, c, d, e, f, g, h, i, j, k]}",
            ),
            check("file:///srv/fleet.git", "{kind: gitea, tokenFile: token}"),
        ];
        insta::assert_snapshot!(told.join("\n"));
    }
}
