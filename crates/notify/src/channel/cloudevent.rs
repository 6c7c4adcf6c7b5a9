//! CloudEvents 1.0 in the structured mode, and the signed webhook that takes them.

use super::Secret;
use super::http::{self, Address};
use crate::{Error, Kind, Message};
use aws_lc_rs::hmac;
use data_encoding::HEXLOWER;
use regraft_api::{Story, for_people};
use regraft_model::text::truncate;
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};
use std::path::PathBuf;

pub(super) const CONTENT_TYPE: &str = "application/cloudevents+json; charset=utf-8";
/// Longest diff, and most observations, in an event. Kafka takes 1 MiB by default, as do many proxies.
const DIFF_BYTES_MAX: usize = 64 * 1024;
const OBSERVATIONS_MAX: usize = 50;

/// A server that takes signed events.
#[derive(Clone, Debug)]
pub struct Webhook {
    /// Its URL.
    pub url: Address,
    /// The key of the signature.
    pub secret: Secret,
    /// Authorities that alone may sign the server's certificate.
    pub ca: Option<PathBuf>,
}

impl Webhook {
    pub(super) fn send(&self, message: &Message) -> Result<(), Error> {
        let body = event(message).to_string().into_bytes();
        let key = hmac::Key::new(
            hmac::HMAC_SHA256,
            self.secret.load()?.expose_secret().as_bytes(),
        );
        let signature = format!(
            "sha256={}",
            HEXLOWER.encode(hmac::sign(&key, &body).as_ref())
        );
        let request = self
            .url
            .post()?
            .header("x-signature", &signature)
            .body(CONTENT_TYPE, body);
        let check = "the URL, and that regraft and the receiver have the same secret";
        http::call(&request, self.ca.as_deref(), check).map(drop)
    }
}

pub(super) fn event(message: &Message) -> Value {
    let (about, change, words) = (&message.about, &message.change, &message.words);
    let family = match about.kind {
        Kind::Incident => "incident",
        Kind::Test => "test",
        _ => "page",
    };
    let without_story = || {
        json!({
            "id": about.key,
            "kind": about.kind,
            "application": about.application,
            "clusters": about.clusters,
            "severity": change.severity,
            "title": about.title,
            "headline": words.headline,
            "why": words.why,
            "next": words.next,
        })
    };
    let mut event = json!({
        "specversion": "1.0",
        "id": message.id(),
        "source": format!("/regraft/{}", message.trio),
        "type": format!("dev.regraft.{family}.{}", change.turn),
        "subject": about.key,
        "time": message.at.to_rfc3339(),
        "severity": change.severity,
        "status": change.status,
        "datacontenttype": "application/json",
        "data": message.story.clone().map_or_else(without_story, bounded),
    });
    for (label, url) in message.links() {
        event[label.to_lowercase().replace(' ', "")] = json!(url.as_str());
    }
    event
}

fn bounded(mut story: Story) -> Value {
    story.seen.truncate(OBSERVATIONS_MAX);
    if let Some(repair) = &mut story.repair {
        repair.diff = truncate(&repair.diff, DIFF_BYTES_MAX);
    }
    for_people(json!(story))
}
