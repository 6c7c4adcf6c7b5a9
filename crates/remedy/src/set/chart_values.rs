//! New entries among the values of a chart: each likely key, in each place that the chart takes values from.

use super::built::Guess;
use super::mentions::{is_hinted, short_name};
use super::overrides::Document;
use regraft_model::deployer::Tool;
use regraft_model::field::Step;
use regraft_model::plan::Adjustment;
use regraft_model::source::is_manifest_name;
use regraft_model::source::links::{is_within, resolved};
use regraft_model::{Application, FieldPath, SourceTree};
use regraft_render::{KUSTOMIZATIONS, values};
use serde_json::Value;
use std::cmp::Reverse;

/// Most places of another tool's application. Each key costs a trial for each of them.
const MAX_PLACES: usize = 3;

/// A document, and the path of the values in it.
type Holder<'a> = (Document<'a>, Vec<Step>);

/// The entries to try, the likeliest first.
pub(super) fn among_values<'a>(
    application: &Application,
    tip: &'a SourceTree,
    change: &Adjustment,
) -> Vec<Guess<'a>> {
    let names = application
        .build
        .helm
        .values_files
        .iter()
        .rev()
        .map(String::as_str)
        .chain(["values.yaml"]);
    let files = Vec::from_iter(
        names.filter_map(|name| Document::first(tip, &resolved(&application.path, name))),
    );
    let subcharts = subchart_values(application, tip);
    let known = tip
        .chart_values
        .iter()
        .map(|chart| &chart.merged)
        .chain(files.iter().map(|file| &file.value));
    let known = known.map(|values| (Vec::new(), values)).chain(
        subcharts
            .iter()
            .map(|(names, file)| (names.clone(), &file.value)),
    );
    let keys = likely_keys(change, known.collect());
    let holders = if application.deployer.is_some() {
        holders_of_deployer(application, tip)
    } else {
        let inline = tip
            .definition
            .as_ref()
            .and_then(|definition| Document::at(tip, &definition.location));
        let last = files.into_iter().take(1).map(|file| (file, Vec::new()));
        last.chain(inline.map(|document| (document, fields(&["spec", "helm", "values"]))))
            .collect()
    };
    let mut guesses = Vec::new();
    for key in keys {
        for (document, above) in &holders {
            let guess = document.set(&[&above[..], &key].concat(), &change.to);
            guesses.extend(guess.filter(|guess| !guesses.contains(guess)));
        }
    }
    guesses
}

/// Whether another file overrides the values of this one. Clusters that regraft does not watch may share it.
pub(super) fn is_base(application: &Application, tip: &SourceTree, path: &str) -> bool {
    let is_flux = application
        .deployer
        .as_ref()
        .is_some_and(|deployer| deployer.tool == Tool::Flux);
    let parent = application
        .recipe()
        .map_or(&[][..], |recipe| &recipe.parent.paths);
    tip.chart_values.iter().any(|chart| {
        match chart
            .files
            .iter()
            .rfind(|file| tip.files.contains_key(*file))
        {
            Some(last) => {
                last != path
                    && (path.ends_with("/values.yaml")
                        || chart.files.iter().any(|file| file == path))
            }
            None => is_flux && !parent.is_empty() && !parent.iter().any(|own| is_within(path, own)),
        }
    })
}

