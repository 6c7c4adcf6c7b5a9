//! The story of an incident at each of its turns.

#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

mod ladder;
mod score;

use regraft_api::{IncidentDocument, Severity, Story};
use regraft_model::plan::Action;
use regraft_model::{Class, ObjectKey, Observation, Signal, SignalClass, Timestamp};
use serde_json::{Value, json};

/// The message of a plan that version 0.2 stored.
const OLD_MESSAGE: &str = "revert(shop): restore web 2 → 1

Deployment.apps shop/web fails with ImagePull in eu since
2026-01-31T12:00:00.000Z:
    Pod web-2: ImagePullBackOff

The last healthy revision is aaaaaaaa. This commit undoes:
    bbbbbbbb Ship 2.0 (alice <alice@example.com>)

Not undone:

    Hook Job migrate ran in eu.
    A revert does not undo a hook: a migration that ran stays.

Rendered difference:

    Deployment.apps shop/web
      .spec.image
      - web:2
      + web:1

To veto, `git revert` this commit; regraft then never repeats this
repair. Details: `regraft describe incident shop-41`.

Regraft-Plan: shop-41.1
Regraft-Incident: shop-41
Regraft-Installation: 0a
Regraft-Action: rollback
";

/// A rollback in two clusters that regraft has just committed.
fn committed() -> Value {
    let finding = |name: &str, since: i64| {
        let workload =
            json!({"group": "apps", "kind": "Deployment", "namespace": "shop", "name": name});
        let symptom = json!({"workload": workload, "class": "ImagePull", "template": "newest", "evidence": []});
        json!({"symptom": symptom, "since": since, "change": "changed"})
    };
    let plan = json!({
        "id": "shop-41.1", "incident": "shop-41", "application": "shop", "installation": "0a", "repository": "fleet",
        "branch": "main", "action": "rollback", "parent": "b".repeat(40), "restores": "a".repeat(40),
        "suspects": ["b".repeat(40)], "edits": [], "message": "revert(shop)", "diffHash": "d".repeat(64),
        "mode": "auto", "delivery": "push", "guards": [], "rejected": []});
    json!({
        "incident": {
            "id": "shop-41", "application": "shop", "repository": "fleet", "branch": "main", "class": "ImagePull",
            "seenAt": "b".repeat(40), "suspectTree": "t", "openedAt": 9000, "executor": 1, "executorFence": 40,
            "targets": {"eu": [finding("web", 7000), finding("cart", 5000)], "us": [finding("web", 8000)]},
            "phase": "Committed", "phaseSince": 9000, "deadline": 90_000, "waitsFor": "", "guards": [], "rejected": [],
            "plan": plan, "committed": "c".repeat(40), "steps": []},
        "mode": "auto", "targets": [], "diff": "",
        "suspects": [{"revision": "b".repeat(40), "author": "alice <alice@example.com>", "subject": "Ship 2.0", "at": 1}]})
}

fn story(changes: &[(&str, Value)]) -> Story {
    Story::of(&document(changes))
}

fn document(changes: &[(&str, Value)]) -> IncidentDocument {
    let mut document = committed();
    for (path, value) in changes {
        *path
            .split('.')
            .fold(&mut document, |at, name| &mut at[name]) = value.clone();
    }
    serde_json::from_value(document).unwrap()
}

fn ended(kind: &str) -> Vec<(&'static str, Value)> {
    let outcome = json!({"kind": kind, "message": "why"});
    vec![
        ("incident.phase", json!("Ended")),
        ("incident.outcome", outcome),
    ]
}

fn proposed() -> Vec<(&'static str, Value)> {
    vec![
        ("incident.phase", json!("Proposed")),
        ("incident.plan.delivery", json!("propose")),
        ("incident.committed", Value::Null),
    ]
}

