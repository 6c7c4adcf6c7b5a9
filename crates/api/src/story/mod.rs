//! The story of one incident: every page, message, pull request and mirrored object shows this one.
//!
//! Texts are plain lines. Backticks mark regraft's own commands and names: [`Story::of`] quotes every text that may cite pods,
//! commits or people. Each view still escapes its own markup.

mod account;
mod actions;
mod causes;
mod quoting;
mod sentences;
mod timeline;

pub use account::{Account, Figure};
pub use causes::{Causes, EarlierRepair, LayerCauses};
pub use sentences::failover_title;

use crate::incident::{CommitDocument, IncidentDocument, vetoable};
use crate::score::graded;
use crate::unresolved::Unresolved;
use crate::words::{after_colon, next, with_plain_times};
use regraft_model::config::Mode;
use regraft_model::id::{
    ApplicationName, BranchName, ClusterName, IncidentId, PlanId, RepositoryName,
};
use regraft_model::incident::{Class, Hindsight, Incident, OutcomeKind, Phase, Step};
use regraft_model::object::ObjectKey;
use regraft_model::plan::{Delivery, GuardResult, Plan, Rejected};
use regraft_model::playbook::Rung;
use regraft_model::signal::SignalClass;
use regraft_model::source::Revision;
use regraft_model::text::quoted;
use regraft_model::time::Timestamp;
use regraft_model::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One incident, from its evidence to its next step. It holds no age, so it changes only with the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Story {
    /// The incident.
    pub id: IncidentId,
    /// Its application.
    pub application: ApplicationName,
    /// The application's repository.
    pub repository: RepositoryName,
    /// The tracked branch.
    pub branch: BranchName,
    /// The clusters that show it.
    pub clusters: Vec<ClusterName>,
    /// The kind of fault.
    pub class: Class,
    /// Where it stands.
    pub phase: Phase,
    /// How it ended.
    pub outcome: Option<OutcomeKind>,
    /// Present if it has ended, and its service is not well yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unresolved: Option<Unresolved>,
    /// How much it asks of people now.
    pub severity: Severity,
    /// The fault: `storefront in eu-west: ImagePull`.
    pub title: String,
    /// The newest turn: `regraft rolled back storefront, and is checking the result`.
    pub headline: String,
    /// The impact, the likely cause, and what a reviewer must know, in a few sentences.
    pub why: String,
    /// The same in parts, with the reasons and the figures.
    #[serde(default)]
    pub account: Account,
    /// The reason for its end, or what it waits for; may be empty.
    pub detail: String,
    /// When the fault began.
    pub since: Timestamp,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When it ended.
    pub ended_at: Option<Timestamp>,
    /// The evidence, by cluster and workload.
    pub seen: Vec<Observation>,
    /// The commits that regraft blames, oldest first. A repair undoes them.
    pub suspects: Vec<CommitDocument>,
    /// Its possible causes, once regraft has looked for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<Causes>,
    /// Its place on the ladder.
    pub rung: Rung,
    /// The commits before the newest plan, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attempts: Vec<EarlierRepair>,
    /// The drill or chaos experiment that ran at the same time.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub experiment: String,
    /// How its last action turned out, once it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hindsight: Option<Hindsight>,
    /// The newest plan.
    pub repair: Option<Repair>,
    /// The answers of the newest decision.
    pub guards: Vec<GuardResult>,
    /// The alternatives of that decision.
    pub rejected: Vec<Rejected>,
    /// Oldest first.
    pub timeline: Vec<Step>,
    /// The next step, and its actor.
    pub next: String,
    /// Who suspended the application, and why.
    pub suspended: Option<String>,
    /// The other tool that deploys the application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployer: Option<crate::DeployerDocument>,
    /// Whether a proposal waits for an approval.
    pub can_approve: bool,
    /// Whether a veto would change something.
    pub can_veto: bool,
    /// The person who takes care of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged_by: Option<String>,
    /// When each cluster but the first joined it.
    #[serde(skip)]
    pub joined: BTreeMap<ClusterName, Timestamp>,
}

words! {
    /// How much an incident asks of people, in the words of Prometheus.
    pub enum Severity {
        /// Nothing is broken, or not any more.
        Info => "info",
        /// Something is broken, and nobody has to get up.
        Warning => "warning",
        /// A person has to act: it pages.
        Critical => "critical",
    }
}

impl Severity {
    /// A higher rank is more urgent.
    #[must_use]
    pub const fn rank(self) -> u8 {
        match self {
            Self::Info => 0,
            Self::Warning => 1,
            Self::Critical => 2,
        }
    }

    /// This severity, raised to `floor` if it is less urgent.
    #[must_use]
    pub fn at_least(self, floor: Self) -> Self {
        std::cmp::max_by_key(self, floor, |severity| severity.rank())
    }

