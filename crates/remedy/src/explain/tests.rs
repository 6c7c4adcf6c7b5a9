mod affected;
mod mistakes;
mod onsets;

use super::*;
use regraft_model::finding::{AppliedInputs, Change, PendingDeletion, Template};
use regraft_model::impact::{Blame, Contrast, ObjectChange, ServiceStatus, Verification};
use regraft_model::workload::DEPLOYMENT;
use regraft_model::{FailureClass, Finding, Ratio, Seconds, Symptom, Timestamp, TreeId};

const ONSET: Timestamp = Timestamp(10_000_000);

/// Measured services, each in an application of its name.
#[derive(Default)]
struct Fleet(BTreeMap<TargetKey, TargetStatus>);

impl Fleet {
    /// `calls` has one `caller>callee` or one name for each word.
    fn with(mut self, cluster: &str, calls: &str) -> Self {
        for word in calls.split(' ') {
            let (caller, callee) = word.split_once('>').unwrap_or((word, word));
            self.service(cluster, callee);
            self.service(cluster, caller)
                .add_call(format!("shop/{callee}"));
        }
        self
    }

    fn status(&mut self, cluster: &str, name: &str) -> &mut TargetStatus {
        let key = TargetKey::new(&name.into(), &cluster.into());
        self.0.entry(key.clone()).or_insert_with(|| {
            let mut status = TargetStatus {
                key,
                applied: Some(applied("old")),
                ..TargetStatus::default()
            };
            status.traffic.services.push(ServiceStatus {
                workload: DEPLOYMENT.key("shop", name),
                watched: [ImpactKind::Errors].into(),
                ..ServiceStatus::default()
            });
            status
        })
    }

    fn service(&mut self, cluster: &str, name: &str) -> &mut ServiceStatus {
        &mut self.status(cluster, name).traffic.services[0]
    }

    fn hit(mut self, cluster: &str, names: &str, kind: ImpactKind, since: Timestamp) -> Self {
        for name in names.split(' ') {
            let impact = Impact::new(kind, ImpactStage::Confirmed, since, "it fails".to_owned());
            self.service(cluster, name).impact = Some(Impact {
                lag: Seconds(300),
                ..impact
            });
        }
        self
    }

    fn failing(self, cluster: &str, names: &str) -> Self {
        self.hit(cluster, names, ImpactKind::Errors, ONSET)
    }

    fn released(self, cluster: &str, name: &str) -> Self {
        self.changed(cluster, name, DEPLOYMENT.key("shop", name), -60)
    }

    fn changed(
        mut self,
        cluster: &str,
        application: &str,
        object: ObjectKey,
        after_onset_s: i64,
    ) -> Self {
        let status = self.status(cluster, application);
        status.applied = Some(applied("new"));
        status.traffic.changes.push(ObjectChange {
            object,
            before: "old".to_owned(),
            revision: application.into(),
            at: Timestamp(ONSET.0 + 1000 * after_onset_s),
            cuts_off: false,
            drops_port: false,
            has_new_settings: false,
            verification: None,
            in_effect: None,
            previous: None,
        });
        self
    }

    /// Gives the services of a cluster applications of their own, as overlays have.
    fn with_overlays(self, cluster: &str) -> Self {
        let renamed = self.0.into_values().map(|mut status| {
            if status.key.cluster.as_str() == cluster {
                status.key.application.0.push_str("-overlay");
            }
            (status.key.clone(), status)
        });
        Self(renamed.collect())
    }

    /// Gives each service a namespace of its name.
    fn apart(mut self) -> Self {
        for service in self
            .0
            .values_mut()
            .flat_map(|status| &mut status.traffic.services)
        {
            service.workload.namespace = service.workload.name.clone();
        }
        self
    }

    /// Verifies the changes of an application.
    fn verified(mut self, application: &str, after_onset_s: i64) -> Self {
        for change in &mut self.status("eu", application).traffic.changes {
            change.verification = Some(Verification {
                at: Timestamp(ONSET.0 + 1000 * after_onset_s),
                replaced: applied("old"),
            });
        }
        self
    }

