//! What the mode `observe` would have done is judged later, and each decision leaves a record that gives it again.

use crate::load::{commit, learned, minutes, scaled};
use crate::scenarios::shop::Shop;
use crate::world::git::file;
use crate::world::{SECOND, THIRD};
use regraft_engine::{Effect, Event};
use regraft_model::git::History;
use regraft_model::incident::{Grade, Incident, OutcomeKind};
use regraft_model::source::SourceTree;
use regraft_remedy::{Decided, Record};

fn incident(shop: &Shop) -> Incident {
    shop.view().incidents.values().next().unwrap().clone()
}

fn end(shop: &Shop) -> (Option<OutcomeKind>, Option<Grade>) {
    let incident = incident(shop);
    (
        incident.outcome.map(|it| it.kind),
        incident.hindsight.map(|it| it.grade),
    )
}

fn history(text: &str) -> History {
    let tree = SourceTree {
        revision: SECOND.into(),
        id: regraft_model::TreeId("scaled".to_owned()),
        files: [("apps/web/web.yaml".to_owned(), file(text))].into(),
        ..SourceTree::default()
    };
    History {
        from: SECOND.into(),
        to: SECOND.into(),
        base: tree.clone(),
        commits: vec![],
        tip: tree,
    }
}

/// A shop under a surge, and the records of the minute after its history is read.
fn surged(more: &str, text: &str) -> (Shop, Vec<Record>) {
    let mut shop = learned(more);
    minutes(&mut shop, 3, 160.0, 2.0);
    let incident = incident(&shop).id;
    let mut effects = shop.send(Event::HistoryRead {
        incident,
        from: SECOND.into(),
        to: SECOND.into(),
        outcome: Ok(history(text)),
    });
    effects.extend(minutes(&mut shop, 1, 160.0, 2.0));
    let records = effects.into_iter().filter_map(|effect| match effect {
        Effect::Record(record) => Some(*record),
        _ => None,
    });
    (shop, records.collect())
}

#[test]
fn a_plan_for_trouble_that_passes_by_itself_was_wrong() {
    let (mut shop, _) = surged("", &scaled(2));
    assert_eq!(end(&shop), (None, None));
    minutes(&mut shop, 5, 40.0, 2.0);
    assert_eq!(
        end(&shop),
        (Some(OutcomeKind::Recovered), Some(Grade::Wrong))
    );
}

#[test]
fn a_plan_was_right_only_if_a_person_moved_the_same_value_the_same_way() {
    let other_setting = scaled(2).replace("a: '1'", "a: '2'");
    for (text, grade) in [
        (scaled(12), Some(Grade::Right)),
        (scaled(1), None),
        (other_setting, None),
    ] {
        let (mut shop, _) = surged("", &scaled(2));
        shop.push(THIRD, "by hand", &text);
        commit(&mut shop, &text);
        minutes(&mut shop, 5, 20.0, 2.0);
        let (outcome, found) = end(&shop);
        assert!(outcome.is_some(), "{text}");
        assert_eq!(found, grade, "{text}");
    }
}

#[test]
fn one_record_gives_the_same_plan_from_the_same_files_and_holds_none_of_them() {
    for more in ["", ", mode: auto"] {
        let (shop, records) = surged(more, &scaled(2));
        assert_eq!(records.len(), 1, "{more}");
        let stored = serde_json::to_string(&records[0]).unwrap();
        assert!(!stored.contains("configMapRef"), "{stored}");
        let record: Record = serde_json::from_str(&stored).unwrap();
        let replay = |text: &str| record.replay(&history(text), |_| Err(String::new()));
        let planned = Decided::Plan(Box::new(incident(&shop).plan.unwrap()));
        assert_eq!(record.decided, planned);
        assert_eq!(replay(&scaled(2)).unwrap(), planned);
        assert_ne!(replay(&scaled(3)).unwrap(), planned);
    }
}

#[test]
fn an_escalation_has_a_record_too() {
    let without_web = scaled(2).replace("name: web}\nspec", "name: other}\nspec");
    let (shop, records) = surged(", mode: auto", &without_web);
    let outcome = incident(&shop).outcome.unwrap();
    assert_eq!(outcome.kind, OutcomeKind::Escalated, "{outcome:?}");
    let record = records.last().unwrap();
    let again = record.replay(&history(&without_web), |_| Err(String::new()));
    assert!(matches!(&again, Ok(it @ Decided::Escalation { .. }) if *it == record.decided));
}
