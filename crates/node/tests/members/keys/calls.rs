//! Every call of every listener, with every kind of certificate.

use crate::support::{READY_BOUND, Trio, make_certificates};
use prost::Message as _;
use regraft_testbed::Port;
use regraft_wire::raft::v1::Caller;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::error::Error as _;
use std::io::Read as _;
use std::net::TcpStream;
use std::sync::Arc;
use tonic::Code;
use tonic::metadata::MetadataValue;
use tonic::transport::{Channel, Endpoint};

const VIEWER: &str = "client-eve";
const OPERATOR: &str = "client-alice";
const ADMIN: &str = "client-root";
const AGENT: &str = "agent-edge";
const MEMBER: &str = "member-2";
/// Has a member's certificate and is none of the members, like one that was removed.
const OUTSIDER: &str = "member-9";
/// An operator of another authority with the same name.
const STRANGER: &str = "stranger";
const TRUSTED: [&str; 6] = [VIEWER, OPERATOR, ADMIN, AGENT, MEMBER, OUTSIDER];

/// Names of calls, and the certificates that may make them.
type Rows = &'static [(&'static str, &'static [&'static str])];

const ADMIN_CALLS: Rows = &[
    (
        "Status List Describe Replay Diff Objects Services Target Audit AuditChain Inspect Verdicts Rollback History Gate Backtest BadVersions",
        &[VIEWER, OPERATOR, ADMIN, MEMBER, OUTSIDER],
    ),
    (
        "Sync Suspend Resume Approve Veto ConfirmDelete ForgetCluster Acknowledge Retry ClearVersion RetireSource",
        &[OPERATOR, ADMIN],
    ),
    ("Doctor", &[OPERATOR, ADMIN, MEMBER, OUTSIDER]),
    ("SignInLink", &[VIEWER, OPERATOR, ADMIN]),
    ("Backup TakeOver ChangeMembers", &[ADMIN]),
    ("Fetch", &[MEMBER, OUTSIDER]),
];
const ADMISSION_CALLS: Rows = &[("DryRun", &[MEMBER])];
const STORE_CALLS: Rows = &[
    ("Status Get List Watch", &[VIEWER, OPERATOR, ADMIN]),
    (
        "OpenSession KeepAlive CloseSession Put Delete Acquire Wait Release",
        &[OPERATOR, ADMIN],
    ),
];
/// Everybody claims to be a later member of the outsider's seat. The module `member` tests a member under its own id.
const RAFT_CALLS: Rows = &[
    (
        "Append AppendStream Vote PreVote InstallSnapshot TransferLeader Introduce Ping",
        &[OUTSIDER],
    ),
    ("Forward ReadIndex ChangeMembers", &[]),
];
const SEATS_CALLS: Rows = &[("Ask", &[MEMBER, OUTSIDER])];

/// How far a call came.
#[derive(Debug, PartialEq)]
enum Reached {
    /// TLS ended the connection.
    Handshake,
    /// The service refused the caller.
    Guard,
    /// The service answered, if only that the request is incomplete.
    Service,
}

/// A request of any call, with at most its first field.
#[derive(Clone, PartialEq, prost::Message)]
struct Request {
    #[prost(bytes = "vec", tag = "1")]
    first: Vec<u8>,
}

#[test]
fn each_certificate_opens_only_the_calls_of_its_role() {
    let reserve = || [(); 3].map(|()| Port::reserve().unwrap());
    let (store, agents) = (reserve(), reserve());
    let trio = Trio::start_edited(|id, config| {
        let (store, agents) = (store[id - 1].number(), agents[id - 1].number());
        let listen = format!(
            "listen: {{socket: {id}.sock, store: '127.0.0.1:{store}', agents: '127.0.0.1:{agents}', "
        );
        let config = config.replace("member: {", "member: {rejoin: true, ");
        config.replace("listen: {", &listen) + "clusters: [{name: edge, agent: true}]\n"
    });
    trio.make_certificate(&["client", "eve", "--role", "viewer"]);
    trio.make_certificate(&["client", "root", "--role", "admin"]);
    trio.make_certificate(&["agent", "edge"]);
    trio.make_certificate(&["member", "9"]);
    let others = trio.folder.path().join("others");
    make_certificates(&others);
    for end in [".pem", "-key.pem"] {
        let own = trio.certificate_file(&format!("{STRANGER}{end}"));
        std::fs::copy(others.join(format!("{OPERATOR}{end}")), own).unwrap();
    }

    tokio::runtime::Runtime::new().unwrap().block_on(async {
        check(&trio, &trio.admin[0], ("admin", "Admin"), ADMIN_CALLS).await;
        check(
            &trio,
            &trio.admin[0],
            ("admin", "Admission"),
            ADMISSION_CALLS,
        )
        .await;
        check(&trio, &store[0], ("store", "Store"), STORE_CALLS).await;
        check(&trio, &trio.raft[0], ("raft", "Raft"), RAFT_CALLS).await;
        check(&trio, &trio.raft[0], ("raft", "Seats"), SEATS_CALLS).await;

        let socket = format!("unix:{}", trio.folder.path().join("1.sock").display());
        let socket = Endpoint::from_shared(socket).unwrap().connect_lazy();
        for (path, allowed) in paths(("admin", "Admin"), ADMIN_CALLS) {
            let reached = call(&trio, socket.clone(), &path).await;
            assert_eq!(
                reached,
                expected(Some(ADMIN), allowed),
                "the socket at {path}"
            );
        }
    });
    for holder in holders() {
        let is_served = is_taken_for_an_agent(&trio, holder, &agents[0]);
        assert_eq!(is_served, holder == Some(AGENT), "{holder:?}");
    }
}

