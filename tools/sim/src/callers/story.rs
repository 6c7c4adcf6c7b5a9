//! Waits until everything is verified, makes the commit, plays its plot, and notes when what happened.

use super::{CALLEE, CALLER, Callers, MARK_MINUTES, OUTSIDER, Plot, Script, mark};
use crate::content::{Content, Flavour};
use crate::faults::Fault;
use crate::kube::Cluster;
use crate::people::Deed;
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_engine::{Effect, Level};
use regraft_model::{Incident, IncidentId, MemberId, StepReason};
use std::collections::BTreeMap;

/// Interval of the checkers.
const FOLLOW_MS: i64 = 1_000;
/// People look for a proposal once in so many of these intervals.
const FOLLOWS_A_REVIEW: i64 = 20;
/// The first revision is verified by then.
const SETTLED_WITHIN_MS: i64 = 900_000;
/// By this time after the commit, regraft has undone a useless revert and given up, and a mark has expired.
pub(super) const LASTS_MS: i64 = 1_200_000;

/// The ground truth of a world. Times are the world's.
#[derive(Debug, Default)]
pub(super) struct Story {
    pub(super) committed_at: Option<i64>,
    /// When the callee's old pod was gone.
    pub(super) in_effect_at: Option<i64>,
    /// When only the callee's first version served again.
    pub(super) restored_at: Option<i64>,
    /// Whether people were asked to approve a repair of the callee before that.
    pub(super) was_proposed: bool,
    has_second_release: bool,
    /// When the caller's own bad release began to serve.
    pub(super) second_fault_at: Option<i64>,
    /// The services whose requests fail now, and since when.
    pub(super) failing_since: BTreeMap<&'static str, i64>,
    /// The processes that read the metrics when requests began to fail, each as its member and its life.
    first_readers: Option<Vec<(MemberId, u64)>>,
    /// Whether another process has read them since.
    pub(super) is_taken_over: bool,
    /// By incident, and by the pages that it had recorded before. A member repeats a page until the log has it.
    pages: BTreeMap<(IncidentId, usize), Page>,
}

#[derive(Debug)]
pub(super) struct Page {
    pub(super) at: i64,
    pub(super) application: String,
    pub(super) message: String,
}

impl Callers {
    /// Keeps a page that a member sends for one of the incidents that it knows.
    pub(crate) fn hear_page(
        &mut self,
        effect: &Effect,
        incidents: &BTreeMap<IncidentId, Incident>,
        now: i64,
    ) {
        if let Effect::Say {
            level: Level::Page,
            subject,
            message,
        } = effect
            && let Some(incident) = incidents.get(&IncidentId::from(subject.as_str()))
        {
            let page = Page {
                at: now,
                application: incident.application.to_string(),
                message: message.clone(),
            };
            let key = (incident.id.clone(), recorded_pages(incident));
            self.story.pages.insert(key, page);
        }
    }
}

impl World {
    pub(crate) fn follow_callers(&mut self) {
        let Some(mut callers) = self.callers.take() else {
            return;
        };
        match callers.story.committed_at {
            Some(committed_at) => {
                self.observe_users(&mut callers.story);
                self.play_plot(callers.script, &mut callers.story);
                self.check_callers(&callers);
                if self.now > committed_at + LASTS_MS {
                    self.end_plot(&callers);
                }
            }
            None if self.is_all_verified() => {
                callers.story.committed_at = Some(self.now);
                self.commit_to_callee(callers.script.plot);
                if let Some(after_ms) = callers.script.member_fault_after_ms {
                    self.draw_member(self.now + after_ms);
                }
            }
            None if self.now > EPOCH_MS + SETTLED_WITHIN_MS => {
                self.fail(None, "the first revision is never verified".to_owned());
            }
            None => {}
        }
        self.callers = Some(callers);
        self.after(FOLLOW_MS, Occurrence::FollowCallers);
    }