    /// Each outage of `eu` as `origin+victims: answer`.
    #[track_caller]
    fn check(&self, expected: &[&str]) {
        let describe = |outage: &Outage| {
            let names = Vec::from_iter(
                outage
                    .failing()
                    .map(|failing| failing.workload.name.as_str()),
            );
            let answer = match outage.accusation() {
                None => "page".to_owned(),
                Some(found) if !found.is_certain() => {
                    format!("propose {}", found.suspect.application)
                }
                Some(found) => format!("revert {}", found.suspect.application),
            };
            format!("{}: {answer}", names.join("+"))
        };
        let all = outages(&self.0, [].iter());
        let found = all.iter().filter(|outage| outage.cluster.as_str() == "eu");
        assert_eq!(Vec::from_iter(found.map(describe)), expected);
    }
}

fn applied(tree: &str) -> AppliedInputs {
    AppliedInputs {
        revision: tree.into(),
        tree: TreeId(tree.to_owned()),
        at: ONSET,
    }
}

fn key(group: &str, kind: &str, namespace: &str) -> ObjectKey {
    ObjectKey {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: "x".to_owned(),
    }
}

fn shop() -> Fleet {
    Fleet::default().with("eu", "web>api api>cart api>payment")
}

#[test]
fn the_deepest_failing_service_is_the_origin_also_behind_one_without_metrics() {
    shop()
        .failing("eu", "web api cart")
        .check(&["cart+api+web: page"]);
    let mut fleet = shop().failing("eu", "web cart");
    fleet.check(&["cart: page", "web: page"]);
    fleet.service("eu", "api").watched.clear();
    fleet.check(&["cart+web: page"]);
}

#[test]
fn denied_requests_are_a_doubt_unless_the_policy_reverts_them() {
    use regraft_model::config::Denials;
    let mut fleet = shop().failing("eu", "api").released("eu", "api");
    let has_doubt = |fleet: &Fleet, denials| {
        let policy = regraft_model::Policy {
            denials,
            ..Default::default()
        };
        outages(&fleet.0, [].iter())[0].denial(&policy).is_some()
    };
    assert!(!has_doubt(&fleet, Denials::Review));
    fleet
        .service("eu", "api")
        .impact
        .as_mut()
        .unwrap()
        .is_denial = true;
    assert!(has_doubt(&fleet, Denials::Review));
    assert!(!has_doubt(&fleet, Denials::Revert));
}

#[test]
fn a_callee_that_has_failed_for_hours_explains_no_new_failure() {
    let fleet = shop()
        .hit("eu", "cart", ImpactKind::Errors, Timestamp(0))
        .failing("eu", "api");
    fleet
        .released("eu", "api")
        .check(&["cart: page", "api: revert api"]);
}

#[test]
fn a_slow_callee_explains_errors_unless_another_callee_is_broken() {
    let fleet = shop().hit("eu", "cart", ImpactKind::Latency, ONSET);
    let mut fleet = fleet.failing("eu", "api").released("eu", "payment");
    fleet.check(&["cart+api: page"]);
    fleet.status("eu", "payment").traffic.changes[0].cuts_off = true;
    fleet.check(&["api: revert payment", "cart: page"]);
}

#[test]
fn in_a_cycle_the_first_failure_is_the_origin() {
    let fleet = Fleet::default()
        .with("eu", "a>b b>c c>a")
        .failing("eu", "a c");
    fleet
        .hit("eu", "b", ImpactKind::Errors, Timestamp(ONSET.0 - 1))
        .check(&["b+a+c: page"]);
}

#[test]
fn a_change_is_a_suspect_by_its_place() {
    let failing = || shop().failing("eu", "web api");
    failing()
        .released("eu", "api")
        .check(&["api+web: revert api"]);
    failing()
        .released("eu", "cart")
        .check(&["api+web: revert cart"]);
    failing()
        .with("eu", "blog")
        .released("eu", "blog")
        .check(&["api+web: page"]);
}

