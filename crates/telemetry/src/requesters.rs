//! Tells probes and scrapes from the requests of users, by the labels of a series.
//!
//! Guarantees: no request is left out. A query and a pushed series get the same [`Requester`].

use crate::attribution::label_replace;
use crate::source::{Protocol, Sees, Source};
use regraft_model::probes::{ACTUATOR, GRPC_HEALTH, PROBE_SEGMENTS, Requester};

/// The label that a query gives each series: [`PROBE`], [`SPECIFIC`], or nothing.
pub(crate) const PATH: &str = "regraft_path";
const PROBE: &str = "probe";
const SPECIFIC: &str = "/";

impl Source {
    /// The labels that may hold the path of a request.
    pub(crate) fn path_labels(&self) -> &'static [&'static str] {
        match self.sees {
            Sees::Users | Sees::Scrapes => &[],
            Sees::Probes(labels) => labels,
        }
    }

    /// Gives series that have kept their [`Self::path_labels`] the label [`PATH`]. The patterns are [`Requester::of_path`] in RE2.
    pub(crate) fn with_path(&self, series: &str) -> String {
        let labels = self.path_labels();
        if labels.is_empty() {
            return series.to_owned();
        }
        // The last label is still empty, so a space follows each value.
        let joined = format!(
            r#"label_join({series},"{PATH}"," ","{}","{PATH}")"#,
            labels.join(r#"",""#)
        );
        let probe = format!(
            "(?i).*(?:{GRPC_HEALTH}|/{ACTUATOR}[/ ?]|/(?:{})(?:/|/[{{:*][^ ]*)?[ ?]).*",
            PROBE_SEGMENTS.join("|")
        );
        let marked = label_replace(&joined, PATH, PROBE, PATH, &probe);
        let sorts = format!("({PROBE})|(?:.* )?({SPECIFIC})[a-zA-Z0-9].*|.*");
        label_replace(&marked, PATH, "$1$2", PATH, &sorts)
    }
}

impl Sees {
    /// The sender of a series with this [`PATH`].
    pub(crate) fn requester_of_label(self, protocol: Protocol, path: &str) -> Requester {
        let by_path = match path {
            PROBE => Requester::Probe,
            SPECIFIC => Requester::UserOrProbe,
            _ => Requester::Anyone,
        };
        self.requester(protocol, by_path)
    }

    /// The sender of a series whose path alone points to this one.
    pub(crate) fn requester(self, protocol: Protocol, by_path: Requester) -> Requester {
        match self {
            Self::Users => Requester::User,
            Self::Scrapes => Requester::UserOrScraper,
            // Nobody scrapes with gRPC, and the kubelet calls only the health service.
            Self::Probes(_) if protocol == Protocol::Grpc && by_path != Requester::Probe => {
                Requester::User
            }
            Self::Probes(_) => by_path,
        }
    }
}
