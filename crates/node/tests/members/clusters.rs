//! Clusters that are added and removed while the members run.

use crate::support::{READY_BOUND, Single, Trio, wait_logged};
use regraft_testbed::{Author, BareRepository, ControlPlane, TestDir, wait};
use serde_json::Value;

const FLEET: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: east}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: notes}
spec: {path: notes, clusters: [east], namespace: default}
";
const NO_CREDENTIALS: &str = "no cluster credentials named `east`";

fn note(text: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: note}}, data: {{text: {text}}}}}\n"
    )
}

#[track_caller]
fn wait_note(plane: &ControlPlane, text: &str) {
    let arrived = wait::until("the cluster has the note", 2 * READY_BOUND, || {
        let note = plane
            .api()
            .get("/api/v1/namespaces/default/configmaps/note");
        let note: Value = note.map_err(|error| error.to_string())?;
        (note["data"]["text"] == text)
            .then_some(())
            .ok_or(note.to_string())
    });
    arrived.unwrap_or_else(|error| panic!("{error}"));
}

#[track_caller]
fn wait_answer(trio: &Trio, arguments: &[&str], words: &str) {
    let answered = wait::until(words, 2 * READY_BOUND, || {
        let answer = trio.regraft(1, arguments);
        answer
            .out
            .contains(words)
            .then_some(())
            .ok_or(answer.out + &answer.err)
    });
    answered.unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn a_cluster_that_git_named_first_is_added_removed_and_added_again_without_a_restart() {
    let folder = TestDir::new("clusters").unwrap();
    let at = folder.path();
    let plane = ControlPlane::shared(at, "east").unwrap();
    let remote = BareRepository::create(&at.join("fleet.git")).unwrap();
    let work = remote
        .clone_to(&at.join("work"), &Author::named("alice"))
        .unwrap();
    work.write(".regraft/fleet.yaml", FLEET).unwrap();
    work.write("notes/note.yaml", &note("first")).unwrap();
    work.commit("Add the notes").unwrap();
    work.push().unwrap();
    let publish = |text: &str| {
        work.write("notes/note.yaml", &note(text)).unwrap();
        work.publish("Change the note").unwrap();
    };
    let kubeconfigs = folder.folder("kubeconfigs").unwrap();
    let trio = Trio::start_with(&format!(
        "repositories: [{{name: fleet, url: '{}', branch: main, pollInterval: 1s}}]\nkubeconfigDir: {}\n",
        remote.file_url(),
        kubeconfigs.display()
    ));
    let edit_all = |change: &dyn Fn(String) -> String| (1..=3).for_each(|id| trio.edit(id, change));
    let clusters = ["get", "clusters", "-o", "json"];
    let doctor = ["doctor", "--read-only", "-o", "json"];
    wait_answer(&trio, &clusters, NO_CREDENTIALS);

    let entry = format!(
        "clusters: [{{name: east, kubeconfig: {}}}]\n",
        plane.kubeconfig().display()
    );
    edit_all(&|config| config + &entry);
    wait_note(&plane, "first");

    edit_all(&|config| config.replace("name: east,", "name: east, mirror: true,"));
    let mirrored = wait::until("a member mirrors the cluster", READY_BOUND, || {
        let logs = trio
            .members
            .iter()
            .map(|member| std::fs::read_to_string(member.log()).unwrap());
        let logs: String = logs.collect();
        logs.contains("this member writes the status resources")
            .then_some(())
            .ok_or(logs)
    });
    mirrored.unwrap();
    edit_all(&|config| config.replace(" mirror: true,", ""));

    // A broken file changes nothing, although it no longer lists the cluster.
    edit_all(&|config| config.replace("clusters: [", "klusters: ["));
    for member in &trio.members {
        wait_logged(member.log(), "the last valid one stays in use");
    }
    wait_answer(&trio, &doctor, "klusters");
    publish("second");
    wait_note(&plane, "second");

    edit_all(&|config| config.replace(&entry.replacen('c', "k", 1), "log: {level: debug}\n"));
    wait_answer(&trio, &clusters, NO_CREDENTIALS);
    wait_answer(
        &trio,
        &doctor,
        "the changes to `log` in the configuration take effect only after a restart",
    );

    // A broken kubeconfig is a lost cluster, until its file is corrected.
    publish("third");
    let file = kubeconfigs.join("east.kubeconfig");
    std::fs::write(&file, "{apiVersion: v1, kind: Config}").unwrap();
    wait_answer(&trio, &clusters, "no current-context");
    std::fs::copy(plane.kubeconfig(), &file).unwrap();
    wait_note(&plane, "third");
}

#[test]
fn alongside_flux_or_argo_cd_a_new_cluster_is_watched_without_a_restart() {
    let folder = TestDir::new("hubs").unwrap();
    let plane = ControlPlane::shared(folder.path(), "hub").unwrap();
    let kubeconfigs = folder.folder("kubeconfigs").unwrap();
    std::fs::copy(plane.kubeconfig(), kubeconfigs.join("first")).unwrap();
    let more = format!(
        "alongside: {{}}\nkubeconfigDir: {}\n",
        kubeconfigs.display()
    );
    let single = Single::start_with(&more);
    let wait_connected = |cluster: &str| {
        let connected = wait::until("the hub is connected", 2 * READY_BOUND, || {
            let log = std::fs::read_to_string(single.member.log()).unwrap();
            let is_about =
                |line: &str| line.contains("cluster is connected") && line.contains(cluster);
            log.lines()
                .any(is_about)
                .then_some(())
                .ok_or(single.member.log_tail())
        });
        connected.unwrap_or_else(|error| panic!("{error}"));
    };
    wait_connected("first");

    std::fs::write(kubeconfigs.join("Not_A_Name"), "").unwrap();
    std::fs::rename(kubeconfigs.join("first"), kubeconfigs.join("second")).unwrap();
    wait_connected("second");
    wait_logged(
        single.member.log(),
        "`Not_A_Name` is not a valid name for a cluster",
    );
}
