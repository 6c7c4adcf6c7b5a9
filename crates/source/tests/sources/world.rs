//! A working copy with the one application `shop`.

use regraft_build::{Files as _, Found};
use regraft_model::{Application, Problem, Timestamp};
use regraft_repo::{CredentialsSource, SecretSource, WorkingCopy};
use regraft_source::{Access, Config, Fetcher, Mounted, Pins, Resolver, Revision, Waiting};
use regraft_testbed::charts::ChartServer;
use std::path::PathBuf;
use tempfile::TempDir;

pub(crate) const LOCK: &str = ".regraft/locks/shop.lock";

pub(crate) struct World {
    pub(crate) dir: TempDir,
    pub(crate) config: Config,
}

impl World {
    /// The lines of `spec` begin at line 10.
    pub(crate) fn new(spec: &str) -> Self {
        let dir = TempDir::new().unwrap();
        let config = Config {
            folder: dir.path().join("store"),
            access: Vec::new(),
            tracked: [].into(),
            waiting: Waiting::ForDownloads,
            clock: || Timestamp(0),
        };
        let world = Self { dir, config };
        world.configure(spec);
        world
    }

    pub(crate) fn configure(&self, spec: &str) {
        let text = format!(
            "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{name: east}}\n---\n\
             apiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata: {{name: shop}}\n\
             spec:\n  clusters: [east]\n  {}\n",
            spec.replace('\n', "\n  ")
        );
        self.write(".regraft/a.yaml", &text);
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join("fleet").join(file)
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        std::fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        std::fs::write(self.path(file), text).unwrap();
    }

    /// Adds the user `bot` with the password `s3cret` for a URL.
    pub(crate) fn log_in(&mut self, url: &str) {
        let file = self.dir.path().join("password");
        std::fs::write(&file, "s3cret\n").unwrap();
        self.config.access.push(Access {
            url: url.to_owned(),
            credentials: CredentialsSource::Basic {
                user: "bot".to_owned(),
                password: SecretSource::File(file),
            },
            ..Access::default()
        });
    }

    pub(crate) fn forget_downloads(&self) {
        std::fs::remove_dir_all(&self.config.folder).unwrap();
    }

    pub(crate) fn fetcher(&self) -> Fetcher {
        Fetcher::new(self.config.clone())
    }

    pub(crate) fn lock(&self, pins: Pins) -> Result<Vec<String>, String> {
        let fetcher = self.fetcher();
        let locked = self.open(|files, shop| Resolver::new(&fetcher).lock(files, shop, pins))?;
        if let Some(text) = &locked.text {
            self.write(LOCK, text);
        }
        Ok(locked.changes)
    }

    pub(crate) fn read(&self, path: &str) -> Result<String, String> {
        self.read_with(&self.fetcher(), path)
    }

    pub(crate) fn read_with(&self, fetcher: &Fetcher, path: &str) -> Result<String, String> {
        self.look(fetcher, |files| match files.find(path).unwrap() {
            Found::File { at, .. } => String::from_utf8(files.read(&at).unwrap()).unwrap(),
            Found::Folder { at } => {
                let names: Vec<_> = files
                    .list(&at)
                    .unwrap()
                    .into_iter()
                    .map(|it| it.name)
                    .collect();
                names.join(" ")
            }
            other => format!("{other:?}"),
        })
    }

    pub(crate) fn look<T>(
        &self,
        fetcher: &Fetcher,
        look: impl FnOnce(&Mounted<'_>) -> T,
    ) -> Result<T, String> {
        self.open(|files, shop| {
            let mounted = fetcher.mount(files, shop);
            let seen = look(&mounted);
            mounted
                .problems()
                .is_empty()
                .then_some(seen)
                .ok_or(mounted.problems())
        })
    }

    fn open<T>(
        &self,
        work: impl FnOnce(&Revision<'_>, &Application) -> Result<T, Vec<Problem>>,
    ) -> Result<T, String> {
        let copy = WorkingCopy::open("fleet".into(), &self.path("")).unwrap();
        let (fleet, problems) =
            regraft_render::configuration(&"fleet".into(), &copy.snapshot().unwrap().config);
        let shop = fleet.applications.values().next().ok_or(problems);
        let outcome = shop.and_then(|shop| work(&Revision(copy.tree().unwrap()), shop));
        outcome.map_err(|all| {
            all.iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("\n")
        })
    }
}

/// A server with the chart `web`, whose `values.yaml` holds its version.
pub(crate) fn server(versions: &[&str]) -> ChartServer {
    let server = ChartServer::start().unwrap();
    for version in versions {
        server
            .publish("web", version, &[("values.yaml", version)])
            .unwrap();
    }
    server
}

pub(crate) fn chart(url: &str, version: &str) -> String {
    format!("source: {{url: '{url}', chart: web, version: '{version}'}}")
}

#[track_caller]
pub(crate) fn fails<T: std::fmt::Debug>(outcome: Result<T, String>, words: &[&str]) {
    let error = outcome.unwrap_err();
    assert!(
        words.iter().all(|it| error.contains(it)),
        "{words:?} in {error}"
    );
    assert!(!error.contains("s3cret"), "{error}");
}
