//! Sends events to the engine, routes its effects to the state, Git and the cluster, and moves the clock.

use super::World;
use regraft_engine::{Effect, Event, Level, Proof, Role};
use regraft_model::{MemberId, Timestamp};
use regraft_remedy::Record;
use std::collections::VecDeque;

impl World {
    /// Sends an event, and then all answers, until the engine is idle. Returns every effect but the proposals.
    pub(crate) fn send(&mut self, event: Event) -> Vec<Effect> {
        self.run(VecDeque::from([vec![event]]))
    }

    /// Sends events one after the other. Git and the cluster answer only after the last one.
    pub(super) fn send_all(&mut self, events: Vec<Event>) -> Vec<Effect> {
        self.run(events.into_iter().map(|event| vec![event]).collect())
    }

    /// Lets seconds pass, with a tick in each.
    pub(crate) fn wait(&mut self, seconds: i64) -> Vec<Effect> {
        (0..seconds).flat_map(|_| self.advance(1000)).collect()
    }

    /// Waits until a condition holds, for at most five minutes.
    #[track_caller]
    pub(crate) fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        for _ in 0..300 {
            if holds(self) {
                return;
            }
            self.wait(1);
        }
        let (statuses, writes) = (&self.view().statuses, &self.cluster.writes);
        let steps = Vec::from_iter(
            self.view()
                .incidents
                .values()
                .map(|incident| &incident.steps),
        );
        assert!(holds(self), "{statuses:#?} {steps:#?} {writes:?}");
    }

    /// Moves the clock in one step, and ticks once. The member has proof that its state is the majority's.
    pub(crate) fn advance(&mut self, millis: i64) -> Vec<Effect> {
        self.advance_behind(millis, 0)
    }

    /// The same, but the majority has applied this many entries more than the engine has received.
    pub(crate) fn advance_behind(&mut self, millis: i64, entries: u64) -> Vec<Effect> {
        self.now += millis;
        let members = Vec::from_iter((1..=self.members).map(MemberId));
        let heard = members
            .iter()
            .filter(|member| Some(**member) != self.unheard);
        let role = Role {
            leader: Some(MemberId(1)),
            silent_ms: heard.map(|member| (*member, 0)).collect(),
            members,
            places: self
                .places
                .iter()
                .map(|(id, cluster)| (*id, (*cluster).into()))
                .collect(),
            confirmed: Some(Proof {
                at: Timestamp(self.now),
                index: self.state.index + entries,
            }),
        };
        // One batch, as in a member: both events share one reconcile.
        self.run(VecDeque::from([vec![Event::Role(role), Event::Tick]]))
    }

    /// The same without a new proof.
    pub(crate) fn advance_unconfirmed(&mut self, millis: i64) -> Vec<Effect> {
        self.now += millis;
        self.send(Event::Tick)
    }

    fn run(&mut self, mut batches: VecDeque<Vec<Event>>) -> Vec<Effect> {
        let mut effects = Vec::new();
        for performed in 0.. {
            while let Some(batch) = batches.pop_front() {
                self.step(batch, &mut effects);
            }
            let Some(effect) = effects.get(performed) else {
                break;
            };
            batches.extend(self.perform(effect).into_iter().map(|event| vec![event]));
        }
        effects
    }

    /// Hands the engine a batch, and then the answers that come at once: those of the state and of dry runs.
    fn step(&mut self, batch: Vec<Event>, effects: &mut Vec<Effect>) {
        let now = Timestamp(self.now);
        let mut batches = VecDeque::from([batch]);
        while let Some(batch) = batches.pop_front() {
            for effect in self.engine.on(batch, now) {
                let mut answers = self.state.answer(&effect, now);
                answers.extend(self.cluster.admit(&effect));
                batches.extend(answers.into_iter().map(|event| vec![event]));
                if !matches!(effect, Effect::Propose { .. }) {
                    effects.push(effect);
                }
            }
        }
    }

    fn perform(&mut self, effect: &Effect) -> Vec<Event> {
        match effect {
            Effect::Say {
                level: Level::Page | Level::Fault,
                subject,
                message,
            } => {
                self.pages.push((subject.clone(), message.clone()));
            }
            // Every record of every test has to come back from the disk unchanged.
            Effect::Record(record) => {
                let stored = serde_json::to_vec(record).unwrap();
                assert_eq!(serde_json::from_slice::<Record>(&stored).unwrap(), **record);
            }
            _ => {}
        }
        let mut answers = self.cluster.answer(effect);
        answers.extend(self.logs.answer(effect, self.now));
        answers.extend(self.git.answer(effect, Timestamp(self.now)));
        answers
    }
}
