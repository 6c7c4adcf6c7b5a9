//! Worlds in which several teams release bad images within the same minute, often during a storm. Nobody else commits there,
//! and no cluster is lost, so every bad release has to be healed.

use crate::check::is_settled;
use crate::content::{Content, Flavour, Image};
use crate::faults::{Fault, START_MS};
use crate::people::Deed;
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario, Theme};
use crate::world::{EPOCH_MS, Occurrence, World};
use crate::{Options, Troubles};
use regraft_model::config::Mode;
use regraft_model::incident::{OutcomeKind, Phase};
use regraft_model::source::BlobId;
use regraft_model::{Incident, IncidentId};
use regraft_state::command::{Command, Transition};
use std::collections::BTreeMap;

/// Promised beside the invariants.
const HEALING: &str =
    "healing: a bad release with a cause of its own is healed or proposed in bounded time";
const APPROVALS: &str = "approvals: an approved proposal is committed or waits";

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x7465_616d_776f_726b;
/// Share in percent of the worlds that are of this kind.
const SHARE: u32 = 15;
/// The applications that get bad releases.
const TEAMS: [&str; 3] = ["shop", "cart", "mail"];
/// The applications that nobody changes. Storms hit them; each has a worker.
const NEIGHBOURS: [&str; 2] = ["auth", "feed"];
/// How long a release may wait for its repair: a rollout's deadline, or the verification of another repair, and a dead member.
const HEALED_WITHIN_MS: i64 = 75_000;
/// Longer than that, so that the checker sees a repair that waits for a false storm.
const STORM_WINDOW_S: u64 = 150;
/// From the end of a round's storm to the next round: time for three repairs, one after the other.
const ROUND_MS: i64 = 110_000;
/// No round begins later.
const LAST_ROUND_MS: i64 = 170_000;
/// The default `approvalTimeout`. In a world with a past, all members are away for longer.
const APPROVAL_LASTS_MS: i64 = 24 * 3_600_000;
/// Interval of the checker.
const CHECK_MS: i64 = 2_000;

/// A bad release that is still on the tracked branch.
#[derive(Clone, Debug)]
struct BadRelease {
    path: String,
    blob: BlobId,
    /// When it last had a good reason to be there.
    excused_at: i64,
}

/// The bad releases that regraft still has to heal, by application.
#[derive(Clone, Debug, Default)]
pub(crate) struct Teams {
    unhealed: BTreeMap<String, BadRelease>,
}

/// Draws whether a world is of this kind, and fits its scenario. Returns the options for all other draws.
pub(crate) fn draw(seed: u64, options: &Options, scenario: &mut Scenario) -> Options {
    let mut rng = Rng::new(seed ^ SALT);
    let is_drawn = rng.chance(SHARE) && options.troubles == Troubles::Some;
    let is_wanted = options.plant.map_or(is_drawn, PlantedBug::is_about_storms);
    if !is_wanted && options.troubles != Troubles::Teams {
        return *options;
    }
    let planned = |name: &str, mode, has_worker| Planned {
        name: name.to_owned(),
        clusters: scenario.clusters.clone(),
        mode,
        prune: true,
        delete: false,
        has_worker,
        extras: 0,
    };
    let teams = TEAMS.map(|name| {
        let mode = if rng.chance(30) {
            Mode::Propose
        } else {
            Mode::Auto
        };
        planned(name, mode, false)
    });
    let neighbours = NEIGHBOURS.map(|name| planned(name, Mode::Auto, true));
    scenario.applications = teams.into_iter().chain(neighbours).collect();
    (scenario.theme, scenario.spite) = (Theme::Teams, 0);
    let policy = &mut scenario.policy;
    (policy.max_actions_per_hour, policy.max_same_action_per_day) = (100, 100);
    policy.storm_window = STORM_WINDOW_S;
    Options {
        troubles: Troubles::Teams,
        ..*options
    }
}

impl World {
    /// Draws rounds of bad releases, and returns when the last one is over.
    pub(crate) fn schedule_teams(&mut self) -> i64 {
        let mut begin = START_MS + 15_000;
        self.at(EPOCH_MS + begin, Occurrence::CheckHealing);
        while begin < LAST_ROUND_MS {
            let end = self.draw_neighbours(begin) + ROUND_MS;
            let resting = self.rng.below(2 * TEAMS.len());
            for (_, name) in TEAMS.iter().enumerate().filter(|(nth, _)| *nth != resting) {
                let application = (*name).to_owned();
                let at = EPOCH_MS + begin + self.rng.range(0, 20_000);
                self.at(at, Occurrence::Do(Deed::ReleaseBad { application }));
            }
            let mut at = begin;
            while at < end {
                at += self.rng.range(8_000, 30_000);
                self.at(EPOCH_MS + at, Occurrence::Do(Deed::Approve));
            }
            let at = self.rng.range(begin, end - ROUND_MS / 2);
            self.draw_member(EPOCH_MS + at);
            begin = end;
        }
        begin
    }

