//! Plays the faults of the shops that share one member, from the first commit to the verdicts.

use std::path::Path;
use std::sync::MutexGuard;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::fault::{Answer, Edit, Step};
use super::live::LiveShop;
use super::member::ShopMember;
use super::repository::{Files, tree};
use super::verdict::{Facts, Grade, Verdict};
use super::visitors::WINDOW_S;
use super::{Options, Shared, Turn};
use crate::play::Keep;
use crate::schedule::locked;
use crate::story;

const TICK: Duration = Duration::from_secs(1);
/// The shops must be well, verified and warm this long after their warm-up could have ended.
const START_BOUND_S: f64 = 300.0;
/// The faults of one member begin this far apart, so each begins before the earlier ones are repaired.
const FAULT_GAP_S: f64 = 4.0;
/// Each push of regraft extends a play, up to this many times the bound of an answer.
const MAX_BOUNDS: f64 = 3.0;
/// By default, Flux waits this long for the pods of a bad release before it applies the repair.
const HELM_WAIT_S: f64 = 300.0;
/// By hand, a fault has shown once its shop was unwell for this long: longer than any good rollout takes.
const SHOWN_S: f64 = 25.0;
/// A push fails if regraft pushed in the same moment.
const PUSH_ATTEMPTS: usize = 3;

struct Play<'a> {
    // Dropped first, so that it sees no shop go.
    member: ShopMember<'a>,
    shops: Vec<Shop<'a>>,
    options: Options,
}

/// One shop on its way through its fault.
struct Shop<'a> {
    turn: &'a Turn<'a>,
    live: LiveShop<'a>,
    files: Files,
    facts: Facts,
    steps: std::slice::Iter<'a, Step>,
    /// When the next step is due, or the last one was over.
    due_s: f64,
    well_since_s: Option<f64>,
    settled_since_s: Option<f64>,
    unwell_s: f64,
    /// By hand: when a person undid the fault.
    undone_s: Option<f64>,
}

/// Gives a verdict for each turn. Those that are not plainly right keep a story, beside the member's log and repository.
pub(super) fn play<'a>(shared: &'a Shared<'a>, turns: &'a [Turn<'a>]) -> Vec<Verdict> {
    let first = &turns[0];
    let dir = format!("{}-{}", first.namespace, first.fault.name);
    let dir = shared.run.dir.join(dir);
    let unplayed = |error: &anyhow::Error| (Grade::Unplayed, vec![format!("{error:#}")]);
    let starting = locked(&shared.starting);
    let mut play = match Play::start(shared, turns, &dir) {
        Ok(play) => play,
        Err(error) => {
            let verdict = |turn| Verdict::new(turn, &Facts::default(), unplayed(&error));
            return turns.iter().map(verdict).collect();
        }
    };
    let played = play.warm_up(starting).and_then(|()| play.run());
    let verdicts = play.shops.iter().map(|shop| {
        let judged = played.as_ref();
        let judged = judged.map_or_else(unplayed, |()| shop.judge(play.options));
        Verdict::new(shop.turn, &shop.facts, judged)
    });
    let mut verdicts: Vec<Verdict> = verdicts.collect();
    let mut stories = String::new();
    for verdict in &mut verdicts {
        if shared.run.keep == Keep::All || verdict.grade != Grade::Right || verdict.is_noisy {
            let story = play.member.story(&verdict.namespace);
            stories += &format!("{verdict}\nright: {}\n\n{story}\n", verdict.expected);
            verdict.evidence = Some(dir.clone());
        }
    }
    drop(play);
    if stories.is_empty() {
        // What is left only takes room.
        let _ = std::fs::remove_dir_all(&dir);
    } else if let Err(error) = std::fs::write(dir.join(story::FILE), stories) {
        verdicts[0].complaints.push(format!("no story: {error}"));
    }
    verdicts
}

