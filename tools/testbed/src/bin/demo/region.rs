//! The leader's whole cluster dies. The other two members go on, and commit the pods that its users need elsewhere.

use std::time::Duration;

use anyhow::{Context as _, Result};
use regraft_testbed::{ControlPlane, wait};

use crate::story::Story;
use crate::surge::{APPLICATION, CLUSTER};
use crate::world::{CLUSTERS, World};

/// The member that runs in the cluster with the users.
const MEMBER: u64 = 1;
/// From the loss to the ready pods: a quarter of a minute on a quiet machine.
const BOUND: Duration = Duration::from_secs(120);

pub(crate) fn the_leaders_cluster_is_lost(world: &mut World, story: &Story) -> Result<()> {
    story.act(&format!("{CLUSTER} is lost, and the leader with it"));
    let failover = format!(
        "spec:\n  failover: {{clusters: [{}], after: 5s}}\n",
        CLUSTERS.join(", ")
    );
    world.person.pull()?;
    world
        .person
        .replace(".regraft/policies.yaml", "spec:\n", &failover)?;
    world
        .person
        .publish("Scale the other regions when one is lost")?;
    world.regraft.hand_lead_to(MEMBER)?;
    story.tell(&format!(
        "the Policy now has `failover`, and member {MEMBER} leads; regraft get members:"
    ));
    story.quote(&world.regraft.regraft(&["get", "members"])?);

    world.regraft.member(MEMBER)?.kill();
    lost_cluster(world)?.kill();
    story.tell(&format!(
        "SIGKILL to member {MEMBER} and to every server of {CLUSTER}"
    ));
    let repository = world.git.repository();
    let commit = wait::until("regraft commits more replicas", BOUND, || {
        let commits = repository.commits_with_trailer("Regraft-Action", "failover");
        commits
            .map_err(|error| error.to_string())?
            .pop()
            .ok_or("no commit yet".to_owned())
    })?;
    story.tell(&format!(
        "member {} leads, and one commit scales the other regions; git show:",
        world.regraft.leader()?
    ));
    story.quote(&repository.show(&commit)?);
    let path = format!("/apis/apps/v1/namespaces/{APPLICATION}/deployments/{APPLICATION}");
    for cluster in world
        .clusters
        .iter()
        .filter(|cluster| cluster.name() != CLUSTER)
    {
        let pods = wait::until("the new pods are ready", BOUND, || {
            let deployment = cluster
                .api()
                .get(&path)
                .map_err(|error| error.to_string())?;
            let ready = &deployment["status"]["readyReplicas"];
            let has_all = *ready == deployment["spec"]["replicas"];
            ready
                .as_u64()
                .filter(|ready| *ready > 3 && has_all)
                .ok_or(format!("{ready} are ready"))
        })?;
        story.tell(&format!(
            "{APPLICATION} has {pods} pods in {}, instead of 3",
            cluster.name()
        ));
    }

    lost_cluster(world)?.restart()?;
    world.regraft.member(MEMBER)?.restart()?;
    world
        .regraft
        .wait_for("the member is back", BOUND, |regraft| {
            regraft
                .regraft_at(MEMBER, &["get", "members"])
                .map_err(|error| error.to_string())
        })?;
    story.tell(&format!(
        "{CLUSTER} and its member are back; after scaleBackAfter, a commit removes the extra pods"
    ));
    Ok(())
}

fn lost_cluster(world: &mut World) -> Result<&mut ControlPlane> {
    let cluster = world.clusters.iter_mut().find(|it| it.name() == CLUSTER);
    cluster.with_context(|| format!("there is no cluster {CLUSTER}"))
}
