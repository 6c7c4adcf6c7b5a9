//! One member in each of three clusters, and the changes that must restart no pod.

use crate::helm::{REGIONS, Release, items, template};
use serde_json::{Value, json};

const CLUSTERS: [&str; 3] = ["eu-west", "us-east", "ap-south"];

/// The release in `cluster`, with the example's values and these on top.
fn try_render(cluster: &str, values: &Value) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), values.to_string()).unwrap();
    let place = format!("--set=inCluster.name={cluster}");
    let more = file.path().to_str().unwrap();
    template(&["--kube-version=v1.27.0", "-f", REGIONS, "-f", more, &place])
}

fn render(cluster: &str, values: &Value) -> Release {
    Release::parse(&try_render(cluster, values).unwrap())
}

/// Values that place the members in these clusters. A member's host changes with its cluster.
fn placed(clusters: [&str; 3]) -> Value {
    let member = |(slot, cluster)| json!({"cluster": cluster, "host": format!("{slot}.{cluster}.example.com")});
    json!({"regions": {"members": Vec::from_iter((1..).zip(clusters).map(member))}})
}

fn files(release: &Release) -> Vec<Value> {
    let parse = |file: &str| serde_saphyr::from_str(file).unwrap();
    release.member_files().into_iter().map(parse).collect()
}

#[test]
fn each_release_of_the_example_runs_its_own_member_with_its_own_service_account() {
    for (ordinal, cluster) in CLUSTERS.into_iter().enumerate() {
        let both_ways = json!({
            "clusters": CLUSTERS.map(|name| json!({"name": name, "agent": true})),
            "networkPolicy": {"from": {"agents": "anywhere"}},
        });
        let release = render(cluster, &both_ways);
        let [file] = &files(&release)[..] else {
            panic!("{cluster} must have one member");
        };
        let pod = format!("regraft-{ordinal}");
        let member = json!({"id": ordinal + 1, "name": pod, "rejoin": true, "runsIn": cluster});
        assert_eq!(
            (&file["member"], &file["network"]),
            (&member, &json!("regions"))
        );
        let own = json!({"name": cluster, "kubeconfig": "in-cluster.kubeconfig"});
        assert_eq!(
            (&file["clusters"][0], items(&file["clusters"]).len()),
            (&own, 3)
        );
        assert_eq!(file["kubeconfigDir"], "/secrets/regraft-kubeconfigs");

        let host = format!("regraft-{}.example.com", &cluster[..2]);
        assert_eq!(file["peers"][ordinal]["raft"], format!("{host}:7101"));
        assert_eq!(file["peers"][0]["admin"], "regraft-eu.example.com:7201");
        assert!(items(&file["certificates"]["hosts"]).contains(&json!(host)));
        assert_eq!(
            release.all("Secret").count(),
            0,
            "no release may make its own CA"
        );

        let service = &release.named("Service", &format!("{pod}-member"))["spec"];
        assert_eq!(
            service["selector"]["statefulset.kubernetes.io/pod-name"],
            pod
        );
        assert_eq!(service["publishNotReadyAddresses"], true);
        let ports = json!([{"port": 7101, "protocol": "TCP"}, {"port": 7201, "protocol": "TCP"}]);
        let ingress = &release.named("NetworkPolicy", "regraft")["spec"]["ingress"];
        assert!(
            items(ingress).contains(&json!({"ports": ports})),
            "{ingress}"
        );
    }
}

#[test]
fn all_members_agree_on_the_namespace_and_the_mirror_of_each_cluster() {
    let values = json!({"mirror": {"enabled": true}, "clusters": [{"name": "eu-west", "namespace": "shop"}]});
    for cluster in CLUSTERS {
        let file = files(&render(cluster, &values)).remove(0);
        let setting = |it: &Value| json!([it["name"], it["namespace"], it["mirror"]]).to_string();
        let settings =
            std::collections::BTreeSet::from_iter(items(&file["clusters"]).iter().map(setting));
        assert_eq!(
            Vec::from_iter(settings),
            [
                r#"["ap-south",null,true]"#,
                r#"["eu-west","shop",true]"#,
                r#"["us-east",null,true]"#
            ],
            "in {cluster}"
        );
    }
}

#[test]
fn a_member_that_moves_restarts_no_other_pod() {
    let [home, us, ap] = CLUSTERS;
    let issuer = json!({"issuerRef": {"name": "shared", "kind": "Issuer"}});
    for certificates in [
        json!({"mode": "self"}),
        json!({"mode": "cert-manager", "certManager": issuer}),
        json!({"mode": "existing", "existing": {"secretNames": ["a", "b", "c"]}}),
    ] {
        let at = |cluster: &str, places| {
            let mut values = placed(places);
            values["certificates"] = certificates.clone();
            render(cluster, &values)
        };
        let steps = [[home, home, home], [home, home, ap], [home, us, ap]];
        let releases = steps.map(|places| at(home, places));
        assert_eq!(
            releases.each_ref().map(|release| files(release).len()),
            [3, 2, 1]
        );
        for release in &releases {
            assert_eq!(release.pod(), releases[0].pod());
            // Kubernetes refuses to change these.
            let claims = |release: &Release| {
                release.named("StatefulSet", "regraft")["spec"]["volumeClaimTemplates"].clone()
            };
            assert_eq!(claims(release), claims(&Release::render(&[])));
        }
        assert_eq!(at(ap, steps[1]).pod(), at(ap, steps[2]).pod());
    }
}

#[test]
fn with_a_secret_of_kubeconfigs_a_change_of_the_clusters_restarts_no_pod() {
    let render = |more: &[&str]| {
        let base =
            ["--set=kubeconfigSecret=all,agents.enabled=true,networkPolicy.from.agents=anywhere"];
        Release::render(&[&base, more].concat())
    };
    let before = render(&[]);
    let after = render(&[
        "--set=clusters[0].name=edge,clusters[0].agent=true",
        "--set=clusters[1].name=east,clusters[1].mirror=true",
    ]);
    assert_eq!(items(&files(&after)[0]["clusters"]).len(), 3);
    assert_eq!(before.pod(), after.pod());
    assert_ne!(before.pod(), render(&["--set=log.level=debug"]).pod());
    let volumes = items(&before.pod()["spec"]["volumes"]);
    assert!(
        volumes
            .iter()
            .any(|volume| volume["secret"]["optional"] == true)
    );
}

#[test]
fn places_that_cannot_work_are_refused() {
    let [home, us, ap] = CLUSTERS;
    let member = json!({"cluster": home, "host": "a"});
    for (values, expected) in [
        (placed([us, us, ap]), "places no member in eu-west"),
        (placed([home, us, home]), "next to each other"),
        (json!({"regions": {"members": [member]}}), "must list three"),
        (
            json!({"regions": {"members": [member, member, member]}}),
            "the same host",
        ),
        (json!({"replicas": 1}), "replicas must be 3"),
        (
            json!({"certificates": {"mode": "cert-manager"}}),
            "its own CA",
        ),
        (
            json!({"networkPolicy": {"from": {"members": []}}}),
            "Set networkPolicy.from.members",
        ),
    ] {
        let message = try_render(home, &values).unwrap_err();
        assert!(message.contains(expected), "{values}: {message}");
    }
    let too_old = template(&["-f", REGIONS, "--set=inCluster.name=us-east"]).unwrap_err();
    assert!(too_old.contains("Kubernetes 1.27"), "{too_old}");
}
