//! Worlds in which no member reaches one of three clusters for a while, although it may still serve its users. They have the
//! default Policy with `failover`. Meanwhile a member may crash, a release may fail, a person may scale a workload, and a client
//! may hold a lock.

use crate::content::{Content, Flavour, Policy, Strategy, Workload};
use crate::faults::Fault;
use crate::people::Deed;
use crate::rng::Rng;
use crate::scenario::{Planned, Scenario, Theme};
use crate::world::{EPOCH_MS, MEMBERS, Occurrence, World};
use crate::{Options, Troubles};
use regraft_engine::Event;
use regraft_model::config::Mode;
use regraft_model::{
    Incident, LockScope, Object, ObjectKey, Revision, StepReason, TargetKey, Timestamp,
};
use regraft_state::operation::{Acquire, CloseSession, Request};
use regraft_state::view;
use std::collections::BTreeMap;
use std::ops::Range;

const NEVER_FEWER: &str = "replicas: no cluster runs fewer than a person has asked for";
const IN_TIME: &str =
    "failover: one commit scales all workloads within 90 s of a loss, and none follows a blip";
const RETURN: &str = "failback: replicas stay while the users of a lost cluster need them, and then return to a person's number";
const PAGED: &str = "lock: a failover waits quietly behind a client's lock, and pages";

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x7061_7274_6974_696f;
const CLUSTERS: [&str; 3] = ["eu", "us", "ap"];
/// The application with two workloads, which a person may scale.
const SCALED: &str = "shop";
/// The application that may get a bad release.
const RELEASED: &str = "cart";
/// The strategy and the replicas of every workload.
pub(crate) const SHAPE: (Strategy, i64) = (Strategy::Rolling, 2);
/// Interval of the checkers.
const FOLLOW_MS: i64 = 1_000;
const COMMITTED_WITHIN_MS: i64 = 90_000;
/// A shorter partition is a blip.
const BLIP_MS: i64 = 20_000;
/// A commit reaches a cluster in sight within this time.
const APPLIED_WITHIN_MS: i64 = 90_000;
/// The default of `scaleBackAfter`, and the time for a commit.
const RETURNED_WITHIN_MS: i64 = 1_800_000 + 600_000;
/// A client holds its lock for this long.
const LOCKED_MS: i64 = 130_000;
/// Most plans that an incident may drop meanwhile.
const MAX_REPLANS: usize = 10;
/// The baselines are shared by then.
const READY_WITHIN_MS: i64 = 1_800_000;

/// The story of such a world. Its times count from the start of the partition.
#[derive(Debug)]
pub(crate) struct Partition {
    cluster: usize,
    lasts_ms: i64,
    /// Whether a load balancer sends the cluster's users to the others meanwhile.
    moves_users: bool,
    crash_after_ms: Option<i64>,
    release_after_ms: Option<i64>,
    /// When a person scales a workload, and to how many replicas.
    by_hand: Option<(i64, i64)>,
    /// Whether a client locks an application from the start.
    is_locked: bool,
    /// The world's times of the partition, once it has begun.
    span: Option<Range<i64>>,
    /// The world's time of the person's commit.
    scaled_at: Option<i64>,
}

impl Partition {
    /// Draws such a world if the options ask for one, and fits its scenario.
    pub(crate) fn drawn(seed: u64, options: &Options, scenario: &mut Scenario) -> Option<Self> {
        if options.troubles != Troubles::Partitions {
            return None;
        }
        scenario.clusters = CLUSTERS.map(str::to_owned).to_vec();
        let planned = |name: &str| Planned {
            name: name.to_owned(),
            clusters: scenario.clusters.clone(),
            mode: Mode::Auto,
            prune: true,
            delete: false,
            has_worker: name == SCALED,
            extras: 0,
        };
        scenario.applications = [SCALED, RELEASED].map(planned).to_vec();
        scenario.policy = Policy {
            has_failover: true,
            ..Policy::documented_defaults()
        };
        (scenario.theme, scenario.spite) = (Theme::Partitions, 0);
        let mut rng = Rng::new(seed ^ SALT);
        let lasts_ms = match seed % 4 {
            0 => rng.range(2_000, 2 * COMMITTED_WITHIN_MS),
            1 | 2 => rng.range(2 * COMMITTED_WITHIN_MS, 900_000),
            _ => rng.range(RETURNED_WITHIN_MS, 3_000_000),
        };
        Some(Self {
            cluster: rng.below(CLUSTERS.len()),
            lasts_ms,
            moves_users: rng.chance(40),
            crash_after_ms: rng.chance(60).then(|| rng.range(0, 50_000)),
            release_after_ms: rng.chance(30).then(|| rng.range(0, 40_000)),
            by_hand: rng
                .chance(40)
                .then(|| (rng.range(0, lasts_ms), [1, 3, 7][rng.below(3)])),
            is_locked: lasts_ms > 2 * LOCKED_MS && rng.chance(15),
            span: None,
            scaled_at: None,
        })
    }

