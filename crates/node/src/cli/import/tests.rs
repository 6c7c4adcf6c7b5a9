use super::*;
use crate::cli::tests::folder_of;

/// Imports the files of a text in which `=== PATH` begins each. The result has to be a valid configuration.
fn imported(from: Tool, repository: &str) -> String {
    let files = repository
        .split("=== ")
        .filter_map(|it| it.split_once('\n'));
    let folder = folder_of(&files.collect::<Vec<_>>());
    let args = ImportArgs {
        from,
        folder: folder.path().to_owned(),
        cluster: "default".to_owned(),
        dry_run: false,
    };
    let sources = Sources::read(folder.path()).unwrap();
    let (applications, told) = import(&args, &sources).unwrap();
    let text = written(&applications, &sources).unwrap();
    write(&folder.path().join(".regraft/new.yaml"), &text).unwrap();
    let after = Sources::read(folder.path()).unwrap();
    assert_eq!(after.problems, []);
    let mut lines = String::new();
    for Named {
        name,
        clusters,
        spec,
        ..
    } in applications
    {
        // The file says what the import meant, also for texts such as `on`.
        let meant = json!({"path": "a", "helm": spec["helm"]});
        let meant = crate::cli::sources::of_spec(&meant).unwrap();
        assert_eq!(
            after.application(&name).unwrap().build.helm,
            meant.build.helm
        );
        lines += &format!("{name} in {}\n", clusters.join(", "));
        lines.extend(fields::entries(&spec).map(|(field, value)| format!("  {field}: {value}\n")));
    }
    lines + "\n" + &told
}

#[test]
fn kustomizations_and_releases_of_flux_become_applications() {
    insta::assert_snapshot!(imported(Tool::Flux, include_str!("repositories/flux.txt")));
}

#[test]
fn applications_and_sets_of_argo_cd_become_ours() {
    insta::assert_snapshot!(imported(
        Tool::Argocd,
        include_str!("repositories/argocd.txt")
    ));
}

#[test]
fn a_child_of_argo_cd_never_loses_its_patches() {
    let all = include_str!("repositories/argocd.txt");
    let by_hand = imported(Tool::Argocd, &all.replace("path: children", "path: chart"));
    assert!(by_hand.contains(r#""version":"1.1.0""#), "{by_hand}");
    let broken = imported(Tool::Argocd, &all.replace("op: replace", "op: wrong"));
    assert!(broken.contains("Application cache stays"), "{broken}");
}

#[test]
fn clusters_may_share_the_kustomizations_of_a_base() {
    let shared = include_str!("repositories/flux.txt")
        .replace("path: ./clusters/east", "path: ./more")
        .replace("=== clusters/west/", "=== clusters/base/")
        + "=== clusters/north/kustomization.yaml\nresources: [../base/all.yaml]\n";
    let found = imported(Tool::Flux, &shared);
    assert!(found.contains("mesh in east, north\n"), "{found}");
}

#[test]
fn files_saved_on_windows_give_the_same_applications() {
    let plain = include_str!("repositories/flux.txt");
    let files = plain.split("=== ").filter_map(|it| it.split_once('\n'));
    let saved = files.map(|(path, text)| match path.ends_with("values.yaml") {
        true => format!("=== {path}\n{text}"),
        false => format!(
            "=== {path}\n\u{feff}{}",
            text.trim_end().replace('\n', "\r\n")
        ),
    });
    assert_eq!(
        imported(Tool::Flux, &saved.collect::<String>()),
        imported(Tool::Flux, plain)
    );
}

#[test]
fn no_file_that_is_there_is_written_over() {
    let folder = folder_of(&[(".regraft/flux.yaml", "mine")]);
    let file = folder.path().join(".regraft/flux.yaml");
    let error = write(&file, "new").unwrap_err();
    assert!(error.to_string().contains("exists"), "{error}");
    assert_eq!(std::fs::read_to_string(file).unwrap(), "mine");
}
