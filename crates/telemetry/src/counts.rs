//! Reads the raw increases of request counters, and the lengths of queues.
//!
//! Guarantees: a counter that appears with its first error counts that error. A moment without a scrape has no value. Counts
//! that continue those of the last reading come from the same replica of the store.

use crate::attribution::{CONTROLLER, NAMESPACE, Scope, label_replace, of_pod};
use crate::family::{Family, REPLICA_LABELS, increase};
use crate::prometheus::{Prometheus, range_path};
use crate::proxies::{OwnAnswers, PROXIES};
use crate::query::{self, OUTCOME, without_duplicates};
use crate::replicas::{LastAnswers, Question};
use crate::requesters::PATH;
use crate::source::{Protocol, QUEUES};
use crate::status::DENIED;
use crate::{Error, Range, answer};
use regraft_model::measure::{Count, Counted, Counts, LONGEST_SCRAPE, STEPS_AN_INTERVAL, Series};
use regraft_model::probes::Requester;
use regraft_model::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The label for [`Counted::proxy`].
const PROXY: &str = "regraft_proxy";
/// The intervals that a namespace's first close reading goes back.
const HISTORY_INTERVALS: i64 = regraft_model::measure::DETAILED_INTERVALS;
/// Most namespaces of one reading beside those in focus, which wait for them. The rest take turns.
const MAX_OTHERS: usize = 256;
/// A query for counts repeats its namespaces three times as often as one for rates.
const MAX_NAMESPACES_BYTES: usize = 160;
/// Most requests for one query until the same replica answers. With two, all of them miss it once in 256 times.
const MAX_ATTEMPTS: usize = 8;
/// The 4xx that a crawler seldom gets, unlike 404 and 410. A proxy gives 499 if its client stops waiting.
const REFUSED: &str = "40[0-35-9]|41[1-9]|4[2-5].|(499)";
/// The outcome of [`REFUSED`]. Its group turns a 499 into [`Count::Abandoned`], because a query has no room for another step.
const REFUSED_OUTCOME: &str = "refused$1";
/// The outcome of rejections. In the same way, its group turns a whole class into [`Count::ClientError`].
const REJECTED_OUTCOME: &str = "rejected$1";
/// Successes and redirects, as a code or a class.
const PASSED: &str = "[23](..)?";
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
    last: LastAnswers,
}