    /// This severity, lowered to `ceiling` if it is more urgent.
    #[must_use]
    pub fn at_most(self, ceiling: Self) -> Self {
        std::cmp::min_by_key(self, ceiling, |severity| severity.rank())
    }
}

/// What one workload shows in one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Observation {
    /// The cluster.
    pub cluster: ClusterName,
    /// The workload.
    pub workload: ObjectKey,
    /// The kind of fault.
    pub class: Class,
    /// When it began.
    pub since: Timestamp,
    /// One line for each piece.
    pub evidence: Vec<String>,
}

/// A plan, for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Repair {
    /// The plan.
    pub plan: PlanId,
    /// Its kind: `rollback`, `scale up`.
    pub action: String,
    /// The subject of its commit.
    pub subject: String,
    /// What it changes: `restores 1 file to its state at commit aaaaaaaa`.
    pub change: String,
    /// The rule of the playbook that chose it, with its figures.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub rule: String,
    /// Where its commit goes.
    pub delivery: Delivery,
    /// The branch of a proposal.
    pub proposal: Option<BranchName>,
    /// The commit that it stands on.
    pub parent: Revision,
    /// Its commit on the tracked branch.
    pub commit: Option<Revision>,
    /// When that commit was found there.
    pub committed_at: Option<Timestamp>,
    /// Who decided on it, in a sentence.
    pub decided_by: String,
    /// How to forbid it, or who forbade it.
    pub forbid: String,
    /// The paths that it edits.
    pub files: Vec<String>,
    /// The unified diff; empty when the files cannot be read.
    pub diff: String,
    /// The hash that an approval names.
    pub diff_hash: String,
    /// What changes in the built objects; empty for plain manifests.
    pub rendered: Vec<String>,
}

/// How much an incident asks of people. In the mode `observe`, an escalation wakes nobody. Neither do suggestions and clean-ups.
#[must_use]
pub fn severity(incident: &Incident, mode: Option<Mode>) -> Severity {
    let outcome = incident.outcome.as_ref().map(|it| it.kind);
    let mode = mode.filter(|_| !incident.is_asked_for());
    let signal = incident.class.signal();
    let severity = match (incident.phase, outcome) {
        (Phase::Proposed, _) => Severity::Critical,
        (_, Some(OutcomeKind::Escalated)) if mode != Some(Mode::Observe) => Severity::Critical,
        (_, Some(OutcomeKind::Verified | OutcomeKind::Recovered | OutcomeKind::Superseded)) => {
            Severity::Info
        }
        (_, Some(_)) => Severity::Warning,
        (_, None)
            if regraft_model::waiting::is_blocked(incident) && mode != Some(Mode::Observe) =>
        {
            Severity::Critical
        }
        // Its proposal was the one page of this fault, which must not resolve while users may still suffer.
        (_, None) if signal.is_none() && incident.took_its_turn() => Severity::Critical,
        (_, None)
            if signal.is_some_and(SignalClass::is_informational) || incident.request.is_some() =>
        {
            Severity::Info
        }
        (_, None) => Severity::Warning,
    };
    match signal {
        Some(SignalClass::MissingResources) => Severity::Info,
        Some(class) if class.is_quiet() => severity.at_most(Severity::Warning),
        _ => severity,
    }
}

