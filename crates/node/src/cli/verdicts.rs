//! The verdicts of `regraft report`, as a person reads them.

use super::page::Page;
use super::table::{Width, table};
use regraft_api::{GroupVerdict, Trust, Verdict, age, span};
use regraft_model::Timestamp;
use regraft_model::text::counted;
use std::collections::BTreeMap;

/// A table of the applications that had incidents, and the details of each. One application alone is always shown.
pub(super) fn write(out: &mut Page, verdicts: &[Verdict], now: Timestamp, width: Width) {
    let (mut shown, quiet): (Vec<_>, Vec<_>) = verdicts
        .iter()
        .partition(|verdict| verdict.incidents > 0 || verdicts.len() == 1);
    shown.sort_by_key(|verdict| verdict.trust);
    if !verdicts.is_empty() {
        out.heading("Is auto mode safe?");
    }
    if shown.len() > 1 {
        let rows = shown.iter().map(|verdict| {
            [
                verdict.application.to_string(),
                verdict.mode.to_string(),
                verdict.trust.to_string(),
                age(verdict.watched_since.unwrap_or_default(), now),
                verdict.precision(),
                span(verdict.saved_ms),
            ]
        });
        out.indented(&table(
            width,
            [
                "APPLICATION",
                "MODE",
                "VERDICT",
                "WATCHED",
                "RIGHT",
                "WOULD HAVE SAVED",
            ],
            rows,
        ));
    }
    let group = GroupVerdict::of(verdicts);
    if group.applications.len() > 1 {
        out.line(&format!(
            "  The {} applications with graded repairs, taken together: {}. Correct repairs: {}",
            group.applications.len(),
            group.trust,
            group.precision()
        ));
    }
    if !quiet.is_empty() {
        let quiet = counted(quiet.len(), "application");
        out.line(&format!(
            "  {quiet} had no incident that has ended, so regraft cannot tell yet whether auto mode is safe there. Use `-a NAME` to see one of them."
        ));
    }
    for verdict in shown {
        details(out, verdict, now);
    }
}

fn details(out: &mut Page, verdict: &Verdict, now: Timestamp) {
    out.heading(&format!(
        "{} ({} mode): {}",
        verdict.application, verdict.mode, verdict.trust
    ));
    let watched = verdict
        .watched_since
        .map_or_else(|| "an unknown time".to_owned(), |since| age(since, now));
    let unknown = (verdict.unknown > 0).then(|| format!("; {} without a grade", verdict.unknown));
    let wrong = Vec::from_iter(verdict.wrong.iter().map(|id| id.as_str())).join(", ");
    let saved = (verdict.saved_ms > 0).then(|| {
        format!(
            "{} of waiting for repairs, if auto mode had been on",
            span(verdict.saved_ms)
        )
    });
    for (head, text) in [
        (
            "Watched",
            format!(
                "for {watched}, with {}",
                counted(verdict.incidents as usize, "incident")
            ),
        ),
        ("Planned", counts(&verdict.plans)),
        ("Right", verdict.precision() + &unknown.unwrap_or_default()),
        ("Wrong", wrong),
        ("Would save", saved.unwrap_or_default()),
        ("Blocked by", counts(&verdict.held_back)),
    ] {
        if !text.is_empty() {
            out.row(&format!("  {head:<12}"), &text);
        }
    }
    if let Some(change) = &verdict.change {
        let lead = match verdict.trust {
            Trust::Safe => "To turn auto on",
            Trust::TooFew => "To turn auto on anyway",
            Trust::Unsafe => "Review the wrong repairs first. To turn auto on anyway",
        };
        out.line(&format!("  {lead}, write this in {}:", change.place));
        change
            .yaml
            .lines()
            .for_each(|line| out.whole(&format!("    {line}")));
    }
}

fn counts(counts: &BTreeMap<String, u32>) -> String {
    let each = counts
        .iter()
        .map(|(what, count)| format!("{what} ({})", counted(*count as usize, "time")));
    Vec::from_iter(each).join(", ")
}
