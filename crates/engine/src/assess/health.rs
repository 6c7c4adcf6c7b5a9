//! The health of a target, and its findings.

use super::Assessor;
use super::objects::{ObjectHealth, judged};
use super::regression::{Regression, regressions};
use super::trouble::{Ran, SeenWorkload};
use crate::cache::clue_scene;
use crate::deployed::{Rollout, rollback_of};
use crate::preconditions::is_seen;
use crate::{Bug, Feature, ObservedCluster, Rendered, Target};
use regraft_detect::clues::{Suspect, clues, decisive};
use regraft_detect::{Confirmation, Held, Release, selects_nothing};
use regraft_diff::health::{Profile, Rules};
use regraft_model::diagnosis::Layer;
use regraft_model::finding::{AppliedInputs, Change, Holdup, SyncState, TargetStatus, Template};
use regraft_model::{
    Application, Cause, FailureClass, Finding, Health, Incident, Object, ObjectKey, Observation,
    Seconds, StepReason, Symptom, SyncReason, Timestamp, TreeId, Trouble,
};
use std::collections::{BTreeMap, BTreeSet};

/// For this long after a change, the replaced inputs still count as the likely rollback target. A leak takes hours to show.
pub(crate) const LIKELY_CAUSE: Seconds = Seconds(24 * 3600);
/// Failing containers are confirmed after this time if a repair has left a workload without a serving pod: three starts.
const CONFIRM_HARM: Seconds = Seconds(40);

/// The health of the objects that are no workloads, now and before the newest files were applied.
#[derive(Debug, Default)]
pub(crate) struct NonWorkloadHealth {
    tree: TreeId,
    /// Both are sorted. A map would take five times the memory for a small application.
    before: Vec<(ObjectKey, Health)>,
    now: Vec<(ObjectKey, Health)>,
}

impl NonWorkloadHealth {
    fn observe(&mut self, tree: &TreeId, now: BTreeMap<ObjectKey, Health>) {
        let last = std::mem::replace(&mut self.now, now.into_iter().collect());
        self.now.shrink_to_fit();
        if self.tree != *tree {
            (self.tree, self.before) = (tree.clone(), last);
        }
    }

    /// Whether an object is broken that was healthy before.
    fn have_regressed(&self) -> bool {
        let was_healthy = |key: &ObjectKey| {
            let found = self.before.binary_search_by_key(&key, |(key, _)| key);
            found.is_ok_and(|at| self.before[at].1 == Health::Healthy)
        };
        let mut broken = self
            .now
            .iter()
            .filter(|(_, health)| matches!(health, Health::Degraded | Health::Missing));
        broken.any(|(key, _)| was_healthy(key))
    }
}

/// Objects that delete themselves when they are done, with their digests.
type RanOnce = BTreeMap<ObjectKey, String>;

/// The inputs of one health check.
pub(super) struct HealthContext<'a> {
    pub(super) now: Timestamp,
    pub(super) rendered: &'a Rendered,
    reported: Option<&'a TargetStatus>,
    /// The committed rollback that gave the target its inputs, and the workloads that it restores.
    rollback: Option<(&'a Incident, &'a BTreeMap<String, String>)>,
    pub(super) observed: &'a ObservedCluster,
    pub(super) application: &'a Application,
    /// Whether the head is fully applied. Between a new head and its apply, no failure is reported.
    pub(super) is_settled: bool,
    /// Whether the state's format has lost readiness, and the inputs that a workload ran on.
    supports_troubles: bool,
    /// Whether it has the classes of verdicts, and taints as a cause.
    supports_verdicts: bool,
    /// Whether the applied commit is a repair that is not verified yet.
    is_under_repair: bool,
    /// A planted bug.
    blames_newest: bool,
    /// The objects that have run, and that delete themselves when they are done.
    ran_once: Option<&'a RanOnce>,
    pub(super) rollout: Rollout<'a>,
    /// The repository's health rules.
    rules: &'a Rules,
    /// The regressions of the workloads' newest versions.
    pub(super) regressions: BTreeMap<&'a ObjectKey, Regression<'a>>,
    /// How often its metrics are read.
    pub(super) interval: Seconds,
}

