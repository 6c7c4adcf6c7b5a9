//! How each plan of an incident turned out, from the incident alone.

use regraft_model::incident::{Grade, Hindsight, Incident, OutcomeKind};
use regraft_model::plan::{Delivery, Plan};
use regraft_model::{Remedy, words};

words! {
    /// How far a plan came.
    pub enum Reach {
        /// Its commit reached the tracked branch.
        Committed => "committed",
        /// It waited for a person or a lock, and was never committed.
        Uncommitted => "uncommitted",
        /// regraft only reported it, in the mode `observe`.
        Observed => "observed",
        /// There was no plan.
        Nothing => "none",
    }
}

/// A plan with its judgement.
#[derive(Clone, Debug)]
pub(crate) struct Graded<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) reach: Reach,
    pub(crate) hindsight: Hindsight,
}

/// The plans that are over, oldest first. A commit that gives back what another one brought is no action of its own.
pub(crate) fn graded(incident: &Incident) -> Vec<Graded<'_>> {
    let earlier = incident.attempts.iter().map(|it| Graded {
        plan: &it.plan,
        reach: Reach::Committed,
        hindsight: judged(Grade::Wrong, &it.result),
    });
    let all = earlier.chain(newest(incident));
    all.filter(|it| it.plan.action.remedy().is_some()).collect()
}

/// Whether an incident ended as Verified, and regraft saw its trouble end. Before format 4 it checked that only for some signals;
/// since then a note records the check.
pub(crate) fn is_verified(incident: &Incident) -> bool {
    let signal = incident.class.signal().filter(|class| !class.is_routine());
    let remedy = incident.plan.as_ref().and_then(|plan| plan.action.remedy());
    let was_always_checked = signal.zip(remedy).is_none_or(|(class, remedy)| {
        (class.has_to_end() || remedy == Remedy::EvictLowPriority) && !remedy.only_contains()
    });
    let noted = incident.hindsight.as_ref().map(|noted| noted.grade);
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    outcome == Some(OutcomeKind::Verified) && (was_always_checked || noted == Some(Grade::Right))
}

fn newest(incident: &Incident) -> Option<Graded<'_>> {
    let (plan, outcome) = (incident.plan.as_ref()?, incident.outcome.as_ref()?);
    let reach = match (&incident.committed, plan.delivery) {
        (Some(_), _) => Reach::Committed,
        (None, Delivery::Observe) => Reach::Observed,
        (None, Delivery::Propose | Delivery::Push) => Reach::Uncommitted,
    };
    // A veto after the end leaves the outcome as it is, and adds a step.
    let is_vetoed = outcome.kind == OutcomeKind::Vetoed || incident.is_vetoed();
    let hindsight = match (reach, outcome.kind) {
        _ if is_vetoed => judged(Grade::Wrong, "a person vetoed it"),
        (Reach::Committed, _) if is_verified(incident) => {
            judged(Grade::Right, "regraft verified it")
        }
        (Reach::Committed, OutcomeKind::Verified | OutcomeKind::Unverified) => {
            let unchecked = "regraft did not check whether the trouble ended";
            let noted = incident.hindsight.clone();
            noted.unwrap_or_else(|| judged(Grade::Unknown, unchecked))
        }
        (Reach::Committed, OutcomeKind::Escalated) => {
            let noted = incident.hindsight.clone();
            let unjudged = noted.filter(|noted| noted.grade == Grade::Unknown);
            unjudged.unwrap_or_else(|| judged(Grade::Wrong, "the incident still needed a person"))
        }
        (Reach::Committed, _) => judged(
            Grade::Unknown,
            "another commit came before its verification",
        ),
        (_, OutcomeKind::Recovered | OutcomeKind::Superseded) => {
            let unknown = || judged(Grade::Unknown, "the incident ended in another way");
            incident.hindsight.clone().unwrap_or_else(unknown)
        }
        _ => judged(Grade::Unknown, "nobody acted before the incident ended"),
    };
    Some(Graded {
        plan,
        reach,
        hindsight,
    })
}

fn judged(grade: Grade, message: &str) -> Hindsight {
    Hindsight {
        grade,
        message: message.to_owned(),
    }
}
