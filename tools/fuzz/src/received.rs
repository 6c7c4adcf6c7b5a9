//! Metrics that senders bring: any bytes in the place of a message, in every format and packing.

use crate::input::{Bytes, split};
use regraft_model::{Seconds, Timestamp};
use regraft_telemetry::received::{Format, MAX_UNPACKED_BYTES, Message, Packing, Received, unpack};
use std::collections::BTreeMap;

/// How a part begins whose rest is a message of remote write 1.0 or 2.0, or of OTLP as protobuf or JSON. One more says that it
/// is packed by Snappy, and two more by gzip.
pub const WRITE_1: u8 = b'a';
/// See [`WRITE_1`].
pub const WRITE_2: u8 = b'e';
/// See [`WRITE_1`].
pub const OTLP: u8 = b'i';
/// See [`WRITE_1`].
pub const JSON: u8 = b'm';
/// When the first message comes, after the seconds that its second byte says.
pub const START_S: i64 = 1_800_000_000;

const FORMATS: [Format; 4] = [
    Format::RemoteWrite1,
    Format::RemoteWrite2,
    Format::Otlp,
    Format::OtlpJson,
];
const PACKINGS: [Packing; 4] = [
    Packing::Plain,
    Packing::Snappy,
    Packing::Gzip,
    Packing::Plain,
];
const INTERVAL: Seconds = Seconds(60);

/// Has a receiver take each part as a message, some seconds after the one before.
///
/// Promises: a message is read or refused, and never larger than the limit once it is unpacked; all values are finite, none is
/// below zero, and they belong to workloads that are looked after.
pub fn received(input: &[u8]) {
    let mut received = Received::default();
    let mut now = Timestamp(START_S * 1000);
    let shop = ["shop".to_owned()].into();
    received.look_after(shop, &BTreeMap::new(), INTERVAL, now);
    for part in split(input) {
        let mut bytes = Bytes(part);
        let kind = usize::from(bytes.u8().wrapping_sub(WRITE_1));
        let (format, packing) = (FORMATS[kind / 4 % 4], PACKINGS[kind % 4]);
        now = Timestamp(now.0 + i64::from(bytes.u8()) * 1000);
        let Ok(body) = unpack(packing, bytes.0.to_vec().into()) else {
            continue;
        };
        let length = body.len();
        assert!(length <= MAX_UNPACKED_BYTES);
        let Ok(message) = Message::read(format, body) else {
            continue;
        };
        assert!(message.contents().samples <= length);
        received.take(0, &message, now);
        check(&mut received, now);
    }
    // Senders are given some seconds.
    check(&mut received, Timestamp(now.0 + 20_000));
}

fn check(received: &mut Received, now: Timestamp) {
    for series in received.read(now).unwrap_or_default() {
        assert_eq!(series.namespace, "shop");
        let [(at, value)] = series.values[..] else {
            panic!("{series:?}");
        };
        assert!(at <= now, "{series:?}");
        assert!(value.is_finite() && value >= 0.0, "{series:?}");
    }
}
