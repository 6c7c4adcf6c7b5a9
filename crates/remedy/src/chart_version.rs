//! By default, Flux ignores the edit of a chart in Git until the chart's version changes. So such a repair raises it.

use crate::case::Case;
use crate::partial::{text_after, version};
use crate::splice::{edit_of, push};
use regraft_model::Edit;
use regraft_model::plan::Part;
use regraft_model::source::links::resolved;
use std::ops::Range;

/// An edit that would not reach the cluster by itself.
pub(crate) struct Ignored<'a> {
    pub(crate) path: &'a str,
    /// The path of `Chart.yaml`.
    pub(crate) chart: String,
}

/// The first of these edits that Flux would ignore.
pub(crate) fn ignored<'a>(case: &Case<'_>, edits: &'a [Edit]) -> Option<Ignored<'a>> {
    let recipe = case.application.recipe()?;
    let ignored = edits
        .iter()
        .find(|edit| recipe.needs_new_version(&edit.path))?;
    let chart = resolved(recipe.source.paths.first()?, "Chart.yaml");
    let changes_version = |edit: &Edit| {
        let old = &version(case.history, &chart, edit.before.as_ref()?)?.bytes;
        let new = text_after(case.history, edit)?.bytes;
        Some(old[version_in(old)?] != new[version_in(&new)?])
    };
    let edit = edits.iter().find(|edit| edit.path == chart);
    (edit.and_then(changes_version) != Some(true)).then_some(Ignored {
        path: &ignored.path,
        chart,
    })
}

/// The edit of `Chart.yaml` that lets these edits arrive; none if they need none, or change that file themselves.
pub(crate) fn raised(case: &Case<'_>, edits: &[Edit]) -> Option<Edit> {
    // Members before format 5 would drop it from the plan.
    case.incident.details.as_ref()?;
    let chart = ignored(case, edits)?.chart;
    if edits.iter().any(|edit| edit.path == chart) {
        return None;
    }
    let file = version(case.history, &chart, &case.history.tip.file(&chart)?.blob)?;
    let (digits, text) = next_number(&file.bytes)?;
    let mut parts = Vec::new();
    push(&mut parts, file, 0..digits.start);
    parts.push(Part::New { text });
    push(&mut parts, file, digits.end..file.bytes.len());
    edit_of(&chart, &[file], parts)
}

/// The line of a chart's version, without its build metadata and its comment.
fn version_in(chart: &[u8]) -> Option<Range<usize>> {
    let starts_line =
        |at: &usize| *at == 0 || chart[at - 1] == b'\n' || chart[..*at] == *"\u{feff}".as_bytes();
    let start = (0..chart.len())
        .filter(starts_line)
        .find(|at| chart[*at..].starts_with(b"version:"))?;
    let line = chart[start..]
        .iter()
        .take_while(|byte| !b"\n#+".contains(byte));
    Some(start..start + line.count())
}

/// The last number of a chart's version, and its successor.
fn next_number(chart: &[u8]) -> Option<(Range<usize>, String)> {
    let line = version_in(chart)?;
    let end = line.start + chart[line.clone()].iter().rposition(u8::is_ascii_digit)? + 1;
    let start = chart[..end]
        .iter()
        .rposition(|byte| !byte.is_ascii_digit())?
        + 1;
    let number: u64 = str::from_utf8(&chart[start..end]).ok()?.parse().ok()?;
    Some((start..end, number.checked_add(1)?.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_number_of_the_charts_own_version_rises() {
        for (chart, expected) in [
            (
                "name: a\nversion: 0.2.0\n",
                Some("name: a\nversion: 0.2.1\n"),
            ),
            (
                "\u{feff}version: '1.9.9' # 3\r\n",
                Some("\u{feff}version: '1.9.10' # 3\r\n"),
            ),
            ("version: 1.0.0-rc.1+b7", Some("version: 1.0.0-rc.2+b7")),
            ("appVersion: 2\ndependencies:\n  - version: 3\n", None),
            ("version: next\nappVersion: 2\n", None),
        ] {
            let raised = next_number(chart.as_bytes()).map(|(digits, text)| {
                format!("{}{text}{}", &chart[..digits.start], &chart[digits.end..])
            });
            assert_eq!(raised.as_deref(), expected);
        }
    }
}
