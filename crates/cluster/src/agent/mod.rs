//! Clusters that no member can reach: their agent dials in, and carries out the member's requests.
//!
//! ```text
//! member: Cluster ─> Agents ═══ HTTP/2, on the connection that the agent opened ═══> Relay ─> API server
//!                                                                        adds its own credentials ┘
//! ```
//!
//! - Expected flow: the caller connects and authenticates both sides. The member then greets the agent, and sends the
//!   requests that it would send to an API server.
//! - Guarantees: the cluster's credentials stay with the agent. The agent decides and stores nothing, so it writes nothing
//!   without a member. A client stays on one connection, so the next agent has to prove anew which cluster it leads to.
//! - Assumptions: the agent's RBAC bounds what a member can do.
//! - Errors: a request that the agent cannot deliver fails at the member like one that got no answer.

mod agents;
mod relay;
#[cfg(test)]
mod tests;

pub use agents::Agents;
pub use relay::Relay;

use std::time::Duration;

/// The member's first request on a connection.
const HELLO: &str = "/regraft/hello";
/// Its header: how many members the agent should find.
const MEMBERS: &str = "regraft-members";
/// The header of an answer whose body says why the agent reached no API server.
const UNDELIVERED: &str = "regraft-undelivered";
/// Each side pings so often, and gives the connection up after so long without an answer.
const PING_INTERVAL: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// Requests and watches on one connection: a watch for each kind, and the requests in flight.
const STREAMS_MAX: u32 = 1_024;
/// Bytes of one stream that may wait for their reader: 5 MB a second over a round trip of 100 ms.
const STREAM_WINDOW_BYTES: u32 = 512 << 10;
/// ... and of all streams, so that slow watches hold up no write.
const CONNECTION_WINDOW_BYTES: u32 = 64 << 20;
