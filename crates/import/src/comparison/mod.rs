//! Compares the builds of imported Applications with the objects that run. It names fields, and never their values.

mod object;

use crate::Tool;
use crate::checkout::Found;
use crate::fields::listed;
use crate::live::{ApiServer, LiveObjects, inventory};
use crate::names::{Named, label};
use regraft_diff::waves::is_hook;
use regraft_diff::{object_to_apply, scale_targets};
use regraft_manifests::{Sources, errors, of_spec};
use regraft_model::config::Application;
use regraft_model::text::{counted, one_line};
use regraft_model::{Object, ObjectKey};
use regraft_process::failure::Failure;
use std::collections::{BTreeMap, BTreeSet};

/// Differing objects that are named for one Application.
const MAX_SHOWN: usize = 10;

/// The Applications of an import.
#[derive(Default)]
pub struct Imported(pub(crate) Vec<Named>);

/// The result of a comparison.
pub struct Comparison {
    /// A verdict for each replaced object, and a sum.
    pub report: String,
    /// Whether every build was compared, and gives the objects that run.
    pub is_same: bool,
}

/// The result for one Kustomization, HelmRelease or Application.
#[derive(Default)]
struct Findings {
    differences: Vec<String>,
    /// The objects of its builds, under the keys that the cluster gives them.
    built: BTreeSet<ObjectKey>,
    compared: usize,
    /// Secrets, and objects with encrypted values.
    secret: usize,
}

impl Imported {
    /// Their names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|named| named.name.as_str())
    }

    /// Builds each Application as `.regraft/` has it, or else as it was imported. `servers` has the clusters by name, the
    /// tool's own first.
    #[must_use]
    pub fn compare(
        &self,
        sources: &Sources,
        live: &LiveObjects,
        servers: &[(&str, &dyn ApiServer)],
    ) -> Comparison {
        let (mut lines, mut same, mut differing, mut unknown) = (Vec::new(), 0, 0, 0);
        for unit in live.units() {
            let parts = self.replacing(unit, live.tool);
            if parts.is_empty() {
                continue;
            }
            let name = listed(parts.iter().map(|part| part.name.clone()));
            match findings(sources, unit, &parts, servers) {
                Ok(Findings {
                    differences,
                    compared,
                    secret,
                    ..
                }) if differences.is_empty() => {
                    same += 1;
                    let rest = (secret > 0).then(|| {
                        format!(
                            "; the secret values of {} are not compared",
                            counted(secret, "object")
                        )
                    });
                    lines.push(format!(
                        "{name}: same as the cluster ({}{})",
                        counted(compared, "object"),
                        rest.unwrap_or_default()
                    ));
                }
                Ok(Findings { differences, .. }) => {
                    differing += 1;
                    lines.push(format!(
                        "{name}: differs from the cluster in {}",
                        counted(differences.len(), "object")
                    ));
                    lines.extend(
                        differences
                            .iter()
                            .take(MAX_SHOWN)
                            .map(|line| format!("  {}", one_line(line))),
                    );
                }
                Err(why) => {
                    unknown += 1;
                    lines.push(format!("{name}: not compared: {}", one_line(&why)));
                }
            }
        }
        let is_same = differing + unknown == 0;
        let next = if is_same {
            ""
        } else {
            "; next: remove the causes, and run this command again"
        };
        lines.push(format!(
            "same as the cluster: {same}; different: {differing}; not compared: {unknown}{next}\n"
        ));
        Comparison {
            report: lines.join("\n"),
            is_same,
        }
    }

    /// An Application of Argo CD gives one for each source. Its id lacks the namespace, which its file has.
    fn replacing(&self, unit: &Found, tool: Tool) -> Vec<&Named> {
        let id = unit.id();
        let replaces = |named: &&Named| {
            named
                .origins
                .iter()
                .any(|origin| origin.split(" (").next() == Some(&id))
                && (tool == Tool::Flux || named.files.contains(&unit.file))
        };
        self.0.iter().filter(replaces).collect()
    }
}

fn findings(
    sources: &Sources,
    unit: &Found,
    parts: &[&Named],
    servers: &[(&str, &dyn ApiServer)],
) -> Result<Findings, String> {
    let mut findings = Findings::default();
    let is_local = unit.spec()["destination"]["server"] == crate::argocd::OWN_SERVER;
    for part in parts {
        let written = sources.application(&part.name).cloned();
        let application = written
            .or_else(|_| of_spec(&part.spec))
            .map_err(|problem| problem.message)?;
        for cluster in &part.clusters {
            let named = servers.iter().find(|(name, _)| label(name) == *cluster);
            let (_, server) = named
                .or(servers.first().filter(|_| is_local))
                .ok_or_else(|| {
                    format!("it runs in another cluster; pass --destination {cluster}=CONTEXT")
                })?;
            findings.add(sources, &application, *server)?;
        }
    }
    // The import replaces Flux's own objects.
    let rest = inventory(unit)
        .into_iter()
        .filter(|key| !key.group.ends_with(Tool::Flux.group()) && !findings.built.contains(key));
    findings
        .differences
        .extend(rest.map(|key| format!("{key}: only in the cluster")));
    Ok(findings)
}

impl Findings {
    fn add(
        &mut self,
        sources: &Sources,
        application: &Application,
        server: &dyn ApiServer,
    ) -> Result<(), String> {
        let rendered = sources
            .render(application, None)
            .map_err(|failure| message(&failure))?;
        if let Some(problem) = errors(&rendered.problems).next() {
            return Err(match problem.reason.as_str() {
                "NotLocked" => {
                    "its source is not pinned yet; after the import, run `regraft lock` (with --config if the source needs credentials)".to_owned()
                }
                _ => problem.to_string(),
            });
        }
        let has_placeholders = rendered
            .problems
            .iter()
            .any(|problem| problem.reason == "NotDecrypted");
        let objects: Vec<Object> = rendered
            .objects
            .into_iter()
            .map(|built| built.object)
            .collect();
        let scaled = scale_targets(&objects);
        self.built.extend(objects.iter().map(Object::key));
        for built in objects.iter().filter(|built| !is_hook(built)) {
            if (built.group(), built.kind()) == ("", "Secret") {
                self.secret += 1;
                continue;
            }
            self.compared += 1;
            let Some(live) = server.get(built).map_err(|failure| message(&failure))? else {
                self.differences
                    .push(format!("{}: only in the build", built.key()));
                continue;
            };
            self.built.insert(live.key());
            let (wanted, _) =
                object_to_apply(application, built, Some(&live), &scaled, &BTreeMap::new());
            let placeholders = if has_placeholders {
                object::placeholders(built)
            } else {
                Vec::new()
            };
            self.secret += usize::from(!placeholders.is_empty());
            let mut fields = object::changed(&wanted, &live, server);
            fields.retain(|field| !placeholders.contains(field));
            fields.extend(
                object::dropped(built, &live)
                    .iter()
                    .map(|field| format!("{field} (only in the cluster)")),
            );
            if !fields.is_empty() {
                self.differences
                    .push(format!("{}: {}", live.key(), listed(fields.into_iter())));
            }
        }
        Ok(())
    }
}

fn message(failure: &Failure) -> String {
    failure.first().unwrap_or_default().0.to_owned()
}
