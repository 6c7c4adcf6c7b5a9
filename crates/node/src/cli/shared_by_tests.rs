//! Files and documents that the tests of several commands share.

use regraft_model::time::Timestamp;
use serde_json::json;

pub(super) const NOW: Timestamp = Timestamp(1_800_000_100_000);

/// A configuration with two applications.
pub(super) const FLEET: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: apps/shop, clusters: [eu]}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: cart}
spec: {path: apps/cart, clusters: [eu]}
";

/// A folder with these files.
pub(super) fn folder_of(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let file = folder.path().join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }
    folder
}

pub(super) fn application(sync: &str, health: &str) -> serde_json::Value {
    let (reason, message) = match sync {
        "Synced" => ("Synced", "all 4 objects match Git"),
        _ => ("Applying", "applying 1 of 4 objects"),
    };
    json!({
        "name": "storefront", "cluster": "eu-west", "repository": "shop", "path": "apps/storefront",
        "mode": "auto", "member": 1, "head": "b".repeat(40), "revision": "b".repeat(40),
        "sync": sync, "reason": reason, "message": message, "health": health,
        "since": NOW.0 - 65_000, "appliedAt": NOW.0 - 70_000, "verified": "a".repeat(40),
        "verifiedAt": NOW.0 - 900_000, "workloads": 1, "failures": [], "incident": null,
        "suspended": null, "pendingDeletion": null,
    })
}

pub(super) fn status() -> serde_json::Value {
    json!({
        "installation": "0a1b2c3d", "member": 1, "name": "eu-1", "version": "0.1.0",
        "startedAt": NOW.0 - 3_700_000, "leader": 1, "term": 3, "applied": 512, "confirmedAt": NOW.0,
        "heads": [{"repository": "shop", "branch": "main", "revision": "b".repeat(40),
            "recordedAt": NOW.0 - 70_000, "fence": 500, "frozen": null}],
        "members": [
            {"id": 1, "role": "leader", "address": "127.0.0.1:7101", "admin": "127.0.0.1:7201", "applied": 512, "contact": "Reachable", "lastContactMs": 0, "answering": true},
            {"id": 2, "role": "follower", "address": "127.0.0.1:7102", "admin": "127.0.0.1:7202", "applied": null, "contact": "Reachable", "lastContactMs": 40, "answering": false},
            {"id": 3, "role": "unknown", "address": "127.0.0.1:7103", "admin": "127.0.0.1:7203", "applied": null, "contact": "Unreachable", "lastContactMs": 61_000, "answering": false},
        ],
        "clusters": [
            {"name": "eu-west", "uid": "6a7b", "knownSince": NOW.0 - 3_000_000, "connection": "Ready", "message": "", "version": "v1.36.3", "suspend": false, "applications": 1, "member": 1},
            {"name": "us-east", "uid": "9c8d", "knownSince": NOW.0 - 3_000_000, "connection": "Lost", "message": "connection refused", "version": "v1.36.3", "suspend": false, "applications": 1, "member": 1},
        ],
        "applications": [application("Synced", "Healthy"), application("OutOfSync", "Degraded")],
        "incidents": [verified_incident()["incident"]],
        "suspensions": [{"subject": "all", "reason": "maintenance", "actor": "user/alice", "at": NOW.0 - 30_000}],
        "repositories": [
            {"name": "shop", "branch": "main", "head": "b".repeat(40), "recordedAt": NOW.0 - 70_000, "applications": 1, "configured": true, "frozen": null, "message": ""},
            {"name": "tools", "branch": "main", "head": null, "recordedAt": null, "applications": 0, "configured": false, "frozen": null, "message": "it has no `.regraft`"},
        ],
        "report": {"problems": {"shop": [{
                "location": {"file": ".regraft/fleet.yaml", "line": 16, "column": 10}, "severity": "error", "reason": "WrongType",
                "message": "`spec.path` has to be text, this is a number", "action": "quote it"}]},
            "clusters": {"eu-west": null, "us-east": "connection refused"}, "targets": 2, "unreadable": {}},
    })
}

pub(super) fn verified_incident() -> serde_json::Value {
    let opened = NOW.0 - 90_000;
    let workload =
        json!({"group": "apps", "kind": "Deployment", "namespace": "shop", "name": "storefront"});
    let step = |after_ms: i64, actor: &str, reason: &str, message: &str| json!({"at": opened + after_ms, "actor": actor, "reason": reason, "message": message});
    json!({
        "incident": {
            "id": "storefront-41", "application": "storefront", "repository": "shop", "branch": "main",
            "class": "ImagePull", "seenAt": "b".repeat(40), "suspectTree": "t".repeat(40),
            "targets": {"eu-west": [{
                "symptom": {"workload": workload, "class": "ImagePull", "template": "newest", "evidence": [
                    {"object": {"group": "", "kind": "Pod", "namespace": "shop", "name": "storefront-7d9-x2"}, "at": opened,
                     "field": ".status.containerStatuses[0].state.waiting", "text": "ImagePullBackOff: shop/storefront:broken"}]},
                "since": opened - 3000, "change": "changed"}]},
            "openedAt": opened, "executor": 1, "executorFence": 40, "phase": "Ended", "phaseSince": opened + 20_000,
            "deadline": NOW.0 + 260_000, "waitsFor": "", "guards": [], "rejected": [],
            "plan": {
                "id": "storefront-41.1", "incident": "storefront-41", "application": "storefront",
                "installation": "0a1b2c3d", "repository": "shop", "branch": "main", "action": "rollback", "parent": "b".repeat(40),
                "restores": "a".repeat(40), "suspects": ["b".repeat(40)],
                "edits": [{"path": "apps/storefront/deployment.yaml", "before": "1".repeat(40), "after": "2".repeat(40), "mode": "regular"}],
                "message": "Roll storefront back", "diffHash": format!("0123456789ab{}", "0".repeat(52)), "mode": "auto", "delivery": "push",
                "guards": [{"guard": "Storm", "answer": "passed", "message": "no mass failure is under way"}],
                "rejected": [{"alternative": "restart the pods", "message": "the image would be missing again"}]
            },
            "lock": 44, "committed": "c".repeat(40), "committedAt": opened + 900, "approval": null,
            "steps": [
                step(0, "member/1", "Opened", "ImagePull in eu-west"),
                step(250, "member/1", "LockGranted", "fence 44"),
                step(900, "member/1", "Committed", "cccccccc on main"),
                step(20_000, "member/1", "Verified", "healthy in all clusters for 10s"),
            ],
            "outcome": {"kind": "Verified", "message": "healthy in all clusters for 10s"}, "endedAt": opened + 20_000
        },
        "mode": "auto", "lock": null, "suspended": null, "targets": [],
        "diff": "--- a/apps/storefront/deployment.yaml\n+++ b/apps/storefront/deployment.yaml\n@@ -1 +1 @@\n-image: shop/storefront:broken\n+image: shop/storefront:1.0\n"
    })
}
