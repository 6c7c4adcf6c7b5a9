//! A newcomer's commands against a real deployer: `regraft up` and `regraft import --from-cluster`.

mod import;
mod up;

use regraft_testbed::alongside::{Deployer, Site, isolation};
use regraft_testbed::{Binary, Chain, TestDir, wait};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// A deployer or a member acts well within this, also on a busy machine.
const BOUND: Duration = Duration::from_secs(180);

struct Newcomer {
    site: Site,
    home: TestDir,
}

pub(crate) fn play(deployer: Deployer) {
    isolation::test(deployer, || {
        let home = TestDir::new("newcomer").unwrap();
        let site = Site::start(home.path(), deployer).unwrap();
        let (newcomer, mut chain) = (Newcomer { site, home }, Chain::default());
        chain.run("an import builds what runs", || import::play(&newcomer));
        chain.run("two commands lead to a proposal", || up::play(&newcomer));
        chain.run("an import uses the credentials of `up`", || {
            import::play_tag(&newcomer)
        });
        chain.finish();
    });
}

impl Newcomer {
    fn config(&self) -> PathBuf {
        self.home.path().join(".local/state/regraft/regraft.yaml")
    }

    /// Gives the exit code, and all that the command printed.
    fn run(&self, folder: &Path, line: &str) -> (Option<i32>, String) {
        let output = Command::new(Binary::Regraft.path().unwrap())
            .args(line.split(' '))
            .env_clear()
            .env("HOME", self.home.path())
            .env("KUBECONFIG", self.site.plane.kubeconfig())
            .env("REGRAFT_BUILDER", Binary::Builder.path().unwrap())
            .envs(
                self.config()
                    .exists()
                    .then(|| ("REGRAFT_CONFIG", self.config())),
            )
            .current_dir(folder)
            .output()
            .unwrap();
        (
            output.status.code(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }

    #[track_caller]
    fn check(&self, folder: &Path, line: &str, code: i32, expected: &[&str]) -> String {
        let (exit, text) = self.run(folder, line);
        eprintln!("$ regraft {line}\n{text}");
        assert_eq!(exit, Some(code), "{text}");
        for part in expected {
            assert!(text.contains(part), "`{part}` is not in\n{text}");
        }
        text
    }
}

fn until<T>(what: &str, probe: impl FnMut() -> Result<T, String>) -> T {
    wait::until_every(crate::world::POLL_INTERVAL, what, BOUND, probe).unwrap()
}
