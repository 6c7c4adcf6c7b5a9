//! What the people of a play do. They keep one Deployment, which has the name of the play.

use std::time::Duration;

use regraft_testbed::alongside::{self, Client, Folder, Repository};
use regraft_testbed::fleet::list;
use regraft_testbed::wait;
use serde_json::Value;

use crate::world::{POLL_INTERVAL, World};

pub(crate) const GOOD: &str = "1.0.0";
pub(crate) const CRASHING: &str = "crash-2.0.0";
/// Its pods run, and never get ready.
pub(crate) const HANGING: &str = "slow-2.0.0";
pub(crate) const MANIFEST: &str = "app/deployment.yaml";
/// The longest step waits a minute for Flux; the rest is for a busy machine.
const STEP_BOUND: Duration = Duration::from_secs(300);

pub(crate) struct Team<'a> {
    pub(crate) world: &'a World,
    pub(crate) client: &'a Client,
    pub(crate) name: &'static str,
    pub(crate) repository: Repository,
}

/// A bad commit, and an innocent one after it.
pub(crate) struct Release<'a> {
    pub(crate) repository: &'a Repository,
    pub(crate) file: &'a str,
    pub(crate) culprit: String,
    pub(crate) head: String,
}

impl<'a> Release<'a> {
    /// Replaces the good version in a file.
    pub(crate) fn push(repository: &'a Repository, file: &'a str, version: &str) -> Self {
        let person = &repository.person;
        person.replace(file, GOOD, version).unwrap();
        let culprit = person.commit("Release 2.0.0").unwrap();
        person.write("README.md", "Ask Alice.\n").unwrap();
        let head = repository.publish("Say whom to ask").unwrap();
        Self {
            repository,
            file,
            culprit,
            head,
        }
    }
}

impl<'a> Team<'a> {
    pub(crate) fn new(world: &'a World, name: &'static str) -> Self {
        let client = world.site.client();
        client.create_namespace(name).unwrap();
        let repository = world.site.add_repository(name).unwrap();
        Self {
            world,
            client,
            name,
            repository,
        }
    }

