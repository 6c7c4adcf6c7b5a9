//! The member's place on this machine: its folder and its ports.

use super::{for_shell, usage, whole};
use crate::cli::Connection;
use crate::cli::started::{self, CONFIG_FILE, PRIVATE};
use regraft_config::Purpose;
use regraft_model::config::CONFIG_FOLDER;
use regraft_process::failure::{Exit, Failure};
use regraft_repo::DefaultConfig;
use std::fs::{DirBuilder, Permissions};
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use tempfile::{NamedTempFile, TempDir};

/// The mode of Applications' files, which hold no secret.
const READABLE: u32 = 0o644;
/// A socket's path has at most 100 bytes, and `/data/admin.sock` takes 16.
const FOLDER_BYTES_MAX: usize = 84;
/// The ports that a member takes by default.
const RAFT_PORT: u16 = 7101;
const HTTP_PORT: u16 = 7301;
/// Ports tried from each default upwards; the default of another listener follows after them.
const PORTS_TRIED: u16 = 99;

/// The folder of regraft.yaml and the data.
pub(super) struct Folder(PathBuf);

#[derive(Clone, Copy)]
pub(super) struct Ports {
    pub(super) raft: u16,
    pub(super) http: u16,
}

impl Folder {
    pub(super) fn find(given: Option<&Path>) -> Result<Self, Failure> {
        let folder = given.map(whole).or_else(started::default_folder);
        folder.map(Self).ok_or_else(|| {
            let action = "name a folder for the member with --dir";
            usage("NoFolder", "HOME is not set", action)
        })
    }

    pub(super) fn config(&self) -> PathBuf {
        self.0.join(CONFIG_FILE)
    }

    pub(super) fn is_configured(&self) -> bool {
        self.config().symlink_metadata().is_ok()
    }

    /// Refuses a folder in which no new member can start, before the person answers any question.
    pub(super) fn check_new(&self) -> Result<(), Failure> {
        if self.0.as_os_str().len() > FOLDER_BYTES_MAX {
            let message = format!("{} is too long for the member's socket", self.0.display());
            let action = format!("give --dir with a path of at most {FOLDER_BYTES_MAX} bytes");
            return Err(usage("TooLong", message, action));
        }
        // A member would take the applications of the old repository for deleted.
        let data = self.0.join("data");
        if std::fs::read_dir(&data).is_ok_and(|mut entries| entries.next().is_some()) {
            return Err(usage(
                "ForeignData",
                format!(
                    "{} contains data, but there is no regraft.yaml next to it",
                    data.display()
                ),
                "restore regraft.yaml, or name another folder with --dir",
            ));
        }
        Ok(())
    }

    /// Writes the whole configuration or nothing, and never replaces a file.
    pub(super) fn create(&self, configuration: &str) -> Result<(), Failure> {
        let write = || -> io::Result<()> {
            self.make()?;
            draft(configuration, &self.0)?.persist_noclobber(self.config())?;
            Ok(())
        };
        write().map_err(|error| not_writable(&self.config(), &error))
    }

    pub(super) fn read(&self) -> Result<String, Failure> {
        std::fs::read_to_string(self.config()).map_err(|error| {
            Failure::of(
                Exit::Usage,
                "NotReadable",
                &error,
                "check the permissions of regraft.yaml",
            )
        })
    }

    /// Replaces the configuration with one that a member accepts, or changes nothing. A link and the permissions stay.
    pub(super) fn replace(&self, configuration: &str) -> Result<(), Failure> {
        check(configuration, &self.0)?;
        let write = || -> io::Result<()> {
            let path = self.config().canonicalize()?;
            let file = draft(configuration, path.parent().unwrap_or(&self.0))?;
            file.as_file()
                .set_permissions(path.metadata()?.permissions())?;
            file.persist(path)?;
            Ok(())
        };
        write().map_err(|error| not_writable(&self.config(), &error))
    }

