//! The outcome of all questions: a summary to confirm, and the member's configuration.

use super::REPOSITORY;
use super::context::Context;
use super::folder::Ports;
use super::folders::effect::Effect;
use super::folders::shown;
use regraft_model::config::{Application, CONFIG_FOLDER, Fleet, Mode, Prune};
use regraft_model::id::{ApplicationName, BranchName, ClusterName};
use regraft_model::text::{counted, one_line};
use regraft_repo::{Address, CredentialsSource, DefaultConfig, SecretSource};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) const NEEDS_TOKEN: &str = "To push repairs, regraft needs --token-file or --token-env.";

pub(super) struct Plan {
    pub(super) address: Address,
    pub(super) branch: BranchName,
    pub(super) credentials: CredentialsSource,
    pub(super) ca: Option<PathBuf>,
    pub(super) fleet: Fleet,
    /// The files that the member keeps for a repository without `.regraft/`.
    pub(super) default_config: Option<DefaultConfig>,
    pub(super) effects: BTreeMap<ApplicationName, Effect>,
    pub(super) context: Context,
    pub(super) cluster: ClusterName,
}

impl Plan {
    /// Everything that the member will touch.
    pub(super) fn summary(&self) -> String {
        let fleet = &self.fleet;
        let (mut here, mut others) = (Vec::new(), Vec::new());
        for (name, spec) in &fleet.clusters {
            // Clusters that name the same credentials all lead to this context.
            match spec.credentials == self.credentials_name() {
                true => here.push(name.as_str()),
                false => others.push(name.as_str()),
            }
        }
        let is_here = |it: &&Application| it.clusters.iter().any(|it| here.contains(&it.as_str()));
        let applications: Vec<&Application> = fleet.applications.values().filter(is_here).collect();
        let mut lines = vec![
            String::new(),
            format!("Repository  {}", self.address),
            format!("Branch      {}", self.branch),
            format!("Kubeconfig  {}", self.context.file.display()),
            format!("Context     {}", self.context.name),
            format!("Server      {}", self.context.server),
            format!("Cluster     {}", here.join(", ")),
            String::new(),
            format!(
                "regraft will apply {} to this server, and follow every later commit.",
                counted(applications.len(), "application")
            ),
        ];
        for application in &applications {
            lines.extend(lines_of(application, self.effects.get(&application.name)));
        }
        if !others.is_empty() {
            lines.push(format!(
                "Other Clusters will show as unreachable: {}.",
                others.join(", ")
            ));
        }
        let pushes = applications
            .iter()
            .any(|application| application.mode != Mode::Observe);
        if pushes && is_anonymous(&self.address, &self.credentials) {
            lines.push(NEEDS_TOKEN.to_owned());
        }
        if !pushes && self.default_config.is_some() {
            lines.push("regraft only reads the repository. To get repairs on a branch for review, add --mode propose.".to_owned());
        }
        lines.join("\n") + "\n\n"
    }

    /// The text of regraft.yaml.
    pub(super) fn configuration(&self, ports: Ports) -> String {
        let url = quoted(self.address.url());
        let branch = quoted(self.branch.as_str());
        let credentials = self.credential_lines();
        let default_config = match self.default_config {
            Some(_) => format!("    defaultConfig: {CONFIG_FOLDER}\n"),
            None => String::new(),
        };
        let member = member_fields(self.cluster.as_str(), ports);
        let name = quoted(self.credentials_name());
        let context = context_fields(&self.context);
        format!(
            "\
# `regraft up` wrote this file. Edit it freely: `regraft reference` lists every field.
{member}repositories:
  - name: {REPOSITORY}
    url: {url}
    branch: {branch}
    pollInterval: 10s
{default_config}{credentials}clusters:
  - name: {name} # the Cluster in .regraft/ refers to these credentials by this name
{context}"
        )
    }

    fn credentials_name(&self) -> &str {
        match self.fleet.clusters.get(&self.cluster) {
            Some(spec) => &spec.credentials,
            None => self.cluster.as_str(),
        }
    }

