//! Impacts whose onset counts have dated to ten seconds.

use super::*;
use regraft_model::impact::{Entrance, InEffect, Route};

pub(super) fn at(after_onset_s: i64) -> Timestamp {
    Timestamp(ONSET.0 + 1000 * after_onset_s)
}

impl Fleet {
    pub(super) fn counted(mut self, names: &str) -> Self {
        self = self.failing("eu", names);
        for name in names.split(' ') {
            self.service("eu", name).impact.as_mut().unwrap().not_before = Some(at(-10));
        }
        self
    }

    /// A release with the seconds of its apply, of its first ready pod, and of its last.
    pub(super) fn rolled_out(mut self, name: &str, [applied, from, until]: [i64; 3]) -> Self {
        self = self.changed("eu", name, DEPLOYMENT.key("shop", name), applied);
        let changes = &mut self.status("eu", name).traffic.changes;
        changes.last_mut().unwrap().in_effect = Some(InEffect {
            from: at(from),
            until: at(until),
            is_in_place: false,
        });
        self
    }

    pub(super) fn routed(mut self, name: &str) -> Self {
        self.status("eu", "routes").traffic.routes.push(Route {
            object: key("traefik.io", "IngressRoute", "edge"),
            backends: [("rule".to_owned(), [format!("shop/{name}")].into())].into(),
            uses: ["edge/x".to_owned()].into(),
            ..Route::default()
        });
        self
    }

    pub(super) fn outage(&self) -> Outage {
        outages(&self.0, [].iter()).remove(0)
    }
}

#[test]
fn a_later_release_holds_the_revert_back_until_it_is_seen_not_to_help() {
    let mut fleet = shop().counted("api").rolled_out("api", [-20, -5, 10]);
    for (revision, applied) in [("first fix", 30), ("second fix", 100)] {
        fleet = fleet.changed("eu", "api", DEPLOYMENT.key("shop", "api"), applied);
        let change = fleet
            .status("eu", "api")
            .traffic
            .changes
            .last_mut()
            .unwrap();
        change.revision = revision.into();
        change.in_effect = Some(InEffect {
            from: at(applied + 5),
            until: at(applied + 400),
            is_in_place: false,
        });
    }
    // Rates compare the pods of a fix with those of the bad release.
    fleet.service("eu", "api").impact.as_mut().unwrap().contrast = Contrast::OldPodsToo;
    let outage = fleet.outage();
    let pending = outage.pending_fix(at(574));
    assert_eq!(pending.map(|fix| fix.0.as_str()), Some("second fix"));
    assert_eq!(outage.pending_fix(at(575)), None);
    fleet.check(&["api: revert api"]);
    let trouble = outage.finding(fleet.status("eu", "api")).trouble.unwrap();
    assert_eq!(trouble.applied.unwrap().revision.0, "api");
    fleet.status("eu", "api").traffic.changes[2].in_effect = None;
    fleet.check(&["api: propose api"]);
}

#[test]
fn only_a_release_that_took_effect_at_the_onset_is_pushed_back() {
    for (times, expected) in [
        ([-20, -5, 10], "api: revert api"),
        ([-90, -70, -60], "api: propose api"),
        ([-9, 5, 5], "api: propose api"),
        ([-5, 20, 30], "api: page"),
        ([44, 50, 60], "api: page"),
    ] {
        shop()
            .counted("api")
            .rolled_out("api", times)
            .check(&[expected]);
    }
}

#[test]
fn the_confidence_falls_with_the_distance_and_the_delay() {
    let all = [("web", 0), ("api", 0), ("web", -60), ("api", -60)].map(|(name, ready)| {
        let fleet = shop()
            .counted("web")
            .rolled_out(name, [ready - 9, ready, ready]);
        fleet.outage().suspects[0].odds.value()
    });
    assert!(all.is_sorted_by(|one, next| one > next), "{all:?}");
}

#[test]
fn a_middleware_is_on_the_path_of_its_route_also_if_the_sync_ended_late() {
    for (applied, expected) in [
        (-2, "web: revert routes"),
        (15, "web: propose routes"),
        (60, "web: page"),
    ] {
        shop()
            .counted("web")
            .routed("web")
            .changed(
                "eu",
                "routes",
                key("traefik.io", "Middleware", "edge"),
                applied,
            )
            .check(&[expected]);
    }
}

