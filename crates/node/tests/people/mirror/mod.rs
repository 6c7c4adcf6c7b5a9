//! The mirror with real control planes, real members and the real kubectl. One test runs all steps, because the parts take
//! seconds to start.

mod evidence;
mod world;

use regraft_testbed::wait;
use serde_json::{Value, json};
use world::{BOUND, FLEET_FILE, OBJECTS, World, deployment, items};

const INSTALLATION: &str = "mirror.regraft.dev/installation";

#[test]
fn kubectl_users_see_what_regraft_did_and_why() {
    let mut world = World::start();
    regraft_testbed::one_by_one! {
        world.the_mirror_waits_for_its_definitions_and_its_rights();
        world.kubectl_lists_and_explains_applications();
        world.break_releases();
        world.edits_are_refused_or_restored();
        world.a_proposal_and_its_veto_are_shown();
        world.a_rollback_is_told_in_each_cluster();
        evidence::own_warnings_do_not_come_back(world.plane("east"));
        world.a_take_over_writes_nothing_that_did_not_change();
        world.the_last_application_takes_its_objects_along();
        world.the_policy_holds_up_no_deletion();
    }
}

/// The cells of a table, with one space between them.
fn rows(table: &str) -> Vec<String> {
    let row = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    table.lines().map(row).collect()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    let plain = rows(text).join("\n");
    for part in parts {
        assert!(plain.contains(part), "`{part}` is missing in:\n{text}");
    }
}

impl World {
    fn the_mirror_waits_for_its_definitions_and_its_rights(&self) {
        let no_definitions = [
            "their CRDs are not installed",
            "east",
            "regraft crds | kubectl apply",
        ];
        let no_right = ["a permission is missing", "west", "regraft-mirror-write"];
        self.wait_logged(&no_definitions);
        self.wait_logged(&no_right);
        self.fleet.wait_verified(BOUND).unwrap();
        for words in [no_definitions, no_right] {
            assert_eq!(self.logged(&words).into_iter().max(), Some(1), "{words:?}");
        }
        self.install("east", &[]);
        self.install("west", &["--no-admission-policy"]);
        // Another installation was there first.
        let theirs = json!({
            "apiVersion": "mirror.regraft.dev/v1alpha1", "kind": "Application",
            "metadata": {"name": "theirs", "labels": {INSTALLATION: "ffff"}},
        });
        let applications = format!("{OBJECTS}/applications");
        self.wait_for("west", &applications, Value::is_object);
        self.plane("west")
            .api()
            .create(&applications, &theirs)
            .unwrap();
        self.kubectl("west", "create clusterrolebinding mirror --clusterrole=regraft-mirror-write --serviceaccount=default:agent");
        self.wait_for_names("east", "applications", &["pay", "shop"]);
        self.wait_for_names("west", "applications", &["shop", "theirs"]);
        self.wait_logged(&["writing the status resources works again", "east"]);
    }

    fn kubectl_lists_and_explains_applications(&self) {
        for condition in ["Ready", "Verified", "Working"] {
            self.kubectl(
                "east",
                &format!("wait --for=condition={condition} rgapp --all"),
            );
        }
        let shop = self.wait_for(
            "east",
            &format!("{OBJECTS}/applications/shop"),
            Value::is_object,
        );
        let head = &shop["status"]["revision"].as_str().unwrap()[..8];
        let table = self.kubectl("east", "get incidents,applications --namespace=kube-system");
        let expected = [
            "NAME SYNC HEALTH REVISION MODE INCIDENT AGE STATE",
            "pay Synced Healthy",
            &format!("shop Synced Healthy {head} auto"),
        ];
        assert_has(&table, &expected);
        assert_has(
            &self.kubectl("east", "get regraft -o wide"),
            &[
                "VERIFIED REPOSITORY PATH EVIDENCE",
                "True fleet shop ReadyPodsOnly",
            ],
        );
        let explained = self.kubectl("east", "explain incident.status.repair");
        assert_has(&explained, &["howToForbid", "How to forbid it"]);
        self.kubectl(
            "east",
            "create clusterrolebinding bob --clusterrole=view --user=bob",
        );
        let look = || {
            self.plane("east")
                .kubectl(["get", "regraft", "--as=bob"])
                .map_err(|it| it.to_string())
        };
        wait::until("the role view includes the mirror", BOUND, look).unwrap();
    }

