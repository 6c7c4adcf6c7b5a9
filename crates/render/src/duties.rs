//! `duties` of a Policy: optional work, and which application may have it.

use crate::yaml::problem;
use regraft_model::boundary::Duty;
use regraft_model::{Application, ClusterName, Fleet, Problem};
use std::collections::{BTreeMap, BTreeSet};

/// Removes the duty `nodes` from all applications that share it in a cluster: each would drain a node of its own.
pub(crate) fn check_duties(fleet: &mut Fleet) -> Vec<Problem> {
    let mut holders: BTreeMap<&ClusterName, &Application> = BTreeMap::new();
    let (mut problems, mut rivals) = (Vec::new(), BTreeSet::new());
    let all = fleet.applications.values();
    for application in all.filter(|app| app.policy.duties.contains(&Duty::Nodes)) {
        let mut shared = None;
        for cluster in &application.clusters {
            let first = *holders.entry(cluster).or_insert(application);
            if first.name != application.name {
                rivals.extend([first.name.clone(), application.name.clone()]);
                shared = shared.or(Some((&first.name, cluster)));
            }
        }
        problems.extend(shared.map(|(first, cluster)| {
            problem(
                application.location.clone(),
                "DuplicateDuty",
                format!(
                    "`{first}` and `{}` both have `duties: [nodes]` in `{cluster}`, but only one application may, so regraft repairs no nodes there",
                    application.name
                ),
                "put `duties: [nodes]` in a separate Policy, and use that Policy in only one Application for each cluster",
            )
        }));
    }
    let all = fleet.applications.values_mut();
    for application in all.filter(|app| rivals.contains(&app.name)) {
        application.policy.duties.remove(&Duty::Nodes);
    }
    problems
}
