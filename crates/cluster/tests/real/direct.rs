//! A stage of one new or changed object, which needs no dry run.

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
        self.apply_one(&self.git).await
    }

    /// Applies the watched ConfigMap, or a further object of its application.
    async fn apply_one(&self, object: &Object) -> Applied {
        let name = self.git.namespace();
        let (home, git) = (namespace(name, name), self.git.clone());
        let request = ApplyRequest {
            inventory: inventory(&[home.clone(), git.clone(), object.clone()]),
            inventory_before: inventory(&[home, git]),
            ..request(name, std::slice::from_ref(object))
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
async fn a_new_object_takes_no_dry_run_unless_a_person_has_made_it() {
    let name = "direct-new";
    let site = Site::start(name).await;
    let api = site.plane.api();
    let path = |object: &str| format!("/api/v1/namespaces/{name}/configmaps/{object}");

    let created = site.apply_one(&config_map(name, (name, "new"), "1")).await;
    assert_eq!(done(&created.outcome)[0].1, Written::Written);
    assert_eq!(created.dry_runs, 0);
    assert_eq!(api.get(&path("new")).unwrap()["data"], json!({"key": "1"}));

    // Without a conflict, only the resource version keeps the first write from leaving kubectl's key behind.
    let git = config_map(name, (name, "by-hand"), "1");
    let by_hand = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "by-hand"},
        "data": {"key": "1", "old": "1"}});
    let as_kubectl = format!("{}?fieldManager=kubectl", path("by-hand"));
    let body = by_hand.to_string();
    let body = Some(("application/apply-patch+yaml", body.as_str()));
    assert_eq!(api.request("PATCH", &as_kubectl, body).unwrap().status, 201);
    let taken = site.apply_one(&git).await;
    done(&taken.outcome);
    assert!(taken.dry_runs > 0);
    assert_eq!(api.get(&path("by-hand")).unwrap()["data"], git.0["data"]);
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
