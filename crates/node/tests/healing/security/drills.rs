//! `regraft drill`, as a person runs it.

use super::{BOUND, KUSTOMIZATION, Stage, says};
use regraft_testbed::{Process, Program, Signal, wait};
use serde_json::{Value, json};

const STRESS: &str = "/apis/chaos-mesh.org/v1alpha1/namespaces/lab/stresschaos";

impl Stage {
    pub(super) fn a_drill_needs_a_label_on_the_namespace(&self) {
        let head = self.fleet.git.repository().head().unwrap();
        let refusal = |line: &str| self.drill(line).run().unwrap_err().to_string();
        says(
            &refusal("bad-image shop --workload web --yes"),
            "the namespace shop in east does not allow drills",
        );
        let plane = self.fleet.clusters().next().unwrap();
        plane
            .kubectl(["label", "namespace", "shop", "regraft.dev/drills=allowed"])
            .unwrap();
        let dry_run = || {
            self.drill("cut-dependency shop --dry-run --workload db")
                .run()
                .map_err(|it| it.to_string())
        };
        let shown = wait::until("the label counts", BOUND, dry_run).unwrap();
        says(&shown, "-  replicas: 1\n+  replicas: 0\n");
        says(
            &refusal("lost-node lab --node nowhere --yes"),
            "no ready node nowhere that allows drills",
        );
        says(&refusal("bad-image shop --workload web"), "NotConfirmed");
        assert_eq!(self.fleet.git.repository().head().unwrap(), head);
    }

    pub(super) fn dry_runs_edit_a_chart_and_use_litmus(&self) {
        let plane = self.fleet.clusters().next().unwrap();
        let nodes = self.get("/api/v1/nodes");
        let node = nodes[0]["metadata"]["name"].as_str().unwrap();
        plane
            .kubectl(["label", "node", node, "regraft.dev/drills=allowed"])
            .unwrap();
        let shown = self.drill("bad-image chart --dry-run").run().unwrap();
        says(&shown, "+tag: nopull-drill-");
        let line = format!("lost-node lab --node {node} --dry-run");
        let shown = wait::until("the label counts", BOUND, || {
            self.drill(&line).run().map_err(|it| it.to_string())
        });
        says(&shown.unwrap(), "name: kubelet-service-kill");
    }

    pub(super) fn a_bad_image_is_healed(&self) {
        let report = self
            .drill("bad-image lab --yes --timeout 80s -o json")
            .within(BOUND)
            .run()
            .unwrap();
        let report: Value = serde_json::from_str(&report).unwrap();
        let stages = report["stages"].as_array().unwrap().iter();
        let stages: Vec<&Value> = stages.map(|it| &it["stage"]).collect();
        assert_eq!(
            stages,
            ["detected", "diagnosed", "committed", "verified"],
            "{report:#}"
        );
        assert_eq!(
            (&report["verdict"], &report["revert"]),
            (&json!("Passed"), &Value::Null)
        );
        assert_eq!(self.kustomization(), KUSTOMIZATION);
        self.fleet.wait_verified(BOUND).unwrap();
    }

    pub(super) fn an_interrupted_drill_takes_its_experiment_back(&self) {
        let log = self.fleet.dir().join("drill.log");
        let mut drill = Process::start(
            "drill",
            &self.drill("leak lab --yes --with chaos-mesh"),
            &log,
        )
        .unwrap();
        let experiment = self.wait_for_count(STRESS, 1).remove(0);
        assert_eq!(experiment["spec"]["stressors"]["memory"]["size"], "170MiB");
        drill.signal(Signal::Terminate);
        wait::until("the drill ends", BOUND, || {
            drill.ended().ok_or_else(|| drill.log_tail())
        })
        .unwrap();
        says(&drill.log_tail(), "reverted the fault");
        self.wait_for_count(STRESS, 0);
        assert_eq!(self.kustomization(), KUSTOMIZATION);
    }

    pub(super) fn a_drill_that_times_out_takes_its_experiment_back(&self) {
        self.fleet.wait_verified(BOUND).unwrap();
        let log = self.fleet.dir().join("timeout.log");
        let program = self.drill("leak lab --yes --with chaos-mesh --timeout 1s");
        let mut drill = Process::start("drill", &program, &log).unwrap();
        let ended = wait::until("the drill ends", BOUND, || {
            drill.ended().ok_or_else(|| drill.log_tail())
        });
        assert_eq!(ended.unwrap().code(), Some(1), "{}", drill.log_tail());
        says(&drill.log_tail(), "TimedOut: the drill timed out");
        says(&drill.log_tail(), "reverted the fault");
        assert_eq!(self.kustomization(), KUSTOMIZATION);
    }

    pub(super) fn a_cut_dependency_is_named_and_comes_back(&self) {
        const DB: &str = "/api/v1/namespaces/shop/pods?labelSelector=app%3Ddb";
        let log = self.fleet.dir().join("cut.log");
        let program = self.drill("cut-dependency shop --workload db --yes --timeout 60s");
        let mut drill = Process::start("drill", &program, &log).unwrap();
        self.wait_for_count(DB, 0);
        let crash = "annotate pods -n shop -l app=web testbed.regraft.dev/fault=crash";
        self.fleet
            .clusters()
            .next()
            .unwrap()
            .kubectl(crash.split(' '))
            .unwrap();
        let ended = wait::until("the drill ends", BOUND, || {
            drill.ended().ok_or_else(|| drill.log_tail())
        });
        let told = std::fs::read_to_string(log).unwrap();
        assert!(ended.unwrap().success(), "{told}");
        says(&told, "dependency shop/db");
        self.wait_for_count(DB, 1);
    }

    fn drill(&self, line: &str) -> Program {
        let remote = self.fleet.git.repository().file_url();
        let program = Program::new(env!("CARGO_BIN_EXE_regraft"))
            .args(
                ["drill", "--remote", &remote]
                    .into_iter()
                    .chain(line.split(' ')),
            )
            .env("GIT_CONFIG_GLOBAL", self.fleet.dir().join("gitconfig"));
        let environment = self.fleet.installation().environment().into_iter();
        environment.fold(program, |program, (name, value)| program.env(name, value))
    }

    fn kustomization(&self) -> String {
        let repository = self.fleet.git.repository();
        repository
            .file_at(&repository.head().unwrap(), "lab/kustomization.yaml")
            .unwrap()
    }
}
