//! What other controllers write into our objects. The verbs, field managers and fields are those of Argo Rollouts and Flagger.

use crate::world::{
    Shared, World, deployment, done, failures, inventory, namespace, ours, request, shared,
};
use regraft_model::Object;
use regraft_model::apply::{ApplyRequest, Written};
use regraft_model::config::Conflicts;
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::ownership::{APPLIED_FIELDS_ANNOTATION, carry_left_fields, controller_fields};
use serde_json::{Value, json};

const ROLLOUTS: &str = "rollouts-controller";
const FLAGGER: &str = "flagger";
const HASH: &str = "rollouts-pod-template-hash";
const MERGE: &str = "application/merge-patch+json";
const STRATEGIC: &str = "application/strategic-merge-patch+json";

/// One object in a namespace of its own.
struct Site<'a> {
    plane: &'a Shared,
    world: &'a World,
    git: Object,
    commits: u32,
}

impl<'a> Site<'a> {
    async fn new(plane: &'a Shared, world: &'a World, git: Object) -> Self {
        let name = git.namespace();
        done(
            &world
                .cluster
                .apply(request(name, &[namespace(name, name)]))
                .await,
        );
        Self {
            plane,
            world,
            git,
            commits: 0,
        }
    }

    fn path(&self) -> String {
        let root = if self.git.group().is_empty() {
            "api"
        } else {
            "apis"
        };
        let (version, namespace) = (self.git.api_version(), self.git.namespace());
        let plural = self.git.kind().to_lowercase();
        format!("/{root}/{version}/namespaces/{namespace}/{plural}s/web")
    }

    fn live(&self) -> Value {
        self.plane.api().get(&self.path()).unwrap()
    }

    /// A commit changes a label, as each release of a chart does.
    async fn commit(&mut self) {
        self.commits += 1;
        let version = json!(self.commits.to_string());
        self.git.0["metadata"]["labels"]["version"] = version.clone();
        self.git.0["metadata"]["annotations"][DIGEST_ANNOTATION] = version.clone();
        done(&self.world.cluster.apply(self.request()).await);
        assert_eq!(self.live()["metadata"]["labels"]["version"], version);
    }

    /// The request of an engine that knows nothing but Git and the live object.
    fn request(&self) -> ApplyRequest {
        let name = self.git.namespace();
        let mut object = self.git.clone();
        let live = self.plane.api().get(&self.path()).unwrap_or_default();
        carry_left_fields(&mut object, &Object(live), &[]);
        let objects = [namespace(name, name), object];
        ApplyRequest {
            inventory_before: inventory(&objects),
            ..request(name, &objects)
        }
    }

    fn write(&self, manager: &str, (verb, media): (&str, &str), body: &Value) {
        let path = format!("{}?fieldManager={manager}", self.path());
        let body = body.to_string();
        let answer = self.plane.api().request(verb, &path, Some((media, &body)));
        assert!(answer.unwrap().status < 300);
    }

    fn patch(&self, manager: &str, media: &str, patch: Value) {
        self.write(manager, ("PATCH", media), &patch);
    }

    fn update(&self, manager: &str, edit: impl Fn(&mut Value)) {
        let mut live = self.live();
        edit(&mut live);
        self.write(manager, ("PUT", "application/json"), &live);
    }

    fn switch_selector(&self, hash: &str) {
        let annotations = json!({"argo-rollouts.argoproj.io/managed-by-rollouts": "web"});
        let spec = json!({"selector": {(HASH): hash}});
        let patch = json!({"metadata": {"annotations": annotations}, "spec": spec});
        self.patch(ROLLOUTS, STRATEGIC, patch);
    }
}

