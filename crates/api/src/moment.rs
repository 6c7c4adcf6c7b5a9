//! Moments in documents, as people and their programs read them.

use regraft_model::time::Timestamp;
use serde_json::Value;

/// Every field of a document that is a moment.
const MOMENTS: [&str; 17] = [
    "appliedAt",
    "at",
    "confirmedAt",
    "deadline",
    "endedAt",
    "expiresAt",
    "grantedAt",
    "knownSince",
    "openedAt",
    "phaseSince",
    "recordedAt",
    "since",
    "startedAt",
    "stateSince",
    "takenAt",
    "verifiedAt",
    "wait",
];

/// Moments that were published as numbers, and stay so; each has its text in a field of its own.
const NUMBERS: [(&str, &str); 1] = [("committedAt", "committedTime")];

/// The document with its moments as people and their programs read them: RFC 3339, `null` when they never were.
#[must_use]
pub fn for_people(mut document: Value) -> Value {
    moments(&mut document);
    document
}

fn moments(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(moments),
        Value::Object(map) => {
            for (name, value) in map.iter_mut() {
                match value.as_i64().filter(|_| MOMENTS.contains(&name.as_str())) {
                    Some(ms) => *value = text(ms),
                    None => moments(value),
                }
            }
            for (number, name) in NUMBERS {
                if let Some(value) = map.get(number) {
                    let text = value.as_i64().map_or(Value::Null, text);
                    map.insert(name.to_owned(), text);
                }
            }
        }
        _ => {}
    }
}

fn text(ms: i64) -> Value {
    match ms {
        0 => Value::Null,
        ms => Value::String(Timestamp(ms).to_rfc3339()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn moments_are_printed_as_rfc_3339_at_any_depth() {
        let document = json!([{"name": "shop", "appliedAt": 1_800_000_000_000_i64, "since": 0, "verifiedAt": null,
            "applied": 1_800_000_000_000_i64, "targets": {"since": [{"at": 1_800_000_000_250_i64}]}}]);
        assert_eq!(
            for_people(document),
            json!([{"name": "shop", "appliedAt": "2027-01-15T08:00:00.000Z", "since": null, "verifiedAt": null,
                "applied": 1_800_000_000_000_i64, "targets": {"since": [{"at": "2027-01-15T08:00:00.250Z"}]}}])
        );
    }

    #[test]
    fn a_moment_that_was_published_as_a_number_has_its_text_beside_it() {
        let document = json!([{"committedAt": 1_800_000_000_000_i64}, {"committedAt": null}, {"phase": "Open"}]);
        assert_eq!(
            for_people(document),
            json!([
                {"committedAt": 1_800_000_000_000_i64, "committedTime": "2027-01-15T08:00:00.000Z"},
                {"committedAt": null, "committedTime": null},
                {"phase": "Open"},
            ])
        );
    }
}