#[test]
fn without_an_edge_only_the_sole_change_of_a_cluster_is_proposed() {
    let fleet = shop()
        .counted("api")
        .changed("eu", "pool", key("", "ConfigMap", "data"), -2);
    fleet.check(&["api: propose pool"]);
    fleet
        .changed("eu", "blog", key("", "ConfigMap", "blog"), -900)
        .check(&["api: page"]);
}

#[test]
fn a_restart_is_not_pushed_back_if_another_change_came_before_its_end() {
    let restarted = || shop().counted("api").rolled_out("cart", [-5, -5, 15]);
    restarted()
        .rolled_out("api", [90, 95, 95])
        .check(&["api: revert cart"]);
    restarted()
        .rolled_out("api", [20, 25, 25])
        .check(&["api: propose cart"]);
}

#[test]
fn callers_of_one_database_are_one_outage_unless_one_has_its_own_release() {
    let both = || Fleet::default().with("eu", "a>db b>db").counted("a b");
    both().check(&["a+b: page"]);
    both()
        .rolled_out("a", [-9, -5, -5])
        .rolled_out("b", [-9, -5, -5])
        .check(&["a: revert a", "b: revert b"]);
}

#[test]
fn an_unexplained_failure_holds_back_the_earlier_changes_of_its_namespace() {
    for (namespace, applied, is_held) in [
        ("shop", -200, true),
        ("shop", 30, false),
        ("blog", -200, false),
    ] {
        let mut fleet =
            shop()
                .counted("api")
                .changed("eu", "other", key("", "ConfigMap", namespace), applied);
        let outage = fleet.outage();
        assert_eq!(
            outage.is_unexplained_after(&fleet.status("eu", "other").traffic.changes[0]),
            is_held
        );
    }
}

#[test]
fn a_neighbour_of_the_proxy_is_not_the_proxy() {
    for (name, is_unrouted, expected) in [
        ("traefik", true, "web: revert system"),
        ("traefik", false, "web: propose system"),
        ("dashboard", true, "web: propose system"),
    ] {
        let mut fleet =
            shop()
                .counted("web")
                .changed("eu", "system", DEPLOYMENT.key("kube-system", name), -2);
        let impact = fleet.service("eu", "web").impact.as_mut().unwrap();
        impact.is_unrouted = is_unrouted;
        impact.proxies = ["kube-system/traefik".to_owned()].into();
        fleet.check(&[expected]);
    }
}

#[test]
fn a_removed_cache_is_pushed_back_only_if_requests_fail() {
    for (kind, expected) in [
        (ImpactKind::Errors, "api: revert cart"),
        (ImpactKind::Latency, "api: propose cart"),
    ] {
        let mut fleet = shop().hit("eu", "api", kind, ONSET).released("eu", "cart");
        fleet.status("eu", "cart").traffic.changes[0].cuts_off = true;
        fleet.check(&[expected]);
    }
}

#[test]
fn a_release_within_a_long_scrape_is_only_proposed_if_the_failures_are_too_many_for_it() {
    let mut fleet = shop().counted("api").rolled_out("api", [-6, -1, -1]);
    fleet.check(&["api: revert api"]);
    fleet
        .service("eu", "api")
        .impact
        .as_mut()
        .unwrap()
        .likely_since = Some(at(-45));
    fleet.check(&["api: propose api"]);
}

#[test]
fn the_only_release_of_a_cluster_is_in_doubt_if_ten_unrelated_services_fail_with_it() {
    for (names, is_contested) in [("a b c z", false), ("a b c d e f g h i j z", true)] {
        let fleet = Fleet::default().with("eu", names).counted(names);
        let mut fleet = fleet.rolled_out("z", [-6, -1, -1]).apart();
        fleet.status("eu", "z").traffic.changes[0].object.namespace = "z".to_owned();
        let all = outages(&fleet.0, std::iter::empty());
        let own = all.iter().find(|outage| outage.origin.workload.name == "z");
        assert_eq!(own.unwrap().accused().unwrap().is_contested, is_contested);
    }
}

