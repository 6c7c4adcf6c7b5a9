//! One running stack, with its repository, its deployer and its visitors.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use regraft_plays::{CLUSTER, Push, WatchEvent};
use regraft_testbed::alongside::{self, Folder};
use regraft_testbed::{
    Author, Binary, GitServer, Installation, InstallationOptions, Program, WorkClone, unix_time_ms,
    wait,
};
use serde_json::{Value, json};

use crate::catalogue::{self, Accident, Catalogue, INGRESS, application_of};
use crate::commit::{Commit, Files};
use crate::stage::Stage;
use crate::visitors::{Browser, Visitors};
use crate::{locked, text, wait_until};

const PERSON: &str = "Platform Team";
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// For a first start with its migrations, and for a recovery.
const READY_BOUND: Duration = Duration::from_secs(300);
/// A deployer has applied a push by then.
const APPLY_MS: i64 = 8000;
/// A person deletes pods that are still unready so often: a StatefulSet keeps a broken pod, and a back-off takes minutes.
const IMPATIENCE_MS: i64 = 90_000;

/// Who deploys a stack.
#[derive(Clone, Copy)]
pub(crate) enum Deployer<'a> {
    ArgoCd,
    /// regraft, which only applies.
    Applying,
    /// regraft with metrics, and with this `spec` of a Policy.
    Healing(&'a Value),
    /// Argo CD, while regraft heals with metrics and with this `spec` of a Policy.
    Alongside(&'a Value),
}

/// Dropping it removes the stack.
pub(crate) struct Site<'a> {
    pub(crate) stage: &'a Stage,
    pub(crate) catalogue: Catalogue,
    /// That of the stack, and that of its ingress controller.
    pub(crate) namespaces: [String; 2],
    pub(crate) git: GitServer,
    pub(crate) person: WorkClone,
    pub(crate) visitors: Visitors,
    /// None if Argo CD deploys and nobody heals.
    pub(crate) regraft: Option<Installation>,
    pub(crate) is_beside_argo_cd: bool,
    dir: PathBuf,
}

impl<'a> Site<'a> {
    pub(crate) fn start(
        stage: &'a Stage,
        number: usize,
        stack: &str,
        deployer: Deployer<'_>,
    ) -> Result<Self> {
        let _turn = locked(&stage.starting[number % stage.starting.len()]);
        let namespaces = ["team", "ingress"].map(|name| format!("{name}{number}"));
        let dir = stage.dir.join(&namespaces[0]);
        let git = alongside::git_server(&dir)?;
        let person = git
            .repository()
            .clone_to(&dir.join("clone"), &Author::named(PERSON))?;
        let mut site = Self {
            stage,
            catalogue: Catalogue::read(stack)?,
            namespaces,
            git,
            person,
            visitors: Visitors::default(),
            regraft: None,
            is_beside_argo_cd: matches!(deployer, Deployer::ArgoCd | Deployer::Alongside(_)),
            dir,
        };
        site.copy_files()?;
        for namespace in &site.namespaces {
            stage.argo_cd.client().create_namespace(namespace)?;
        }
        let metrics =
            json!({"url": stage.prometheus.url(), "labels": {"site": number.to_string()}});
        let measured = json!({"metrics": metrics});
        match deployer {
            Deployer::ArgoCd => site.hand_to_argo_cd()?,
            Deployer::Applying => site.hand_to_regraft(&json!({}), &json!({}))?,
            Deployer::Healing(policy) => site.hand_to_regraft(&measured, policy)?,
            Deployer::Alongside(policy) => {
                site.hand_to_argo_cd()?;
                site.start_regraft_alongside(&measured, policy)?;
            }
        }
        site.open(number)?;
        Ok(site)
    }

    fn copy_files(&self) -> Result<()> {
        let all = catalogue::folder().join("applications");
        let folders = self
            .catalogue
            .stack
            .applications
            .iter()
            .map(|name| all.join(name));
        Program::new("cp")
            .args(["--recursive"])
            .args(folders)
            .args([self.person.path()])
            .run()?;
        for file in self.person.git(["ls-files", "--others"])?.lines() {
            let text = self.person.read(file)?;
            self.person
                .write(file, &text.replace("NAMESPACE", &self.namespaces[0]))?;
        }
        self.person.commit("Add the applications")?;
        Ok(self.person.push()?)
    }