fn holders() -> impl Iterator<Item = Option<&'static str>> {
    TRUSTED.map(Some).into_iter().chain([None, Some(STRANGER)])
}

async fn check(trio: &Trio, port: &Port, service: (&str, &str), rows: Rows) {
    for (path, allowed) in paths(service, rows) {
        for holder in holders() {
            let reached = call(trio, trio.channel(holder, port), &path).await;
            assert_eq!(reached, expected(holder, allowed), "{holder:?} at {path}");
        }
    }
}

fn expected(holder: Option<&str>, allowed: &[&str]) -> Reached {
    match holder {
        None | Some(STRANGER) => Reached::Handshake,
        Some(name) if allowed.contains(&name) => Reached::Service,
        Some(_) => Reached::Guard,
    }
}

/// Each call that the protocol has, with its row.
fn paths((package, service): (&str, &str), rows: Rows) -> Vec<(String, &'static [&'static str])> {
    let root = env!("CARGO_MANIFEST_DIR");
    let file = format!("{root}/../../proto/regraft/{package}/v1/{package}.proto");
    let text = std::fs::read_to_string(file).unwrap();
    let (_, rest) = text.split_once(&format!("\nservice {service} {{")).unwrap();
    let lines = rest.lines().take_while(|line| *line != "}");
    let calls = lines.filter_map(|line| Some(line.trim().strip_prefix("rpc ")?.split_once('(')?.0));
    let with_row = |name: &str| {
        let row = rows
            .iter()
            .find(|row| row.0.split(' ').any(|it| it == name));
        let row = row.unwrap_or_else(|| {
            panic!("{service}.{name} has no row: add one, and update docs/develop/threats.md")
        });
        (format!("/regraft.{package}.v1.{service}/{name}"), row.1)
    };
    let paths: Vec<_> = calls.map(with_row).collect();
    let named = rows.iter().flat_map(|row| row.0.split(' '));
    assert_eq!(
        paths.len(),
        named.count(),
        "a row names a call that {service} lacks"
    );
    paths
}

/// On the wire, a call with one message each way looks the same with and without streams.
async fn call(trio: &Trio, channel: Channel, path: &str) -> Reached {
    // Members that rejoin talk only within their line.
    let marker = std::fs::read(trio.folder.path().join("data-1/member.json")).unwrap();
    let marker: serde_json::Value = serde_json::from_slice(&marker).unwrap();
    let disk = format!("{}.outside", marker["line"].as_str().unwrap());
    let caller = Caller {
        cluster_id: "trio".to_owned(),
        node_id: 109,
        target_node_id: 1,
        disk_id: disk.into_bytes(),
    };
    let caller = caller.encode_to_vec();
    let first = match path.strip_prefix("/regraft.raft.v1.Raft/") {
        Some("InstallSnapshot") => Request {
            first: caller.clone(),
        }
        .encode_to_vec(),
        Some(_) => caller.clone(),
        None => Vec::new(),
    };
    let mut request = tonic::Request::new(Request { first });
    request
        .metadata_mut()
        .insert_bin("caller-bin", MetadataValue::from_bytes(&caller));
    let mut client = tonic::client::Grpc::new(channel);
    client.ready().await.unwrap();
    let codec = tonic_prost::ProstCodec::<Request, ()>::default();
    match client
        .server_streaming(request, path.parse().unwrap(), codec)
        .await
    {
        // A status that the server sent has no source.
        Err(status) if status.source().is_some() => Reached::Handshake,
        Err(status) if status.code() == Code::PermissionDenied => Reached::Guard,
        Err(status) if status.code() == Code::Unimplemented => panic!("nobody serves {path}"),
        _ => Reached::Service,
    }
}

/// On this listener the member is the client of HTTP/2, so it speaks first.
fn is_taken_for_an_agent(trio: &Trio, holder: Option<&str>, port: &Port) -> bool {
    let certificate = |name: &str| {
        CertificateDer::from_pem_file(trio.certificate_file(&format!("{name}.pem"))).unwrap()
    };
    let mut roots = rustls::RootCertStore::empty();
    roots.add(certificate("ca")).unwrap();
    let config = rustls::ClientConfig::builder_with_provider(regraft_identity::provider());
    let config = config.with_safe_default_protocol_versions().unwrap();
    let config = config.with_root_certificates(roots);
    let config = match holder {
        None => config.with_no_client_auth(),
        Some(name) => {
            let key =
                PrivateKeyDer::from_pem_file(trio.certificate_file(&format!("{name}-key.pem")));
            config
                .with_client_auth_cert(vec![certificate(name)], key.unwrap())
                .unwrap()
        }
    };
    let client = rustls::ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap());
    let stream = TcpStream::connect(("127.0.0.1", port.number())).unwrap();
    stream.set_read_timeout(Some(READY_BOUND)).unwrap();
    let mut said = [0; 14];
    let read = rustls::StreamOwned::new(client.unwrap(), stream).read_exact(&mut said);
    read.is_ok() && said == *b"PRI * HTTP/2.0"
}