impl Story {
    /// The story of a document.
    #[must_use]
    pub fn of(document: &IncidentDocument) -> Self {
        let incident = &document.incident;
        let clusters = incident.targets.keys().chain(incident.signals.keys());
        let clusters: BTreeSet<ClusterName> = clusters.cloned().collect();
        let clusters: Vec<ClusterName> = clusters.into_iter().collect();
        let (seen, suspects) = (observations(incident), suspects(document));
        let (guards, rejected) = decision(incident);
        let mode = document.mode.or(document.targets.first().map(|it| it.mode));
        let outcome = incident.outcome.as_ref();
        let has_subject = incident.is_open() || vetoable(incident).is_some();
        let node = repaired_node(incident);
        let diagnosis = incident.diagnosis.as_ref().map(|it| Causes::of(it, node));
        let last = graded(incident).pop().filter(|_| outcome.is_some());
        let least_severity = document
            .unresolved
            .map_or(Severity::Info, |_| Severity::Warning);
        let likeliest = incident
            .diagnosis
            .as_ref()
            .and_then(|it| causes::likeliest(it, node));
        let account = Account::of(document, &suspects, likeliest);
        let mut story = Self {
            id: incident.id.clone(),
            application: incident.application.clone(),
            repository: incident.repository.clone(),
            branch: incident.branch.clone(),
            class: incident.class,
            phase: incident.phase,
            outcome: outcome.map(|it| it.kind),
            unresolved: document.unresolved,
            severity: severity(incident, mode).at_least(least_severity),
            title: sentences::title(incident, &clusters),
            headline: sentences::headline(document) + &sentences::since_the_end(document),
            why: account.summary(),
            account,
            detail: outcome.map_or_else(
                || sentences::waits(incident),
                |outcome| with_plain_times(&quoted(&outcome.message)),
            ),
            since: seen
                .iter()
                .map(|it| it.since)
                .min()
                .unwrap_or(incident.opened_at),
            opened_at: incident.opened_at,
            ended_at: incident.ended_at,
            repair: incident.plan.as_ref().map(|plan| repair(document, plan)),
            diagnosis,
            rung: incident.rung(),
            attempts: EarlierRepair::all(incident),
            experiment: incident.experiment.clone(),
            hindsight: last.map(|it| it.hindsight),
            guards: guards.to_vec(),
            rejected: rejected.to_vec(),
            timeline: incident
                .steps
                .iter()
                .map(|step| timeline::for_people(incident, step))
                .collect(),
            next: next(document),
            suspended: document.suspended.clone(),
            deployer: document
                .targets
                .first()
                .and_then(|target| target.deployer.clone()),
            can_approve: incident.phase == Phase::Proposed && !incident.is_approved(),
            can_veto: has_subject && document.veto.is_none(),
            acknowledged_by: incident.acknowledgement().map(|step| step.actor.clone()),
            joined: clusters
                .iter()
                .filter_map(|cluster| Some((cluster.clone(), incident.joined_at(cluster)?)))
                .collect(),
            clusters,
            seen,
            suspects,
        };
        quoting::quote_others(&mut story);
        story
    }
}

/// The node of the plan. An incident may have several, and its story begins with that one.
fn repaired_node(incident: &Incident) -> Option<&str> {
    let operation = incident.plan.as_ref()?.action.operation()?;
    Some(&operation.task.node()?.name)
}

fn observations(incident: &Incident) -> Vec<Observation> {
    let mut seen = Vec::new();
    for (cluster, signals) in &incident.signals {
        seen.extend(signals.iter().map(|signal| Observation {
            cluster: cluster.clone(),
            workload: signal.workload.clone(),
            class: Class::Signal(signal.class),
            since: signal.since,
            evidence: vec![signal.evidence.clone()],
        }));
    }
    seen.sort_by_key(|it| Some(it.workload.name.as_str()) != repaired_node(incident));
    for (cluster, findings) in &incident.targets {
        for finding in findings {
            let evidence = finding.symptom.evidence.iter();
            let evidence =
                evidence.map(|it| format!("{} {}{}", it.object, it.field, after_colon(&it.text)));
            seen.push(Observation {
                cluster: cluster.clone(),
                workload: finding.failing().clone(),
                class: finding.symptom.class.into(),
                since: finding.since,
                evidence: evidence.collect(),
            });
        }
    }
    seen
}

/// A commit that Git did not give is still named.
fn suspects(document: &IncidentDocument) -> Vec<CommitDocument> {
    let commit = |revision: &Revision| {
        let read = document.suspects.iter().find(|it| it.revision == *revision);
        read.cloned()
            .unwrap_or_else(|| CommitDocument::unknown(revision.clone()))
    };
    document.incident.suspects().iter().map(commit).collect()
}

fn decision(incident: &Incident) -> (&[GuardResult], &[Rejected]) {
    match &incident.plan {
        None => (&incident.guards, &incident.rejected),
        // It was decided on again since the plan was made.
        Some(plan) if incident.phase == Phase::Open && !incident.guards.is_empty() => {
            (&incident.guards, &plan.rejected)
        }
        Some(plan) => (&plan.guards, &plan.rejected),
    }
}

fn repair(document: &IncidentDocument, plan: &Plan) -> Repair {
    let incident = &document.incident;
    let proposal = incident.proposal_branch(&plan.id);
    let rendered = regraft_remedy::rendered_difference(plan);
    Repair {
        plan: plan.id.clone(),
        action: plan.action.as_str().to_owned(),
        subject: plan.message.lines().next().unwrap_or_default().to_owned(),
        change: actions::change(plan),
        rule: actions::rule(plan),
        delivery: plan.delivery,
        proposal: (plan.delivery == Delivery::Propose).then_some(proposal),
        parent: plan.parent.clone(),
        commit: incident.committed.clone(),
        committed_at: incident.committed_at,
        decided_by: sentences::decided_by(document, plan),
        forbid: sentences::forbid(document),
        files: plan
            .commit_edits()
            .into_iter()
            .map(|edit| edit.path)
            .collect(),
        diff: document.diff.clone(),
        diff_hash: plan.diff_hash.clone(),
        rendered: rendered.map(str::to_owned).collect(),
    }
}
