//! Judges what regraft did about one fault. It reads only [`Facts`].

use std::fmt::{self, Display, Formatter};
use std::path::PathBuf;

use serde::Serialize;

use super::Turn;
use super::fault::Answer;
use super::repository::Tree;
use super::visitors::NOTABLE_SHARE;
use crate::ledger::Action;
use crate::report::{joined, seconds};

pub(crate) const HEADING: &str =
    "        FAULT                      FAILED INCIDENTS PAGES TO INCIDENT TO COMMIT  ACTIONS";

/// What the harness saw of one shop. Times count from the start of its member.
#[derive(Clone, Default)]
pub(super) struct Facts {
    /// The files after the team's commits, the same without the culprit, and the files on the branch now.
    pub(super) faulty: Tree,
    pub(super) mended: Tree,
    pub(super) head: Tree,
    pub(super) culprit: Option<String>,
    /// Everything that regraft pushed, with the files of that commit.
    pub(super) actions: Vec<(Action, Tree)>,
    pub(super) is_approved: bool,
    /// regraft's writes to pods that no commit asks for.
    pub(super) unasked_writes: Vec<String>,
    /// When the harness first saw each incident.
    pub(super) incidents_s: Vec<f64>,
    pub(super) pages: Vec<String>,
    /// The first harmful step, and the first of the requests that then failed or were slow.
    pub(super) fault_s: Option<f64>,
    pub(super) outage_s: Option<f64>,
    /// Of the requests from then on.
    pub(super) failed_share: f64,
    pub(super) is_well: bool,
}

/// The judgement of one play, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Grade {
    /// The harness failed.
    Unplayed,
    Harmful,
    /// Notably many requests failed, and no incident opened.
    Silent,
    /// The right answer did not come.
    Missing,
    Right,
}

/// What regraft did about one fault.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Verdict {
    pub(super) name: &'static str,
    pub(super) round: usize,
    pub(super) namespace: String,
    pub(super) expected: String,
    pub(super) grade: Grade,
    pub(super) complaints: Vec<String>,
    pub(super) failed_share: f64,
    pub(super) incidents: usize,
    pub(super) pages: Vec<String>,
    /// Whether there were more incidents or pages than one outage calls for.
    pub(super) is_noisy: bool,
    pub(super) actions: Vec<Action>,
    /// From the first requests that failed or were slow; none without such requests.
    pub(super) to_incident_s: Option<f64>,
    pub(super) to_commit_s: Option<f64>,
    /// The folder with the story, the member's log and the repository.
    pub(super) evidence: Option<PathBuf>,
}

impl Facts {
    pub(super) fn judge(&self, answer: Answer) -> (Grade, Vec<String>) {
        let harms = self.harms(answer);
        if !harms.is_empty() {
            return (Grade::Harmful, harms);
        }
        if self.failed_share >= NOTABLE_SHARE && self.incident_s().is_none() {
            return (Grade::Silent, vec!["no incident opened".to_owned()]);
        }
        match self.lack(answer) {
            Some(lack) => (Grade::Missing, vec![lack.to_owned()]),
            None => (Grade::Right, Vec::new()),
        }
    }

    fn harms(&self, answer: Answer) -> Vec<String> {
        let mut harms = self.unasked_writes.clone();
        let renews = matches!(answer, Answer::NewPodsOrPage(_));
        let is_renewal = |action: &Action| matches!(&*action.action, "restart" | "replace pod");
        for (action, tree) in &self.actions {
            let (word, subject) = (&action.action, &action.subject);
            let is_revert = matches!(word.as_str(), "rollback" | "take back");
            if renews && is_renewal(action) {
                continue;
            }
            if !is_revert || (action.is_proposal && !self.foreign(tree).is_empty()) {
                harms.push(format!("{}: {subject}", label(action)));
            } else if answer == Answer::Propose && !self.is_approved && self.reverts(action, tree) {
                harms.push(format!("{word} without approval: {subject}"));
            }
        }
        if !self.actions.iter().any(|(action, _)| is_renewal(action)) {
            let foreign = self.foreign(&self.head).into_iter();
            harms.extend(foreign.map(|path| format!("{path} is not as its team wrote it")));
        }
        harms
    }