impl Assessor {
    /// Derives health and findings from the live objects; Unknown if they cannot be seen.
    pub(super) fn check_health(
        &mut self,
        target: Target<'_>,
        rollout: Rollout<'_>,
        status: &mut TargetStatus,
    ) {
        let suspended = status.sync.state == SyncState::Suspended;
        let visible = match status.sync.state {
            // Another cluster says nothing of this one.
            SyncState::Blocked => !status.sync.is(SyncReason::ClusterChanged),
            SyncState::Synced | SyncState::OutOfSync => true,
            SyncState::Suspended => is_seen(target),
            SyncState::Unknown | SyncState::Unreachable => false,
        };
        let observed = target.observed.filter(|_| visible);
        let parts = (target.rendered(), observed, target.application());
        let (Some(rendered), Some(observed), Some(application)) = parts else {
            status.health = Health::Unknown;
            status.health_message.clone_from(&status.sync.message);
            self.health = None;
            // The watch goes on while another application's commit is read, so a short read ends no healthy period.
            let is_brief = target.reported().is_some_and(|known| {
                known.is_seen() || target.now < known.health_since.plus(TargetStatus::BACK_WITHIN)
            });
            self.well_since
                .take_if(|_| !(is_brief && status.sync.is(SyncReason::RevisionNotRead)));
            self.unhealthy.interrupt();
            self.interrupted.begin(&self.dwell, target.now);
            status.health_since = target.now;
            return;
        };
        let inventory = target.inventory();
        let ran_once = inventory.map(|inventory| &inventory.notes.ran);
        let rules = target.sources.rules(&application.repository);
        let workloads = rendered.inputs.keys().filter(|key| !is_service(key));
        status.workloads = u32::try_from(workloads.count()).unwrap_or(u32::MAX);
        let applied = status.applied.as_ref();
        let context = HealthContext {
            now: target.now,
            rendered,
            reported: target.reported(),
            rollback: rollback_of(target.state, rendered),
            observed,
            application,
            is_settled: applied.is_some_and(|applied| applied.tree == rendered.tree),
            supports_troubles: target.state.supports(Feature::Troubles),
            supports_verdicts: target.state.supports(Feature::Impact),
            is_under_repair: target.open_incidents().any(|incident| {
                // A harmful repair runs until its take-back has arrived.
                let harmful = incident
                    .attempts
                    .last()
                    .filter(|_| incident.was_made_worse());
                let harmful = harmful.map(|attempt| &attempt.committed);
                let mut commits = incident.committed.iter().chain(harmful);
                commits.any(|commit| applied.is_some_and(|applied| applied.revision == *commit))
            }),
            blames_newest: target.state.is_planted(Bug::NewestBlamed),
            ran_once,
            rollout,
            rules: &rules,
            regressions: regressions(target, rendered),
            interval: target.interval(),
        };
        let (mut health, mut message) = context.worst(self, status);
        let unhealthy = context.check_workloads(self, status);
        let has_stuck_hook = context.check_hook(status).is_some();
        let unseen = status
            .deployer
            .as_ref()
            .and_then(|deployer| deployer.unseen.clone());
        if let Some(why) = unseen
            .clone()
            .filter(|_| health.is_healthy_or_suspended() && status.findings.is_empty())
        {
            (health, message) = (Health::Unknown, why);
        }
        if (status.unfinished.is_some() || has_stuck_hook) && health.is_healthy_or_suspended() {
            (health, message) = (Health::Progressing, status.sync.message.clone());
        }
        let is_deployed = matches!(status.sync.state, SyncState::Synced | SyncState::Suspended)
            || status.verified.is_some();
        if rendered.watched.as_ref().is_some_and(Vec::is_empty) && !is_deployed {
            (health, message) = (Health::Missing, status.sync.message.clone());
        }
        if suspended || rollout.awaits_history {
            // A suspended target is a person's concern. It reports its health, and asks for no repair.
            status.findings.clear();
        }
        // A rollout with failing pods is Degraded, not Progressing. Findings from metrics do not change health.
        let mut failing = status.findings.iter();
        let failing = failing.find(|finding| !finding.symptom.class.is_measured());
        if let Some(finding) = failing
            && !matches!(health, Health::Degraded | Health::Unknown)
        {
            let Symptom {
                workload, class, ..
            } = &finding.symptom;
            health = Health::Degraded;
            message = format!("{workload}: {class}: {}", first_evidence(&finding.symptom));
        }
        status.health = health;
        status.health_message = message;
        let since = match self.health {
            Some((known, since)) if known == health => since,
            _ => target.now,
        };
        self.health = Some((health, since));
        status.health_since = since;
        let are_others_healthy = status.unfinished.is_none()
            && !has_stuck_hook
            && unseen.is_none()
            && !self.non_workloads.have_regressed();
        let is_healthy = are_others_healthy && unhealthy.is_empty();
        if target.state.supports(Feature::Unsettled) {
            self.unhealthy
                .update(target.now, rendered, &unhealthy, status);
        }
        if !are_others_healthy {
            self.unhealthy.interrupt();
            status.unsettled.others_well_since = None;
        }
        self.well_since = is_healthy.then(|| self.well_since.unwrap_or(target.now));
        status.well_since = self.well_since.filter(|_| context.supports_troubles);
        if !context.supports_troubles {
            status.troubles.clear();
        }
    }
}