    fn namespace_of(&self, application: &str) -> &str {
        &self.namespaces[usize::from(application == INGRESS)]
    }

    fn hand_to_argo_cd(&self) -> Result<()> {
        for path in &self.catalogue.stack.applications {
            let (name, namespace) = (
                &format!("{}-{path}", self.namespaces[0]),
                self.namespace_of(path),
            );
            let folder = Folder {
                name,
                path,
                namespace,
            };
            self.stage
                .argo_cd
                .client()
                .deploy(folder, &self.git.url(), self.person.path())?;
        }
        Ok(())
    }

    fn hand_to_regraft(&mut self, cluster: &Value, policy: &Value) -> Result<()> {
        let mut fleet = configuration(cluster, policy);
        for path in &self.catalogue.stack.applications {
            let name = format!("{}-{path}", self.namespaces[0]);
            let spec = json!({"path": path, "namespace": self.namespace_of(path), "clusters": [CLUSTER], "prune": true});
            fleet.push(object("Application", &name, &spec));
        }
        self.person
            .write(".regraft/fleet.yaml", &fleet.join("\n---\n"))?;
        self.person.publish("Add regraft")?;
        let options = InstallationOptions {
            members: 1,
            repository: self.git.repository().file_url(),
            credentials: None,
            poll_interval_s: 60,
            clusters: [(
                CLUSTER.to_owned(),
                self.stage.cluster.plane().regraft_kubeconfig(),
            )]
            .into(),
            log_level: "info".to_owned(),
        };
        self.regraft = Some(Installation::start(&self.dir.join("regraft"), &options)?);
        Ok(())
    }

    /// The member ignores the applications of the other sites.
    fn start_regraft_alongside(&mut self, cluster: &Value, policy: &Value) -> Result<()> {
        let dir = self.dir.join("regraft");
        alongside::write_policies(&dir, &configuration(cluster, policy).join("\n---\n"))?;
        let own = format!("{}-*", self.namespaces[0]);
        let rules = json!([{"names": [own]}, {"ignore": true}]);
        let kubeconfig = self.stage.cluster.plane().regraft_kubeconfig();
        self.regraft = Some(alongside::start_member(
            &dir,
            [(CLUSTER.to_owned(), kubeconfig)].into(),
            &alongside::healing(&self.git, &rules),
            &[],
        )?);
        Ok(())
    }

    /// Waits for the pods, creates the first data, and lets visitors in.
    fn open(&self, number: usize) -> Result<()> {
        let stack = &self.catalogue.stack;
        let address = eventually("the stack runs", || {
            self.settled()?;
            let services = self.list("Service");
            let ingress = services
                .iter()
                .find(|service| service.object["metadata"]["name"] == INGRESS);
            Ok(text(&ingress.context("no ingress yet")?.object["spec"]["clusterIP"]).parse()?)
        })?;
        let mut browser = Browser::new(SocketAddr::new(address, 443), stack, &self.stage.latencies);
        if let Some(login) = &stack.login {
            let token = self.exec(&login.pod, &login.run)?;
            browser
                .values
                .insert("token".to_owned(), token.trim().to_owned());
        }
        for request in &stack.setup {
            eventually("the first data exists", || {
                browser.send_within(READY_BOUND, request)
            })?;
        }
        self.visitors.start(browser, number as u64);
        Ok(())
    }

    pub(crate) fn files(&self) -> Result<Files> {
        let files = self.person.git(["ls-files"])?;
        files
            .lines()
            .map(|file| Ok((file.to_owned(), self.person.read(file)?)))
            .collect()
    }

    /// The files that people change, each with its text.
    pub(crate) fn settings(&self) -> Result<Vec<(String, String)>> {
        let except = [":!.regraft", ":!*/templates/*", ":!*/Chart.yaml", ":!*.sh"];
        let files = self
            .person
            .git(["ls-files", "--"].into_iter().chain(except))?;
        files
            .lines()
            .map(|file| Ok((file.to_owned(), self.person.read(file)?)))
            .collect()
    }

