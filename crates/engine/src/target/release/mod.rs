//! The release of a target: whether a commit is a new one, which hooks it runs, and what a chart's templates see.
//!
//! Expected flow: read the last release from the inventory -> derive the next one -> inspect the cluster and build the chart
//! for it, as far as that is needed -> the first apply stores it.
//! Guarantees: no object is written before its release is stored, so every member builds the same objects. Healing never sees
//! these builds: it compares those without a cluster, which only a commit changes.
//! Errors: a failed inspection or build holds the target, and is repeated.

mod digest;
mod succession;
mod takeover;

use super::{Inputs, Look};
use crate::effect::{BuildRequest, Effect};
use crate::renderings::TargetBuild;
use crate::source::Rendered;
use crate::{Engine, READ_AGAIN_MS};
use regraft_diff::Comparison;
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::finding::SyncState;
use regraft_model::order::Occasion;
use regraft_model::release::{
    ChartContext, InspectRequest, Inspection, PredecessorQuery, Release, ReleaseValues,
};
use regraft_model::{Application, Seconds, SourceTree, TargetKey, Timestamp};
use succession::{Cause, successor};

/// Pause before a question is repeated whose answer never came. A thousand builds may wait before it.
const LOST_AFTER: Seconds = Seconds(60);
/// Pause after a failed build. The chart may need an API that another application is installing.
const BUILD_AGAIN: Seconds = Seconds(10);

/// An upgrade that never happens. Its objects show whether a commit changes an upgrade.
const PROBE: ReleaseValues = ReleaseValues {
    occasion: Occasion::Upgrade,
    revision: 2,
    time: Timestamp(1_600_000_000_000),
};

/// What a member knows of the release for the newest inputs. All of it can be lost.
#[derive(Debug, Default)]
pub(super) struct ReleaseMemory {
    inputs: Option<Inputs>,
    /// The release to apply; none if the application needs no record of its releases.
    pub(super) wanted: Option<Box<Release>>,
    /// When the head with these inputs was recorded.
    seen_at: Timestamp,
    inspection: Option<Box<Inspection>>,
    /// The objects of Git differ from those that the predecessor left.
    upgrades_predecessor: bool,
    /// The context of the build with [`PROBE`], and the digest that it gave.
    probed: Option<Box<(ChartContext, String)>>,
    was_held: bool,
    asked: Option<Box<Asked>>,
    /// The state, the reason and the message of the last question that failed, until the release is ready.
    failure: Option<(SyncState, &'static str, String)>,
}

/// What the release waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Question {
    Inspection(Option<PredecessorQuery>),
    Build(ChartContext),
}

#[derive(Debug)]
struct Asked {
    question: Question,
    number: u64,
    again_at: Timestamp,
}

impl ReleaseMemory {
    /// The occasion for which hooks still have to run.
    pub(super) fn occasion(&self) -> Option<Occasion> {
        self.wanted.as_ref()?.due()
    }

    /// Whether the application has releases, or had them before a mistake in its files.
    pub(super) fn is_known(&self) -> bool {
        self.wanted.as_ref().is_some_and(|it| it.number > 0)
    }

    pub(super) fn note_held(&mut self) {
        self.was_held = true;
    }

    /// Forgets an inspection from before a hold, and says whether there was one. A dependency may have brought new APIs.
    pub(super) fn forget_stale_inspection(&mut self) -> bool {
        std::mem::take(&mut self.was_held) && self.inspection.take().is_some()
    }
}

impl Engine {
    /// Finds the release to apply, and its objects. Returns the state of the target while they are not ready.
    pub(super) fn prepare_release(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        memory: &mut super::TargetMemory,
        effects: &mut Vec<Effect>,
    ) -> Option<Look> {
        let base = self.rendered.get(&target.application)?;
        let (wake, memory) = (&mut memory.wake, &mut memory.release);
        let inventory = self.told_inventory(target);
        let is_foreign = inventory.is_some_and(|it| it.installation != base.installation);
        if base.shape.is_none() || is_foreign {
            // A file with a mistake may hold the hooks.
            let stored = inventory.and_then(|it| it.notes.release.clone());
            let is_first = inventory.is_none_or(|it| it.entries.is_empty());
            let stored = stored.or_else(|| is_first.then(|| takeover::first_write(now)));
            *memory = ReleaseMemory {
                wanted: stored.filter(|_| base.has_errors() || is_foreign),
                ..ReleaseMemory::default()
            };
            return None;
        }
        let inputs = Some(Inputs {
            tree: base.tree.clone(),
            application: base.application.clone(),
        });
        if memory.inputs != inputs {
            let head = self.view.heads.get(&base.application.repository);
            *memory = ReleaseMemory {
                inputs,
                seen_at: head.map_or(now, |head| head.recorded_at),
                ..ReleaseMemory::default()
            };
        }
        if memory.failure.is_some() && memory.asked.take_if(|it| it.again_at <= now).is_some() {
            memory.inspection = None;
        }
        match self.next_release(target, base, memory) {
            Ok(release) => {
                memory.wanted = Some(Box::new(release));
                (memory.asked, memory.failure) = (None, None);
                None
            }
            Err(question) => {
                *wake = (*wake).min(self.ask_for_release(now, target, memory, question, effects));
                Some(match &memory.failure {
                    Some((state, reason, message)) => Look::of(*state, reason, message),
                    None => being_prepared(),
                })
            }
        }
    }