    fn credential_lines(&self) -> String {
        let fields = credential_fields(&self.credentials, self.ca.as_deref());
        let fields = Vec::from_iter(
            fields
                .iter()
                .map(|(name, value)| format!("{name}: {}", quoted(value))),
        );
        match fields.is_empty() {
            true => String::new(),
            false => format!("    credentials:\n      {}\n", fields.join("\n      ")),
        }
    }
}

/// Whether regraft reads the repository without credentials, which no server accepts for a push.
pub(super) fn is_anonymous(address: &Address, credentials: &CredentialsSource) -> bool {
    matches!(address, Address::Http { .. }) && *credentials == CredentialsSource::None
}

/// What regraft does with repairs in a mode.
pub(super) fn repairs_in(mode: Mode) -> &'static str {
    match mode {
        Mode::Observe => "only reports repairs",
        Mode::Propose => "proposes repairs",
        Mode::Auto => "commits repairs",
    }
}

/// An application, and below it what it would create or change.
pub(super) fn lines_of(application: &Application, effect: Option<&Effect>) -> Vec<String> {
    let changes = effect.into_iter().flat_map(Effect::in_full);
    std::iter::once(line_of(application))
        .chain(changes.map(|line| format!("    {line}")))
        .collect()
}

fn line_of(application: &Application) -> String {
    let repairs = repairs_in(application.mode);
    let prune = match application.prune {
        Prune::Keep => "",
        Prune::Delete => ", deletes objects that leave Git",
    };
    let suspended = match application.suspend {
        true => " (suspended)",
        false => "",
    };
    format!(
        "  {}{suspended}: {}/ into the namespace {}; {repairs}{prune}",
        application.name,
        one_line(shown(&application.path)),
        application.namespace
    )
}

/// The lines of regraft.yaml about the member itself.
pub(super) fn member_fields(cluster: &str, Ports { raft, http }: Ports) -> String {
    let cluster = quoted(cluster);
    format!(
        "\
member: {{ id: 1, name: {cluster} }} # named after its Cluster
cluster: home # the Raft cluster of the members, not a Kubernetes cluster
dataDir: data # beside this file
listen:
  raft: \"127.0.0.1:{raft}\"
  http: \"127.0.0.1:{http}\" # the dashboard, health checks and metrics
"
    )
}

/// The lines of an entry in `clusters` below its name.
pub(super) fn context_fields(context: &Context) -> String {
    let (kubeconfig, context) = (
        quoted(&context.file.to_string_lossy()),
        quoted(&context.name),
    );
    format!(
        "    kubeconfig: {kubeconfig}
    context: {context} # pinned: `kubectl config use-context` does not redirect the member
"
    )
}

/// The fields of `credentials`, with their values.
pub(super) fn credential_fields(
    credentials: &CredentialsSource,
    ca: Option<&Path>,
) -> Vec<(String, String)> {
    let file =
        |name: &str, path: &Path| (format!("{name}File"), path.to_string_lossy().into_owned());
    let secret = |name: &str, source: &SecretSource| match source {
        SecretSource::File(path) => file(name, path),
        SecretSource::Env(variable) => (format!("{name}Env"), variable.clone()),
        SecretSource::Issued(_) => unreachable!("the options name only files and variables"),
    };
    let mut fields = match credentials {
        CredentialsSource::None => Vec::new(),
        CredentialsSource::Basic { user, password } => vec![
            ("username".to_owned(), user.clone()),
            secret("password", password),
        ],
        CredentialsSource::Bearer { token } => vec![secret("token", token)],
        CredentialsSource::Ssh {
            private_key,
            passphrase,
            known_hosts,
        } => {
            let mut fields = vec![file("sshKey", private_key), file("knownHosts", known_hosts)];
            fields.extend(passphrase.iter().map(|source| secret("passphrase", source)));
            fields
        }
    };
    fields.extend(ca.map(|path| file("ca", path)));
    fields
}

/// A JSON string is a YAML string too, whatever it holds.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;
    use regraft_config::{self as config, Purpose};
    use regraft_manifests::Sources;

    const FLEET: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu}