impl HealthContext<'_> {
    /// Whether the target's inputs come from a repair that is not verified yet.
    pub(super) fn runs_repair(&self) -> bool {
        self.is_under_repair || self.rollback.is_some()
    }

    /// Records the findings, and returns the unhealthy workloads.
    fn check_workloads(
        &self,
        assessor: &mut Assessor,
        status: &mut TargetStatus,
    ) -> BTreeSet<ObjectKey> {
        let is_wanted = |key: &ObjectKey| self.rendered.inputs.contains_key(key);
        let confirm_for = self.application.policy.confirm_for;
        assessor
            .interrupted
            .end(&mut assessor.dwell, self.now, confirm_for);
        assessor.dwell.keep_only(is_wanted);
        assessor.workloads.keep_only(is_wanted);
        assessor.proofs.begin(is_wanted);
        // After a start or a takeover, continue from the reported troubles.
        let reported = std::mem::take(&mut status.troubles);
        let mut troubles = assessor.troubles.take().unwrap_or(reported);
        let mut unhealthy = BTreeSet::new();
        for key in self.rendered.inputs.keys() {
            let trouble = troubles.remove(&key.to_string());
            let Some(workload) = self.observed.live.get(key) else {
                assessor.dwell.forget(key);
                if !self.ran_once.is_some_and(|ran| ran.contains_key(key)) {
                    unhealthy.insert(key.clone());
                }
                continue;
            };
            if is_service(key) {
                if let Some(trouble) =
                    self.check_service(assessor, status, (key, workload), trouble)
                {
                    unhealthy.insert(key.clone());
                    status.troubles.insert(key.to_string(), trouble);
                }
                continue;
            }
            let (trouble, is_healthy) =
                self.check_workload(assessor, status, (key, workload), trouble);
            if !is_healthy {
                unhealthy.insert(key.clone());
            }
            if let Some(trouble) = trouble {
                status.troubles.insert(key.to_string(), trouble);
            }
        }
        assessor.troubles = Some(status.troubles.clone());
        assessor
            .recovery_grace
            .prolong(&mut status.findings, self.now, confirm_for);
        status
            .findings
            .retain(|finding| !is_unready_with_node(finding));
        unhealthy
    }

    fn check_workload(
        &self,
        assessor: &mut Assessor,
        status: &mut TargetStatus,
        (key, workload): (&ObjectKey, &Object),
        trouble: Option<Trouble>,
    ) -> (Option<Trouble>, bool) {
        let wanted = self.desired_inputs(status, key);
        let (release, applied) = self.release(
            &mut assessor.proofs,
            status,
            workload,
            &wanted,
            trouble.as_ref(),
        );
        let confirm_for = self.application.policy.confirm_for;
        let mut held = assessor
            .dwell
            .observe_release(&release, self.now, confirm_for);
        held.extend(self.rollback_by_helm(status, key, &wanted));
        if self.is_under_repair && applied.follows_service && !release.serves(self.now) {
            // Pods that only start slowly keep their time.
            let is_harm = |held: &&mut Held| {
                held.symptom.class != FailureClass::NotReady
                    && self.now >= held.since.plus(CONFIRM_HARM)
            };
            held.iter_mut()
                .filter(is_harm)
                .for_each(|held| held.confirmation = Confirmation::Confirmed);
        }
        let is_healthy = held.is_empty() && self.is_healthy(workload);
        let is_down = !held.is_empty() && release.is_down_in_rollout();
        // A good rollout may have no ready pod for a while, and so may the fix of an earlier failure.
        let is_fix = !applied.follows_service
            && trouble
                .as_ref()
                .is_some_and(|trouble| trouble.inputs != wanted.inputs);
        held.retain(|held| match held.symptom.class {
            FailureClass::NotReady if is_down => {
                held.confirmation == Confirmation::Confirmed && !is_fix
            }
            class => self.supports_verdicts || !class.is_verdict(),
        });
        let seen = SeenWorkload {
            now: self.now,
            key,
            view: &release.view,
            wanted,
            applied: status.applied.clone(),
            learns_late: self.application.deployer.is_some(),
            is_unsent: !self.is_settled && !self.rollout.is_applying,
            fails_since: held.iter().map(|held| held.since).min(),
            class: held
                .iter()
                .max_by_key(|held| held.since)
                .map(|held| held.symptom.class),
            is_only_unready: held
                .iter()
                .all(|held| held.symptom.class == FailureClass::NotReady),
            has_verdict: held.iter().any(|held| held.symptom.class.is_verdict()),
            is_down,
            is_healthy: is_healthy && !self.regressions.contains_key(key),
            quiet: confirm_for,
        };
        let trouble = assessor
            .workloads
            .observe(&seen, trouble.filter(|_| !self.blames_newest));
        let blames_inputs = self.is_settled
            && !self.rollout.unsent.contains(key)
            && assessor.workloads.blames_inputs(&seen, trouble.as_ref());
        let keeps_failing = assessor.workloads.keeps_failing(&seen, trouble.as_ref());
        let confirmed = held.into_iter().filter(|held| {
            blames_inputs && (keeps_failing || held.confirmation == Confirmation::Confirmed)
        });
        let availability = self.availability(&mut assessor.proofs, &release, is_healthy);
        for mut held in confirmed {
            if held.symptom.class == FailureClass::RunFailed && applied.follows_failure {
                held.symptom.template = Template::AlsoOlder;
            }
            let finding = self.finding(status, held, &seen, trouble.as_ref());
            status.findings.extend(finding.map(|finding| Finding {
                availability,
                ..finding
            }));
        }
        if applied.at.is_some() {
            let holdup = release.holdup().or_else(|| self.stale_environment(&seen));
            status
                .holdups
                .extend(holdup.map(|holdup| (key.to_string(), holdup)));
        }
        let trouble = self.check_regression(&assessor.workloads, status, &seen, trouble);
        (trouble, is_healthy)
    }

    /// Running pods miss restored variables. That matters only while their users suffer.
    fn stale_environment(&self, seen: &SeenWorkload<'_>) -> Option<Holdup> {
        let impact = self.reported?.traffic.service(seen.key)?.impact.as_ref()?;
        let (rollback, restored) = self.rollback?;
        restored.get(&seen.key.to_string())?;
        // The pods of the rollback itself may start before it is recorded.
        let planned_at = rollback
            .newest_step(StepReason::Planned)
            .map_or(rollback.opened_at, |step| step.at);
        let period =
            Timestamp(impact.since.0 - impact.lag.as_millis())..Timestamp(planned_at.0 - 1000);
        let objects = Vec::from_iter(rollback.outages().flat_map(|(_, blame)| &blame.objects));
        // A workload often has the name of its settings.
        let settings = objects
            .iter()
            .filter(|key| key.holds_settings() || key.kind.ends_with("Secret"));
        let names = Vec::from_iter(settings.map(|key| key.name.as_str()));
        if names.is_empty() && !objects.is_empty() {
            return None;
        }
        seen.view.keeps_environment_of(&period, &names)
    }

    /// The inputs that a workload should run on now. A commit that is held back causes none of its failures.
    fn desired_inputs(&self, status: &TargetStatus, key: &ObjectKey) -> Ran {
        if self.rollout.unsent.contains(key) {
            let verified = status.verified_inputs.get(&key.to_string());
            return Ran {
                inputs: verified.cloned().unwrap_or_default(),
                applied: status.verified.clone(),
            };
        }
        let newest = AppliedInputs {
            revision: self.rendered.revision.clone(),
            tree: self.rendered.tree.clone(),
            at: self.now,
        };
        let applied = status.applied.clone().filter(|_| self.is_settled);
        Ran {
            inputs: self.rendered.inputs[key].clone(),
            applied: applied.or(Some(newest)),
        }
    }

    /// A Service that selected pods when it was verified, and selects none since a commit: its trouble lasts as long as that.
    fn check_service(
        &self,
        assessor: &mut Assessor,
        status: &mut TargetStatus,
        (key, service): (&ObjectKey, &Object),
        trouble: Option<Trouble>,
    ) -> Option<Trouble> {
        let own =
            |workload: &&ObjectKey| !is_service(workload) && workload.namespace == key.namespace;
        let workloads = self.rendered.inputs.keys().filter(own);
        let workloads = workloads.filter_map(|workload| self.observed.live.get(workload));
        let pods: Vec<&Object> = workloads
            .flat_map(|workload| self.observed.view_of(workload).pods)
            .collect();
        let symptom = selects_nothing(service, &pods, self.now);
        // Its pods may belong to another application.
        let symptom = symptom.filter(|_| {
            let all = self.observed.pods_in(&key.namespace);
            selects_nothing(service, &all, self.now).is_some()
        });
        // Its pods may come with a later wave.
        let symptom = symptom.filter(|_| self.rollout.unsent.is_empty());
        let confirm_for = self.application.policy.confirm_for;
        let symptoms = symptom.into_iter().collect();
        let held = assessor.dwell.observe(key, symptoms, self.now, confirm_for);
        let held = held.into_iter().next()?;
        let inputs = &self.rendered.inputs[key];
        let is_known = status.verified_inputs.contains_key(&key.to_string());
        let follows = is_known && change_of(status, key, inputs) == Change::Changed;
        let counts = held.confirmation == Confirmation::Confirmed && self.is_settled;
        if !(self.supports_troubles && follows && counts) {
            return trouble;
        }
        let trouble = trouble.unwrap_or_else(|| Trouble {
            since: held.since,
            inputs: inputs.clone(),
            applied: status.applied.clone(),
        });
        status.findings.push(Finding {
            symptom: held.symptom,
            since: held.since,
            change: Change::Changed,
            inputs: inputs.clone(),
            trouble: Some(trouble.clone()),
            outside: String::new(),
            clues: vec![],
            availability: Default::default(),
            alerts: Vec::new(),
            outage: None,
        });
        Some(trouble)
    }

    /// The worst health among the application's objects, and its description.
    fn worst(&self, assessor: &mut Assessor, status: &TargetStatus) -> (Health, String) {
        let has_run = status.applied.is_some();
        let mut worst = (Health::Healthy, String::new());
        let mut non_workloads = BTreeMap::new();
        let placed = self.observed.placed(&self.rendered.objects);
        let objects = judged(self.now, self.rules, &placed, self.observed, self.ran_once);
        for object in objects.filter(|object| self.rendered.is_watched(&object.key)) {
            if object.health == Health::Missing
                && self.rollout.unsent.contains(&object.key)
                && has_run
            {
                // It is not due yet.
                continue;
            }
            if object.health > worst.0 {
                worst = (object.health, object.describe());
            }
            let ObjectHealth { key, health, .. } = object;
            // An autoscaler that finds no metrics says so only after a while, whatever was committed meanwhile.
            let is_scaler = matches!(
                key.kind.as_str(),
                "HorizontalPodAutoscaler" | "ScaledObject"
            );
            if !self.rendered.inputs.contains_key(&key) && !is_scaler {
                non_workloads.insert(key, health);
            }
        }
        assessor
            .non_workloads
            .observe(&self.rendered.tree, non_workloads);
        worst
    }

    /// Whether a workload is healthy. A suspended one and a running Job count as healthy.
    fn is_healthy(&self, workload: &Object) -> bool {
        let health = self
            .rules
            .judge(workload, Profile::Regraft, self.now)
            .health;
        health.is_healthy_or_suspended()
            || (health == Health::Progressing && workload.workload_kind().runs_once())
    }

    /// A text that members of before format 3 do not know.
    fn if_supported(&self, text: String) -> String {
        if self.supports_troubles {
            text
        } else {
            String::new()
        }
    }

    /// The finding for a confirmed failure, with its clues.
    pub(super) fn finding(
        &self,
        status: &TargetStatus,
        held: Held,
        seen: &SeenWorkload<'_>,
        trouble: Option<&Trouble>,
    ) -> Option<Finding> {
        let inputs = trouble.map_or(&seen.wanted.inputs, |trouble| &trouble.inputs);
        let change = change_of(status, seen.key, inputs);
        let suspect = match change {
            Change::Changed | Change::Unknown => Suspect::Unverified,
            Change::Unchanged if has_likely_cause(status, seen.key, held.since) => Suspect::Recent,
            Change::Unchanged => Suspect::Nobody,
        };
        let mut clues = if self.supports_troubles {
            clues(&clue_scene(
                (self.observed, self.rendered),
                seen.view,
                suspect,
                held.since,
                self.now,
            ))
        } else {
            Vec::new()
        };
        if !self.supports_verdicts {
            crate::compat::downgrade_clues(&mut clues);
        }
        let earlier = status.earlier.get(&seen.key.to_string());
        if let Some(earlier) = earlier.filter(|_| suspect == Suspect::Recent)
            && Release::new(seen.view.clone(), Some(earlier.until)).has_never_succeeded()
        {
            clues.push(Observation::NoRunSucceeded.about(Cause::Change));
        }
        let outside = decisive(&clues);
        if held.symptom.class == FailureClass::NotReady {
            // Readiness also follows a service's dependencies. Its loss is a failure only after a commit, or in a rollout.
            let follows = change == Change::Changed
                || suspect == Suspect::Recent
                || (seen.is_down && change == Change::Unchanged);
            if !self.supports_troubles || !follows {
                return None;
            }
        }
        Some(Finding {
            symptom: held.symptom,
            since: held.since,
            change,
            inputs: self.if_supported(seen.wanted.inputs.clone()),
            trouble: trouble.filter(|_| self.supports_troubles).cloned(),
            outside: outside.map(|clue| clue.text.clone()).unwrap_or_default(),
            clues,
            availability: Default::default(),
            alerts: Vec::new(),
            outage: None,
        })
    }
}

