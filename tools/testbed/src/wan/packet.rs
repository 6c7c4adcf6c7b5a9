//! An IPv4 packet with TCP or UDP in it.

use std::net::Ipv4Addr;

const TCP: u8 = 6;
const UDP: u8 = 17;

#[derive(Debug)]
pub(super) struct Packet {
    pub(super) source: Ipv4Addr,
    pub(super) destination: Ipv4Addr,
    pub(super) bytes: Vec<u8>,
}

impl Packet {
    /// Copies a packet and fills in its checksum, which the sender leaves to a network card that a veth does not have.
    /// Returns `None` for other protocols.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let header: &[u8; 20] = bytes.first_chunk()?;
        let (protocol, addresses) = (header[9], &header[12..]);
        let checksum_at = match protocol {
            TCP => 16,
            UDP => 6,
            _ => return None,
        };
        let mut bytes = bytes.to_vec();
        let segment = bytes.get_mut(usize::from(header[0] & 0x0f) * 4..)?;
        segment.get_mut(checksum_at..checksum_at + 2)?.fill(0);
        let pseudo_header = sum(addresses) + u128::from(protocol) + segment.len() as u128;
        // RFC 1071: a sum in one's complement is a sum modulo 0xffff. The result is never 0, which UDP reserves.
        let checksum = 0xffff - ((pseudo_header + sum(segment)) % 0xffff) as u16;
        segment[checksum_at..checksum_at + 2].copy_from_slice(&checksum.to_be_bytes());
        Some(Self {
            source: Ipv4Addr::from(*addresses.first_chunk::<4>()?),
            destination: Ipv4Addr::from(*addresses.last_chunk::<4>()?),
            bytes,
        })
    }
}

/// Equals the sum of the 16-bit words, modulo 0xffff.
fn sum(bytes: &[u8]) -> u128 {
    let (words, rest) = bytes.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let mut sum = u128::from(u64::from_be_bytes(last));
    for word in words {
        sum += u128::from(u64::from_be_bytes(*word));
    }
    sum
}
