//! Reads the raw increases of request counters, and the lengths of queues.
//!
//! Guarantees: a counter that appears with its first error counts that error. A moment without a scrape has no value.

use crate::attribution::{CONTROLLER, NAMESPACE, Scope, label_replace, of_pod};
use crate::family::{Family, REPLICA_LABELS, increase};
use crate::prometheus::{Prometheus, range_path};
use crate::query::{self, OUTCOME, without_duplicates};
use crate::source::{OwnAnswers, PROXIES, Protocol, QUEUES};
use crate::{Error, Range, answer};
use regraft_model::measure::{Count, Counted, Counts, LONGEST_SCRAPE, STEPS_AN_INTERVAL, Series};
use regraft_model::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The label for [`Counted::proxy`].
const PROXY: &str = "regraft_proxy";
/// The intervals that a namespace's first close reading goes back.
const HISTORY_INTERVALS: i64 = regraft_model::measure::DETAILED_INTERVALS;
/// Most namespaces of one reading beside those in focus, which wait for them. The rest take turns.
const MAX_OTHERS: usize = 256;
/// A query for counts repeats its namespaces three times as often as one for rates.
const MAX_NAMESPACES_BYTES: usize = 192;
/// The 4xx that a crawler seldom gets, unlike 404 and 410. A proxy gives 499 if its client stops waiting.
const REFUSED: &str = "40[0-35-9]|41[1-9]|4[2-5][0-9]|499";
/// RQ reports the jobs of each status under one name.
const WAITING: &str = r#"status!~"started|finished|failed|deferred|scheduled|canceled|stopped","#;

/// Reads the namespaces in focus scrape by scrape, and the others once an interval.
#[derive(Debug, Default)]
pub struct CountReader {
    /// The focus of the last reading, and its time.
    focus: BTreeSet<String>,
    read_at: Timestamp,
    /// When each namespace was read.
    others: BTreeMap<String, Timestamp>,
}

impl CountReader {
    /// The counts that are due. Each reading repeats an interval, because a sample arrives after its time.
    ///
    /// # Errors
    /// See [`Error`]. The next reading makes up for a failed one.
    pub async fn read(
        &mut self,
        service: &Prometheus,
        (namespaces, focus): (&BTreeSet<String>, &BTreeSet<String>),
        interval: Seconds,
        now: Timestamp,
    ) -> Result<Vec<Counts>, Error> {
        let oldest = now.0 - HISTORY_INTERVALS * interval.as_millis();
        let range = |read_at: Timestamp, step: Seconds| {
            let start = Timestamp((read_at.0.min(now.0) - interval.as_millis()).max(oldest));
            Range {
                start,
                end: now,
                step,
                window: step,
            }
            .aligned()
        };
        let step = Seconds(interval.0 / STEPS_AN_INTERVAL);
        let mut wanted = vec![
            (focus - &self.focus, range(Timestamp(oldest), step)),
            (focus & &self.focus, range(self.read_at, step)),
        ];
        self.others.retain(|name, _| namespaces.contains(name));
        let others = namespaces
            .difference(focus)
            .map(|name| (self.others.get(name).copied().unwrap_or_default(), name));
        let mut due =
            Vec::from_iter(others.filter(|(at, _)| !(*at..at.plus(interval)).contains(&now)));
        due.sort();
        due.truncate(MAX_OTHERS);
        let names = due.iter().map(|(_, name)| String::clone(name)).collect();
        wanted.extend(
            due.first()
                .map(|(oldest, _)| (names, range(*oldest, interval))),
        );
        let mut all = Vec::new();
        for (namespaces, range) in wanted
            .into_iter()
            .filter(|(namespaces, _)| !namespaces.is_empty())
        {
            all.push(Counts {
                series: service
                    .counts(&service.known_names(), &namespaces, range)
                    .await?,
                namespaces,
                after: Timestamp(range.start.0 - range.step.as_millis()),
                until: range.end,
                step: range.step,
            });
        }
        (self.focus, self.read_at) = (focus.clone(), now);
        let read = all.iter().flat_map(|counts| &counts.namespaces);
        self.others.extend(read.map(|name| (name.clone(), now)));
        Ok(all)
    }
}

impl Prometheus {
    pub(crate) async fn counts(
        &self,
        names: &BTreeSet<String>,
        namespaces: &BTreeSet<String>,
        range: Range,
    ) -> Result<Vec<Series<Counted>>, Error> {
        let scope = |namespaces| Scope {
            counts_raw: true,
            ..self.scope(names, namespaces, range)
        };

        let mut all = Vec::new();
        // A person's own queries say what a failed request is.
        let families = Family::of_servers(names).filter(|_| !self.has_own_requests());
        let families = Vec::from_iter(families);
        let groups = query::groups_within(namespaces, MAX_NAMESPACES_BYTES);
        let mut counted: BTreeMap<(String, String), Protocol> = BTreeMap::new();
        for group in &groups {
            for family in &families {
                for query in answers(family, &scope(group)) {
                    let (mut found, protocol) =
                        (self.counted(&query, range).await?, family.source.protocol);
                    let key = |series: &Series<Counted>| {
                        (series.namespace.clone(), series.controller.clone())
                    };
                    // The first source that measures a controller knows best.
                    found.retain(|series| {
                        let may_be_anywhere =
                            series.namespace.is_empty() && series.service().is_some();
                        (may_be_anywhere || group.split('|').any(|name| name == series.namespace))
                            && counted
                                .get(&key(series))
                                .is_none_or(|known| known.complements(protocol))
                    });
                    counted.extend(found.iter().map(|series| (key(series), protocol)));
                    all.extend(found);
                }
            }
            for query in queues(&scope(group)) {
                all.extend(self.counted(&query, range).await?);
            }
        }
        for proxy in PROXIES
            .iter()
            .filter(|proxy| names.contains(proxy.heartbeat))
        {
            all.extend(self.counted(&own_answers(proxy, &scope("")), range).await?);
        }
        Ok(all)
    }