    /// Stores the Applications of a repository without `.regraft/`.
    pub(super) fn keep_applications(&self, files: &DefaultConfig) -> Result<PathBuf, Failure> {
        let folder = self.0.join(CONFIG_FOLDER);
        // The member would also load files that the user has not seen in the plan.
        if std::fs::read_dir(&folder).is_ok_and(|mut entries| entries.next().is_some()) {
            return Err(usage(
                "ForeignData",
                format!(
                    "{} already has files, and regraft does not overwrite them",
                    folder.display()
                ),
                "move that folder away, or name another folder with --dir",
            ));
        }
        self.make().map_err(|error| not_writable(&self.0, &error))?;
        write_files(&folder, files)?;
        Ok(folder)
    }

    fn make(&self) -> io::Result<()> {
        DirBuilder::new()
            .recursive(true)
            .mode(PRIVATE)
            .create(&self.0)
    }

    /// Lets other commands find this member, and tells the user how to inspect it.
    pub(super) fn announce(&self) -> String {
        let recorded =
            started::default_folder().map(|default| started::record(&default, &self.config()));
        let named = Connection::default().or_environment(|name| std::env::var_os(name));
        let is_named = named.address.is_none() && named.config == Some(self.config());
        let is_default = matches!(recorded, Some(Ok(())))
            && !named.names_member(Path::new(started::PACKAGED_SOCKET));
        let export = if is_named || is_default {
            String::new()
        } else {
            format!("  export REGRAFT_CONFIG={}\n", for_shell(&self.config()))
        };
        format!(
            "regraft runs until you press Ctrl-C. To inspect it, run in another terminal:\n{export}  regraft get applications\n  regraft dashboard\n\n"
        )
    }
}

/// Writes files into a folder. Each file is replaced whole or not at all.
pub(super) fn write_files(folder: &Path, files: &DefaultConfig) -> Result<(), Failure> {
    for (name, bytes) in &files.0 {
        let path = folder.join(name);
        let write = || -> io::Result<()> {
            let parent = path.parent().unwrap_or(folder);
            std::fs::create_dir_all(parent)?;
            let file = draft(&String::from_utf8_lossy(bytes), parent)?;
            file.as_file()
                .set_permissions(Permissions::from_mode(READABLE))?;
            file.persist(&path)?;
            Ok(())
        };
        write().map_err(|error| {
            let message = format!("cannot write {}: {error}", path.display());
            usage(
                "NotWritable",
                message,
                "check the folder's permissions and free space",
            )
        })?;
    }
    Ok(())
}

/// Reads a configuration as if it were in a folder.
pub(super) fn check(configuration: &str, folder: &Path) -> Result<(), Failure> {
    let file = draft(configuration, folder).map_err(|error| not_writable(folder, &error))?;
    let problems = regraft_config::read(file.path(), Purpose::Ask)
        .err()
        .unwrap_or_default();
    problems.first().map_or(Ok(()), |problem| {
        let message = format!(
            "the arguments produce no valid regraft.yaml: {}",
            problem.message
        );
        Err(usage(&problem.reason, message, &problem.action))
    })
}

fn draft(configuration: &str, folder: &Path) -> io::Result<NamedTempFile> {
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(configuration.as_bytes())?;
    file.as_file().sync_all()?;
    Ok(file)
}

fn not_writable(path: &Path, error: &io::Error) -> Failure {
    let message = format!("cannot write {}: {error}", path.display());
    usage("NotWritable", message, "name another folder with --dir")
}

/// A private folder for the first read of the repository.
pub(super) fn scratch() -> Result<TempDir, Failure> {
    tempfile::Builder::new()
        .prefix("regraft-up-")
        .permissions(Permissions::from_mode(PRIVATE))
        .tempdir()
        .map_err(|error| {
            let action = "name a writable folder in TMPDIR";
            Failure::of(Exit::Failed, "NotWritable", &error, action)
        })
}