#[test]
fn a_rollback_says_why_who_decided_and_how_to_forbid_it() {
    let told = story(&[]);
    assert_eq!(told.title, "shop in eu and us: ImagePull");
    assert_eq!(
        told.headline,
        "regraft rolled back shop, and is checking the result"
    );
    assert_eq!(
        told.why,
        "The pods of cart and web were unable to pull their image in eu and us, starting at 1970-01-01 00:00:05 UTC. \
         The likely cause is commit bbbbbbbb (\"Ship 2.0\") by alice."
    );
    assert_eq!(told.since.0, 5000);
    let repair = told.repair.unwrap();
    assert!(repair.decided_by.starts_with("regraft (member 1) decided"));
    assert!(
        repair
            .forbid
            .starts_with("`regraft veto shop-41 --reason WHY` keeps commit cccccccc")
    );
    let merge = json!({"actor": "commit cccc", "diffHash": "d".repeat(64), "at": 1});
    let merged = story(&[
        ("incident.plan.delivery", json!("propose")),
        ("incident.approval", merge),
    ]);
    assert_eq!(
        merged.repair.unwrap().decided_by,
        "Someone merged the proposal, or committed the same change."
    );
    let unread = story(&[("suspects", json!([]))]);
    assert!(unread.why.ends_with("The likely cause is commit bbbbbbbb."));
}

#[test]
fn a_repair_that_has_not_helped_leaves_the_failure_in_the_present_and_asks_for_another_cause() {
    let told = story(&[("incident.details", json!({"noRelief": true}))]);
    assert_eq!(
        told.headline,
        "regraft rolled back shop, but that has not helped"
    );
    assert_eq!(
        told.why,
        "The pods of cart and web are unable to pull their image in eu and us, since 1970-01-01 00:00:05 UTC. \
         regraft suspected commit bbbbbbbb (\"Ship 2.0\") by alice, but the cause is probably another one."
    );
    assert!(told.next.starts_with("look for another cause now."));
}

#[test]
fn a_withdrawn_proposal_says_why_and_is_not_offered_again() {
    let told = |is_withdrawn: bool, message: &str| {
        let step =
            json!({"at": 9500, "reason": "Replanned", "message": message, "actor": "member/1"});
        let mut changes = ended("Escalated");
        changes.extend([
            ("incident.committed", Value::Null),
            ("incident.steps", json!([step])),
            ("incident.details", json!({"withdrawn": is_withdrawn})),
            ("unresolved", json!("failing")),
        ]);
        story(&changes)
    };
    assert!(
        told(false, "the lock is gone")
            .next
            .contains("regraft retry")
    );
    let withdrawn = told(true, "it is withdrawn, because the database is down");
    assert!(withdrawn.why.ends_with("because the database is down."));
    assert!(!withdrawn.next.contains("regraft retry"));
}

#[test]
fn callers_that_keep_an_old_address_are_the_cause_and_need_a_restart() {
    let message = Observation::KeepsAddress.sentence("shop/web");
    let told = story(&[
        ("incident.phase", json!("Ended")),
        (
            "incident.outcome",
            json!({"kind": "Escalated", "message": message}),
        ),
        ("incident.plan", Value::Null),
        ("incident.committed", Value::Null),
    ]);
    assert!(told.account.cause.contains("still use the address"));
    assert!(told.next.starts_with("restart the callers"));
}

#[test]
fn a_story_names_the_user_who_merged_and_a_silence() {
    let pull = json!({"url": "https://git.example.com/pulls/7", "number": 7, "mergedBy": "alice"});
    let merged = story(&[
        ("incident.plan.delivery", json!("propose")),
        ("pullRequest", pull),
    ]);
    assert_eq!(
        merged.repair.unwrap().decided_by,
        "alice merged the proposal."
    );
    let step = json!({"at": 9000, "actor": "member/1", "reason": "Silenced", "message": ""});
    let silenced = story(&[
        ("incident.phase", json!("Open")),
        ("incident.steps", json!([step])),
    ]);
    assert_eq!(
        silenced.headline,
        "An Alertmanager silence pauses the repair of shop"
    );
}