#[test]
fn the_release_of_a_caller_is_a_suspect_only_if_it_calls_the_origin_and_its_new_pods_brought_the_impact()
 {
    for (caller, contrast, answer) in [
        ("api", Contrast::NewPods, "cart+api+web: propose api"),
        ("api", Contrast::NewPodsLater, "cart+api+web: page"),
        ("web", Contrast::NewPods, "cart+api+web: page"),
    ] {
        let mut fleet = shop().failing("eu", "web api cart").released("eu", caller);
        fleet
            .service("eu", caller)
            .impact
            .as_mut()
            .unwrap()
            .contrast = contrast;
        fleet.check(&[answer]);
    }
}

#[test]
fn a_verified_change_needs_strong_evidence_and_a_person_unless_the_impact_had_begun() {
    let released = || shop().failing("eu", "api").released("eu", "cart");
    released().verified("cart", 10).check(&["api: revert cart"]);
    let mut fleet = released().verified("cart", -10);
    fleet.check(&["api: page"]);
    fleet.status("eu", "cart").traffic.changes[0].cuts_off = true;
    fleet.check(&["api: propose cart"]);
    let fleet = fleet.with("us", "api>cart");
    fleet.check(&["api: propose cart"]);
    fleet
        .released("eu", "payment")
        .check(&["api: revert payment"]);
}

#[test]
fn a_change_after_the_beginning_or_long_before_it_is_no_suspect() {
    for after_onset_s in [30, -4000] {
        let fleet = shop().failing("eu", "api").changed(
            "eu",
            "api",
            DEPLOYMENT.key("shop", "api"),
            after_onset_s,
        );
        fleet.check(&["api: page"]);
    }
}

#[test]
fn a_failing_call_picks_one_of_several_suspects() {
    let mut fleet = shop()
        .failing("eu", "api")
        .released("eu", "cart")
        .released("eu", "payment");
    fleet.check(&["api: propose cart"]);
    fleet = fleet.released("eu", "api");
    fleet
        .service("eu", "api")
        .add_failing_call("shop/payment".to_owned());
    fleet.check(&["api: revert payment"]);
}

#[test]
fn objects_of_other_applications_count_if_they_reach_the_path() {
    let changed = |object| {
        shop()
            .failing("eu", "api")
            .changed("eu", "platform", object, -60)
    };
    changed(key("networking.k8s.io", "NetworkPolicy", "shop")).check(&["api: revert platform"]);
    changed(key("networking.k8s.io", "NetworkPolicy", "blog")).check(&["api: page"]);
    let mut fleet = changed(key("", "ConfigMap", "shop"));
    fleet.check(&["api: page"]);
    fleet
        .service("eu", "api")
        .reads
        .insert("ConfigMap/x".to_owned());
    fleet.check(&["api: revert platform"]);
}

#[test]
fn a_cluster_that_fails_without_the_change_clears_it() {
    let both = || {
        shop()
            .with("us", "web>api api>cart api>payment")
            .failing("eu", "api")
    };
    both().released("eu", "api").check(&["api: revert api"]);
    both()
        .released("eu", "api")
        .failing("us", "api")
        .check(&["api: page"]);
}

#[test]
fn a_cluster_that_fails_with_only_one_of_two_changes_picks_that_one() {
    let fleet = shop()
        .with("us", "web>api api>cart api>payment")
        .failing("eu", "api")
        .failing("us", "api");
    let fleet = fleet.released("eu", "cart").released("eu", "payment");
    fleet
        .released("us", "payment")
        .check(&["api: revert payment"]);
}

#[test]
fn a_well_cluster_without_the_change_makes_a_possible_cause_likely() {
    let late = |fleet: Fleet| {
        fleet
            .failing("eu", "api")
            .changed("eu", "cart", DEPLOYMENT.key("shop", "cart"), -900)
    };
    late(shop()).check(&["api: propose cart"]);
    late(shop().with("us", "api>cart")).check(&["api: revert cart"]);
}

