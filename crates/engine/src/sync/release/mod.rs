//! The release of a target: whether a commit is a new one, which hooks it runs, and what a chart's templates see.
//!
//! Expected flow: read the last release from the inventory -> derive the next one -> inspect the cluster and build the chart
//! for it, if needed -> the first apply stores it.
//! Guarantees: no object is written before its release is stored, so every member builds the same objects. Healing never
//! sees these builds: it compares builds without a cluster, which only a commit changes.
//! Errors: a failed inspection or build holds the target, and is retried.

mod digest;
mod succession;
mod takeover;

use super::Inputs;
use crate::deployed::SyncResult;
use crate::effect::BuildRequest;
use crate::fleet::TargetBuild;
use crate::{Effect, Outbox, READ_RETRY_MS, Rendered, Sources, Target};
use regraft_diff::Comparison;
use regraft_model::apply::{ApplyRequest, Inventory};
use regraft_model::finding::SyncState;
use regraft_model::order::Occasion;
use regraft_model::release::{
    ChartContext, InspectRequest, Inspection, PredecessorQuery, Release, ReleaseValues,
};
use regraft_model::{Application, Seconds, SourceTree, SyncReason, TargetKey, Timestamp};
use succession::{Cause, cause_of_change, last_release, successor};
use takeover::{is_own_first_write, predecessor_query};

/// Time after which an unanswered request is sent again. A thousand builds may be queued before it.
const REQUEST_TIMEOUT: Seconds = Seconds(60);
/// Pause after a failed build. The chart may need an API that another application is installing.
const BUILD_RETRY: Seconds = Seconds(10);

/// An upgrade that never happens. Its objects show whether a commit changes an upgrade.
const PROBE: ReleaseValues = ReleaseValues {
    occasion: Occasion::Upgrade,
    revision: 2,
    time: Timestamp(1_600_000_000_000),
};

/// The release for the newest inputs, and the work towards it. All of it can be lost.
#[derive(Debug, Default)]
pub(crate) struct ReleaseState {
    inputs: Option<Inputs>,
    /// The release to apply; none if the application needs no record of its releases.
    pub(super) desired: Option<Box<Release>>,
    /// When the head with these inputs was recorded.
    seen_at: Timestamp,
    inspection: Option<Box<Inspection>>,
    /// The objects of Git differ from those that the predecessor left.
    upgrades_predecessor: bool,
    /// The context of the build with [`PROBE`], and the digest that it gave.
    probed: Option<Box<(ChartContext, String)>>,
    was_held: bool,
    pending: Option<Box<PendingRequest>>,
    /// The state, reason and message of the last failed request, until the release is ready.
    failure: Option<(SyncState, &'static str, String)>,
}

/// A request that the release waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Request {
    Inspection(Option<PredecessorQuery>),
    Build(ChartContext),
}

#[derive(Debug)]
struct PendingRequest {
    request: Request,
    number: u64,
    retry_at: Timestamp,
}

impl ReleaseState {
    /// The occasion for which hooks still have to run.
    pub(super) fn occasion(&self) -> Option<Occasion> {
        self.desired.as_ref()?.due()
    }

    /// Whether the application has releases, or had them before an error in its files.
    pub(super) fn is_known(&self) -> bool {
        self.desired
            .as_ref()
            .is_some_and(|release| release.number > 0)
    }

    pub(super) fn note_held(&mut self) {
        self.was_held = true;
    }

    /// Forgets an inspection from before a hold, and says whether there was one. A dependency may have brought new APIs.
    pub(super) fn forget_stale_inspection(&mut self) -> bool {
        std::mem::take(&mut self.was_held) && self.inspection.take().is_some()
    }

    /// Finds the release to apply, and its objects. Returns the state of the target while they are not ready.
    pub(super) fn prepare_release(
        &mut self,
        target: Target<'_>,
        out: &mut Outbox,
    ) -> Option<SyncResult> {
        let base = target.base()?;

        let inventory = target.inventory();
        let is_foreign =
            inventory.is_some_and(|inventory| inventory.installation != base.installation);
        if base.shape.is_none() || is_foreign {
            // A file with an error may hold the hooks.
            let stored = inventory.and_then(|inventory| inventory.notes.release.clone());
            let is_first = inventory.is_none_or(|inventory| inventory.entries.is_empty());
            let stored = stored.or_else(|| is_first.then(|| takeover::first_write(target.now)));
            *self = ReleaseState {
                desired: stored.filter(|_| base.has_errors() || is_foreign),
                ..ReleaseState::default()
            };
            return None;
        }
        let inputs = Some(Inputs {
            tree: base.tree.clone(),
            application: base.application.clone(),
        });
        if self.inputs != inputs {
            let head = target.state.heads.get(&base.application.repository);
            *self = ReleaseState {
                inputs,
                seen_at: head.map_or(target.now, |head| head.recorded_at),
                ..ReleaseState::default()
            };
        }
        if self.failure.is_some()
            && self
                .pending
                .take_if(|pending| pending.retry_at <= target.now)
                .is_some()
        {
            self.inspection = None;
        }
        match self.next_release(target, base) {
            Ok(release) => {
                self.desired = Some(Box::new(release));
                (self.pending, self.failure) = (None, None);
                None
            }
            Err(request) => {
                let retry_at = self.send_request(target, request, out);
                out.queue.add_at(target.key, retry_at);
                Some(match &self.failure {
                    Some((state, reason, message)) => SyncResult::of(*state, reason, message),
                    None => release_not_ready(),
                })
            }
        }
    }

