//! How fast the helper is, and how large: `cargo xtask bench build`.
#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a benchmark fails with what it measures, prints, and reads the clock"
)]

#[path = "../tests/disk/mod.rs"]
mod disk;

use disk::Disk;
use regraft_build::{Builder, Limits, Options, Program, Tool};
use std::time::{Duration, Instant};

/// Builds of one kind, of which the median is told.
const ROUNDS: usize = 200;

fn main() {
    let overlay = Disk::of(OVERLAY);
    let chart = Disk::of(&chart());
    let builder = Builder::new(Program::find().unwrap(), Limits::default());
    let build = |files: &Disk, tool, round: usize| {
        let mut options = Options::default();
        // Another namespace is another build.
        match tool {
            Tool::Helm => options.helm.namespace = format!("n{round}"),
            _ => options.kustomize.target_namespace = format!("n{round}"),
        }
        let start = Instant::now();
        let built = builder.build(files, "app", tool, &options).unwrap();
        assert_eq!(built.problems, []);
        start.elapsed()
    };
    let median = |files, tool, round: fn(usize) -> usize| {
        let mut times: Vec<Duration> = (1..=ROUNDS)
            .map(|it| build(files, tool, round(it)))
            .collect();
        times.sort();
        times[ROUNDS / 2]
    };
    println!(
        "first answer of a new helper        {:?}",
        build(&overlay, Tool::Kustomize, 0)
    );
    println!(
        "overlay of 4 objects, warm          {:?}",
        median(&overlay, Tool::Kustomize, |it| it)
    );
    overlay.take_reads();
    println!(
        "the same, with unchanged inputs     {:?}",
        median(&overlay, Tool::Kustomize, |_| 1)
    );
    assert_eq!(overlay.take_reads(), 0, "unchanged inputs need no build");
    println!(
        "chart of 20 templates, warm         {:?}",
        median(&chart, Tool::Helm, |it| it)
    );
    println!("memory of the helper afterwards     {} MiB", memory_mib());
}

/// Of all processes that this one has started.
fn memory_mib() -> usize {
    let children = std::fs::read_to_string("/proc/thread-self/children").unwrap();
    let resident = children.split_whitespace().map(|child| {
        let status = std::fs::read_to_string(format!("/proc/{child}/status")).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kib = line.unwrap().trim().trim_end_matches(" kB");
        kib.parse::<usize>().unwrap()
    });
    resident.sum::<usize>() / 1024
}

fn chart() -> String {
    let mut files =
        "\n-- app/Chart.yaml --\n{apiVersion: v2, name: shop, version: 1.0.0}".to_owned();
    for number in 0..20 {
        files.push_str(&format!(
            "\n-- app/templates/a{number}.yaml --\napiVersion: v1\nkind: ConfigMap\n\
             metadata:\n  name: {{{{ .Release.Name }}}}-{number}\n  \
             labels: {{{{ dict \"app\" .Chart.Name | toYaml | nindent 4 }}}}"
        ));
    }
    files
}

const OVERLAY: &str = "
-- app/kustomization.yaml --
resources: [../base]
images: [{name: web, newTag: v2}]
replicas: [{name: web, count: 3}]
-- base/kustomization.yaml --
resources: [web.yaml]
configMapGenerator: [{name: settings, literals: [a=b]}]
-- base/web.yaml --
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web, envFrom: [{configMapRef: {name: settings}}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web}
";