    /// The lowest and the newest number that a person has asked for.
    fn asked_for(&self, workload: &str) -> (i64, i64) {
        let by_hand = self
            .by_hand
            .filter(|_| workload == SCALED && self.scaled_at.is_some());
        let newest = by_hand.map_or(SHAPE.1, |(_, replicas)| replicas);
        (newest.min(SHAPE.1), newest)
    }
}

impl World {
    pub(crate) fn follow_partition(&mut self) {
        match self
            .partition
            .as_ref()
            .and_then(|partition| partition.span.clone())
        {
            Some(span) => {
                self.play_partition(&span);
                self.end_lock(&span);
                self.check_replicas(&span);
                self.check_failover(&span);
                if self.now >= span.end + COMMITTED_WITHIN_MS && self.has_returned() {
                    return self.end_partition();
                } else if self.now > span.end + RETURNED_WITHIN_MS {
                    self.fail_promise(
                        None,
                        RETURN,
                        format!("replicas are still {:?}", self.replicas()),
                    );
                }
            }
            None if self.is_all_verified() && self.has_shared_loads() => self.begin_partition(),
            None if self.now > EPOCH_MS + READY_WITHIN_MS => {
                self.fail(None, "no baselines are shared".to_owned())
            }
            None => {}
        }
        self.after(FOLLOW_MS, Occurrence::FollowPartition);
    }

    /// Only these worlds answer: in all others, every cluster has a history of its own.
    pub(crate) fn recall(
        &mut self,
        member: usize,
        life: u64,
        target: TargetKey,
        workload: ObjectKey,
    ) {
        if let Ok(told) = view::baselines(&self.raft.store, &target.application, &workload.name) {
            self.deliver_after(
                5,
                member,
                life,
                Event::Recalled {
                    target,
                    workload,
                    told,
                },
            );
        }
    }

    /// The object as the manifests have it, if its replicas are a floor that a recorded head sets for the cluster. A commit that
    /// changes only floors changes no inputs, so an apply may still name the revision before it.
    pub(crate) fn without_floor(
        &self,
        (target, revision): (&TargetKey, &Revision),
        object: &Object,
    ) -> Option<Object> {
        let (written, _) = self.replicas_in_git((target, revision), object.name())?;
        let mut object = object.clone();
        let replicas = std::mem::replace(object.0.pointer_mut("/spec/replicas")?, written.into());
        let has_floor = |head| {
            self.replicas_in_git((target, head), object.name())
                .is_some_and(|(_, floor)| replicas == floor)
        };
        (replicas.as_i64() > Some(written) && self.checks.heads.keys().any(has_floor))
            .then_some(object)
    }

    /// The replicas of a workload in its manifest, and its floor in the Application, which is 0 if there is none.
    pub(crate) fn replicas_in_git(
        &self,
        (target, revision): (&TargetKey, &Revision),
        name: &str,
    ) -> Option<(i64, i64)> {
        let files = &self.remote.store.get(revision)?.files;
        let content = |path: String| self.remote.store.content(files.get(&path)?);
        let application = &target.application;
        let Content::Deployment(workload) = content(format!("apps/{application}/{name}.yaml"))?
        else {
            return None;
        };
        let text = content(format!(".regraft/{application}.yaml"))?.text();
        let (_, definition) = regraft_render::values("application.yaml", text.as_bytes()).pop()?;
        let floors = &definition["spec"]["overrides"][target.cluster.as_str()]["atLeast"];
        Some((
            workload.replicas,
            floors["replicas"][name].as_i64().unwrap_or(0),
        ))
    }