#[test]
fn a_service_that_nobody_names_is_only_proposed() {
    let mut fleet = shop()
        .counted("api")
        .changed("eu", "api", key("", "Service", "shop"), -2);
    fleet.service("eu", "api").addresses = ["shop/api", "shop/x"].map(str::to_owned).into();
    fleet.check(&["api: propose api"]);
    fleet.service("eu", "web").add_call("shop/x".to_owned());
    fleet.check(&["api: revert api"]);
}

#[test]
fn new_error_lines_are_only_proposed_while_measured_callers_succeed() {
    for (name, expected) in [("cart", "cart: propose cart"), ("web", "web: revert web")] {
        shop()
            .hit("eu", name, ImpactKind::ErrorLines, ONSET)
            .released("eu", name)
            .check(&[expected]);
    }
}

#[test]
fn two_commits_of_one_application_that_fit_the_onset_are_only_proposed() {
    let route = key("traefik.io", "IngressRoute", "edge");
    for object in [route, DEPLOYMENT.key("shop", "web")] {
        let mut fleet = shop()
            .counted("web")
            .routed("web")
            .rolled_out("web", [-40, -5, -5])
            .changed("eu", "web", object, -3);
        fleet.status("eu", "web").traffic.changes[1].revision = "second".into();
        fleet.check(&["web: propose web"]);
    }
}

#[test]
fn a_release_that_opens_the_first_connections_to_a_changed_service_is_not_pushed_back() {
    let service = ObjectKey {
        name: "cart".to_owned(),
        ..key("", "Service", "shop")
    };
    let mut fleet = shop()
        .counted("api")
        .rolled_out("api", [-9, -5, -5])
        .changed("eu", "cart", service, -80);
    let change = &mut fleet.status("eu", "cart").traffic.changes[0];
    change.in_effect = Some(InEffect {
        from: at(-80),
        until: at(-80),
        is_in_place: false,
    });
    let release = ObjectChange {
        object: DEPLOYMENT.key("shop", "cart"),
        ..change.clone()
    };
    fleet.check(&["api: propose api"]);
    fleet.status("eu", "cart").traffic.changes.push(release);
    fleet.check(&["api: revert api"]);
}

#[test]
fn time_alone_does_not_accuse_the_release_of_a_caller() {
    shop()
        .counted("web api")
        .rolled_out("web", [-9, -5, -5])
        .check(&["api+web: page"]);
}

#[test]
fn a_slow_restart_of_a_callee_is_pushed_back_only_if_the_calls_to_it_still_fail() {
    let mut fleet = shop().counted("api").rolled_out("cart", [-5, -5, 60]);
    fleet.check(&["api: propose cart"]);
    fleet
        .service("eu", "api")
        .add_failing_call("shop/cart".to_owned());
    fleet.check(&["api: revert cart"]);
}

#[test]
fn a_failure_explains_no_work_that_had_stopped_long_before() {
    for (stopped_s, expected) in [(-20, 1), (-100, 2)] {
        let mut fleet = Fleet::default()
            .with("eu", "web>db worker>queue")
            .counted("web worker");
        let stall = fleet.service("eu", "worker").impact.as_mut().unwrap();
        (stall.kind, stall.since) = (ImpactKind::StalledWork, at(stopped_s));
        assert_eq!(outages(&fleet.0, [].iter()).len(), expected);
    }
}

#[test]
fn a_secret_that_the_origin_reads_is_no_change_of_its_callee() {
    let secret = key("", "Secret", "shop");
    let mut fleet = shop().counted("api").changed("eu", "cart", secret, -5);
    let changes = &mut fleet.status("eu", "cart").traffic.changes;
    changes.push(changes[0].clone());
    changes[1].object.name = "unused".to_owned();
    let api = fleet.service("eu", "api");
    api.reads.insert("Secret/x".to_owned());
    api.add_failing_call("shop/cart".to_owned());
    let all = outages(&fleet.0, [].iter());
    let reasons = all[0].accusation().unwrap().reasons;
    assert!(reasons.starts_with("it changed shop/api"), "{reasons}");
}

