//! Which member a person talks to, and the messages for a failed connection.

use super::started::PACKAGED_SOCKET;
use super::{Connection, Exit, Failure};
use regraft_config::{self as config, AdminAddress, Purpose};
use regraft_identity::{Tls, TlsPaths};
use regraft_member::client::{self, Client};
use regraft_process::failure::root_cause;
use regraft_wire::admin::v1 as wire;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Connects and runs one conversation.
pub(super) fn ask<F>(connection: &Connection, talk: F) -> Result<(), Failure>
where
    F: AsyncFnOnce(Client) -> Result<(), Failure>,
{
    runtime()?.block_on(converse(connection, talk))
}

/// The same, given up after a time.
pub(super) fn ask_within<F>(
    patience: Duration,
    connection: &Connection,
    talk: F,
) -> Result<(), Failure>
where
    F: AsyncFnOnce(Client) -> Result<(), Failure>,
{
    let runtime = runtime()?;
    let conversation = async { tokio::time::timeout(patience, converse(connection, talk)).await };
    let ended = runtime.block_on(conversation);
    ended.unwrap_or_else(|_| Err(Failure::quiet(Exit::Unreachable)))
}

pub(super) fn runtime() -> Result<tokio::runtime::Runtime, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.map_err(|error| {
        Failure::of(
            Exit::Failed,
            "NoRuntime",
            &error,
            "check the limit of open files (`ulimit -n`)",
        )
    })
}

async fn converse<F>(connection: &Connection, talk: F) -> Result<(), Failure>
where
    F: AsyncFnOnce(Client) -> Result<(), Failure>,
{
    let client = match target(connection)? {
        Target::Unix(path) => {
            let shown = path.display().to_string();
            let client = client::unix(path).await;
            client.map_err(|error| no_socket(&shown, &error))?
        }
        Target::Tcp(address, paths) => {
            let ca = paths.ca.clone();
            let tls = Tls::load(paths).map_err(|error| {
                Failure::of(
                    Exit::Usage,
                    "BadCertificate",
                    &error,
                    "check the paths in --ca, --cert and --key; `regraft certs client NAME` makes a client certificate",
                )
            })?;
            let client = client::tcp(&address, Arc::new(tls)).await;
            let client = client.map_err(|error| no_tls(&address, &ca, &error))?;
            accepted(&address, client).await?
        }
    };
    talk(client).await
}

/// With TLS 1.3 a client is done with the handshake before the member has looked at its certificate: the refusal comes
/// with the first answer. It is asked for here by reading, so that a command is never said to have an unknown outcome
/// when nobody has read it.
async fn accepted(address: &str, mut client: Client) -> Result<Client, Failure> {
    let probe = wire::ListRequest {
        kind: wire::Kind::Members.into(),
        consistency: wire::Consistency::Stale.into(),
        ..wire::ListRequest::default()
    };
    let Err(status) = client.list(probe).await else {
        return Ok(client);
    };
    let source = std::error::Error::source(&status);
    match source.filter(|error| error.is::<tonic::transport::Error>()) {
        None => Ok(client),
        Some(error) => Err(Failure::new(
            Exit::Refused,
            "ConnectionRefused",
            format!(
                "{address} closed the connection without an answer: {}",
                root_cause(error)
            ),
            "check that the members' CA signed your certificate, and that it has not expired; `regraft certs client NAME` makes a new one",
        )),
    }
}

enum Target {
    Unix(PathBuf),
    Tcp(String, TlsPaths),
}

fn target(connection: &Connection) -> Result<Target, Failure> {
    let configured = connection.config.as_deref();
    let configured = configured.map(|file| config::read(file, Purpose::Ask));
    let configured = configured
        .transpose()
        .map_err(|problems| Failure::problems(&problems))?;
    let address = match (&connection.address, &configured) {
        (Some(address), _) => address.clone(),
        (None, Some(config)) => match (&config.admin, &config.socket, &connection.cert) {
            (AdminAddress::Unix(path), ..) | (_, Some(path), None) => {
                return Ok(Target::Unix(path.clone()));
            }
            (AdminAddress::Tcp(address), ..) => address.to_string(),
        },
        (None, None) => PACKAGED_SOCKET.to_owned(),
    };
    if let Some(path) = address.strip_prefix("unix:") {
        return Ok(Target::Unix(
            Path::new(path.strip_prefix("//").unwrap_or(path)).to_owned(),
        ));
    }
    if address.starts_with(['/', '.']) {
        return Ok(Target::Unix(PathBuf::from(address)));
    }
    let address = host_and_port(&address)?;
    let ca = connection.ca.clone().or_else(|| Some(configured?.tls?.ca));
    match (ca, &connection.cert, &connection.key) {
        (Some(ca), Some(cert), Some(key)) => {
            let paths = TlsPaths {
                ca,
                cert: cert.clone(),
                key: key.clone(),
            };
            Ok(Target::Tcp(address, paths))
        }
        _ => Err(Failure::new(
            Exit::Usage,
            "NoCertificate",
            format!(
                "{address} asks for a client certificate, and --ca, --cert or --key is missing"
            ),
            "create one with `regraft certs client NAME`, and pass all three flags (or REGRAFT_CA, REGRAFT_CERT, REGRAFT_KEY)",
        )),
    }
}

/// `HOST:PORT`, also from a URL.
pub(super) fn host_and_port(address: &str) -> Result<String, Failure> {
    let address = address
        .strip_prefix("https://")
        .unwrap_or(address)
        .trim_end_matches('/');
    if !address
        .rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
    {
        return Err(Failure::new(
            Exit::Usage,
            "BadAddress",
            format!("`{address}` is not an address of a member"),
            "write HOST:PORT, or unix:/path/admin.sock",
        ));
    }
    Ok(address.to_owned())
}