fn service(name: &str) -> Object {
    let ports = json!([{"name": "http", "port": 8080}, {"name": "metrics", "port": 9090}]);
    let spec = json!({"selector": {"app": "web", "tier": "a"}, "ports": ports});
    ours(name, "v1", "Service", (name, "web"), json!({"spec": spec}))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hash_of_argo_rollouts_stays_in_a_selector_whatever_git_does_to_the_other_keys() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let mut watcher = World::ready(plane.regraft_kubeconfig(), &[("v1", "Service")]).await;
    let mut site = Site::new(&plane, &world, service("blue")).await;
    site.commit().await;
    site.switch_selector("1");
    let is_switched = |seen: &Object| seen.0["spec"]["selector"][HASH] == "1";
    let is_it = |seen: &Object| seen.namespace() == "blue" && is_switched(seen);
    let seen = controller_fields(&watcher.seen("Service", "web", is_it).await);
    let selector = seen
        .iter()
        .find(|field| field.path.to_string() == ".spec.selector");
    assert_eq!(selector.unwrap().manager, ROLLOUTS);
    watcher.cluster.stop().await;

    site.commit().await;
    let selector = |site: &Site<'_>| site.live()["spec"]["selector"].clone();
    assert_eq!(
        selector(&site),
        json!({"app": "web", "tier": "a", (HASH): "1"})
    );
    site.switch_selector("2");
    site.git.0["spec"]["selector"] = json!({"app": "shop"});
    for _ in 0..2 {
        site.commit().await;
        assert_eq!(selector(&site), json!({"app": "shop", (HASH): "2"}));
    }
    site.patch(
        "kubectl-edit",
        MERGE,
        json!({"spec": {"selector": {"app": "typo"}}}),
    );
    done(&world.cluster.apply(site.request()).await);
    assert_eq!(selector(&site), json!({"app": "shop", (HASH): "2"}));
    world.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_takeover_by_force_leaves_the_hash_of_argo_rollouts() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let site = Site::new(&plane, &world, service("green")).await;
    let mut theirs = site.git.0.clone();
    theirs["metadata"] = json!({"name": "web"});
    theirs["spec"]["ports"][0]["name"] = json!("old");
    site.patch("argocd-controller", "application/apply-patch+yaml", theirs);
    site.switch_selector("1");
    let mut takeover = site.request();
    assert_eq!(
        failures(&world.cluster.apply(takeover.clone()).await).len(),
        1
    );
    takeover.stages[1].objects[0].conflicts = Conflicts::Force;
    done(&world.cluster.apply(takeover).await);
    let spec = &site.live()["spec"];
    assert_eq!(spec["ports"][0]["name"], "http");
    assert_eq!(spec["selector"][HASH], "1");
    world.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_keeps_the_selector_and_the_ports_of_flagger() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let mut site = Site::new(&plane, &world, service("apex")).await;
    site.commit().await;
    site.update(FLAGGER, |live| {
        live["spec"]["selector"] = json!({"app": "web-primary"});
        live["spec"]["ports"] = json!([{"name": "http", "port": 80, "targetPort": 8080}]);
    });
    let theirs = site.live()["spec"].clone();
    for _ in 0..2 {
        site.commit().await;
        assert_eq!(site.live()["spec"], theirs);
    }
    world.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_stay_with_a_controller_until_git_or_a_person_changes_them() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let mut web = deployment("canary", ("canary", "web"), "web:1");
    (web.0["spec"]["replicas"], web.0["spec"]["paused"]) = (json!(2), json!(true));
    let mut site = Site::new(&plane, &world, web).await;
    site.commit().await;
    let scale_to_zero = json!({"spec": {"replicas": 0}});
    site.patch(FLAGGER, MERGE, scale_to_zero.clone());
    // regraft has to take the image by force in the same apply.
    let pod = json!({"spec": {"containers": [{"name": "main", "image": "by/hand"}]}});
    site.patch("hand", STRATEGIC, json!({"spec": {"template": pod}}));
    site.commit().await;
    let live = Object(site.live());
    assert_eq!(live.text("/spec/template/spec/containers/0/image"), "web:1");
    assert_eq!(live.number("/spec/replicas"), Some(0));

    site.git.0["spec"]["replicas"] = json!(3);
    site.commit().await;
    assert_eq!(site.live()["spec"]["replicas"], 3);
    site.patch(FLAGGER, MERGE, scale_to_zero);
    site.patch("kubectl-patch", MERGE, json!({"spec": {"replicas": 9}}));
    done(&world.cluster.apply(site.request()).await);
    assert_eq!(site.live()["spec"]["replicas"], 3);
    world.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_stays_in_an_empty_secret_that_an_older_regraft_applied() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let empty = json!({"type": "kubernetes.io/tls", "data": {"tls.crt": "", "tls.key": ""}});
    let secret = ours("certs", "v1", "Secret", ("certs", "web"), empty);
    let mut site = Site::new(&plane, &world, secret).await;
    site.patch(
        "regraft",
        "application/apply-patch+yaml",
        site.git.0.clone(),
    );
    let filled = json!({"tls.crt": "Y3J0", "tls.key": "a2V5"});
    site.update("cert-rotator", |live| live["data"] = filled.clone());
    let outcome = world.cluster.apply(site.request()).await;
    assert_eq!(done(&outcome)[1].1, Written::Unchanged);
    assert!(site.live()["metadata"]["annotations"][APPLIED_FIELDS_ANNOTATION].is_null());
    for _ in 0..2 {
        site.commit().await;
        assert_eq!(site.live()["data"], filled);
    }
    site.git.0["data"]["tls.crt"] = json!("b3du");
    site.commit().await;
    assert_eq!(
        site.live()["data"],
        json!({"tls.crt": "b3du", "tls.key": "a2V5"})
    );
    world.cluster.stop().await;
}