    /// Lets none, a few or all of the neighbours' workloads crash in a round. Returns when its storm is over.
    fn draw_neighbours(&mut self, begin: i64) -> i64 {
        let all = NEIGHBOURS.map(|name| [name.to_owned(), format!("{name}-worker")]);
        let mut workloads = all.concat();
        let from = begin + self.rng.range(-8_000, 30_000);
        // Some outlast an incident's deadline, and the storm's window.
        let longest_ms = if self.rng.chance(30) { 190_000 } else { 60_000 };
        let for_ms = self.rng.range(longest_ms / 2, longest_ms);
        let over = match self.rng.below(4) {
            0 => return begin,
            1 => {
                workloads.truncate(1 + self.rng.below(2));
                begin
            }
            _ => from + for_ms,
        };
        let crash = Fault::Crashes { workloads, for_ms };
        self.at(EPOCH_MS + from, Occurrence::Begin(crash));
        over
    }

    /// A team releases an image that is certain to fail, unless its last release is still being looked after.
    pub(crate) fn release_bad(&mut self, application: &str) {
        let view = &self.raft.view;
        let mut statuses = view.statuses.values();
        let is_ready = statuses
            .all(|status| status.key.application.as_str() != application || is_settled(status))
            && view.open_incidents(&application.into()).next().is_none()
            && !self.teams.unhealed.contains_key(application);
        let file = self.tip_contents(application).pop().filter(|_| is_ready);
        let Some((path, Content::Deployment(mut workload))) = file else {
            return;
        };
        let flavour = *self.rng.pick(Flavour::BAD).unwrap_or(&Flavour::Crash);
        // An image that regraft has reverted before would be a veto.
        let version = (self.now - EPOCH_MS).unsigned_abs();
        workload.image = Image { version, flavour };
        let blob = self.remote.store.blob(Content::Deployment(workload));
        let message = format!("Deploy {application} v{version} ({flavour:?})");
        self.change(&message, [(path.clone(), Some(blob.clone()))]);
        let release = BadRelease {
            path,
            blob,
            excused_at: self.now,
        };
        self.teams.unhealed.insert(application.to_owned(), release);
    }

    /// The clock of a bad release starts again while a true storm lasts, while its proposal waits for a person, and when the
    /// repair of another one lands: there is one repair at a time.
    pub(crate) fn check_healing(&mut self) {
        if self.is_calm {
            self.teams.unhealed.clear();
            return;
        }
        let (files, is_storm) = (self.remote.tip_files(), self.is_storm());
        let unhealed = &mut self.teams.unhealed;
        let before = unhealed.len();
        unhealed.retain(|_, release| files.get(&release.path) == Some(&release.blob));
        let healed = before - unhealed.len();
        self.checks.tally.releases_healed += u64::try_from(healed).unwrap_or(0);
        let mut overdue = None;
        for (application, release) in unhealed {
            let name = application.as_str().into();
            let incident = self.raft.view.open_incidents(&name).next();
            let is_proposed = incident.is_some_and(|open| {
                open.phase == Phase::Proposed && !open.is_approved() && !open.is_queued()
            });
            if is_storm || is_proposed || healed > 0 {
                release.excused_at = self.now;
            } else if self.now - release.excused_at > HEALED_WITHIN_MS {
                let waits_for = incident.map_or("an incident", |open| open.waits_for.as_str());
                overdue = Some(format!(
                    "the release of {application} is not healed after {HEALED_WITHIN_MS} ms, and waits for {waits_for}"
                ));
            }
        }
        if let Some(message) = overdue {
            self.fail_promise(None, HEALING, message);
        }
        self.after(CHECK_MS, Occurrence::CheckHealing);
    }

    /// Ground truth: something outside Git makes enough workloads crash for a storm.
    fn is_storm(&self) -> bool {
        let fewest = usize::try_from(self.scenario.policy.storm_workloads).unwrap_or(usize::MAX);
        let mut troubles = self.clusters.iter().flat_map(|cluster| &cluster.troubles);
        troubles.any(|trouble| self.now < trouble.until && trouble.workloads.len() >= fewest)
    }

    /// Whether an engine gives up on a bad release or, in any world, on a proposal that it knows to be approved.
    pub(crate) fn check_given_up(&mut self, member: usize, command: &Command) {
        let Some((id, message)) = given_up(command) else {
            return;
        };
        let engine = self.members[member].engine.as_ref();
        let known = engine.and_then(|engine| engine.view().incidents.get(id));
        let uncommitted = |incident: &&Incident| incident.committed.is_none();
        let Some(incident) = known.filter(uncommitted) else {
            return;
        };
        let approved_at = incident.approval.as_ref().map(|approval| approval.at);
        let lasts =
            approved_at.is_some_and(|at| self.clock(member).millis_since(at) < APPROVAL_LASTS_MS);
        let is_rewritten = self
            .remote
            .tip()
            .zip(incident.plan.as_ref())
            .is_some_and(|(tip, plan)| !self.remote.store.descends(tip, &plan.parent));
        let promise = if incident.is_approved() && lasts && !is_rewritten {
            APPROVALS
        } else if self
            .teams
            .unhealed
            .contains_key(incident.application.as_str())
        {
            HEALING
        } else {
            return;
        };
        self.fail_promise(None, promise, format!("{id} is given up: {message}"));
    }
}

/// The incident that a command leaves to people, and why.
fn given_up(command: &Command) -> Option<(&IncidentId, &str)> {
    let Command::Advance {
        incident,
        transition,
        ..
    } = command
    else {
        return None;
    };
    match &**transition {
        Transition::End {
            outcome: OutcomeKind::Escalated | OutcomeKind::Expired,
            message,
            ..
        } => Some((incident, message)),
        _ => None,
    }
}
