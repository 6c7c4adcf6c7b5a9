//! What regraft promises while one member is sick. Each checker says what it finds broken.

use super::story::Story;
use crate::world::World;
use regraft_model::ability::AbilityKind;

/// Three well members need a poll, `confirmFor` and a few seconds from a release to its revert. A sick one may add a minute.
const REVERTED_WITHIN_MS: i64 = 155_000 + 60_000;
/// By this time after the revert, a sick member has tried its work and lost it, and the revert has reached every cluster.
const RELIEVED_WITHIN_MS: i64 = 120_000;
/// A member recovers after its probes have passed for 30 s, and they may be 30 s apart.
const BACK_WITHIN_MS: i64 = 150_000;
/// Twice the number of targets: each may move away and back.
const MAX_MOVES: usize = 12;

const SUSPICION: &str = "suspicion: no well member counts as sick";

type Checker = fn(&World) -> Option<String>;

const PROMISES: [(&str, Checker); 5] = [
    (
        "repair: a sick member delays a repair by at most a minute",
        late_repair,
    ),
    (
        "relief: a sick member is reported, and holds no work that it cannot do",
        kept_work,
    ),
    (SUSPICION, false_sickness),
    ("calm: one illness moves no work in circles", restlessness),
    (
        "return: a member that has recovered gets work again",
        idleness,
    ),
];

impl World {
    pub(super) fn check_sickness(&mut self) {
        for (promise, checker) in PROMISES {
            if let Some(message) = checker(self) {
                self.fail_promise(None, promise, message);
            }
        }
    }

    /// The one of these promises that also holds in the outage of a source.
    pub(super) fn check_suspicion(&mut self) {
        if let Some(message) = false_sickness(self) {
            self.fail_promise(None, SUSPICION, message);
        }
    }
}

impl Story {
    pub(super) fn relief_due_at(&self) -> Option<i64> {
        let (_, since) = self.illness.as_ref()?;
        Some(self.reverted_at?.max(*since) + RELIEVED_WITHIN_MS)
    }
}

fn late_repair(world: &World) -> Option<String> {
    let story = &world.sick.story;
    if story.reverted_at.is_some() {
        let is_late = !story.is_in_effect && world.now >= story.relief_due_at()?;
        return is_late.then(|| "the revert has not reached every cluster".to_owned());
    }
    (world.now >= story.release_at? + REVERTED_WITHIN_MS)
        .then(|| "the release is not reverted".to_owned())
}

fn kept_work(world: &World) -> Option<String> {
    let (story, view) = (&world.sick.story, &world.raft.view);
    let (illness, _) = story.illness.as_ref()?;
    if story.cured_at.is_some() || world.now < story.relief_due_at()? {
        return None;
    }
    let (id, ability) = (world.members[illness.member].id, &illness.ability);
    let is_general = matches!(ability.kind, AbilityKind::Disk | AbilityKind::Fetch);
    let mut held = view.assignments.values().filter(|it| it.member == id);
    let mut executed = view.incidents.values().filter(|it| it.executor == id);
    let report = view.report_of(id, ability);
    let problem = if !report.is_some_and(|report| report.condition.is_sick()) {
        "does not count as sick"
    } else if held.any(|it| is_general || it.target.cluster.as_str() == ability.subject) {
        "holds a target"
    } else if (is_general || ability.kind == AbilityKind::Push) && executed.any(|it| it.is_open()) {
        "executes an incident"
    } else if is_general && world.raft.leader == Some(illness.member) {
        "leads"
    } else {
        return None;
    };
    Some(format!("member {id} cannot {ability}, and {problem}"))
}

fn false_sickness(world: &World) -> Option<String> {
    let illness = world.sick.story.illness.as_ref();
    let is_ill = |member: &usize| match &world.sick.outage {
        Some(outage) => outage.may_sicken(*member),
        None => illness.is_some_and(|(illness, _)| illness.member == *member),
    };
    let ill = (0..world.members.len()).filter(is_ill);
    let ill = Vec::from_iter(ill.map(|member| world.members[member].id));
    let mut sicknesses = world.raft.view.sicknesses();
    let wrong = sicknesses.find(|sickness| !ill.contains(&sickness.member))?;
    Some(format!("member {} can {}", wrong.member, wrong.ability))
}

fn restlessness(world: &World) -> Option<String> {
    let (moves, handovers) = (world.sick.story.moves, world.sick.story.handovers);
    (moves > MAX_MOVES || handovers > 1)
        .then(|| format!("targets have moved {moves} times, and the lead {handovers} times"))
}

fn idleness(world: &World) -> Option<String> {
    let story = &world.sick.story;
    // Targets do not move to even the load while a failure is being confirmed, or has an open incident.
    let since = story.cured_at?.max(story.busy_at);
    (world.now >= since + BACK_WITHIN_MS && !world.is_back_at_work())
        .then(|| format!("it has no target, or {:?}", world.raft.view.abilities))
}