#[test]
fn a_cluster_with_applications_of_its_own_clears_a_change_that_it_did_not_get() {
    for name in ["api", "cart"] {
        let both = || {
            let fleet = shop().with("us", "api>cart").released("eu", name);
            fleet.failing("eu", "api").failing("us", "api")
        };
        both().with_overlays("us").check(&["api: page"]);
        let revert = format!("api: revert {name}");
        let same_commit = both().released("us", name);
        same_commit.with_overlays("us").check(&[&revert]);
        let mut promoted = both().released("us", name);
        promoted.status("us", name).traffic.changes[0].revision = "promotion".into();
        promoted.with_overlays("us").check(&[&revert]);
    }
}

#[test]
fn a_well_cluster_with_applications_of_its_own_counts_if_it_runs_the_old_inputs() {
    let api = DEPLOYMENT.key("shop", "api");
    for (inputs, is_counted) in [("old-digest", true), ("other-digest", false)] {
        let mut fleet = shop().with("us", "api").failing("eu", "api");
        fleet.status("us", "api").verified_inputs = [(api.to_string(), inputs.to_owned())].into();
        let fleet = fleet.released("eu", "api").with_overlays("us");
        let all = outages(&fleet.0, [].iter());
        let reasons = all[0].accusation().unwrap().reasons;
        assert_eq!(
            reasons.contains("is healthy in us"),
            is_counted,
            "{reasons}"
        );
    }
}

#[test]
fn a_page_in_another_cluster_holds_up_no_revert_here() {
    let fleet = shop().with("us", "api").released("eu", "api");
    let earlier = Timestamp(ONSET.0 - 3_600_000);
    let fleet = fleet
        .failing("eu", "api")
        .hit("us", "api", ImpactKind::Errors, earlier);
    let mut fleet = fleet.with_overlays("us");
    let all = outages(&fleet.0, [].iter());
    let finding = all[1].finding(fleet.status("us", "api-overlay"));
    let page: Incident = serde_json::from_value(serde_json::json!({
        "id": "api-overlay-1", "application": "api-overlay", "repository": "fleet", "branch": "main",
        "class": "HighErrorRate", "seenAt": "old", "suspectTree": "old", "openedAt": ONSET, "executor": 1,
        "executorFence": 1, "targets": {"us": [finding]}, "phase": "Ended", "phaseSince": ONSET, "deadline": ONSET,
        "waitsFor": "", "guards": [], "rejected": [], "steps": [], "endedAt": ONSET,
        "outcome": {"kind": "Escalated", "message": ""}}))
    .unwrap();
    let owners = |outage: &Outage| {
        let now = ONSET.plus(Seconds(600));
        let owners = outage.owners(now, [&page].into_iter(), |_| true);
        Vec::from_iter(owners.into_iter().map(ToString::to_string))
    };
    assert_eq!(owners(&all[0]), ["api"]);
    assert!(owners(&all[1]).is_empty());
}

#[test]
fn many_outages_are_one_only_if_they_began_together() {
    let fleet = || Fleet::default().with("eu", "a b c d");
    fleet().failing("eu", "a b c d").check(&["a+b+c+d: page"]);
    let earlier = Timestamp(ONSET.0 - 3_600_000);
    let fleet = fleet().hit("eu", "a b", ImpactKind::Errors, earlier);
    let apart = ["a: page", "b: page", "c: page", "d: page"];
    fleet.failing("eu", "c d").check(&apart);
}

#[test]
fn lost_traffic_is_an_outage_only_where_requests_enter() {
    let starved = |names| shop().hit("eu", names, ImpactKind::LostTraffic, ONSET);
    starved("payment").released("eu", "api").check(&[]);
    let mut fleet = starved("web api cart payment");
    fleet.check(&["web: page"]);
    // Without requests, nothing shows whether they fail.
    fleet.service("eu", "web").watched.clear();
    fleet.check(&["web: page"]);
    starved("web api cart payment")
        .released("eu", "web")
        .check(&["web: propose web"]);
}

#[test]
fn services_that_fail_on_the_same_callee_or_all_at_once_are_one_outage() {
    let mut fleet = Fleet::default().with("eu", "a b").failing("eu", "a b");
    fleet.check(&["a: page", "b: page"]);
    for name in ["a", "b"] {
        fleet
            .service("eu", name)
            .add_failing_call("shop/db".to_owned());
    }
    fleet.check(&["a+b: page"]);
    let many = Fleet::default()
        .with("eu", "a b c d e")
        .failing("eu", "a b c d e");
    many.released("eu", "e")
        .check(&["a+b+c+d: page", "e: propose e"]);
}