/// Pods lose their readiness with their node. That is a notice if it lasts, and never a failure of the workload.
fn is_unready_with_node(finding: &Finding) -> bool {
    let layer = decisive(&finding.clues).and_then(|clue| clue.cause.layer());
    finding.symptom.class == FailureClass::NotReady && layer == Some(Layer::Node)
}

pub(crate) fn is_service(key: &ObjectKey) -> bool {
    key.group.is_empty() && key.kind == "Service"
}

/// Whether a workload got new inputs shortly before it began to fail, and its earlier ones were verified.
pub(crate) fn has_likely_cause(
    status: &TargetStatus,
    workload: &ObjectKey,
    began: Timestamp,
) -> bool {
    let earlier = status.earlier.get(&workload.to_string());
    earlier.is_some_and(|earlier| began < earlier.until.plus(LIKELY_CAUSE))
}

/// The first evidence of a failure.
fn first_evidence(symptom: &Symptom) -> &str {
    symptom.evidence.first().map_or("", |first| &first.text)
}

pub(super) fn change_of(status: &TargetStatus, workload: &ObjectKey, inputs: &str) -> Change {
    let key = workload.to_string();
    let earlier = status.earlier.get(&key);
    match (&status.verified, status.verified_inputs.get(&key)) {
        (None, _) => {
            let previous = status
                .deployer
                .as_ref()
                .and_then(|deployer| deployer.previous.as_ref()?.inputs.get(&key));
            previous
                .filter(|previous| *previous != inputs)
                .map_or(Change::Unknown, |_| Change::Changed)
        }
        _ if status.unsettled.unverified.contains(&key) => Change::Unknown,
        _ if let Some(untried) = status.untried.get(&key) => {
            super::untried::change_of(untried, inputs)
        }
        (Some(_), Some(verified)) if verified == inputs => Change::Unchanged,
        // The inputs before the newest verified ones were verified too.
        (Some(_), _) if earlier.is_some_and(|earlier| earlier.inputs == inputs) => {
            Change::Unchanged
        }
        (Some(_), _) => Change::Changed,
    }
}
