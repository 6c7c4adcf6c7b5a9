//! `regraft validate`: all that members would find wrong with a working copy, before it is pushed.

use super::access::source_access;
use super::{Exit, Failure, Format, output, print};
use clap::Args;
use regraft_api::ValidationDocument;
use regraft_manifests::{Sources, alone, errors};
use regraft_model::config::Application;
use regraft_model::problem::{Problem, Severity};
use regraft_model::text::counted;
use std::path::{Path, PathBuf};

#[derive(Args)]
pub(crate) struct ValidateArgs {
    /// A working copy, or a plain folder of manifests; neither Git nor a cluster is needed
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// Report objects that were removed since your branch diverged from this revision [default: the upstream branch, `origin/HEAD` or `HEAD`]
    #[arg(long, value_name = "REVISION")]
    base: Option<String>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

pub(super) fn run(args: &ValidateArgs, config: Option<&Path>) -> Result<(), Failure> {
    let sources = Sources::read(&args.folder)?.with_access(source_access(config));
    let sources = sources.compared_with(args.base.as_deref())?;
    let mut document = validation(&sources, &args.folder)?;
    let of_member = config.into_iter().flat_map(regraft_config::empty_lists);
    document.problems.extend(of_member);
    let beside = match sources.is_bare() {
        true => {
            "there is no `.regraft/` here, so regraft checked it as a plain folder of manifests\n"
        }
        false => "",
    };
    print(&match args.output {
        Format::Table => format!("{beside}{}", validation_text(&document)),
        format => output::written(&document, format)?,
    })?;
    match document.valid {
        true => Ok(()),
        false => Err(Failure::quiet(Exit::Usage)),
    }
}

fn validation(sources: &Sources, folder: &Path) -> Result<ValidationDocument, Failure> {
    let lone = match sources.is_bare() {
        true => Some(alone(sources.path_of(folder), "default")?),
        false => None,
    };
    let configured = sources.fleet.applications.values();
    let applications: Vec<&Application> = configured.chain(&lone).collect();
    let (mut problems, objects) = match regraft_state::staging::refusal(&sources.fleet) {
        Some(refusal) => (vec![refusal], 0),
        None => sources.check(&applications)?,
    };
    problems.extend(regraft_import::warnings(sources));
    if lone.is_some() {
        problems.iter_mut().for_each(|it| without_files(it, folder));
    }
    let valid = errors(&problems).next().is_none();
    Ok(ValidationDocument {
        valid,
        applications: applications.len(),
        objects,
        problems,
    })
}

/// A folder that no Application names has no `spec.path` to correct.
fn without_files(problem: &mut Problem, folder: &Path) {
    if problem.reason == "NothingToApply" {
        problem.location.file = folder.display().to_string();
        "has no manifests: no YAML or JSON file with an object".clone_into(&mut problem.message);
        "pass a folder that contains manifests".clone_into(&mut problem.action);
    }
}

/// Every problem as compilers print them, and a line that says what was looked at.
fn validation_text(document: &ValidationDocument) -> String {
    let mut text = String::new();
    for problem in &document.problems {
        let warning = match problem.severity {
            Severity::Warning => "warning: ",
            Severity::Error => "",
        };
        let Problem {
            location,
            reason,
            message,
            action,
            ..
        } = problem;
        text.push_str(&format!("{location}: {warning}{reason}: {message}"));
        text.push_str(&match action.as_str() {
            "" => "\n".to_owned(),
            action => format!("; next: {action}\n"),
        });
    }
    let errors = errors(&document.problems).count();
    let warnings = document.problems.len() - errors;
    let found = match (errors, warnings) {
        (0, 0) => {
            "no problems found (the API server checks more when regraft applies them)".to_owned()
        }
        (0, warnings) => counted(warnings, "warning"),
        (errors, 0) => counted(errors, "error"),
        (errors, warnings) => format!(
            "{}, {}",
            counted(errors, "error"),
            counted(warnings, "warning")
        ),
    };
    let looked_at = format!(
        "{} with {}",
        counted(document.applications, "application"),
        counted(document.objects, "object")
    );
    format!("{text}{looked_at}: {found}\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::shared_by_tests::{FLEET, folder_of};

    fn validated(files: &[(&str, &str)]) -> ValidationDocument {
        let folder = folder_of(files);
        let sources = Sources::read(folder.path()).unwrap();
        validation(&sources, folder.path()).unwrap()
    }

    #[test]
    fn every_problem_of_a_working_copy_is_told_with_its_place() {
        let document = validated(&[
            (".regraft/fleet.yaml", FLEET),
            (
                ".regraft/more.yaml",
                "apiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata: {name: blog}\nspec: {path: apps/blog, clusters: [us], deletion: Delete}\n",
            ),
            (
                "apps/shop/a.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n",
            ),
            (
                "apps/shop/b.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {nam: b}\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n",
            ),
        ]);
        assert!(!document.valid);
        insta::assert_snapshot!(validation_text(&document));
    }

    #[test]
    fn a_boundary_that_nearly_names_a_namespace_gets_a_warning() {
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\n";
        let boundary = "apiVersion: regraft.dev/v1alpha1\nkind: Boundary\nmetadata: {name: b}\n\
                        spec: {namespaces: [shopp, shop, kube-system, sho*], critical: true}\n";
        let document = validated(&[
            (".regraft/fleet.yaml", FLEET),
            (".regraft/boundary.yaml", boundary),
            ("apps/cart/b.yaml", &map.replace("name: a", "name: b")),
            ("apps/shop/a.yaml", map),
        ]);
        assert!(document.valid);
        insta::assert_snapshot!(validation_text(&document), @r"
        .regraft/boundary.yaml:4:21: warning: CoversNothing: Boundary b lists the namespace `shopp`, which no application has; did you mean `shop`?; next: correct the name, or ignore this warning if it exists only outside Git
        2 applications with 2 objects: 1 warning
        ");
    }

    #[test]
    fn what_kustomize_builds_is_checked() {
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        let of = |kustomization: &str, exclude: &str| {
            let fleet = FLEET.replace("path: apps/shop", &format!("path: apps/shop{exclude}"));
            validation_text(&validated(&[
                (".regraft/fleet.yaml", &fleet),
                ("apps/cart/b.yaml", &map.replace("name: a", "name: b")),
                ("apps/shop/a.yaml", map),
                ("apps/shop/patch.json", "[]"),
                ("apps/shop/kustomization.yaml", kustomization),
            ]))
        };
        let validation_text = [
            of("resources: [a.yaml]\n", ""),
            of("resources: [b.yaml]\n", ""),
            of(
                "resources: [a.yaml]\n",
                ", exclude: [kustomization.yaml, patch.json]",
            ),
        ];
        insta::assert_snapshot!(validation_text.concat(), @r"
        2 applications with 2 objects: no problems found (the API server checks more when regraft applies them)
        apps/shop/kustomization.yaml:1:13: MissingFile: `resources` names `b.yaml`, which is not there; next: correct the name, or commit the file
        2 applications with 1 object: 1 error
        2 applications with 2 objects: no problems found (the API server checks more when regraft applies them)
        ");
    }

    fn reasons(document: &ValidationDocument) -> Vec<&str> {
        errors(&document.problems)
            .map(|problem| problem.reason.as_str())
            .collect()
    }

    #[test]
    fn a_configuration_that_members_cannot_record_is_an_error() {
        let with_value = |bytes: usize| {
            let options = format!(
                "path: apps/shop, helm: {{values: {{a: {}}}}}",
                "x".repeat(bytes)
            );
            validated(&[(
                ".regraft/fleet.yaml",
                &FLEET.replace("path: apps/shop", &options),
            )])
        };
        assert!(!reasons(&with_value(1_000_000)).contains(&"ConfigurationTooLarge"));
        assert!(reasons(&with_value(1_050_000)).contains(&"ConfigurationTooLarge"));
    }

    #[test]
    fn a_manifest_that_is_larger_than_the_memory_is_an_error() {
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        let folder = folder_of(&[("a.yaml", map)]);
        // The file is sparse: it takes no room on the disk.
        let huge = std::fs::File::create(folder.path().join("huge.yaml")).unwrap();
        huge.set_len(1 << 40).unwrap();
        let sources = Sources::read(folder.path()).unwrap();
        let document = validation(&sources, folder.path()).unwrap();
        assert_eq!(
            (reasons(&document), document.objects),
            (vec!["FileTooLarge"], 1)
        );
    }

    #[test]
    fn two_applications_that_ask_for_one_object_are_named() {
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        let document = validated(&[
            (".regraft/fleet.yaml", FLEET),
            ("apps/shop/a.yaml", map),
            ("apps/cart/a.yaml", map),
        ]);
        insta::assert_snapshot!(validation_text(&document));
    }

    #[test]
    fn an_object_that_differs_from_its_imported_copy_gets_a_warning() {
        let theirs = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: shop}\n\
                      spec: {path: apps/new, sourceRef: {kind: GitRepository, name: flux-system}}\n";
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        let document = validated(&[
            (".regraft/flux.yaml", FLEET),
            ("flux/shop.yaml", theirs),
            ("apps/cart/b.yaml", &map.replace("name: a", "name: b")),
            ("apps/shop/a.yaml", map),
            ("apps/new/a.yaml", map),
        ]);
        let reasons: Vec<&str> = document
            .problems
            .iter()
            .map(|it| it.reason.as_str())
            .collect();
        assert_eq!((document.valid, reasons), (true, vec!["ImportDiffers"]));
    }

    #[test]
    fn a_folder_of_manifests_alone_is_checked_too() {
        let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        let document = validated(&[("a.yaml", map)]);
        assert!(document.valid);
        assert_eq!(
            validation_text(&document),
            "1 application with 1 object: no problems found (the API server checks more when regraft applies them)\n"
        );
    }

    #[test]
    fn a_configuration_that_applies_nothing_is_told() {
        let cluster = "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {name: eu}\n";
        let shown: Vec<String> = [
            (".regraft/fleet.yaml.txt", FLEET),
            (".regraft/fleet.yaml", "# kind: Application\n"),
            (".regraft/fleet.yaml", cluster),
            ("README.md", ""),
        ]
        .iter()
        .map(|file| {
            let folder = folder_of(&[*file]);
            let sources = Sources::read(folder.path()).unwrap();
            let text = validation_text(&validation(&sources, folder.path()).unwrap());
            text.replace(&folder.path().display().to_string(), "DIR")
        })
        .collect();
        insta::assert_snapshot!(shown.concat(), @r"
        .regraft: NoApplication: has no Application, so regraft applies nothing; next: rename `fleet.yaml.txt`: only names that end with .yaml are read
        0 applications with 0 objects: 1 error
        .regraft: NoApplication: has no Application, so regraft applies nothing; next: add an Application; the README has an example
        0 applications with 0 objects: 1 error
        .regraft: warning: NoApplication: has no Application, so regraft applies nothing; next: add an Application; the README has an example
        0 applications with 0 objects: 1 warning
        DIR: NothingToApply: has no manifests: no YAML or JSON file with an object; next: pass a folder that contains manifests
        1 application with 0 objects: 1 error
        ");
    }

    #[test]
    fn applications_whose_folders_overlap_are_told_once() {
        let map =
            |name: &str| format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n");
        let document = validated(&[
            (".regraft/fleet.yaml", &FLEET.replace("apps/cart", "apps")),
            ("apps/shop/a.yaml", &map("a")),
            ("apps/shop/b.yaml", &map("b")),
        ]);
        insta::assert_snapshot!(validation_text(&document), @r"
        .regraft/fleet.yaml:8:8: OverlappingPaths: the path `apps/shop` is in `apps`, the path of the application `cart`; next: correct `path`, or list the inner folder in `exclude` of the outer application
        2 applications with 4 objects: 1 error
        ");
    }
}
