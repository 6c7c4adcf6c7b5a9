//! OTLP by gRPC: one call, whose message may be compressed.

use super::Receiver;
use super::refusal::Refusal;
use super::routes::{packing, response, text};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::{IntoResponse as _, Response};
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use http_body_util::{BodyExt as _, Full};
use prost::Message as _;
use regraft_telemetry::received::{Format, Packing};
use std::sync::Arc;
use tonic::Status;

/// Where senders call.
pub(super) const PATH: &str = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const STATUS: HeaderName = HeaderName::from_static("grpc-status");
/// Before each message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

pub(super) async fn export(State(receiver): State<Arc<Receiver>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let packing = packing(text(&parts.headers, &ENCODING));
    let open = |body| open(body, packing?);
    match receiver
        .take(&parts.headers, body, Format::Otlp, open)
        .await
    {
        Ok(taken) => answer(&response(&taken).encode_to_vec()),
        Err(refusal) => {
            tracing::info!(%refusal, "rejected a request from a push client");
            let status = Status::new(refusal.code(), refusal.to_string());
            status.into_http::<Body>()
        }
    }
}

/// The one message in a body.
fn open(mut body: Bytes, packing: Packing) -> Result<(Packing, Bytes), Refusal> {
    let mut is_packed = false;
    let mut length = None;
    if body.len() >= PREFIX_BYTES {
        is_packed = body.get_u8() == 1;
        length = usize::try_from(body.get_u32()).ok();
    }
    if length != Some(body.len()) {
        return Err(Refusal::Foreign {
            what: "a body that is not exactly one gRPC message".to_owned(),
            instead: "one message in each call",
        });
    }
    Ok((if is_packed { packing } else { Packing::Plain }, body))
}

fn answer(message: &[u8]) -> Response {
    let mut body = BytesMut::with_capacity(PREFIX_BYTES + message.len());
    body.put_u8(0);
    body.put_u32(u32::try_from(message.len()).unwrap_or(u32::MAX));
    body.put_slice(message);
    let mut trailers = HeaderMap::new();
    trailers.insert(STATUS, HeaderValue::from_static("0"));
    let body = Full::new(body.freeze()).with_trailers(std::future::ready(Some(Ok(trailers))));
    let kind = [(header::CONTENT_TYPE, "application/grpc")];
    (kind, Body::new(body)).into_response()
}
