//! Certificates that expire soon: in TLS Secrets, and in the status of cert-manager's Certificates.

use super::notice;
use crate::container::time;
use data_encoding::BASE64;
use regraft_model::{Cause, Object, Observation, Seconds, Signal, SignalClass, Timestamp};

/// How long before its end a certificate needs a person. As long after its end, nobody seems to use it.
const WARNING: Seconds = Seconds(7 * 24 * 3600);
/// cert-manager gets this part of the time between a renewal and the end to succeed: a tenth.
const RENEWAL_PARTS: i64 = 10;

/// The notice for a certificate that ends within a week. Its `since` moves on when it has expired, which pages once more.
#[must_use]
pub fn certificate_expiry(object: &Object, now: Timestamp) -> Option<Signal> {
    let (end, overdue) = match (object.group(), object.kind()) {
        ("", "Secret") => (end_of_secret(object)?, None),
        ("cert-manager.io", "Certificate") => {
            let end = time(&object.0["status"]["notAfter"])?;
            let renewal = time(&object.0["status"]["renewalTime"]);
            (
                end,
                renewal.map(|at| Timestamp(at.0 + end.millis_since(at) / RENEWAL_PARTS)),
            )
        }
        _ => return None,
    };
    let warning = Timestamp(end.0.saturating_sub(WARNING.as_millis()));
    let (since, verb) = if now >= end {
        (end, "expired")
    } else {
        (overdue.map_or(warning, |at| at.max(warning)), "expires")
    };
    if now < since || now >= end.plus(WARNING) {
        return None;
    }
    let evidence = format!("the certificate {verb} at {}", end.to_rfc3339());
    let why = match overdue {
        Some(_) => "cert-manager has not renewed it in time",
        None => "nothing has renewed it",
    };
    let subject = format!("{}/{}", object.namespace(), object.name());
    let clues = vec![Observation::NotRenewed.clue(Cause::Certificate, &subject, why)];
    Some(notice(
        &object.key(),
        SignalClass::CertificateExpiry,
        since,
        &evidence,
        clues,
    ))
}

/// The end of the first certificate in `tls.crt`. Clients ignore an expired root further down the chain.
fn end_of_secret(secret: &Object) -> Option<Timestamp> {
    if secret.text("/type") != "kubernetes.io/tls" {
        return None;
    }
    let pem = BASE64
        .decode(secret.text("/data/tls.crt").as_bytes())
        .ok()?;
    let (_, pem) = x509_parser::pem::parse_x509_pem(&pem).ok()?;
    let end = pem.parse_x509().ok()?.validity().not_after;
    Some(Timestamp(end.timestamp().checked_mul(1000)?))
}
