//! An Alertmanager whose alerts come and go, that people silence again and again, and that sometimes does not answer.

use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::world::{EPOCH_MS, World};
use crate::{Options, apart};
use regraft_engine::Effect;
use regraft_engine::alerts::{
    Alert, Alertmanager, Answer, Coverage, Matcher, Operator, Silence, WhenUnreachable,
};
use regraft_model::time::{Seconds, Timestamp};
use std::collections::BTreeSet;

/// Promised beside the invariants.
const HANDS_OFF: &str = "silences: a member that knows of a silence, or cannot know, commits only what a person approved";
/// Share of the worlds that have an Alertmanager, in percent.
const SHARE: u32 = 15;
/// Sets its random numbers apart from those of other troubles.
const SALT: u64 = 0x5113_9ce5;
/// How long its answer stays the same.
const SPELL_MS: (i64, i64) = (5_000, 40_000);

/// What the Alertmanager answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Spell {
    Open,
    Silenced,
    Away,
}

pub(crate) struct Silences {
    rng: Rng,
    spell: Spell,
    until: i64,
    /// Members that may commit, by their last poll.
    free: BTreeSet<usize>,
}

impl Silences {
    /// A world with another planted bug has none: silences would only hide the bug.
    pub(crate) fn drawn(seed: u64, options: &Options) -> Option<Self> {
        let mut rng = Rng::new(seed ^ SALT);
        let is_planted = options.plant == Some(PlantedBug::UnknownIsUnsilenced);
        let is_there = apart::is_drawn(&mut rng, SHARE, options, is_planted)
            && (is_planted || options.plant.is_none());
        is_there.then(|| Self {
            rng,
            spell: Spell::Open,
            until: 0,
            free: BTreeSet::new(),
        })
    }
}

impl World {
    /// A member that has just started has no answer yet.
    pub(crate) fn await_alerts(&mut self, member: usize) {
        if let (Some(silences), Some(engine)) =
            (&mut self.silences, &mut self.members[member].engine)
        {
            silences.free.remove(&member);
            engine.hear(vec![unasked()]);
        }
    }

    /// A member polls.
    pub(crate) fn poll_alerts(&mut self, member: usize) {
        let at = self.clock(member);
        let hides_failures = self.is_planted(PlantedBug::UnknownIsUnsilenced);
        let (Some(silences), Some(engine)) = (&mut self.silences, &mut self.members[member].engine)
        else {
            return;
        };
        if self.is_calm {
            silences.spell = Spell::Open;
        } else if self.now >= silences.until {
            let spells = [
                Spell::Open,
                Spell::Open,
                Spell::Silenced,
                Spell::Silenced,
                Spell::Away,
            ];
            silences.spell = silences.rng.pick(&spells).copied().unwrap_or(Spell::Open);
            silences.until = self.now + silences.rng.range(SPELL_MS.0, SPELL_MS.1);
        }
        // Each spell has an alert of its own for each application, so alerts begin in every phase of an incident.
        let name = format!("Alert{}", silences.until);
        let applications = self.scenario.applications.iter();
        let alerts = applications.filter_map(|it| alert(&name, &it.name, at));
        let silence = (silences.spell == Spell::Silenced).then(silence);
        let mut alertmanager = unasked();
        alertmanager.polled(match silences.spell {
            Spell::Away if !hides_failures => Err("connection refused".to_owned()),
            Spell::Open | Spell::Silenced | Spell::Away => Ok(Answer {
                at,
                alerts: alerts.collect(),
                silences: silence.into_iter().collect(),
            }),
        });
        engine.hear(vec![alertmanager]);
        match silences.spell {
            Spell::Open => silences.free.insert(member),
            Spell::Silenced | Spell::Away => silences.free.remove(&member),
        };
    }

    pub(crate) fn check_silences(&mut self, member: usize, effect: &Effect) {
        let (Some(silences), Effect::Commit { incident, .. }) = (&self.silences, effect) else {
            return;
        };
        let known = self.raft.view.incidents.get(incident);
        let is_exempt =
            known.is_some_and(|found| found.approval.is_some() || found.was_made_worse());
        if !silences.free.contains(&member) && !is_exempt {
            let message = format!("member {} commits for {incident}", member + 1);
            self.fail_promise(None, HANDS_OFF, message);
        }
    }
}

fn unasked() -> Alertmanager {
    let coverage = Coverage {
        clusters: [].into(),
        cluster_label: "cluster".to_owned(),
        cluster_values: [].into(),
        when_unreachable: WhenUnreachable::Wait,
        fresh_for: Seconds(10),
    };
    Alertmanager::new("main".to_owned(), coverage)
}

fn alert(name: &str, application: &str, at: Timestamp) -> Option<Alert> {
    let labels = [("alertname", name), ("application", application)];
    let labels = labels.map(|(label, value)| (label.to_owned(), value.to_owned()));
    Alert::new(&labels.into(), "cluster", "", at)
}

/// Every application runs in `eu`. Those that fail elsewhere too keep their deadlines.
fn silence() -> Silence {
    let matcher = Matcher::new("cluster".to_owned(), Operator::Equal, "eu".to_owned());
    let always = Timestamp::default()..Timestamp(2 * EPOCH_MS);
    Silence::new("s1", "ada", "maintenance", always, vec![matcher])
}
