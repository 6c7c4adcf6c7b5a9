//! A stage of one changed object, which needs no dry run.

use crate::world::{
    Shared, World, config_map, done, failures, inventory, namespace, request, shared,
};
use regraft_model::Object;
use regraft_model::apply::{ApplyOutcome, ApplyRequest, Written};
use regraft_model::object::DIGEST_ANNOTATION;
use serde_json::{Value, json};
use std::sync::Arc;

/// A ConfigMap that regraft has applied and watches, in a namespace of its own.
struct Site {
    world: World,
    plane: Arc<Shared>,
    git: Object,
}

/// What an apply gave, and the requests that it took.
struct Applied {
    outcome: ApplyOutcome,
    dry_runs: u64,
    writes: u64,
}

impl Site {
    async fn start(name: &str) -> Self {
        let plane = shared();
        let kinds = [("v1", "ConfigMap")];
        let mut world = World::ready(plane.regraft_kubeconfig(), &kinds).await;
        world.listed("ConfigMap").await;
        let mut git = config_map(name, (name, "web"), "old");
        git.0["metadata"]["annotations"][DIGEST_ANNOTATION] = json!("first");
        let objects = [namespace(name, name), git.clone()];
        done(&world.cluster.apply(request(name, &objects)).await);
        let mut site = Self { world, plane, git };
        site.watch(|_| true).await;
        site
    }

    async fn watch(&mut self, fits: impl Fn(&Object) -> bool) -> Object {
        let namespace = self.git.namespace();
        let is_it = |seen: &Object| seen.namespace() == namespace && fits(seen);
        self.world.seen("ConfigMap", "web", is_it).await
    }

    fn path(&self) -> String {
        let namespace = self.git.namespace();
        format!("/api/v1/namespaces/{namespace}/configmaps/web")
    }

    fn live(&self) -> Value {
        self.plane.api().get(&self.path()).unwrap()
    }

    /// Replaces the data in Git.
    fn commit(&mut self, data: Value) {
        self.git.0["metadata"]["annotations"][DIGEST_ANNOTATION] = json!(data.to_string());
        self.git.0["data"] = data;
    }

    async fn apply(&self) -> Applied {
        let name = self.git.namespace();
        let listed = inventory(&[namespace(name, name), self.git.clone()]);
        let request = ApplyRequest {
            inventory: listed.clone(),
            inventory_before: listed,
            ..request(name, std::slice::from_ref(&self.git))
        };
        let before = self.world.cluster.stats();
        let outcome = self.world.cluster.apply(request).await;
        let after = self.world.cluster.stats();
        Applied {
            outcome,
            dry_runs: after.requests["dry-run"] - before.requests["dry-run"],
            writes: after.writes - before.writes,
        }
    }
}

#[tokio::test]
async fn a_change_takes_one_request_and_its_repeat_no_write() {
    let mut site = Site::start("direct-change").await;
    site.commit(json!({"key": "new"}));
    let (changed, same) = (site.apply().await, site.apply().await);
    assert_eq!(done(&changed.outcome)[0].1, Written::Written);
    assert_eq!((changed.dry_runs, changed.writes), (0, 1));
    assert_eq!(site.live()["data"], json!({"key": "new"}));
    assert_eq!(done(&same.outcome)[0].1, Written::Unchanged);
    assert_eq!(same.writes, 0);
}

#[tokio::test]
async fn a_refused_write_is_explained_and_only_dry_runs_repeat_it() {
    let mut site = Site::start("direct-refusal").await;
    site.commit(json!({"no key": "new"}));
    let (first, second) = (site.apply().await, site.apply().await);
    assert_eq!((first.writes, second.writes), (1, 0));
    assert!(failures(&first.outcome)[0].contains("no key"));
    assert_eq!(failures(&first.outcome), failures(&second.outcome));
    assert_eq!(site.live()["data"], json!({"key": "old"}));
}

#[tokio::test]
async fn a_field_that_kubectl_shares_goes_in_the_same_write() {
    let mut site = Site::start("direct-shared").await;
    let path = format!("{}?fieldManager=kubectl", site.path());
    let body = site.git.0.to_string();
    let body = Some(("application/apply-patch+yaml", body.as_str()));
    let shared = site.plane.api().request("PATCH", &path, body).unwrap();
    assert_eq!(shared.status, 200);
    site.watch(|_| true).await;

    site.commit(json!({"other": "new"}));
    done(&site.apply().await.outcome);
    let old = json!({"key": "old"});
    let changed = site.watch(|seen| seen.0["data"] != old).await;
    assert_eq!(changed.0["data"], json!({"other": "new"}));
}