    fn has_shared_loads(&self) -> bool {
        let shared = view::all_baselines(&self.raft.store).unwrap_or_default();
        let of_clusters = shared.values().flat_map(|shared| shared.known.values());
        of_clusters
            .filter(|metrics| metrics.contains_key("requests"))
            .count()
            == self.replicas().len()
    }

    fn begin_partition(&mut self) {
        let Some(partition) = &mut self.partition else {
            return;
        };
        partition.span = Some(self.now..self.now + partition.lasts_ms);
        let Partition {
            cluster,
            lasts_ms: for_ms,
            crash_after_ms,
            release_after_ms,
            is_locked,
            ..
        } = *partition;
        if is_locked {
            let lock = Acquire {
                scope: LockScope::Application(SCALED.into()).to_string(),
                permits: 1,
                ..Acquire::default()
            };
            self.request_as_client(1, Request::Acquire(lock));
        }
        for member in 0..MEMBERS {
            self.after(
                0,
                Occurrence::Begin(Fault::CutLink {
                    member,
                    cluster,
                    for_ms,
                }),
            );
        }
        if let Some(after_ms) = crash_after_ms {
            let member = self.rng.below(MEMBERS);
            self.after(after_ms, Occurrence::Begin(Fault::Crash { member }));
        }
        if let Some(after_ms) = release_after_ms {
            let (service, flavour) = (RELEASED, Flavour::Crash);
            self.after(
                after_ms,
                Occurrence::Do(Deed::ReleaseService { service, flavour }),
            );
        }
    }

    fn play_partition(&mut self, span: &Range<i64>) {
        let Some(partition) = &mut self.partition else {
            return;
        };
        self.traffic.deserted =
            (partition.moves_users && span.contains(&self.now)).then_some(partition.cluster);
        let is_due = |(after_ms, _): &(i64, i64)| {
            partition.scaled_at.is_none() && self.now >= span.start + after_ms
        };
        let Some((_, replicas)) = partition.by_hand.filter(is_due) else {
            return;
        };
        partition.scaled_at = Some(self.now);
        for (path, content) in self.tip_contents(SCALED) {
            if let Content::Deployment(workload) = content
                && workload.name == SCALED
            {
                let blob = self.remote.store.blob(Content::Deployment(Workload {
                    replicas,
                    ..workload
                }));
                self.change("Scale by hand", [(path, Some(blob))]);
            }
        }
    }

    /// Ends the client's lock when its time is over. The failover must have paged by then.
    fn end_lock(&mut self, span: &Range<i64>) {
        let is_locked = self.partition.as_ref().is_some_and(|it| it.is_locked);
        if !is_locked || !(0..FOLLOW_MS).contains(&(self.now - span.start - LOCKED_MS)) {
            return;
        }
        let has_waited = |incident: &Incident| {
            let replans = incident.steps.iter();
            let replans = replans.filter(|step| step.is(StepReason::Replanned));
            incident.class.is_failover()
                && incident.has_paged_since(Timestamp::default())
                && replans.count() <= MAX_REPLANS
        };
        if !self.raft.view.incidents.values().any(has_waited) {
            let message = "the failover has not paged, or has planned too often";
            self.fail_promise(None, PAGED, message.to_owned());
        }
        *self.checks.tally.partitions.entry("locks").or_default() += 1;
        self.request_as_client(2, Request::CloseSession(CloseSession { session: 1 }));
    }

    /// The replicas of each workload, by the number of its cluster and its name.
    fn replicas(&self) -> BTreeMap<(usize, String), i64> {
        let all = self.clusters.iter().flat_map(|cluster| {
            let workloads = cluster
                .objects
                .values()
                .filter(|object| object.kind() == "Deployment");
            workloads.map(|workload| {
                (
                    (cluster.number, workload.name().to_owned()),
                    workload.desired_pods(),
                )
            })
        });
        all.collect()
    }