    /// The pages that have reached people. The leader sends only those that the log has.
    pub(super) fn delivered_pages<'a>(&self, story: &'a Story) -> Vec<&'a Page> {
        let pages = story.pages.iter().filter(|((id, earlier), _)| {
            let incident = self.raft.view.incidents.get(id);
            incident.is_some_and(|incident| recorded_pages(incident) > *earlier)
        });
        pages.map(|(_, page)| page).collect()
    }

    fn was_callee_proposed(&self) -> bool {
        self.raft.view.incidents.values().any(|incident| {
            incident.application.as_str() == CALLEE
                && incident.newest_step(StepReason::Proposed).is_some()
        })
    }

    fn commit_to_callee(&mut self, plot: Plot) {
        let mut files = self.tip_contents(CALLEE).into_iter();
        let Some((path, Content::Deployment(mut workload))) = files.next() else {
            return self.fail(None, "the callee has no workload".to_owned());
        };
        let mut message = format!("Change {CALLEE} ({plot:?})");
        if plot == Plot::SwitchedOff {
            workload.replicas = 0;
        } else {
            workload.image.version += 1;
        }
        if plot == Plot::Marked || plot.is_cured_by_revert() {
            workload.image.flavour = Flavour::Faulty;
        }
        if plot == Plot::Marked {
            message.push_str(&mark(MARK_MINUTES));
        }
        let blob = self.remote.store.blob(Content::Deployment(workload));
        self.change(&message, [(path, Some(blob))]);
    }

    fn observe_users(&mut self, story: &mut Story) {
        let (now, cluster) = (self.now, &self.clusters[0]);
        let has_faulty_pod = |service| {
            cluster
                .images_in(service)
                .contains(&(Flavour::Faulty, true))
        };
        for service in [CALLER, CALLEE] {
            let share = self.traffic.calls.failing_share(cluster, service, now);
            if share > 0.0 || has_faulty_pod(service) {
                story.failing_since.entry(service).or_insert(now);
            } else {
                story.failing_since.remove(service);
            }
        }
        if has_faulty_pod(CALLER) {
            story.second_fault_at.get_or_insert(now);
        }
        story.was_proposed |= story.restored_at.is_none() && self.was_callee_proposed();
        if story.in_effect_at.is_some()
            && has_first_version(cluster)
            && cluster.images_in(CALLEE) == [(Flavour::Good, true)]
        {
            story.restored_at.get_or_insert(now);
        }
        if !story.failing_since.is_empty() {
            let readers = self.readers();
            story.is_taken_over |=
                *story.first_readers.get_or_insert_with(|| readers.clone()) != readers;
        }
    }

    fn readers(&self) -> Vec<(MemberId, u64)> {
        let assignments = self.raft.view.assignments.values();
        let holders = assignments.filter_map(|assignment| {
            let mut members = self.members.iter();
            members.find(|member| member.id == assignment.member)
        });
        holders.map(|member| (member.id, member.life)).collect()
    }

    fn play_plot(&mut self, script: Script, story: &mut Story) {
        let now = self.now;
        if story.in_effect_at.is_none() && !has_first_version(&self.clusters[0]) {
            story.in_effect_at = Some(now);
            self.begin_plot(script);
        }
        if script.plot == Plot::SecondFault
            && !story.has_second_release
            && story
                .restored_at
                .is_some_and(|at| now >= at + script.delay_ms)
        {
            story.has_second_release = true;
            self.release_service(CALLER, Flavour::Faulty);
        }
        if !script.plot.is_meant() && (now / FOLLOW_MS) % FOLLOWS_A_REVIEW == 0 {
            self.carry_out(Deed::Approve);
        }
    }

    /// Brings the failures that no image causes.
    fn begin_plot(&mut self, script: Script) {
        match script.plot {
            Plot::OldAddress | Plot::SwitchedOff => self.traffic.calls.cut_off(CALLEE, self.now),
            Plot::OutsideFailure => {
                let since = self.now + script.delay_ms;
                self.traffic.calls.cut_off(OUTSIDER, since);
            }
            Plot::CrashingCaller => self.begin(Fault::Crashes {
                workloads: vec![CALLER.to_owned()],
                for_ms: script.delay_ms,
            }),
            Plot::BadRelease | Plot::SecondFault | Plot::Marked => {}
        }
    }

    fn end_plot(&mut self, callers: &Callers) {
        let (plot, story) = (callers.script.plot, &callers.story);
        let is_restored = story.restored_at.is_some();
        for (situation, is_reached) in [
            (
                "reverts that cure",
                is_restored && plot.is_cured_by_revert(),
            ),
            (
                "reverts without relief",
                is_restored && !plot.is_cured_by_revert(),
            ),
            ("second faults", story.second_fault_at.is_some()),
            (
                "proposals against intent",
                story.was_proposed && plot.is_meant(),
            ),
            ("takeovers", story.is_taken_over),
        ] {
            *self.checks.tally.callers.entry(situation).or_default() += u64::from(is_reached);
        }
        self.check_log();
        self.is_over = true;
    }
}

/// Whether the callee has a pod of its first version.
fn has_first_version(cluster: &Cluster) -> bool {
    cluster.objects.values().any(|object| {
        object.kind() == "Pod"
            && object.namespace() == CALLEE
            && object.text("/spec/containers/0/image").ends_with(":v1")
    })
}

fn recorded_pages(incident: &Incident) -> usize {
    incident.steps.iter().filter(|step| step.is_page()).count()
}
