//! Remembers the member that `regraft up` started, so that other commands find it.
//!
//! Guarantee: a flag, a variable or the socket of a packaged member always wins. A command never switches away from the
//! member that it would have asked without `regraft up`.

use super::Connection;
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// Where a member of a package installation listens.
pub(super) const PACKAGED_SOCKET: &str = "/var/lib/regraft/admin.sock";
/// The member's configuration in its folder.
pub(super) const CONFIG_FILE: &str = "regraft.yaml";
/// A link in the default folder to the configuration of the member that was started last.
const LAST_STARTED: &str = "last-started";
/// The default folder holds clones of private repositories.
pub(super) const PRIVATE: u32 = 0o700;

/// The default folder of `regraft up`. It lies outside every working copy, so that nobody commits the data.
pub(super) fn default_folder() -> Option<PathBuf> {
    let state = folder_in("XDG_STATE_HOME");
    let state = state.or_else(|| folder_in("HOME").map(|home| home.join(".local/state")));
    state.map(|state| state.join("regraft"))
}

/// A folder that an environment variable names.
pub(super) fn folder_in(variable: &str) -> Option<PathBuf> {
    let folder = std::env::var_os(variable).map(PathBuf::from);
    folder.filter(|folder| folder.is_absolute())
}

/// Notes in the default folder which member is about to start.
pub(super) fn record(default_folder: &Path, config: &Path) -> io::Result<()> {
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(PRIVATE)
        .create(default_folder)?;
    let link = default_folder.join(LAST_STARTED);
    match std::fs::remove_file(&link) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => std::os::unix::fs::symlink(config, link),
    }
}

impl Connection {
    /// Falls back on the member of `regraft up`, if nothing names another.
    pub(super) fn or_started_member(self) -> Self {
        self.or_member_in(default_folder().as_deref(), Path::new(PACKAGED_SOCKET))
    }

    fn or_member_in(mut self, default_folder: Option<&Path>, packaged_socket: &Path) -> Self {
        if !self.names_member(packaged_socket) {
            self.config = default_folder.and_then(find);
        }
        self
    }

    /// Whether a flag, a variable or a package decides which member is asked.
    pub(super) fn names_member(&self, packaged_socket: &Path) -> bool {
        let files = [&self.config, &self.ca, &self.cert, &self.key];
        // Other users may not look into the package's folder, so only "not found" rules that member out.
        let is_packaged = !packaged_socket
            .symlink_metadata()
            .is_err_and(|error| error.kind() == ErrorKind::NotFound);
        is_packaged || self.address.is_some() || files.iter().any(|file| file.is_some())
    }
}

/// The member that was started last, even if it has stopped: a command that was meant for it must not reach another one.
fn find(default_folder: &Path) -> Option<PathBuf> {
    let last = std::fs::read_link(default_folder.join(LAST_STARTED));
    let config = last.unwrap_or_else(|_| default_folder.join(CONFIG_FILE));
    config.is_file().then_some(config)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;
    use std::os::unix::net::UnixListener;

    const MEMBER: &str = "member: {id: 1}\ncluster: home\ndataDir: .\n";

    #[test]
    fn a_flag_a_variable_and_a_packaged_member_win() {
        let home = folder_of(&[(CONFIG_FILE, MEMBER), ("packaged.sock", "")]);
        let config = |connection: Connection, socket: &str| {
            let socket = home.path().join(socket);
            connection.or_member_in(Some(home.path()), &socket).config
        };
        let addressed = Connection {
            address: Some("eu:7201".to_owned()),
            ..Connection::default()
        };
        let configured = Connection {
            config: Some("mine.yaml".into()),
            ..Connection::default()
        };
        let started = home.path().join(CONFIG_FILE);
        assert_eq!(config(Connection::default(), "none.sock"), Some(started));
        assert_eq!(config(Connection::default(), "packaged.sock"), None);
        assert_eq!(config(addressed, "none.sock"), None);
        assert_eq!(config(configured, "none.sock"), Some("mine.yaml".into()));
    }

    #[test]
    fn the_last_started_member_wins_even_while_only_another_one_runs() {
        let home = folder_of(&[(CONFIG_FILE, MEMBER), ("other/regraft.yaml", MEMBER)]);
        let other = home.path().join("other/regraft.yaml");
        record(home.path(), &other).unwrap();
        let _default = UnixListener::bind(home.path().join("admin.sock")).unwrap();
        assert_eq!(find(home.path()).unwrap(), other);
    }
}
