//! Pages a person. The ladder ends at this action, and commits nothing.

use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use regraft_model::{Incident, Remedy};

pub(super) struct NotifyOncall;

impl Repair for NotifyOncall {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("page", "paged", " a person for"),
            take_back: Some(Verb::TAKE_BACK),
            timeout_may_approve: true,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    fn draft(&self, _: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        Err(trigger.not_for(Remedy::NotifyOncall))
    }

    fn advice(&self, _: &Incident) -> String {
        "nothing.".to_owned()
    }
}
