//! A network namespace with nothing but loopback, and a mount namespace with a tmpfs.
//!
//! Argo CD's application controller serves its metrics on every address, and has no flag for another. So a driver or a test
//! starts itself again in such a namespace, with all its servers.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use super::Deployer;
use crate::error::Error;
use crate::process::{self, Program};

/// A process has this variable if the testbed made its network namespace.
pub const MARK: &str = "REGRAFT_OWN_NETWORK";
/// A process has this variable if the testbed made its mount namespace.
const OWN_MOUNTS: &str = "REGRAFT_OWN_MOUNTS";
const SET_UP: &str = r#"PATH=$PATH:/usr/sbin ip link set lo up && NO_PROXY='*' exec "$0" "$@""#;
const JUST_RUN: &str = r#"exec "$0" "$@""#;
const MOUNT_TMPFS: &str = r#"mount -t tmpfs tmpfs "$TMPDIR" && exec "$0" "$@""#;

/// Replaces this process with the same command in a new namespace, if the deployer needs one. Call it first.
///
/// # Errors
/// `Start` without `unshare`.
pub fn enter(deployer: Deployer) -> Result<(), Error> {
    if is_enough_for(deployer) {
        return Ok(());
    }
    enter_namespace()
}

/// Replaces this process with the same command in a new network namespace, unless it has one. Call it first.
///
/// # Errors
/// `Start` without `unshare`.
pub fn enter_namespace() -> Result<(), Error> {
    if has_namespace() {
        return Ok(());
    }
    let mut unshare = Command::new("unshare");
    unshare
        .args(arguments("--net", SET_UP)?)
        .args(std::env::args_os().skip(1));
    Err(Error::Start {
        program: "unshare".to_owned(),
        source: unshare.env(MARK, "1").exec(),
    })
}

/// Runs the body of the current test, in a second process if the deployer needs a namespace.
///
/// # Panics
/// If the test fails.
pub fn test(deployer: Deployer, body: impl FnOnce()) {
    if is_enough_for(deployer) {
        return body();
    }
    test_in_namespace(body);
}

/// Runs the body of the current test in a second process, which has its own network namespace.
///
/// # Panics
/// If the test fails.
pub fn test_in_namespace(body: impl FnOnce()) {
    if has_namespace() {
        return body();
    }
    run_test_again("--net", SET_UP, MARK);
}

/// Runs the body of the current test in a second process, whose mounts end with it.
///
/// # Panics
/// If the test fails.
pub fn test_with_own_mounts(body: impl FnOnce()) {
    if std::env::var_os(OWN_MOUNTS).is_some() {
        return body();
    }
    run_test_again("--mount", JUST_RUN, OWN_MOUNTS);
}

fn run_test_again(namespace: &'static str, script: &'static str, mark: &str) {
    let thread = std::thread::current();
    let name = thread.name().filter(|name| *name != "main");
    let name = name.expect("the thread of a test has the test's name");
    let status = arguments(namespace, script).and_then(|arguments| {
        let program = Program::new("unshare").args(arguments).env(mark, "1");
        let only_this = ["--include-ignored", "--nocapture", "--exact", name];
        process::run_shown("unshare", &program.args(only_this))
    });
    let has_passed = status.as_ref().is_ok_and(|status| status.success());
    assert!(has_passed, "{name} failed, see above: {status:?}");
}

/// The command that opens a shell in the namespace of this process, if it has its own.
#[must_use]
pub fn shell_command() -> Option<String> {
    std::env::var_os(MARK)?;
    let users = std::fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let has_one_user = users.trim_end().ends_with(" 1");
    let user = has_one_user.then_some(" --user --preserve-credentials");
    let (pid, user) = (std::process::id(), user.unwrap_or_default());
    Some(format!("nsenter --target {pid} --net{user}"))
}

pub(super) fn is_enough_for(deployer: Deployer) -> bool {
    deployer == Deployer::Flux || has_namespace()
}

pub(crate) fn has_namespace() -> bool {
    std::env::var_os(MARK).is_some()
}

/// Gives a program a tmpfs as its `TMPDIR`. The kernel frees it when the program ends.
pub(super) fn with_tmpfs(program: Program) -> Program {
    program.under(Program::new("unshare").args(shell_in("--mount", MOUNT_TMPFS)))
}

/// The arguments of `unshare`, up to this program.
fn arguments(
    namespace: &'static str,
    script: &'static str,
) -> Result<Vec<std::ffi::OsString>, Error> {
    let itself = std::env::current_exe().map_err(Error::file("find", "this program"))?;
    let words = shell_in(namespace, script);
    Ok(words.map(Into::into).chain([itself.into()]).collect())
}

/// The arguments of `unshare` that run a script in a new namespace.
fn shell_in(namespace: &'static str, script: &'static str) -> impl Iterator<Item = &'static str> {
    let user = (!rustix::process::geteuid().is_root()).then_some("--map-root-user");
    user.into_iter()
        .chain([namespace, "--", "sh", "-c", script])
}
