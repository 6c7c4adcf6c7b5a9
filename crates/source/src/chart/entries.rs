//! Reads the entries of a Helm repository's index within a bound of memory.
//!
//! An index may have 128 MiB, and three bytes make an entry. So this keeps only what a download needs, and counts it.

use serde::Deserialize;
use serde::de::{DeserializeOwned, Deserializer, MapAccess, SeqAccess, Visitor};
use std::collections::BTreeMap;
use std::fmt;

/// Bytes kept of an index: one of 128 MiB that Helm wrote needs three quarters of this.
pub(super) const MAX_KEPT_BYTES: usize = 96 * 1024 * 1024;
/// What a chart or a version takes without its texts.
const ENTRY_BYTES: usize = 64;
/// Values of an index, aliases expanded. One of 128 MiB that Helm wrote has at most seven million.
const MAX_VALUES: usize = 8_000_000;
/// Bytes of its texts, aliases expanded.
const MAX_TEXT_BYTES: usize = 128 * 1024 * 1024;

/// For each chart, its versions with their URLs, in the order of the index.
pub(super) type Charts = BTreeMap<String, Vec<(String, String)>>;

/// Why an index gives no charts. The parser's message is left out: it quotes the answer, which may hold a credential.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unread {
    TooLarge,
    Invalid { line: Option<u64> },
}

pub(super) fn charts_in(text: &str) -> Result<Charts, Unread> {
    let options = serde_saphyr::options! {
        with_snippet: false,
        // Helm writes a commit id such as `83e1234` without quotes, and the parser reads it as an infinite number.
        non_finite_float_policy: serde_saphyr::NonFiniteFloatPolicy::AsString,
        budget: serde_saphyr::budget! {
            max_events: 2 * MAX_VALUES,
            max_nodes: MAX_VALUES,
            max_total_scalar_bytes: MAX_TEXT_BYTES,
        },
    };
    match serde_saphyr::from_str_with_options::<File>(text, options) {
        Ok(file) if file.entries.bytes > MAX_KEPT_BYTES => Err(Unread::TooLarge),
        Ok(file) => Ok(file.entries.charts),
        Err(error) => Err(Unread::Invalid {
            line: error.location().map(|at| at.line()),
        }),
    }
}

#[derive(Deserialize)]
struct File {
    entries: Entries,
}

/// All charts. Beyond [`MAX_KEPT_BYTES`] they are only counted.
#[derive(Default)]
struct Entries {
    charts: Charts,
    bytes: usize,
}

/// The same for the usable entries of one chart.
#[derive(Default)]
struct Versions {
    kept: Vec<(String, String)>,
    bytes: usize,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    version: Option<String>,
    urls: Folded<FirstUrl>,
}

#[derive(Default)]
struct FirstUrl(Option<String>);

/// Takes the items of a list one by one, so that the whole list is never in memory.
trait Fold: Default {
    type Item: DeserializeOwned;

    fn add(&mut self, item: Self::Item);
}

/// A list that was read by a [`Fold`]. The parser reads a null list as an empty one.
#[derive(Default)]
struct Folded<F>(F);

impl Fold for Versions {
    /// One null must not fail the whole index.
    type Item = Option<Entry>;

    fn add(&mut self, item: Option<Entry>) {
        let Entry { version, urls } = item.unwrap_or_default();
        let version = version.filter(|version| !version.is_empty());
        if let (Some(version), Folded(FirstUrl(Some(url)))) = (version, urls) {
            self.bytes += ENTRY_BYTES + version.len() + url.len();
            if self.bytes <= MAX_KEPT_BYTES {
                self.kept.push((version, url));
            }
        }
    }
}

impl Fold for FirstUrl {
    type Item = Option<String>;

    fn add(&mut self, item: Option<String>) {
        self.0 = self.0.take().or(item);
    }
}

impl<'de, F: Fold> Deserialize<'de> for Folded<F> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_seq(Self::default())
    }
}

impl<'de, F: Fold> Visitor<'de> for Folded<F> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(item) = items.next_element::<F::Item>()? {
            self.0.add(item);
        }
        Ok(self)
    }
}

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Entries {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map of charts")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut charts: A) -> Result<Self, A::Error> {
        while let Some((name, Folded(mut versions))) =
            charts.next_entry::<String, Folded<Versions>>()?
        {
            self.bytes += ENTRY_BYTES + name.len() + versions.bytes;
            if self.bytes <= MAX_KEPT_BYTES {
                versions.kept.shrink_to_fit();
                self.charts.insert(name, versions.kept);
            }
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An index in which further versions repeat a URL of 1 MiB.
    fn repeating(times: usize) -> Result<Charts, Unread> {
        let url = "x".repeat(1 << 20);
        let copies = "{version: 2.0.0, urls: [*url]}, ".repeat(times);
        charts_in(&format!(
            "entries: {{web: [{{version: 1.0.0, urls: [&url {url}]}}, {copies}]}}"
        ))
    }

    #[test]
    fn an_index_may_use_aliases_until_its_versions_take_too_much_memory() {
        assert_eq!(repeating(1).unwrap()["web"].len(), 2);
        assert_eq!(repeating(98).err(), Some(Unread::TooLarge));
    }

    #[test]
    fn only_the_first_url_of_a_usable_entry_is_kept() {
        let index = "entries: {web: [{}, null, {version: 1.0.0, urls: [null, a, b]}], old: null}";
        let charts = charts_in(index).unwrap();
        assert_eq!(charts["web"], [("1.0.0".to_owned(), "a".to_owned())]);
        assert!(charts["old"].is_empty());
    }
}
