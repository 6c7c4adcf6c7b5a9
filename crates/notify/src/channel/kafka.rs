//! Kafka: the structured mode of the CloudEvents binding, with the subject as the key.

use super::http::Login;
use super::tls::Tls;
use super::{TIMEOUT, cloudevent};
use crate::message::plain;
use crate::{Error, Message};
use regraft_model::words;
use rskafka::BackoffConfig;
use rskafka::chrono::DateTime;
use rskafka::client::error::{Error as KafkaError, ProtocolError};
use rskafka::client::partition::{Compression, PartitionClient, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder, Credentials, SaslConfig};
use rskafka::record::Record;
use secrecy::ExposeSecret as _;
use std::time::Duration;
use tokio::time::timeout;

/// The client's own pauses between attempts add up to this at most. Longer ones are the caller's.
const CLIENT_PAUSES: Duration = Duration::from_millis(500);
/// Largest answer: the metadata of a large cluster.
const ANSWER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// A topic.
#[derive(Clone, Debug)]
pub struct Kafka {
    /// `HOST:PORT` of some brokers.
    pub brokers: Vec<String>,
    /// The topic; it must exist.
    pub topic: String,
    /// Absent for plain text.
    pub tls: Option<Tls>,
    /// Absent without SASL.
    pub sasl: Option<(Mechanism, Login)>,
}

words! {
    /// A mechanism of SASL.
    pub enum Mechanism {
        /// It sends the password itself.
        Plain => "PLAIN",
        /// SCRAM with SHA-256.
        ScramSha256 => "SCRAM-SHA-256",
        /// SCRAM with SHA-512.
        ScramSha512 => "SCRAM-SHA-512",
    }
}

/// The partition that Kafka's own producer chooses for a key: MurmurHash2 with its seed, without the sign bit.
#[must_use]
pub fn partition(key: &[u8], partitions: u32) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const FACTOR: u32 = 0x5bd1_e995;
    let number = |bytes: &[u8]| {
        bytes
            .iter()
            .rfold(0, |sum, byte| (sum << 8) | u32::from(*byte))
    };
    let mut hash = SEED ^ u32::try_from(key.len()).unwrap_or(u32::MAX);
    for chunk in key.chunks(4) {
        hash = if chunk.len() == 4 {
            let word = number(chunk).wrapping_mul(FACTOR);
            hash.wrapping_mul(FACTOR) ^ (word ^ (word >> 24)).wrapping_mul(FACTOR)
        } else {
            (hash ^ number(chunk)).wrapping_mul(FACTOR)
        };
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    ((hash ^ (hash >> 15)) & 0x7fff_ffff) % partitions.max(1)
}

impl Kafka {
    pub(super) fn send(&self, message: &Message) -> Result<(), Error> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let runtime = runtime.map_err(|error| {
            Error::failed(
                format!("cannot start a client: {error}"),
                "raise the limit of open files",
            )
        })?;
        // The client logs each attempt. The caller logs a failure once.
        let silence = tracing::Dispatch::none();
        let sent =
            tracing::dispatcher::with_default(&silence, || runtime.block_on(self.produce(message)));
        // A lookup of a name may still hang.
        runtime.shutdown_background();
        sent
    }

    async fn produce(&self, message: &Message) -> Result<(), Error> {
        let key = message.about.key.as_bytes();
        let late = format!("Kafka does not answer within {} s", TIMEOUT.as_secs());
        let client = timeout(TIMEOUT, self.partition_of(key)).await;
        let client = client.map_err(|_| Error::failed(&late, "check `brokers` and `tls`"))??;
        let record = Record {
            key: Some(key.to_vec()),
            value: Some(cloudevent::event(message).to_string().into_bytes()),
            headers: [("content-type".to_owned(), cloudevent::CONTENT_TYPE.into())].into(),
            timestamp: DateTime::from_timestamp_millis(message.at.0).unwrap_or_default(),
        };
        let next =
            "check the brokers, the topic's limits, and that the Kafka user may write to the topic";
        match timeout(
            TIMEOUT,
            client.produce(vec![record], Compression::NoCompression),
        )
        .await
        {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(KafkaError::ServerError { protocol_error, .. }))
                if is_refusal(protocol_error) =>
            {
                Err(Error::refused(
                    format!("Kafka answers {protocol_error}"),
                    next,
                ))
            }
            // The client tries again by itself, so any other error may follow a write.
            Ok(Err(error)) => Err(Error::in_doubt(cause(&error), next)),
            Err(_) => Err(Error::in_doubt(late, next)),
        }
    }

    async fn partition_of(&self, key: &[u8]) -> Result<PartitionClient, Error> {
        let (client, count) = self.connect().await?;
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        let number = i32::try_from(partition(key, count)).unwrap_or_default();
        let client = client.partition_client(&self.topic, number, UnknownTopicHandling::Error);
        client.await.map_err(|error| unconnected(&error))
    }

    /// A client, and the number of the topic's partitions.
    pub(super) async fn connect(&self) -> Result<(Client, usize), Error> {
        let backoff = BackoffConfig {
            deadline: Some(CLIENT_PAUSES),
            ..BackoffConfig::default()
        };
        let mut builder = ClientBuilder::new(self.brokers.clone())
            .client_id("regraft")
            .max_message_size(ANSWER_BYTES_MAX)
            .backoff_config(backoff);
        if let Some(tls) = &self.tls {
            builder = builder.tls_config(tls.config()?);
        }
        if let Some((mechanism, login)) = &self.sasl {
            let password = login.password.load()?.expose_secret().to_owned();
            let credentials = Credentials::new(login.username.clone(), password);
            builder = builder.sasl_config(match mechanism {
                Mechanism::Plain => SaslConfig::Plain(credentials),
                Mechanism::ScramSha256 => SaslConfig::ScramSha256(credentials),
                Mechanism::ScramSha512 => SaslConfig::ScramSha512(credentials),
            });
        }
        let client = builder.build().await.map_err(|error| unconnected(&error))?;
        let topics = client
            .list_topics()
            .await
            .map_err(|error| unconnected(&error))?;
        let topic = topics
            .iter()
            .find(|it| it.name == self.topic)
            .ok_or_else(|| {
                let cause = format!("Kafka shows no topic `{}`", self.topic);
                Error::refused(
                    cause,
                    "create the topic, and give the Kafka user permission to describe and use it",
                )
            })?;
        Ok((client, topic.partitions.len()))
    }
}

/// Whether the broker would have answered every attempt like this.
fn is_refusal(error: ProtocolError) -> bool {
    use ProtocolError::{
        InvalidRecord, InvalidTimestamp, MessageTooLarge, TopicAuthorizationFailed,
    };
    matches!(
        error,
        TopicAuthorizationFailed | MessageTooLarge | InvalidTimestamp | InvalidRecord
    )
}

/// The client gives the causes of a failed connection only as text.
pub(super) fn unconnected(error: &KafkaError) -> Error {
    let cause = cause(error);
    if cause.contains("Sasl") {
        Error::refused(cause, "check `mechanism`, `username` and the password")
    } else if cause.contains("certificate") {
        Error::refused(
            cause,
            "set `caFile` to the brokers' CA, or correct `brokers`",
        )
    } else {
        Error::failed(
            cause,
            "check `brokers` and `tls`, and that this machine can reach the brokers",
        )
    }
}

pub(super) fn cause(error: &KafkaError) -> String {
    let text = error.to_string();
    // The causes before this one only say that the client gave up.
    let last = text.rsplit("Source: ").next().unwrap_or_default();
    format!("Kafka: {}", plain(last))
}