#[test]
fn services_of_different_namespaces_are_one_outage_only_if_ten_fail() {
    let failing = |names| {
        Fleet::default()
            .with("eu", names)
            .failing("eu", names)
            .apart()
    };
    failing("a b c d").check(&["a: page", "b: page", "c: page", "d: page"]);
    let ten = failing("a b c d e f g h i j");
    ten.check(&["a+b+c+d+e+f+g+h+i+j: page"]);
    let page = outages(&ten.0, [].iter())[0].describe();
    assert!(
        page.contains("i/i and j/j began to fail at the same time"),
        "{page}"
    );
}

#[test]
fn lost_traffic_elsewhere_casts_no_doubt_on_a_release() {
    let fleet = Fleet::default().with("eu", "a b c d e").failing("eu", "e");
    let fleet = fleet.hit("eu", "a b c d", ImpactKind::LostTraffic, ONSET);
    fleet
        .released("eu", "e")
        .check(&["a+b+c+d: page", "e: revert e"]);
}

#[test]
fn a_change_of_the_whole_cluster_is_proposed() {
    let dns = ObjectKey {
        name: "coredns".to_owned(),
        ..key("", "ConfigMap", "kube-system")
    };
    for (object, expected) in [
        (
            key("rbac.authorization.k8s.io", "ClusterRole", ""),
            "api: propose platform",
        ),
        (dns, "api: propose platform"),
        (key("", "ConfigMap", "kube-system"), "api: page"),
        (key("storage.k8s.io", "StorageClass", ""), "api: page"),
    ] {
        shop()
            .failing("eu", "api")
            .changed("eu", "platform", object, -60)
            .check(&[expected]);
    }
}

#[test]
fn a_deletion_that_waits_for_a_person_is_no_suspect() {
    let object = key("", "ConfigMap", "shop");
    let mut fleet = shop()
        .failing("eu", "api")
        .changed("eu", "api", object.clone(), -60);
    fleet.check(&["api: revert api"]);
    fleet.status("eu", "api").pending_deletion = Some(PendingDeletion {
        token: String::new(),
        objects: vec![object],
    });
    fleet.check(&["api: page"]);
}

#[test]
fn only_the_settings_of_a_callee_explain_pods_that_crash() {
    let check = |object, expected: &[&str]| {
        let mut fleet = shop().changed("eu", "cart", object, -60);
        fleet
            .service("eu", "cart")
            .reads
            .insert("ConfigMap/x".to_owned());
        fleet.status("eu", "api").findings.push(Finding {
            symptom: Symptom {
                workload: DEPLOYMENT.key("shop", "api"),
                class: FailureClass::CrashLoopBackOff,
                template: Template::Newest,
                newest_template: None,
                evidence: vec![],
            },
            since: ONSET,
            change: Change::Unchanged,
            inputs: String::new(),
            trouble: None,
            outside: String::new(),
            clues: vec![],
            availability: Default::default(),
            alerts: Vec::new(),
            outage: None,
        });
        fleet.check(expected);
    };
    check(key("", "ConfigMap", "shop"), &["api: revert cart"]);
    check(DEPLOYMENT.key("shop", "cart"), &[]);
}

#[test]
fn a_release_that_was_fast_at_first_is_only_proposed_for_latency() {
    for (kind, expected) in [
        (ImpactKind::Errors, "api: revert api"),
        (ImpactKind::Latency, "api: propose api"),
    ] {
        let mut fleet = shop().hit("eu", "api", kind, ONSET).released("eu", "api");
        fleet.service("eu", "api").impact.as_mut().unwrap().contrast = Contrast::NewPodsLater;
        fleet.check(&[expected]);
    }
}

