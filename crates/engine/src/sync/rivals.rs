//! Fields that somebody else writes again each time they are put back.
//!
//! regraft restores drift at once. A field that comes back a few times in a row is a program's work, and regraft leaves it. The
//! next apply notes that in the object (`model::ownership`), where it holds until Git changes the field. Assumptions: the counts
//! here can be lost; that costs a few more writes.

use regraft_model::field::Step;
use regraft_model::ownership::LEFT_FIELDS_ANNOTATION;
use regraft_model::{FieldPath, ObjectKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// How often a field is put back before it is left to whoever writes it. With the pauses between, some ten seconds: a
/// person who tries the same again has seen by then that it does not last.
const MAX_ROUNDS: u32 = 4;
/// Most fields that are remembered for one target; beyond it they are put back like any other.
const MAX_FIELDS: usize = 1000;

/// Who writes what we write.
#[derive(Debug, Default)]
pub(super) struct Rivals {
    rounds: BTreeMap<(ObjectKey, String), Rounds>,
    ceded: BTreeMap<ObjectKey, BTreeSet<FieldPath>>,
}

#[derive(Debug)]
struct Rounds {
    times: u32,
    last: Timestamp,
}

impl Rivals {
    /// Takes in what is put back now. Returns the fields that are left to others from here on.
    pub(super) fn note(
        &mut self,
        now: Timestamp,
        window_ms: i64,
        differs: &[(ObjectKey, Vec<String>)],
    ) -> Vec<(ObjectKey, FieldPath)> {
        self.rounds
            .retain(|_, rounds| now.millis_since(rounds.last) < window_ms);
        let mut ceded = Vec::new();
        for (object, paths) in differs {
            for path in paths.iter().filter(|path| !is_left_fields(path)) {
                let place = (object.clone(), path.clone());
                if self.rounds.len() >= MAX_FIELDS && !self.rounds.contains_key(&place) {
                    continue;
                }
                let rounds = self.rounds.entry(place);
                let rounds = rounds.or_insert(Rounds {
                    times: 0,
                    last: now,
                });
                (rounds.times, rounds.last) = (rounds.times + 1, now);
                if rounds.times > MAX_ROUNDS
                    && let Ok(path) = FieldPath::parse(path)
                {
                    ceded.push((object.clone(), path));
                }
            }
        }
        self.rounds.retain(|_, rounds| rounds.times <= MAX_ROUNDS);
        for (object, path) in &ceded {
            self.ceded
                .entry(object.clone())
                .or_default()
                .insert(path.clone());
        }
        ceded
    }

    /// The fields that are left to others, until their objects say so.
    pub(super) fn ceded(&self) -> &BTreeMap<ObjectKey, BTreeSet<FieldPath>> {
        &self.ceded
    }

    /// The objects name the fields that are left to others now.
    pub(super) fn forget_ceded(&mut self) {
        self.ceded.clear();
    }

    /// The server found an object equal to Git: it only spells some values differently.
    pub(super) fn forget_rounds(&mut self, object: &ObjectKey) {
        self.rounds.retain(|(key, _), _| key != object);
    }

    /// Git, or its configuration, says something else: nobody has written against that yet.
    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }
}

/// Whether an object that differs in these paths needs more than a note of the fields that are left to others.
pub(super) fn is_drift(paths: &[String]) -> bool {
    !matches!(paths, [only] if is_left_fields(only))
}

fn is_left_fields(path: &str) -> bool {
    let steps = ["metadata", "annotations", LEFT_FIELDS_ANNOTATION];
    let steps = steps.map(|name| Step::Field(name.to_owned()));
    FieldPath::parse(path).is_ok_and(|path| path.steps() == steps)
}

/// That a field is left to whoever writes it.
pub(super) fn left_to_others(object: &ObjectKey, path: &FieldPath) -> String {
    format!(
        "{object}: something in the cluster writes {path} again each time regraft restores it; regraft leaves the field until \
         Git changes it"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_ceded_after_a_few_rounds_in_a_row() {
        let object = ObjectKey::default();
        let differs = |path: &str| vec![(object.clone(), vec![path.to_owned()])];
        let mut rivals = Rivals::default();
        for round in 0..i64::from(MAX_ROUNDS) {
            assert_eq!(rivals.note(Timestamp(round), 100, &differs(".spec.a")), []);
        }
        assert_eq!(
            rivals.note(Timestamp(9), 100, &differs(".spec.b")),
            [],
            "another field"
        );
        let ceded = rivals.note(Timestamp(10), 100, &differs(".spec.a"));
        assert_eq!(
            ceded,
            [(object.clone(), FieldPath::parse(".spec.a").unwrap())]
        );
        assert_eq!(rivals.ceded()[&object].len(), 1);
        rivals.reset();
        assert!(rivals.ceded().is_empty());
    }

    #[test]
    fn what_comes_back_now_and_then_is_put_back_for_ever() {
        let mut rivals = Rivals::default();
        let differs = [(ObjectKey::default(), vec![".spec.a".to_owned()])];
        for at in 0..20 {
            assert_eq!(rivals.note(Timestamp(at * 100), 100, &differs), []);
        }
    }
}
