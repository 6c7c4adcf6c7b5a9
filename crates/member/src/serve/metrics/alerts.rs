//! What holds repairs back: guards, silences, and Alertmanagers that do not answer.

use super::catalog::{Catalog, labels, series};
use super::series::ByApplication;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use regraft_engine::alerts::{self, Alertmanager, HoldKind};
use regraft_model::incident::Phase;
use regraft_model::plan::Answer;
use regraft_process::clock;
use regraft_state::view::View;

labels! {
    ByAlertmanager { alertmanager: String }
    ByIncident { application: String, class: String, phase: String, guard: String }
}

series! {
    AlertSeries {
        reachable: Family<ByAlertmanager, Gauge> => "alertmanager_reachable",
            "Whether this member knows the current alerts and silences of an Alertmanager";
        silences: Family<ByAlertmanager, Gauge> => "alertmanager_silences",
            "Active and pending silences in the last response of an Alertmanager";
        silenced: Family<ByApplication, Gauge> => "application_silenced",
            "1 for an application that regraft would not repair now because of a silence";
        open: Family<ByIncident, Gauge> => "application_incident",
            "1 for each open incident; the `guard` label is the first safety check that delays its repair";
    }
}

impl AlertSeries {
    pub(super) fn copy(&self, alertmanagers: &[Alertmanager], view: &View) {
        let now = clock::now();
        for alertmanager in alertmanagers {
            let label = ByAlertmanager {
                alertmanager: alertmanager.name.clone(),
            };
            let is_known = alertmanager.problem(now).is_none();
            self.reachable.get_or_create(&label).set(is_known.into());
            let silences = alertmanager.answer().silences.len();
            let silences = silences.try_into().unwrap_or(i64::MAX);
            self.silences.get_or_create(&label).set(silences);
        }
        self.silenced.clear();
        let has_silences = |it: &Alertmanager| !it.answer().silences.is_empty();
        let fleets = view.fleets();
        let fleets = fleets.filter(|_| alertmanagers.iter().any(has_silences));
        for name in fleets.flat_map(|it| it.applications.keys()) {
            let kind = alerts::hold(alertmanagers, now, view, name).map(|it| it.kind);
            if matches!(kind, Some(HoldKind::Silenced | HoldKind::PartlySilenced)) {
                let application = name.to_string();
                let label = ByApplication { application };
                self.silenced.get_or_create(&label).set(1);
            }
        }
        self.copy_incidents(view);
    }

    fn copy_incidents(&self, view: &View) {
        self.open.clear();
        for incident in view.incidents.values().filter(|it| it.is_open()) {
            let mut guards = incident.guards.iter();
            let waiting = guards.find(|it| matches!(it.answer, Answer::Wait(_)));
            let waiting = waiting.filter(|_| incident.phase == Phase::Open);
            let label = ByIncident {
                application: incident.application.to_string(),
                class: incident.class.to_string(),
                phase: incident.phase.to_string(),
                guard: waiting.map(|it| it.guard.to_string()).unwrap_or_default(),
            };
            self.open.get_or_create(&label).set(1);
        }
    }
}
