//! The answers to viewers' questions.

use super::viewers::Viewers;
use super::{Dashboard, admin, audit, beat};
use crate::serve::documents::{self, Asked, GIT_BOUND};
use crate::serve::releases::Commits;
use crate::serve::rights::Rights;
use axum::http::StatusCode;
use regraft_api::{
    BadVersionRow, ConnectionState, FailurePath, GateDocument, GateQuery, GateResult,
    IncidentFilter, Page, ReportDocument, RevisionRow, Score, ScoreFilter, Search, Story,
    TargetFilter, TargetRow, TargetState, Window,
};
use regraft_model::Seconds;
use regraft_model::finding::TargetStatus;
use regraft_model::id::{ApplicationName, ClusterName, IncidentId, TargetKey};
use regraft_model::text::printable;
use regraft_process::clock;
use regraft_state::view::View;
use regraft_web::documents::{
    ApplicationDetail, Deployment, FleetSummary, IncidentDetail, MemberList, ScoreReport,
    ServiceDetail,
};
use regraft_web::{Aspect, Question, Refusal, Role};
use serde::Serialize;
use serde_json::{Value, json};

/// Targets on the page of an application or an incident.
const TARGETS: Window = Window::first(50);
/// Incidents on the page of an application.
const INCIDENTS: Window = Window::first(20);
/// How often a waiting gate looks.
const GATE_PERIOD: std::time::Duration = std::time::Duration::from_secs(1);
/// Revisions on the page of an application.
const REVISIONS_MAX: usize = 10;
/// The list of clusters costs each member a read of the whole state, so viewers share it for this long.
const CLUSTERS_AGE_MAX_MS: i64 = 3000;

impl Dashboard {
    pub(super) async fn answer(
        &self,
        rights: &Rights,
        question: Question,
    ) -> Result<Vec<u8>, Refusal> {
        let (member, viewers) = (&*self.member, &*self.viewers().await?);
        match question {
            Question::Overview => written(&self.overview(viewers, rights).await),
            Question::Targets(filter, window) => {
                let mut page =
                    viewers.read(rights, |view, board| board.targets(view, &filter, window));
                let report = &viewers.reports().await.report;
                add_refusals(report, rights, page.items.iter_mut());
                written(&page)
            }
            Question::Grid {
                filter,
                rows,
                columns,
            } => {
                let mut grid = viewers.read(rights, |view, board| {
                    board.grid(view, &filter, rows, columns)
                });
                let report = &viewers.reports().await.report;
                let worst = grid.rows.items.iter_mut().map(|row| &mut row.worst);
                add_refusals(report, rights, worst);
                written(&grid)
            }
            Question::BadVersions(search, window) => {
                written(&bad_versions(viewers, rights, &search, window))
            }
            Question::Application(name) => {
                written(&self.application(viewers, rights, &name).await?)
            }
            Question::Target(name, cluster, aspect) => {
                written(&self.target(viewers, rights, &name, cluster, aspect).await?)
            }
            Question::Incidents(filter, window) => {
                written(&viewers.read(rights, |view, board| board.incidents(view, &filter, window)))
            }
            Question::Incident(id) => written(&self.incident(viewers, rights, &id).await?),
            Question::Score(filter) => {
                written(&viewers.read(rights, |view, _| self.score(view, &filter)))
            }
            Question::History(name) => written(
                &admin::history(member, self.application_for(viewers, rights, &name).await?)
                    .await?,
            ),
            Question::Gate(query, wait) => written(&self.gate(rights, &query, wait).await?),
            Question::Rollback(name, to) => {
                written(&admin::preview_rollback(member, rights, name, to).await?)
            }
            Question::Audit {
                filter,
                before,
                limit,
            } => {
                let part = viewers.read(rights, |view, _| {
                    if view.is_restricted {
                        view.clone()
                    } else {
                        let shared = view
                            .incidents
                            .iter()
                            .filter(|(_, incident)| incident.other_applications().next().is_some());
                        let mut part = View::default();
                        part.incidents
                            .extend(shared.map(|(id, incident)| (id.clone(), incident.clone())));
                        part
                    }
                });
                let is_wanted = |entry: &_| filter.wants_in(&part, entry);
                written(&audit::page(member, is_wanted, before, limit).await?)
            }
            Question::Clusters(search, window) => {
                self.clusters(viewers, rights, &search, window).await
            }
            Question::Members => {
                let items = viewers.read(rights, |view, _| {
                    documents::members(view, member, Asked::AsItIs)
                });
                written(&json!(MemberList { items }))
            }
        }
    }

