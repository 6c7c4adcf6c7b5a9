//! Makes text fit for one cluster: on one line, bounded, and without what other clusters show.

use regraft_cluster::MIRROR_GROUP;
use regraft_model::id::ClusterName;
use regraft_model::text::{one_line, printable, quoted, truncate};
use regraft_model::time::Timestamp;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Longest text. With [`ITEMS_MAX`], it keeps an object far below what etcd stores.
const TEXT_BYTES_MAX: usize = 600;
/// Most items of a list.
pub const ITEMS_MAX: usize = 32;

/// The readers of one cluster.
#[derive(Clone, Copy)]
pub(super) struct Audience<'a> {
    pub(super) installation: &'a str,
    pub(super) cluster: &'a ClusterName,
    /// All clusters.
    pub(super) fleet: &'a BTreeSet<ClusterName>,
    /// The evidence that only other clusters have for the incident at hand.
    pub(super) withheld: &'a [&'a str],
}

impl Audience<'_> {
    /// A message of the engine, without withheld quotes. It ends at the first name of another cluster, because that
    /// cluster's evidence follows.
    pub(super) fn message(self, text: &str) -> String {
        let withhold = |text: String, quote: &&str| {
            // A story has them quoted.
            text.replace(quote, "[…]").replace(&quoted(quote), "[…]")
        };
        let text = one_line(&self.withheld.iter().fold(text.to_owned(), withhold));
        let is_in_name = |it: char| it.is_alphanumeric() || matches!(it, '-' | '_' | '/' | '.');
        let mut end = 0;
        for piece in text.split_inclusive(|it| !is_in_name(it)) {
            let word = piece.trim_end_matches(|it| it == '.' || !is_in_name(it));
            let is_last = end + word.len() == text.len();
            if !is_last && word != self.cluster.as_str() && self.fleet.contains(&word.into()) {
                return line(&format!("{} […]", &text[..end + word.len()]));
            }
            end += piece.len();
        }
        line(&text)
    }

    /// The labels of an object: the installation's, and these.
    pub(super) fn labels(self, more: &[(&str, &str)]) -> Value {
        let own = [("installation", self.installation)];
        let all = own.iter().chain(more);
        let all = all.map(|(name, value)| (format!("{MIRROR_GROUP}/{name}"), Value::from(*value)));
        Value::Object(all.collect::<Map<_, _>>())
    }
}

/// Terminals obey control characters, so none is left.
pub(super) fn line(text: &str) -> String {
    truncate(&printable(&one_line(text)), TEXT_BYTES_MAX)
}

/// The first items as lines, and how many more there are.
pub(super) fn lines(items: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut items = items.into_iter();
    let mut lines: Vec<String> = items.by_ref().take(ITEMS_MAX).map(|it| line(&it)).collect();
    let more = items.count();
    lines.extend((more > 0).then(|| format!("and {more} more")));
    lines
}

/// RFC 3339 in whole seconds, as Kubernetes writes times.
pub(super) fn time(at: Timestamp) -> String {
    let text = at.to_rfc3339();
    format!("{}Z", text.split('.').next().unwrap_or_default())
}

/// The status of a condition.
pub(super) const fn truth(holds: bool) -> &'static str {
    match holds {
        true => "True",
        false => "False",
    }
}