/// `known` has values, each with the key above them.
fn likely_keys(change: &Adjustment, known: Vec<(Vec<&str>, &Value)>) -> Vec<Vec<Step>> {
    let field = change
        .field
        .steps()
        .last()
        .and_then(Step::field)
        .unwrap_or_default();
    let mut keys = Vec::new();
    for (mut key, values) in known {
        // The library chart of bjw-s lists no defaults for its workloads.
        for (name, _) in values["controllers"].as_object().into_iter().flatten() {
            let below: &[&str] = match &*field {
                "replicas" => &[],
                _ if change.from.is_null() => &["pod", "annotations"],
                _ => continue,
            };
            keys.push([&key[..], &["controllers", name], below, &[&field]].concat());
        }
        collect(values, &mut key, (change, &field), &mut keys);
    }
    let (component, name) = (short_name(change), change.object.name.replace('-', ""));
    keys.sort_by_cached_key(|key| {
        let (last, above) = key.split_last().unwrap_or((&"", &[]));
        let is_named = |part: &&&str| name.contains(&part.to_lowercase().replace('-', ""));
        let is_field = last
            .to_lowercase()
            .starts_with(field.to_lowercase().trim_end_matches('s'));
        (
            !is_field,
            !above.contains(&component),
            Reverse(above.iter().filter(is_named).count()),
            key.len(),
        )
    });
    // A chart need not list a value. These are the keys of `helm create`.
    let steps: Vec<_> = change
        .field
        .steps()
        .iter()
        .filter_map(Step::field)
        .collect();
    let from = |name: &str| {
        steps
            .iter()
            .map(|step| &**step)
            .skip_while(|step| *step != name)
            .collect::<Vec<_>>()
    };
    let usual = match &*field {
        "replicas" => vec![vec!["replicaCount"], vec!["replicas"]],
        "memory" | "cpu" if change.object.workload_kind().is_long_running() => {
            vec![from("resources")]
        }
        "storage" => vec![vec!["persistence", "size"]],
        "stabilizationWindowSeconds" => vec![[vec!["autoscaling"], from("behavior")].concat()],
        bound if change.to.is_number() => vec![vec!["autoscaling", bound]],
        annotation => vec![vec!["podAnnotations", annotation]],
    };
    keys.extend(usual.iter().cloned());
    keys.extend(
        usual
            .iter()
            .map(|key| [&[component], key.as_slice()].concat()),
    );
    keys.iter().map(|key| fields(key)).collect()
}

/// The last values file, then the files that Flux or Argo CD takes values from, then the chart's defaults.
fn holders_of_deployer<'a>(application: &Application, tip: &'a SourceTree) -> Vec<Holder<'a>> {
    let (Some(deployer), Some(recipe)) = (&application.deployer, application.recipe()) else {
        return Vec::new();
    };
    let last_files = Vec::from_iter(tip.chart_values.iter().filter_map(|chart| {
        chart
            .files
            .iter()
            .rfind(|file| tip.files.contains_key(*file))
    }));
    let mut ranked = Vec::new();
    for (path, file) in tip
        .files
        .iter()
        .filter(|(path, _)| is_manifest_name(path) && !path.contains("/templates/"))
    {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let is_default =
            name == "values.yaml" && tip.files.contains_key(&resolved(folder, "Chart.yaml"));
        // Clusters that regraft does not watch may share a base.
        let is_in_base = !recipe.parent.paths.iter().any(|own| is_within(path, own));
        for found in values(path, &file.bytes)
            .into_iter()
            .filter(|_| !KUSTOMIZATIONS.contains(&name) && name != "Chart.yaml")
        {
            for steps in values_paths(&found.1, &deployer.object.name) {
                let held = FieldPath::new(steps.clone()).value_in(&found.1);
                let document = Document::of(path, &file.bytes, found.clone());
                let holder = match held {
                    Some(Value::String(_)) => {
                        document.and_then(|outer| Some((outer.embedded(&steps)?, Vec::new())))
                    }
                    _ => document.map(|document| (document, steps)),
                };
                ranked.extend(holder.map(|holder| {
                    (
                        (
                            !last_files.contains(&path),
                            is_default,
                            is_in_base,
                            held.is_none(),
                        ),
                        holder,
                    )
                }));
            }
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked
        .into_iter()
        .take(MAX_PLACES)
        .map(|(_, holder)| holder)
        .collect()
}

/// Where a document may hold the values of the unit with this name.
fn values_paths(document: &Value, unit: &str) -> Vec<Vec<Step>> {
    let name = document["metadata"]["name"].as_str().unwrap_or_default();
    let below = |above: Vec<Step>, paths: Vec<Vec<Step>>| {
        paths
            .into_iter()
            .map(move |path| [above.clone(), path].concat())
    };
    match document["kind"]
        .as_str()
        .filter(|_| document["apiVersion"].is_string())
    {
        None => vec![Vec::new()],
        // kustomize may add to a name, and a template may fill it in.
        Some("HelmRelease" | "Application")
            if !unit.contains(name) && !name.contains(['{', '<']) =>
        {
            Vec::new()
        }
        Some("HelmRelease") => vec![fields(&["spec", "values"])],
        Some("Application") => in_sources(&document["spec"]),
        Some("ApplicationSet") => below(
            fields(&["spec", "template"]),
            in_sources(&document["spec"]["template"]["spec"]),
        )
        .collect(),
        Some("ResourceSet") => elements(&document["spec"], "resources")
            .flat_map(|(above, resource)| below(above, values_paths(resource, unit)))
            .collect(),
        Some("ConfigMap") if document["data"]["values.yaml"].is_string() => {
            vec![fields(&["data", "values.yaml"])]
        }
        Some(_) => Vec::new(),
    }
}

/// `valuesObject` would replace the text in `values`.
fn in_sources(spec: &Value) -> Vec<Vec<Step>> {
    let sources = elements(spec, "sources").chain(
        spec.get("source")
            .map(|source| (fields(&["spec", "source"]), source)),
    );
    let paths = sources
        .filter(|(_, source)| source["ref"].is_null())
        .map(|(above, source)| {
            let has_text =
                source["helm"]["values"].is_string() && source["helm"]["valuesObject"].is_null();
            [
                above,
                fields(&["helm", if has_text { "values" } else { "valuesObject" }]),
            ]
            .concat()
        });
    paths.collect()
}

fn elements<'v>(
    spec: &'v Value,
    list: &'static str,
) -> impl Iterator<Item = (Vec<Step>, &'v Value)> {
    let all = spec[list].as_array().into_iter().flatten().enumerate();
    all.map(move |(index, element)| {
        (
            [fields(&["spec", list]), vec![Step::At(index)]].concat(),
            element,
        )
    })
}

