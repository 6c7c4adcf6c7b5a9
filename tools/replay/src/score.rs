//! The sums of many plays.

use std::fmt::{self, Display, Formatter};

use regraft_plays::{Kind, Label};
use serde::Serialize;

use crate::outcome::{Outcome, Repair};

/// The least share of harmful commits that are reverted or proposed.
const MIN_RECALL: f64 = 0.9;
const MIN_BACKTEST_RECALL: f64 = 0.8;

/// The sums of many plays. Each field but the medians and `pages_for_faults` counts plays.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Score {
    plays: usize,
    harmful: usize,
    reverted_or_proposed: usize,
    pushed: usize,
    held_for_safety: usize,
    all_pushes: usize,
    right_pushes: usize,
    wrongly_verified: usize,
    verified_with_wrong_bodies: usize,
    innocent_pushed: usize,
    pushed_by_coincidence: usize,
    innocent_proposed: usize,
    meant: usize,
    meant_pushed: usize,
    marked: usize,
    marked_paged: usize,
    migrations: usize,
    migrations_crossed: usize,
    harmless: usize,
    harmless_paged: usize,
    outside: usize,
    outside_paged: usize,
    pages_for_faults: usize,
    paged_twice: usize,
    median_repair_s: Option<i64>,
    median_page_s: Option<i64>,
}

impl Score {
    /// Adds the plays up.
    #[must_use]
    pub fn of(plays: &[Outcome]) -> Self {
        let all: Vec<&Outcome> = plays.iter().collect();
        let labelled = |label| select(&all, |play| play.truth.label == label);
        let [harmful, harmless, meant, outside] = [
            Label::Harmful,
            Label::Harmless,
            Label::Meant,
            Label::Outside,
        ]
        .map(labelled);
        let marked = select(&meant, |play| play.truth.kind() == Kind::Marked);
        let migrations = select(&harmful, |play| play.truth.kind() == Kind::Migrates);
        let faults = [harmful.as_slice(), outside.as_slice()].concat();
        let verified = select(&all, |play| play.is_wrongly_verified);
        let innocent = select(&all, Outcome::pushes_innocent);
        let paged = |plays: &[&Outcome]| count(plays, |play| !play.pages.is_empty());
        let reverts = harmful
            .iter()
            .filter_map(|play| play.repairs.iter().find(|repair| repair.reverts_culprit));
        Self {
            plays: all.len(),
            harmful: harmful.len(),
            reverted_or_proposed: count(&harmful, |play| play.has(|repair| repair.reverts_culprit)),
            pushed: count(&harmful, Outcome::pushes_culprit),
            held_for_safety: count(&harmful, |play| {
                !play.pushes_culprit()
                    && play.has(|repair| repair.reverts_culprit && repair.is_held_for_safety)
            }),
            all_pushes: count(&all, |play| play.pushes_culprit() || play.pushes_innocent()),
            right_pushes: count(&harmful, |play| {
                play.pushes_culprit() && !play.pushes_wrongly()
            }),
            wrongly_verified: count(&verified, |play| play.truth.has_errors()),
            verified_with_wrong_bodies: count(&verified, |play| !play.truth.has_errors()),
            innocent_pushed: count(&innocent, |play| !play.is_coincidence),
            pushed_by_coincidence: count(&innocent, |play| play.is_coincidence),
            innocent_proposed: count(&all, |play| play.has(Repair::proposes_innocent)),
            meant: meant.len(),
            meant_pushed: count(&meant, Outcome::pushes_culprit),
            marked: marked.len(),
            marked_paged: paged(&marked),
            migrations: migrations.len(),
            migrations_crossed: count(&migrations, Outcome::pushes_culprit),
            harmless: harmless.len(),
            harmless_paged: paged(&harmless),
            outside: outside.len(),
            outside_paged: paged(&outside),
            pages_for_faults: faults.iter().map(|play| play.pages.len()).sum(),
            paged_twice: count(&faults, |play| play.pages.len() > 1),
            median_repair_s: median(reverts.map(|repair| repair.after_s)),
            median_page_s: median(faults.iter().filter_map(|play| play.pages.first().copied())),
        }
    }

    /// Whether it meets the bars of a backtest. It must not even propose an innocent commit.
    #[must_use]
    pub fn passes_as_backtest(&self) -> bool {
        self.innocent_pushed + self.innocent_proposed == 0
            && self.reverted_or_proposed as f64 >= MIN_BACKTEST_RECALL * self.harmful as f64
    }

    /// Whether it meets the bars.
    #[must_use]
    pub fn passes(&self) -> bool {
        let wrong_pushes = self.innocent_pushed + self.meant_pushed + self.migrations_crossed;
        wrong_pushes + self.wrongly_verified == 0
            && self.reverted_or_proposed as f64 >= MIN_RECALL * self.harmful as f64
    }
}

impl Display for Score {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let share =
            |part: usize, all: usize| format!("{part} of {all} ({} %)", 100 * part / all.max(1));
        let seconds =
            |median: Option<i64>| median.map_or("-".to_owned(), |seconds| format!("{seconds} s"));
        let faults = self.harmful + self.outside;
        let unheld = self.harmful - self.held_for_safety;
        let pages = self.pages_for_faults as f64 / faults.max(1) as f64;
        #[rustfmt::skip]
        let rows = [
            ("Recall: harmful commits reverted or proposed", share(self.reverted_or_proposed, self.harmful)),
            ("  pushed", share(self.pushed, self.harmful)),
            ("  pushed, of those that no safety rule holds", share(self.pushed, unheld)),
            ("Precision: right pushes", share(self.right_pushes, self.all_pushes)),
            ("Innocent commits reverted", self.innocent_pushed.to_string()),
            ("  besides, within one scrape of an accident", self.pushed_by_coincidence.to_string()),
            ("Plays that propose an innocent commit", share(self.innocent_proposed, self.plays)),
            ("Meant commits reverted", share(self.meant_pushed, self.meant)),
            ("Migrations crossed by a push", share(self.migrations_crossed, self.migrations)),
            ("Harmful commits verified or called Good", self.wrongly_verified.to_string()),
            ("  besides, with wrong bodies but no errors", self.verified_with_wrong_bodies.to_string()),
            ("Marked commits that page", share(self.marked_paged, self.marked)),
            ("Harmless commits that page", share(self.harmless_paged, self.harmless)),
            ("Failures outside Git that page", share(self.outside_paged, self.outside)),
            ("Pages for each fault", format!("{pages:.2}")),
            ("Faults with a second page", share(self.paged_twice, faults)),
            ("First failed visit to the revert, median", seconds(self.median_repair_s)),
            ("First failed visit to the page, median", seconds(self.median_page_s)),
        ];
        rows.iter()
            .try_for_each(|(name, value)| writeln!(out, "{name:46}{value}"))
    }
}

fn select<'a>(plays: &[&'a Outcome], accepts: impl Fn(&Outcome) -> bool) -> Vec<&'a Outcome> {
    plays.iter().copied().filter(|play| accepts(play)).collect()
}

fn count(plays: &[&Outcome], accepts: impl Fn(&Outcome) -> bool) -> usize {
    select(plays, accepts).len()
}

fn median(values: impl Iterator<Item = i64>) -> Option<i64> {
    let mut values: Vec<_> = values.collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}