#[test]
fn only_a_proposal_and_an_escalation_outside_observe_page() {
    let observed = [ended("Escalated"), vec![("mode", json!("observe"))]].concat();
    for (changes, severity) in [
        (vec![], Severity::Warning),
        (proposed(), Severity::Critical),
        (ended("Escalated"), Severity::Critical),
        (observed, Severity::Warning),
        (ended("Vetoed"), Severity::Warning),
        (ended("Verified"), Severity::Info),
        (vec![("incident.class", json!("Scheduled"))], Severity::Info),
    ] {
        assert_eq!(story(&changes).severity, severity, "{changes:?}");
    }
}

#[test]
fn a_story_offers_only_what_would_change_something() {
    let approval = |hash: &str| {
        let approval = json!({"actor": "user/alice", "diffHash": hash.repeat(64), "at": 1});
        [proposed(), vec![("incident.approval", approval)]].concat()
    };
    let veto = json!({"application": "shop", "fingerprint": "f", "incident": "shop-41", "by": "user/alice", "at": 1});
    let planless = [ended("Escalated"), vec![("incident.plan", Value::Null)]];
    for (changes, offers) in [
        (proposed(), (true, true)),
        (approval("d"), (false, true)),
        (approval("e"), (true, true)),
        (ended("Verified"), (false, true)),
        (
            [ended("Vetoed"), vec![("veto", veto)]].concat(),
            (false, false),
        ),
        (planless.concat(), (false, false)),
    ] {
        let told = story(&changes);
        assert_eq!((told.can_approve, told.can_veto), offers, "{changes:?}");
    }
}

#[test]
fn the_story_of_a_plan_of_an_older_version_has_its_subject_its_hooks_and_its_difference() {
    let told = story(&[("incident.plan.message", json!(OLD_MESSAGE))]);
    let hooks = "by alice. Hook Job migrate ran in eu. A revert does not undo a hook: a migration that ran stays.";
    assert!(told.why.ends_with(hooks), "{}", told.why);
    let repair = told.repair.unwrap();
    assert_eq!(repair.subject, "revert(shop): restore web 2 → 1");
    assert_eq!(
        repair.rendered,
        [
            "Deployment.apps shop/web",
            "  .spec.image",
            "  - web:2",
            "  + web:1"
        ]
    );
}

#[test]
fn an_out_of_memory_kill_is_called_one() {
    let mut finding = committed()["incident"]["targets"]["us"][0].take();
    finding["symptom"]["class"] = json!("CrashLoopBackOff");
    finding["clues"] =
        json!([{"cause": "memory limit", "subject": "web", "weight": 0.6, "text": "killed"}]);
    finding["availability"] = json!({"isDown": true});
    let failure = vec![
        ("incident.class", json!("CrashLoopBackOff")),
        ("incident.targets", json!({"us": [finding]})),
    ];
    let told = story(&[proposed(), failure].concat());
    assert_eq!(told.title, "shop in us: OOMKilled");
    assert_eq!(
        told.account.impact,
        "The pods of web are running out of memory (OOMKilled) in us, since 1970-01-01 00:00:08 UTC. web is down: no pod is ready."
    );
}

#[test]
fn an_unresolved_incident_says_so_and_asks_for_a_person() {
    for outcome in ["Vetoed", "Superseded", "Expired"] {
        let told = story(&[ended(outcome), vec![("unresolved", json!("failing"))]].concat());
        assert!(
            told.headline.ends_with("; shop is still failing"),
            "{told:?}"
        );
        assert!(
            told.next.contains("regraft will not retry") || told.next.starts_with("someone must "),
            "{told:?}"
        );
        assert_eq!(told.severity, Severity::Warning);
    }
}

