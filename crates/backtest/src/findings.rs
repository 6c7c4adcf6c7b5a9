//! Collects the decisions about releases, from their pods and from their requests.

use crate::timeline::{Release, Timeline};
use regraft_api::backtest::{PastAction, PastDecision};
use regraft_model::{ApplicationName, FailureClass, ObjectKey, Policy, Revision, Timestamp};
use regraft_remedy::{
    Assessment, Culprit, Disposition, Outage, PrimeSuspect, Suspect, disposition,
};
use std::collections::BTreeMap;
use std::ops::Range;

/// The decisions so far.
#[derive(Default)]
pub(crate) struct Findings {
    pub(crate) releases: BTreeMap<(ApplicationName, Revision), Finding>,
    /// When the last outage of each workload was decided, and its suspect.
    decided: BTreeMap<ObjectKey, (Timestamp, (ApplicationName, Revision))>,
}

pub(crate) struct Finding {
    pub(crate) decision: PastDecision,
    /// The failure ended within this time.
    pub(crate) end: Option<Range<Timestamp>>,
    /// How the new pods fail; none if only requests do.
    pub(crate) pods_fail_with: Option<FailureClass>,
}

impl Findings {
    /// Whether an outage has had no other suspect. Once people revert the cause, an innocent change takes its place.
    pub(crate) fn accuses_first(
        &mut self,
        outage: &Outage,
        suspect: &PrimeSuspect,
        now: Timestamp,
    ) -> bool {
        let suspect = &(suspect.application.clone(), suspect.revision.clone());
        let is_first = outage.failing().all(|failing| {
            self.decided
                .get(&failing.workload)
                .is_none_or(|(at, known)| known == suspect || *at < failing.impact.since)
        });
        self.decided.extend(
            outage
                .failing()
                .filter(|_| is_first)
                .map(|failing| (failing.workload.clone(), (now, suspect.clone()))),
        );
        is_first
    }

    /// Of two decisions about a release, the stronger one counts, and then the earlier one.
    pub(crate) fn add(&mut self, timeline: &Timeline, release: &Release, mut finding: Finding) {
        let intended_until = release
            .intended_for
            .map(|span| release.arrival.at.plus(span));
        if finding
            .end
            .as_ref()
            .is_some_and(|end| Some(end.start) <= intended_until)
        {
            return;
        }
        let migration = release.migrations.iter().find(|migration| {
            let class = finding.pods_fail_with;
            timeline.application.policy.downgrades.need_review()
                && class.is_none_or(|class| migration.may_have_run_despite(class))
        });
        let danger = release
            .danger
            .clone()
            .or(migration.map(ToString::to_string));
        if let (PastAction::Revert, Some(danger)) = (finding.decision.action, danger) {
            finding.decision.action = PastAction::Propose;
            finding.decision.reason.push_str(&format!("; {danger}"));
        }
        let key = (
            timeline.application.name.clone(),
            release.commit.revision.clone(),
        );
        let rank = |finding: &Finding| (finding.decision.action, finding.decision.at);
        if self
            .releases
            .get(&key)
            .is_none_or(|known| rank(&finding) < rank(known))
        {
            self.releases.insert(key, finding);
        }
    }
}

/// What a member would have done about a suspect.
pub(crate) fn decide(suspect: Suspect, policy: &Policy) -> Disposition {
    disposition(&Assessment::new(Culprit::Commit(suspect)), &policy.playbook)
}
