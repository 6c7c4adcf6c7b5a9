//! Turns a name that any view prints into the name that a member expects.
//!
//! | Kind | Names |
//! |---|---|
//! | application | `shop`, `application/shop`; in one cluster `shop@eu` or `shop/eu`; the name of one of its services |
//! | service | `shop/web` (by application or by namespace), `service/shop/web`, `Deployment.apps shop/web`, `shop/web@eu` |
//! | incident | `shop-41`, `incident/shop-41`, `lock/shop-41`, and the id of one of its plans, `shop-41.1` |
//! | member | `1`, `member/1`, `1*` |
//! | cluster, node, repository, operation | `NAME`, `KIND/NAME` |
//!
//! Guarantees: a name that fits two things is an error that lists them. A command never changes more than was named.

use super::kind::Kind;
use super::read::{self, document, read};
use super::{Exit, Failure, Freshness};
use clap::ValueEnum as _;
use regraft_api::{ApplicationDocument, ServicesDocument};
use regraft_member::client::Client;
use regraft_model::{ClusterName, ObjectKey};
use regraft_wire::admin::v1 as wire;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::num::ParseIntError;

/// Most candidates that an error lists.
const MAX_CANDIDATES: usize = 10;

/// Arguments with names that only a member can resolve.
pub(super) trait Resolve {
    /// Replaces each name by the one that the member expects.
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure>;
}

/// An application, or a part of one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Selection {
    pub(super) application: String,
    pub(super) cluster: Option<String>,
    pub(super) workload: Option<ObjectKey>,
}

impl Selection {
    fn new(application: &str, cluster: Option<&str>) -> Self {
        Self {
            application: application.to_owned(),
            cluster: cluster.map(str::to_owned),
            workload: None,
        }
    }

    pub(super) fn has_cluster(&self, cluster: &ClusterName) -> bool {
        self.cluster
            .as_ref()
            .is_none_or(|named| named == cluster.as_str())
    }

    /// The cluster of the name, or that of `--cluster`. They must not disagree.
    pub(super) fn cluster_or(&self, flag: Option<&str>) -> Result<Option<String>, Failure> {
        match (self.cluster.as_deref(), flag) {
            (Some(named), Some(flag)) if named != flag => Err(ambiguous(
                format!(
                    "the argument refers to the cluster {named}, but --cluster specifies {flag}"
                ),
                "give only one of them".to_owned(),
            )),
            (named, flag) => Ok(named.or(flag).map(str::to_owned)),
        }
    }
}

/// Resolves the name of an application, of an application in one cluster, or of a service.
pub(super) async fn application(client: &mut Client, text: &str) -> Result<Selection, Failure> {
    if !text.contains(['/', '@']) {
        return Ok(Selection::new(text, None));
    }
    if let Some(selection) = known_target(client, text).await? {
        return Ok(selection);
    }
    // The member explains an unknown name best, because it knows why an application may be missing.
    let service = service(client, text).await?;
    Ok(service.unwrap_or_else(|| split(without_kind(Kind::Applications, text))))
}

/// The same for a command that changes an application in all its clusters.
pub(super) async fn whole_application(client: &mut Client, text: &str) -> Result<String, Failure> {
    let selection = application(client, text).await?;
    if selection.cluster.is_some() || selection.workload.is_some() {
        let targets = read::targets(client, &selection.application).await?;
        check_whole(text, &selection, &targets)?;
    }
    Ok(selection.application)
}

/// Fails if the application does not run in the cluster of a selection.
pub(super) async fn check_cluster(
    client: &mut Client,
    selection: &Selection,
) -> Result<(), Failure> {
    let Some(cluster) = &selection.cluster else {
        return Ok(());
    };
    let name = selection.application.as_str();
    let targets = read::list(
        client,
        Kind::Applications,
        Some(name),
        Freshness { stale: true },
    )
    .await?;
    read::in_cluster(name, cluster, &read::<Vec<_>>(&targets)?)
}

/// Resolves the name of an application, with or without a cluster; none if there is no such application or cluster.
pub(super) async fn known_target(
    client: &mut Client,
    text: &str,
) -> Result<Option<Selection>, Failure> {
    // `logs` and `--stale` work without a leader, so their names must resolve without one.
    let all = read::list(client, Kind::Applications, None, Freshness { stale: true }).await?;
    Ok(find_target(text, &read::<Vec<_>>(&all)?))
}

/// Resolves the name of a service; none if no service has it.
pub(super) async fn service(client: &mut Client, text: &str) -> Result<Option<Selection>, Failure> {
    let request = wire::ServicesRequest {
        application: String::new(),
        reach: wire::Reach::All.into(),
        hours: false,
    };
    let targets: Vec<ServicesDocument> = read(&document(client.services(request).await)?)?;
    let known = targets.iter().flat_map(|target| {
        target.services.iter().map(|service| Selection {
            workload: Some(service.workload.clone()),
            ..Selection::new(target.application.as_str(), Some(target.cluster.as_str()))
        })
    });
    find_service(text, &known.collect::<Vec<_>>())
}

