//! A rollback among other applications: their boundaries, their dry runs, and their share of its record.

use super::Scene;
use crate::scenarios::shop::GOOD;
use crate::world::{SECOND, target};
use regraft_model::boundary::Boundary;
use regraft_model::finding::TargetStatus;
use regraft_model::git::History;
use regraft_model::{
    Application, Fleet, Incident, IncidentId, Revision, SourceFile, SourceTree, TargetKey,
    Timestamp,
};
use regraft_remedy::{
    Admissions, Basis, Case, Decision, Reads, Record, Revisions, TrialRequest, Trials,
    admission_request, decide, diff_hash, try_out,
};
use std::collections::{BTreeMap, BTreeSet};

/// What a decision about the crashing shop is made from.
struct Facts {
    now: Timestamp,
    history: History,
    fleet: Fleet,
    statuses: BTreeMap<TargetKey, TargetStatus>,
    /// The shop's own comes first.
    incidents: Vec<Incident>,
    trials: Option<Trials>,
}

impl Facts {
    fn new() -> Self {
        let scene = Scene::new("observe", "", "").crashes();
        let view = scene.shop.view();
        Self {
            now: Timestamp(scene.shop.now),
            history: scene
                .shop
                .git
                .history(
                    &GOOD.into(),
                    &SECOND.into(),
                    "apps/web",
                    Timestamp::default(),
                )
                .unwrap(),
            fleet: Fleet::clone(&view.configurations.values().next().unwrap().fleet),
            statuses: view.statuses.clone(),
            incidents: vec![scene.incident()],
            trials: None,
        }
    }

    /// `api` deploys the shop's files to the namespace `billing`. In a repository with builds, a trial finds that out.
    fn sharing(has_builds: bool) -> Self {
        let mut facts = Self::new();
        facts.add("api", "apps/web");
        facts.trials = has_builds.then(Trials::new);
        while let Decision::Try(edits) = facts.with_case(decide) {
            let request = TrialRequest {
                application: facts.application("web"),
                others: vec![facts.application("api")],
                unbuilt: Default::default(),
                parent: SECOND.into(),
                edits,
            };
            let trial = try_out(&facts, &request, &facts.history.from).unwrap();
            facts
                .trials
                .as_mut()
                .unwrap()
                .insert(diff_hash(&request.edits), trial);
        }
        facts
    }

    /// Another application that fails like the shop.
    fn add(&mut self, name: &str, path: &str) {
        let application = Application {
            name: name.into(),
            path: path.to_owned(),
            namespace: "billing".to_owned(),
            ..self.application("web")
        };
        self.fleet.applications.insert(name.into(), application);
        let mut status = self.statuses[&target()].clone();
        status.key.application = name.into();
        self.statuses.insert(status.key.clone(), status);
    }

    fn application(&self, name: &str) -> Application {
        self.fleet.applications[&name.into()].clone()
    }

    fn with_case<T>(&self, work: impl FnOnce(&Case<'_>) -> T) -> T {
        work(&Case {
            now: self.now,
            installation: "i",
            incident: &self.incidents[0],
            application: &self.application("web"),
            fleet: &self.fleet,
            history: &self.history,
            basis: Basis::Verified,
            knows_troubles: true,
            knows_bots: true,
            definition: None,
            git_host: None,
            statuses: &self.statuses,
            incidents: &Vec::from_iter(&self.incidents),
            vetoes: &BTreeSet::new(),
            closed: &BTreeSet::new(),
            suspended: None,
            frozen: None,
            storm: None,
            trials: self.trials.as_ref(),
            admissions: &Admissions::new(),
        })
    }

    fn tree(&self, at: &Revision) -> &SourceTree {
        match *at == self.history.to {
            true => &self.history.tip,
            false => &self.history.base,
        }
    }
}

impl Revisions for Facts {
    fn configuration(&self, _: &Revision) -> Result<SourceTree, String> {
        Ok(SourceTree::default())
    }

    fn inputs(&self, at: &Revision, _: &Application) -> Result<Reads, String> {
        Ok(Reads {
            id: self.tree(at).id.clone(),
            paths: self.tree(at).files.keys().cloned().collect(),
            is_partial: false,
        })
    }

    fn source(&self, at: &Revision, _: &Application) -> Result<SourceTree, String> {
        Ok(self.tree(at).clone())
    }

    fn listed(
        &self,
        at: &Revision,
        _: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, String> {
        Ok(self.tree(at).files.clone())
    }

    fn bytes(&self, at: &Revision, path: &str) -> Result<Vec<u8>, String> {
        Ok(self.tree(at).files[path].bytes.clone())
    }
}

#[test]
fn a_rollback_answers_to_the_boundary_of_another_reader_of_its_files() {
    for has_builds in [false, true] {
        for (namespace, is_covered) in [("billing", true), ("shop", false)] {
            let mut facts = Facts::sharing(has_builds);
            let boundary = Boundary {
                applications: ["api".into()].into(),
                namespaces: [namespace.to_owned()].into(),
                allow: Some(BTreeSet::new()),
                ..Boundary::default()
            };
            facts.fleet.boundaries.insert("b".to_owned(), boundary);
            let decision = facts.with_case(decide);
            let is_right = match &decision {
                Decision::Escalate { reason, .. } => is_covered && reason == "Boundaries",
                other => !is_covered && matches!(other, Decision::Act(_)),
            };
            assert!(is_right, "{has_builds} {namespace}: {decision:?}");
        }
    }
}

#[test]
fn a_rollback_is_dry_run_for_another_reader_of_its_files() {
    for has_builds in [false, true] {
        let request = Facts::sharing(has_builds).with_case(|case| match decide(case) {
            Decision::Act(plan) => admission_request(case, &plan),
            _ => None,
        });
        let rehearsals = request.unwrap().rehearsals.into_iter();
        let tried = rehearsals.map(|it| format!("{} {}", it.application.name, it.objects[0].key()));
        assert_eq!(
            Vec::from_iter(tried),
            [
                "web Deployment.apps shop/web",
                "api Deployment.apps billing/web"
            ],
            "{has_builds}"
        );
    }
}

#[test]
fn the_record_of_a_decision_does_not_grow_with_the_troubles_of_others() {
    let record = |others: usize| {
        let mut facts = Facts::new();
        for number in 0..others {
            let name = format!("other-{number}");
            facts.add(&name, &name);
            facts.incidents.push(Incident {
                id: IncidentId(format!("{name}-1")),
                application: name.as_str().into(),
                ..facts.incidents[0].clone()
            });
        }
        serde_json::to_vec(&facts.with_case(Record::of).unwrap())
            .unwrap()
            .len()
    };
    assert_eq!(record(1000), record(0));
}