    /// Whether a team's CI would pass a change of one application: it builds, and the API server accepts the objects, both new and as an update.
    pub(crate) fn accepts(&self, files: &Files) -> Result<bool> {
        let application = application_of(files.keys().next().context("no file changes")?);
        let build = "if [ -e Chart.yaml ]; then $0/helm template .; elif [ -e kustomization.yaml ]; then $0/kustomize build; \
            else for file in *; do cat $file; echo ---; done; fi >$1";
        let (programs, built) = (
            Binary::ArgoCd.path()?.with_file_name(""),
            self.dir.join("built.yaml"),
        );
        let build = Program::new("sh")
            .args(["-c", build])
            .args([&programs, &built]);
        self.write(files)?;
        let is_built = build
            .current_dir(self.person.path().join(application))
            .run()
            .is_ok();
        self.person.reset_hard("HEAD")?;
        let update = format!(
            "apply --server-side --force-conflicts -n {}",
            self.namespace_of(application)
        );
        let passes = |command: &str| {
            let command = format!(
                "{command} --dry-run=server --validate=false -f {}",
                built.display()
            );
            self.stage
                .cluster
                .plane()
                .kubectl(command.split(' '))
                .is_ok()
        };
        Ok(is_built && passes("create -n default") && passes(&update))
    }

    fn write(&self, files: &Files) -> Result<()> {
        for (file, text) in files {
            self.person.write(file, text)?;
        }
        Ok(())
    }

    pub(crate) fn publish(&self, change: &Commit) -> Result<Push> {
        let author = Author::named(change.author.as_deref().unwrap_or(PERSON));
        let clone = self.person.with_author(&author);
        if self.regraft.is_some() {
            clone.pull()?;
        }
        self.write(&change.files)?;
        let commit = clone.commit(&change.message)?;
        let at_ms = unix_time_ms();
        self.push()?;
        Ok(Push {
            at_ms,
            commit,
            file: change.file.clone(),
            is_generated: false,
        })
    }

    /// Pushes, and calls the deployer's webhook.
    pub(crate) fn push(&self) -> Result<()> {
        self.person.push()?;
        match &self.regraft {
            Some(regraft) if !self.is_beside_argo_cd => regraft.announce_push(1)?,
            _ => self.stage.argo_cd.client().announce_push(&self.git.url())?,
        }
        Ok(())
    }

    pub(crate) fn bundle(&self) -> Result<String> {
        self.person
            .git(["bundle", "create", "--quiet", "../bundle", "main"])?;
        Ok(data_encoding::BASE64.encode(&std::fs::read(self.dir.join("bundle"))?))
    }

    pub(crate) fn begin(&self, accident: &Accident) -> Result<()> {
        if let Some(command) = &accident.begin {
            return self.exec(&accident.pod, command).map(drop);
        }
        let address = &self.pod(&accident.pod)?.object["status"]["podIP"];
        self.drop_packets(&[format!("ip daddr {}", text(address))])
    }

    pub(crate) fn end(&self, accident: &Accident) -> Result<()> {
        match &accident.end {
            Some(command) => self.exec(&accident.pod, command).map(drop),
            None => self.drop_packets(&[]),
        }
    }

    fn drop_packets(&self, matches: &[String]) -> Result<()> {
        Ok(self.stage.cluster.nodes()[0].drop_packets(&self.namespaces[0], matches)?)
    }

    pub(crate) fn exec(&self, app: &str, command: &str) -> Result<String> {
        let pod = eventually("the pod is ready", || self.pod(app))?;
        let name = text(&pod.object["metadata"]["name"]);
        let arguments = [
            "exec",
            "-n",
            &self.namespaces[0],
            name,
            "--",
            "sh",
            "-c",
            command,
        ];
        Ok(self.stage.cluster.plane().kubectl(arguments)?)
    }

    fn pod(&self, app: &str) -> Result<Arc<WatchEvent>> {
        let mut pods = self.list("Pod").into_iter();
        let found = pods
            .find(|pod| pod.object["metadata"]["labels"]["app"] == app && is_serving(&pod.object));
        found.with_context(|| format!("{app} has no ready pod"))
    }

