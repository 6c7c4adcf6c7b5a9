//! `regraft get services`: what is measured of workloads, and what is usual.

use super::chart::{chart, legend};
use super::listing::Look;
use super::names;
use super::page::Page;
use super::read::{document, missing, read, written};
use super::table::{Shown, Width, table_where};
use super::{Exit, Failure};
use crate::cli::kind::Kind;
use regraft_api::{
    Experience, MetricDocument, ServiceDocument, ServiceState, ServicesDocument, after_colon, age,
};
use regraft_member::client::Client;
use regraft_model::figures::{percent, range, rounded, with_unit};
use regraft_model::measure::Metric;
use regraft_model::text::{SubjectError, counted, without_repeats};
use regraft_wire::admin::v1 as wire;
use serde_json::Value;
use std::collections::BTreeMap;

/// The message of a service whose state says it all.
const NORMAL: &str = "normal";
/// The words that follow the error rate in the message of a failing service.
const AFTER_ERROR_RATE: &str = " of requests fail";

/// The services of all applications, or those that are named: `shop`, `shop/web`.
pub(super) async fn services(
    client: &mut Client,
    names: &[String],
    notes: &mut String,
) -> Result<Value, Failure> {
    if names.is_empty() {
        return written(&asked(client, "", false, notes).await?);
    }
    let mut all = Vec::new();
    for name in names {
        all.extend(asked(client, name, false, notes).await?);
    }
    written(&all)
}

/// One service, or those of an application, with their last hours.
pub(super) async fn described(
    client: &mut Client,
    name: &str,
    notes: &mut String,
) -> Result<Vec<ServiceDocument>, Failure> {
    asked(client, name, true, notes).await
}

/// The services that a name selects: those of an application, or one service.
async fn asked(
    client: &mut Client,
    name: &str,
    hours: bool,
    notes: &mut String,
) -> Result<Vec<ServiceDocument>, Failure> {
    let failure = match by_application(client, name, hours).await {
        Ok((services, warnings)) => {
            notes.push_str(&warnings);
            return Ok(services);
        }
        Err(failure) if failure.exit == Exit::NotFound => failure,
        Err(failure) => return Err(failure),
    };
    let selection = match names::service(client, name).await? {
        Some(service) => service,
        None => names::known_target(client, name).await?.ok_or(failure)?,
    };
    let (mut services, warnings) = by_application(client, &selection.application, hours).await?;
    notes.push_str(&warnings);
    services.retain(|service| {
        let workload = selection.workload.as_ref();
        selection.has_cluster(&service.cluster)
            && workload.is_none_or(|workload| service.workload.name == workload.name)
    });
    Ok(services)
}

/// The services of `APPLICATION` or `APPLICATION/NAME`, and a warning about each cluster that did not report its own.
async fn by_application(
    client: &mut Client,
    name: &str,
    hours: bool,
) -> Result<(Vec<ServiceDocument>, String), Failure> {
    let (application, service) = match name.split_once('/') {
        Some((application, service)) => (application, Some(service)),
        None => (name, None),
    };
    let request = wire::ServicesRequest {
        application: application.to_owned(),
        reach: wire::Reach::All.into(),
        hours,
    };
    let targets: Vec<ServicesDocument> = read(&document(client.services(request).await)?)?;
    let errors = targets.iter().filter_map(|target| {
        let subject = format!("{} in {}", target.application, target.cluster);
        let text = format!("! {subject}: {}", target.message.as_ref()?);
        Some(SubjectError::new(subject, text))
    });
    let warnings = without_repeats(errors).into_iter().map(|line| line + "\n");
    let warnings: String = warnings.collect();
    let mut all: Vec<_> = targets
        .into_iter()
        .flat_map(|target| target.services)
        .collect();
    if let Some(service) = service {
        let known = all.iter().map(|known| known.workload.name.as_str());
        if !known.clone().any(|known| known == service) {
            return Err(missing(Kind::Services, service, known));
        }
        all.retain(|known| known.workload.name == service);
    }
    Ok((all, warnings))
}

/// Failing services come first. A terminal gets a message that several other services share once, below the table.
pub(super) fn table(mut rows: Vec<ServiceDocument>, look: Look) -> String {
    rows.sort_by_key(|row| (row.state != ServiceState::Unusual, is_quiet(row)));
    let shared = match look.width {
        Width::Columns(_) => take_shared_messages(&mut rows),
        Width::Full | Width::Endless => Vec::new(),
    };
    let mut notes = Page::new(look.width);
    for note in &shared {
        notes.line(note);
    }
    let gap = if shared.is_empty() { "" } else { "\n" };
    format!("{}{gap}{}", rows_table(rows, look), notes.into_text())
}