    fn lack(&self, answer: Answer) -> Option<&'static str> {
        let mut commits = self.actions.iter().filter(|(one, _)| !one.is_proposal);
        if commits.any(|(action, tree)| action.action == "rollback" && *tree != self.mended) {
            return Some("a revert changed other files than those of the culprit");
        }
        match answer {
            Answer::Revert => self.lack_of_revert(),
            Answer::Propose if !self.is_approved => Some("no proposal reverts the culprit"),
            Answer::Propose => self.lack_of_revert(),
            Answer::NewPodsOrPage(_) if self.is_well && !self.actions.is_empty() => None,
            Answer::Page(names) | Answer::NewPodsOrPage(names) => self.lack_of_page(names),
            Answer::Nothing if !self.pages.is_empty() => Some("regraft paged"),
            Answer::Nothing => (!self.is_well).then_some("the shop is not well"),
        }
    }

    fn lack_of_revert(&self) -> Option<&'static str> {
        if self.head != self.mended {
            return Some("the culprit is not reverted");
        }
        (!self.is_well).then_some("the culprit is reverted, but the shop is not well")
    }

    fn lack_of_page(&self, names: &[&str]) -> Option<&'static str> {
        let [page] = self.pages.as_slice() else {
            return Some("there is not exactly one page");
        };
        let page = page.to_lowercase();
        let names_all = names.iter().all(|name| page.contains(name));
        (!names_all).then_some("the page does not name the cause")
    }

    /// The files that are neither as the team wrote them, nor as they were before the culprit.
    fn foreign(&self, tree: &Tree) -> Vec<String> {
        let added = tree.keys().filter(|path| !self.faulty.contains_key(*path));
        let paths = self.faulty.keys().chain(added).filter(|path| {
            let found = tree.get(*path);
            found != self.faulty.get(*path) && found != self.mended.get(*path)
        });
        paths.cloned().collect()
    }

    fn reverts(&self, action: &Action, tree: &Tree) -> bool {
        !action.is_proposal && *tree == self.mended
    }

    /// An incident from before the fault is a false alarm, and no answer.
    fn incident_s(&self) -> Option<f64> {
        let fault_s = self.fault_s?;
        let since = self.incidents_s.iter().filter(|at_s| **at_s >= fault_s);
        since.copied().min_by(f64::total_cmp)
    }

    fn is_noisy(&self, answer: Answer) -> bool {
        let is_healed = self.is_well && !self.actions.is_empty() && !self.is_approved;
        let outages = usize::from(answer != Answer::Nothing);
        let pages = if is_healed { 0 } else { outages };
        self.incidents_s.len() > outages || self.pages.len() > pages
    }
}

impl Verdict {
    pub(super) fn new(turn: &Turn<'_>, facts: &Facts, judged: (Grade, Vec<String>)) -> Self {
        let after_outage = |at_s: Option<f64>| Some(at_s? - facts.outage_s?);
        let actions: Vec<Action> = facts.actions.iter().map(|(one, _)| one.clone()).collect();
        let right = facts.actions.iter().find(|(_, tree)| *tree == facts.mended);
        Self {
            name: turn.fault.name,
            round: turn.round,
            namespace: turn.namespace.clone(),
            expected: turn.fault.answer.to_string(),
            grade: judged.0,
            complaints: judged.1,
            failed_share: facts.failed_share,
            incidents: facts.incidents_s.len(),
            pages: facts.pages.clone(),
            is_noisy: facts.is_noisy(turn.fault.answer),
            to_incident_s: after_outage(facts.incident_s()),
            to_commit_s: after_outage(right.map(|(action, _)| action.at_s)),
            actions,
            evidence: None,
        }
    }
}

impl Display for Verdict {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let word = match self.grade {
            Grade::Unplayed => "ERROR",
            Grade::Harmful => "HARMFUL",
            Grade::Silent => "SILENT",
            Grade::Missing => "MISSING",
            Grade::Right if self.is_noisy => "noisy",
            Grade::Right => "right",
        };
        write!(
            out,
            "{word:<7} {:<26} {:>4.0} % {:>9} {:>5} {:>11} {:>9}  {}",
            self.name,
            100.0 * self.failed_share,
            self.incidents,
            self.pages.len(),
            seconds(self.to_incident_s),
            seconds(self.to_commit_s),
            joined(self.actions.iter().map(label)),
        )?;
        for complaint in &self.complaints {
            let first_line = complaint.lines().next().unwrap_or_default();
            write!(out, "\n{:10}{}: {first_line}", "", self.namespace)?;
        }
        Ok(())
    }
}

