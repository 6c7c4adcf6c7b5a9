//! One application whose incident a test moves on, and one receiver that keeps records.

use regraft_api::{Severity, Story};
use regraft_model::config::{Application, Fleet, Mode};
use regraft_model::finding::{FailureClass, SyncState, TargetStatus};
use regraft_model::id::{Fence, MemberId, TargetKey};
use regraft_model::incident::{Approval, Incident, Outcome, OutcomeKind, Phase, Step};
use regraft_model::plan::{Action, Delivery, Plan, Rollback};
use regraft_model::{Health, Location, Revision, Timestamp, TreeId};
use regraft_notify::{
    Due, Known, Links, Message, Planner, Record, Route, Secret, Style, Subjects, Words, subjects,
};
use regraft_state::record::Configuration;
use regraft_state::view::View;
use serde_json::json;
use std::collections::BTreeMap;

/// Friday, 2027-01-15, 08:00 UTC.
pub(crate) const START: Timestamp = Timestamp(1_800_000_000_000);
pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const HOUR_MS: i64 = 60 * MINUTE_MS;

/// What happens to the newest incident, or to its application.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    Open,
    Observe,
    Propose(char),
    Withdraw,
    Approve,
    /// The engine records a step with this reason.
    Note(&'static str),
    Lock,
    Commit,
    End(OutcomeKind),
    Become(Health),
}

pub(crate) struct World {
    pub(crate) view: View,
    pub(crate) now: Timestamp,
}

pub(crate) struct Listener {
    pub(crate) style: Style,
    pub(crate) routes: Vec<Route>,
    pub(crate) since: Timestamp,
    pub(crate) records: BTreeMap<String, Record>,
}

impl World {
    pub(crate) fn new(mode: Mode) -> Self {
        let fleet = Fleet {
            applications: BTreeMap::from([("shop".into(), application(mode))]),
            ..Fleet::default()
        };
        let configuration = Configuration {
            repository: "fleet".into(),
            branch: "main".into(),
            revision: Revision("a".repeat(40)),
            fleet,
        };
        let mut world = Self {
            view: View::default(),
            now: START,
        };
        world
            .view
            .configurations
            .insert("fleet".into(), configuration);
        world.status("east");
        world
    }

    pub(crate) fn pass(&mut self, span_ms: i64) {
        self.now.0 += span_ms;
    }

    pub(crate) fn status(&mut self, cluster: &str) -> &mut TargetStatus {
        let key = TargetKey {
            application: "shop".into(),
            cluster: cluster.into(),
        };
        self.view.statuses.entry(key.clone()).or_insert_with(|| {
            let mut status = TargetStatus {
                key,
                health: Health::Healthy,
                ..TargetStatus::default()
            };
            status.sync.state = SyncState::Synced;
            status
        })
    }

    pub(crate) fn incident(&mut self) -> &mut Incident {
        self.view.incidents.values_mut().next_back().unwrap()
    }

    /// Each event takes a second.
    pub(crate) fn play(&mut self, event: Event) {
        self.pass(1000);
        let now = self.now;
        let phase = match event {
            Event::Become(health) => {
                let status = self.status("east");
                (status.health, status.health_since) = (health, now);
                return;
            }
            Event::Open => {
                let opened = incident(self.view.incidents.len() + 1, now);
                self.view.incidents.insert(opened.id.clone(), opened);
                return self.play(Event::Become(Health::Degraded));
            }
            Event::Note(reason) => {
                let incident = self.incident();
                "the end of a mass failure".clone_into(&mut incident.waits_for);
                return incident.steps.push(Step {
                    at: now,
                    actor: "member/1".to_owned(),
                    reason: reason.to_owned(),
                    message: String::new(),
                });
            }
            Event::Observe | Event::Withdraw => Phase::Open,
            Event::Propose(_) | Event::Approve => Phase::Proposed,
            Event::Lock => Phase::Locked,
            Event::Commit => Phase::Committed,
            Event::End(_) => Phase::Ended,
        };
        let incident = self.incident();
        (incident.phase, incident.phase_since) = (phase, now);
        match event {
            Event::Observe => incident.plan = Some(plan(Delivery::Observe, 'd')),
            Event::Propose(hash) => incident.plan = Some(plan(Delivery::Propose, hash)),
            Event::Lock if incident.plan.is_none() => {
                incident.plan = Some(plan(Delivery::Push, 'd'))
            }
            Event::Approve => {
                incident.approval = incident.plan.as_ref().map(|plan| Approval {
                    actor: "user/operator".to_owned(),
                    diff_hash: plan.diff_hash.clone(),
                    at: now,
                });
            }
            Event::End(kind) => {
                let message = "healthy in east for 5m".to_owned();
                (incident.outcome, incident.ended_at) =
                    (Some(Outcome { kind, message }), Some(now));
            }
            _ => {}
        }
    }