pub(super) fn free_ports(args: &super::UpArgs) -> Result<Ports, Failure> {
    let port = |given: Option<u16>, first| match given {
        Some(port) => TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .map(|_| port)
            .map_err(|error| {
                super::usage(
                    "PortTaken",
                    format!("cannot listen on 127.0.0.1:{port}: {error}"),
                    "give another port",
                )
            }),
        None => free_port(first),
    };
    let (raft, http) = (
        port(args.raft_port, RAFT_PORT)?,
        port(args.http_port, HTTP_PORT)?,
    );
    match raft == http {
        true => Err(super::usage(
            "PortTaken",
            format!("both listeners would have the port {http}"),
            "give two different ports",
        )),
        false => Ok(Ports { raft, http }),
    }
}

impl Folder {
    /// Refuses a configured address that another process has taken, before `up` says that the member runs.
    pub(super) fn check_free(&self, name: &str, address: SocketAddr) -> Result<(), Failure> {
        match TcpListener::bind(address) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => Err(Failure::new(
                Exit::Failed,
                "CannotListen",
                format!("cannot listen on {address}: {error}"),
                format!(
                    "stop the process that listens there, or set `listen.{name}` in {} to a free port",
                    self.config().display()
                ),
            )),
            // The member reports every other error itself.
            _ => Ok(()),
        }
    }

    /// Refuses a port that differs from the configured one, because regraft would ignore it.
    pub(super) fn check_ports(
        &self,
        args: &super::UpArgs,
        config: &regraft_config::MemberConfig,
    ) -> Result<(), Failure> {
        let ports = [
            ("http", args.http_port, config.http.port()),
            ("raft", args.raft_port, config.raft.port()),
        ];
        match ports
            .into_iter()
            .find(|(_, given, has)| given.is_some_and(|given| given != *has))
        {
            Some((name, _, has)) => Err(super::usage(
                "AlreadyConfigured",
                format!("this member's {name} port is {has}"),
                format!(
                    "change `listen.{name}` in {}, or leave --{name}-port out",
                    self.config().display()
                ),
            )),
            None => Ok(()),
        }
    }
}

fn free_port(first: u16) -> Result<u16, Failure> {
    let last = first.saturating_add(PORTS_TRIED);
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    (first..=last).find(is_free).ok_or_else(|| {
        let message = format!("no port from {first} to {last} is free on 127.0.0.1");
        Failure::new(Exit::Failed, "CannotListen", message, "free one of them")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;

    #[test]
    fn a_taken_address_is_refused_with_the_field_to_change() {
        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let checked = Folder("/member".into()).check_free("http", taken.local_addr().unwrap());
        let text = checked.unwrap_err().to_string();
        assert!(
            text.contains("`listen.http` in /member/regraft.yaml"),
            "{text}"
        );
    }

    #[test]
    fn a_configuration_is_never_replaced() {
        let place = folder_of(&[]);
        let folder = Folder(place.path().join("member"));
        folder.create("first").unwrap();
        assert!(folder.create("second").is_err());
        assert_eq!(std::fs::read_to_string(folder.config()).unwrap(), "first");
    }

    #[test]
    fn old_data_and_long_paths_are_refused() {
        let place = folder_of(&[("data/state", "")]);
        let refusal = |path: PathBuf| Folder(path).check_new().unwrap_err().to_string();
        assert!(refusal(place.path().to_owned()).contains("ForeignData"));
        assert!(refusal("x".repeat(FOLDER_BYTES_MAX + 1).into()).contains("TooLong"));
    }

    #[test]
    fn a_taken_port_is_skipped() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = listener.local_addr().unwrap().port();
        assert!(free_port(taken).unwrap() > taken);
    }

    #[test]
    fn a_path_can_be_pasted_into_a_shell() {
        assert_eq!(
            for_shell(Path::new("/srv/it's mine")),
            r"'/srv/it'\''s mine'"
        );
    }
}