    fn next_release(&mut self, target: Target<'_>, base: &Rendered) -> Result<Release, Request> {
        let reads = base.files.reads;
        let mut last = last_release(target, base, self.seen_at);
        if let Some(last) = last.as_ref().filter(|last| last.tree == base.tree) {
            if last.digest.is_empty() {
                return self.completed(target, base, last.clone());
            }
            // Other fields of the Application, such as `exclude`, change plain manifests without their tree.
            if !reads.is_nothing() || digest::of_objects(&last.digest) == base.digest {
                build_for(target, base, &last.context)?;
                self.inspection = None;
                return Ok(last.clone());
            }
        }
        if last.is_none() {
            let query = || Request::Inspection(Some(predecessor_query(target, base)));
            let inspection = self.inspection.as_deref().ok_or_else(query)?;
            last = takeover::predecessor_release(base, inspection, self.seen_at)
                .filter(|_| !is_own_first_write(target, inspection));
            if let Some(found) = last.clone().filter(|_| !self.upgrades_predecessor) {
                let found = self.completed(target, base, found)?;
                let built = build_for(target, base, &found.context)?;
                let inspection = self.inspection.as_deref();
                if inspection.is_some_and(|inspection| takeover::is_live(built, inspection)) {
                    return Ok(found);
                }
                self.upgrades_predecessor = true;
            }
        }
        let cause = last
            .as_ref()
            .map(|last| cause_of_change(target, base, last));
        let cause = cause.unwrap_or(Cause::Person);
        let mut next = successor(last.as_ref(), &cause, base, self.seen_at);
        if cause == Cause::Person && reads.cluster {
            let inspection = self.inspection.as_ref();
            let inspection = inspection.ok_or(Request::Inspection(None))?;
            next.context.cluster = Some(inspection.capabilities.clone());
        }
        // A comment in a manifest, or a shared variable that only others read, is no release.
        let digest = self.digest_for(target, base, &next.context)?;
        if let Some(last) =
            last.filter(|last| cause == Cause::Person && digest::is_same(&last.digest, &digest))
        {
            let context = ChartContext {
                release: last.context.release,
                ..next.context
            };
            next = Release {
                context,
                seen_at: self.seen_at,
                ..last
            };
        }
        self.completed(target, base, next)
    }

    /// A release with the newest inputs, once its objects are built.
    fn completed(
        &mut self,
        target: Target<'_>,
        base: &Rendered,
        release: Release,
    ) -> Result<Release, Request> {
        let digest = self.digest_for(target, base, &release.context)?;
        build_for(target, base, &release.context)?;
        Ok(Release {
            tree: base.tree.clone(),
            shape: base.shape.clone().unwrap_or_default(),
            digest,
            ..release
        })
    }

    /// The [`Release::digest`] of the newest inputs.
    fn digest_for(
        &mut self,
        target: Target<'_>,
        base: &Rendered,
        context: &ChartContext,
    ) -> Result<String, Request> {
        let objects = self.digest_of_objects(target, base, context)?;
        Ok(digest::of_release(&objects, &base.application, &base.files))
    }

    /// A digest that changes with the objects of an install or an upgrade, but not with the revision or the time.
    fn digest_of_objects(
        &mut self,
        target: Target<'_>,
        base: &Rendered,
        context: &ChartContext,
    ) -> Result<String, Request> {
        let reads = base.files.reads;
        if reads.is_nothing() {
            return Ok(base.digest.clone());
        }
        let mut probe = context.clone();
        probe.release = PROBE;
        let probe = probe.limited_to(reads);
        if let Some((_, digest)) = self
            .probed
            .as_deref()
            .filter(|(context, _)| *context == probe)
        {
            return Ok(digest.clone());
        }
        let built = build_for(target, base, &probe)?;
        let digest = format!("{}{}", base.digest, built.digest);
        self.probed = Some(Box::new((probe, digest.clone())));
        Ok(digest)
    }

