//! What members may see of clusters: kinds that nobody lets them list for a while, and credentials that end until somebody
//! renews them. Drawn apart from everything else.
//!
//! The edge goes on for a while without changes of a kind before it says that it cannot see it; what an engine was told
//! is kept here, as it was told, for the checker.

use crate::Options;
use crate::apart::is_drawn;
use crate::faults::Fault;
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::world::{EPOCH_MS, MEMBERS, Occurrence, World};
use regraft_model::apply::{ApplyFailure, ClusterEvent, KindScope, KindVersion, Retry};
use regraft_model::id::ClusterName;
use regraft_model::object::ObjectKey;
use std::collections::{BTreeMap, BTreeSet};

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x7369_6768_7421_2121;
/// Share in percent of worlds with this trouble.
const SHARE: u32 = 25;
/// The first seconds belong to the first sync.
const START_MS: i64 = 20_000;
/// The edge calls a kind unseen when it could not follow it for so long.
const UNSEEN_AFTER_MS: i64 = 10_000;
/// Waits between tries to follow a kind.
const RETRY_MS: (i64, i64) = (100, 5_000);
/// Share in percent of applies in whose midst the credentials end.
const ENDS_AMID_APPLY: u32 = 5;
/// Why a cluster is lost whose server takes no credentials of ours.
const REFUSED: &str = "the API server refuses the token in /run/token: put a valid one there; regraft reads it \
                                  again by itself";

/// Something that a member may not do any more, or may again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Blur {
    /// Members may not list a kind: one of them, or all.
    Kind {
        member: Option<usize>,
        cluster: usize,
        kind: KindVersion,
        for_ms: i64,
    },
    /// The credentials of a member, or of all, end.
    Credentials {
        member: Option<usize>,
        cluster: usize,
        for_ms: i64,
    },
}

/// What one member's connection to a cluster shows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sight {
    /// Kinds that may not be listed.
    forbidden: BTreeSet<KindVersion>,
    /// Kinds whose changes are not told.
    blind: BTreeMap<KindVersion, Blind>,
    /// The server takes no credentials.
    is_refused: bool,
    /// The engine knows that.
    told_refused: bool,
    /// The kinds that the engine was told to be unseen; absent while it was told that the cluster is lost, or nothing.
    pub(crate) known: Option<BTreeSet<KindVersion>>,
}

/// A kind that cannot be followed.
#[derive(Clone, Debug)]
struct Blind {
    /// When it is told as unseen; absent once it was.
    tell_at: Option<i64>,
    /// The engine takes it for listed.
    counts_as_listed: bool,
    /// What was told as there.
    seen: BTreeSet<ObjectKey>,
}

impl Sight {
    /// The connection begins or ends; what may be seen stays as it is.
    pub(crate) fn start_over(&mut self) {
        self.blind.clear();
        self.told_refused = false;
    }

    pub(crate) fn follows(&self, kind: &KindVersion) -> bool {
        !self.blind.contains_key(kind)
    }

    /// Forgets what is not watched any more.
    pub(crate) fn keep_only(&mut self, is_watched: impl Fn(&KindVersion) -> bool) {
        self.blind.retain(|kind, _| is_watched(kind));
    }

    /// Takes down what an engine is told.
    fn note(&mut self, event: &ClusterEvent) {
        match event {
            ClusterEvent::Ready { .. } => self.known = Some(BTreeSet::new()),
            ClusterEvent::Lost { .. } => self.known = None,
            ClusterEvent::Unseen { kind, .. } => {
                let known = self.known.as_mut();
                known.map(|unseen| unseen.insert(kind.clone()));
            }
            ClusterEvent::Listed { kind, .. } | ClusterEvent::NoSuchKind { kind, .. } => {
                let known = self.known.as_mut();
                known.map(|unseen| unseen.remove(kind));
            }
            ClusterEvent::Inventories(_)
            | ClusterEvent::Apis(_)
            | ClusterEvent::Seen(_)
            | ClusterEvent::Gone { .. }
            | ClusterEvent::Foreign(_) => {}
        }
    }
}

impl World {
    pub(crate) fn schedule_blurs(&mut self, seed: u64, options: &Options) {
        let is_planted = options.plant.is_some_and(PlantedBug::is_about_sight);
        if !is_drawn(&mut Rng::new(seed ^ SALT), SHARE, options, is_planted) {
            return;
        }
        self.has_blurs = true;
        let mut at = START_MS;
        while at < self.scenario.chaos_ms {
            let blur = self.draw_blur();
            self.at(EPOCH_MS + at, Occurrence::Begin(Fault::Blur(blur)));
            at += self.rng.range(15_000, 50_000);
        }
    }