    fn break_releases(&self) {
        for name in ["pay", "shop"] {
            self.break_release(name);
        }
    }

    fn break_release(&self, name: &str) {
        self.person.pull().unwrap();
        let file = format!("{name}/web.yaml");
        self.person
            .write(&file, &deployment(name, "nopull-2"))
            .unwrap();
        self.person.publish(&format!("Release {name} 2")).unwrap();
    }

    fn edits_are_refused_or_restored(&self) {
        let edit = r#"patch rgapp shop --type=merge -p {"status":{"mode":"observe"}}"#;
        let refusal = self.plane("east").kubectl(edit.split(' ')).unwrap_err();
        assert_has(
            &refusal.to_string(),
            &["read-only copy", "`regraft suspend`"],
        );
        self.kubectl("east", "label rgapp shop team=a");

        let shop = format!("{OBJECTS}/applications/shop");
        self.kubectl("west", edit);
        let restored = self.wait_for("west", &shop, |it| it["status"]["mode"] == "auto");
        self.kubectl("west", "delete rgapp shop --wait=false");
        self.wait_for("west", &shop, |it| {
            it.is_object() && it["metadata"]["uid"] != restored["metadata"]["uid"]
        });
    }

    /// The name of an application's incident, once it is in this phase.
    fn incident(&self, cluster: &str, application: &str, phase: &str) -> String {
        let selector = format!(
            "mirror.regraft.dev/application%3D{application},mirror.regraft.dev/phase%3D{phase}"
        );
        let path = format!("{OBJECTS}/incidents?labelSelector={selector}");
        let list = self.wait_for(cluster, &path, |it| !items(it).is_empty());
        items(&list)[0]["metadata"]["name"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn a_proposal_and_its_veto_are_shown(&self) {
        let id = self.incident("east", "pay", "Proposed");
        self.kubectl(
            "east",
            &format!("wait --for=condition=NeedsPerson incident/{id}"),
        );
        let table = self.kubectl("east", "get incidents");
        assert_has(
            &table,
            &[
                "NAME PHASE OUTCOME SEVERITY HEADLINE AGE",
                &format!("{id} Proposed critical regraft proposes to roll back pay"),
            ],
        );
        self.wait_for("east", &format!("{OBJECTS}/applications/pay"), |it| {
            it["status"]["incident"] == id
        });
        self.fleet
            .ask(1, &["veto", &id, "--reason", "on purpose"])
            .unwrap();
        self.wait_for_events(
            "east",
            "pay",
            &["IncidentOpened", "RepairProposed", "RepairVetoed"],
        );
    }

    fn a_rollback_is_told_in_each_cluster(&self) {
        let id = self.incident("east", "shop", "Ended");
        self.break_release("wiki");
        self.person
            .write("pay/web.yaml", &deployment("pay", "3"))
            .unwrap();
        self.person.publish("Fix pay").unwrap();
        self.kubectl(
            "east",
            &format!("wait --for=condition=Verified incident/{id}"),
        );
        let commit = self
            .fleet
            .git
            .repository()
            .commits_with_trailer("Regraft-Incident", &id)
            .unwrap();
        assert_eq!(commit.len(), 1);
        let object = self
            .plane("east")
            .api()
            .get(&format!("{OBJECTS}/incidents/{id}"))
            .unwrap();
        let commit = &object["status"]["repair"]["commit"].as_str().unwrap()[..8];
        let story = self.kubectl("east", &format!("describe incident {id}"));
        let expected = [
            "Headline: regraft rolled back shop, and verified it",
            "Why: The pods of shop were unable to pull their image in east",
            "The likely cause is commit",
            "by alice: Release shop 2",
            "Decided By: regraft (member",
            &format!("How To Forbid: `regraft veto {id} --reason WHY` keeps commit {commit}"),
            "Guards:",
            "Next:",
            &format!("Dashboard: https://regraft.example.com/incidents/{id}"),
        ];
        assert_has(&story, &expected);
        assert!(
            !story.contains("only-in-git") && !story.contains("alice@"),
            "{story}"
        );

        self.wait_for_events(
            "east",
            "shop",
            &["IncidentOpened", "RepairCommitted", "RepairVerified"],
        );
        let workload = self.kubectl("east", "describe deployment shop");
        let committed = format!("regraft Commit {commit} rolls back shop from");
        assert_has(
            &workload,
            &["Warning IncidentOpened", &committed, "by alice"],
        );
        self.wait_for_names("west", "incidents", &[&id]);
        self.wait_for_events(
            "west",
            "shop",
            &["IncidentOpened", "RepairCommitted", "RepairVerified"],
        );
        // A cluster of one namespace gets Events only.
        self.wait_for_events("east", "wiki", &["IncidentOpened"]);
        self.wait_for_names("east", "applications", &["pay", "shop"]);
        let shop = self
            .plane("east")
            .api()
            .get(&format!("{OBJECTS}/applications/shop"))
            .unwrap();
        assert_eq!(shop["metadata"]["labels"]["team"], "a");
    }

    fn a_take_over_writes_nothing_that_did_not_change(&mut self) {
        let head = self.person.head().unwrap();
        self.wait_for("east", &format!("{OBJECTS}/applications/pay"), |it| {
            it["status"]["verifiedRevision"] == head
        });
        self.kubectl("east", "wait --for=condition=Verified rgapp/shop");
        let targets = self.fleet.ask_any(&["get", "applications"]).unwrap();
        let in_east = regraft_testbed::fleet::list(&targets).filter(|it| it["cluster"] == "east");
        let writer = in_east
            .filter_map(|it| it["member"].as_u64())
            .min()
            .unwrap();
        let mark = self.plane("east").audit_mark();
        self.fleet.member(usize::try_from(writer).unwrap()).kill();
        let pay = self.incident("east", "pay", "Ended");
        self.kubectl("east", &format!("delete incident {pay} --wait=false"));
        self.incident("east", "pay", "Ended");
        self.fleet
            .wait_for(
                "the targets have moved",
                BOUND,
                &["get", "applications"],
                |all| {
                    let is_settled = |it: &Value| {
                        it["member"] != writer
                            && (it["cluster"] != "east" || it["sync"] == "Synced")
                    };
                    regraft_testbed::fleet::list(all)
                        .all(is_settled)
                        .then_some(())
                        .ok_or(all.to_string())
                },
            )
            .unwrap();
        // By the time of this second restoration, the new writer has also compared all applications and Events.
        self.kubectl("east", &format!("delete incident {pay} --wait=false"));
        self.incident("east", "pay", "Ended");
        let created = format!("create incidents /{pay}");
        let written = wait::until("the audit log has both writes", BOUND, || {
            let written = self.plane("east").regraft_requests(mark).unwrap().written;
            let count = written.iter().filter(|it| **it == created).count();
            (count >= 2)
                .then(|| written.clone())
                .ok_or(format!("{written:?}"))
        });
        assert_eq!(written.unwrap(), [created.clone(), created]);
    }

    fn the_last_application_takes_its_objects_along(&self) {
        self.person.pull().unwrap();
        self.person
            .replace(FLEET_FILE, "[east, west]", "[east]")
            .unwrap();
        self.person.publish("Move shop out of west").unwrap();
        self.wait_for_names("west", "applications", &["theirs"]);
        self.wait_for_names("west", "incidents", &[]);
    }

    /// The garbage collector removes its finalizer by an update, and the mirror runs while its definitions go.
    fn the_policy_holds_up_no_deletion(&self) {
        let pay = format!("{OBJECTS}/applications/pay");
        let before = self.wait_for("east", &pay, Value::is_object);
        self.kubectl("east", "delete rgapp pay --cascade=foreground --wait=false");
        self.wait_for("east", &pay, |it| {
            it.is_object() && it["metadata"]["uid"] != before["metadata"]["uid"]
        });
        let all = "delete crd --selector=app.kubernetes.io/part-of=regraft --timeout=60s";
        assert_has(&self.kubectl("east", all), &["applications", "incidents"]);
    }
}