#[test]
fn settings_that_reach_the_running_pods_of_a_callee_are_no_slow_restart() {
    let mut fleet = shop().counted("api").rolled_out("cart", [-5, -5, 85]);
    let change = &mut fleet.status("eu", "cart").traffic.changes[0];
    change.in_effect.as_mut().unwrap().is_in_place = true;
    fleet.check(&["api: revert cart"]);
}

#[test]
fn a_growing_queue_leads_from_its_exporter_to_its_workers() {
    let mut fleet = Fleet::default()
        .with("eu", "exporter>queue worker>queue web>db")
        .counted("exporter");
    assert_eq!(fleet.outage().first_to_check(), "shop/exporter");
    fleet
        .service("eu", "exporter")
        .impact
        .as_mut()
        .unwrap()
        .kind = ImpactKind::StalledWork;
    assert_eq!(
        fleet.outage().first_to_check(),
        "shop/exporter, and of the queue's other users: shop/worker"
    );
    let outage = fleet.rolled_out("worker", [-9, -5, -5]).outage();
    let reasons = outage.accusation().unwrap().reasons;
    assert!(
        reasons.starts_with("it changed shop/worker, which shares a queue"),
        "{reasons}"
    );
}

#[test]
fn a_page_names_the_database_behind_a_callee_that_shows_no_impact() {
    let mut fleet = shop().with("eu", "cart>redis").counted("api");
    fleet
        .service("eu", "api")
        .add_failing_call("shop/cart".to_owned());
    let page = fleet.outage().describe();
    assert!(
        page.contains("the failing path depends on shop/redis;"),
        "{page}"
    );
}

#[test]
fn a_page_for_a_first_release_does_not_deny_its_commit() {
    let mut fleet = shop().counted("web");
    let first = regraft_model::history::Release {
        number: 1,
        ..Default::default()
    };
    fleet.status("eu", "web").release = Some(Box::new(first));
    let page = fleet.outage().describe();
    assert!(page.contains("this is the first release"), "{page}");
}

#[test]
fn a_page_for_the_answers_of_a_proxy_names_the_proxy_and_no_unrelated_commit() {
    let mut fleet = shop()
        .counted("web")
        .changed("eu", "pool", key("", "ConfigMap", "data"), -2)
        .changed("eu", "blog", key("", "ConfigMap", "blog"), -900);
    let impact = fleet.service("eu", "web").impact.as_mut().unwrap();
    (impact.is_unrouted, impact.proxies) = (true, ["edge/traefik".to_owned()].into());
    let outage = fleet.outage();
    assert!(outage.describe().ends_with("no recent commit explains it"));
    assert_eq!(
        outage.first_to_check(),
        "edge/traefik: most of these requests never reach shop/web"
    );
}

#[test]
fn silence_after_a_changed_host_is_pushed_back_unless_another_route_serves_that_host() {
    let ingress = key("networking.k8s.io", "Ingress", "shop");
    for (lost, other_host, expected) in [
        (100, "blog.test", "web: revert routes"),
        (100, "*.test", "web: propose routes"),
        (50, "blog.test", "web: propose routes"),
    ] {
        let mut fleet = Fleet::default()
            .with("eu", "web")
            .hit("eu", "web", ImpactKind::LostTraffic, ONSET)
            .changed("eu", "routes", ingress.clone(), -2);
        let impact = fleet.service("eu", "web").impact.as_mut().unwrap();
        (impact.not_before, impact.is_unrouted) = (Some(at(-10)), true);
        impact.size = Ratio::percent(lost);
        let changed = Route {
            object: ingress.clone(),
            backends: [("rule".to_owned(), ["shop/web".to_owned()].into())].into(),
            entrances: Some(vec![
                Entrance::of_host("sohp.test"),
                Entrance {
                    is_dropped: true,
                    ..Entrance::of_host("shop.test")
                },
            ]),
            ..Route::default()
        };
        let other = Route {
            object: key("networking.k8s.io", "Ingress", "blog"),
            entrances: Some(vec![Entrance::of_host(other_host)]),
            ..Route::default()
        };
        fleet.status("eu", "routes").traffic.routes = vec![changed, other];
        fleet.check(&[expected]);
    }
}
