//! Quantities of Kubernetes, such as `500m` and `1.5Gi`.

use serde_json::Value;

/// The suffixes that stand for a power of 1000, and with an `i` for one of 1024.
const POWERS: [&str; 6] = ["k", "M", "G", "T", "P", "E"];

/// The amount in the base unit: bytes or cores. `None` unless the text is a non-negative quantity.
#[must_use]
pub fn parse(text: &str) -> Option<f64> {
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let power = |name: &str| (1..).zip(POWERS).find(|(_, suffix)| *suffix == name);
    let times = match &text[number.len()..] {
        "" => 1.0,
        "n" => 1e-9,
        "u" => 1e-6,
        "m" => 1e-3,
        "Ki" => 1024.0,
        "ki" => return None,
        unit => match unit.strip_suffix('i') {
            Some(name) => 1024f64.powi(power(name)?.0),
            None => 1000f64.powi(power(unit)?.0),
        },
    };
    let amount = number.parse::<f64>().ok()? * times;
    (amount.is_finite() && amount >= 0.0).then_some(amount)
}

/// Parses a field that holds a string or a number.
#[must_use]
pub fn of(value: &Value) -> Option<f64> {
    match value {
        Value::String(text) => parse(text),
        other => other.as_f64().filter(|amount| *amount >= 0.0),
    }
}
