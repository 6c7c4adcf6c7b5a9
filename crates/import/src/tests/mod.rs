mod argocd;
mod flux;

use super::*;
use regraft_model::Problem;

/// A working copy from a text in which `=== PATH` begins each file.
struct Repository {
    folder: tempfile::TempDir,
    tool: Tool,
}

impl Repository {
    fn new(tool: Tool, text: &str) -> Self {
        let files = text.split("=== ").filter_map(|it| it.split_once('\n'));
        let folder = folder_of(&files.collect::<Vec<_>>());
        Self { folder, tool }
    }

    fn args(&self) -> Options<'static> {
        Options {
            from: self.tool,
            folder: self.folder.path().to_owned(),
            cluster: DEFAULT_CLUSTER.to_owned(),
            dry_run: false,
            live: None,
        }
    }

    fn import(&self) -> Output {
        import(&self.args()).unwrap()
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(file)).unwrap_or_default()
    }

    /// An empty `old` adds text at the start, also to a new file.
    fn edit(&self, file: &str, old: &str, new: &str) {
        let (text, path) = (self.read(file), self.folder.path().join(file));
        assert!(text.contains(old), "`{old}` is not in\n{text}");
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text.replacen(old, new, 1)).unwrap();
    }

    /// What `validate` says about the import.
    fn warnings(&self) -> String {
        let sources = Sources::read(self.folder.path()).unwrap();
        let lines: Vec<String> = warnings(&sources).iter().map(Problem::to_string).collect();
        lines.join("\n")
    }

    /// Imports, and gives the Applications and the report. The result has to be a valid configuration.
    fn imported(&self) -> String {
        let Output { stdout, stderr, .. } = self.import();
        assert_eq!(Sources::read(self.folder.path()).unwrap().problems, []);
        // The file says what the import meant, also for texts such as `on`.
        assert_eq!(self.warnings(), "");
        let text = self.read(&format!(".regraft/{}.yaml", self.tool.word()));
        let (objects, _) = regraft_render::values_of("new.yaml", text.as_bytes());
        let mut lines = String::new();
        for object in objects.iter().filter(|it| it["kind"] == "Application") {
            let (name, spec) = (fields::text(&object["metadata"]["name"]), &object["spec"]);
            let clusters: Vec<&str> = fields::list(&spec["clusters"])
                .iter()
                .map(fields::text)
                .collect();
            lines += &format!("{name} in {}\n", clusters.join(", "));
            let others = fields::entries(spec).filter(|(field, _)| *field != "clusters");
            lines.extend(others.map(|(field, value)| format!("  {field}: {value}\n")));
        }
        format!("{lines}\n{stdout}{stderr}")
    }
}

/// A folder with these files.
fn folder_of(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let file = folder.path().join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }
    folder
}

fn imported(from: Tool, repository: &str) -> String {
    Repository::new(from, repository).imported()
}

fn imported_on(branch: &str, from: Tool, repository: &str) -> String {
    let repository = Repository::new(from, repository);
    let commit = "-c user.name=a -c user.email=a@example.com commit -qm a --no-gpg-sign";
    for line in [&format!("init -qb {branch}"), "add .", commit] {
        let mut git = std::process::Command::new("git");
        git.current_dir(repository.folder.path())
            .args(line.split(' '));
        assert!(git.status().unwrap().success());
    }
    repository.imported()
}

/// The Applications of an import, each with its clusters.
fn names(imported: &str) -> Vec<&str> {
    let lines = imported.lines().take_while(|line| !line.is_empty());
    lines.filter(|line| !line.starts_with(' ')).collect()
}

fn config_map(name: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: shop}}}}\n")
}

#[test]
fn kustomizations_and_releases_of_flux_become_applications() {
    insta::assert_snapshot!(imported(
        Tool::Flux,
        include_str!("../repositories/flux.txt")
    ));
}

#[test]
fn applications_and_sets_of_argo_cd_become_ours() {
    insta::assert_snapshot!(imported(
        Tool::Argocd,
        include_str!("../repositories/argocd.txt")
    ));
}

#[test]
fn a_child_of_argo_cd_never_loses_its_patches() {
    let all = include_str!("../repositories/argocd.txt");
    let by_hand = imported(Tool::Argocd, &all.replace("path: children", "path: chart"));
    assert!(by_hand.contains(r#""version":"1.1.0""#), "{by_hand}");
    let broken = imported(Tool::Argocd, &all.replace("op: replace", "op: wrong"));
    assert!(
        broken.contains("Application cache was not imported"),
        "{broken}"
    );
}

#[test]
fn clusters_may_share_the_kustomizations_of_a_base() {
    let shared = include_str!("../repositories/flux.txt")
        .replace("path: ./clusters/east", "path: ./more")
        .replace("=== clusters/west/", "=== clusters/base/")
        + "=== clusters/north/kustomization.yaml\nresources: [../base/all.yaml]\n";
    let found = imported(Tool::Flux, &shared);
    assert!(found.contains("mesh in east, north\n"), "{found}");
}

#[test]
fn files_saved_on_windows_give_the_same_applications() {
    let plain = include_str!("../repositories/flux.txt");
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
    let written = write(folder.path(), Tool::Flux, "new").unwrap();
    assert_eq!(written, ".regraft/flux-2.yaml");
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
        let found = imported_on(current, Tool::Argocd, &both);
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
        assert_eq!(
            found.contains("Application main was not imported"),
            stays,
            "{found}"
        );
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
    let all = include_str!("../repositories/flux.txt")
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
    says(
        &elsewhere,
        "flux-system needs no regraft Application: it applies Flux itself",
    );
}

#[test]
fn a_release_never_gets_an_encrypted_secret_without_its_patches() {
    let value = "'ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]'";
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: login, namespace: shop}}\nstringData: {{values.yaml: {value}}}\nsops: {{mac: {value}}}\n"
    );
    let all = include_str!("../repositories/flux.txt")
        .replace("made-by-hand", "login")
        .replace("[web.yaml]", "[web.yaml, login.yaml]")
        + &format!("=== apps/base/login.yaml\n{secret}");
    let overlay = all.replace("{path: web.yaml}", "{path: web.yaml}, {path: login.yaml}")
        + &format!("=== apps/east/login.yaml\n{secret}");
    let found = imported(Tool::Flux, &overlay);
    says(&found, r#""name":"login","path":"apps/east"}"#);
    says(
        &found,
        "not substitute `postBuild` variables in Secret `login`",
    );
    let component = all.replace("  prune: true\n", "  components: [../live]\n")
        + &format!("=== apps/live/login.yaml\n{secret}")
        + "=== apps/live/kustomization.yaml\nkind: Component\npatches: [{path: login.yaml}]\n";
    says(
        &imported(Tool::Flux, &component),
        "mail was not imported: it reads the Secret `login`, which a Kustomization may change",
    );
}
