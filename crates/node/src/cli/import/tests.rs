use super::*;
use crate::cli::tests::folder_of;

/// Imports the files of a text in which `=== PATH` begins each. The result has to be a valid configuration.
fn imported(from: Tool, repository: &str) -> String {
    imported_on(None, from, repository)
}

fn imported_on(branch: Option<&str>, from: Tool, repository: &str) -> String {
    let files = repository
        .split("=== ")
        .filter_map(|it| it.split_once('\n'));
    let folder = folder_of(&files.collect::<Vec<_>>());
    if let Some(branch) = branch {
        let commit = "-c user.name=a -c user.email=a@example.com commit -qm a --no-gpg-sign";
        for line in [&format!("init -qb {branch}"), "add .", commit] {
            let mut git = std::process::Command::new("git");
            assert!(
                git.current_dir(folder.path())
                    .args(line.split(' '))
                    .status()
                    .unwrap()
                    .success()
            );
        }
    }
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

#[track_caller]
fn says(found: &str, expected: &str) {
    assert!(found.contains(expected), "`{expected}` is not in\n{found}");
}

/// An Application of Argo CD and its folder, both named after the branch that it follows.
fn following(branch: &str) -> String {
    format!(
        "=== {branch}/a.yaml
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {branch}}}}}
=== argo/{branch}.yaml
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: {branch}}}
spec:
  destination: {{name: east}}
  source: {{repoURL: 'https://git.example/team/fleet', path: {branch}, targetRevision: {branch}}}
  syncPolicy: {{automated: {{prune: true}}, syncOptions: []}}
"
    )
}

#[test]
fn one_branch_is_tracked_and_the_others_become_sources() {
    let both = following("main") + &following("staging");
    for (current, tracked, other) in [
        ("staging", "staging", "main"),
        ("main", "main", "staging"),
        ("migration", "main", "staging"),
    ] {
        let found = imported_on(Some(current), Tool::Argocd, &both);
        assert_eq!(found.matches("  source:").count(), 1, "{found}");
        says(&found, &format!(r#""ref":"{other}""#));
        says(&found, &format!("track `{tracked}`"));
    }
}

#[test]
fn an_application_with_an_override_file_stays_with_argo_cd() {
    for (suffix, stays) in [
        ("", true),
        ("-main", true),
        ("-team_main", true),
        ("-other", false),
    ] {
        let file = format!("=== main/.argocd-source{suffix}.yaml\nkustomize: {{}}\n");
        let found = imported(
            Tool::Argocd,
            &(following("main") + &file + &following("staging")),
        );
        assert_eq!(found.contains("Application main stays"), stays, "{found}");
    }
}

#[test]
fn pruning_that_needs_a_confirmation_is_switched_off() {
    let found = imported(
        Tool::Argocd,
        &following("main").replace("[]", "[Prune=confirm]"),
    );
    says(&found, "`prune` is off");
    assert!(!found.contains("prune: true"), "{found}");
}

#[test]
fn the_import_names_signature_checks_and_merged_objects() {
    let all = include_str!("repositories/flux.txt")
        .replace(
            "{name: a}",
            "{name: a, annotations: {kustomize.toolkit.fluxcd.io/ssa: merge}}",
        )
        .replace("ref: {tag: v3}", "ref: {tag: v3}\n  verify: {mode: Tag}")
        + "=== clusters/east/flux-system/git.yaml
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
spec: {url: 'https://git.example/team/fleet', ref: {branch: main}, verify: {mode: HEAD}}
";
    let found = imported(Tool::Flux, &all);
    says(&found, "set `verify` for this repository");
    says(&found, "set `verify` under `sources`");
    says(&found, "ssa: Merge` in more/east/a.yaml");
    let elsewhere = imported(Tool::Flux, &all.replace("branch: main", "branch: east"));
    says(&elsewhere, "flux-system stays: it applies Flux itself");
}

#[test]
fn a_release_never_gets_an_encrypted_secret_without_its_patches() {
    let value = "'ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]'";
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: login, namespace: shop}}\nstringData: {{values.yaml: {value}}}\nsops: {{mac: {value}}}\n"
    );
    let all = include_str!("repositories/flux.txt")
        .replace("made-by-hand", "login")
        .replace("[web.yaml]", "[web.yaml, login.yaml]")
        + &format!("=== apps/base/login.yaml\n{secret}");
    let overlay = all.replace("{path: web.yaml}", "{path: web.yaml}, {path: login.yaml}")
        + &format!("=== apps/east/login.yaml\n{secret}");
    let found = imported(Tool::Flux, &overlay);
    says(&found, r#""name":"login","path":"apps/east"}"#);
    says(&found, "no `postBuild` variables into Secret `login`");
    let component = all.replace("  prune: true\n", "  components: [../live]\n")
        + &format!("=== apps/live/login.yaml\n{secret}")
        + "=== apps/live/kustomization.yaml\nkind: Component\npatches: [{path: login.yaml}]\n";
    says(
        &imported(Tool::Flux, &component),
        "mail stays: a Kustomization may change its Secret",
    );
}