    fn score(&self, view: &View, filter: &ScoreFilter) -> ScoreReport {
        let score = Score::of(view.incidents.values(), filter);
        let is_named = filter.application.is_some();
        ScoreReport {
            period: score.period(),
            score,
            verdicts: admin::verdicts(&self.member, view, filter, |incidents| {
                is_named || !incidents.is_empty()
            }),
        }
    }

    async fn overview(&self, viewers: &Viewers, rights: &Rights) -> Value {
        let (member, reports) = (&*self.member, viewers.reports().await);
        let (overview, mut repositories) = viewers.read(rights, |view, board| {
            let repositories = documents::repositories(view, member, Some(&reports.report));
            (board.overview(view), repositories)
        });
        for own in repositories
            .iter_mut()
            .filter(|it| it.problem.is_none() && rights.sees_all())
        {
            if let Some(refused) = reports.refused.iter().find(|it| it.name == own.name) {
                own.problem.clone_from(&refused.problem);
                own.message.clone_from(&refused.message);
            }
        }
        json!(FleetSummary {
            overview,
            beat: beat(member),
            name: member.config.cluster.clone(),
            version: env!("CARGO_PKG_VERSION"),
            confirmed_at: member.confirmed_at(),
            repositories,
        })
    }

    async fn application(
        &self,
        viewers: &Viewers,
        rights: &Rights,
        name: &ApplicationName,
    ) -> Result<Value, Refusal> {
        let reports = viewers.reports().await;
        let may = viewers.read_all(|view, _| rights.permissions(view, name));
        let found = viewers.read(rights, |view, board| {
            let retiring = || Some(&view.retiring.get(name)?.application);
            let application = view.application(name).or_else(retiring)?;
            let targets = TargetFilter {
                application: Some(name.clone()),
                ..TargetFilter::default()
            };
            let incidents = IncidentFilter {
                application: Some(name.clone()),
                ..IncidentFilter::default()
            };
            let clusters = board.clusters_of(name);
            Some(ApplicationDetail {
                name: name.clone(),
                state: regraft_api::application_state(view, name),
                repository: application.repository.clone(),
                path: application.path.clone(),
                mode: application.mode,
                suspended: regraft_api::suspended(view, application).map(|it| it.why),
                suspension: view.suspension_of(name).cloned(),
                targets: board.targets(view, &targets, TARGETS),
                problems: reports
                    .report
                    .problems_in(&application.repository, &application.path),
                incidents: board.incidents(view, &incidents, INCIDENTS).items,
                alerts: self.member.alerts.of(view, name),
                revisions: regraft_api::revisions(view, name, &clusters),
                links: regraft_api::links(application),
                may,
                clusters,
            })
        });
        let Some(mut page) = found else {
            return Err(self.no_application(viewers, rights, name).await);
        };
        page.revisions.truncate(REVISIONS_MAX);
        // Commits that Git does not give in time are still named.
        let explained = self.explain(name, &mut page.revisions);
        let _ = tokio::time::timeout(GIT_BOUND, explained).await;
        Ok(json!(page))
    }

    async fn explain(&self, name: &ApplicationName, revisions: &mut [RevisionRow]) {
        let Some(commits) = Commits::of(&self.member, name).await else {
            return;
        };
        for row in revisions {
            if let Some(commit) = commits.own(&row.commit.revision).await {
                // The row still names the revision that runs.
                row.commit = regraft_api::CommitDocument {
                    revision: row.commit.revision.clone(),
                    ..commit
                };
            }
        }
    }