/// Why no conversation over a member's socket begins.
fn no_socket(path: &str, error: &(dyn std::error::Error + 'static)) -> Failure {
    let mut causes = std::iter::successors(Some(error), |it| it.source());
    let is_denied = causes.any(|cause| {
        let cause = cause.downcast_ref::<std::io::Error>();
        cause.is_some_and(|it| it.kind() == ErrorKind::PermissionDenied)
    });
    match is_denied {
        true => Failure::new(
            Exit::Refused,
            "NotPermitted",
            format!("only the user that runs the member may use {path}"),
            "run this command as that user, or use a certificate (`regraft help connection`)",
        ),
        false => unreachable(path, error),
    }
}

fn unreachable(address: &str, error: &dyn std::error::Error) -> Failure {
    Failure::new(
        Exit::Unreachable,
        "Unreachable",
        format!("no member answers at {address}: {}", root_cause(error)),
        "start the member with `regraft up` or `regraft serve`, or choose another member with --address or REGRAFT_ADDRESS",
    )
}

/// Why no conversation over TLS begins. A wrong authority or port stays wrong: it is not said to try again.
fn no_tls(address: &str, ca: &Path, error: &(dyn std::error::Error + 'static)) -> Failure {
    use rustls::{CertificateError as Bad, Error as Tls};
    let refused = |reason: &str, message: String, action: String| {
        Failure::new(Exit::Refused, reason, message, action)
    };
    match tls_error(error) {
        Some(Tls::InvalidCertificate(
            Bad::UnknownIssuer | Bad::BadSignature | Bad::InvalidPurpose,
        )) => refused(
            "UnknownAuthority",
            format!(
                "the certificate of {address} is not signed by {}",
                ca.display()
            ),
            "pass the CA certificate of regraft's members with --ca or REGRAFT_CA".to_owned(),
        ),
        Some(Tls::InvalidCertificate(
            Bad::NotValidForName | Bad::NotValidForNameContext { .. },
        )) => refused(
            "WrongHost",
            format!("the certificate of {address} is not valid for that host name"),
            "use a host name from the certificate, or make one with `regraft certs member ID --host HOST`"
                .to_owned(),
        ),
        Some(Tls::InvalidCertificate(why)) => refused(
            "BadCertificate",
            format!("the certificate of {address} is not valid: {why}"),
            "create a new certificate for the member with `regraft certs member ID --force`".to_owned(),
        ),
        Some(Tls::InvalidMessage(_)) => refused(
            "NotTls",
            format!("{address} does not use TLS; it may be the member's HTTP port"),
            "use the address in the member's `listen.admin`".to_owned(),
        ),
        Some(other) => refused(
            "TlsFailed",
            format!("no TLS connection to {address}: {other}"),
            "check that --ca is the members' CA, and that it signed the certificate in --cert and --key".to_owned(),
        ),
        None => unreachable(address, error),
    }
}

/// What TLS said, from under the wrappers of the transport.
fn tls_error<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(error) = cause {
        if let Some(found) = error.downcast_ref::<rustls::Error>() {
            return Some(found);
        }
        let wrapped = error.downcast_ref::<std::io::Error>();
        let inner = wrapped.and_then(std::io::Error::get_ref);
        // An I/O error's source is that of what it wraps, not what it wraps.
        cause = match inner {
            Some(inner) => Some(inner),
            None => error.source(),
        };
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::{CertificateError, InvalidMessage};

    fn told(error: rustls::Error) -> String {
        let error = std::io::Error::new(std::io::ErrorKind::InvalidData, error);
        no_tls("eu-1:7201", Path::new("ca.pem"), &error).to_string()
    }

    #[test]
    fn a_wrong_authority_and_a_wrong_port_are_not_an_outage() {
        let shown = [
            told(CertificateError::UnknownIssuer.into()),
            told(CertificateError::NotValidForName.into()),
            told(CertificateError::Expired.into()),
            told(InvalidMessage::InvalidContentType.into()),
        ]
        .concat();
        insta::assert_snapshot!(shown, @r"
        error: UnknownAuthority: the certificate of eu-1:7201 is not signed by ca.pem
          next: pass the CA certificate of regraft's members with --ca or REGRAFT_CA
        error: WrongHost: the certificate of eu-1:7201 is not valid for that host name
          next: use a host name from the certificate, or make one with `regraft certs member ID --host HOST`
        error: BadCertificate: the certificate of eu-1:7201 is not valid: Expired
          next: create a new certificate for the member with `regraft certs member ID --force`
        error: NotTls: eu-1:7201 does not use TLS; it may be the member's HTTP port
          next: use the address in the member's `listen.admin`
        ");
    }

    #[test]
    fn a_socket_of_another_user_is_no_outage() {
        let told = |kind: ErrorKind| no_socket("data/admin.sock", &std::io::Error::from(kind));
        let failure = told(ErrorKind::PermissionDenied);
        assert_eq!(failure.exit, Exit::Refused);
        insta::assert_snapshot!(failure.to_string(), @r"
        error: NotPermitted: only the user that runs the member may use data/admin.sock
          next: run this command as that user, or use a certificate (`regraft help connection`)
        ");
        assert_eq!(told(ErrorKind::NotFound).exit, Exit::Unreachable);
    }

    #[test]
    fn a_refused_connection_is_an_outage() {
        let error = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        let failure = no_tls("eu-1:7201", Path::new("ca.pem"), &error);
        assert_eq!(failure.exit, Exit::Unreachable);
    }
}
