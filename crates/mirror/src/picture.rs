//! The objects and Events that each cluster should show.

use super::collection::{Knowledge, Wanted};
use super::duty::{self, Duty, Me};
use super::notice::{self, Notice};
use super::text::Audience;
use super::{application, incident};
use regraft_api::{ApplicationDocument, IncidentDocument, Story};
use regraft_cluster::MirrorKind;
use regraft_model::health::Health;
use regraft_model::id::{ApplicationName, ClusterName, IncidentId, TargetKey};
use regraft_model::incident::Incident;
use regraft_model::time::Timestamp;
use regraft_state::view::View;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Ended incidents that one cluster shows, beside unresolved ones: a list that people still read. `regraft get incidents` has more.
pub(super) const ENDED_MAX: usize = 50;

/// The part of the state that this member mirrors.
pub struct Facts {
    installation: String,
    duties: BTreeMap<ClusterName, Duty>,
    clusters: BTreeSet<ClusterName>,
    targets: BTreeMap<ClusterName, Vec<ApplicationDocument>>,
    /// The targets whose new member has not reported yet. It does so within a minute, if only that their health is unknown.
    changing_member: BTreeSet<TargetKey>,
    /// The incidents of each cluster, newest first.
    shown: BTreeMap<ClusterName, Vec<IncidentId>>,
    /// The incidents that any cluster shows. The caller adds their suspects.
    pub incidents: BTreeMap<IncidentId, IncidentDocument>,
}

/// Pages that tell more about an incident.
#[derive(Clone, Debug, Default)]
pub struct Links {
    /// Its page in the dashboard.
    pub dashboard: Option<String>,
    /// The pull request that proposes its repair.
    pub pull_request: Option<String>,
}

/// Everything that one cluster should show.
#[derive(Debug, PartialEq, Eq)]
pub struct Picture {
    pub(super) installation: String,
    pub(super) duty: Duty,
    pub(super) applications: BTreeMap<String, Wanted>,
    pub(super) incidents: BTreeMap<String, Wanted>,
    /// Oldest first.
    pub(super) notices: Vec<Notice>,
    /// When the same state gives other objects.
    pub(super) expires_at: Option<Timestamp>,
}

impl Facts {
    /// Reads what this member has to show in the `mirrored` clusters.
    pub fn of(view: &View, me: Me, mirrored: &BTreeSet<ClusterName>) -> Self {
        let all = regraft_api::applications(view);
        let mut facts = Self {
            installation: view.installation.clone().unwrap_or_default(),
            duties: BTreeMap::new(),
            clusters: view.clusters.keys().cloned().collect(),
            targets: BTreeMap::new(),
            changing_member: view
                .assignments
                .keys()
                .filter(|key| regraft_api::is_changing_member(view, key))
                .cloned()
                .collect(),
            shown: BTreeMap::new(),
            incidents: BTreeMap::new(),
        };
        if view.installation.is_some() {
            facts.duties = duty::duties(view, &all, me, mirrored);
        }
        for duty in facts.duties.values() {
            let Duty::Show { cluster, .. } = duty else {
                continue;
            };
            let shown = shown_in(view, cluster);
            for incident in &shown {
                let known = facts.incidents.entry(incident.id.clone());
                known.or_insert_with(|| regraft_api::incident(view, incident, String::new()));
            }
            let ids = shown.iter().map(|it| it.id.clone());
            facts.shown.insert(cluster.clone(), ids.collect());
            facts.targets.insert(cluster.clone(), Vec::new());
        }
        for target in all {
            if let Some(targets) = facts.targets.get_mut(&target.cluster) {
                targets.push(target);
            }
        }
        facts
    }

    /// By the name of the credentials. The time only decides which Events are too old, and which health is still pending.
    pub fn pictures(
        &self,
        links: &BTreeMap<IncidentId, Links>,
        now: Timestamp,
    ) -> BTreeMap<ClusterName, Picture> {
        let picture = |(name, duty): (&ClusterName, &Duty)| {
            let mut picture = Picture {
                installation: self.installation.clone(),
                duty: duty.clone(),
                applications: BTreeMap::new(),
                incidents: BTreeMap::new(),
                notices: Vec::new(),
                expires_at: None,
            };
            if let Duty::Show { cluster, .. } = duty {
                self.draw(&mut picture, cluster, links, now);
                picture.notices.retain(|it| it.is_recent(now));
                picture.notices.sort_by_key(|it| it.at);
            }
            (name.clone(), picture)
        };
        self.duties.iter().map(picture).collect()
    }

