//! Real folders, built by the real helper.
#![expect(clippy::unwrap_used, reason = "helpers of tests fail with them")]

mod disk;

use disk::Disk;
use regraft_build::{
    Builder, Built, Decryption, Entry, Failure, Files, Found, Helm, Image, Kustomize, Limits,
    Options, Patch, Program, Target, Tool, tool_of,
};
use regraft_testbed::Binary;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

fn builder() -> Builder {
    let program = Program(Binary::Builder.path().unwrap());
    Builder::new(program, Limits::default())
}

/// What a folder gives, for people.
fn told(built: &Built) -> String {
    let objects = built.objects.iter();
    let objects = objects.map(|it| format!("{} {}\n", it.location, it.object.0));
    let problems = built.problems.iter().map(|it| format!("{it}\n"));
    objects.chain(problems).collect()
}

fn build(files: &Disk, folder: &str) -> Arc<Built> {
    let (tool, _) = tool_of(files, folder).unwrap().unwrap();
    let options = Options::default();
    builder().build(files, folder, tool, &options).unwrap()
}

#[test]
fn an_overlay_gives_the_objects_of_its_base_with_their_places() {
    let files = Disk::of(SHOP);
    insta::assert_snapshot!(told(&build(&files, "apps/eu")), @r#"
    apps/eu/kustomization.yaml:4:3 {"apiVersion":"v1","data":{"region":"eu"},"kind":"ConfigMap","metadata":{"name":"eu-settings-7cg68hdddb"}}
    apps/base/web.yaml:6:1 {"apiVersion":"v1","kind":"Service","metadata":{"name":"eu-web"}}
    apps/base/web.yaml:2:1 {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"eu-web"}}
    "#);
}

#[test]
fn a_build_names_all_that_it_read_and_nothing_else() {
    let files = Disk::of(SHOP);
    let built = build(&files, "apps/eu");
    let read: Vec<&str> = built.inputs.0.keys().map(String::as_str).collect();
    insta::assert_snapshot!(read.join("\n"), @r"
    apps/base
    apps/base/Kustomization
    apps/base/kustomization.yaml
    apps/base/kustomization.yml
    apps/base/web.yaml
    apps/eu
    apps/eu/Kustomization
    apps/eu/kustomization.yaml
    apps/eu/kustomization.yml
    ");
}

#[test]
fn the_same_inputs_need_no_second_build() {
    let files = Disk::of(SHOP);
    let builder = builder();
    let build = || {
        let options = Options::default();
        let built = builder.build(&files, "apps/eu", Tool::Kustomize, &options);
        built.unwrap()
    };
    let first = build();
    files.write("apps/eu/notes.txt", b"changed");
    assert_ne!(files.take_reads(), 0);
    assert_eq!(
        (build(), files.take_reads()),
        (first, 0),
        "nobody reads the notes"
    );
    let more = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: more}\n";
    files.write("apps/base/web.yaml", more.as_bytes());
    let second = build();
    assert!(told(&second).contains("eu-more"), "{}", told(&second));
    // A second kustomization in a folder is a mistake, so its absence is an input.
    files.write("apps/base/kustomization.yml", b"resources: []\n");
    assert_eq!(build().objects, []);
    fs::remove_file(files.0.path().join("apps/base/kustomization.yml")).unwrap();
    files.take_reads();
    assert_eq!(
        (build(), files.take_reads()),
        (second, 0),
        "the former result holds again"
    );
}

#[test]
fn a_link_that_leads_elsewhere_is_another_input() {
    let files = Disk::of("");
    for name in ["one", "two"] {
        let map = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n");
        files.write(&format!("{name}/map.yaml"), map.as_bytes());
        let resources = b"resources: [map.yaml]\n";
        files.write(&format!("{name}/kustomization.yaml"), resources);
    }
    files.write("app/kustomization.yaml", b"resources: [../now]\n");
    let (builder, now) = (builder(), files.0.path().join("now"));
    for name in ["one", "two"] {
        let _ = fs::remove_file(&now);
        std::os::unix::fs::symlink(name, &now).unwrap();
        let built = builder.build(&files, "app", Tool::Kustomize, &Options::default());
        let told = told(&built.unwrap());
        assert!(told.contains(&format!("\"name\":\"{name}\"")), "{told}");
    }
}

#[test]
fn a_member_never_gets_placeholders_from_the_cache() {
    let value = "'ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]'";
    let files = Disk::of(&format!(
        "\n-- a.yaml --\nkind: A\nb: {value}\nsops: {{mac: {value}}}"
    ));
    let (builder, options) = (builder(), Options::default());
    let build = |with| {
        builder
            .build_with(&files, "a.yaml", Tool::Sops, &options, &with)
            .unwrap()
    };
    assert_eq!(
        build(Decryption::Placeholders).objects[0].object.text("/b"),
        "encrypted"
    );
    let built = build(Decryption::With { keys: Vec::new() });
    assert_eq!(
        (built.objects.len(), &*built.problems[0].reason),
        (0, "Undecryptable")
    );
}