/// One reading of some namespaces.
pub(crate) struct Reading<'a> {
    service: &'a Prometheus,
    range: Range,
    last: &'a mut LastAnswers,
    /// Whether its counts are to be joined to those of the last reading.
    continues: bool,
    /// Whether they cannot be, because the replica of the last reading no longer answers.
    has_lost_replica: bool,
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
        self.last.forget_until(Timestamp(oldest));
        let (metrics, mut all) = (service.known_names(), Vec::new());
        for (namespaces, due) in wanted
            .into_iter()
            .filter(|(namespaces, _)| !namespaces.is_empty())
        {
            let mut reading = Reading {
                continues: true,
                ..Reading::new(service, due, &mut self.last)
            };
            let mut series = reading.counts(&metrics, &namespaces).await?;
            if reading.has_lost_replica {
                (reading.range, reading.continues) = (range(Timestamp(oldest), due.step), false);
                series = reading.counts(&metrics, &namespaces).await?;
            }
            let range = reading.range;
            all.push(Counts {
                series,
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

impl<'a> Reading<'a> {
    /// A reading that any replica may answer.
    pub(crate) fn new(service: &'a Prometheus, range: Range, last: &'a mut LastAnswers) -> Self {
        Self {
            service,
            range,
            last,
            continues: false,
            has_lost_replica: false,
        }
    }

    pub(crate) async fn counts(
        &mut self,
        names: &BTreeSet<String>,
        namespaces: &BTreeSet<String>,
    ) -> Result<Vec<Series<Counted>>, Error> {
        let (service, range) = (self.service, self.range);
        let scope = |namespaces| Scope {
            counts_raw: true,
            ..service.scope(names, namespaces, range)
        };

        let mut all = Vec::new();
        // A person's own queries say what a failed request is.
        let families = Family::of_servers(names).filter(|_| !service.has_own_requests());
        let families = Vec::from_iter(families);
        let groups = query::groups_within(namespaces, MAX_NAMESPACES_BYTES);
        let mut counted: BTreeMap<(String, String), Protocol> = BTreeMap::new();
        for group in &groups {
            for family in &families {
                let (sees, protocol) = (family.source.sees, family.source.protocol);
                for (index, query) in answers(family, &scope(group)).into_iter().enumerate() {
                    let name = format!("{} {index}", family.requests);
                    let requester = move |path: &str| sees.requester_of_label(protocol, path);
                    let mut found = self
                        .increases((name.as_str(), group.as_str()), &query, requester)
                        .await?;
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
                // A length is no increase, so any replica may give it.
                all.extend(self.ask(&query, by_users).await?);
            }
        }
        for proxy in PROXIES
            .iter()
            .filter(|proxy| names.contains(proxy.heartbeat))
        {
            let query = own_answers(proxy, &scope(""));
            all.extend(
                self.increases((proxy.heartbeat, ""), &query, by_users)
                    .await?,
            );
        }
        Ok(all)
    }

    /// Asks until the replica of the last reading answers.
    async fn increases(
        &mut self,
        (name, namespaces): (&str, &str),
        query: &str,
        requester: impl Fn(&str) -> Requester + Copy,
    ) -> Result<Vec<Series<Counted>>, Error> {
        let question = Question {
            name,
            namespaces,
            range: self.range,
        };
        let mut answer = self.ask(query, requester).await?;
        let mut attempts = 1;
        while self.continues
            && !self.has_lost_replica
            && !self.last.are_repeated_by(question, &answer)
        {
            if attempts == MAX_ATTEMPTS {
                self.has_lost_replica = true;
            } else {
                answer = self.ask(query, requester).await?;
                attempts += 1;
            }
        }
        // If this reading fails after all, the next one must still notice the other replica.
        if !(self.continues && self.has_lost_replica) {
            self.last.remember(question, &answer);
        }
        Ok(answer)
    }

    async fn ask(
        &self,
        query: &str,
        requester: impl Fn(&str) -> Requester,
    ) -> Result<Vec<Series<Counted>>, Error> {
        let body = self.service.get(range_path(query, self.range)).await?;
        answer::counts(&self.service.place, &body, requester)
    }
}

fn by_users(_path: &str) -> Requester {
    Requester::User
}

fn answers(family: &Family, scope: &Scope<'_>) -> Vec<String> {
    let is_ingress = PROXIES
        .iter()
        .any(|proxy| proxy.routed.unwrap_or(proxy.requests) == family.requests);
    let classify = |mut counts: String| {
        for (label, statuses) in family.source.outcomes {
            let sorts = [
                (Count::Succeeded.as_str(), Some(statuses.served)),
                (REJECTED_OUTCOME, statuses.rejected),
                (REFUSED_OUTCOME, Some(REFUSED)),
                (Count::Denied.as_str(), statuses.denied),
                (Count::Redirected.as_str(), statuses.redirected),
                (Count::Failed.as_str(), Some(statuses.failed)),
            ];
            for (count, pattern) in sorts
                .into_iter()
                .filter_map(|(count, pattern)| Some((count, pattern?)))
            {
                counts = label_replace(&counts, OUTCOME, count, label, pattern);
            }
        }
        if is_ingress {
            let by_pod = format!(r#"label_join({counts},"{PROXY}","/","namespace","pod")"#);
            counts = label_replace(&by_pod, PROXY, "$1", PROXY, "(.+/.+)-[^-]+|.*");
        }
        without_duplicates(
            &format!("{NAMESPACE},{CONTROLLER},{OUTCOME},{PROXY},{PATH}"),
            &counts,
        )
    };
    family
        .rates_by_path(scope)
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

/// The errors that a proxy answers by itself, and the successes that it passes on. Each of its scrapes gives a value.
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
    // ingress-nginx has series for each path, so the successes of a whole cluster are too many to read.
    if proxy.routed.is_some() {
        let successes = format!(
            "{}{{{labels}{gateways}{status}=~\"{PASSED}\"}}",
            proxy.requests
        );
        parts.push(increase(&successes, *window));
    }
    // A whole class of 4xx counts as refusals only without the 404s for unknown hosts and paths.
    let refused_class = match proxy.no_route {
        Some(name) if scope.has(name) => {
            let missed = increase(&format!("{name}{{{labels}{gateways}}}"), *window);
            parts.push(label_replace(&missed, status, "404", status, ".*"));
            let negative = format!("-{missed}");
            parts.push(label_replace(&negative, status, "4xx", status, ".*"));
            "4|4xx"
        }
        _ => "4xx",
    };
    parts.push(scrapes);
    let all = label_replace(
        &parts.join(" or "),
        OUTCOME,
        Count::Unrouted.as_str(),
        status,
        ".*",
    );
    let all = label_replace(&all, OUTCOME, Count::Blocked.as_str(), status, REFUSED);
    let all = label_replace(
        &all,
        OUTCOME,
        Count::ClientErrorByProxy.as_str(),
        status,
        refused_class,
    );
    let all = label_replace(
        &all,
        OUTCOME,
        Count::Unserved.as_str(),
        status,
        "499|5(..)?",
    );
    let all = label_replace(&all, OUTCOME, Count::Passed.as_str(), status, PASSED);
    let all = label_replace(&all, OUTCOME, Count::DeniedByProxy.as_str(), status, DENIED);
    let by = format!("namespace,pod,{OUTCOME}");
    of_exporter(&format!("max by({by})(sum by({by},job)({all}))"), "sum")
}

fn of_exporter(values: &str, together: &str) -> String {
    format!(
        "{together} by({NAMESPACE},{CONTROLLER},{OUTCOME})({})",
        of_pod(values, "namespace", "pod")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ask::escaped;

    #[test]
    fn each_query_for_counts_fits_into_a_request() {
        for count in [1, 4, 8, 12, 16] {
            let namespaces = (0..count).map(|number| format!("namespace-{number}"));
            let groups = query::groups_within(&namespaces.collect(), MAX_NAMESPACES_BYTES);
            for family in Family::of_servers(&BTreeSet::new()) {
                let scope = Scope {
                    names: &[family.requests.clone(), "target_info".to_owned()].into(),
                    labels: "",
                    namespaces: &groups[0],
                    pods: None,
                    counts_raw: true,
                    window: Seconds(60),
                };
                for query in answers(&family, &scope) {
                    let length = escaped(&query).len();
                    assert!(length < 7800, "{}: {length}", family.requests);
                }
            }
        }
    }
}
