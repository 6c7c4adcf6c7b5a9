//! One member in each of three clusters, as in `docs/run/regions.md`: first by a move under load, then by a new installation.
//!
//! The pods of all clusters reach each other, and ask the first cluster's DNS. A record there stands in for each load balancer.

use anyhow::{Result, ensure};
use regraft_accept::load::{Load, Store};
use regraft_accept::report::Report;
use serde_json::{Value, json};

use super::install;
use crate::person::{self, Person};
use crate::shop::{SHOP, Shop};
use crate::site::{NAMESPACE, Pod, Site, until};
use crate::world::{
    CLUSTER_ID, FIRST_IDS, MEMBERS, REJOIN_STEP, Release, STORE_PORT, World, application,
    is_healthy, require,
};

/// By the ordinals of their members. The first is the chart's default, because a cluster keeps its name in a move.
const CLUSTERS: [&str; MEMBERS] = ["in-cluster", "us", "ap"];
/// The namespace of the DNS records.
const RECORDS: &str = "default";
const KUBECONFIGS: &str = "regraft-kubeconfigs";
/// A handover of the lead between regions, with room for three control planes on two cores.
const PAUSE_BAR_S: f64 = 5.0;

/// The three clusters, by the ordinals of their members.
type Sites<'a> = [&'a Site; MEMBERS];

pub(super) fn play(world: &mut World, report: &mut Report) -> Result<()> {
    let release = install::play(world, report)?;
    report.step("Start two more clusters");
    let start = |name: &str| -> Result<Site> {
        let mut site = Site::start(&world.network, &world.dir, name, &world.image)?;
        site.add_nodes(1)?;
        Ok(site)
    };
    let (us, mut ap) = (start(CLUSTERS[1])?, start(CLUSTERS[2])?);
    let played = move_and_lose(world, (&us, &mut ap), release, report);
    played.inspect_err(|_| eprintln!("In us:{}\nIn ap:{}", us.describe(), ap.describe()))
}

fn move_and_lose(
    world: &mut World,
    (us, ap): (&Site, &mut Site),
    mut release: Release,
    report: &mut Report,
) -> Result<()> {
    prepare_move(&world.site, &mut release, report)?;
    move_out([&world.site, us, ap], &mut release, report)?;
    let delivered = world.shop.deliver(&world.site, "moved");
    require(report, "a commit arrives after the move", delivered)?;

    for site in [us, &*ap] {
        site.helm("uninstall regraft --wait")?;
        site.kubectl(&format!(
            "delete namespace --ignore-not-found {NAMESPACE} regraft-system"
        ))?;
    }
    world.clear(report)?;
    let release = install_three(world, [&world.site, us, ap], release.values, report)?;
    add_cluster(&world.site, report)?;
    lose_cluster(world, ap, &release, report)
}

/// Turns `regions` on while all members are still in one cluster.
fn prepare_move(home: &Site, release: &mut Release, report: &mut Report) -> Result<()> {
    let mut load = release.start_load(home, report, "regions are turned on")?;
    report.step("Turn on `regions` under load");
    let member = |ordinal| json!({"cluster": CLUSTERS[0], "host": person::host(ordinal)});
    // Helm would wait for the address of a load balancer.
    release.values["regions"] = json!({
        "members": Vec::from_iter((0..MEMBERS).map(member)),
        "service": {"type": "ClusterIP"},
    });
    release.values["kubeconfigSecret"] = json!(KUBECONFIGS);
    release.values["networkPolicy"]["from"]["members"] = json!("anywhere");
    require(
        report,
        "the members restart with `regions`",
        release.upgrade(home),
    )?;
    report.load(&load.finish()?, |_| Some(PAUSE_BAR_S));
    Ok(())
}