/// A name without the `KIND/` that `-o name`, locks and the audit log put before it.
pub(super) fn without_kind(kind: Kind, text: &str) -> &str {
    match text.split_once('/') {
        Some((word, name)) if !name.is_empty() && Kind::from_str(word, true) == Ok(kind) => name,
        _ => text,
    }
}

/// The id of an incident. An id ends with `-NUMBER`, and those of its plans with `-NUMBER.NUMBER`.
pub(super) fn incident_id(text: &str) -> &str {
    let id = without_kind(Kind::Locks, without_kind(Kind::Incidents, text));
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    match id.rsplit_once('.') {
        Some((incident, plan)) if is_number(plan) => incident,
        _ => id,
    }
}

/// The id of a member. `regraft get members` marks the answering member with `*`.
pub(super) fn member_id(text: &str) -> &str {
    without_kind(Kind::Members, text).trim_end_matches('*')
}

/// Parsers of arguments whose names need no member.
pub(super) mod parse {
    use super::{Infallible, Kind, ParseIntError, incident_id, member_id, without_kind};

    pub(in crate::cli) fn application(text: &str) -> Result<String, Infallible> {
        Ok(without_kind(Kind::Applications, text).to_owned())
    }

    pub(in crate::cli) fn cluster(text: &str) -> Result<String, Infallible> {
        Ok(without_kind(Kind::Clusters, text).to_owned())
    }

    pub(in crate::cli) fn repository(text: &str) -> Result<String, Infallible> {
        Ok(without_kind(Kind::Repositories, text).to_owned())
    }

    pub(in crate::cli) fn incident(text: &str) -> Result<String, Infallible> {
        Ok(incident_id(text).to_owned())
    }

    pub(in crate::cli) fn member(text: &str) -> Result<u64, ParseIntError> {
        member_id(text).parse()
    }

    /// The name of a node or a workload, from `NAME`, `Node/NAME`, `shop/NAME` or `Node NAME`.
    pub(in crate::cli) fn object(text: &str) -> Result<String, Infallible> {
        Ok(text.rsplit(['/', ' ']).next().unwrap_or(text).to_owned())
    }
}

fn split(text: &str) -> Selection {
    match text.split_once(['/', '@']) {
        Some((application, cluster)) if !cluster.is_empty() => {
            Selection::new(application, Some(cluster))
        }
        _ => Selection::new(text, None),
    }
}

/// The literal reading comes first, because an application may be called `app`.
fn find_target(text: &str, targets: &[ApplicationDocument]) -> Option<Selection> {
    let readings = [split(text), split(without_kind(Kind::Applications, text))];
    readings.into_iter().find(|reading| {
        targets.iter().any(|target| {
            target.name.as_str() == reading.application && reading.has_cluster(&target.cluster)
        })
    })
}

/// `known` has each workload in each of its clusters.
fn find_service(text: &str, known: &[Selection]) -> Result<Option<Selection>, Failure> {
    let (name, cluster) = match text.rsplit_once('@') {
        Some((name, cluster)) => (name, Some(cluster)),
        None => (text, None),
    };
    let in_cluster = known
        .iter()
        .filter(|service| cluster.is_none() || service.cluster.as_deref() == cluster);
    let services: BTreeSet<(&str, &ObjectKey)> = in_cluster
        .filter_map(|service| Some((service.application.as_str(), service.workload.as_ref()?)))
        .collect();
    // `APPLICATION/NAME` comes first, so every service has a name that means only it.
    let spellings: [fn(&str, &ObjectKey) -> String; 5] = [
        |application, key| format!("{application}/{}", key.name),
        |_, key| key.qualified_name(),
        |_, key| key.to_string(),
        |_, key| format!("{}/{}", key.kind, key.name),
        |_, key| key.name.clone(),
    ];
    for name in [name, without_kind(Kind::Services, name)] {
        for spelling in spellings {
            let is_meant = |(application, key): &&(&str, &ObjectKey)| {
                spelling(application, key).eq_ignore_ascii_case(name)
            };
            let matches: Vec<_> = services.iter().filter(is_meant).collect();
            let names: BTreeSet<String> = matches
                .iter()
                .map(|(application, key)| format!("{application}/{}", key.name))
                .collect();
            if names.len() > 1 {
                let candidates: Vec<_> = names.into_iter().take(MAX_CANDIDATES).collect();
                return Err(ambiguous(
                    format!("`{text}` is the name of more than one service"),
                    format!("choose one of: {}", candidates.join(", ")),
                ));
            }
            if let Some(&&(application, key)) = matches.first() {
                return Ok(Some(Selection {
                    workload: Some(key.clone()),
                    ..Selection::new(application, cluster)
                }));
            }
        }
    }
    Ok(None)
}