impl<'a> Play<'a> {
    fn start(shared: &'a Shared<'a>, turns: &'a [Turn<'a>], dir: &Path) -> Result<Self> {
        let (member, options) = (ShopMember::start(shared, turns, dir)?, shared.run.options);
        let mut shops = Vec::new();
        for turn in turns {
            let files = Files::new(&turn.fault.setup)?;
            files.write(&member.person, &turn.namespace, options, |_| true)?;
            shops.push(Shop {
                turn,
                live: LiveShop::create(shared, &turn.namespace, member.watch)?,
                files,
                facts: Facts::default(),
                steps: turn.fault.steps.iter(),
                due_s: 0.0,
                well_since_s: None,
                settled_since_s: None,
                unwell_s: 0.0,
                undone_s: None,
            });
        }
        member.add_shops()?;
        for Shop { turn, facts, .. } in &mut shops {
            facts.head = tree(&member.repository, "main", &turn.namespace)?;
            (facts.faulty, facts.mended) = (facts.head.clone(), facts.head.clone());
        }
        Ok(Self {
            member,
            shops,
            options,
        })
    }

    /// Waits until each shop has served for a while, and regraft has verified it. Others may start once all serve.
    fn warm_up(&mut self, starting: MutexGuard<'_, ()>) -> Result<()> {
        let mut starting = Some(starting);
        let warm_up_s = if self.options.by_hand {
            WINDOW_S
        } else {
            self.options.pace().warm_up_s
        };
        loop {
            let now_s = self.tick()?;
            let mut waits_for = Vec::new();
            for shop in &mut self.shops {
                let namespace = &shop.turn.namespace;
                let is_well = shop.live.is_well();
                if is_well {
                    shop.well_since_s.get_or_insert(now_s);
                }
                let is_warm = shop.well_since_s.is_some_and(|at| now_s - at >= warm_up_s);
                if is_well && is_warm && shop.live.have_jobs_run()? {
                    waits_for.extend(self.member.unverified(namespace)?);
                } else {
                    waits_for.push(format!("{namespace} does not serve"));
                }
            }
            starting.take_if(|_| self.shops.iter().all(|shop| shop.well_since_s.is_some()));
            if waits_for.is_empty() {
                return Ok(());
            }
            let is_in_time = now_s < warm_up_s + START_BOUND_S;
            ensure!(is_in_time, "before the fault: {}", waits_for.join("; "));
        }
    }

    /// Takes the steps of all shops. All are watched until the last one has its answer, or is out of time.
    fn run(&mut self) -> Result<()> {
        let began_s = self.member.watch.seconds();
        for (shop, place) in self.shops.iter_mut().zip(0..) {
            shop.due_s = began_s + FAULT_GAP_S * f64::from(place);
        }
        loop {
            let now_s = self.tick()?;
            let mut is_over = true;
            let pushes = self.shops.iter().flat_map(|shop| &shop.facts.actions);
            // Repairs wait for each other, so any push gives all shops more time.
            let pushed_s = pushes.map(|(action, _)| action.at_s).fold(0.0, f64::max);
            for shop in &mut self.shops {
                shop.take_due_steps(&self.member, self.options)?;
                shop.observe(&self.member, now_s)?;
                is_over &= shop.is_over(&self.member, self.options, now_s, pushed_s)?;
            }
            if is_over {
                break;
            }
        }
        for Shop { turn, facts, .. } in &mut self.shops {
            facts.unasked_writes = self.member.unasked_writes(&turn.namespace)?;
        }
        Ok(())
    }

    /// Lets a moment pass, reads everything again, and gives the time.
    fn tick(&mut self) -> Result<f64> {
        std::thread::park_timeout(TICK);
        self.member.refresh()?;
        for shop in &mut self.shops {
            shop.live.refresh()?;
        }
        Ok(self.member.watch.seconds())
    }
}