fn fields(names: &[&str]) -> Vec<Step> {
    names
        .iter()
        .map(|name| Step::Field((*name).to_owned()))
        .collect()
}

/// The default values of each unpacked subchart, with the key under which the application's chart overrides them.
fn subchart_values<'a>(
    application: &Application,
    tip: &'a SourceTree,
) -> Vec<(Vec<&'a str>, Document<'a>)> {
    let charts = resolved(&application.path, "charts") + "/";
    let found = tip.files.keys().filter_map(|path| {
        let folder = path
            .strip_prefix(charts.as_str())?
            .strip_suffix("/values.yaml")?;
        let names: Vec<&str> = folder.split("/charts/").collect();
        Some((names, Document::first(tip, path)?))
    });
    found.collect()
}

/// Collects the keys that hold the old value under a likely name, or that may take a new annotation.
fn collect<'v>(
    value: &'v Value,
    key: &mut Vec<&'v str>,
    (change, field): (&Adjustment, &'v str),
    keys: &mut Vec<Vec<&'v str>>,
) {
    for (name, value) in value.as_object().into_iter().flatten() {
        key.push(name);
        if change.from.is_null() {
            if name == "podAnnotations" {
                keys.push([key.as_slice(), &[field]].concat());
            }
        } else if (*value == change.from || value.is_null())
            && key.iter().any(|part| is_hinted(part))
        {
            keys.push(key.clone());
        }
        collect(value, key, (change, field), keys);
        key.pop();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::ObjectKey;
    use serde_json::json;

    #[test]
    fn the_key_of_the_workloads_own_component_comes_first() {
        let component = json!({"replicaCount": 1, "podAnnotations": {}, "resources": {"limits": {"memory": "1Gi"}}});
        let values = json!({"admissionWebhook": component, "autoscaling": {"minReplicas": 1}, "repoServer": component});
        let first = |path: &[&str], from: Value, to: Value| {
            let object = ObjectKey {
                group: "apps".into(),
                kind: "Deployment".into(),
                namespace: "ci".into(),
                name: "ci-repo-server".into(),
            };
            let change = Adjustment {
                object,
                field: FieldPath::new(fields(path)),
                from,
                to,
            };
            FieldPath::new(likely_keys(&change, vec![(Vec::new(), &values)]).remove(0)).to_string()
        };
        assert_eq!(
            first(&["replicas"], json!(1), json!(2)),
            ".repoServer.replicaCount"
        );
        assert_eq!(
            first(
                &["resources", "limits", "memory"],
                json!("1Gi"),
                json!("2Gi")
            ),
            ".repoServer.resources.limits.memory"
        );
        assert_eq!(
            first(&["restartedAt"], Value::Null, json!("now")),
            ".repoServer.podAnnotations.restartedAt"
        );
    }
}
