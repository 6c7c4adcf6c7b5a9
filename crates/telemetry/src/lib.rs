//! Metrics of the workloads of a cluster, from services that speak Prometheus' HTTP API, from Datadog, or from senders. Also
//! their lines in a log store.
//!
//! ```text
//! discover: is there a Prometheus, VictoriaMetrics, Thanos or Mimir? ─> Found      none ─> resource_metrics: now only
//! Prometheus: which metrics are there? ─> a query for each, by controller ─> series
//!             (a look now and then)        (sums are made on the server)     History: the same, part by part
//!
//! Message: remote write, OTLP ─> received: the newest samples of each series ─> the same sums, made here ─> series
//! ```
//!
//! It decides nothing. [`Ask`] leads to the service, [`direct`]ly or through the API server of its cluster. Evidence that
//! could be wrong is none: a partial answer, one that is too large and one that mixes clusters are errors, and a value that is
//! no finite number is left out.

mod answer;
mod ask;
mod attribution;
mod calls;
mod checks;
mod counts;
mod datadog;
mod direct;
mod discover;
mod error;
mod family;
mod gauges;
mod io;
mod log_store;
mod names;
mod past;
mod prometheus;
mod proxies;
mod query;
mod range;
pub mod received;
mod replicas;
mod requesters;
mod resource;
mod service_proxy;
mod source;
mod status;
mod store;

pub use ask::{Ask, AskError, MAX_ANSWER_BYTES};
pub use checks::CheckReader;
pub use counts::CountReader;
pub use datadog::Datadog;
pub use direct::{Credentials, direct};
pub use discover::{Found, choose, discover};
pub use error::Error;
pub use log_store::{End, LogSearch, LogStore, LogStoreError, PodNames, StoredLines};
pub use past::{PastPart, PodSeries};
pub use prometheus::{History, Prometheus};
pub use range::Range;
pub use resource::resource_metrics;
pub use service_proxy::{ServiceProxy, Vantage};
pub use store::{Part, Store};
