//! Performs what the engine asks for. Nothing here waits: work goes to queues, and what finds no room is answered
//! as failed at once.

use super::admit::{Admit, Job};
use super::clusters::Clusters;
use super::generated::SeededChart;
use super::git::{BUSY, Repositories, Work};
use super::meter::Meter;
use super::metrics::Metrics;
use super::notify::MemberFaults;
use super::propose::Proposer;
use super::recall::Recall;
use super::records::Recorder;
use crate::log::PAGE;
use regraft_engine::{Effect, Event, Level};
use regraft_model::id::RepositoryName;
use std::sync::Arc;

/// Everything effects go to.
pub(super) struct Runner {
    pub(super) proposer: Arc<Proposer>,
    pub(super) git: Arc<Repositories>,
    pub(super) clusters: Arc<Clusters>,
    pub(super) meter: Arc<Meter>,
    pub(super) recall: Recall,
    pub(super) admit: Admit,
    pub(super) recorder: Recorder,
    pub(super) metrics: Metrics,
    pub(super) faults: MemberFaults,
    pub(super) probes: super::probe::Probes,
    pub(super) handover: super::handover::Handover,
}

impl Runner {
    /// Performs one effect; an answer that is there at once is returned.
    pub(super) fn perform(&self, effect: Effect) -> Option<Event> {
        self.metrics.effect(&effect);
        match effect {
            Effect::Propose { id, command } => self.proposer.propose(id, command),
            Effect::Fetch { repository, known } => self.ask(&repository, Work::Fetch { known }),
            Effect::Load {
                repository,
                revision,
                recorded,
            } => self.ask(&repository, Work::Load { revision, recorded }),
            Effect::Read {
                application,
                revision,
            } => {
                let repository = application.repository.clone();
                let work = Work::Read {
                    application,
                    revision,
                };
                self.ask(&repository, work)
            }
            Effect::Build(request) => {
                let repository = request.application.repository.clone();
                self.ask(&repository, Work::Build(request))
            }
            Effect::ReadFile(request) => {
                let repository = request.repository.clone();
                self.ask(&repository, Work::ReadFile(request))
            }
            Effect::Inspect(request) => self.clusters.inspect(*request),
            Effect::History {
                incident,
                repository,
                from,
                same_files,
                to,
                application,
            } => self.ask(
                &repository,
                Work::History {
                    incident,
                    from,
                    same_files,
                    to,
                    application,
                },
            ),
            Effect::Try { incident, request } => {
                let repository = request.application.repository.clone();
                self.ask(&repository, Work::Try { incident, request })
            }
            Effect::Admit {
                incident,
                request,
                installation,
                holders,
            } => {
                self.admit.ask(Job {
                    incident,
                    request,
                    installation,
                    holders,
                });
                None
            }
            Effect::Watch {
                cluster,
                credentials,
                kinds,
            } => self.clusters.watch(cluster, credentials, kinds),
            Effect::Unwatch { cluster } => {
                self.clusters.unwatch(&cluster);
                None
            }
            Effect::Measure {
                cluster,
                spec,
                namespaces,
                back,
            } => {
                self.meter.follow(cluster, spec, namespaces, back);
                None
            }
            Effect::Focus { cluster, workloads } => {
                self.meter.focus(&cluster, workloads);
                None
            }
            Effect::CountClosely {
                cluster,
                namespaces,
            } => {
                self.meter.count_closely(&cluster, namespaces);
                None
            }
            Effect::Unmeasure { cluster } => {
                self.meter.leave(&cluster);
                None
            }
            Effect::FindBranch(origin) => {
                self.git.find_branch(origin);
                None
            }
            Effect::Track(remotes) => {
                self.git.track(&remotes);
                None
            }
            Effect::DeletePods { cluster, pods } => {
                self.clusters.delete_pods(&cluster, pods);
                None
            }
            Effect::Nudge { cluster, nudges } => {
                self.clusters.nudge(&cluster, nudges);
                None
            }
            Effect::Recall {
                target,
                workload,
                namesakes,
            } => {
                self.recall.read(target, workload, namesakes);
                None
            }
            Effect::ReadLogs(request) => self.clusters.read_logs(request),
            Effect::Act(request) => self.clusters.act(*request),
            Effect::Stop { target } => {
                self.clusters.stop_apply(&target);
                None
            }
            Effect::Apply(request) => {
                let metrics = self.metrics.clone();
                let pods = request.replace.len();
                let chart = request.seeded_chart.clone().map(|application| SeededChart {
                    git: self.git.get(&application.repository),
                    revision: request.revision.clone(),
                    application,
                });
                self.clusters.apply(*request, chart, move |outcome| {
                    metrics.applied(outcome);
                    if pods > 0 && outcome.failures.is_empty() {
                        tracing::info!(
                            application = %outcome.target.application,
                            cluster = %outcome.target.cluster,
                            pods,
                            "deleted pods that were created before a repair, so that new ones replace them"
                        );
                    }
                    if !outcome.pruned.is_empty() {
                        tracing::info!(
                            application = %outcome.target.application,
                            cluster = %outcome.target.cluster,
                            revision = outcome.revision.short(),
                            objects = outcome.pruned.len(),
                            "deleted objects that were removed from Git, or old runs of hooks"
                        );
                    }
                })
            }
            Effect::Commit {
                incident,
                lock,
                request,
            } => {
                let repository = request.repository.clone();
                let work = Work::Commit {
                    incident,
                    lock,
                    request,
                };
                self.ask(&repository, work)
            }
            Effect::Remove {
                repository,
                removal,
            } => self.ask(&repository, Work::Remove { removal }),
            Effect::Say {
                level,
                subject,
                message,
            } => {
                if level == Level::Fault {
                    self.faults.report(&subject, &message);
                }
                let is_logged = self
                    .git
                    .get(&RepositoryName::from(subject.as_str()))
                    .is_some_and(|git| git.has_logged(&message));
                // With the URL and the next action; once is enough.
                if is_logged {
                    tracing::debug!(subject, "{message}");
                } else {
                    say(level, &subject, &message);
                }
                None
            }
            Effect::Probe(probe) => {
                self.probes.request(*probe);
                None
            }
            Effect::HandOver { to } => {
                self.handover.start(to);
                None
            }
            Effect::Record(record) => {
                self.recorder.keep(record);
                None
            }
            Effect::Prevented { invariant } => {
                self.metrics.prevented(invariant);
                None
            }
        }
    }

    fn ask(&self, repository: &RepositoryName, work: Work) -> Option<Event> {
        match self.git.get(repository) {
            Some(git) => git
                .ask(work)
                .err()
                .and_then(|work| work.refused(repository, BUSY)),
            None => unconfigured(repository, work),
        }
    }
}

fn unconfigured(repository: &RepositoryName, work: Work) -> Option<Event> {
    work.refused(
        repository,
        &format!("this member's configuration has no repository `{repository}`"),
    )
}

fn say(level: Level, subject: &str, message: &str) {
    match level {
        Level::Info => tracing::info!(target: "regraft", subject, "{message}"),
        Level::Warning => tracing::warn!(target: "regraft", subject, "{message}"),
        // The next step depends on the message; the manual lists it for each.
        Level::Page | Level::Fault => tracing::error!(
            target: PAGE,
            subject,
            next = "see \"What pages a person\" in docs/run/troubleshooting.md",
            "{message}"
        ),
    }
}
