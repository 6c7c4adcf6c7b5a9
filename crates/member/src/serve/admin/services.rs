//! The metrics of workloads. Samples are in no replicated state: the member that looks after a cluster knows them, and is
//! asked.

use super::refusal::Refusal;
use super::{peers, read};
use crate::serve::member::Member;
use crate::serve::rights::Rights;
use regraft_api::{
    Experience, MetricDocument, OwnDocument, PointDocument, ServiceDocument, ServiceState,
    ServicesDocument,
};
use regraft_config::Peer;
use regraft_engine::{Scope, ServiceMetrics};
use regraft_model::id::{MemberId, TargetKey};
use regraft_model::impact::ImpactStage;
use regraft_model::measure::Metric;
use regraft_signals::metrics::{Grade, Unknown, Verdict, figure};
use regraft_signals::monitor::{self, OwnReading, Point};
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use std::collections::BTreeMap;

pub(super) async fn services(
    member: &Member,
    rights: &Rights,
    request: wire::ServicesRequest,
) -> Result<wire::Document, Refusal> {
    let view = read::fresh(member, rights, wire::Consistency::Stale.into()).await?;
    let mut targets: Vec<&TargetKey> = view.assignments.keys().collect();
    if !request.application.is_empty() {
        let application = read::application(member, &view, &request.application).await?;
        targets.retain(|target| target.application == application.name);
    }
    let scope = match request.hours {
        true => Scope::Hours,
        false => Scope::Now,
    };
    let by_all = request.reach == i32::from(wire::Reach::All);
    let mut others = BTreeMap::new();
    if by_all {
        for peer in &member.peers() {
            let works = |target: &&&TargetKey| holder(&view, target) == Some(peer.id);
            if peer.id != member.config.member && targets.iter().any(|it| works(&it)) {
                others.insert(peer.id, ask(member, peer, &request).await);
            }
        }
    }
    let mut documents = Vec::new();
    for target in targets {
        let known = match holder(&view, target) {
            None => Err("no member is assigned to this application yet".to_owned()),
            Some(id) if id == member.config.member => here(member, target, scope).await,
            Some(id) => elsewhere(id, others.get(&id), target),
        };
        let (services, message) = match known {
            Ok(services) => (services, None),
            Err(why) => (Vec::new(), Some(why)),
        };
        documents.push(ServicesDocument {
            application: target.application.clone(),
            cluster: target.cluster.clone(),
            message,
            services,
        });
    }
    read::document(member, &documents)
}

type PeerServices = Result<Vec<ServicesDocument>, String>;

fn holder(view: &View, target: &TargetKey) -> Option<MemberId> {
    view.assignments.get(target).map(|it| it.member)
}

fn elsewhere(
    id: MemberId,
    reply: Option<&PeerServices>,
    target: &TargetKey,
) -> Result<Vec<ServiceDocument>, String> {
    let reply = reply.ok_or_else(|| format!("only member {id} has this data"))?;
    let reply = reply.as_ref();
    let reply =
        reply.map_err(|why| format!("cannot reach member {id}, which has this data: {why}"))?;
    let mut reply = reply.iter();
    let found =
        reply.find(|it| it.cluster == target.cluster && it.application == target.application);
    let found = found.ok_or("another member has just taken over this application; try again")?;
    match &found.message {
        Some(why) => Err(why.clone()),
        None => Ok(found.services.clone()),
    }
}

async fn ask(member: &Member, peer: &Peer, request: &wire::ServicesRequest) -> PeerServices {
    let mut client = peers::connect(member, peer).await?;
    let request = wire::ServicesRequest {
        reach: wire::Reach::Callee.into(),
        ..request.clone()
    };
    peers::decode(client.services(request).await)
}

pub(super) async fn here(
    member: &Member,
    target: &TargetKey,
    scope: Scope,
) -> Result<Vec<ServiceDocument>, String> {
    let known = member.engine.services(target.clone(), scope).await?;
    let of = |service| document(target, service);
    Ok(known.into_iter().map(of).collect())
}

