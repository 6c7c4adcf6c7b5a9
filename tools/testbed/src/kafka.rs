//! A real Kafka: one broker that is its own controller. It creates no topic by itself.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::binaries::Binary;
use crate::error::Error;
use crate::pki::Authority;
use crate::ports::Port;
use crate::process::{Process, Program};
use crate::wait;

/// Some seconds alone.
const READY_BOUND: Duration = Duration::from_secs(180);
/// A small heap and the quick compiler: it starts sooner, and carries a few messages.
const JAVA_OPTIONS: [&str; 3] = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
const CLUSTER_ID: &str = "cmVncmFmdC10ZXN0YmVkIQ";

/// A running broker. Dropping it ends it.
#[derive(Debug)]
pub struct KafkaBroker {
    _process: Process,
    _controller: Port,
    /// It takes plain text, from anybody.
    pub plain: Port,
    /// It wants TLS and SASL: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
    pub sasl: Port,
    /// It wants a client certificate.
    pub mutual: Port,
    /// The certificate of its authority.
    pub ca: PathBuf,
    /// A client's key and certificate, in one file.
    pub client: PathBuf,
}

impl KafkaBroker {
    /// Its one user.
    pub const USER: &str = "regraft";

    /// Starts one in a folder below `dir`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path, password: &str) -> Result<Self, Error> {
        let jar = Binary::Kafka.path()?;
        let jars = jar
            .canonicalize()
            .map_err(Error::file("find", &jar))?
            .with_file_name("*");
        let dir = dir.join("kafka");
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let ports = [
            Port::reserve()?,
            Port::reserve()?,
            Port::reserve()?,
            Port::reserve()?,
        ];
        let authority = Authority::new("kafka")?;
        let server = authority.server("server", &["127.0.0.1"])?;
        let client = authority.client(Self::USER, None)?;
        for (name, text) in [
            ("ca.pem", authority.certificate_pem),
            ("server.pem", server.key_pem + &server.certificate_pem),
            ("client.pem", client.key_pem + &client.certificate_pem),
            (
                "properties",
                properties(ports.each_ref().map(Port::number), password),
            ),
        ] {
            let file = dir.join(name);
            std::fs::write(&file, text).map_err(Error::file("write", &file))?;
        }
        let java = || {
            let program = Program::new("java").args(JAVA_OPTIONS).current_dir(&dir);
            program.args(["-cp"]).args([&jars])
        };
        let user = |bits| {
            format!(
                "--add-scram=SCRAM-SHA-{bits}=[name={},password={password}]",
                Self::USER
            )
        };
        let format = [
            "kafka.tools.StorageTool",
            "format",
            "-t",
            CLUSTER_ID,
            "-c",
            "properties",
        ];
        java()
            .args(format)
            .args([256, 512].map(user))
            .within(READY_BOUND)
            .run()?;
        let log = dir.join("log");
        let mut process =
            Process::start("kafka", &java().args(["kafka.Kafka", "properties"]), &log)?;
        let has_started =
            || std::fs::read_to_string(&log).is_ok_and(|it| it.contains("Kafka Server started"));
        wait::until("Kafka is ready", READY_BOUND, || match process.check() {
            Ok(()) if !has_started() => Err(process.log_tail()),
            ready => Ok(ready),
        })??;
        let [controller, plain, sasl, mutual] = ports;
        Ok(Self {
            _process: process,
            _controller: controller,
            plain,
            sasl,
            mutual,
            ca: dir.join("ca.pem"),
            client: dir.join("client.pem"),
        })
    }
}

fn properties([controller, plain, sasl, mutual]: [u16; 4], password: &str) -> String {
    let user = KafkaBroker::USER;
    let modules = "org.apache.kafka.common.security";
    let listeners = format!(
        "PLAINTEXT://127.0.0.1:{plain},SASL_SSL://127.0.0.1:{sasl},SSL://127.0.0.1:{mutual}"
    );
    format!(
        "process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL
listeners={listeners},CONTROLLER://127.0.0.1:{controller}
advertised.listeners={listeners}
log.dirs=data
auto.create.topics.enable=false
log.cleaner.dedupe.buffer.size=2097152
ssl.keystore.type=PEM
ssl.keystore.location=server.pem
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem
listener.name.ssl.ssl.client.auth=required
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.sasl_ssl.plain.sasl.jaas.config={modules}.plain.PlainLoginModule required user_{user}=\"{password}\";
listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config={modules}.scram.ScramLoginModule required;
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config={modules}.scram.ScramLoginModule required;
"
    )
}