    fn draw_blur(&mut self) -> Blur {
        let kinds = [
            ("apps/v1", "Deployment"),
            ("v1", "ConfigMap"),
            ("v1", "ConfigMap"),
            ("v1", "Pod"),
            ("apps/v1", "ReplicaSet"),
            ("autoscaling/v2", "HorizontalPodAutoscaler"),
        ];
        let member = self.rng.chance(40).then(|| self.rng.below(MEMBERS));
        let cluster = self.rng.below(self.clusters.len());
        let for_ms = self.rng.range(3_000, 45_000);
        match (self.rng.chance(65), self.rng.pick(&kinds)) {
            (true, Some((version, kind))) => Blur::Kind {
                member,
                cluster,
                kind: KindVersion::new(version, kind),
                for_ms,
            },
            _ => Blur::Credentials {
                member,
                cluster,
                for_ms,
            },
        }
    }

    /// Credentials may end while a member writes.
    pub(crate) fn blur_apply(&mut self, member: usize, cluster: usize) {
        if self.has_blurs && self.mishap(ENDS_AMID_APPLY) {
            let blur = Blur::Credentials {
                member: Some(member),
                cluster,
                for_ms: self.rng.range(3_000, 30_000),
            };
            let delay = self.rng.range(1, 60);
            self.after(delay, Occurrence::Begin(Fault::Blur(blur)));
        }
    }

    pub(crate) fn blur(&mut self, blur: Blur) {
        let (Blur::Kind {
            member,
            cluster,
            for_ms,
            ..
        }
        | Blur::Credentials {
            member,
            cluster,
            for_ms,
        }) = blur;
        for one in (0..MEMBERS).filter(|one| member.is_none_or(|member| member == *one)) {
            match &blur {
                Blur::Kind { kind, .. } => {
                    let link = self.links.entry((one, cluster)).or_default();
                    link.sight.forbidden.insert(kind.clone());
                    if link.is_up && link.listed.contains(kind) {
                        self.go_blind(one, cluster, kind, true);
                    }
                }
                Blur::Credentials { .. } => {
                    let link = self.links.entry((one, cluster)).or_default();
                    link.sight.is_refused = true;
                    self.doubt_link(one, cluster);
                }
            }
        }
        self.after(for_ms, Occurrence::End(Fault::Blur(blur)));
    }

    /// Somebody gives the permission back, or renews the credentials. The edge finds out by itself.
    pub(crate) fn clear(&mut self, blur: &Blur) {
        let (Blur::Kind {
            member, cluster, ..
        }
        | Blur::Credentials {
            member, cluster, ..
        }) = blur;
        for one in (0..MEMBERS).filter(|one| member.is_none_or(|member| member == *one)) {
            let sight = &mut self.links.entry((one, *cluster)).or_default().sight;
            match blur {
                Blur::Kind { kind, .. } => drop(sight.forbidden.remove(kind)),
                Blur::Credentials { .. } => sight.is_refused = false,
            }
        }
    }

    pub(crate) fn clear_all(&mut self) {
        for link in self.links.values_mut() {
            link.sight.forbidden.clear();
            link.sight.is_refused = false;
        }
    }

    /// Whether a kind that is to be listed cannot be; then it is looked for again and again.
    pub(crate) fn is_forbidden(
        &mut self,
        member: usize,
        cluster: usize,
        kind: &KindVersion,
    ) -> bool {
        let link = self.links.get(&(member, cluster));
        let is_forbidden = link.is_some_and(|link| link.sight.forbidden.contains(kind));
        if is_forbidden {
            self.go_blind(member, cluster, kind, false);
        }
        is_forbidden
    }

    fn go_blind(&mut self, member: usize, cluster: usize, kind: &KindVersion, was_listed: bool) {
        let seen = match was_listed {
            true => self
                .told_of(cluster, kind)
                .map(|object| object.key())
                .collect(),
            false => BTreeSet::new(),
        };
        let blind = Blind {
            tell_at: Some(self.now + UNSEEN_AFTER_MS),
            counts_as_listed: was_listed,
            seen,
        };
        let link = self.links.entry((member, cluster)).or_default();
        let is_new = link.sight.follows(kind);
        link.sight.blind.entry(kind.clone()).or_insert(blind);
        if is_new {
            self.look_again(member, cluster, kind.clone());
        }
    }

