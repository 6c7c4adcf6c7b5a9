//! Waits until everything is verified, brings the outage and the release, and ends the world once nothing more can be learned.

use super::{Outage, Scope};
use crate::check::CLOCKS_APART_MS;
use crate::content::Flavour;
use crate::people::Deed;
use crate::sick::RELEASED;
use crate::sick::story::{FOLLOW_MS, FOLLOWS_A_DISK_PROBE};
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_model::Incident;
use regraft_model::finding::TargetStatus;

/// Promised beside the invariants.
const RETURN: &str = "return: a good release is verified once the source is back";
/// Sources record metrics, and Flux polls Git, once in so many intervals of the story.
const FOLLOWS_A_MINUTE: i64 = 60;
/// The first revision is verified by then.
const SETTLED_WITHIN_MS: i64 = 900_000;
/// The world goes on for this long after its last change: the ten minutes of a failure, and the time to deploy it.
const AFTERMATH_MS: i64 = 690_000;

impl Outage {
    /// The time of the story's last change.
    fn last_change_at(&self) -> Option<i64> {
        Some(self.begins_at? + self.release_after_ms.max(self.lasts_ms.unwrap_or(0)))
    }

    fn timing(&self) -> &'static str {
        match self.release_after_ms {
            ..0 => "releases before an outage",
            after if self.lasts_ms.is_some_and(|lasts| after >= lasts) => {
                "releases after an outage"
            }
            _ => "releases during an outage",
        }
    }
}

impl World {
    pub(in crate::sick) fn follow_outage(&mut self) {
        let turn = self.now / FOLLOW_MS;
        if turn % FOLLOWS_A_MINUTE == 0 {
            self.scrape();
            self.reconcile_flux();
        }
        if turn % FOLLOWS_A_DISK_PROBE == 0 {
            self.probe_failed_disks();
        }
        self.play_outage();
        self.check_failures();
        self.check_withdrawals();
        self.check_suspicion();
        match self.sick.outage.as_ref().and_then(Outage::last_change_at) {
            None if self.now > EPOCH_MS + SETTLED_WITHIN_MS => {
                self.fail(None, "the first revision is never verified".to_owned());
            }
            Some(at) if self.now > at + AFTERMATH_MS => self.end_outage(),
            Some(at) if self.now > at && self.is_dealt_with() => self.end_outage(),
            _ => self.after(FOLLOW_MS, Occurrence::FollowSickness),
        }
    }

    fn play_outage(&mut self) {
        let (now, is_ready) = (self.now, self.is_all_verified());
        let Some(outage) = &mut self.sick.outage else {
            return;
        };
        if outage.begins_at.is_none() && is_ready {
            outage.begins_at = Some(now + (-outage.release_after_ms).max(0));
        }
        let Some(begins_at) = outage.begins_at else {
            return;
        };
        let (case, service, flavour) = (outage.case, RELEASED, outage.flavour);
        let begins = outage.victims.is_empty() && now >= begins_at;
        let ends = outage.is_on() && outage.lasts_ms.is_some_and(|ms| now >= begins_at + ms);
        if outage.released_at.is_none() && now >= begins_at + outage.release_after_ms {
            outage.released_at = Some(now);
            self.carry_out(Deed::ReleaseService { service, flavour });
        }
        if begins {
            self.break_source(case);
        } else if ends {
            self.restore_source(case);
        }
    }

    /// Whether the release or its revert is verified everywhere. A verdict during an outage of everybody may yet be withdrawn.
    fn is_dealt_with(&self) -> bool {
        let (Some(outage), view) = (&self.sick.outage, &self.raft.view) else {
            return false;
        };
        let is_new = |status: &TargetStatus| {
            let at = status.verified.as_ref().map(|verified| verified.at.0);
            self.team_of(&status.key) == RELEASED
                && at > outage.released_at.map(|at| at - CLOCKS_APART_MS)
        };
        !(outage.is_on() && outage.case.scope == Scope::All)
            && self.is_all_verified()
            && view.statuses.values().any(is_new)
            && !view.incidents.values().any(Incident::is_open)
            && !self.has_failure()
    }

    fn end_outage(&mut self) {
        let is_dealt_with = self.is_dealt_with();
        let Some(outage) = &self.sick.outage else {
            return;
        };
        let tally = &mut self.checks.tally;
        *tally.outages.entry(outage.case.to_string()).or_default() += 1;
        for (situation, is_reached) in [
            (outage.timing(), true),
            ("good releases", outage.flavour == Flavour::Good),
            ("crashing releases", outage.flavour == Flavour::Crash),
            (
                "releases that fail requests",
                outage.flavour == Flavour::Faulty,
            ),
            ("sources that return", outage.returned_at.is_some()),
            ("sources that stay away", outage.returned_at.is_none()),
        ] {
            *tally.sick.entry(situation).or_default() += u64::from(is_reached);
        }
        if outage.flavour == Flavour::Good && outage.returned_at.is_some() && !is_dealt_with {
            let message = format!("it has no verdict long after the outage {}", outage.case);
            self.fail_promise(None, RETURN, message);
        }
        self.check_log();
        self.is_over = true;
    }
}