    async fn counted(&self, query: &str, range: Range) -> Result<Vec<Series<Counted>>, Error> {
        answer::counts(&self.place, &self.get(range_path(query, range)).await?)
    }
}

fn answers(family: &Family, scope: &Scope<'_>) -> Vec<String> {
    let is_ingress = PROXIES
        .iter()
        .any(|proxy| proxy.routed.unwrap_or(proxy.requests) == family.requests);
    let classify = |mut counts: String| {
        for (label, statuses) in family.source.outcomes {
            let sorts = [
                (Count::Succeeded, Some(statuses.served)),
                (Count::Rejected, statuses.rejected),
                (Count::Refused, Some(REFUSED)),
                (Count::Redirected, statuses.redirected),
                (Count::Failed, Some(statuses.failed)),
            ];
            for (count, pattern) in sorts
                .into_iter()
                .filter_map(|(count, pattern)| Some((count, pattern?)))
            {
                counts = label_replace(&counts, OUTCOME, count.as_str(), label, pattern);
            }
        }
        if is_ingress {
            let by_pod = format!(r#"label_join({counts},"{PROXY}","/","namespace","pod")"#);
            counts = label_replace(&by_pod, PROXY, "$1", PROXY, "(.+/.+)-[^-]+|.*");
        }
        without_duplicates(
            &format!("{NAMESPACE},{CONTROLLER},{OUTCOME},{PROXY}"),
            &counts,
        )
    };
    family
        .request_rates(scope, &[])
        .into_iter()
        .map(classify)
        .collect()
}

/// The jobs in all queues of each exporter. Its replicas may report the same ones, so the highest number counts.
fn queues(scope: &Scope<'_>) -> Vec<String> {
    let Scope {
        labels,
        namespaces,
        window,
        ..
    } = scope;
    let names = scope
        .names
        .iter()
        .filter(|name| QUEUES.iter().any(|suffix| name.ends_with(suffix)));
    let longest = |name: &str, window: Seconds| {
        let lengths = format!(
            "last_over_time({name}{{{labels}{WAITING}namespace=~\"{namespaces}\"}}[{}s])",
            window.0
        );
        let lengths = format!(
            "sum by(namespace,pod,job,{})({lengths})",
            REPLICA_LABELS.join(",")
        );
        of_exporter(
            &label_replace(&lengths, OUTCOME, Count::Waiting.as_str(), "pod", ".*"),
            "max",
        )
    };
    // The nodes of a broker have different queues, and are scraped at different moments.
    let query = |name: &String| {
        format!(
            "{} and {}",
            longest(name, LONGEST_SCRAPE.max(*window)),
            longest(name, *window)
        )
    };
    names
        .filter(|name| query::is_plain_name(name))
        .take(query::MAX_BY_SHAPE)
        .map(query)
        .collect()
}

/// The errors that a proxy answers by itself. Each of its scrapes gives a value.
fn own_answers(proxy: &OwnAnswers, scope: &Scope<'_>) -> String {
    let OwnAnswers {
        heartbeat,
        gateways,
        status,
        ..
    } = proxy;
    let Scope { labels, window, .. } = scope;
    let errors = |name: &str, only: &str| {
        increase(
            &format!("{name}{{{labels}{only}{status}=~\"[45](..)?\"}}"),
            *window,
        )
    };
    let scrapes = format!(
        "0*last_over_time({heartbeat}{{{labels}{gateways}}}[{}s])",
        window.0
    );
    let mut parts = Vec::from_iter(proxy.only.iter().map(|only| errors(proxy.requests, only)));
    parts.extend(
        proxy
            .routed
            .map(|name| format!("-{} and on(namespace,pod) {scrapes}", errors(name, ""))),
    );
    parts.push(scrapes);
    let all = label_replace(
        &parts.join(" or "),
        OUTCOME,
        Count::Unrouted.as_str(),
        status,
        ".*",
    );
    let all = label_replace(
        &all,
        OUTCOME,
        Count::Blocked.as_str(),
        status,
        &format!("{REFUSED}|5(..)?"),
    );
    let by = format!("namespace,pod,{OUTCOME}");
    of_exporter(&format!("max by({by})(sum by({by},job)({all}))"), "sum")
}

fn of_exporter(values: &str, together: &str) -> String {
    format!(
        "{together} by({NAMESPACE},{CONTROLLER},{OUTCOME})({})",
        of_pod(values, "namespace", "pod")
    )
}