fn document(target: &TargetKey, service: ServiceMetrics) -> ServiceDocument {
    let ServiceMetrics {
        workload,
        replicas,
        restarts,
        reading,
        signals,
        worse,
        impact,
        course,
        samples,
        own,
        problem,
        no_pods_ahead,
        misses_surges,
        repairs_off,
        load_test,
    } = service;
    let verdict = reading.as_ref().map(|reading| &reading.verdict);
    let experience = match reading.as_ref().map(|reading| reading.experience) {
        Some(monitor::Experience::Peers) => Experience::Peers,
        Some(monitor::Experience::Own) | None => Experience::Own,
    };
    let (state, message) = match (verdict, worse) {
        _ if !problem.is_empty() => (ServiceState::Unknown, problem),
        (None, _) => (
            ServiceState::Unknown,
            "regraft has no metrics for this service, so repairs that need metrics are disabled"
                .to_owned(),
        ),
        (Some(_), Some(worse)) => {
            let evidence = format!("{}: {}", worse.class, worse.evidence);
            (ServiceState::Unusual, evidence)
        }
        (Some(verdict), None) => match own.iter().find(|it| it.hurts) {
            Some(own) => (ServiceState::Unusual, describe_reading(own)),
            None => judged(verdict, experience),
        },
    };
    let (state, mut message) = match impact.filter(|_| state != ServiceState::Unusual) {
        Some(impact) => (state_of_impact(impact.stage), impact.evidence),
        None => (state, message),
    };
    if let (ServiceState::Usual, Some(why)) = (state, misses_surges) {
        message = after(
            format!("regraft cannot detect load surges: {why}"),
            &message,
        );
    }
    match (state, repairs_off) {
        (ServiceState::Usual, Some(off)) => message = after(off, &message),
        // People who wait for the end of the learning look for its progress first.
        (ServiceState::Learning, Some(off)) => message = after(message, &off),
        _ => {}
    }
    if let Some(why) = no_pods_ahead {
        // People see the first line.
        message = after(
            format!("regraft cannot scale up ahead of the load: {why}"),
            &message,
        );
    }
    if let Some(note) = load_test {
        message = after(note, &message);
    }
    let metrics = reading.iter().flat_map(|reading| &reading.metrics);
    let metrics = metrics.map(|(name, value, band)| MetricDocument {
        name: *name,
        value: *value,
        usual: band.map(|band| (band.low, band.high)),
        course: points(&course, *name),
        samples: points(&samples, *name),
    });
    ServiceDocument {
        name: format!("{}/{}", target.application, workload.name),
        cluster: target.cluster.clone(),
        workload,
        replicas,
        restarts,
        state,
        message,
        statistics: verdict.map(ToString::to_string).unwrap_or_default(),
        metrics: metrics.collect(),
        own: own.into_iter().map(own_document).collect(),
        experience,
        at: reading.map(|reading| reading.at),
        signals: signals.unwrap_or_default(),
    }
}

/// Puts a note before a message. The state already says that all is normal.
fn after(note: impl std::fmt::Display, message: &str) -> String {
    if message == "normal" {
        note.to_string()
    } else {
        format!("{note}; {message}")
    }
}

fn own_document(own: OwnReading) -> OwnDocument {
    OwnDocument {
        name: own.name,
        value: own.value,
        usual: own.usual.map(|band| (band.low, band.high)),
        unusual: own.hurts,
    }
}

fn describe_reading(own: &OwnReading) -> String {
    let usual = own.usual.map(|band| {
        let (low, high) = (figure(band.low), figure(band.high));
        format!("; it is usually between {low} and {high}")
    });
    let (name, value) = (&own.name, figure(own.value));
    format!("{name} is {value}{}", usual.unwrap_or_default())
}

fn points(all: &[(Metric, Vec<Point>)], name: Metric) -> Vec<PointDocument> {
    let own = all.iter().filter(|(metric, _)| *metric == name);
    own.flat_map(|(_, points)| points)
        .copied()
        .map(point)
        .collect()
}

fn point(point: Point) -> PointDocument {
    PointDocument {
        at: point.at,
        value: point.value,
        lowest: point.lowest.filter(|_| point.lowest != point.value),
        usual: point.usual.map(|band| (band.low, band.high)),
        unusual: point.is_strange,
    }
}

fn state_of_impact(stage: ImpactStage) -> ServiceState {
    match stage {
        ImpactStage::Beginning | ImpactStage::Ending => ServiceState::Suspicious,
        ImpactStage::Lasting | ImpactStage::Confirmed => ServiceState::Unusual,
    }
}

/// The state of a service by its anomalies, and its message.
fn judged(verdict: &Verdict, experience: Experience) -> (ServiceState, String) {
    match (state(verdict), experience) {
        // The first samples of a new cluster hold the rise of its rates from zero.
        (ServiceState::Suspicious, Experience::Peers) => (
            ServiceState::Learning,
            after("its first samples have not settled yet", &verdict.summary()),
        ),
        (state, _) => (state, verdict.summary()),
    }
}

fn state(verdict: &Verdict) -> ServiceState {
    match verdict {
        Verdict::Usual { .. } => ServiceState::Usual,
        Verdict::Strange(anomaly) => match anomaly.grade {
            Grade::Suspicion => ServiceState::Suspicious,
            Grade::Alarm => ServiceState::Unusual,
        },
        Verdict::Unknown(Unknown::TooLittleData { .. } | Unknown::Gap { .. }) => {
            ServiceState::Learning
        }
        Verdict::Unknown(_) => ServiceState::Unknown,
    }
}