    pub(crate) fn delete_pods(&self, accepts: impl Fn(&Value) -> bool) {
        for pod in self.list("Pod").iter().filter(|pod| accepts(&pod.object)) {
            let [namespace, name] =
                ["namespace", "name"].map(|field| text(&pod.object["metadata"][field]));
            // It may be gone by now.
            let _ = self
                .stage
                .cluster
                .plane()
                .api()
                .delete(&format!("/api/v1/namespaces/{namespace}/pods/{name}"));
        }
    }

    /// `Ok` if all pods are ready or on their way out, and Argo CD has nothing left to do.
    pub(crate) fn settled(&self) -> Result<()> {
        for workload in [self.list("Deployment"), self.list("StatefulSet")].concat() {
            let (object, count) = (&workload.object, |value: &Value| {
                value.as_u64().unwrap_or(0)
            });
            let counts = ["replicas", "updatedReplicas", "readyReplicas"]
                .map(|field| count(&object["status"][field]));
            let is_ready = counts == [count(&object["spec"]["replicas"]); 3];
            ensure!(is_ready, "{} is not rolled out", object["metadata"]["name"]);
        }
        for application in self.list("Application") {
            let (name, status) = (
                &application.object["metadata"]["name"],
                &application.object["status"],
            );
            ensure!(
                status["operationState"]["phase"] == "Succeeded",
                "{name} is not synced"
            );
        }
        Ok(())
    }

    /// Waits until the stack has been settled, and no visit has failed, for so long.
    pub(crate) fn wait_calm(&self, calm_ms: i64) -> Result<()> {
        let mut since_ms = unix_time_ms() + APPLY_MS;
        wait_until(since_ms);
        let mut impatient_ms = since_ms;
        let bound = READY_BOUND + Duration::from_millis(calm_ms.try_into()?);
        let mut reason = String::new();
        wait::until_every(LOOK_INTERVAL, "the stack is calm", bound, || {
            let now_ms = unix_time_ms();
            if now_ms >= impatient_ms {
                self.delete_pods(|pod| {
                    !is_serving(pod) && created_ms(pod) < now_ms - IMPATIENCE_MS
                });
                impatient_ms += IMPATIENCE_MS;
            }
            if let Err(error) = self.settled() {
                (since_ms, reason) = (now_ms, error.to_string());
            } else if self
                .visitors
                .since(since_ms)
                .iter()
                .any(|visit| visit.is_failed)
            {
                (since_ms, reason) = (now_ms, self.visitors.last_error());
            }
            (now_ms - since_ms >= calm_ms)
                .then_some(())
                .ok_or_else(|| reason.clone())
        })?;
        Ok(())
    }

    fn list(&self, kind: &str) -> Vec<Arc<WatchEvent>> {
        self.stage
            .journal
            .list(kind, |namespace| self.namespaces.contains(namespace))
    }
}

impl Drop for Site<'_> {
    fn drop(&mut self) {
        self.regraft = None;
        for namespace in &self.namespaces {
            // Leftovers only cost time, and end with the cluster.
            let _ = self.stage.argo_cd.client().undeploy(namespace);
            let _ = self
                .stage
                .cluster
                .plane()
                .api()
                .delete(&format!("/api/v1/namespaces/{namespace}"));
        }
    }
}

/// regraft's Cluster and its Policy, each with this `spec`.
fn configuration(cluster: &Value, policy: &Value) -> Vec<String> {
    vec![
        object("Cluster", CLUSTER, cluster),
        object("Policy", "default", policy),
    ]
}

fn object(kind: &str, name: &str, spec: &Value) -> String {
    json!({"apiVersion": "regraft.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}).to_string()
}

fn eventually<T>(what: &str, mut probe: impl FnMut() -> Result<T>) -> Result<T> {
    let probe = || probe().map_err(|error| format!("{error:#}"));
    Ok(wait::until_every(LOOK_INTERVAL, what, READY_BOUND, probe)?)
}

fn is_serving(pod: &Value) -> bool {
    let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
    pod["metadata"]["deletionTimestamp"].is_null()
        && conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

fn created_ms(object: &Value) -> i64 {
    let created = text(&object["metadata"]["creationTimestamp"]).parse();
    created.map_or(0, jiff::Timestamp::as_millisecond)
}