    fn look_again(&mut self, member: usize, cluster: usize, kind: KindVersion) {
        let generation = self
            .links
            .get(&(member, cluster))
            .map_or(0, |link| link.generation);
        let delay = self.rng.range(RETRY_MS.0, RETRY_MS.1);
        let look = Occurrence::Look {
            member,
            cluster,
            generation,
            kind,
        };
        self.after(delay, look);
    }

    /// The edge tries again to follow a kind.
    pub(crate) fn look(
        &mut self,
        member: usize,
        cluster: usize,
        generation: u64,
        kind: KindVersion,
    ) {
        let now = self.now;
        let reaches = self.reaches(member, cluster);
        let Some(link) = self.links.get_mut(&(member, cluster)) else {
            return;
        };
        if link.generation != generation || !link.is_up {
            return;
        }
        let is_forbidden =
            !reaches || link.sight.is_refused || link.sight.forbidden.contains(&kind);
        let Some(blind) = link.sight.blind.get_mut(&kind) else {
            return;
        };
        if !is_forbidden {
            let blind = blind.clone();
            link.sight.blind.remove(&kind);
            return self.list_again(member, cluster, kind, &blind);
        }
        if blind.tell_at.take_if(|at| *at <= now).is_some() {
            blind.counts_as_listed = false;
            self.checks.tally.unseen += 1;
            let reason = "forbidden; grant `get`, `list` and `watch`".to_owned();
            let event = ClusterEvent::Unseen {
                kind: kind.clone(),
                reason,
            };
            self.tell(member, cluster, None, event);
        }
        self.look_again(member, cluster, kind);
    }

    /// All that is there, what vanished meanwhile, and that this is all, where the engine waits for that.
    fn list_again(&mut self, member: usize, cluster: usize, kind: KindVersion, blind: &Blind) {
        let there: Vec<_> = self.told_of(cluster, &kind).cloned().collect();
        let keys: BTreeSet<_> = there.iter().map(|object| object.key()).collect();
        for object in there {
            let lane = Some(object.key());
            self.tell(member, cluster, lane, ClusterEvent::Seen(object));
        }
        for key in blind.seen.difference(&keys).cloned() {
            let kind = kind.clone();
            self.tell(
                member,
                cluster,
                Some(key.clone()),
                ClusterEvent::Gone { kind, key },
            );
        }
        if !blind.counts_as_listed {
            let scope = KindScope::Namespaced;
            self.tell(member, cluster, None, ClusterEvent::Listed { kind, scope });
        }
    }

    /// The failure of a request whose credentials the server refuses; the edge then gives the connection up.
    pub(crate) fn refuses(&mut self, member: usize, cluster: usize) -> Option<ApplyFailure> {
        let link = self.links.get(&(member, cluster))?;
        if !link.sight.is_refused || !link.is_up || !self.reaches(member, cluster) {
            return None;
        }
        self.checks.tally.unauthorized += 1;
        self.start_over(member, cluster);
        Some(ApplyFailure {
            key: None,
            retry: Retry::Waiting,
            reason: "Unauthorized".to_owned(),
            message: REFUSED.to_owned(),
        })
    }

    /// Why a connection that is up is given up.
    pub(crate) fn why_lost(&mut self, member: usize, cluster: usize) -> String {
        let sight = &mut self.links.entry((member, cluster)).or_default().sight;
        sight.told_refused = sight.is_refused;
        match sight.is_refused {
            true => REFUSED.to_owned(),
            false => "no sign of life".to_owned(),
        }
    }

    /// Whether a connection cannot be made because the server refuses the credentials. That is told once.
    pub(crate) fn is_turned_away(&mut self, member: usize, cluster: usize) -> bool {
        let Some(link) = self.links.get_mut(&(member, cluster)) else {
            return false;
        };
        let is_refused = link.sight.is_refused;
        if is_refused && !std::mem::replace(&mut link.sight.told_refused, true) {
            let reason = REFUSED.to_owned();
            self.tell(member, cluster, None, ClusterEvent::Lost { reason });
        }
        is_refused
    }

    /// Takes down what a member's engine is told of a cluster.
    pub(crate) fn note_sight(&mut self, member: usize, name: &ClusterName, event: &ClusterEvent) {
        if let Some(cluster) = self.cluster_number(name) {
            let link = self.links.entry((member, cluster)).or_default();
            link.sight.note(event);
        }
    }
}