fn move_out(sites: Sites<'_>, release: &mut Release, report: &mut Report) -> Result<()> {
    let home = sites[0];
    let first = home.member(0)?;
    for ordinal in 0..MEMBERS {
        publish(home, home, ordinal)?;
    }
    let mut load = start_load(&release.person, "the members move")?;
    for ordinal in (1..MEMBERS).rev() {
        let cluster = CLUSTERS[ordinal];
        report.step(&format!("Under load, move regraft-{ordinal} to {cluster}"));
        release.values["regions"]["members"][ordinal] = placed(ordinal);
        for existing in std::iter::once(0).chain(ordinal + 1..MEMBERS) {
            helm(sites, existing, "upgrade regraft", &release.values)?;
        }
        home.kubectl(&format!("delete pvc data-regraft-{ordinal}"))?;
        sites[ordinal].create_namespace()?;
        Shop::share_password(sites[ordinal])?;
        share_authority(sites[ordinal], &release.person)?;
        helm(sites, ordinal, "install regraft", &release.values)?;
        publish(home, sites[ordinal], ordinal)?;
        release.ids[ordinal] += REJOIN_STEP;
        let name = format!("the members {:?} vote", release.ids);
        require(report, &name, wait_whole(release))?;
    }
    let verdict = load.finish()?;
    report.load(&verdict, |_| Some(PAUSE_BAR_S));
    let failed: usize = verdict.phases.iter().map(|phase| phase.failed).sum();
    let none_failed = if failed == 0 {
        Ok(())
    } else {
        Err(format!("{failed} failed"))
    };
    report.check("no write fails during the move", none_failed);
    report.check(
        "the member that stays does not restart",
        is_same(home, &first),
    );
    Ok(())
}

fn install_three(
    world: &World,
    sites: Sites<'_>,
    mut values: Value,
    report: &mut Report,
) -> Result<Release> {
    report.step("Install three releases with one CA");
    let person = Person::with_new_authority(CLUSTER_ID, &world.dir.join("regions"))?;
    values["regions"]["members"] = (0..MEMBERS).map(placed).collect();
    for (ordinal, site) in sites.into_iter().enumerate() {
        site.create_namespace()?;
        Shop::share_password(site)?;
        share_authority(site, &person)?;
        helm(sites, ordinal, "install regraft", &values)?;
        publish(sites[0], site, ordinal)?;
    }
    let release = Release {
        values,
        person,
        ids: FIRST_IDS,
    };
    require(
        report,
        "the members of three releases vote",
        wait_whole(&release),
    )?;
    let synced = until("the shop is Healthy", || {
        let row = application(release.person.get(0, "applications")?, SHOP)?;
        ensure!(is_healthy(&row), "{row}");
        Ok(())
    });
    require(report, "three releases sync an application", synced)?;
    Ok(release)
}

fn add_cluster(home: &Site, report: &mut Report) -> Result<()> {
    report.step("Add a cluster to the Secret of kubeconfigs");
    let before = home.member(0)?;
    let files = home.api().get(&format!(
        "/api/v1/namespaces/{NAMESPACE}/configmaps/regraft"
    ))?;
    home.put_secret(
        KUBECONFIGS,
        &json!({"added": files["data"]["in-cluster.kubeconfig"]}),
    )?;
    let reloaded = until("the kubelet updates the Secret's files", || {
        ensure!(
            home.kubectl("logs regraft-0")?
                .contains("reloaded the clusters"),
            "it has not"
        );
        Ok(())
    });
    require(report, "a member reloads its clusters", reloaded)?;
    report.check("a new cluster restarts no pod", is_same(home, &before));
    Ok(())
}

fn lose_cluster(
    world: &World,
    ap: &mut Site,
    release: &Release,
    report: &mut Report,
) -> Result<()> {
    report.step("Under load, lose the leader's cluster");
    let last = MEMBERS - 1;
    let id = release.ids[last];
    ap.kubectl(&format!("exec regraft-{last} -- regraft members lead {id}"))?;
    let mut load = start_load(&release.person, "the leader's cluster is lost")?;
    let node = ap.member(last)?.node;
    ap.cluster.kill_node(&node)?;
    let delivered = world.shop.deliver(&world.site, "a cluster is gone");
    require(report, "the other two members deliver a commit", delivered)?;
    report.load(&load.finish()?, |_| None);
    Ok(())
}