/// Whether nothing suggests that the service fails.
fn is_quiet(row: &ServiceDocument) -> bool {
    row.signals.is_empty() && !matches!(row.state, ServiceState::Unusual | ServiceState::Suspicious)
}

/// Removes the messages that several quiet services share, and returns each once, with the names of those services.
fn take_shared_messages(rows: &mut [ServiceDocument]) -> Vec<String> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for row in rows
        .iter()
        .filter(|row| is_quiet(row) && row.message != NORMAL)
    {
        *counts.entry(row_message(row)).or_default() += 1;
    }
    let mut shared = Vec::new();
    for row in rows.iter_mut().filter(|row| is_quiet(row)) {
        let message = row_message(row);
        if counts.get(&message).is_some_and(|count| *count > 1) {
            let subject = format!("{} in {}", row.name, row.cluster);
            shared.push(SubjectError::new(&subject, format!("{subject}: {message}")));
            row.message.clear();
        }
    }
    without_repeats(shared)
}

fn row_message(row: &ServiceDocument) -> String {
    match row.signals.first() {
        Some(signal) => format!("{}: {}", signal.class, signal.evidence),
        None => row.message.lines().next().unwrap_or_default().to_owned(),
    }
}

/// The share of requests that fail, and its usual range if the message does not give that.
///
/// The metric is an average over minutes, so it lags behind a failure. A rate in the message is newer, and takes its place.
fn error_rate(service: &ServiceDocument) -> Option<(String, Option<String>)> {
    let messages = [row_message(service), service.message.clone()];
    let stated = messages.iter().find_map(|message| {
        let (before, _) = message.split_once(AFTER_ERROR_RATE)?;
        before.rsplit(' ').next().filter(|rate| rate.ends_with('%'))
    });
    if let Some(rate) = stated {
        return Some((rate.to_owned(), None));
    }
    let find = |name: Metric| service.metrics.iter().find(|metric| metric.name == name);
    let (errors, requests) = (find(Metric::Errors)?, find(Metric::Requests)?);
    let share = |failed: f64, all: f64| percent((failed / all).clamp(0.0, 1.0));
    let usual_requests = requests
        .usual
        .map(|(low, high)| low.max(0.0).midpoint(high));
    let usual = errors.usual.zip(usual_requests.filter(|all| *all > 0.0));
    let usual = usual.map(|((low, high), all)| range(&share(low, all), &share(high, all)));
    (requests.value > 0.0).then(|| (share(errors.value, requests.value), usual))
}

/// The error rate and its usual range: `35% (usually 0% to 1%)`.
fn error_cell(service: &ServiceDocument) -> String {
    match error_rate(service) {
        Some((rate, Some(usual))) if usual != rate => format!("{rate} (usually {usual})"),
        Some((rate, _)) => rate,
        None => "-".to_owned(),
    }
}

fn rows_table(rows: Vec<ServiceDocument>, look: Look) -> String {
    // A terminal has no room for five usual ranges. `-o wide` and `describe` show them.
    let is_terminal = matches!(look.width, Width::Columns(_));
    table_where(
        look.width,
        [
            "NAME", "CLUSTER", "STATE", "REQUESTS", "ERRORS", "LATENCY", "CPU", "MEMORY",
            "REPLICAS", "RESTARTS", "AGE", "MESSAGE",
        ],
        Shown {
            only_full: &["AGE"],
            give_way: &["REPLICAS", "RESTARTS", "MEMORY", "CPU", "REQUESTS"],
            ..Shown::default()
        },
        rows.into_iter().map(|row| {
            let cell = |metric: Metric| {
                let found = row.metrics.iter().find(|it| it.name == metric);
                match found {
                    Some(found) if is_terminal => with_unit(metric, found.value),
                    Some(found) => cell(found),
                    None => "-".to_owned(),
                }
            };
            [
                row.name.clone(),
                row.cluster.to_string(),
                state(&row),
                cell(Metric::Requests),
                match error_rate(&row) {
                    Some((rate, _)) if is_terminal => rate,
                    _ => error_cell(&row),
                },
                cell(Metric::Latency),
                cell(Metric::Cpu),
                cell(Metric::Memory),
                row.replicas.to_string(),
                row.restarts.to_string(),
                age(row.at.unwrap_or_default(), look.now),
                match row_message(&row) {
                    message if is_terminal && message == NORMAL => String::new(),
                    message => message,
                },
            ]
        }),
    )
}

