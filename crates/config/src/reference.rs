//! Every field of a member's configuration, for people.

mod clusters;
mod dashboard;
mod member;
mod metrics;
mod repositories;

use super::notifications::reference as notifications;
use super::trust;
use regraft_render::reference::Field;

/// A part of the file.
pub struct Part {
    /// Where it stands: empty for the file itself, `member`, `peers[]`.
    pub place: &'static str,
    /// What it is for.
    pub does: &'static str,
    /// Its fields.
    pub fields: &'static [Field],
}

/// The parts in the order in which people write them.
pub const PARTS: &[Part] = &[
    member::FILE,
    member::MEMBER,
    member::LISTEN,
    member::PEER,
    member::TLS,
    member::CERTIFICATES,
    repositories::REPOSITORY,
    repositories::CREDENTIALS,
    repositories::AUTHOR,
    trust::VERIFY,
    trust::SIGN,
    trust::WEBHOOK,
    super::forge::FORGE,
    clusters::CLUSTER,
    metrics::SERVICE,
    metrics::ALERTMANAGER,
    metrics::RECEIVE,
    metrics::RECEIVE_TLS,
    metrics::SENDER,
    repositories::SOURCE,
    repositories::DECRYPTION,
    dashboard::DASHBOARD,
    dashboard::TOKEN,
    dashboard::OIDC,
    dashboard::ROLES,
    dashboard::RULE,
    notifications::ALL,
    notifications::RECEIVER,
    notifications::SLACK,
    notifications::TEAMS,
    notifications::PAGERDUTY,
    notifications::ALERTMANAGER,
    notifications::WEBHOOK,
    notifications::KAFKA,
    notifications::EMAIL,
    notifications::ROUTE,
    notifications::HOURS,
    member::LOG,
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifications::written as notified;
    use crate::schema;
    use serde::de::DeserializeOwned;
    use std::collections::BTreeSet;

    /// The fields that a type names when it meets one that it does not know.
    fn known<T: DeserializeOwned>() -> BTreeSet<String> {
        let error = serde_saphyr::from_str::<T>("zzz: 1").err();
        match error.as_ref().map(serde_saphyr::Error::without_snippet) {
            Some(serde_saphyr::Error::SerdeUnknownField { expected, .. }) => {
                expected.iter().map(|name| (*name).to_owned()).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn every_field_that_is_read_is_in_the_reference_and_no_other() {
        let types = [
            known::<schema::File>(),
            known::<schema::Member>(),
            known::<schema::Listen>(),
            known::<schema::Peer>(),
            known::<schema::Tls>(),
            known::<schema::Certificates>(),
            known::<schema::Repository>(),
            known::<schema::Credentials>(),
            known::<schema::Author>(),
            known::<schema::Verify>(),
            known::<schema::Sign>(),
            known::<schema::Webhook>(),
            known::<crate::forge::Written>(),
            known::<schema::Cluster>(),
            known::<schema::Metrics>(),
            known::<crate::alertmanagers::Written>(),
            known::<schema::Receive>(),
            known::<schema::ReceiveTls>(),
            known::<schema::Sender>(),
            known::<schema::Source>(),
            known::<schema::Decryption>(),
            known::<crate::dashboard::Written>(),
            known::<crate::dashboard::WrittenToken>(),
            known::<crate::dashboard::WrittenOidc>(),
            known::<crate::dashboard::WrittenRoles>(),
            known::<crate::dashboard::WrittenRule>(),
            known::<notified::Notifications>(),
            known::<notified::Receiver>(),
            known::<notified::Slack>(),
            known::<notified::Teams>(),
            known::<notified::PagerDuty>(),
            known::<notified::Alertmanager>(),
            known::<notified::Webhook>(),
            known::<notified::Kafka>(),
            known::<notified::Email>(),
            known::<notified::Route>(),
            known::<notified::Hours>(),
            known::<schema::Log>(),
        ];
        assert_eq!(types.len(), PARTS.len());
        for (known, part) in types.iter().zip(PARTS) {
            let told: BTreeSet<String> = part.fields.iter().map(|it| it.name.to_owned()).collect();
            assert_eq!(told, *known, "{}", part.place);
        }
    }
}
