//! An application continues a release of Helm, or of an Application of another name.

use crate::world::{World, deployment, done, entry, failures, request, shared};
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::order::Occasion;
use regraft_model::release::{InspectRequest, PredecessorQuery, Release};
use regraft_testbed::TestDir;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn values_that_the_server_normalizes_are_no_conflict_and_another_value_is_one() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let dir = TestDir::new("succession").unwrap();
    let cases = [
        ("create", json!(null)),
        ("create", json!({})),
        ("apply --server-side", json!(null)),
        ("apply --server-side", json!({})),
    ];
    for (index, (verb, annotations)) in cases.into_iter().enumerate() {
        let name = format!("normalized-{index}");
        let mut git = deployment(&name, ("default", &name), "web:1");
        git.0["spec"]["template"]["metadata"]["annotations"] = annotations;
        git.0["spec"]["template"]["spec"]["hostNetwork"] = json!(false);
        git.0["spec"]["template"]["spec"]["tolerations"] = json!([]);
        let mut installed = git.0.clone();
        installed["metadata"] = json!({"name": name, "namespace": "default"});
        let file = dir.path().join("chart.json");
        std::fs::write(&file, installed.to_string()).unwrap();
        let options = ["--field-manager=helm", "-f", file.to_str().unwrap()];
        plane.kubectl(verb.split(' ').chain(options)).unwrap();
        let path = format!("/apis/apps/v1/namespaces/default/deployments/{name}");
        let spec = || plane.api().get(&path).unwrap()["spec"].clone();
        let before = spec();

        let mut other = git.clone();
        other.0["spec"]["template"]["spec"]["containers"][0]["image"] = json!("web:2");
        let refused = failures(&world.cluster.apply(request(&name, &[other])).await).concat();
        assert!(
            refused.contains("image") && refused.contains("owned by helm"),
            "{refused}"
        );
        done(&world.cluster.apply(request(&name, &[git])).await);
        assert_eq!(spec(), before, "{verb}");
    }
    world.cluster.stop().await;
}

async fn revision_of(world: &World, name: &str) -> Option<u32> {
    let renamed = deployment("successor", ("default", "renamed-web"), "web:1");
    let request = InspectRequest {
        predecessor: Some(PredecessorQuery {
            name: name.to_owned(),
            namespace: "default".to_owned(),
            witnesses: vec![entry(&renamed)],
            others: Vec::new(),
        }),
        ..InspectRequest::default()
    };
    let inspection = world.cluster.inspect(&request).await.unwrap();
    inspection.predecessor?.helm_revision
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_is_found_by_its_name_from_its_install_until_its_workloads_are_deleted() {
    let plane = shared();
    let world = World::ready(plane.regraft_kubeconfig(), &[]).await;
    let web = deployment("former", ("default", "former-web"), "web:1");
    let mut install = request("former", std::slice::from_ref(&web));
    let mut release = Release {
        name: "default/ledger".to_owned(),
        number: 1,
        hooks: Some(Occasion::Install),
        ..Release::default()
    };
    install.inventory.notes.release = Some(Box::new(release.clone()));
    done(&world.cluster.apply(install.clone()).await);
    assert_eq!(
        revision_of(&world, "ledger").await,
        None,
        "its install hooks are still due"
    );

    (release.is_finished, release.context.release.revision) = (true, 3);
    install.inventory_before = install.inventory.clone();
    install.inventory.notes.release = Some(Box::new(release));
    done(&world.cluster.apply(install.clone()).await);
    assert_eq!(revision_of(&world, "ledger").await, Some(3));

    let retire = ApplyRequest {
        orphan: vec![entry(&web)],
        inventory: Inventory {
            entries: [].into(),
            ..install.inventory.clone()
        },
        inventory_before: install.inventory,
        ..request("former", &[])
    };
    done(&world.cluster.apply(retire).await);
    assert_eq!(revision_of(&world, "ledger").await, Some(3));
    assert_eq!(revision_of(&world, "another").await, None);

    plane
        .kubectl(["-n", "default", "delete", "deployment", "former-web"])
        .unwrap();
    assert_eq!(revision_of(&world, "ledger").await, None);
    world.cluster.stop().await;
}
