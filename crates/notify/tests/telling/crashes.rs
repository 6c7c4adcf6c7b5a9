//! Any life of an incident, with any attempt refused, unanswered, or cut by a crash after any step.

use crate::world::Event::{
    self, Approve, Become, Commit, End, Lock, Observe, Open, Propose, Withdraw,
};
use crate::world::{HOUR_MS, Listener, MINUTE_MS, World};
use proptest::prelude::*;
use proptest::sample::select;
use regraft_api::Severity;
use regraft_model::incident::OutcomeKind::{Escalated, Recovered, Verified, Vetoed};
use regraft_model::{Health, Mode};
use regraft_notify::{Message, Record, Status, Style, Words};
use std::collections::{BTreeSet, VecDeque};

const HEALED: Event = Become(Health::Healthy);
const LIVES: [&[Event]; 6] = [
    &[Open, Lock, Commit, HEALED, End(Verified)],
    &[
        Open,
        Propose('a'),
        Withdraw,
        Propose('b'),
        Approve,
        Lock,
        Commit,
        HEALED,
        End(Verified),
    ],
    &[Open, Propose('a'), End(Escalated), HEALED],
    &[Open, Propose('a'), End(Vetoed), HEALED],
    &[Open, Observe, HEALED, End(Recovered)],
    &[Open, Lock, Commit, End(Escalated), HEALED],
];

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The next event of the incidents.
    Play,
    Pass(i64),
    Attempt(Fate),
    /// With a crash after `since` is stored, or without.
    Tidy {
        is_cut: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Confirmed,
    Refused,
    /// A crash after the claim, or a request that got lost.
    CutBeforeArrival,
    /// A crash before the confirmation, or an answer that got lost.
    CutAfterArrival,
}

/// A message with the same id, severity and status is the same message.
type Identity = (String, Severity, Status);

struct Run {
    world: World,
    listener: Listener,
    arrived: BTreeSet<Identity>,
    confirmed: BTreeSet<Identity>,
    /// What the receiver shows as going on. An alert of another severity is another alert.
    firing: BTreeSet<(String, Option<Severity>)>,
    /// The subjects of all claims.
    claimed: BTreeSet<String>,
}

impl Run {
    fn attempt(&mut self, fate: Fate) -> bool {
        let due = self.listener.due(&self.world);
        assert_eq!(due, self.listener.due(&self.world));
        let Some(due) = due.first() else { return false };
        let key = due.about.key.clone();
        let claimed = Record::claiming(self.listener.records.get(&key), due, self.world.now);
        let stored: Record =
            serde_json::from_str(&serde_json::to_string(&claimed).unwrap()).unwrap();
        let message = Message::of("prod", &stored, &Words::default(), self.world.now).unwrap();
        let identity = (message.id(), due.change.severity, due.change.status);
        assert!(
            !self.confirmed.contains(&identity),
            "{identity:?} was confirmed"
        );
        assert!(
            message.is_repeat || !self.arrived.contains(&identity),
            "{identity:?} is an unmarked repeat"
        );
        let is_alert = self.listener.style != Style::Feed;
        assert!(!is_alert || due.change.status == Status::Firing || self.claimed.contains(&key));
        if matches!(fate, Fate::Confirmed | Fate::CutAfterArrival) {
            self.arrived.insert(identity.clone());
            let alert = (key.clone(), is_alert.then_some(due.change.severity));
            match due.change.status {
                Status::Firing => self.firing.insert(alert),
                Status::Resolved => self.firing.remove(&alert),
            };
        }
        let kept = match fate {
            Fate::Refused => return true,
            Fate::Confirmed => {
                self.confirmed.insert(identity);
                stored.confirmed(None)
            }
            Fate::CutBeforeArrival | Fate::CutAfterArrival => stored,
        };
        self.claimed.insert(key.clone());
        self.listener.records.insert(key, kept);
        true
    }

    /// The receiver works again, and every claim has lapsed.
    fn recover(&mut self) {
        self.world.pass(6 * MINUTE_MS);
        let attempts = (0..100)
            .take_while(|_| self.attempt(Fate::Confirmed))
            .count();
        assert!(attempts < 100, "something stays due");
    }
}

fn step() -> impl Strategy<Value = Step> {
    let fates = [
        Fate::Confirmed,
        Fate::Refused,
        Fate::CutBeforeArrival,
        Fate::CutAfterArrival,
    ];
    prop_oneof![
        3 => Just(Step::Play),
        3 => select(vec![1000, 6000, 11 * MINUTE_MS]).prop_map(Step::Pass),
        5 => select(fates.to_vec()).prop_map(Step::Attempt),
        2 => any::<bool>().prop_map(|is_cut| Step::Tidy { is_cut }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, failure_persistence: None, rng_seed: proptest::test_runner::RngSeed::Fixed(25), ..ProptestConfig::default() })]

    #[test]
    fn no_crash_loses_a_page_or_an_end_and_none_doubles_a_message_unmarked(
        lives in prop::collection::vec(select(LIVES.to_vec()), 1..3),
        style in select(vec![Style::Feed, Style::Pager, Style::Alerts]),
        severity in select(Severity::ALL),
        steps in prop::collection::vec(step(), 0..60),
    ) {
        let world = World::new(Mode::Auto);
        let listener = Listener::new(&world, style, severity);
        let (arrived, confirmed, firing, claimed) = Default::default();
        let mut run = Run { world, listener, arrived, confirmed, firing, claimed };
        let mut events: VecDeque<Event> = lives.concat().into();
        for step in steps {
            match step {
                Step::Play => events.pop_front().into_iter().for_each(|it| run.world.play(it)),
                Step::Pass(span_ms) => run.world.pass(span_ms),
                Step::Attempt(fate) => _ = run.attempt(fate),
                Step::Tidy { is_cut: true } => run.listener.since = run.listener.tidying(&run.world).since,
                Step::Tidy { is_cut: false } => run.listener.tidy(&run.world),
            }
        }
        run.recover();
        if !run.world.view.incidents.is_empty() && run.world.status("east").health != Health::Healthy {
            let story = run.world.story();
            let is_page = story.can_approve || story.outcome == Some(Escalated);
            let is_paged = run.arrived.iter().any(|it| it.0.contains(story.id.as_str()) && it.1 == Severity::Critical);
            prop_assert!(!is_page || (is_paged && run.firing.iter().any(|it| it.0 == story.id.as_str())));
        }

        events.into_iter().for_each(|it| run.world.play(it));
        run.recover();
        prop_assert_eq!(&run.firing, &BTreeSet::new());
        if style == Style::Feed && severity < Severity::Critical {
            let ends = run.arrived.iter().filter(|it| it.2 == Status::Resolved);
            prop_assert_eq!(ends.count(), lives.len());
        }

        run.world.pass(2 * HOUR_MS);
        run.listener.tidy(&run.world);
        prop_assert_eq!(run.listener.records.len(), 0);
        prop_assert_eq!(run.listener.due(&run.world), []);
    }
}