    pub(crate) fn story(&self) -> Story {
        let incident = self.view.incidents.values().next_back().unwrap();
        Story::of(&regraft_api::incident(&self.view, incident, String::new()))
    }
}

impl Listener {
    /// A receiver that is added now.
    pub(crate) fn new(world: &World, style: Style, severity: Severity) -> Self {
        Self {
            style,
            routes: vec![Route::from_severity(severity)],
            since: world.now,
            records: BTreeMap::new(),
        }
    }

    pub(crate) fn due(&self, world: &World) -> Vec<Due> {
        self.planner(world)
            .all_due(&self.subjects(world), &self.records)
    }

    pub(crate) fn tidying(&self, world: &World) -> regraft_notify::Tidying {
        self.planner(world)
            .tidy(&self.subjects(world), &self.records)
    }

    pub(crate) fn tidy(&mut self, world: &World) {
        let tidying = self.tidying(world);
        self.since = tidying.since;
        self.records.retain(|key, _| !tidying.forget.contains(key));
    }

    /// Takes everything that is due. Gives `turn severity status` of each message.
    pub(crate) fn hear(&mut self, world: &World) -> Vec<String> {
        let mut heard = Vec::new();
        self.tidy(world);
        while let Some(due) = self.due(world).first() {
            let claimed = Record::claiming(self.records.get(&due.about.key), due, world.now);
            self.records
                .insert(due.about.key.clone(), claimed.confirmed(None));
            heard.push(format!(
                "{} {} {}",
                due.change.turn, due.change.severity, due.change.status
            ));
            assert!(heard.len() < 1000, "{due:?} stays due");
            self.tidy(world);
        }
        heard
    }

    fn subjects(&self, world: &World) -> Subjects {
        subjects(
            &world.view,
            &Known::of_records(self.records.values()),
            world.now,
        )
    }

    fn planner(&self, world: &World) -> Planner<'_> {
        Planner {
            routes: &self.routes,
            style: self.style,
            since: self.since,
            now: world.now,
        }
    }
}

/// The message after some events, with links, as a member builds it. `edit` may change the story first.
pub(crate) fn message_after(events: &[Event], edit: impl FnOnce(&mut Story)) -> Message {
    let mut world = World::new(Mode::Propose);
    let listener = Listener::new(&world, Style::Feed, Severity::Info);
    events.iter().for_each(|event| world.play(*event));
    let due = listener.due(&world).remove(0);
    let mut story = world.story();
    edit(&mut story);
    let words = Words::of_story(&story, due.change.turn);
    let record = Record::claiming(None, &due, world.now);
    Message {
        links: Links {
            dashboard: Some("https://regraft.example.com/incidents/shop-1".to_owned()),
            pull_request: Some("https://git.example.com/fleet/pulls/7".to_owned()),
        },
        story: Some(story),
        ..Message::of("prod", &record, &words, world.now).unwrap()
    }
}

