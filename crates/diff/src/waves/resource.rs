//! Hooks that do not run, such as the ServiceAccount, the RoleBinding or the ConfigMap of a Job.
//!
//! Expected flow, as in Helm: on its occasion, delete the hook of the last release and create it again. If its policy says so,
//! delete it when the Jobs of its phase have ended, also if one failed.
//! Guarantees: no policy deletes a namespace, a CRD, a volume, a lasting generated password, or an object that an annotation
//! protects. regraft updates these in place.

use super::annotations::{deletes_on_success, due_waves, is_due, is_passing, serves};
use super::{Need, Step, Wave, Waves};
use crate::order::is_dangerous;
use crate::prune::is_terminating;
use regraft_model::Object;
use regraft_model::confidential::GENERATED_ANNOTATION;
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::order::Occasion;
use regraft_model::release::HOOK_RELEASE_ANNOTATION;

impl<'a> Waves<'a> {
    /// The step of a hook, given the `runs` that have not succeeded yet.
    pub(super) fn step_of_resource(
        &mut self,
        hook: &'a Object,
        runs: &[Step<'_>],
    ) -> Option<Step<'a>> {
        let (key, release) = (hook.key(), self.progress.release);
        let Some((wave, due)) = self.turn_of_resource(hook, runs) else {
            self.changes.ran.insert(key, release.to_owned());
            return self.between_turns(hook);
        };
        if is_protected(due) {
            return Some(self.step_of_kept(hook, wave));
        }
        let is_marked = |live: &Object, mark: Option<&str>| {
            live.annotation(HOOK_RELEASE_ANNOTATION) == mark
                && live.annotation(DIGEST_ANNOTATION) == due.annotation(DIGEST_ANNOTATION)
        };
        let need = match self.own(&key) {
            None => self.need_of_foreign(&key).unwrap_or(Need::Write),
            Some(live) if is_terminating(live) => Need::Time("is being deleted".to_owned()),
            Some(live) if is_marked(live, Some(release)) => self.need_of_written(Some(live)),
            // Earlier versions of regraft marked no release, and a Job of this one may be using the hook.
            Some(live) if is_protected(live) || is_marked(live, None) => Need::Write,
            Some(_) => Need::Delete,
        };
        let step = Step::of_hook(wave, due, need, release.to_owned());
        if step.has_work() {
            self.keep_note(&key);
        } else {
            self.changes.ran.insert(key, release.to_owned());
        }
        Some(step)
    }

    /// The turn for which the hook has to exist now.
    fn turn_of_resource(&self, hook: &'a Object, runs: &[Step<'_>]) -> Option<(Wave, &'a Object)> {
        let turns = self.turns(hook);
        let noted = self.inventory.notes.ran.get(&hook.key());
        if noted.is_none_or(|note| note != self.progress.release) {
            return turns.first().copied();
        }
        let has_failed = runs.iter().any(|run| matches!(run.need, Need::Person(_)));
        let needed = turns.iter().find(|(wave, due)| {
            !has_failed
                && runs
                    .iter()
                    .any(|run| serves(due, wave.phase, run.wave.phase))
        });
        let lasting = turns.last().filter(|(_, due)| !deletes_on_success(due));
        needed.or(lasting).copied()
    }

    /// Deletes a hook that is no longer needed. A lasting hook that is due at every upgrade stays in sync with Git.
    fn between_turns(&mut self, hook: &'a Object) -> Option<Step<'a>> {
        let live = self.own(&hook.key());
        let has_served = |live: &Object| {
            deletes_on_success(live)
                && live.annotation(HOOK_RELEASE_ANNOTATION).is_some()
                && !is_protected(live)
                && !is_terminating(live)
        };
        if live.is_some_and(has_served) {
            self.delete(hook);
            return None;
        }
        let is_kept = self.progress.occasion.is_none()
            && !is_passing(hook)
            && self.namesakes(hook).next().is_none()
            && (live.is_some() || is_due(hook, Occasion::Install));
        let wave = *due_waves(hook, Occasion::Upgrade).first()?;
        is_kept.then(|| self.step_of_kept(hook, wave))
    }
}

fn is_protected(hook: &Object) -> bool {
    is_dangerous(&hook.key())
        || hook.is_kept()
        || (hook.annotation(GENERATED_ANNOTATION).is_some() && !deletes_on_success(hook))
}