/// Accepts a part of an application only if the application has no other part.
fn check_whole(
    text: &str,
    selection: &Selection,
    targets: &[ApplicationDocument],
) -> Result<(), Failure> {
    let name = &selection.application;
    if let Some(cluster) = &selection.cluster {
        read::in_cluster(name, cluster, targets)?;
    }
    let has_workloads = targets.iter().any(|target| target.workloads > 1);
    let (part, all) = if selection.cluster.is_some() && targets.len() > 1 {
        ("cluster", "clusters")
    } else if selection.workload.is_some() && has_workloads {
        ("service", "services")
    } else {
        return Ok(());
    };
    Err(ambiguous(
        format!("`{text}` is one {part} of {name}, but this command applies to all its {all}"),
        format!("to apply it to the whole application, write `{name}`"),
    ))
}

fn ambiguous(message: String, action: String) -> Failure {
    Failure::new(Exit::Usage, "AmbiguousName", message, action)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::application;

    fn targets(names: &[(&str, &str)]) -> Vec<ApplicationDocument> {
        let target = |&(name, cluster): &(&str, &str)| ApplicationDocument {
            name: name.into(),
            cluster: cluster.into(),
            ..serde_json::from_value(application("Synced", "Healthy")).unwrap()
        };
        names.iter().map(target).collect()
    }

    fn service(text: &str) -> String {
        let known = [
            ("storefront", "shop", "web", "eu"),
            ("storefront", "shop", "web", "us"),
            ("blog", "news", "web", "eu"),
            ("cart", "shop", "api", "eu"),
            // The namespace of one is the application of another.
            ("admin", "cart", "api", "eu"),
        ];
        let known = known.map(|(application, namespace, name, cluster)| Selection {
            workload: Some(ObjectKey {
                group: "apps".to_owned(),
                kind: "Deployment".to_owned(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            }),
            ..Selection::new(application, Some(cluster))
        });
        match find_service(text, &known) {
            Ok(Some(found)) => format!("{} {:?}", found.application, found.cluster),
            Ok(None) => "none".to_owned(),
            Err(failure) => failure.to_string(),
        }
    }

    #[test]
    fn a_service_is_found_by_every_name_that_a_view_prints() {
        for name in [
            "storefront/web",
            "shop/web",
            "service/storefront/web",
            "svc/shop/web",
            "Deployment.apps shop/web",
        ] {
            assert_eq!(service(name), "storefront None", "{name}");
        }
        assert_eq!(service("web@us"), r#"storefront Some("us")"#);
        assert_eq!(service("cart/api"), "cart None");
        assert_eq!(service("shop/wbe"), "none");
    }

    #[test]
    fn a_name_of_two_services_lists_both() {
        assert_eq!(
            service("web"),
            "error: AmbiguousName: `web` is the name of more than one service\n  \
             next: choose one of: blog/web, storefront/web\n"
        );
    }

    #[test]
    fn an_application_is_found_with_its_kind_and_with_its_cluster() {
        let known = targets(&[("shop", "eu"), ("app", "eu")]);
        for (text, expected) in [
            ("application/shop", Some(("shop", None))),
            ("app/shop", Some(("shop", None))),
            ("shop@eu", Some(("shop", Some("eu")))),
            ("shop/eu", Some(("shop", Some("eu")))),
            ("application/shop@eu", Some(("shop", Some("eu")))),
            ("app/eu", Some(("app", Some("eu")))),
            ("shop/web", None),
        ] {
            let expected = expected.map(|(name, cluster)| Selection::new(name, cluster));
            assert_eq!(find_target(text, &known), expected, "{text}");
        }
    }

    #[test]
    fn a_command_changes_no_more_than_was_named() {
        let selection = split("shop@eu");
        assert!(check_whole("shop@eu", &selection, &targets(&[("shop", "eu")])).is_ok());
        let two = targets(&[("shop", "eu"), ("shop", "us")]);
        let failure = check_whole("shop@eu", &selection, &two).unwrap_err();
        assert!(failure.to_string().contains("write `shop`"), "{failure}");
        assert!(selection.cluster_or(Some("us")).is_err());
    }

    #[test]
    fn incidents_members_and_nodes_need_no_member() {
        for text in ["v1.2-41", "incident/v1.2-41", "lock/v1.2-41", "v1.2-41.3"] {
            assert_eq!(incident_id(text), "v1.2-41");
        }
        for text in ["2", "2*", "member/2"] {
            assert_eq!(parse::member(text), Ok(2));
        }
        for text in ["n1", "node/n1", "Node n1"] {
            assert_eq!(parse::object(text).as_deref(), Ok("n1"));
        }
    }
}
