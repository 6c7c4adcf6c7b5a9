//! The event loop of one member, with its replicated state in memory.

use anyhow::{Result, bail, ensure};
use prost::Message;
use regraft_alongside::{GitAccess, Rule, Signing};
use regraft_backtest::{Backtest, Timelines};
use regraft_engine::{
    Effect, Engine, Event, Proof, ProposeOutcome, Role, Settings, TrackedRepository,
};
use regraft_manifests::Builds;
use regraft_model::git::CommitOutcome;
use regraft_model::{MemberId, Mode, Policy, Seconds, Timestamp};
use regraft_plays::{CLUSTER, Recording};
use regraft_state::command::{COMMAND_FORMAT, Envelope, NEWEST_FORMAT, Stamped};
use regraft_state::operation::{Operation, RaiseFormat, Request};
use regraft_state::store::Memory;
use regraft_testbed::TestDir;

use crate::cluster::Cluster;
use crate::coincidence::is_coincidence;
use crate::git::{BRANCH, Git, REPOSITORY};
use crate::meter::Meter;
use crate::outcome::Outcome;
use crate::{calm, future};

const MEMBER: MemberId = MemberId(1);
/// The default `pollInterval`.
const POLL: Seconds = Seconds(30);
/// The member starts once its first rates have a full window.
const FIRST_WINDOW_MS: i64 = 4 * 60_000;
/// An engine that answers itself so often at one moment would never stop.
const MAX_ROUNDS: usize = 1000;

struct Member<'a> {
    engine: Engine,
    store: Memory,
    index: u64,
    git: Git<'a>,
    cluster: Cluster<'a>,
    meter: Meter,
    outcome: Outcome,
    now: Timestamp,
}

/// Replays one recording in mode `auto`, with the default Policy but for `confirm_for`.
///
/// # Errors
/// If a program cannot start, or a build or a query fails.
pub fn replay(mut recording: Recording, builds: &Builds, confirm_for: Seconds) -> Result<Outcome> {
    let is_coincidence = is_coincidence(&recording);
    future::prolong(&mut recording);
    with_member(recording, builds, confirm_for, |member, recording| {
        member.outcome.is_coincidence = is_coincidence;
        member.run_until(Timestamp(recording.start_ms))?;
        let statuses = &member.engine.view().statuses;
        let is_ready =
            !statuses.is_empty() && statuses.values().all(|status| status.verified.is_some());
        ensure!(
            is_ready,
            "not all is verified in the calm:\n{:#}",
            member.outcome
        );
        member.run_until(Timestamp(recording.end_ms))
    })
}

/// Judges one recording by its Git and its metrics alone. The member only finds the applications, long before the play.
///
/// # Errors
/// As [`replay`].
pub fn backtest(recording: Recording, builds: &Builds, confirm_for: Seconds) -> Result<Outcome> {
    with_member(recording, builds, confirm_for, |member, recording| {
        member.run_until(member.now.plus(POLL))?;
        let backtest = Backtest {
            cluster: CLUSTER.into(),
            interval: member.meter.spec.interval,
            since: Timestamp(recording.start_ms),
            until: Timestamp(recording.end_ms),
            applications: Default::default(),
            logs: None,
        };
        let (reader, head, mut timelines) = (
            member.git.reader(),
            member.git.tip(backtest.until),
            Timelines::default(),
        );
        let targets = member.engine.view().assignments.keys();
        for application in targets.filter_map(|key| member.engine.application(&key.application)) {
            timelines.read(application.clone(), Some((&reader, &head)), backtest.since);
        }
        let result = futures::executor::block_on(backtest.run(
            timelines,
            &member.meter.service,
            |_, _, _| (),
        ))?;
        member.outcome = Outcome::of_backtest(&recording.truth, &result);
        Ok(())
    })
}

