//! Clusters, each described by a member that works in it: only that one knows its connection and its metrics.

use super::peers;
use crate::serve::documents;
use crate::serve::member::Member;
use regraft_api::ClusterDocument;
use regraft_config::Peer;
use regraft_model::id::{ClusterName, MemberId};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;

/// Every cluster. Others are asked about those in which only they work, where the request lets them be.
pub(super) async fn clusters(
    member: &Member,
    view: &View,
    request: &wire::ListRequest,
) -> Vec<ClusterDocument> {
    let mut rows = documents::clusters(view, member);
    let by_all = request.reach == i32::from(wire::Reach::All);
    if !by_all || request.consistency == i32::from(wire::Consistency::Stale) {
        return rows;
    }
    for peer in &member.peers() {
        let own = |row: &ClusterDocument| works(view, member.config.member, &row.name);
        let is_theirs = |row: &ClusterDocument| {
            row.member == member.config.member && !own(row) && works(view, peer.id, &row.name)
        };
        if !rows.iter().any(is_theirs) {
            continue;
        }
        let reported = ask(member, peer).await;
        for row in rows.iter_mut().filter(|row| is_theirs(row)) {
            let found = reported
                .as_ref()
                .map(|reported| reported.iter().find(|it| it.name == row.name));
            match found {
                // Another member counts the applications of all teams, and asks for no proof of its state.
                Ok(Some(found)) => {
                    *row = ClusterDocument {
                        applications: row.applications,
                        states: std::mem::take(&mut row.states),
                        ..found.clone()
                    };
                }
                Ok(None) => {}
                Err(why) => {
                    row.message = format!(
                        "cannot reach member {}, which manages this cluster: {why}",
                        peer.id
                    );
                }
            }
        }
    }
    rows
}

fn works(view: &View, member: MemberId, cluster: &ClusterName) -> bool {
    let mut assignments = view.assignments.iter();
    assignments.any(|(target, held)| target.cluster == *cluster && held.member == member)
}

async fn ask(member: &Member, peer: &Peer) -> Result<Vec<ClusterDocument>, String> {
    let mut client = peers::connect(member, peer).await?;
    let request = wire::ListRequest {
        kind: wire::Kind::Clusters.into(),
        name: String::new(),
        consistency: wire::Consistency::Stale.into(),
        reach: wire::Reach::Callee.into(),
    };
    peers::decode(client.list(request).await)
}