    fn next_release(
        &self,
        target: &TargetKey,
        base: &Rendered,
        memory: &mut ReleaseMemory,
    ) -> Result<Release, Question> {
        let reads = base.files.reads;
        let mut last = self.last_release(target, base, memory.seen_at);
        if let Some(last) = last.as_ref().filter(|it| it.tree == base.tree) {
            if last.digest.is_empty() {
                return self.completed(target, base, last.clone(), memory);
            }
            // Other fields of the Application, such as `exclude`, change plain manifests without their tree.
            if !reads.is_nothing() || digest::of_objects(&last.digest) == base.digest {
                self.build_for(target, base, &last.context)?;
                memory.inspection = None;
                return Ok(last.clone());
            }
        }
        if last.is_none() {
            let query = || Question::Inspection(Some(self.predecessor_query(target, base)));
            let inspection = memory.inspection.as_deref().ok_or_else(query)?;
            last = takeover::predecessor_release(base, inspection, memory.seen_at)
                .filter(|_| !self.made_it_all(target, inspection));
            if let Some(found) = last.clone().filter(|_| !memory.upgrades_predecessor) {
                let found = self.completed(target, base, found, memory)?;
                let built = self.build_for(target, base, &found.context)?;
                let inspection = memory.inspection.as_deref();
                if inspection.is_some_and(|it| takeover::is_live(built, it)) {
                    return Ok(found);
                }
                memory.upgrades_predecessor = true;
            }
        }
        let cause = last
            .as_ref()
            .map(|last| self.cause_of_change(target, base, last));
        let cause = cause.unwrap_or(Cause::Person);
        let mut next = successor(last.as_ref(), &cause, base, memory.seen_at);
        if cause == Cause::Person && reads.cluster {
            let inspection = memory.inspection.as_ref();
            let inspection = inspection.ok_or(Question::Inspection(None))?;
            next.context.cluster = Some(inspection.capabilities.clone());
        }
        // A comment in a manifest, or a shared variable that only others read, is no release.
        let digest = self.digest_for(target, base, &next.context, memory)?;
        if let Some(last) =
            last.filter(|it| cause == Cause::Person && digest::is_same(&it.digest, &digest))
        {
            let context = ChartContext {
                release: last.context.release,
                ..next.context
            };
            next = Release {
                context,
                seen_at: memory.seen_at,
                ..last
            };
        }
        self.completed(target, base, next, memory)
    }

    /// A release with the newest inputs, once its objects are built.
    fn completed(
        &self,
        target: &TargetKey,
        base: &Rendered,
        release: Release,
        memory: &mut ReleaseMemory,
    ) -> Result<Release, Question> {
        let digest = self.digest_for(target, base, &release.context, memory)?;
        self.build_for(target, base, &release.context)?;
        Ok(Release {
            tree: base.tree.clone(),
            shape: base.shape.clone().unwrap_or_default(),
            digest,
            ..release
        })
    }

    /// The [`Release::digest`] of the newest inputs.
    fn digest_for(
        &self,
        target: &TargetKey,
        base: &Rendered,
        context: &ChartContext,
        memory: &mut ReleaseMemory,
    ) -> Result<String, Question> {
        let objects = self.digest_of_objects(target, base, context, memory)?;
        Ok(digest::of_release(&objects, &base.application, &base.files))
    }

    /// A digest that changes with the objects of an install or an upgrade, but not with the revision or the time.
    fn digest_of_objects(
        &self,
        target: &TargetKey,
        base: &Rendered,
        context: &ChartContext,
        memory: &mut ReleaseMemory,
    ) -> Result<String, Question> {
        let reads = base.files.reads;
        if reads.is_nothing() {
            return Ok(base.digest.clone());
        }
        let mut probe = context.clone();
        probe.release = PROBE;
        let probe = probe.limited_to(reads);
        if let Some((_, digest)) = memory.probed.as_deref().filter(|(it, _)| *it == probe) {
            return Ok(digest.clone());
        }
        let built = self.build_for(target, base, &probe)?;
        let digest = format!("{}{}", base.digest, built.digest);
        memory.probed = Some(Box::new((probe, digest.clone())));
        Ok(digest)
    }

