//! Takes the steps of a script on a site, and undoes them.

use anyhow::Result;
use regraft_plays::{CALM_MS, Push};
use regraft_testbed::unix_time_ms;

use crate::script::{DISTANCE_MS, Script, Step};
use crate::site::Site;
use crate::wait_until;

/// Visits that fail this long after a rollout do not fail because of its restarts.
const RESTART_ECHO_MS: i64 = 5000;
const LOOK_INTERVAL_MS: i64 = 2000;

/// The steps that a play has taken.
#[derive(Default)]
pub(crate) struct Taken {
    pub(crate) steps: Vec<(i64, String)>,
    pub(crate) pushes: Vec<Push>,
    pub(crate) has_attempted_fix: bool,
    /// The commits that the end of the play reverts, oldest first.
    temporary: Vec<String>,
}

impl Taken {
    /// Pushes the commit that comes before the calm, if there is one, and waits for a new calm.
    pub(crate) fn prepare(&mut self, site: &Site<'_>, script: &Script<'_>) -> Result<()> {
        let Some(commit) = &script.prepare else {
            return Ok(());
        };
        self.temporary.push(site.publish(commit)?.commit);
        site.wait_calm(CALM_MS)
    }

    /// Takes each step at its time, and returns that of the main step.
    pub(crate) fn perform(&mut self, site: &Site<'_>, script: &Script<'_>) -> Result<i64> {
        let other = script.other.as_ref();
        let distance_ms = other.map_or(0, |(distance_ms, _)| *distance_ms);
        let main_ms = unix_time_ms() - distance_ms.min(0);
        let mut steps = vec![(main_ms, &script.main)];
        steps.extend(other.map(|(_, step)| (main_ms + distance_ms, step)));
        steps.sort_by_key(|(at_ms, _)| *at_ms);
        for (at_ms, step) in steps {
            wait_until(at_ms);
            self.take(site, step)?;
        }
        Ok(main_ms)
    }

    pub(crate) fn take(&mut self, site: &Site<'_>, step: &Step<'_>) -> Result<()> {
        let mut at_ms = unix_time_ms();
        let summary = match step {
            Step::Change(commit) | Step::Release(commit) | Step::Routine(commit) => {
                let push = Push {
                    is_generated: matches!(step, Step::Change(_)),
                    ..site.publish(commit)?
                };
                if !matches!(step, Step::Routine(_)) {
                    self.temporary.push(push.commit.clone());
                }
                self.pushes.push(push);
                commit.summary.clone()
            }
            Step::AttemptedFix(fix) => {
                let cause_ms = self.steps.first().map_or(at_ms, |(cause_ms, _)| *cause_ms);
                if !notices_harm(site, cause_ms + DISTANCE_MS.end) {
                    return Ok(());
                }
                self.has_attempted_fix = true;
                return self.take(site, fix);
            }
            Step::Accident(accident) => {
                site.begin(accident)?;
                // It may have waited for a ready pod.
                at_ms = unix_time_ms();
                accident.name.clone()
            }
            Step::Crawler => {
                site.visitors.start_crawler();
                "a crawler comes".to_owned()
            }
            Step::Restart => {
                let database = &site.catalogue.stack.applications[0];
                site.delete_pods(|pod| pod["metadata"]["labels"]["app"] == **database);
                format!("{database} restarts")
            }
        };
        self.steps.push((at_ms, summary));
        Ok(())
    }

    /// Ends the fault, and waits for a new calm.
    pub(crate) fn undo(&self, site: &Site<'_>, script: &Script<'_>) -> Result<()> {
        site.visitors.stop_crawler();
        if let Step::Accident(accident) = script.main {
            site.end(accident)?;
        }
        if let Some(undo) = script.undo
            && self.pushes.iter().any(|push| push.is_generated)
        {
            site.exec(&undo.pod, &undo.run)?;
        }
        for commit in self.temporary.iter().rev() {
            site.person.revert(commit)?;
        }
        if !self.temporary.is_empty() {
            site.push()?;
        }
        site.wait_calm(CALM_MS)
    }

    pub(crate) fn summary(&self) -> String {
        let steps = self.steps.iter().map(|(_, step)| step.as_str());
        steps.collect::<Vec<_>>().join("; ")
    }
}

/// Waits until visitors fail although the rollout is over. At `until_ms`, any failure counts, because the rollout may be stuck.
fn notices_harm(site: &Site<'_>, until_ms: i64) -> bool {
    let mut from_ms = unix_time_ms() + RESTART_ECHO_MS;
    while unix_time_ms() < until_ms {
        if site.settled().is_err() {
            from_ms = unix_time_ms() + RESTART_ECHO_MS;
        } else if site.visitors.first_failure(from_ms).is_some() {
            return true;
        }
        wait_until(unix_time_ms() + LOOK_INTERVAL_MS);
    }
    site.visitors.failed_share(2 * RESTART_ECHO_MS) > 0.0
}
