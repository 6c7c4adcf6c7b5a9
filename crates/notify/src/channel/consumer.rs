//! Reads a Kafka topic, without a consumer group: the reader starts at a time, and commits no offsets.

use super::TIMEOUT;
use super::kafka::{Kafka, cause, unconnected};
use crate::Error;
use regraft_model::Timestamp;
use rskafka::chrono::DateTime;
use rskafka::client::partition::{OffsetAt, PartitionClient, UnknownTopicHandling};
use rskafka::record::Record;
use std::collections::BTreeMap;
use tokio::time::timeout;
use tracing::instrument::WithSubscriber as _;

/// Most partitions of a topic.
const PARTITIONS_MAX: usize = 256;
/// Most bytes of one fetch, unless a single batch is larger.
const FETCH_BYTES_MAX: i32 = 1024 * 1024;

/// A position in each partition of a topic.
pub struct Consumer {
    partitions: Vec<(PartitionClient, i64)>,
}

/// One record of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consumed {
    /// The headers that are text, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// Its value.
    pub value: Vec<u8>,
    /// Its timestamp.
    pub at: Timestamp,
}

/// How far a fetch has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Some partition has more records.
    Behind,
    /// It has reached the end of each partition.
    CaughtUp,
}

impl Kafka {
    /// Connects, and starts at the first records since a time.
    ///
    /// # Errors
    /// The brokers cannot be reached, refuse, or lack the topic.
    pub async fn consume(&self, since: Timestamp) -> Result<Consumer, Error> {
        let (client, count) = bounded(self.connect()).await?;
        if count > PARTITIONS_MAX {
            let cause = format!("the topic has more than {PARTITIONS_MAX} partitions");
            return Err(Error::refused(cause, "use a smaller topic"));
        }
        let since =
            OffsetAt::Timestamp(DateTime::from_timestamp_millis(since.0).unwrap_or_default());
        let mut partitions = Vec::new();
        for number in (0..).take(count) {
            let open = async {
                let handling = UnknownTopicHandling::Error;
                let partition = client
                    .partition_client(&self.topic, number, handling)
                    .await?;
                // The end comes first, or a record between the two answers would be lost.
                let end = partition.get_offset(OffsetAt::Latest).await?;
                let first = partition.get_offset(since).await?;
                Ok((partition, if first < 0 { end } else { first }))
            };
            partitions
                .push(bounded(async { open.await.map_err(|error| unconnected(&error)) }).await?);
        }
        Ok(Consumer { partitions })
    }
}

impl Consumer {
    /// Hands over the next records of each partition, and waits for none.
    ///
    /// # Errors
    /// A broker does not answer, refuses, or sends records that cannot be read.
    pub async fn fetch(&mut self, mut take: impl FnMut(Consumed)) -> Result<Progress, Error> {
        let mut progress = Progress::CaughtUp;
        for (partition, offset) in &mut self.partitions {
            let fetch = async {
                let fetched = partition
                    .fetch_records(*offset, 1..FETCH_BYTES_MAX, 0)
                    .await;
                let next = "check that the Kafka user may read the topic, and that the topic is uncompressed or uses gzip or snappy";
                fetched.map_err(|error| Error::failed(cause(&error), next))
            };
            let (records, end) = bounded(fetch).await?;
            // The marker of a transaction has an offset, and is no record.
            *offset = records
                .last()
                .map_or(end.min(*offset + 1), |last| last.offset + 1);
            if *offset < end {
                progress = Progress::Behind;
            }
            records
                .into_iter()
                .for_each(|found| take(consumed(found.record)));
        }
        Ok(progress)
    }
}

fn consumed(record: Record) -> Consumed {
    let headers = record.headers.into_iter();
    let headers = headers
        .filter_map(|(name, value)| Some((name.to_lowercase(), String::from_utf8(value).ok()?)));
    Consumed {
        headers: headers.collect(),
        value: record.value.unwrap_or_default(),
        at: Timestamp(record.timestamp.timestamp_millis()),
    }
}

/// The client logs each attempt. The caller logs a failure once.
async fn bounded<T>(request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let answer = timeout(TIMEOUT, request.with_subscriber(tracing::Dispatch::none())).await;
    answer.map_err(|_| {
        let late = format!("Kafka does not answer within {} s", TIMEOUT.as_secs());
        Error::failed(late, "check `brokers` and `tls`")
    })?
}