    /// Sends a request unless it is in flight, and returns when to retry it.
    fn send_request(
        &mut self,
        target: Target<'_>,
        request: Request,
        out: &mut Outbox,
    ) -> Timestamp {
        let same = self
            .pending
            .as_ref()
            .filter(|pending| pending.request == request);
        if let Some(pending) = same.filter(|pending| target.now < pending.retry_at) {
            return pending.retry_at;
        }
        let number = out.next_request();
        let number = same.map_or(number, |pending| pending.number);
        out.effects.extend(match request.clone() {
            Request::Inspection(predecessor) => Some(Effect::Inspect(Box::new(InspectRequest {
                target: target.key.clone(),
                number,
                predecessor,
            }))),
            Request::Build(context) => build_request(target, number, context),
        });
        let retry_at = target.now.plus(REQUEST_TIMEOUT);
        self.pending = Some(Box::new(PendingRequest {
            request,
            number,
            retry_at,
        }));
        retry_at
    }

    pub(crate) fn inspected(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        number: u64,
        outcome: Result<Inspection, String>,
        out: &mut Outbox,
    ) {
        let Some(pending) = self
            .pending
            .as_mut()
            .filter(|pending| pending.number == number)
        else {
            return;
        };
        match outcome {
            Ok(inspection) => {
                self.inspection = Some(Box::new(inspection));
                (self.pending, self.upgrades_predecessor) = (None, false);
            }
            Err(reason) => {
                pending.retry_at = Timestamp(now.0 + READ_RETRY_MS);
                let message = format!(
                    "regraft has to inspect the cluster before a release, and could not: {reason}"
                );
                self.failure = Some((SyncState::Unknown, "InspectionFailed", message));
            }
        }
        out.queue.targets.insert(target.clone());
    }

    pub(crate) fn built(
        &mut self,
        sources: &mut Sources,
        now: Timestamp,
        request: &BuildRequest,
        outcome: Result<SourceTree, String>,
        out: &mut Outbox,
    ) {
        let target = &request.target;
        let Some(base) = sources.rendered.get(&target.application) else {
            return;
        };
        let is_current =
            |inputs: &Inputs| inputs.tree == base.tree && inputs.application == base.application;
        let is_current = self.inputs.as_ref().is_some_and(is_current);
        let pending = self.pending.as_mut();
        let Some(pending) =
            pending.filter(|pending| is_current && pending.number == request.number)
        else {
            return;
        };
        match (outcome, pending.request.clone()) {
            (Ok(mut files), Request::Build(context)) => {
                takeover::annotate_release(&mut files, context.release);
                let rendered = base.for_target(files);
                // The watches must cover the new kinds.
                out.queue.resync |= rendered.kinds != base.kinds;
                out.queue.resync_soon = true;
                self.pending = None;
                let build = TargetBuild { context, rendered };
                sources.rendered.insert_build(target.clone(), build);
            }
            (Ok(_), Request::Inspection(_)) => {}
            // A chart that refuses upgrades can still be installed. Each change of its files then counts.
            (Err(_), Request::Build(context)) if context.release == PROBE => {
                self.probed = Some(Box::new((context, base.tree.0.clone())));
                self.pending = None;
            }
            (Err(reason), _) => {
                pending.retry_at = now.plus(BUILD_RETRY);
                let (path, cluster) = (&request.application.path, &target.cluster);
                let message = format!("{path} for {cluster}: {reason}");
                self.failure = Some((SyncState::Blocked, "SourceUnreadable", message));
            }
        }
        out.queue.targets.insert(target.clone());
    }
}

/// The objects of a target with a context.
fn build_for<'a>(
    target: Target<'a>,
    base: &'a Rendered,
    context: &ChartContext,
) -> Result<&'a Rendered, Request> {
    let context = context.limited_to(base.files.reads);
    match target.sources.rendered.build_of(target.key) {
        Some(build) if build.context == context => Ok(&build.rendered),
        None if context == ChartContext::default() => Ok(base),
        _ => Err(Request::Build(context)),
    }
}

fn build_request(target: Target<'_>, number: u64, context: ChartContext) -> Option<Effect> {
    let mut application = target.application()?.clone();
    application.build.helm.context = Some(Box::new(context));
    let revision = target.at_head(&application.repository)?.revision()?.clone();
    Some(Effect::Build(Box::new(BuildRequest {
        target: target.key.clone(),
        number,
        application,
        revision,
        same_files: Default::default(),
    })))
}

pub(super) fn release_not_ready() -> SyncResult {
    SyncResult::of(
        SyncState::Unknown,
        SyncReason::NotReadYet.as_str(),
        "regraft is preparing its release",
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