spec: {credentials: europe}
---
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: us}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: apps/shop, clusters: [eu, us], namespace: shop, prune: true, mode: auto}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: blog}
spec: {path: apps/blog, clusters: [us], namespace: blog}
";

    fn plan(url: &str, credentials: CredentialsSource) -> Plan {
        let folder = folder_of(&[(".regraft/fleet.yaml", FLEET)]);
        let sources = Sources::read(folder.path()).unwrap();
        Plan {
            address: Address::parse(url).unwrap(),
            branch: "main".into(),
            credentials,
            ca: None,
            fleet: sources.fleet.clone(),
            default_config: None,
            effects: BTreeMap::new(),
            context: Context {
                name: "kind".to_owned(),
                file: "/home/me/.kube/config".into(),
                server: "https://127.0.0.1:6443".to_owned(),
            },
            cluster: "eu".into(),
        }
    }

    #[test]
    fn the_summary_shows_only_the_applications_of_this_cluster() {
        let plan = plan("https://a.example/fleet.git", CredentialsSource::None);
        insta::assert_snapshot!(plan.summary().trim(), @r"
        Repository  https://a.example/fleet.git
        Branch      main
        Kubeconfig  /home/me/.kube/config
        Context     kind
        Server      https://127.0.0.1:6443
        Cluster     eu

        regraft will apply 1 application to this server, and follow every later commit.
          shop: apps/shop/ into the namespace shop; commits repairs, deletes objects that leave Git
        Other Clusters will show as unreachable: us.
        To push repairs, regraft needs --token-file or --token-env.
        ");
    }

    #[test]
    fn the_configuration_names_the_file_of_the_token_and_pins_the_context() {
        let credentials = CredentialsSource::Basic {
            user: "git".to_owned(),
            password: SecretSource::File("/home/me/token".into()),
        };
        let plan = plan("https://a.example/fleet.git", credentials);
        let text = plan.configuration(Ports {
            raft: 7101,
            http: 7302,
        });
        insta::assert_snapshot!(text, @r#"
        # `regraft up` wrote this file. Edit it freely: `regraft reference` lists every field.
        member: { id: 1, name: "eu" } # named after its Cluster
        cluster: home # the Raft cluster of the members, not a Kubernetes cluster
        dataDir: data # beside this file
        listen:
          raft: "127.0.0.1:7101"
          http: "127.0.0.1:7302" # the dashboard, health checks and metrics
        repositories:
          - name: fleet
            url: "https://a.example/fleet.git"
            branch: "main"
            pollInterval: 10s
            credentials:
              username: "git"
              passwordFile: "/home/me/token"
        clusters:
          - name: "europe" # the Cluster in .regraft/ refers to these credentials by this name
            kubeconfig: "/home/me/.kube/config"
            context: "kind" # pinned: `kubectl config use-context` does not redirect the member
        "#);
    }

    #[test]
    fn a_member_reads_back_every_text_unchanged() {
        const ODD: &str = "a: \"b\" #c\\\ndataDir: {d}";
        let basic = CredentialsSource::Basic {
            user: ODD.to_owned(),
            password: SecretSource::Env("TOKEN".to_owned()),
        };
        let ssh = CredentialsSource::Ssh {
            private_key: "/keys/my #1".into(),
            passphrase: Some(SecretSource::File("/keys/phrase".into())),
            known_hosts: "/keys/hosts".into(),
        };
        for (url, credentials) in [
            ("file:///srv/my fleet.git", CredentialsSource::None),
            ("https://a.example/fleet.git", basic),
            ("git@a.example:fleet.git", ssh),
        ] {
            let mut plan = plan(url, credentials.clone());
            plan.context.name = ODD.to_owned();
            plan.branch = "1.10".into();
            let text = plan.configuration(Ports { raft: 1, http: 2 });
            let folder = folder_of(&[("regraft.yaml", text.as_str())]);
            let read = config::read(&folder.path().join("regraft.yaml"), Purpose::Ask).unwrap();
            assert_eq!(read.repositories[0].url, url);
            assert_eq!(read.repositories[0].branch.as_str(), "1.10");
            assert_eq!(read.repositories[0].credentials, credentials);
            assert_eq!(read.clusters[0].name.as_str(), "europe");
            assert_eq!(
                read.clusters[0].kubeconfig().unwrap().context.as_deref(),
                Some(ODD)
            );
            assert_eq!((read.raft.port(), read.http.port()), (1, 2));
        }
    }
}
