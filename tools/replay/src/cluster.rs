//! The recorded cluster: its watches and its logs. An apply ends when the recorded one had its effect.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use regraft_cluster::recorded;
use regraft_engine::Event;
use regraft_engine::logs::{LogError, LogPart, LogRead, LogRequest, Tail};
use regraft_model::apply::{
    ApplyOutcome, ApplyRequest, ClusterEvent, KindScope, KindVersion, Written,
};
use regraft_model::object::{APPLICATION_LABEL, DIGEST_ANNOTATION, INSTALLATION_ANNOTATION};
use regraft_model::{Object, ObjectKey, Seconds, Timestamp};
use regraft_plays::{CLUSTER, Log, WatchEvent};

/// An apply that the recording does not show ends after this time.
const APPLY_BOUND: Seconds = Seconds(20);
/// The bounds of a member's read of a log.
const MAX_LINES: usize = 500;
const MAX_BYTES: usize = 256 * 1024;

pub(crate) struct Cluster<'a> {
    pub(crate) installation: String,
    coming: VecDeque<WatchEvent>,
    logs: &'a [Log],
    live: BTreeMap<ObjectKey, Object>,
    /// Empty before the first request.
    watched: BTreeSet<KindVersion>,
    applies: Vec<(Timestamp, ApplyRequest)>,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(events: Vec<WatchEvent>, logs: &'a [Log]) -> Self {
        let mut annotations = events
            .iter()
            .map(|event| &event.object["metadata"]["annotations"]);
        let installation = annotations.find_map(|all| all[INSTALLATION_ANNOTATION].as_str());
        Self {
            installation: installation.unwrap_or("replay").to_owned(),
            coming: events.into(),
            logs,
            live: BTreeMap::new(),
            watched: BTreeSet::new(),
            applies: Vec::new(),
        }
    }

    pub(crate) fn next_at(&self) -> Option<Timestamp> {
        self.coming.front().map(|event| Timestamp(event.at_ms))
    }

    pub(crate) fn advance(&mut self, now: Timestamp) -> Vec<Event> {
        let mut reports = Vec::new();
        while let Some(event) = self.coming.pop_front_if(|event| event.at_ms <= now.0) {
            let object = Object(event.object);
            let (kind, key) = (KindVersion::of(&object), object.key());
            if event.is_deleted {
                self.live.remove(&key);
                let gone = ClusterEvent::Gone { kind, key };
                reports.extend(self.reports(&object, |_| gone.clone()));
            } else {
                reports.extend(self.reports(&object, ClusterEvent::Seen));
                self.live.insert(key, object);
            }
        }
        reports
            .into_iter()
            .map(in_cluster)
            .chain(self.ended_applies(now))
            .collect()
    }

    pub(crate) fn watch(&mut self, mut kinds: BTreeSet<KindVersion>) -> Vec<Event> {
        kinds.extend(
            KindVersion::ALWAYS_WATCHED.map(|(version, kind)| KindVersion::new(version, kind)),
        );
        let before = std::mem::replace(&mut self.watched, kinds);
        let mut reports = Vec::new();
        if before.is_empty() {
            let (uid, version) = (CLUSTER.to_owned(), String::new());
            reports.extend([
                ClusterEvent::Ready { uid, version },
                ClusterEvent::Inventories(BTreeMap::new()),
            ]);
        }
        let new = self
            .live
            .values()
            .filter(|object| !before.contains(&KindVersion::of(object)));
        reports.extend(new.flat_map(|object| self.reports(object, ClusterEvent::Seen)));
        let new = self
            .watched
            .difference(&before)
            .filter(|kind| **kind != KindVersion::deployers());
        reports.extend(new.cloned().map(listed));
        for (group, kind) in recorded::foreign_kinds(&self.watched) {
            let example = self
                .live
                .iter()
                .find(|(key, _)| key.group == group && key.kind == kind);
            let report = match example {
                Some((_, object)) => listed(KindVersion::of(object)),
                None => ClusterEvent::NoSuchKind {
                    kind: KindVersion::new(&format!("{group}/v1"), kind),
                    served_otherwise: false,
                },
            };
            reports.push(ClusterEvent::Foreign(Box::new(report)));
        }
        reports.into_iter().map(in_cluster).collect()
    }

    fn reports(
        &self,
        object: &Object,
        report: impl Fn(Object) -> ClusterEvent,
    ) -> Vec<ClusterEvent> {
        let kind = KindVersion::of(object);
        let is_selected = match object.kind() {
            _ if self.watched.is_empty() => return Vec::new(),
            "Event" => object.text("/type") == "Warning",
            _ if kind.is_always_watched() || object.label(APPLICATION_LABEL).is_some() => true,
            _ => self.watched.contains(&KindVersion::deployers()) && kind.is_shared(),
        };
        let own = Some(object).filter(|_| is_selected && self.watched.contains(&kind));
        let foreign = recorded::as_foreign(&self.watched, object).map(&report);
        let foreign = foreign.map(|event| ClusterEvent::Foreign(Box::new(event)));
        own.and_then(recorded::trimmed)
            .map(&report)
            .into_iter()
            .chain(foreign)
            .collect()
    }

    pub(crate) fn apply(&mut self, request: ApplyRequest, now: Timestamp) {
        self.applies.push((now.plus(APPLY_BOUND), request));
    }

    fn ended_applies(&mut self, now: Timestamp) -> Vec<Event> {
        let live = &self.live;
        let ended = self.applies.extract_if(.., |(until, request)| {
            let is_written = |wanted: &Object| {
                let digest = live
                    .get(&wanted.key())
                    .and_then(|object| object.annotation(DIGEST_ANNOTATION));
                digest == wanted.annotation(DIGEST_ANNOTATION)
            };
            let is_pruned = request.prune.iter().all(|(key, _)| !live.contains_key(key));
            now >= *until || (is_pruned && staged(request).all(is_written))
        });
        let outcome = |(_, request): (_, ApplyRequest)| {
            let objects =
                staged(&request).filter_map(|wanted| recorded::trimmed(live.get(&wanted.key())?));
            Event::Applied(ApplyOutcome {
                objects: objects.map(|object| (object, Written::Written)).collect(),
                number: request.number,
                target: request.target,
                revision: request.revision,
                pruned: request.prune.into_iter().map(|(key, _)| key).collect(),
                failures: Vec::new(),
            })
        };
        ended.map(outcome).collect()
    }

    pub(crate) fn read_logs(&self, request: Box<LogRequest>, now: Timestamp) -> Event {
        let tails = request
            .reads
            .iter()
            .map(|read| self.tail(&request.workload.namespace, read, now));
        let tails = tails
            .map(|tail| tail.ok_or(LogError::Unavailable))
            .collect();
        Event::LogsRead { request, tails }
    }

    fn tail(&self, namespace: &str, read: &LogRead, now: Timestamp) -> Option<Tail> {
        let is_wanted = |key: &ObjectKey| {
            key.kind == "Pod" && key.namespace == namespace && key.name == read.pod
        };
        let (_, pod) = self.live.iter().find(|(key, _)| is_wanted(key))?;
        let mut containers = pod.list("/status/containerStatuses").iter();
        let status = containers.find(|status| status["name"] == *read.container)?;
        status.get("containerID")?;
        // A waiting container has no run of its own, so its previous run is the newest.
        let goes_back = matches!(
            read.part,
            LogPart::End {
                is_previous: true,
                ..
            }
        ) && status["state"]["waiting"].is_null();
        let restarts = status["restartCount"]
            .as_u64()?
            .checked_sub(goes_back.into())?;
        let mut logs = self.logs.iter();
        let log = logs.find(|log| {
            log.uid == pod.uid() && log.container == read.container && log.restarts == restarts
        });
        let lines = log.map_or(&[][..], |log| &log.lines);
        let place = |limit_ms| lines.partition_point(|(at_ms, _)| *at_ms < limit_ms);
        let first = match read.part {
            LogPart::From(ago) => place(now.0 - ago.as_millis()),
            _ => place(now.0).saturating_sub(MAX_LINES),
        };
        let mut text = String::new();
        for (at_ms, line) in &lines[first..place(now.0)] {
            if text.len() < MAX_BYTES {
                text += &format!(
                    "{:.9} {line}\n",
                    jiff::Timestamp::from_millisecond(*at_ms).ok()?
                );
            }
        }
        Tail::parse(&text)
    }
}

fn staged(request: &ApplyRequest) -> impl Iterator<Item = &Object> {
    let all = request.stages.iter().flat_map(|stage| &stage.objects);
    all.map(|staged| &staged.object)
}

fn listed(kind: KindVersion) -> ClusterEvent {
    let scope = match kind.kind.as_str() {
        "Node" | "Namespace" => KindScope::Cluster,
        _ => KindScope::Namespaced,
    };
    ClusterEvent::Listed { kind, scope }
}

fn in_cluster(event: ClusterEvent) -> Event {
    let cluster = CLUSTER.into();
    Event::Cluster { cluster, event }
}