    fn check_replicas(&mut self, span: &Range<i64>) {
        let Some(partition) = &self.partition else {
            return;
        };
        let problem = self
            .replicas()
            .into_iter()
            .find_map(|((cluster, name), replicas)| {
                let (lowest, newest) = partition.asked_for(&name);
                let in_sight_since = if cluster == partition.cluster {
                    span.end
                } else {
                    span.start
                };
                let has_arrived = self.now
                    >= partition.scaled_at.unwrap_or(0).max(in_sight_since) + APPLIED_WITHIN_MS;
                let is_needed = partition.moves_users
                    && cluster != partition.cluster
                    && (span.start + 2 * COMMITTED_WITHIN_MS..span.end).contains(&self.now)
                    && newest == SHAPE.1;
                let promise = if replicas < if has_arrived { newest } else { lowest } {
                    NEVER_FEWER
                } else if is_needed && replicas == SHAPE.1 {
                    RETURN
                } else {
                    return None;
                };
                Some((
                    promise,
                    format!("{name} has {replicas} replicas in {}", CLUSTERS[cluster]),
                ))
            });
        if let Some((promise, message)) = problem {
            self.fail_promise(None, promise, message);
        }
    }

    fn check_failover(&mut self, span: &Range<i64>) {
        let actions = self
            .checks
            .landed
            .iter()
            .filter_map(|landed| landed.action.as_ref());
        let commits = actions
            .filter(|action| action.as_str() == "failover")
            .count();
        // A target gets a later commit if a person's new replicas are on their way at the first, or if its member has just crashed.
        let late = self.partition.as_ref().map_or(0, |partition| {
            usize::from(partition.scaled_at.is_some())
                + usize::from(partition.crash_after_ms >= Some(BLIP_MS))
        });
        let is_locked = self.partition.as_ref().is_some_and(|it| it.is_locked);
        let due_after_ms = match is_locked {
            true => LOCKED_MS + BLIP_MS,
            false => COMMITTED_WITHIN_MS,
        };
        let allowed = match span.end - span.start {
            ..BLIP_MS => 0..=0,
            _ if is_locked && self.now < span.start + LOCKED_MS => 0..=0,
            COMMITTED_WITHIN_MS.. if self.now >= span.start + due_after_ms => 1..=1 + late,
            _ => 0..=1 + late,
        };
        if !allowed.contains(&commits) {
            let message = format!(
                "{commits} commits {} ms after a partition of {} ms began",
                self.now - span.start,
                span.end - span.start
            );
            self.fail_promise(None, IN_TIME, message);
        }
    }

    fn has_returned(&self) -> bool {
        let is_asked_for = |((_, name), replicas): (&(usize, String), &i64)| {
            self.partition
                .as_ref()
                .is_some_and(|partition| partition.asked_for(name).1 == *replicas)
        };
        self.replicas().iter().all(is_asked_for)
            && !self.raft.view.incidents.values().any(Incident::is_open)
    }

    fn end_partition(&mut self) {
        let has_landed = |word: &str| {
            let mut actions = self
                .checks
                .landed
                .iter()
                .filter_map(|landed| Some((landed.action.as_ref()?, landed.at)));
            actions
                .find(|(action, _)| action.as_str() == word)
                .map(|(_, at)| at)
        };
        let ended_at = self
            .partition
            .as_ref()
            .and_then(|partition| Some(partition.span.as_ref()?.end));
        let (raised, lowered) = (has_landed("failover"), has_landed("failback"));
        for (situation, is_reached) in [
            ("blips", raised.is_none()),
            ("failbacks after a return", lowered > ended_at),
            (
                "failbacks for lack of load",
                lowered.is_some() && lowered < ended_at,
            ),
            (
                "reverts beside a failover",
                raised.is_some() && has_landed("rollback").is_some(),
            ),
        ] {
            *self.checks.tally.partitions.entry(situation).or_default() += u64::from(is_reached);
        }
        self.check_log();
        self.is_over = true;
    }
}
