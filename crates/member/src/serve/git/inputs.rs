//! Keeps the threads that read away from inputs that are [set aside](crate::serve::set_aside), and marks those that they read.

use super::{Work, Worker};
use crate::serve::set_aside::{GitInput, NEXT, Part};
use regraft_model::Revision;
use regraft_process::clock;

impl Worker {
    /// Performs work on a revision that is here.
    pub(super) fn perform_read(&mut self, work: Work) {
        let Some(input) = self.input_of(&work) else {
            return self.perform(work);
        };
        if let Some(why) = self.set_aside.refusal(&input, clock::now()) {
            return self.refuse(work, format!("{why}; {NEXT}"));
        }
        let reading = if input.part == Part::Configuration {
            // A load marks each of its steps itself, so that one application's build does not count against the whole commit.
            self.perform(work);
            self.set_aside.begin(input)
        } else {
            let reading = self.set_aside.begin(input);
            self.perform(work);
            reading
        };
        self.engine.finish_reading(reading);
    }

    pub(super) fn input(&self, revision: &Revision, part: Part) -> GitInput {
        GitInput {
            repository: self.name.clone(),
            revision: revision.clone(),
            part,
        }
    }

    /// None for work that parses no files.
    fn input_of(&self, work: &Work) -> Option<GitInput> {
        let part = match work {
            Work::Load { .. } => Part::Configuration,
            Work::Files { application, .. } => Part::Application(application.name.clone()),
            _ => Part::Application(work.application()?.clone()),
        };
        Some(self.input(work.reads()?, part))
    }

    fn refuse(&self, work: Work, why: String) {
        if let Work::Files { reply, .. } = work {
            // The person may have stopped waiting.
            let _ = reply.send(Err(why));
        } else if let Some(event) = work.refused(&self.name, &why) {
            self.engine.tell_blocking(event);
        }
    }
}