#[test]
fn a_change_that_no_pod_names_is_only_proposed_for_latency() {
    for (kind, expected) in [
        (ImpactKind::Errors, "api: revert api"),
        (ImpactKind::Latency, "api: propose api"),
    ] {
        let fleet = shop().hit("eu", "api", kind, ONSET);
        fleet
            .changed("eu", "api", key("", "ConfigMap", "shop"), -60)
            .check(&[expected]);
    }
}

#[test]
fn a_later_release_may_be_the_fix_although_another_change_of_its_service_weighs_most() {
    let mut fleet = shop()
        .failing("eu", "api")
        .changed("eu", "api", key("", "ConfigMap", "shop"), -90)
        .released("eu", "api");
    fleet.service("eu", "api").impact.as_mut().unwrap().contrast = Contrast::OldPodsToo;
    fleet.check(&["api: revert api"]);
    let mut fleet = fleet.changed("eu", "api", DEPLOYMENT.key("shop", "api"), 30);
    fleet.status("eu", "api").traffic.changes[2].revision = "later".into();
    fleet.check(&["api: propose api"]);
}

#[test]
fn load_explains_latency_better_than_a_release() {
    let mut fleet = shop()
        .hit("eu", "api", ImpactKind::Latency, ONSET)
        .released("eu", "api");
    fleet.check(&["api: revert api"]);
    fleet
        .service("eu", "api")
        .impact
        .as_mut()
        .unwrap()
        .is_overloaded = true;
    fleet.check(&["api: page"]);
    assert!(!outages(&fleet.0, [].iter())[0].casts_doubt_on(&"api".into()));
}

#[test]
fn a_page_for_latency_does_not_keep_later_errors_from_their_repair() {
    let slow = shop().hit(
        "eu",
        "api",
        ImpactKind::Latency,
        Timestamp(ONSET.0 - 400_000),
    );
    let status = &slow.0[&TargetKey::new(&"api".into(), &"eu".into())];
    let finding = outages(&slow.0, [].iter())[0].finding(status);
    let page = serde_json::json!({
        "id": "api-1", "application": "api", "repository": "fleet", "branch": "main", "class": "HighLatency", "seenAt": "old",
        "suspectTree": "old", "targets": {"eu": [finding]}, "openedAt": ONSET, "executor": 1, "executorFence": 1, "phase": "Ended",
        "phaseSince": ONSET, "deadline": ONSET, "waitsFor": "", "guards": [], "rejected": [], "steps": [],
        "outcome": {"kind": "Escalated", "message": ""}, "endedAt": ONSET.plus(Seconds(10)),
    });
    let page: Incident = serde_json::from_value(page).unwrap();
    let owners = |fleet: Fleet| {
        let outage = outages(&fleet.0, [].iter()).remove(0);
        let owners = outage.owners(ONSET.plus(Seconds(180)), [&page].into_iter(), |_| true);
        Vec::from_iter(owners.iter().map(ToString::to_string))
    };
    assert_eq!(owners(shop().failing("eu", "api")), [""; 0]);
    assert_eq!(
        owners(shop().failing("eu", "api").released("eu", "payment")),
        ["payment"]
    );
}

#[test]
fn a_revert_has_helped_only_if_the_impact_is_smaller_than_at_the_decision() {
    use ImpactKind::{Errors, Latency};
    let has_helped = |(before, decided), (after, left)| {
        let mut fleet = shop().hit("eu", "api", after, ONSET);
        let service = fleet.service("eu", "api");
        let impact = service.impact.as_mut().unwrap();
        (impact.size, impact.peak) = (Ratio::percent(left), Ratio::percent(100));
        let blame = Blame {
            application: "api".into(),
            origin: service.workload.clone(),
            impact: Impact {
                kind: before,
                size: Ratio::percent(decided),
                ..impact.clone()
            },
            objects: BTreeSet::new(),
            restores: None,
        };
        matches!(
            recovery(&fleet.0, &"eu".into(), &blame),
            Recovery::Partial(_)
        )
    };
    assert!(has_helped((Errors, 50), (Errors, 20)));
    assert!(!has_helped((Errors, 20), (Errors, 20)), "an early peak");
    assert!(!has_helped((Latency, 300), (Errors, 20)), "it got worse");
}
