//! The life of a repair: it never makes things worse, and never waits in silence.

mod ends;
mod extent;
mod harm;
mod migrations;
mod pages;
mod turns;

use crate::scenarios::services::Services;
use crate::world::git::FLEET;
use regraft_model::{Incident, Phase};
use regraft_state::command::Command;

impl Services {
    fn incident(&self, application: &str) -> Incident {
        self.incidents_of(application).pop().unwrap()
    }

    #[track_caller]
    fn await_phase(&mut self, application: &str, phase: Phase) {
        self.until(|world| {
            let mut incidents = world.incidents().into_iter();
            incidents.any(|found| found.application.as_str() == application && found.phase == phase)
        });
    }

    fn approve_repair(&mut self, application: &str) {
        let Incident { id, plan, .. } = self.incident(application);
        self.replicate(&Command::Approve {
            incident: id,
            diff_hash: plan.unwrap().diff_hash,
        });
    }

    fn reconfigure(&mut self, old: &str, new: &str) {
        self.git.commit("Configure", |files| {
            assert!(files[FLEET].contains(old));
            files.insert(FLEET.to_owned(), files[FLEET].replace(old, new));
        });
        self.push(&[]);
    }

    fn add_configuration(&mut self, fields: &str) {
        self.git.commit("Configure", |files| {
            let document = format!("---\n{{apiVersion: regraft.dev/v1alpha1, {fields}}}\n");
            files.get_mut(FLEET).unwrap().push_str(&document);
        });
        self.push(&[]);
    }

    #[track_caller]
    fn only_page(&self) -> &str {
        assert_eq!(self.pages.len(), 1, "{:?}", self.pages);
        &self.pages[0].1
    }
}