pub(crate) fn proposal() -> Message {
    message_after(&[Event::Open, Event::Propose('d')], |_| {})
}

pub(crate) fn end() -> Message {
    let end = Event::End(OutcomeKind::Verified);
    message_after(
        &[Event::Open, Event::Propose('d'), Event::Approve, end],
        |_| {},
    )
}

pub(crate) fn secret(text: &str) -> Secret {
    let text = text.to_owned();
    Secret::new(move || Ok(text.as_str().into()))
}

fn application(mode: Mode) -> Application {
    Application {
        overrides: std::collections::BTreeMap::new(),
        name: "shop".into(),
        repository: "fleet".into(),
        location: Location {
            file: ".regraft/fleet.yaml".to_owned(),
            line: 1,
            column: 1,
        },
        path: "apps/shop".to_owned(),
        clusters: vec!["east".into()],
        namespace: "retail".to_owned(),
        mode,
        prune: Default::default(),
        conflicts: Default::default(),
        suspend: false,
        deletion: Default::default(),
        policy: Default::default(),
        hands_off: Default::default(),
        deployer: None,
        access: Default::default(),
        order: Default::default(),
        build: Default::default(),
        links: Vec::new(),
    }
}

fn incident(number: usize, now: Timestamp) -> Incident {
    let workload = regraft_model::ObjectKey {
        group: "apps".to_owned(),
        kind: "Deployment".to_owned(),
        namespace: "retail".to_owned(),
        name: "web".to_owned(),
    };
    let finding = json!({
        "symptom": {
            "workload": workload,
            "class": FailureClass::ImagePull,
            "template": regraft_model::finding::Template::Newest,
            "evidence": [],
        },
        "since": now,
        "change": "changed",
        "inputs": "",
    });
    Incident {
        id: format!("shop-{number}").as_str().into(),
        application: "shop".into(),
        repository: "fleet".into(),
        branch: "main".into(),
        class: FailureClass::ImagePull.into(),
        seen_at: Revision("b".repeat(40)),
        suspect_tree: TreeId("broken".to_owned()),
        targets: BTreeMap::from([(
            "east".into(),
            vec![serde_json::from_value(finding).unwrap()],
        )]),
        signals: BTreeMap::new(),
        opened_at: now,
        executor: MemberId(2),
        executor_fence: Fence(40),
        phase: Phase::Open,
        phase_since: now,
        deadline: Timestamp(now.0 + 24 * HOUR_MS),
        waits_for: String::new(),
        plan: None,
        guards: vec![],
        rejected: vec![],
        lock: None,
        committed: None,
        committed_at: None,
        approval: None,
        steps: vec![],
        outcome: None,
        ended_at: None,
        diagnosis: None,
        attempts: vec![],
        experiment: String::new(),
        hindsight: None,
        details: None,
        consent: None,
        request: None,
        proposed: None,
    }
}

fn plan(delivery: Delivery, hash: char) -> Plan {
    Plan {
        id: "shop-1.1".into(),
        installation: "i".to_owned(),
        incident: "shop-1".into(),
        application: "shop".into(),
        repository: "fleet".into(),
        branch: "main".into(),
        action: Action::Rollback(Rollback {
            also_restores: Default::default(),
            bot: None,
            versions: Vec::new(),
            restores: Revision("a".repeat(40)),
            suspects: vec![Revision("b".repeat(40))],
            suspect_inputs: BTreeMap::new(),
            restored_inputs: Default::default(),
        }),
        parent: Revision("b".repeat(40)),
        edits: vec![],
        message: "Roll back shop".to_owned(),
        diff_hash: hash.to_string().repeat(64),
        mode: match delivery {
            Delivery::Observe => Mode::Observe,
            Delivery::Propose => Mode::Propose,
            Delivery::Push => Mode::Auto,
        },
        delivery,
        guards: vec![],
        rejected: vec![],
        choice: None,
        also_changes: Default::default(),
        chart_version: None,
    }
}
