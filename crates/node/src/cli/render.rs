//! `regraft render`: what an application would apply, from the files on this machine.

use super::access::source_access;
use super::{Exit, Failure, complain, print};
use clap::{Args, ValueEnum};
use regraft_manifests::{Sources, alone, errors};
use regraft_model::config::Application;
use regraft_render::Rendered;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::path::Path;

const NAMESPACE_DEFAULT: &str = "default";

#[derive(Args)]
pub(crate) struct RenderArgs {
    /// A working copy, a folder of manifests, or the name of an application in the current working
    /// copy
    #[arg(value_name = "DIR|APPLICATION", default_value = ".")]
    what: String,
    /// The application to render, if the folder has several
    #[arg(long, value_name = "NAME", value_parser = super::names::parse::application)]
    application: Option<String>,
    /// The default namespace, for a folder that no Application refers to
    #[arg(long, default_value = NAMESPACE_DEFAULT)]
    namespace: String,
    /// The Helm release name, for a chart that no Application refers to
    #[arg(long, value_name = "NAME")]
    release: Option<String>,
    /// The output format; `json` prints one List
    #[arg(short, long, value_enum, default_value_t)]
    output: Shape,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Shape {
    #[default]
    Yaml,
    Json,
}

pub(super) fn run(args: &RenderArgs, config: Option<&Path>) -> Result<(), Failure> {
    let folder = Path::new(&args.what);
    let (sources, application) = match folder.is_dir() {
        true => {
            let sources = Sources::read(folder)?;
            let application = chosen(&sources, folder, args)?;
            (sources, application)
        }
        false => {
            let sources = Sources::read(Path::new("."))?;
            let application = named(&sources, &args.what)?;
            (sources, application)
        }
    };
    let sources = sources.with_access(source_access(config));
    let rendered = sources.render(&application, args.release.as_deref())?;
    print(&match args.output {
        Shape::Yaml => yaml(&rendered)?,
        Shape::Json => regraft_process::output::plain_json(&list(&rendered))?,
    })?;
    let assumed = sources.assumed(&application, args.release.as_deref())?;
    if !assumed.is_empty() {
        complain(&format!(
            "note: without a cluster, regraft assumed {assumed}; in a cluster, the chart gets the real values\n"
        ));
    }
    for problem in &rendered.problems {
        complain(&format!("{problem}\n"));
    }
    match errors(&rendered.problems).next() {
        // Problems are reported; objects without problems are printed.
        Some(_) => Err(Failure::quiet(Exit::Usage)),
        None => Ok(()),
    }
}

/// What is no folder is the name of an application.
fn named(sources: &Sources, name: &str) -> Result<Application, Failure> {
    if sources.is_bare() || name.contains('/') {
        return Err(Failure::new(
            Exit::NotFound,
            "NotFound",
            format!("there is no folder `{name}`"),
            "pass a folder, or the name of an application in a working copy that has `.regraft`",
        ));
    }
    sources.application(name).cloned()
}

/// The application that a folder stands for.
fn chosen(sources: &Sources, folder: &Path, args: &RenderArgs) -> Result<Application, Failure> {
    if let Some(name) = &args.application {
        return sources.application(name).cloned();
    }
    let path = sources.path_of(folder);
    let is_meant = |it: &&Application| path.is_empty() || it.path == path;
    let of_folder: Vec<&Application> = sources
        .fleet
        .applications
        .values()
        .filter(is_meant)
        .collect();
    match of_folder.as_slice() {
        [one] => Ok((*one).clone()),
        [] if path.is_empty() && !sources.is_bare() => {
            let problems: Vec<_> = errors(&sources.problems).cloned().collect();
            Err(match problems.is_empty() {
                true => none_configured(),
                false => Failure::problems(&problems),
            })
        }
        [] => alone(path, &args.namespace),
        [first, ..] => Err(Failure::new(
            Exit::Usage,
            "SeveralApplications",
            format!("there are several applications: {}", sources.names()),
            format!(
                "choose one of them, for example with --application {}",
                first.name
            ),
        )),
    }
}

fn none_configured() -> Failure {
    Failure::new(
        Exit::NotFound,
        "NotFound",
        "`.regraft` has no Application",
        "pass a folder of manifests, or write an Application with `regraft init`",
    )
}

/// One document for each object, with where it is written.
fn yaml(rendered: &Rendered) -> Result<String, Failure> {
    let mut text = String::new();
    for object in rendered.objects.iter().chain(&rendered.namesakes) {
        let document = regraft_process::output::plain_yaml(&object.object.0)?;
        // Writing to a String cannot fail.
        let _ = write!(text, "---\n# {}\n{document}", object.location);
    }
    Ok(text)
}

fn list(rendered: &Rendered) -> Value {
    let objects = rendered.objects.iter().chain(&rendered.namesakes);
    let items: Vec<&Value> = objects.map(|it| &it.object.0).collect();
    json!({"apiVersion": "v1", "kind": "List", "items": items})
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::{FLEET, folder_of};

    /// Words that YAML takes for something else unless they are quoted.
    const TRICKY: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: tricky, namespace: shop}
data:
  a: 'yes'
  b: 'on'
  c: '0644'
  d: '1_000'
  e: '~'
  f: '1e3'
  g: '12:30'
  h: 'n'
  i: \"two\\nlines\\n\"
  j: '0o17'
  k: ''
  l: '=x'
";

