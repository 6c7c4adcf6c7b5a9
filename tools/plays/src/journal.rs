//! Keeps the watch events and the container logs of the whole cluster.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Seek};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use anyhow::Result;
use regraft_plays::{Log, WatchEvent};
use regraft_testbed::{ApiClient, unix_time_ms};
use serde_json::Value;

use crate::{locked, text};

const WATCHED: &[(&str, &str)] = &[
    (
        "api/v1",
        "namespaces nodes pods services configmaps secrets persistentvolumeclaims events",
    ),
    (
        "apis/apps/v1",
        "deployments replicasets statefulsets controllerrevisions",
    ),
    ("apis/discovery.k8s.io/v1", "endpointslices"),
    ("apis/networking.k8s.io/v1", "ingresses"),
    (
        "apis/traefik.io/v1alpha1",
        "ingressroutes middlewares tlsoptions serverstransports",
    ),
    ("apis/argoproj.io/v1alpha1", "applications appprojects"),
];

#[derive(Clone, Default)]
pub(crate) struct Journal {
    /// By the namespace that an object concerns, and its UID. An empty namespace concerns all sites.
    events: Arc<Mutex<BTreeMap<String, Histories>>>,
    /// An open file outlives its pod.
    logs: Arc<Mutex<BTreeMap<PathBuf, File>>>,
}

type Histories = BTreeMap<String, Vec<Arc<WatchEvent>>>;

impl Journal {
    /// Its watches end with the API server.
    pub(crate) fn start(api: &ApiClient) -> Result<Self> {
        let journal = Self::default();
        for (group, plurals) in WATCHED {
            for plural in plurals.split(' ') {
                let (events, journal) =
                    (api.watch(&format!("/{group}/{plural}"))?, journal.clone());
                std::thread::spawn(move || events.for_each(|event| journal.add(event)));
            }
        }
        Ok(journal)
    }

    fn add(&self, mut event: Value) {
        let object = event["object"].take();
        let namespace = match text(&object["kind"]) {
            "Namespace" => &object["metadata"]["name"],
            "Application" => &object["spec"]["destination"]["namespace"],
            "AppProject" => &Value::Null,
            _ => &object["metadata"]["namespace"],
        };
        let mut all = locked(&self.events);
        let histories = all.entry(text(namespace).to_owned()).or_default();
        let history = histories.entry(text(&object["metadata"]["uid"]).to_owned());
        history.or_default().push(Arc::new(WatchEvent {
            at_ms: unix_time_ms(),
            is_deleted: event["type"] == "DELETED",
            object,
        }));
    }

    /// The objects of a kind that exist now, in the namespaces that the filter accepts.
    pub(crate) fn list(
        &self,
        kind: &str,
        accepts: impl Fn(&String) -> bool,
    ) -> Vec<Arc<WatchEvent>> {
        let all = locked(&self.events);
        let namespaces = all.iter().filter(|(namespace, _)| accepts(namespace));
        let newest = namespaces
            .flat_map(|(_, histories)| histories.values().filter_map(|history| history.last()));
        newest
            .filter(|event| !event.is_deleted && event.object["kind"] == kind)
            .cloned()
            .collect()
    }

    /// The objects at a moment, and their changes since. The Events of earlier plays are left out.
    pub(crate) fn events(&self, namespaces: &[String], from_ms: i64) -> Vec<WatchEvent> {
        let all = locked(&self.events);
        let own = all
            .iter()
            .filter(|(namespace, _)| namespace.is_empty() || namespaces.contains(namespace));
        let mut events = Vec::new();
        for history in own.flat_map(|(_, histories)| histories.values()) {
            let (before, after) =
                history.split_at(history.partition_point(|event| event.at_ms < from_ms));
            let first = before
                .last()
                .filter(|event| !event.is_deleted && event.object["kind"] != "Event");
            events.extend(
                first
                    .into_iter()
                    .chain(after)
                    .map(|event| WatchEvent::clone(event)),
            );
        }
        events.sort_by_key(|event| event.at_ms);
        events
    }

    /// Opens the new files in a node's folder of logs: `NAMESPACE_POD_UID/CONTAINER/RESTARTS.log`.
    pub(crate) fn open_logs(&self, folder: &Path) {
        let children = |path: PathBuf| {
            let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
            entries.map(|entry| entry.path())
        };
        let mut logs = locked(&self.logs);
        for path in children(folder.to_owned())
            .flat_map(children)
            .flat_map(children)
        {
            if !logs.contains_key(&path)
                && let Ok(file) = File::open(&path)
            {
                logs.insert(path, file);
            }
        }
    }

    pub(crate) fn logs(&self, namespaces: &[String], from_ms: i64) -> Vec<Log> {
        let read = |(path, mut file): (&PathBuf, &File)| {
            let mut parts = path.to_str()?.strip_suffix(".log")?.rsplit(['/', '_']);
            let (restarts, container, uid) = (parts.next()?, parts.next()?, parts.next()?);
            let namespace = parts.nth(1)?.to_owned();
            if !namespaces.contains(&namespace) {
                return None;
            }
            file.rewind().ok()?;
            let lines = BufReader::new(file).split(b'\n').map_while(Result::ok);
            let lines = lines.filter_map(|line| parse_line(&String::from_utf8_lossy(&line)));
            Some(Log {
                namespace,
                uid: uid.to_owned(),
                container: container.to_owned(),
                restarts: restarts.parse().ok()?,
                lines: lines.filter(|(at_ms, _)| *at_ms >= from_ms).collect(),
            })
        };
        let logs = locked(&self.logs);
        logs.iter()
            .filter_map(read)
            .filter(|log| !log.lines.is_empty())
            .collect()
    }
}

/// A container runtime writes `TIME STREAM FLAG TEXT`.
fn parse_line(line: &str) -> Option<(i64, String)> {
    let mut fields = line.splitn(4, ' ');
    let at: jiff::Timestamp = fields.next()?.parse().ok()?;
    Some((at.as_millisecond(), fields.nth(2)?.to_owned()))
}
