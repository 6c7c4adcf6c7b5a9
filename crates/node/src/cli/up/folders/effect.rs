//! What an Application would do to a cluster, from the server's dry runs.

use regraft_cluster::Preview;
use regraft_model::Object;
use regraft_model::apply::{NAMESPACE_MISSING, NO_SUCH_KIND};
use regraft_model::deployer::Tool;
use regraft_model::object::ObjectKey;
use regraft_model::text::{counted, one_line};
use serde_json::Value;
use std::collections::BTreeSet;

/// Most objects that one line names.
const MAX_NAMED: usize = 6;
/// Argo CD marks its objects with this annotation.
const ARGO_CD_ANNOTATION: &str = "argocd.argoproj.io/tracking-id";

#[derive(Default)]
pub(in crate::cli::up) struct Effect {
    created: Vec<String>,
    /// Each with its changed fields.
    changed: Vec<String>,
    unchanged: usize,
    missing_kinds: BTreeSet<String>,
    missing_namespaces: BTreeSet<String>,
    /// The objects that the server refuses for another reason, each with that reason.
    refused: Vec<(String, String)>,
    /// Whether an object is refused because another client has set a field to another value.
    has_conflicts: bool,
    /// The tool that already applies these objects.
    pub(in crate::cli::up) deployer: Option<Tool>,
}

impl Effect {
    pub(in crate::cli::up) fn new(previews: &[Preview]) -> Self {
        let mut effect = Self::default();
        for preview in previews {
            let key = &preview.key;
            let owner = preview.live.as_ref().and_then(deployer_of);
            effect.deployer = effect.deployer.or(owner);
            match (&preview.failure, &preview.live, &preview.would_be) {
                (Some(failure), ..) => match failure.reason.as_str() {
                    NO_SUCH_KIND => {
                        effect.missing_kinds.insert(
                            format!("{}.{}", key.kind, key.group)
                                .trim_end_matches('.')
                                .to_owned(),
                        );
                    }
                    NAMESPACE_MISSING => {
                        effect.missing_namespaces.insert(key.namespace.clone());
                    }
                    reason => {
                        effect.has_conflicts |= reason == "Conflict";
                        effect
                            .refused
                            .push((named(key), one_line(&failure.message)));
                    }
                },
                (None, Some(live), Some(applied)) if content(live) == content(applied) => {
                    effect.unchanged += 1;
                }
                (None, Some(live), Some(applied)) => effect.changed.push(changes(live, applied)),
                (None, Some(_), None) => effect.changed.push(named(key)),
                (None, None, _) => effect.created.push(named(key)),
            }
        }
        effect
    }

    /// Notes that regraft will create the Application's namespace.
    pub(in crate::cli::up) fn add_namespace(&mut self, name: &str) {
        self.created.insert(0, format!("Namespace {name}"));
    }

    /// The kinds and namespaces that the cluster lacks.
    fn missing(&self) -> Option<String> {
        let groups = [
            ("kind", &self.missing_kinds),
            ("namespace", &self.missing_namespaces),
        ];
        let phrases = groups.iter().filter_map(|(noun, names)| match names.len() {
            0 => None,
            1 => Some(format!("the {noun} {}", listed(*names))),
            _ => Some(format!("the {noun}s {}", listed(*names))),
        });
        Some(Vec::from_iter(phrases).join(", and ")).filter(|text| !text.is_empty())
    }

    /// For a list of folders.
    pub(in crate::cli::up) fn in_short(&self) -> String {
        if let Some(tool) = self.deployer {
            return format!("{tool} already applies it");
        }
        let counts = [
            ("creates", self.created.len()),
            ("changes", self.changed.len()),
            ("the cluster refuses", self.refused.len()),
        ];
        let counts = counts.iter().filter(|(_, count)| *count > 0);
        let mut parts = Vec::from_iter(
            counts.map(|(verb, count)| format!("{verb} {}", counted(*count, "object"))),
        );
        if let Some(missing) = self.missing() {
            parts.push(format!("the cluster lacks {missing}"));
        }
        if parts.is_empty() {
            return "changes nothing: the cluster already matches".to_owned();
        }
        parts.join("; ")
    }

    /// For the confirmation, a line each.
    pub(in crate::cli::up) fn in_full(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.created.is_empty() {
            lines.push(format!("creates {}", listed(&self.created)));
        }
        let changed = self.changed.iter().take(MAX_NAMED);
        lines.extend(changed.map(|object| format!("changes {object}")));
        if let Some(more @ 1..) = self.changed.len().checked_sub(MAX_NAMED) {
            lines.push(format!("changes {}", counted(more, "more object")));
        }
        if self.unchanged > 0 {
            lines.push(format!(
                "adopts {} without a change",
                counted(self.unchanged, "existing object")
            ));
        }
        if let Some(missing) = self.missing() {
            lines.push(format!(
                "cannot finish its sync until the cluster has {missing}"
            ));
        }
        if let Some((first, reason)) = self.refused.first() {
            let objects = listed(self.refused.iter().map(|(object, _)| object));
            lines.push(format!(
                "cannot finish its sync: the cluster refuses {objects}"
            ));
            lines.push(format!("  {first}: {reason}"));
        }
        if self.has_conflicts {
            lines.push(
                "  To let Git overwrite the values that others have set, add --force-conflicts."
                    .to_owned(),
            );
        }
        lines
    }
}

fn deployer_of(live: &Object) -> Option<Tool> {
    if regraft_alongside::labelled_owner(live).is_some() {
        return Some(Tool::Flux);
    }
    live.annotation(ARGO_CD_ANNOTATION).map(|_| Tool::ArgoCd)
}

/// An object without the fields that every apply changes.
fn content(object: &Object) -> Value {
    let mut content = object.0.clone();
    if let Some(metadata) = content["metadata"].as_object_mut() {
        metadata.retain(|field, _| {
            !["managedFields", "resourceVersion", "generation"].contains(&field.as_str())
        });
    }
    content
}

/// `Deployment web (replicas 1 → 2, image web:1 → web:2)`.
fn changes(live: &Object, applied: &Object) -> String {
    let name = named(&live.key());
    match regraft_api::changed_fields(&Object(content(live)), &Object(content(applied))) {
        Some(fields) => format!("{name} ({fields})"),
        None => name,
    }
}

fn named(key: &ObjectKey) -> String {
    format!("{} {}", key.kind, key.name)
}

/// `a, b and c`, or `a, b and 5 more`.
fn listed<'a>(items: impl IntoIterator<Item = &'a String>) -> String {
    let items = Vec::from_iter(items.into_iter().map(String::as_str));
    match items.split_last() {
        None => String::new(),
        Some((only, [])) => (*only).to_owned(),
        Some((last, others)) if others.len() < MAX_NAMED => {
            format!("{} and {last}", others.join(", "))
        }
        Some(_) => {
            let first = &items[..MAX_NAMED - 1];
            format!(
                "{} and {} more",
                first.join(", "),
                items.len() - first.len()
            )
        }
    }
}