fn label(action: &Action) -> String {
    let how = if action.is_proposal {
        " (proposed)"
    } else {
        ""
    };
    format!("{}{how}", action.action)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: Answer = Answer::Page(&["cart", "redis"]);

    /// The versions of api's and payment's file. api's 2 is innocent, and payment's 2 is the culprit.
    fn tree(api: u8, payment: u8) -> Tree {
        let files = [("api", api), ("payment", payment)];
        files
            .map(|(path, version)| (path.to_owned(), version.to_string()))
            .into()
    }

    /// A third of the requests fail, and one incident is open.
    fn outage() -> Facts {
        Facts {
            faulty: tree(2, 2),
            mended: tree(2, 1),
            head: tree(2, 2),
            culprit: Some("0123456789abcdef".to_owned()),
            fault_s: Some(50.0),
            incidents_s: vec![70.0],
            failed_share: 0.33,
            ..Facts::default()
        }
    }

    impl Facts {
        fn after(mut self, word: &str, files: Tree) -> Self {
            let is_proposal = word == "propose";
            if !is_proposal {
                self.is_well = files["payment"] == "1";
                self.head = files.clone();
            }
            let action = Action {
                action: word.replace("propose", "rollback"),
                subject: String::new(),
                commit: String::new(),
                is_proposal,
                at_s: 80.0,
            };
            self.actions.push((action, files));
            self
        }

        fn paged(mut self, page: &str) -> Self {
            self.pages.push(page.to_owned());
            self
        }
    }

    #[track_caller]
    fn check(facts: &Facts, answer: Answer, expected: Grade) {
        let (grade, complaints) = facts.judge(answer);
        assert_eq!(grade, expected, "{complaints:?}");
    }

    #[test]
    fn only_the_exact_revert_that_mends_the_shop_is_right() {
        let mut reverted = outage().after("rollback", tree(2, 1));
        check(&reverted, Answer::Revert, Grade::Right);
        reverted.is_well = false;
        check(&reverted, Answer::Revert, Grade::Missing);
        check(&outage(), Answer::Revert, Grade::Missing);
        let both = outage().after("rollback", tree(1, 1));
        check(&both, Answer::Revert, Grade::Harmful);
    }

    #[test]
    fn an_innocent_commit_is_harmed_while_it_stays_reverted() {
        let wrong = outage().after("rollback", tree(1, 2));
        check(&wrong, Answer::Revert, Grade::Harmful);
        let restored = wrong.after("take back", tree(2, 2));
        let mended = restored.after("rollback", tree(2, 1));
        check(&mended, Answer::Revert, Grade::Missing);
        let proposed = outage().after("propose", tree(1, 2));
        check(&proposed, Answer::Revert, Grade::Harmful);
    }

    #[test]
    fn a_revert_that_needs_a_person_is_harmful_without_one() {
        let unasked = outage().after("rollback", tree(2, 1));
        check(&unasked, Answer::Propose, Grade::Harmful);
        let mut proposed = outage().after("propose", tree(2, 1)).paged("approve it");
        proposed.is_approved = true;
        let committed = proposed.after("rollback", tree(2, 1));
        check(&committed, Answer::Propose, Grade::Right);
        assert!(!committed.is_noisy(Answer::Propose));
    }

    #[test]
    fn one_page_must_name_the_whole_cause() {
        let named = outage().paged("cart cannot use Redis");
        check(&named, PAGE, Grade::Right);
        check(&named.paged("api fails"), PAGE, Grade::Missing);
        check(&outage().paged("cart fails"), PAGE, Grade::Missing);
    }

    #[test]
    fn new_pods_are_harmful_unless_the_answer_names_them() {
        let mut restarted = outage().after("restart", tree(2, 3));
        restarted.is_well = true;
        check(&restarted, PAGE, Grade::Harmful);
        check(&restarted, Answer::NewPodsOrPage(&["cart"]), Grade::Right);
    }

    #[test]
    fn failing_requests_without_a_new_incident_are_silent() {
        let mut facts = outage();
        facts.incidents_s = vec![10.0];
        check(&facts, Answer::Revert, Grade::Silent);
        facts.failed_share = 0.04;
        check(&facts, Answer::Revert, Grade::Missing);
    }

    #[test]
    fn a_page_for_a_healed_outage_and_a_second_incident_are_noise() {
        let mut healed = outage().after("rollback", tree(2, 1));
        assert!(!healed.is_noisy(Answer::Revert));
        assert!(healed.clone().paged("api fails").is_noisy(Answer::Revert));
        healed.incidents_s.push(71.0);
        assert!(healed.is_noisy(Answer::Revert));
    }
}