#[test]
fn a_failover_is_a_warning_that_names_the_lost_cluster() {
    let told = |class| {
        let mut told = document(&[("incident.plan", Value::Null)]);
        let mut signal = Signal::new(
            &ObjectKey::default(),
            class,
            Timestamp(1),
            "more users".to_owned(),
        );
        regraft_model::facts::LOST.set(&mut signal, vec!["ap".to_owned()]);
        told.incident.class = Class::Signal(class);
        told.incident.targets.clear();
        told.incident.signals = [("eu".into(), vec![signal])].into();
        let story = Story::of(&told);
        (story.title, story.severity)
    };
    assert_eq!(
        told(SignalClass::Failover),
        (
            "Failover after the loss of ap".to_owned(),
            Severity::Warning
        )
    );
    assert_eq!(
        told(SignalClass::FailoverOver),
        ("End of a failover".to_owned(), Severity::Info)
    );
}

#[test]
fn the_story_of_two_nodes_begins_with_the_one_that_regraft_would_replace() {
    let hypothesis = |node| json!({"cause": "node", "subject": node, "confidence": 0.9, "evidenceFor": [], "evidenceAgainst": []});
    let diagnosis = json!({"cause": "node", "hypotheses": [hypothesis("a"), hypothesis("b")]});
    let mut told = document(&[proposed(), vec![("incident.diagnosis", diagnosis)]].concat());
    let signal = |node: &str| {
        let key = ObjectKey {
            kind: "Node".to_owned(),
            name: node.to_owned(),
            ..ObjectKey::default()
        };
        Signal::new(
            &key,
            SignalClass::NodeNotReady,
            Timestamp(1),
            format!("node {node} is not ready"),
        )
    };
    let operation = json!({"name": "shop-41.1", "application": "shop", "clusters": ["eu"], "expiresAt": 1,
        "task": {"replaceNode": {"node": {"name": "b", "uid": "b"}}}});
    let incident = &mut told.incident;
    incident.class = Class::Signal(SignalClass::NodeNotReady);
    incident.targets.clear();
    incident.signals = [("eu".into(), vec![signal("a"), signal("b")])].into();
    incident.plan.as_mut().unwrap().action =
        Action::Operate(serde_json::from_value(operation).unwrap());
    let why = Story::of(&told).why;
    assert!(why.starts_with("Node b is not ready in eu"), "{why}");
    assert!(
        why.contains("The likely cause is a problem on node b"),
        "{why}"
    );
}

#[test]
fn the_words_of_others_keep_no_control_character_and_no_backtick() {
    let words = "ok\u{202e}\u{1b}[2J\n`reboot`";
    let commit = json!([{"revision": "b".repeat(40), "author": words, "subject": words, "at": 1}]);
    let step = json!([{"at": 1, "actor": words, "reason": "Vetoed", "message": words}]);
    let veto = json!({"application": "shop", "fingerprint": "f", "incident": "shop-41", "by": words, "at": 1});
    let evidence = json!([{"object": {"group": "", "kind": "Pod", "namespace": "shop", "name": "p"}, "at": 1, "field": "f", "text": words}]);
    let mut targets = committed()["incident"]["targets"].take();
    targets["eu"][0]["symptom"]["evidence"] = evidence;
    let common = vec![
        ("suspects", commit),
        ("suspended", json!(words)),
        ("veto", veto),
        ("incident.steps", step),
        ("incident.targets", targets),
        ("incident.experiment", json!(words)),
        ("incident.waitsFor", json!(words)),
    ];
    let vetoed = [
        ended("Vetoed"),
        vec![("incident.outcome.message", json!(words))],
    ];
    for changes in [vec![], vetoed.concat()] {
        let told = json!(story(&[common.clone(), changes].concat())).to_string();
        assert_eq!(told.matches("reboot").count(), 13, "{told}");
        let quoted = r"ok\\u202e\\u001b[2J 'reboot'";
        assert_eq!(told.matches(quoted).count(), 13, "{told}");
    }
}

#[test]
fn a_severity_is_raised_to_a_floor_and_lowered_to_a_ceiling() {
    use Severity::{Critical, Info, Warning};
    let all = [Info, Warning, Critical];
    let raised = all.map(|severity| severity.at_least(Warning));
    assert_eq!(raised, [Warning, Warning, Critical]);
    let lowered = all.map(|severity| severity.at_most(Warning));
    assert_eq!(lowered, [Info, Warning, Warning]);
}