    pub(crate) fn folder<'p>(&self, path: &'p str) -> Folder<'p> {
        Folder {
            name: self.name,
            path,
            namespace: self.name,
        }
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        self.repository.person.write(file, text).unwrap();
    }

    /// A file at the head.
    pub(crate) fn read(&self, file: &str) -> String {
        self.repository
            .bare
            .git(["show", &format!("main:{file}")])
            .unwrap()
    }

    /// Replaces a text in some files, and pushes that in another author's name.
    pub(crate) fn push_as(
        &self,
        author: &str,
        message: &str,
        files: &[&str],
        (old, new): (&str, &str),
    ) -> String {
        let (bare, dir) = (
            &self.repository.bare,
            self.world
                .dir
                .path()
                .join(format!("{}-{author}", self.name)),
        );
        let clone = bare
            .clone_to(&dir, &regraft_testbed::git::Author::named(author))
            .unwrap();
        for file in files {
            clone.replace(file, old, new).unwrap();
        }
        let pushed = clone.publish(message).unwrap();
        std::fs::remove_dir_all(dir).unwrap();
        self.client.announce_push(&self.repository.url).unwrap();
        pushed
    }

    /// By default, a repair waits five minutes for the failing upgrade of a HelmRelease.
    pub(crate) fn limit_helm_wait(&self, timeout: &str) {
        if self.is_flux() {
            let patch = serde_json::json!({"spec": {"upgrade": {"timeout": timeout}}});
            self.client.merge("HelmRelease", self.name, &patch).unwrap();
        }
    }

    pub(crate) fn is_flux(&self) -> bool {
        self.client.deployer() == alongside::Deployer::Flux
    }

    /// Deploys the deployer's own object through a parent. Gives its file.
    pub(crate) fn install_child(&self, child: Value) -> &'static str {
        if self.is_flux() {
            crate::flux::install_with_parent(self, child);
            return crate::flux::CHILD;
        }
        crate::argocd::install_with_parent(self, &child);
        crate::argocd::CHILD
    }

    pub(crate) fn write_yaml(&self, file: &str, value: &Value) {
        self.write(file, &serde_saphyr::to_string(value).unwrap());
    }

    pub(crate) fn write_deployment(&self, file: &str) {
        self.write(file, &alongside::deployment(self.name, GOOD));
    }

    /// Writes the folder `chart`, with this default of the value `tag`.
    pub(crate) fn write_chart(&self, repository: &Repository, tag: &str) {
        let template = alongside::deployment(self.name, "{{ .Values.tag }}");
        for (file, text) in [
            (
                "chart/Chart.yaml",
                "apiVersion: v2\nname: service\nversion: 0.1.0\n",
            ),
            ("chart/values.yaml", &format!("tag: {tag}\n")),
            ("chart/templates/deployment.yaml", &template),
        ] {
            repository.person.write(file, text).unwrap();
        }
    }

    /// Publishes a good chart and a crashing `2.0.0`. Gives the address of their Helm repository.
    pub(crate) fn publish_charts(&self) -> String {
        for (version, tag) in [(GOOD, GOOD), ("2.0.0", CRASHING)] {
            let template = alongside::deployment(self.name, tag);
            let files = [("templates/deployment.yaml", template.as_str())];
            self.world
                .charts
                .publish(self.name, version, &files)
                .unwrap();
        }
        self.world.charts.http_url()
    }

    /// Pushes the files, and creates the deployer's objects.
    pub(crate) fn install(&self, objects: &[Value]) {
        self.repository.person.publish("Add the service").unwrap();
        for object in objects {
            self.client.create(object).unwrap();
        }
    }

    /// Pushes the files, and deploys a folder in the usual way.
    pub(crate) fn install_folder(&self, path: &str) {
        self.install(&[]);
        let Repository { url, person, .. } = &self.repository;
        self.client
            .deploy(self.folder(path), url, person.path())
            .unwrap();
    }

    /// Waits for a verified revision, pushes a bad tag, and waits until the deployer has applied it.
    #[track_caller]
    pub(crate) fn release<'r>(&'r self, file: &'r str, tag: &str) -> Release<'r> {
        self.expect_verified();
        let release = Release::push(&self.repository, file, tag);
        self.wait_until_applied(tag);
        release
    }

    /// The same, but regraft is suspended until the obstacle to the repair is there. On a busy machine it would be quicker.
    #[track_caller]
    pub(crate) fn release_before<'r>(
        &'r self,
        file: &'r str,
        tag: &str,
        obstacle: impl FnOnce(),
    ) -> Release<'r> {
        let tell = |command| {
            if let Some(regraft) = &self.world.regraft {
                regraft.regraft(&[command, self.name]).unwrap();
            }
        };
        self.expect_verified();
        tell("suspend");
        let release = Release::push(&self.repository, file, tag);
        self.wait_until_applied(tag);
        obstacle();
        tell("resume");
        release
    }

    /// A ReplicaSet still shows the tag after a quick repair. It gets a status once its pods exist.
    #[track_caller]
    pub(crate) fn wait_until_applied(&self, tag: &str) {
        let path = format!("/apis/apps/v1/namespaces/{}/replicasets", self.name);
        self.wait(&format!("the deployer applies {tag}"), || {
            let sets = self.world.site.plane.api().get(&path).unwrap();
            let mut started =
                list(&sets["items"]).filter(|set| set["status"]["observedGeneration"].is_u64());
            let has_tag = started.any(|set| set["spec"].to_string().contains(tag));
            has_tag
                .then_some(())
                .ok_or("no ReplicaSet has it".to_owned())
        });
    }

    #[track_caller]
    pub(crate) fn wait_for_good_pods(&self) {
        self.wait("only good pods run", || {
            self.world.site.runs(self.name, self.name, GOOD)
        });
    }

    /// Waits until one of the deployer's objects is as wanted.
    #[track_caller]
    pub(crate) fn wait_for_object(&self, kind: &str, name: &str, accepts: impl Fn(&Value) -> bool) {
        self.wait(&format!("the change of {kind} {name}"), || {
            let object = self
                .client
                .get(kind, name)
                .map_err(|error| error.to_string())?;
            accepts(&object)
                .then_some(())
                .ok_or(object["status"].to_string())
        });
    }

    #[track_caller]
    pub(crate) fn wait<T>(&self, what: &str, probe: impl FnMut() -> Result<T, String>) -> T {
        match wait::until_every(POLL_INTERVAL, what, STEP_BOUND, probe) {
            Ok(value) => value,
            Err(error) => panic!("{}: {error}", self.name),
        }
    }
}
