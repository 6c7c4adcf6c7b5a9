//! The dashboard and the rules of `deploy/monitoring`.

use super::stage::BOUND;
use regraft_model::finding::SyncState;
use regraft_model::health::Health;
use regraft_model::incident::Phase;
use regraft_testbed::{Binary, Fleet, Program, Prometheus, unix_time_s, wait};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const JOB: &str = "regraft";

#[test]
fn promtool_accepts_the_rules_and_their_tests() {
    for line in [
        ["check", "rules", "rules.yaml"],
        ["test", "rules", "rules.test.yaml"],
    ] {
        let promtool = Program::new(Binary::Promtool.path().unwrap());
        promtool.current_dir(file("")).args(line).run().unwrap();
    }
}

#[test]
fn every_rule_has_a_test_and_leads_to_a_section_of_the_docs() {
    let read = |name: &str| std::fs::read_to_string(file(name)).unwrap();
    let (tests, operations) = (
        read("rules.test.yaml"),
        read("../../docs/run/troubleshooting.md"),
    );
    for rule in rules() {
        let Some(name) = rule["alert"].as_str() else {
            continue;
        };
        assert!(tests.contains(name) && operations.contains(name), "{name}");
        let words = &rule["annotations"];
        assert!(
            words["summary"].is_string() && words["description"].is_string(),
            "{name}"
        );
        let (_, place) = words["runbook"]
            .as_str()
            .unwrap()
            .split_once("See ")
            .unwrap();
        let (page, section) = place.trim_end_matches('.').split_once('#').unwrap();
        let page = read(&format!("../../{page}")).to_lowercase();
        let mut headings = page.lines().filter_map(|it| it.split_once("# "));
        let is_it = |heading: &str| heading.replace(',', "").replace(' ', "-") == section;
        assert!(
            headings.any(|(_, heading)| is_it(heading)),
            "{name}: {place}"
        );
    }
}

