//! The charts and Git repositories that an Application, a chart or a kustomization names.

use crate::fields::{Fields, Reader, excerpt};
use crate::spec;
use crate::yaml::{Content, Node, Position, YamlBudget, documents};
use regraft_model::Location;
use regraft_model::config::Application;
use regraft_model::sources::{
    GitRef, MAIN, Source, Sources, has_secret, is_commit_id, is_plain_name, mount_point,
};

/// Most extra sources of one application: each is a download.
const MAX_EXTRA_SOURCES: usize = 16;

/// A dependency of a chart, or a chart in a kustomization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency {
    /// The chart.
    pub name: String,
    /// A version or a range; may be empty.
    pub version: String,
    /// A URL; may be empty.
    pub repository: String,
    /// Where the file names it.
    pub location: Location,
}

/// The entries of a kustomization that may lead to other repositories.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kustomization {
    /// The paths and addresses in `resources`, `bases` and `components`.
    pub bases: Vec<(String, Location)>,
    /// The paths and texts in `generators`, `transformers` and `validators`.
    pub plugins: Vec<String>,
    /// The entries of `helmCharts`.
    pub charts: Vec<Dependency>,
    /// The folder of committed charts, from that of the kustomization.
    pub chart_home: String,
}

/// The dependencies in a `Chart.yaml` or `Chart.lock`. A broken file has none: the build reports it.
#[must_use]
pub fn dependencies(file: &str, bytes: &[u8]) -> Vec<Dependency> {
    let nodes = parsed(file, bytes);
    let listed = items(&nodes, "dependencies");
    charts(file, listed, ["name", "version", "repository"])
}

/// Reads a kustomization. A broken file names nothing: the build reports it.
#[must_use]
pub fn kustomization(file: &str, bytes: &[u8]) -> Kustomization {
    let nodes = parsed(file, bytes);
    let texts = |fields: [&str; 3]| -> Vec<(String, Location)> {
        let listed = fields.into_iter().flat_map(|field| items(&nodes, field));
        listed
            .filter_map(|item| Some((item.text()?.to_owned(), item.at.of(file))))
            .collect()
    };
    let plugins = texts(["generators", "transformers", "validators"]);
    let current = charts(
        file,
        items(&nodes, "helmCharts"),
        ["name", "version", "repo"],
    );
    let deprecated = charts(
        file,
        items(&nodes, "helmChartInflationGenerator"),
        ["chartName", "chartVersion", "chartRepoUrl"],
    );
    let home = nodes
        .iter()
        .find_map(|node| field_of(field_of(node, "helmGlobals")?, "chartHome")?.text());
    Kustomization {
        bases: texts(["resources", "bases", "components"]),
        plugins: plugins.into_iter().map(|(text, _)| text).collect(),
        charts: [current, deprecated].concat(),
        chart_home: home.unwrap_or("charts").to_owned(),
    }
}

/// The value of a field. kustomize and Helm take its name in any case.
fn field_of<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
    let Content::Map(entries) = &node.content else {
        return None;
    };
    let mut named = entries
        .iter()
        .filter(|(key, _)| key.text.eq_ignore_ascii_case(name));
    named.next_back().map(|(_, value)| value)
}

/// The list in a field of a file.
fn items<'a>(nodes: &'a [Node], field: &str) -> &'a [Node] {
    let listed = nodes.iter().find_map(|node| field_of(node, field));
    match listed.map(|node| &node.content) {
        Some(Content::List(items)) => items.as_slice(),
        _ => &[],
    }
}

/// Reads a list of charts, given the names of its fields.
fn charts(file: &str, items: &[Node], [name, version, repository]: [&str; 3]) -> Vec<Dependency> {
    let text = |item: &Node, field: &str| match field_of(item, field).map(|node| &node.content) {
        Some(Content::Text(text)) => text.clone(),
        Some(Content::Number(number)) => number.to_string(),
        _ => String::new(),
    };
    let dependency = |item: &Node| Dependency {
        name: text(item, name),
        version: text(item, version),
        repository: text(item, repository),
        location: item.at.of(file),
    };
    items.iter().map(dependency).collect()
}

/// Where an Application names a source. `bytes` are those of the Application's file.
#[must_use]
pub fn source_location(application: &Application, name: &str, bytes: &[u8]) -> Location {
    let file = &application.location.file;
    let nodes = parsed(file, bytes);
    let own = nodes
        .iter()
        .find(|node| node.at.of(file) == application.location);
    let source = own.and_then(|node| match name {
        MAIN => node.get("spec")?.get("source"),
        name => node.get("spec")?.get("extraSources")?.get(name),
    });
    source.map_or_else(|| application.location.clone(), |node| node.at.of(file))
}

fn parsed(file: &str, bytes: &[u8]) -> Vec<Node> {
    documents(file, bytes, &mut YamlBudget::default()).0
}