    fn draw(
        &self,
        picture: &mut Picture,
        cluster: &ClusterName,
        links: &BTreeMap<IncidentId, Links>,
        now: Timestamp,
    ) {
        let audience = Audience {
            installation: &self.installation,
            cluster,
            fleet: &self.clusters,
            withheld: &[],
        };
        let mut open: BTreeMap<&ApplicationName, &IncidentId> = BTreeMap::new();
        let shown = self.shown.get(cluster).into_iter().flatten();
        for document in shown.filter_map(|id| self.incidents.get(id)) {
            let (id, application) = (&document.incident.id, &document.incident.application);
            if document.incident.is_open() {
                open.entry(application).or_insert(id);
            }
            let withheld = &withheld(&document.incident, cluster);
            let audience = Audience {
                withheld,
                ..audience
            };
            let story = story_in(document, cluster);
            let links = links.get(id).cloned().unwrap_or_default();
            let object = incident::object(&story, &links, audience);
            picture.incidents.insert(id.to_string(), object);
            let notices = notice::notices(&story, document.veto.as_ref(), audience);
            picture.notices.extend(notices);
        }
        for target in self.targets.get(cluster).into_iter().flatten() {
            let mut object = application::object(target, open.get(&target.name).copied(), audience);
            if let Some(until) = application::pending_until(target).filter(|it| now < *it) {
                object = object.knowing(Knowledge::Pending);
                picture.expires_at = picture.expires_at.into_iter().chain([until]).min();
            }
            // Each restart of a member would otherwise write all of its targets twice.
            if self
                .changing_member
                .contains(&TargetKey::new(&target.name, cluster))
                && target.health != Health::Unknown
            {
                object = object.knowing(Knowledge::Pending);
            }
            picture.applications.insert(target.name.to_string(), object);
        }
    }
}

impl Picture {
    pub(super) fn objects(&self, kind: MirrorKind) -> &BTreeMap<String, Wanted> {
        match kind {
            MirrorKind::Application => &self.applications,
            MirrorKind::Incident => &self.incidents,
        }
    }
}

fn shown_in<'a>(view: &'a View, cluster: &ClusterName) -> Vec<&'a Incident> {
    let shows =
        |it: &&Incident| it.targets.contains_key(cluster) || it.signals.contains_key(cluster);
    let all = view.incidents.values().filter(shows);
    let (mut open, mut ended): (Vec<_>, Vec<_>) = all.partition(|it| it.is_open());
    open.sort_by_key(|it| Reverse(it.opened_at));
    ended.sort_by_key(|it| Reverse(it.ended_at));
    let is_kept = |(rank, incident): &(usize, &Incident)| {
        *rank < ENDED_MAX || regraft_api::unresolved(view, incident).is_some()
    };
    let kept = ended.into_iter().enumerate().filter(is_kept);
    open.extend(kept.map(|(_, incident)| incident));
    open
}

/// The texts of other clusters' evidence that this cluster does not show too. The longest comes first: after a part of it
/// was replaced, its rest would stay.
fn withheld<'a>(incident: &'a Incident, cluster: &ClusterName) -> Vec<&'a str> {
    let texts = |name: &ClusterName| {
        let findings = incident.targets.get(name).into_iter().flatten();
        let found = findings.flat_map(|it| {
            it.symptom
                .evidence
                .iter()
                .map(|it| &it.text)
                .chain([&it.outside])
        });
        let signals = incident.signals.get(name).into_iter().flatten();
        let of_findings = incident
            .targets
            .get(name)
            .into_iter()
            .flatten()
            .flat_map(|it| &it.clues);
        let clues = of_findings.chain(signals.clone().flat_map(|it| &it.clues));
        found
            .chain(signals.map(|it| &it.evidence))
            .chain(clues.map(|it| &it.text))
            .map(String::as_str)
    };
    let own: BTreeSet<&str> = texts(cluster).chain([""]).collect();
    let names = incident.targets.keys().chain(incident.signals.keys());
    let all: BTreeSet<&str> = names.flat_map(texts).collect();
    let mut others: Vec<&str> = all.difference(&own).copied().collect();
    others.sort_by_key(|it| Reverse(it.len()));
    others
}

/// The story from the evidence of one cluster.
fn story_in(document: &IncidentDocument, cluster: &ClusterName) -> Story {
    let mut document = document.clone();
    let incident = &mut document.incident;
    if incident.targets.keys().any(|name| name != cluster) {
        // A diagnosis sums all clusters, and its subjects may be nodes or services of another one.
        let hypotheses = incident
            .diagnosis
            .iter_mut()
            .flat_map(|it| &mut it.hypotheses);
        hypotheses.for_each(|it| it.subject.clear());
    }
    incident.targets.retain(|name, _| name == cluster);
    incident.signals.retain(|name, _| name == cluster);
    Story::of(&document)
}