/// Grafana gives missing data the color of the lowest threshold, so "No leader" would be green.
#[test]
fn a_panel_with_thresholds_has_a_color_for_missing_data() {
    let text = std::fs::read_to_string(file("dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let defaults = panels.map(|it| &it["fieldConfig"]["defaults"]);
    for defaults in defaults.filter(|it| it["thresholds"].is_object()) {
        let missing = &defaults["mappings"][0]["options"];
        assert_eq!(missing["match"], "null", "{defaults}");
        assert!(missing["result"]["color"].is_string(), "{defaults}");
    }
}

/// One that scrapes the members each second, and evaluates the rules.
pub(crate) fn prometheus(fleet: &Fleet) -> Prometheus {
    let installation = fleet.installation();
    let members = installation.ids().into_iter();
    let urls = members.map(|id| installation.http(id).unwrap());
    let targets: Vec<String> = urls.map(|url| url.replace("http://", "")).collect();
    let configuration = json!({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [file("rules.yaml")],
        "scrape_configs": [{"job_name": JOB, "static_configs": [{"targets": targets}]}],
    });
    let dir = fleet.dir().join("prometheus");
    Prometheus::start_configured(&dir, &configuration.to_string()).unwrap()
}

/// Asks the API until its result is not empty.
pub(crate) fn wait_for(prometheus: &Prometheus, call: &str, query: &[(&str, &str)]) -> Vec<Value> {
    let look = || {
        let result = ask(prometheus, call, query)?;
        let found = result["result"].as_array().filter(|it| !it.is_empty());
        found.cloned().ok_or_else(|| "no data".to_owned())
    };
    wait::until(query[0].1, BOUND, look).unwrap()
}

/// Three members report the escalation.
pub(crate) fn the_escalation_rule_fires_once(prometheus: &Prometheus) {
    let all = "count(regraft_application_escalated) == 3";
    let firing = r#"ALERTS{alertname="RegraftApplicationEscalated", alertstate="firing"}"#;
    let query = format!("{firing} and on () {all}");
    let firing = wait_for(prometheus, "query", &[("query", &query)]);
    let applications: Vec<_> = firing
        .iter()
        .map(|it| &it["metric"]["application"])
        .collect();
    assert_eq!(applications, [&json!("cart")]);
}

/// One application has escalated, and the other one waits; both are Degraded.
pub(crate) fn every_panel_has_data(prometheus: &Prometheus, since_s: i64) {
    for (title, expected) in [
        ("Escalated", 1),
        ("Failing", 2),
        ("Not seen", 0),
        ("Proposals", 0),
        ("Lost clusters", 0),
        ("Members in trouble", 0),
    ] {
        let (_, query, _) = panels().into_iter().find(|it| it.0 == title).unwrap();
        wait_for(
            prometheus,
            "query",
            &[("query", &format!("({query}) == {expected}"))],
        );
    }
    let (start, end) = (since_s.to_string(), (unix_time_s() + 1).to_string());
    for (title, query, legend) in panels() {
        let range = [
            ("query", &*query),
            ("start", &start),
            ("end", &end),
            ("step", "1"),
        ];
        let result = ask(prometheus, "query_range", &range).unwrap();
        let labels = &result["result"][0]["metric"];
        assert!(labels.is_object(), "{title}: {query}");
        for label in between(&legend, "{{", "}}") {
            assert!(labels[label].is_string(), "{title}: {label} in {labels}");
        }
    }
}

/// Prometheus takes a wrong name for missing data, and a rule with one never fires.
pub(crate) fn every_metric_and_label_exists(prometheus: &Prometheus) {
    let of_rules = rules()
        .into_iter()
        .map(|it| it["expr"].as_str().unwrap().to_owned());
    for query in of_rules.chain(panels().into_iter().map(|it| it.1)) {
        let words = query.split(|it: char| !it.is_ascii_alphanumeric() && !"_:".contains(it));
        let is_metric = |it: &&str| it.starts_with("regraft_") || it.starts_with("regraft:");
        let metrics = words.filter(|it| is_metric(it) || it.starts_with("process_") || *it == "up");
        let mut known = BTreeSet::new();
        for metric in metrics {
            let labels = ask(prometheus, "labels", &[("match[]", metric)]).unwrap();
            let labels: Vec<String> = serde_json::from_value(labels).unwrap();
            assert!(!labels.is_empty(), "{metric} in {query}");
            let selectors = between(&query, &format!("{metric}{{"), "}");
            for matcher in selectors.into_iter().flat_map(|it| it.split(", ")) {
                let label = matcher.split(['=', '!']).next().unwrap();
                assert!(labels.iter().any(|it| it == label), "{label} in {query}");
                check_values(label, matcher.split('"').nth(1).unwrap());
            }
            known.extend(labels);
        }
        let groups = [" by (", " on ("].map(|start| between(&query, start, ")"));
        for label in groups.concat().into_iter().flat_map(|it| it.split(", ")) {
            assert!(known.contains(label), "{label} in {query}");
        }
    }
}

/// The scenario does not reach every state, so the model gives their names.
fn check_values(label: &str, values: &str) {
    let healths = Health::ALL.iter().map(|it| it.as_str());
    let words: Vec<&str> = match label {
        "status" => healths
            .chain(SyncState::ALL.iter().map(|it| it.as_str()))
            .collect(),
        "phase" => Phase::ALL.iter().map(|it| it.as_str()).collect(),
        _ => return,
    };
    assert!(values.split('|').all(|it| words.contains(&it)), "{values}");
}

fn ask(prometheus: &Prometheus, call: &str, query: &[(&str, &str)]) -> Result<Value, String> {
    let answer = prometheus.get(&format!("/api/v1/{call}"), query);
    let answer = answer.map_err(|error| format!("{query:?}: {error:?}"))?;
    Ok(serde_json::from_str::<Value>(&answer).unwrap()["data"].take())
}

/// The title, query and legend of each target, with Grafana's variables filled in.
fn panels() -> Vec<(String, String, String)> {
    let text = std::fs::read_to_string(file("dashboard.json")).unwrap();
    let text = text.replace("$job", JOB).replace("$__rate_interval", "10s");
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut found = Vec::new();
    for panel in dashboard["panels"].as_array().unwrap() {
        for target in panel["targets"].as_array().into_iter().flatten() {
            assert_eq!(panel["datasource"]["uid"], "${datasource}");
            found.push((
                text(&panel["title"]),
                text(&target["expr"]),
                text(&target["legendFormat"]),
            ));
        }
    }
    found
}

fn rules() -> Vec<Value> {
    let text = std::fs::read_to_string(file("rules.yaml")).unwrap();
    let file: Value = serde_saphyr::from_str(&text).unwrap();
    file["groups"][0]["rules"].as_array().unwrap().clone()
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Vec<&'a str> {
    let rests = text.split(start).skip(1);
    rests.map(|it| it.split_once(end).unwrap().0).collect()
}

fn file(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/monitoring");
    folder.join(name)
}