/// All that is known of one service in one cluster.
pub(super) fn page(service: &ServiceDocument, look: Look) -> String {
    let mut out = Page::new(look.width);
    out.line(&format!("Service {} in {}", service.name, service.cluster));
    let replicas = counted(service.replicas as usize, "replica");
    let restarts = match service.restarts {
        0 => String::new(),
        restarts => format!(", {}", counted(restarts as usize, "container restart")),
    };
    out.line(&format!(
        "  {}, {replicas} in Git{restarts}",
        service.workload
    ));
    let message = service.message.lines().next().unwrap_or_default();
    let message = if message == NORMAL { "" } else { message };
    out.line(&format!("  {}{}", state(service), after_colon(message)));
    if let Some(at) = service.at {
        out.line(&format!("  measured {} ago", age(at, look.now)));
    }
    for signal in &service.signals {
        let since = age(signal.since, look.now);
        out.line(&format!(
            "! {} for {since}: {}",
            signal.class, signal.evidence
        ));
    }
    let mut has_chart = false;
    for metric in &service.metrics {
        let value = if metric.name == Metric::Errors && error_rate(service).is_some() {
            error_cell(service)
        } else {
            cell(metric)
        };
        out.heading(&format!("{}  {value}", metric.name));
        let lines = chart(metric, look.width);
        has_chart |= lines.len() > 1;
        for line in lines {
            out.whole(&line);
        }
    }
    if has_chart {
        out.heading(&legend());
    }
    for own in &service.own {
        let value = with_usual(own.value, own.usual, rounded);
        out.heading(&format!("{}  {value}", own.name));
    }
    out.into_text()
}

/// Whether it is as usual, and who says so where that is not the cluster itself.
fn state(row: &ServiceDocument) -> String {
    match row.experience {
        Experience::Own => row.state.to_string(),
        Experience::Peers => format!("{} (by peers)", row.state),
    }
}

fn cell(metric: &MetricDocument) -> String {
    with_usual(metric.value, metric.usual, |value| {
        with_unit(metric.name, value)
    })
}

/// A value and its usual range: `240/s (usually 57/s to 63/s)`.
fn with_usual(value: f64, usual: Option<(f64, f64)>, format: impl Fn(f64) -> String) -> String {
    let value = format(value);
    match usual.map(|(low, high)| range(&format(low), &format(high))) {
        Some(usual) if usual != value => format!("{value} (usually {usual})"),
        _ => value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::{Object, Timestamp};
    use serde_json::json;

    fn service(name: &str, state: ServiceState, message: &str) -> ServiceDocument {
        let workload = Object(json!({"kind": "Deployment", "metadata": {"name": name}})).key();
        serde_json::from_value(json!({
            "name": name, "cluster": "eu", "workload": workload, "replicas": 1,
            "state": state, "message": message, "signals": [],
            "metrics": [
                {"name": Metric::Requests, "value": 80.0, "usual": [70.0, 90.0]},
                {"name": Metric::Errors, "value": 4.0, "usual": [0.0, 0.8]},
            ],
        }))
        .unwrap()
    }

    #[test]
    fn errors_are_in_percent_and_agree_with_the_message() {
        let errors = |message: &str| error_cell(&service("web", ServiceState::Unusual, message));
        assert_eq!(errors(NORMAL), "5% (usually 0% to 1%)");
        assert_eq!(
            errors("HighErrorRate: 35% of requests fail, usually 0%"),
            "35%"
        );
    }

    #[test]
    fn failing_services_come_first_and_a_terminal_gets_a_shared_message_once() {
        let shown = |width: Width| {
            let rows = vec![
                service("blog", ServiceState::Learning, "too few samples"),
                service("cart", ServiceState::Learning, "too few samples"),
                service("orders", ServiceState::Unusual, "35% of requests fail"),
            ];
            table(
                rows,
                Look {
                    width,
                    now: Timestamp(0),
                },
            )
        };
        let text = shown(Width::Columns(120));
        assert!(text.lines().nth(1).unwrap().starts_with("orders"), "{text}");
        assert_eq!(text.matches("too few samples").count(), 1, "{text}");
        assert!(
            text.contains("blog in eu: too few samples (also for cart in eu)"),
            "{text}"
        );
        assert_eq!(shown(Width::Endless).matches("too few samples").count(), 2);
    }

    #[test]
    fn a_value_and_its_usual_range_read_as_they_do_everywhere() {
        for (name, value, usual, expected) in [
            (Metric::Requests, 0.0, Some((0.0, 0.0)), "0/s"),
            (
                Metric::Errors,
                1.3,
                Some((0.0, 1e-4)),
                "1.3/s (usually 0/s)",
            ),
            (
                Metric::Cpu,
                0.25,
                Some((-0.1, 0.5)),
                "250m (usually 0m to 500m)",
            ),
            (Metric::Memory, 52_428_800.0, None, "50Mi"),
            (Metric::Throttling, 0.3505, None, "35%"),
            (Metric::Throttling, 0.004, None, "0.4%"),
        ] {
            let metric = MetricDocument {
                samples: vec![],
                name,
                value,
                usual,
                course: vec![],
            };
            assert_eq!(cell(&metric), expected);
        }
    }
}