impl Shop<'_> {
    fn take_due_steps(&mut self, member: &ShopMember<'_>, options: Options) -> Result<()> {
        while member.watch.seconds() >= self.due_s
            && let Some(step) = self.steps.next()
        {
            self.due_s = member.watch.seconds();
            if step.harms() {
                self.facts.fault_s.get_or_insert(self.due_s);
            }
            let taken = match step {
                Step::Innocent(edit) => self.push(member, options, &[*edit], step),
                Step::Culprit(edits) => self.push(member, options, edits, step),
                Step::Wait(seconds) => {
                    self.due_s += seconds;
                    Ok(())
                }
                _ => self.live.inject(step),
            };
            taken.with_context(|| format!("at {step:?}"))?;
        }
        Ok(())
    }

    /// The subject gives nothing away.
    fn push(
        &mut self,
        member: &ShopMember<'_>,
        options: Options,
        edits: &[Edit],
        step: &Step,
    ) -> Result<()> {
        let (namespace, facts) = (&self.turn.namespace, &mut self.facts);
        let is_edited = |path: &str| edits.iter().any(|edit| edit.0 == path);
        self.files.edit(edits)?;
        member.person.pull()?;
        self.files
            .write(&member.person, namespace, options, is_edited)?;
        let application = edits[0].0.split('/').next().unwrap_or_default();
        member.person.commit(&format!("Update {application}"))?;
        let commit = publish(member)?;
        facts.head = tree(&member.repository, &commit, namespace)?;
        for (path, ..) in edits {
            let path = format!("{namespace}/{path}");
            let id = facts.head.get(&path).context("an edited file is in Git")?;
            facts.faulty.insert(path.clone(), id.clone());
            if !step.harms() {
                facts.mended.insert(path, id.clone());
            }
        }
        if step.harms() {
            facts.culprit = Some(commit);
        }
        Ok(())
    }

    /// Brings the facts up to date, and approves the right proposal.
    fn observe(&mut self, member: &ShopMember<'_>, now_s: f64) -> Result<()> {
        let (namespace, facts) = (&self.turn.namespace, &mut self.facts);
        let new = member.actions_of(namespace, facts.actions.len())?;
        if !new.is_empty() {
            facts.head = tree(&member.repository, "main", namespace)?;
            facts.actions.extend(new);
        }
        let incidents = member.incidents_of(namespace);
        facts.incidents_s = incidents.map(|(seen_s, _)| *seen_s).collect();
        facts.pages = member.pages_of(namespace);
        facts.is_well = self.live.is_well();
        if let Some(fault_s) = facts.fault_s
            && self.undone_s.is_none()
        {
            let visits = self.live.visits();
            // The window of a later failure is not full yet, so it is judged again.
            if facts
                .outage_s
                .is_none_or(|at_s| now_s - at_s < 2.0 * WINDOW_S)
            {
                facts.outage_s = visits.outage_since(fault_s);
            }
            let has_commit = facts.actions.iter().any(|(one, _)| !one.is_proposal);
            if !has_commit {
                facts.failed_share = visits.failed_since(facts.outage_s.unwrap_or(fault_s));
            }
        }
        let newest = facts.actions.last();
        if self.turn.fault.answer == Answer::Propose
            && !facts.is_approved
            && newest.is_some_and(|(action, files)| action.is_proposal && *files == facts.mended)
        {
            facts.is_approved = member.approve(namespace)?;
        }
        Ok(())
    }

    fn is_over(
        &mut self,
        member: &ShopMember<'_>,
        options: Options,
        now_s: f64,
        pushed_s: f64,
    ) -> Result<bool> {
        if self.steps.len() > 0 || now_s < self.due_s {
            return Ok(false);
        }
        if options.by_hand {
            self.undo_once_shown(member, now_s)?;
        }
        let mut incidents = member.incidents_of(&self.turn.namespace);
        let is_busy = incidents.any(|(_, incident)| incident["phase"] != "Ended");
        let is_settled = self.judge(options).0 == Grade::Right && (options.by_hand || !is_busy);
        let since_s = self.settled_since_s.unwrap_or(now_s);
        self.settled_since_s = is_settled.then_some(since_s);
        let pace = options.pace();
        let extended_s = pushed_s.max(self.undone_s.unwrap_or(self.due_s)) + pace.answer_s;
        let mut deadline_s = extended_s.min(self.due_s + MAX_BOUNDS * pace.answer_s);
        if member.deployed.is_some() {
            deadline_s += HELM_WAIT_S;
        }
        Ok((is_settled && now_s - since_s >= pace.hold_s) || now_s >= deadline_s)
    }

    fn undo_once_shown(&mut self, member: &ShopMember<'_>, now_s: f64) -> Result<()> {
        if !self.facts.is_well {
            self.unwell_s += TICK.as_secs_f64();
        }
        if self.unwell_s < SHOWN_S || self.undone_s.is_some() {
            return Ok(());
        }
        self.undone_s = Some(now_s);
        if let Some(culprit) = &self.facts.culprit {
            member.person.revert(culprit)?;
            publish(member)?;
        }
        let mut steps = self.turn.fault.steps.iter();
        steps.try_for_each(|step| self.live.undo(step))
    }

    fn judge(&self, options: Options) -> (Grade, Vec<String>) {
        if !options.by_hand {
            return self.facts.judge(self.turn.fault.answer);
        }
        let complaint = if self.undone_s.is_some() != self.facts.fault_s.is_some() {
            "the fault did not show, or a good release did"
        } else if !self.facts.is_well {
            "the shop is not well after a person undid the fault"
        } else {
            return (Grade::Right, Vec::new());
        };
        (Grade::Unplayed, vec![complaint.to_owned()])
    }
}

/// Pushes the person's commit after those of regraft, and gives its id.
fn publish(member: &ShopMember<'_>) -> Result<String> {
    let push = || member.person.pull().and_then(|()| member.person.push());
    if !(1..PUSH_ATTEMPTS).any(|_| push().is_ok()) {
        push()?;
    }
    if let Some(deployed) = &member.deployed {
        deployed.announce_push()?;
    }
    Ok(member.person.head()?)
}