fn with_member(
    mut recording: Recording,
    builds: &Builds,
    confirm_for: Seconds,
    play: impl FnOnce(&mut Member<'_>, &Recording) -> Result<()>,
) -> Result<Outcome> {
    calm::prolong(&mut recording);
    let dir = TestDir::new("replay")?;
    let cluster = Cluster::new(std::mem::take(&mut recording.objects), &recording.logs);
    let mut member = Member {
        engine: engine(&recording, cluster.installation.clone(), confirm_for),
        store: Memory::default(),
        index: 0,
        git: Git::open(&recording, dir.path(), builds, confirm_for)?,
        meter: Meter::start(dir.path(), &recording.series)?,
        cluster,
        outcome: Outcome::new(&recording.truth),
        now: Timestamp(recording.start_ms - calm::PAST_MS + FIRST_WINDOW_MS),
    };
    member.start()?;
    play(&mut member, &recording)?;
    Ok(member.outcome)
}

fn engine(recording: &Recording, installation: String, confirm_for: Seconds) -> Engine {
    let own = (!recording.truth.beside_argo_cd).then(|| TrackedRepository {
        name: REPOSITORY.into(),
        branch: BRANCH.into(),
        poll: POLL,
        branch_template: Default::default(),
        git_host: None,
    });
    let repositories = own.into_iter().collect();
    let mut engine = Engine::new(Settings {
        member: MEMBER,
        installation,
        repositories,
    });
    engine.enable_logs();
    if recording.truth.beside_argo_cd {
        let policy = Policy {
            confirm_for,
            ..Policy::default()
        };
        engine.enable_alongside(regraft_alongside::Settings {
            hubs: [CLUSTER.into()].into(),
            git: vec![GitAccess {
                url: recording.url.clone(),
                configured: None,
                poll: POLL,
                branch_template: Default::default(),
                signing: Signing::Unsigned,
            }],
            policies: [("default".to_owned(), (policy, None))].into(),
            rules: vec![Rule {
                mode: Some(Mode::Auto),
                ..Rule::default()
            }],
            ..Default::default()
        });
    }
    engine
}

impl Member<'_> {
    fn start(&mut self) -> Result<()> {
        let request = Some(Request::RaiseFormat(RaiseFormat {
            format: NEWEST_FORMAT,
        }));
        self.append(&Envelope::of_operation(
            "replay",
            Operation {
                request,
                ..Operation::default()
            },
        ))?;
        let pairs = self.store.0.clone().into_iter().collect();
        self.send(vec![Event::Restored {
            index: self.index,
            pairs,
        }])
    }

    fn run_until(&mut self, end: Timestamp) -> Result<()> {
        let (mut tick, mut tip) = (self.now, self.git.tip(self.now));
        while self.now < end && !self.outcome.has_pushed() {
            // The webhook comes before the writes that it leads to.
            if std::mem::replace(&mut tip, self.git.tip(self.now)) != tip {
                self.send(vec![Event::Pushed(REPOSITORY.into())])?;
                // The engine fetches at its next tick. It must not see the new pods before the commit that it applies for them.
                self.now = tick.max(self.now);
                self.send(vec![self.role(), Event::Tick])?;
            }
            let mut events = self.cluster.advance(self.now);
            if self.now >= tick {
                tick = tick.plus(Seconds(1));
                events.extend(self.meter.advance(self.now)?);
                events.extend([self.role(), Event::Tick]);
            }
            self.send(events)?;
            self.now = self.cluster.next_at().map_or(tick, |at| at.min(tick));
        }
        Ok(())
    }

    fn role(&self) -> Event {
        Event::Role(Role {
            leader: Some(MEMBER),
            members: vec![MEMBER],
            confirmed: Some(Proof {
                at: self.now,
                index: self.index,
            }),
            ..Role::default()
        })
    }

    fn send(&mut self, mut events: Vec<Event>) -> Result<()> {
        for _ in 0..MAX_ROUNDS {
            if events.is_empty() || self.outcome.has_pushed() {
                return Ok(());
            }
            for effect in self.engine.on(std::mem::take(&mut events), self.now) {
                self.outcome.note(&effect, self.engine.view(), self.now);
                self.perform(effect, &mut events)?;
            }
        }
        bail!("the engine never rests: {events:?}")
    }

    fn perform(&mut self, effect: Effect, answers: &mut Vec<Event>) -> Result<()> {
        match effect {
            Effect::Propose { id, command } => {
                let (replicated, response) = self.append(&Envelope {
                    client: "replay".to_owned(),
                    sequence: self.index + 1,
                    actor: "replay".to_owned(),
                    format: COMMAND_FORMAT,
                    command: serde_json::to_vec(&command)?,
                    operation: None,
                })?;
                let (index, response) = (self.index, serde_json::from_slice(&response)?);
                let outcome = ProposeOutcome::Answered { index, response };
                answers.extend([replicated, Event::Proposed { id, outcome }]);
            }
            Effect::Watch { kinds, .. } => answers.extend(self.cluster.watch(kinds)),
            Effect::Apply(request) => self.cluster.apply(*request, self.now),
            Effect::ReadLogs(request) => answers.push(self.cluster.read_logs(request, self.now)),
            Effect::Inspect(request) => answers.push(Event::Inspected {
                target: request.target,
                number: request.number,
                outcome: Ok(Default::default()),
            }),
            Effect::Admit {
                incident, request, ..
            } => answers.push(Event::Admitted {
                incident,
                request,
                objections: Vec::new(),
            }),
            Effect::Measure {
                spec, namespaces, ..
            } => {
                (self.meter.spec, self.meter.namespaces) = (spec, namespaces.into_keys().collect());
            }
            Effect::CountClosely { namespaces, .. } => self.meter.counted_closely = namespaces,
            Effect::Focus { workloads, .. } => self.meter.focus = workloads,
            Effect::Commit { ref request, .. } => {
                let request = request.clone();
                let answer = self.git.answer(effect, self.now)?;
                if let Some(Event::Committed {
                    incident,
                    outcome: CommitOutcome::Committed(commit),
                    ..
                }) = &answer
                {
                    let incident = &self.engine.view().incidents[incident];
                    let undone = self.git.undone_by(commit)?;
                    self.outcome
                        .note_commit(incident, &request, &undone, self.now);
                }
                answers.extend(answer);
            }
            other => answers.extend(self.git.answer(other, self.now)?),
        }
        Ok(())
    }

    fn append(&mut self, envelope: &Envelope) -> Result<(Event, Vec<u8>)> {
        self.index += 1;
        let entry = Stamped {
            stamped_ms: self.now.0,
            command: envelope.encode_to_vec(),
        };
        let applied = regraft_state::apply(&self.store, self.index, &entry.encode_to_vec())?;
        let (index, writes) = (self.index, applied.batch.writes.clone());
        self.store.write(applied.batch);
        Ok((Event::Replicated { index, writes }, applied.response))
    }
}