/// Reads `source`, `extraSources` and `submodules`.
pub(crate) fn sources(reader: &mut Reader<'_>, fields: Fields<'_>) -> Sources {
    let mut sources = Sources {
        submodules: reader.flag(fields, "submodules").unwrap_or_default(),
        ..Sources::default()
    };
    let is_set = |node: &&Node| node.content != Content::Map(Vec::new());
    if let Some(node) = fields.get("source").filter(is_set) {
        let main = source(reader, node, "spec.source");
        sources
            .named
            .extend(main.map(|source| (MAIN.to_owned(), source)));
    }
    let Some(extra) = fields.get("extraSources") else {
        return sources;
    };
    let Content::Map(entries) = &extra.content else {
        reader.wrong_type(extra, "spec.extraSources", "a map");
        return sources;
    };
    if entries.len() > MAX_EXTRA_SOURCES {
        let message = format!("`spec.extraSources` has more than {MAX_EXTRA_SOURCES} entries");
        reader.fail(extra.at, "OutOfRange", message, "split the application");
    }
    for (key, node) in entries {
        if key.text == MAIN || !is_plain_name(&key.text) {
            let message = format!(
                "`{}` is not a valid name for an extra source",
                excerpt(&key.text)
            );
            let action = "use letters, digits and `-`, such as `values`";
            reader.fail(key.at, "InvalidName", message, action);
        }
        let extra = source(reader, node, &format!("spec.extraSources.{}", key.text));
        sources
            .named
            .extend(extra.map(|source| (key.text.clone(), source)));
    }
    sources
}

/// The folder of an application in its main source, as a build sees it.
pub(crate) fn path_in(reader: &mut Reader<'_>, fields: Fields<'_>, main: &Source) -> String {
    let root = mount_point(MAIN);
    match (main, reader.text(fields, "path")) {
        (Source::Chart { name, .. }, None) => format!("{root}/{name}"),
        (Source::Git { .. }, None) => root,
        (Source::Chart { .. }, Some((_, at))) => {
            let message = "`spec.path` cannot be used with a chart from a repository";
            let action = "remove it, and list your values files in `helm.valuesFiles`";
            reader.fail(at, "Ambiguous", message, action);
            root
        }
        (Source::Git { .. }, Some((path, at))) => {
            let parts = path.split('/').filter(|part| !matches!(*part, "" | "."));
            let parts: Vec<&str> = [root.as_str()].into_iter().chain(parts).collect();
            if parts.contains(&"..") || path.contains(['\\', '\0', '\n']) {
                let message = format!(
                    "`spec.path` `{}` is not a path inside the source",
                    excerpt(path)
                );
                reader.fail(at, "UnsafePath", message, "use a folder such as `deploy`");
            }
            parts.join("/")
        }
    }
}

fn source(reader: &mut Reader<'_>, node: &Node, place: &str) -> Option<Source> {
    let url = node.get("url").and_then(Node::text).unwrap_or_default();
    let is_chart = node.get("chart").or(node.get("version")).is_some() || url.starts_with("oci://");
    let (known, schemes): (&[&str], &[&str]) = if is_chart {
        (spec::Chart::NAMES, &["oci://", "https://", "http://"])
    } else {
        (
            spec::Git::NAMES,
            &["https://", "http://", "ssh://", "file://"],
        )
    };
    let fields = reader.fields(node, place, known)?;
    if let Some((url, at)) = reader.required(fields, "url") {
        check_url(reader, url, at, schemes);
    }
    let url = url.trim_end_matches('/').to_owned();
    if !is_chart {
        let at = git_ref(reader, fields);
        return Some(Source::Git { url, at });
    }
    let name = reader.required(fields, "chart");
    if let Some((name, at)) = name.filter(|(name, _)| !is_plain_name(name)) {
        let message = format!("`{place}.chart` is `{}`", excerpt(name));
        let action = "write only the chart's name; the rest belongs in `url`";
        reader.fail(at, "InvalidName", message, action);
    }
    let version = reader.text(fields, "version");
    Some(Source::Chart {
        url,
        name: name.map_or("", |(name, _)| name).to_owned(),
        version: version.map_or("*", |(version, _)| version).to_owned(),
    })
}

fn check_url(reader: &mut Reader<'_>, url: &str, at: Position, schemes: &[&str]) {
    let is_scp = schemes.contains(&"ssh://") && !url.contains("://") && url.contains('@');
    if has_secret(url) || url.contains(['?', '#']) {
        let message = "the URL contains a user name, a password or a query";
        let action = "remove it; credentials belong under `sources` in regraft.yaml";
        reader.fail(at, "BadUrl", message, action);
    } else if !is_scp && !schemes.iter().any(|scheme| url.starts_with(scheme)) {
        let message = format!("`{}` is not the URL of a repository", excerpt(url));
        let action = format!("begin it with one of {}", schemes.join(", "));
        reader.fail(at, "BadUrl", message, action);
    }
}

fn git_ref(reader: &mut Reader<'_>, fields: Fields<'_>) -> GitRef {
    let mut found = GitRef::Head;
    for field in &spec::Git::NAMES[1..] {
        let Some((text, at)) = reader.text(fields, field) else {
            continue;
        };
        if found != GitRef::Head {
            let message = format!("the source has both `{field}` and {found}");
            reader.fail(at, "Ambiguous", message, "keep one of them");
        }
        if *field == "commit" && !is_commit_id(text) {
            let message = format!("`{}` is not a full commit id", excerpt(text));
            reader.fail(at, "InvalidName", message, "write all 40 characters");
        }
        found = match *field {
            "branch" => GitRef::Branch(text.to_owned()),
            "tag" => GitRef::Tag(text.to_owned()),
            "ref" => GitRef::Name(text.to_owned()),
            "semver" => GitRef::Semver(text.to_owned()),
            _ => GitRef::Commit(text.to_ascii_lowercase()),
        };
    }
    found
}
