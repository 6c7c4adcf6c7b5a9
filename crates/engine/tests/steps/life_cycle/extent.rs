//! How much of a commit goes back.

use crate::scenarios::services::{Services, deployment, server};
use crate::world::assert_contains;
use regraft_model::Phase;
use regraft_model::admission::{Ground, Objection};

#[test]
fn workloads_that_one_commit_raised_alike_go_back_together_and_others_stay() {
    let file = |versions: [u32; 3]| {
        let all = ["api", "worker", "cache"].into_iter().zip(versions);
        Vec::from_iter(all.map(|(name, version)| server(name, version, ""))).join("---\n")
    };
    let mut shop = Services::of(&[("photos", file([2, 2, 1]))]);
    shop.push(&[("photos", file([3, 3, 3]))]);
    shop.settle("worker");
    shop.settle("cache");
    shop.crash("api", "panic");
    shop.await_phase("photos", Phase::Committed);
    assert_eq!(shop.file("photos"), file([2, 2, 3]));
    assert_contains(&shop.git.requests[0].message, "shop/worker");
}

#[test]
fn if_admission_refuses_a_part_of_a_revert_the_rest_is_proposed() {
    let owned = |version| {
        server("web", version, "")
            .replace("{labels: {app: web}}", "{labels: {app: web, owner: shop}}")
    };
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.push(&[("web", owned(2))]);
    shop.cluster.admission = |request| {
        let objects = request.rehearsals[0].objects.iter();
        let unowned = objects.filter(|object| {
            object
                .text("/spec/template/metadata/labels/owner")
                .is_empty()
        });
        Some(
            unowned
                .map(|_| Objection::new(Ground::Denied, &"eu".into(), "pods need an owner"))
                .collect(),
        )
    };
    shop.crash("web", "panic");
    shop.await_phase("web", Phase::Proposed);
    assert_contains(
        &format!("{:?}", shop.incident("web").guards),
        "the full revert is refused in eu: pods need an owner",
    );
    shop.wait(40);
    shop.approve_repair("web");
    shop.await_phase("web", Phase::Committed);
    assert_eq!(shop.file("web"), owned(1));
}

#[test]
fn a_revert_stays_while_a_workload_that_goes_back_with_it_is_held_up() {
    let file = |version| {
        ["api", "store"]
            .map(|name| server(name, version, ""))
            .join("---\n")
    };
    let mut shop = Services::of(&[("photos", file(1))]);
    shop.push(&[("photos", file(2))]);
    shop.settle("store");
    shop.crash("api", "panic");
    shop.await_phase("photos", Phase::Committed);
    shop.wait(3);
    shop.change("Deployment", "store", |store| {
        store["spec"]["paused"] = true.into();
        store["status"]["replicas"] = 2.into();
        store["status"]["updatedReplicas"] = 0.into();
    });
    shop.crash("api", "the store is too new");
    shop.wait(40);
    assert_eq!(shop.file("photos"), file(1));
    assert_contains(shop.only_page(), "shop/store is paused");
    shop.change("Deployment", "store", |store| {
        store["spec"]["paused"] = false.into()
    });
    shop.wait(6);
    shop.settle("store");
    shop.settle("api");
    shop.await_phase("photos", Phase::Ended);
    assert_eq!(shop.file("photos"), file(1));
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
}

#[test]
fn a_workload_goes_back_with_its_settings_if_its_release_changed_another_file_too() {
    let file = |version| {
        let workload = deployment("api", &format!("api:{version}"), "");
        format!(
            "{workload}          envFrom: [{{configMapRef: {{name: settings}}}}]\n---\n\
             {{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings}}, data: {{schema: v{version}}}}}\n"
        )
    };
    let mut shop = Services::of(&[("photos", file(1))]);
    for version in [1, 2] {
        shop.git.commit("Release", |files| {
            files.insert("apps/photos/all.yaml".to_owned(), file(version));
            files.insert(
                "apps/photos/worker.yaml".to_owned(),
                server("worker", version, ""),
            );
        });
        shop.push(&[]);
        shop.settle("worker");
        shop.wait(20);
    }
    shop.crash("api", "panic");
    shop.await_phase("photos", Phase::Committed);
    assert_eq!(shop.file("photos"), file(1));
}