    /// The objects of a target with a context.
    fn build_for<'a>(
        &'a self,
        target: &TargetKey,
        base: &'a Rendered,
        context: &ChartContext,
    ) -> Result<&'a Rendered, Question> {
        let context = context.limited_to(base.files.reads);
        match self.rendered.build_of(target) {
            Some(build) if build.context == context => Ok(&build.rendered),
            None if context == ChartContext::default() => Ok(base),
            _ => Err(Question::Build(context)),
        }
    }

    /// Sends a question unless it is under way, and returns when to repeat it.
    fn ask_for_release(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        memory: &mut ReleaseMemory,
        question: Question,
        effects: &mut Vec<Effect>,
    ) -> Timestamp {
        let same = memory.asked.as_ref().filter(|it| it.question == question);
        if let Some(asked) = same.filter(|it| now < it.again_at) {
            return asked.again_at;
        }
        self.applies += 1;
        let number = same.map_or(self.applies, |asked| asked.number);
        effects.extend(match question.clone() {
            Question::Inspection(predecessor) => Some(Effect::Inspect(Box::new(InspectRequest {
                target: target.clone(),
                number,
                predecessor,
            }))),
            Question::Build(context) => self.build_request(target, number, context),
        });
        let again_at = now.plus(LOST_AFTER);
        memory.asked = Some(Box::new(Asked {
            question,
            number,
            again_at,
        }));
        again_at
    }

    fn build_request(
        &self,
        target: &TargetKey,
        number: u64,
        context: ChartContext,
    ) -> Option<Effect> {
        let mut application = self.application(&target.application)?.clone();
        application.build.helm.context = Some(Box::new(context));
        let revision = self.read_head(&application.repository)?.revision()?.clone();
        Some(Effect::Build(Box::new(BuildRequest {
            target: target.clone(),
            number,
            application,
            revision,
        })))
    }

    pub(crate) fn inspected(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        number: u64,
        outcome: Result<Inspection, String>,
    ) {
        let Some(memory) = self.targets.get_mut(target).map(|it| &mut it.release) else {
            return;
        };
        let Some(asked) = memory.asked.as_mut().filter(|it| it.number == number) else {
            return;
        };
        match outcome {
            Ok(inspection) => {
                memory.inspection = Some(Box::new(inspection));
                (memory.asked, memory.upgrades_predecessor) = (None, false);
            }
            Err(reason) => {
                asked.again_at = Timestamp(now.0 + READ_AGAIN_MS);
                let message =
                    format!("regraft has to inspect the cluster before a release: {reason}");
                memory.failure = Some((SyncState::Unknown, "InspectionFailed", message));
            }
        }
        self.dirty.targets.insert(target.clone());
    }

    pub(crate) fn built(
        &mut self,
        now: Timestamp,
        request: &BuildRequest,
        outcome: Result<SourceTree, String>,
    ) {
        let target = &request.target;
        let memory = self.targets.get_mut(target).map(|it| &mut it.release);
        let (Some(memory), Some(base)) = (memory, self.rendered.get(&target.application)) else {
            return;
        };
        let is_current = |it: &Inputs| it.tree == base.tree && it.application == base.application;
        let is_current = memory.inputs.as_ref().is_some_and(is_current);
        let asked = memory.asked.as_mut();
        let Some(asked) = asked.filter(|it| is_current && it.number == request.number) else {
            return;
        };
        match (outcome, asked.question.clone()) {
            (Ok(mut files), Question::Build(context)) => {
                takeover::leave_trace(&mut files, context.release);
                let rendered = base.for_target(files);
                // The cluster has to be watched for other kinds.
                self.dirty.everything |= rendered.kinds != base.kinds;
                self.dirty.soon = true;
                memory.asked = None;
                let build = TargetBuild { context, rendered };
                self.rendered.insert_build(target.clone(), build);
            }
            (Ok(_), Question::Inspection(_)) => {}
            // A chart that refuses upgrades can still be installed. Each change of its files then counts.
            (Err(_), Question::Build(context)) if context.release == PROBE => {
                memory.probed = Some(Box::new((context, base.tree.0.clone())));
                memory.asked = None;
            }
            (Err(reason), _) => {
                asked.again_at = now.plus(BUILD_AGAIN);
                let (path, cluster) = (&request.application.path, &target.cluster);
                let message = format!("{path} for {cluster}: {reason}");
                memory.failure = Some((SyncState::Blocked, "SourceUnreadable", message));
            }
        }
        self.dirty.targets.insert(target.clone());
    }
}

pub(super) fn being_prepared() -> Look {
    Look::of(
        SyncState::Unknown,
        "NotReadYet",
        "its release is being prepared",
    )
}

/// Adds the release to the inventory of a comparison's request. If nothing else differs, it makes a request for that.
pub(super) fn record(
    comparison: &mut Comparison,
    release: Option<Box<Release>>,
    target: &TargetKey,
    rendered: &Rendered,
    inventory: &Inventory,
) {
    let is_stored = inventory.notes.release == release;
    if comparison.request.is_none() && (is_stored || inventory.entries.is_empty()) {
        return;
    }
    let request = comparison.request.get_or_insert_with(|| ApplyRequest {
        target: target.clone(),
        revision: rendered.revision.clone(),
        inventory: inventory.clone(),
        inventory_before: inventory.clone(),
        ..ApplyRequest::default()
    });
    request.inventory.notes.release = release;
}

/// The name of an application's Helm release.
fn helm_name(application: &Application) -> &str {
    match application.build.helm.release.as_str() {
        "" => application.name.as_str(),
        name => name,
    }
}

/// The [`Release::name`] of an application.
fn full_name(application: &Application) -> String {
    format!("{}/{}", application.namespace, helm_name(application))
}