    async fn gate(
        &self,
        rights: &Rights,
        query: &GateQuery,
        wait: Seconds,
    ) -> Result<GateDocument, Refusal> {
        let started = clock::instant();
        loop {
            let gate = admin::gate(&self.member, rights, query).await?;
            if gate.result != GateResult::Pending
                || started.elapsed().as_secs() >= wait.0
                || self.stop.is_cancelled()
            {
                return Ok(gate);
            }
            clock::pause(GATE_PERIOD).await;
        }
    }

    async fn application_for(
        &self,
        viewers: &Viewers,
        rights: &Rights,
        name: &ApplicationName,
    ) -> Result<admin::Visible, Refusal> {
        match viewers.read(rights, |view, _| admin::Visible::of(view, name)) {
            Some(visible) => Ok(visible),
            None => Err(self.no_application(viewers, rights, name).await),
        }
    }

    async fn target(
        &self,
        viewers: &Viewers,
        rights: &Rights,
        name: &ApplicationName,
        cluster: Option<ClusterName>,
        aspect: Aspect,
    ) -> Result<Value, Refusal> {
        let member = &*self.member;
        let clusters = viewers.read(rights, |_, board| board.clusters_of(name));
        let Some(worst) = clusters.first() else {
            return Err(self.no_application(viewers, rights, name).await);
        };
        let key = TargetKey::new(name, cluster.as_ref().unwrap_or(worst));
        if !clusters.contains(&key.cluster) {
            return Err(admin::no_target(&key, &clusters));
        }
        let holder = viewers.read(rights, |view, _| {
            view.assignments.get(&key).map(|it| it.member)
        });
        Ok(match aspect {
            Aspect::Live(inspection) => {
                let reads_logs = viewers.read(rights, |view, _| {
                    view.application(name)
                        .is_some_and(|application| rights.may_read_logs(application, &key.cluster))
                });
                admin::inspect(member, (rights, reads_logs), (&key, holder), inspection).await?
            }
            Aspect::Objects => json!(admin::objects(member, &key, holder).await),
            Aspect::Services => json!(admin::services(member, &key, holder, None).await),
            Aspect::Service(workload) => {
                let reported = admin::services(member, &key, holder, Some(&workload)).await;
                let service = reported.services.into_iter().next();
                let missing = || format!("{key} has no workload `{workload}`");
                json!(ServiceDetail {
                    application: name.clone(),
                    cluster: key.cluster.clone(),
                    clusters,
                    message: reported.message.or_else(|| service.is_none().then(missing)),
                    service,
                    deployments: viewers.read(rights, |view, _| view
                        .statuses
                        .get(&key)
                        .map(deployments)
                        .unwrap_or_default()),
                })
            }
            Aspect::Drift => {
                let _turn = self.drifts.try_acquire().map_err(|_| {
                    let message = "this member is busy with other drift comparisons";
                    let status = StatusCode::TOO_MANY_REQUESTS;
                    Refusal::new(status, "Busy", message, "try again in a few seconds")
                })?;
                let view = viewers.read(rights, |view, _| configured(view));
                json!(admin::drift(member, &view, &key, holder).await?)
            }
        })
    }

    async fn incident(
        &self,
        viewers: &Viewers,
        rights: &Rights,
        id: &IncidentId,
    ) -> Result<Value, Refusal> {
        // The leader may have sent a link to it before this member has it.
        if viewers.read(rights, |view, _| !view.incidents.contains_key(id)) {
            regraft_web::Store::catch_up(&*self.member).await;
        }
        let (document, suspension, targets, alerts, path, (mut situation, holders)) = viewers
            .read(rights, |view, board| {
                let incident = admin::incident(view, id)?;
                let document = regraft_api::incident(view, incident, String::new());
                let shown = &document.incident;
                let clusters = shown.targets.keys().chain(shown.signals.keys());
                let targets = TargetFilter {
                    application: Some(incident.application.clone()),
                    clusters: clusters.cloned().collect(),
                    ..TargetFilter::default()
                };
                let suspension = view.suspension_of(&incident.application).cloned();
                let targets = board.targets(view, &targets, TARGETS).items;
                let alerts = self.member.alerts.of(view, &incident.application);
                Ok::<_, Refusal>((
                    document,
                    suspension,
                    targets,
                    alerts,
                    FailurePath::new(view, incident),
                    admin::situation(view, incident),
                ))
            })?;
        let may = viewers.read_all(|view, _| regraft_web::documents::Permissions {
            act: rights.has_say_in(view, &document.incident),
            ..rights.permissions(view, &document.incident.application)
        });
        let (document, ()) = tokio::join!(
            documents::explained(&self.member, document, GIT_BOUND),
            admin::count_pods(&self.member, &mut situation, holders)
        );
        Ok(json!(IncidentDetail {
            situation,
            path,
            may,
            story: Story::of(&document),
            mode: document.mode,
            suspension,
            pull_request: document.pull_request,
            targets,
            alerts,
        }))
    }

