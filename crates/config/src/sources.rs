//! Repositories and clusters of the file: where they are, and where their secrets are found.

use super::check::Check;
use super::parse::location;
use super::schema;
use super::{POLL_DEFAULT_S, POLL_MIN_S, Repository};
use crate::spanned::Spanned;
use regraft_model::problem::Location;
use regraft_model::proposal::BranchTemplate;
use regraft_model::time::Seconds;
use regraft_process::failure;
use regraft_repo::{Address, Credentials, CredentialsSource, MessageTemplate, SecretSource};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Forges take any user name beside a token in the password's place.
const USERNAME_DEFAULT: &str = "git";

impl Check<'_> {
    pub(super) fn repositories(
        &mut self,
        repositories: Vec<schema::Repository>,
    ) -> Vec<Repository> {
        let mut names = BTreeMap::new();
        repositories
            .into_iter()
            .map(|repository| {
                let before = self.problems();
                self.name("repository", &repository.name);
                self.unique(&mut names, &repository.name, "repositories");
                self.git_url(&repository.url);
                self.branch(&repository.branch);
                let poll = repository
                    .poll_interval
                    .as_ref()
                    .map_or(Seconds(POLL_DEFAULT_S), |poll| poll.value);
                if let Some(text) = repository
                    .poll_interval
                    .as_ref()
                    .filter(|poll| poll.value.0 < POLL_MIN_S)
                {
                    self.wrong(
                        text,
                        "OutOfRange",
                        "the poll interval is too short",
                        format!("write at least {}", Seconds(POLL_MIN_S)),
                    );
                }
                let mut read = Repository {
                    ca: repository
                        .credentials
                        .ca_file
                        .as_ref()
                        .map(|path| self.file("CA certificate", path)),
                    credentials: self.credentials(&repository.url, &repository.credentials),
                    author: repository
                        .author
                        .as_ref()
                        .map(|author| (author.name.clone(), author.mail.clone())),
                    message_template: self.message_template(repository.commit_message.as_ref()),
                    branch_template: self.branch_template(repository.proposal_branch.as_ref()),
                    name: repository.name.value.as_str().into(),
                    url: repository.url.value.clone(),
                    branch: repository.branch.value.as_str().into(),
                    poll,
                    default_config: repository
                        .default_config
                        .as_ref()
                        .map(|folder| self.default_config(folder)),
                    trust: self.trust(&repository),
                    forge: None,
                };
                read.forge = crate::forge::read(self, &repository, &read);
                // What stands wrong already need not be told twice.
                if self.problems() == before && self.looks_at_machine() {
                    self.can_be_opened(&repository, &read);
                }
                read
            })
            .collect()
    }

    /// What Git itself would refuse, while the file is still at hand: secrets are read, and forgotten again.
    fn can_be_opened(&mut self, given: &schema::Repository, read: &Repository) {
        let secret = given.credentials.secret().unwrap_or(&given.url);
        let source = Some(&read.credentials).filter(|source| !source.is_issued());
        let credentials = match source.map_or(Ok(Credentials::None), Credentials::load) {
            Ok(credentials) => credentials,
            Err(error) => {
                let message = failure::chain(&error);
                return self.wrong(secret, error.reason(), message, error.next_action());
            }
        };
        let mut config = regraft_repo::Config::new(
            read.name.clone(),
            read.url.clone(),
            read.branch.clone(),
            PathBuf::new(),
        );
        config.credentials = credentials;
        config.author = read.identity();
        let Err(error) = config.check() else { return };
        let at = match &error {
            regraft_repo::Error::Configuration {
                field: "credentials",
                ..
            } => secret,
            regraft_repo::Error::Configuration {
                field: "author", ..
            } => &given.name,
            _ => &given.url,
        };
        self.wrong(
            at,
            error.reason(),
            failure::chain(&error),
            error.next_action(),
        );
    }

    fn message_template(&mut self, text: Option<&Spanned<String>>) -> Option<MessageTemplate> {
        let text = text?;
        let action =
            "write it as 'OPS-1 {subject}'; the placeholders are {subject}, {body} and {author}";
        MessageTemplate::parse(&text.value)
            .map_err(|problem| {
                self.wrong(
                    text,
                    "BadTemplate",
                    format!("the template {problem}"),
                    action,
                )
            })
            .ok()
    }

    fn branch_template(&mut self, text: Option<&Spanned<String>>) -> BranchTemplate {
        let Some(text) = text else {
            return BranchTemplate::default();
        };
        let problem = match BranchTemplate::parse(&text.value) {
            Ok(template) if regraft_repo::is_branch(template.name("web-7.1").as_str()) => {
                return template;
            }
            Ok(_) => "does not produce a valid branch name".to_owned(),
            Err(problem) => problem,
        };
        let action = "write it as 'fix/OPS-1-regraft-{plan}'";
        self.wrong(
            text,
            "BadTemplate",
            format!("the template {problem}"),
            action,
        );
        BranchTemplate::default()
    }

    fn git_url(&mut self, url: &Spanned<String>) {
        // The problem never repeats a user or a password.
        if let Err(problem) = Address::parse(&url.value) {
            self.wrong(
                url,
                "BadUrl",
                format!("the URL cannot be used: {problem}"),
                "write the URL you would clone; secrets go into `credentials`, for example `passwordFile` or `passwordEnv`",
            );
        }
    }

    fn branch(&mut self, branch: &Spanned<String>) {
        if !regraft_repo::is_branch(&branch.value) {
            self.wrong(
                branch,
                "BadName",
                format!("`{}` is not a valid branch name", branch.value),
                "write the name of the branch, for example main",
            );
        }
    }

    pub(super) fn credentials(
        &mut self,
        url: &Spanned<String>,
        given: &schema::Credentials,
    ) -> CredentialsSource {
        let password = self.secret(
            "password",
            given.password_file.as_ref(),
            given.password_env.as_ref(),
        );
        let token = self.secret("token", given.token_file.as_ref(), given.token_env.as_ref());
        let passphrase = self.secret(
            "passphrase",
            given.passphrase_file.as_ref(),
            given.passphrase_env.as_ref(),
        );
        let key = given
            .ssh_key_file
            .as_ref()
            .map(|path| self.secret_file("SSH key", path));
        let known_hosts = given
            .known_hosts_file
            .as_ref()
            .map(|path| self.file("list of known hosts", path));
        let app = given.github_app.as_ref();
        if [
            password.is_some(),
            token.is_some(),
            key.is_some(),
            app.is_some(),
        ]
        .into_iter()
        .filter(|given| *given)
        .count()
            > 1
        {
            self.wrong(
                url,
                "Ambiguous",
                "this repository has more than one kind of credentials (password, token, SSH key or GitHub App)",
                "keep one of them",
            );
        }
        if let Some(app) = app {
            let ca = given.ca_file.as_ref().map(|file| self.path(&file.value));
            return crate::github_app::read(self, app, url, ca).unwrap_or_default();
        }
        match (password, token, key) {
            (Some(password), _, _) => CredentialsSource::Basic {
                user: given
                    .username
                    .clone()
                    .unwrap_or_else(|| USERNAME_DEFAULT.to_owned()),
                password,
            },
            (None, Some(token), _) => CredentialsSource::Bearer { token },
            (None, None, Some(key)) => {
                match known_hosts {
                    Some(known_hosts) => CredentialsSource::Ssh {
                        private_key: key,
                        passphrase,
                        known_hosts,
                    },
                    None => {
                        self.wrong(url, "MissingField", "an SSH key needs a list of trusted host keys", "add `knownHostsFile`; ssh-keyscan writes one, but verify its fingerprints");
                        CredentialsSource::None
                    }
                }
            }
            (None, None, None) => CredentialsSource::None,
        }
    }

    pub(super) fn secret(
        &mut self,
        what: &str,
        file: Option<&Spanned<String>>,
        env: Option<&Spanned<String>>,
    ) -> Option<SecretSource> {
        match (file, env) {
            (Some(_), Some(env)) => {
                self.wrong(
                    env,
                    "Ambiguous",
                    format!("the {what} is set twice, as a file and as an environment variable"),
                    "keep one of them",
                );
                None
            }
            (Some(file), None) => Some(SecretSource::File(
                self.secret_file(&format!("{what} file"), file),
            )),
            (None, Some(env)) => {
                if self.looks_at_machine() && std::env::var_os(&env.value).is_none() {
                    self.wrong(
                        env,
                        "Unset",
                        format!("the environment variable `{}` is not set", env.value),
                        format!("set it to the {what} before starting regraft"),
                    );
                }
                Some(SecretSource::Env(env.value.clone()))
            }
            (None, None) => None,
        }
    }

    pub(super) fn unique(
        &mut self,
        names: &mut BTreeMap<String, Location>,
        name: &Spanned<String>,
        list: &str,
    ) {
        let here = location(self.file, &name.referenced);
        if let Some(first) = names.insert(name.value.clone(), here) {
            self.wrong(
                name,
                "Duplicate",
                format!(
                    "`{}` appears twice in `{list}`, first at {first}",
                    name.value
                ),
                "rename or remove one of them",
            );
        }
    }
}
