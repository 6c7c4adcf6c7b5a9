//! `regraft doctor`: tries what an incident will need, with the member's own credentials.
//!
//! Guarantees: it changes nothing in a cluster or on a tracked branch. It deletes its scratch branch again.

mod clusters;
mod coverage;
mod empty_lists;
mod metrics;
mod outside;

use super::caller::Caller;
use super::permit::Subject;
use super::refusal::Refusal;
use super::{act, peers, read};
use crate::serve::documents::{Asked, members};
use crate::serve::member::Member;
use crate::serve::reconfigure;
use regraft_api::{Check, CheckResult, placement_checks};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use std::sync::Arc;
use std::time::Duration;

/// Time for another member to ask its clusters.
const PEER_BOUND: Duration = Duration::from_secs(20);

pub(super) async fn doctor(
    member: &Arc<Member>,
    caller: Caller,
    request: wire::DoctorRequest,
) -> Result<wire::Document, Refusal> {
    if matches!(caller, Caller::Member(_)) {
        let view = crate::serve::state::view(&member.replica)?;
        let mut checks = clusters::rights(member, &view).await;
        checks.extend(reconfigure::checks(member));
        return read::document(member, &checks);
    }
    caller.operator(member, Subject::Fleet)?;
    let view = match act::fresh(member).await {
        Ok(view) => view,
        Err(refusal) => return without_majority(member, refusal),
    };
    let others = member
        .peers()
        .into_iter()
        .map(|peer| peer.id)
        .filter(|id| *id != member.config.member);
    let answers = others.map(|id| async move {
        let asked = wire::DoctorRequest {
            read_only: true,
            reach: wire::Reach::Callee.into(),
        };
        let theirs = peers::forward(member, Some(id), PEER_BOUND, |mut client| async move {
            client.doctor(asked).await
        });
        (id, theirs.await)
    });
    let has_target = |name: &_| view.assignments.keys().any(|key| key.cluster == *name);
    let (mut checks, mut rights, outside, registries, logs, answers) = tokio::join!(
        clusters::connections(member, &view),
        clusters::rights(member, &view),
        outside::all(member, &view, !request.read_only),
        coverage::registries(member),
        member.clusters.log_stores.checks(has_target),
        futures::future::join_all(answers)
    );
    for (id, answer) in answers {
        match answer {
            Ok::<Vec<Check>, _>(theirs) => {
                let new =
                    Vec::from_iter(theirs.into_iter().filter(|check| !rights.contains(check)));
                rights.extend(new);
            }
            Err(refusal) => {
                let problem = regraft_web::Refusal::from(refusal).problem;
                checks.push(Check::problem(
                    CheckResult::Failed,
                    ("member", id),
                    problem.message,
                    "see `regraft get members`",
                ));
            }
        }
    }
    checks.extend(placement_checks(&members(&view, member, Asked::WithProof)));
    checks.extend(reconfigure::checks(member));
    checks.extend(empty_lists::checks(member).await);
    checks.extend(super::sight::checks(&view, regraft_process::clock::now()));
    checks.extend(view.sicknesses().map(|sickness| {
        Check::problem(
            CheckResult::Failed,
            ("member", sickness.member),
            format!("it cannot {}: {}", sickness.ability, sickness.cause),
            sickness.ability.next_action(),
        )
    }));
    checks.extend(view.suspensions.values().map(|suspension| {
        let message = format!(
            "{} has suspended it, so regraft repairs nothing there",
            suspension.actor
        );
        Check::problem(
            CheckResult::Warning,
            ("suspension", &suspension.subject),
            message,
            "run `regraft resume`",
        )
    }));
    checks.extend(
        rights
            .into_iter()
            .chain(outside)
            .chain(registries)
            .chain(logs)
            .chain(coverage::applications(&view)),
    );
    read::document(member, &checks)
}

/// The findings about the network, if they may explain why the members have no leader.
fn without_majority(member: &Member, refusal: Refusal) -> Result<wire::Document, Refusal> {
    let mut checks = placement_checks(&members(&View::default(), member, Asked::AsItIs));
    checks.retain(|check| check.area == "network" && check.result != CheckResult::Ok);
    if checks.is_empty() {
        return Err(refusal);
    }
    checks.push(Check::problem(
        CheckResult::Failed,
        ("member", member.config.member),
        regraft_web::Refusal::from(refusal).problem.message,
        "the other checks need a leader, so follow the advice above first",
    ));
    read::document(member, &checks)
}