    #[test]
    fn what_is_printed_is_read_again_as_the_same_objects() {
        let first = folder_of(&[("a.yaml", TRICKY)]);
        let rendered = |folder: &Path| {
            let sources = Sources::read(folder).unwrap();
            let application = alone(String::new(), NAMESPACE_DEFAULT).unwrap();
            sources.render(&application, None).unwrap()
        };
        let objects = rendered(first.path());
        let text = yaml(&objects).unwrap();
        assert!(text.starts_with("---\n# a.yaml:1:1\n"), "{text}");
        let second = folder_of(&[("a.yaml", text.as_str())]);
        let again = rendered(second.path());
        let bare = |it: &Rendered| {
            it.objects
                .iter()
                .map(|it| it.object.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(bare(&again), bare(&objects), "{text}");
    }

    #[test]
    fn folders_of_kustomize_and_helm_are_built_under_the_name_of_their_application() {
        let folder = folder_of(&[
            (".regraft/fleet.yaml", FLEET),
            (
                "apps/shop/kustomization.yaml",
                "resources: [../../base/a.yaml]\nnameSuffix: -eu\n",
            ),
            (
                "base/a.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n",
            ),
            (
                "apps/cart/Chart.yaml",
                "{apiVersion: v2, name: chart, version: 1.0.0}\n",
            ),
            (
                "apps/cart/templates/_a.tpl",
                "{{ define \"name\" }}{{ .Release.Name }}{{ end }}\n",
            ),
            (
                "apps/cart/templates/a.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: {{ include \"name\" . }}}\n",
            ),
        ]);
        let sources = Sources::read(folder.path()).unwrap();
        let of = |name: &str| {
            let application = sources.application(name).unwrap();
            yaml(&sources.render(application, None).unwrap()).unwrap()
        };
        insta::assert_snapshot!(of("shop") + &of("cart"), @r"
        ---
        # base/a.yaml:1:1
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: a-eu
          namespace: default
        ---
        # apps/cart/templates/a.yaml:1:1
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: cart
          namespace: default
        ");
    }

    #[test]
    fn render_says_what_it_assumed_only_if_the_chart_reads_it() {
        let assumed = |name: &str| {
            let map = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: '{name}'}}\n");
            let folder = folder_of(&[
                ("Chart.yaml", "{apiVersion: v2, name: a, version: 1.0.0}\n"),
                ("templates/a.yaml", map.as_str()),
            ]);
            let application = alone(String::new(), NAMESPACE_DEFAULT).unwrap();
            let sources = Sources::read(folder.path()).unwrap();
            sources.assumed(&application, None).unwrap()
        };
        assert_eq!(assumed("{{ .Release.Name }}"), "");
        assert!(assumed("a-{{ .Release.Revision }}").starts_with("a first install"));
    }

    #[test]
    fn a_folder_stands_for_its_application() {
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        let folder = folder_of(&[
            (".regraft/fleet.yaml", FLEET),
            ("apps/shop/a.yaml", map),
            ("apps/cart/a.yaml", map),
            ("other/a.yaml", map),
        ]);
        let sources = Sources::read(folder.path()).unwrap();
        let args = |application: Option<&str>| RenderArgs {
            what: String::new(),
            application: application.map(str::to_owned),
            namespace: "extra".to_owned(),
            release: None,
            output: Shape::Yaml,
        };
        let of = |path: &str, named: Option<&str>| {
            let found = chosen(&sources, &folder.path().join(path), &args(named));
            match found {
                Ok(found) => format!("{} {} {}", found.name, found.path, found.namespace),
                Err(failure) => failure.to_string(),
            }
        };
        assert_eq!(of("apps/shop", None), "shop apps/shop default");
        assert_eq!(of("", Some("cart")), "cart apps/cart default");
        assert_eq!(of("other", None), "here other extra");
        insta::assert_snapshot!(of("", None), @"
        error: SeveralApplications: there are several applications: cart, shop
          next: choose one of them, for example with --application cart
        ");
        insta::assert_snapshot!(of("", Some("chop")), @r"
        error: NotFound: there is no application `chop`; did you mean `shop`?
          next: `.regraft` has cart, shop
        ");
    }
}