    async fn clusters(
        &self,
        viewers: &Viewers,
        rights: &Rights,
        search: &Search,
        window: Window,
    ) -> Result<Vec<u8>, Refusal> {
        let (mut shared, mut own) = (viewers.clusters.lock().await, None);
        let known = if rights.sees_all() {
            &mut *shared
        } else {
            &mut own
        };
        let is_old = |at| clock::now().millis_since(at) > CLUSTERS_AGE_MAX_MS;
        if known.as_ref().is_none_or(|(at, _)| is_old(*at)) {
            let view = viewers.read(rights, |view, _| view.clone());
            let mut rows = admin::clusters(&self.member, &view).await;
            rows.sort_by_key(|row| {
                (
                    row.connection != ConnectionState::Lost,
                    !row.states.contains_key(&TargetState::Failing),
                    row.message.is_empty(),
                )
            });
            *known = Some((clock::now(), rows));
        }
        let rows = known.iter().flat_map(|(_, rows)| rows);
        let rows = rows.filter(|row| search.finds(&[row.name.as_str(), row.connection.as_str()]));
        written(&window.page(rows, Some))
    }

    async fn no_application(
        &self,
        viewers: &Viewers,
        rights: &Rights,
        name: &ApplicationName,
    ) -> Refusal {
        let view = viewers.read(rights, |view, _| configured(view));
        admin::no_application(&self.member, &view, name).await
    }
}

/// Adds why the newest configuration of each row's repository was refused. That may concern other teams' files.
fn add_refusals<'a>(
    report: &ReportDocument,
    rights: &Rights,
    rows: impl Iterator<Item = &'a mut TargetRow>,
) {
    for row in rows.filter(|_| rights.sees_all()) {
        row.target.configuration = report.refused(&row.target.repository);
    }
}

fn bad_versions(
    viewers: &Viewers,
    rights: &Rights,
    search: &Search,
    window: Window,
) -> Page<BadVersionRow> {
    let mut page = viewers.read(rights, |view, _| {
        regraft_api::bad_versions(view, search, window)
    });
    viewers.read_all(|view, _| {
        for row in &mut page.items {
            row.may_clear = match &row.mark.origin {
                Some(origin) => rights.may_act_on(view, &origin.application),
                None => rights.role >= Role::Operator,
            };
        }
    });
    page
}

/// What Git says, without the statuses. It can be held while others are asked.
fn configured(view: &View) -> View {
    View {
        installation: view.installation.clone(),
        heads: view.heads.clone(),
        configurations: view.configurations.clone(),
        discovered: view.discovered.clone(),
        is_restricted: view.is_restricted,
        ..View::default()
    }
}

/// The commits that a status still knows, each with the time at which it first arrived.
fn deployments(status: &TargetStatus) -> Vec<Deployment> {
    let changes = status
        .traffic
        .changes
        .iter()
        .map(|change| (change.at, &change.revision));
    let applied = status
        .applied
        .iter()
        .map(|applied| (applied.at, &applied.revision));
    let mut all = Vec::from_iter(changes.chain(applied).map(|(at, revision)| Deployment {
        at,
        revision: revision.clone(),
    }));
    all.sort();
    all.dedup_by(|later, first| later.revision == first.revision);
    all
}

fn written(document: &impl Serialize) -> Result<Vec<u8>, Refusal> {
    let json = serde_json::to_string(document);
    let json = json.map_err(|error| Refusal::unavailable(error.to_string()))?;
    Ok(printable(&json).into_owned().into_bytes())
}