#[test]
fn options_reach_the_tools() {
    let text = |it: &str| it.to_owned();
    let mut options = Options {
        kustomize: Kustomize {
            target_namespace: text("shop"),
            images: vec![Image {
                name: text("web"),
                new_tag: text("2"),
                ..Image::default()
            }],
            components: vec![text("../component")],
            patches: vec![Patch {
                patch: text(r#"[{"op": "add", "path": "/spec/replicas", "value": 3}]"#),
                target: Some(Target {
                    kind: text("Deployment"),
                    ..Target::default()
                }),
            }],
            build_metadata: vec![text("managedByLabel")],
        },
        helm: Helm {
            release: text("eu"),
            values_files: vec![text("/eu.yaml")],
            kube_version: text("1.30"),
            ..Helm::default()
        },
        ..Options::default()
    };
    options.helm.values.insert(text("size"), 5.into());
    options
        .variables
        .values
        .insert(text("region"), text("north"));
    let build = |files: &Disk, folder, tool, options: &Options| {
        told(&builder().build(files, folder, tool, options).unwrap())
    };
    let files = Disk::of(
        &(SHOP.replace("{name: web}", "{name: web, labels: {region: '${region}'}}")
            + "-- apps/component/kustomization.yaml --
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
commonAnnotations: {component: here}
"),
    );
    let kustomized = build(&files, "apps/eu", Tool::Kustomize, &options);
    options.kustomize = Kustomize::default();
    insta::assert_snapshot!(kustomized, @r#"
    apps/eu/kustomization.yaml:4:3 {"apiVersion":"v1","data":{"region":"eu"},"kind":"ConfigMap","metadata":{"annotations":{"component":"here"},"labels":{"app.kubernetes.io/managed-by":"kustomize-v5.8.2"},"name":"eu-settings-7cg68hdddb","namespace":"shop"}}
    apps/base/web.yaml:6:1 {"apiVersion":"v1","kind":"Service","metadata":{"annotations":{"component":"here"},"labels":{"app.kubernetes.io/managed-by":"kustomize-v5.8.2","region":"north"},"name":"eu-web","namespace":"shop"}}
    apps/base/web.yaml:2:1 {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"annotations":{"component":"here"},"labels":{"app.kubernetes.io/managed-by":"kustomize-v5.8.2","region":"north"},"name":"eu-web","namespace":"shop"},"spec":{"replicas":3,"template":{"metadata":{"annotations":{"component":"here"}}}}}
    "#);
    let values = "{{ .Values | toJson }} ${region} {{ .Capabilities.KubeVersion }}";
    let files = Disk::of(
        &(CHART.replace("BODY", &format!("a: '{values}'")) + "-- eu.yaml --\nname: eu\nsize: 1\n"),
    );
    insta::assert_snapshot!(build(&files, "shop", Tool::Helm, &options), @r#"shop/templates/a.yaml:1:1 {"apiVersion":"v1","data":{"a":"{\"name\":\"eu\",\"size\":5} north v1.30"},"kind":"ConfigMap","metadata":{"name":"a"}}"#);
}

#[test]
fn a_template_without_an_end_is_named_and_costs_one_build() {
    let limits = Limits {
        patience: Duration::from_millis(300),
        ..Limits::default()
    };
    let program = Program(Binary::Builder.path().unwrap());
    let builder = Builder::new(program, limits);
    let loops = "{{ range $i := until 100000 }}{{ range until 100000 }}{{ end }}{{ end }}";
    let files = Disk::of(&CHART.replace("BODY", loops));
    let options = Options::default();
    let built = builder.build(&files, "shop", Tool::Helm, &options).unwrap();
    insta::assert_snapshot!(told(&built), @"shop/templates/a.yaml: TooSlow: takes more than 300 ms of CPU time (look for a loop, or a number that is too large, in it and in the values that it reads)");
    let files = Disk::of(&CHART.replace("BODY", "x: 1"));
    let built = builder.build(&files, "shop", Tool::Helm, &options).unwrap();
    assert_eq!(built.objects.len(), 1, "{}", told(&built));
}

/// Makes the helper wait for each file, as it waits for the processor on a busy machine.
struct SlowDisk(Disk, Duration);

impl Files for SlowDisk {
    fn find(&self, path: &str) -> Result<Found, Failure> {
        self.0.find(path)
    }

    fn read(&self, at: &str) -> Result<Vec<u8>, Failure> {
        let (_sender, never) = std::sync::mpsc::channel::<()>();
        never.recv_timeout(self.1).unwrap_err();
        self.0.read(at)
    }

    fn list(&self, at: &str) -> Result<Vec<Entry>, Failure> {
        self.0.list(at)
    }
}

#[test]
fn waiting_does_not_count_against_the_time_limit() {
    let limits = Limits {
        patience: Duration::from_secs(1),
        ..Limits::default()
    };
    let builder = Builder::new(Program(Binary::Builder.path().unwrap()), limits);
    let files = SlowDisk(Disk::of(&CHART.replace("BODY", "x: 1")), limits.patience);
    let built = builder.build(&files, "shop", Tool::Helm, &Options::default());
    let built = built.unwrap();
    assert_eq!(built.objects.len(), 1, "{}", told(&built));
}

#[test]
fn a_template_that_fills_the_memory_is_named() {
    for body in [
        // Slowly, and at once.
        "{{ range until 2000000 }}{{ repeat 1000 \"x\" }}{{ end }}",
        "{{ range until 1000000000 }}{{ end }}",
    ] {
        let files = Disk::of(&CHART.replace("BODY", body));
        let built = build(&files, "shop");
        let problem = built.problems.first().unwrap();
        let found = (problem.location.file.as_str(), problem.reason.as_str());
        let expected = [
            ("shop/templates/a.yaml", "TooLarge"),
            ("shop/templates/a.yaml", "BuildFailed"),
        ];
        println!("{problem}");
        assert!(expected.contains(&found), "{problem}");
    }
}

#[test]
fn several_builds_at_once_wait_for_each_other() {
    let builder = builder();
    let files = ["a", "b", "c", "d", "e", "f"].map(|region| {
        let of = SHOP.replace("region=eu", &format!("region={region}"));
        (region, Disk::of(&of))
    });
    std::thread::scope(|scope| {
        for (region, files) in &files {
            let builder = &builder;
            scope.spawn(move || {
                let options = Options::default();
                let built = builder.build(files, "apps/eu", Tool::Kustomize, &options);
                let told = told(&built.unwrap());
                assert!(told.contains(&format!("\"region\":\"{region}\"")), "{told}");
            });
        }
    });
}

#[test]
fn a_program_that_is_none_is_an_error_with_a_next_action() {
    let files = Disk::of(SHOP);
    for (program, reason) in [
        ("/nowhere", "BuilderUnusable"),
        ("/bin/true", "BuilderBroken"),
    ] {
        let builder = Builder::new(Program(program.into()), Limits::default());
        let built = builder.build(&files, "apps/eu", Tool::Kustomize, &Options::default());
        assert_eq!(built.unwrap_err().reason(), reason);
    }
}

const SHOP: &str = "
-- apps/eu/kustomization.yaml --
resources: [../base]
namePrefix: eu-
configMapGenerator:
- name: settings
  literals: [region=eu]
-- apps/eu/notes.txt --
nobody reads this
-- apps/base/kustomization.yaml --
resources: [web.yaml]
-- apps/base/web.yaml --
# The shop.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
---
apiVersion: v1
kind: Service
metadata: {name: web}
";

const CHART: &str = "
-- shop/Chart.yaml --
{apiVersion: v2, name: shop, version: 1.0.0}
-- shop/templates/a.yaml --
apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data:
  BODY
";

#[test]
fn an_idle_helper_ends_and_the_next_build_starts_another() {
    let dir = regraft_testbed::TestDir::new("idle-helper").unwrap();
    // A link gives this test's helpers a name of their own.
    let program = dir.path().join("idle-helper");
    std::os::unix::fs::symlink(Binary::Builder.path().unwrap(), &program).unwrap();
    let limits = Limits {
        idle_for: Duration::from_millis(100),
        ..Limits::default()
    };
    let builder = Builder::new(Program(program.clone()), limits);
    let has_ended = || {
        let mut processes = fs::read_dir("/proc").unwrap().flatten();
        let is_helper = |line: Vec<u8>| line.starts_with(program.as_os_str().as_encoded_bytes());
        match processes
            .find(|process| fs::read(process.path().join("cmdline")).is_ok_and(is_helper))
        {
            Some(process) => Err(format!("{process:?} runs")),
            None => Ok(()),
        }
    };
    for body in ["x: 1", "x: 2"] {
        let files = Disk::of(&CHART.replace("BODY", body));
        let built = builder.build(&files, "shop", Tool::Helm, &Options::default());
        assert_eq!(built.unwrap().objects.len(), 1);
        regraft_testbed::wait::until("the helper ends", Duration::from_secs(60), has_ended)
            .unwrap();
    }
}