/// Runs Helm in the cluster of this ordinal. Only `inCluster.name` differs between the releases.
fn helm(sites: Sites<'_>, ordinal: usize, command: &str, values: &Value) -> Result<()> {
    let arguments = format!("{command} --set inCluster.name={}", CLUSTERS[ordinal]);
    sites[ordinal].helm_chart(&arguments, values)
}

/// The entry of `regions.members` for a member in its own cluster.
fn placed(ordinal: usize) -> Value {
    json!({"cluster": CLUSTERS[ordinal], "host": record(ordinal)})
}

fn record(ordinal: usize) -> String {
    format!("member-{ordinal}.{RECORDS}.svc.cluster.local")
}

fn share_authority(site: &Site, person: &Person) -> Result<()> {
    let data = json!({"ca.pem": person.read("ca.pem")?, "ca-key.pem": person.read("ca-key.pem")?});
    site.put_secret("regraft-ca", &data)
}

/// Points a member's DNS record at its pod in `site`.
fn publish(home: &Site, site: &Site, ordinal: usize) -> Result<()> {
    let address = until("the pod has an address", || {
        let address = site.member(ordinal)?.address;
        ensure!(!address.is_empty(), "it has none");
        Ok(address)
    })?;
    let name = format!("member-{ordinal}");
    let ports = json!([{"name": "store", "port": STORE_PORT, "protocol": "TCP"}]);
    let service =
        json!({"metadata": {"name": name}, "spec": {"clusterIP": "None", "ports": ports}});
    let slice = json!({
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": true}}],
        "ports": ports,
    });
    let slices = format!("/apis/discovery.k8s.io/v1/namespaces/{RECORDS}/endpointslices");
    let own = format!("{slices}/{name}");
    if home.api().get(&own).is_ok() {
        home.api().merge(&own, &slice)?;
    } else {
        home.api()
            .create(&format!("/api/v1/namespaces/{RECORDS}/services"), &service)?;
        home.api().create(&slices, &slice)?;
    }
    Ok(())
}

fn wait_records() -> Result<()> {
    until("every record leads to a store", || {
        for ordinal in 0..MEMBERS {
            std::net::TcpStream::connect((record(ordinal), STORE_PORT))?;
        }
        Ok(())
    })
}

fn start_load(person: &Person, phase: &str) -> Result<Load> {
    wait_records()?;
    let addresses = (0..MEMBERS).map(|ordinal| format!("{}:{STORE_PORT}", record(ordinal)));
    let store = Store {
        cluster: CLUSTER_ID.to_owned(),
        addresses: FIRST_IDS.into_iter().zip(addresses).collect(),
        tls: person.tls.clone(),
    };
    Load::start(&store, phase)
}

/// Waits until exactly the expected members vote, and each has measured its round trips to both others.
fn wait_whole(release: &Release) -> Result<()> {
    let mut expected = release.ids;
    expected.sort_unstable();
    until(&format!("the members {expected:?} vote"), || {
        let members = release.person.get(0, "members")?;
        let is_whole = |member: &Value| {
            (member["role"] == "leader" || member["role"] == "follower")
                && member["contact"] == "Reachable"
                && member["roundTrips"]
                    .as_array()
                    .is_some_and(|all| all.len() == MEMBERS - 1)
        };
        let ids = members.iter().filter_map(|member| member["id"].as_u64());
        ensure!(
            members.iter().all(is_whole) && ids.eq(expected),
            "{}",
            json!(members)
        );
        Ok(())
    })
}

fn is_same(site: &Site, before: &Pod) -> Result<()> {
    let now = site.member(0)?;
    ensure!(
        now.container == before.container,
        "it was {before:?}, and is {now:?}"
    );
    Ok(())
}
