//! The recorded repository, whose tip moves with the time.

use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use regraft_engine::{Effect, Event};
use regraft_manifests::{Builds, Reader};
use regraft_model::git::Snapshot;
use regraft_model::{Application, RepositoryName, Revision, Seconds, Timestamp};
use regraft_plays::{Push, Recording, undone_by};
use regraft_repo::{Config, Permit, Repository};
use regraft_testbed::BareRepository;

pub(crate) const REPOSITORY: &str = "fleet";
pub(crate) const BRANCH: &str = "main";

pub(crate) struct Git<'a> {
    recording: &'a Recording,
    repository: Repository,
    remote: BareRepository,
    builds: &'a Builds,
    confirm_for: Seconds,
}

impl<'a> Git<'a> {
    pub(crate) fn open(
        recording: &'a Recording,
        dir: &Path,
        builds: &'a Builds,
        confirm_for: Seconds,
    ) -> Result<Self> {
        let bundle = data_encoding::BASE64.decode(recording.bundle.as_bytes())?;
        std::fs::write(dir.join("bundle"), bundle)?;
        let remote = BareRepository::create(&dir.join("remote"))?;
        remote.git(["fetch", "../bundle", "main:main"])?;
        let config = Config::new(REPOSITORY, remote.file_url(), BRANCH, dir.join("clone"));
        let mut repository = Repository::open(config)?;
        repository.fetch(None)?;
        Ok(Self {
            recording,
            repository,
            remote,
            builds,
            confirm_for,
        })
    }

    pub(crate) fn tip(&self, now: Timestamp) -> Revision {
        let pushed = self
            .recording
            .truth
            .pushes
            .iter()
            .rfind(|push| push.at_ms <= now.0);
        Revision(
            pushed
                .map_or(&self.recording.base, |push| &push.commit)
                .clone(),
        )
    }

    /// The pushes that a commit of regraft takes back.
    pub(crate) fn undone_by(&self, repair: &Revision) -> Result<Vec<&'a Push>> {
        undone_by(&self.remote, &repair.0, &self.recording.truth.pushes)
    }

    pub(crate) fn answer(&mut self, effect: Effect, now: Timestamp) -> Result<Option<Event>> {
        let reader = self.reader();
        Ok(Some(match effect {
            Effect::FindBranch(origin) => Event::BranchFound {
                origin,
                outcome: Ok(Some(BRANCH.into())),
            },
            Effect::Fetch { repository, known } => {
                let tip = self.tip(now);
                let relation = known.map(|known| self.repository.relation(&known, &tip));
                Event::Fetched {
                    repository,
                    outcome: Ok((tip, relation.transpose()?)),
                }
            }
            Effect::Load {
                repository,
                revision,
                recorded,
            } => Event::Loaded {
                outcome: Ok(self.load(&repository, &revision, &recorded)?),
                repository,
                revision,
            },
            Effect::Read {
                application,
                revision,
            } => Event::SourceRead {
                outcome: Ok(reader.source(&revision, &application)?),
                application: application.name,
                revision,
            },
            Effect::Build(request) => Event::Built {
                outcome: Ok(reader.source(&request.revision, &request.application)?.1),
                request,
            },
            Effect::History {
                incident,
                from,
                to,
                application,
                ..
            } => Event::HistoryRead {
                outcome: reader.history(&from, &to, &application),
                incident,
                from,
                to,
            },
            Effect::Try { incident, request } => Event::Tried {
                outcome: reader.trial(&request),
                incident,
                request,
            },
            Effect::Commit {
                incident,
                mut request,
                ..
            } => {
                // Beside a deployer, the engine names the repository after its URL.
                request.repository = REPOSITORY.into();
                self.remote
                    .git(["branch", "--force", BRANCH, &self.tip(now).0])?;
                let permit: Permit = Arc::new(|| Ok(()));
                Event::Committed {
                    outcome: self.repository.commit(&request, now, &permit),
                    incident,
                    key: request.key,
                    push_to: request.push_to,
                }
            }
            _ => return Ok(None),
        }))
    }

    fn load(
        &self,
        name: &RepositoryName,
        revision: &Revision,
        recorded: &[Application],
    ) -> Result<Snapshot> {
        let mut snapshot = self.repository.snapshot(revision)?;
        // The recorded member only observed.
        for file in snapshot.config.files.values_mut() {
            file.bytes =
                in_mode_auto(&String::from_utf8_lossy(&file.bytes), self.confirm_for)?.into();
        }
        let (fleet, _) = regraft_render::configuration(name, &snapshot.config);
        let followed = recorded
            .iter()
            .filter(|application| application.deployer.is_some());
        for application in fleet.applications.values().chain(followed) {
            let (id, files) = self.reader().source(revision, application)?;
            if files.built.is_some() {
                snapshot.built.insert(application.name.clone(), id);
            }
        }
        Ok(snapshot)
    }

    pub(crate) fn reader(&self) -> Reader<'_> {
        Reader {
            repository: &self.repository,
            builds: self.builds,
        }
    }
}

/// The recorder writes each object as JSON.
fn in_mode_auto(fleet: &str, confirm_for: Seconds) -> Result<String> {
    let mut objects = Vec::new();
    for text in fleet.split("\n---\n") {
        let mut object: serde_json::Value = serde_json::from_str(text)?;
        if object["kind"] == "Application" {
            object["spec"]["mode"] = "auto".into();
        } else if object["kind"] == "Policy" {
            object["spec"]["confirmFor"] = confirm_for.to_string().into();
        }
        objects.push(object.to_string());
    }
    Ok(objects.join("\n---\n"))
}
