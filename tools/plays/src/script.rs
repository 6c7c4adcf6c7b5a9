//! The steps of one play, which follow from its kind and its seed.

use anyhow::{Context, Result, bail};
use rand::seq::{IteratorRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use regraft_plays::Kind;

use crate::catalogue::{Accident, Entry, PodCommand, application_of};
use crate::commit::{Commit, Files};
use crate::mutation::{self, Mutation};
use crate::site::Site;

/// Most changes that a play draws until the API server accepts one.
const MAX_DRAWS: usize = 30;
/// The distance between the main step and the other one.
pub(crate) const DISTANCE_MS: std::ops::Range<i64> = 20_000..90_000;

pub(crate) struct Script<'a> {
    /// A commit before the calm.
    pub(crate) prepare: Option<Commit>,
    pub(crate) main: Step<'a>,
    /// With its time after the main step, which may be negative.
    pub(crate) other: Option<(i64, Step<'a>)>,
    /// A step that follows regraft's first revert.
    pub(crate) sequel: Option<Step<'a>>,
    /// A person runs it before they revert the main step.
    pub(crate) undo: Option<&'a PodCommand>,
}

pub(crate) enum Step<'a> {
    /// A commit that may make visitors fail.
    Change(Commit),
    /// A good commit that the end of the play reverts.
    Release(Commit),
    /// A good commit that stays.
    Routine(Commit),
    /// A person takes this step only if visitors fail.
    AttemptedFix(Box<Step<'a>>),
    Accident(&'a Accident),
    /// A crawler asks for missing pages until the end.
    Crawler,
    /// The pod of the stack's database is deleted.
    Restart,
}

/// Draws the parts of a script. Recorded seeds depend on the order of its draws.
struct Drawing<'a> {
    site: &'a Site<'a>,
    files: Files,
    random: ChaCha8Rng,
    distance_ms: i64,
}

impl<'a> Script<'a> {
    pub(crate) fn draw(site: &'a Site<'a>, kind: Kind, seed: u64) -> Result<Self> {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let distance_ms = random.gen_range(DISTANCE_MS) * if random.gen_bool(0.5) { 1 } else { -1 };
        let mut drawing = Drawing {
            site,
            files: site.files()?,
            random,
            distance_ms,
        };
        drawing.script(kind)
    }

    fn new(main: Step<'a>, other: Option<(i64, Step<'a>)>) -> Self {
        Self {
            prepare: None,
            main,
            other,
            sequel: None,
            undo: None,
        }
    }
}

impl<'a> Drawing<'a> {
    fn script(&mut self, kind: Kind) -> Result<Script<'a>> {
        let (site, distance_ms) = (self.site, self.distance_ms);
        match kind {
            Kind::Accident => {
                let accident = site.catalogue.accidents.choose(&mut self.random);
                let accident = accident.context("the stack has no accident")?;
                let other = Some((distance_ms, self.routine(&[])?));
                Ok(Script::new(Step::Accident(accident), other))
            }
            Kind::Routine => {
                let noises = [Step::Crawler, Step::Restart].into_iter();
                let noise = noises.choose(&mut self.random);
                let other = noise.map(|step| (distance_ms, step));
                Ok(Script::new(self.routine(&[])?, other))
            }
            Kind::Mutation => {
                let change = Commit::from_mutation(&self.mutation()?);
                self.with_noise(change, None)
            }
            Kind::Marked => {
                let change = Commit::from_mutation(&self.mutation()?);
                self.with_noise(change.marked_as_intended(), None)
            }
            Kind::SwitchesOff => {
                let change = Commit::switching_off(&self.files, &mut self.random);
                self.with_noise(change.context("no workload has replicas")?, None)
            }
            Kind::AttemptedFix => {
                let cause = self.mutation()?;
                let fix = self.attempted_fix(&cause)?;
                let other = fix.map(|fix| (distance_ms.abs(), Step::AttemptedFix(Box::new(fix))));
                let main = Step::Change(Commit::from_mutation(&cause));
                Ok(Script::new(main, other))
            }
            Kind::Denies | Kind::Harms | Kind::Migrates | Kind::KeepsAddress => self.entry(kind),
            Kind::TwoFaults => {
                let pairs = site.catalogue.callees_and_callers();
                let pair = pairs.choose(&mut self.random);
                let [callee, caller] = *pair.context("the stack has no two faults")?;
                Ok(Script {
                    sequel: Some(Step::Change(self.commit_of(caller)?)),
                    ..Script::new(Step::Change(self.commit_of(callee)?), None)
                })
            }
        }
    }

    fn entry(&mut self, kind: Kind) -> Result<Script<'a>> {
        let site = self.site;
        let entries = site.catalogue.entries.iter();
        let entry = entries
            .filter(|entry| entry.kind == kind)
            .choose(&mut self.random)
            .with_context(|| format!("the stack has no entry of the kind {kind:?}"))?;
        let prepare = Commit::preparing(entry, &self.files, &site.namespaces[0])?;
        if let Some(prepare) = &prepare {
            self.files.extend(prepare.files.clone());
        }
        let commit = self.commit_of(entry)?;
        // A routine commit could restart the caller, which would cure it.
        let script = if kind == Kind::KeepsAddress {
            Script::new(Step::Release(commit), None)
        } else {
            self.with_noise(commit, prepare.as_ref())?
        };
        Ok(Script {
            prepare,
            undo: entry.undo.as_ref(),
            ..script
        })
    }

    fn commit_of(&self, entry: &Entry) -> Result<Commit> {
        let site = self.site;
        Commit::from_entry(entry, &site.catalogue, &self.files, &site.namespaces[0])
    }

    /// Sometimes a crawler or a routine commit to another file comes close to the change.
    fn with_noise(&mut self, change: Commit, prepare: Option<&Commit>) -> Result<Script<'a>> {
        let commits = prepare.into_iter().chain([&change]);
        let changed: Vec<_> = commits.flat_map(|commit| commit.files.keys()).collect();
        let noise = match self.random.gen_range(0..10) {
            0..3 => Some(self.routine(&changed)?),
            3 => Some(Step::Crawler),
            _ => None,
        };
        let other = noise.map(|step| (self.distance_ms, step));
        Ok(Script::new(Step::Change(change), other))
    }

    fn routine(&mut self, except: &[&String]) -> Result<Step<'a>> {
        let routines = self.site.catalogue.routines.iter();
        let routine = routines
            .filter(|routine| !except.contains(&&routine.file))
            .choose(&mut self.random)
            .context("the stack has no routine")?;
        Ok(Step::Routine(Commit::from_routine(routine, &self.files)?))
    }

    fn mutation(&mut self) -> Result<Mutation> {
        let settings = self.site.settings()?;
        for change in (0..MAX_DRAWS).filter_map(|_| mutation::draw(&settings, &mut self.random)) {
            if self.site.accepts(&Commit::from_mutation(&change).files)? {
                return Ok(change);
            }
        }
        bail!("the API server accepts no change")
    }

    /// Another value in the line of the cause, more memory, or a release of the same application.
    fn attempted_fix(&mut self, cause: &Mutation) -> Result<Option<Step<'a>>> {
        let application = application_of(&cause.file);
        let mut routines = self.site.catalogue.routines.iter();
        let release = routines.find(|routine| application_of(&routine.file) == application);
        let mut files = self.files.clone();
        files.insert(cause.file.clone(), cause.text.clone());
        let mut fixes = [
            mutation::draw_again(cause, &mut self.random).map(|fix| Commit::from_mutation(&fix)),
            Commit::doubling_memory(application, &files),
            release
                .map(|routine| Commit::from_routine(routine, &files))
                .transpose()?,
        ];
        fixes.shuffle(&mut self.random);
        for fix in fixes.into_iter().flatten() {
            let text = &fix.files[&fix.file];
            let is_new = *text != files[&fix.file] && *text != self.files[&fix.file];
            let mut both = Commit::from_mutation(cause).files;
            both.extend(fix.files.clone());
            if !is_new || !self.site.accepts(&both)? {
                continue;
            }
            let is_same_line = cause.line.is_some_and(|index| {
                both[&cause.file].lines().nth(index) != cause.text.lines().nth(index)
            });
            return Ok(Some(if is_same_line {
                Step::Change(fix)
            } else {
                Step::Release(fix)
            }));
        }
        Ok(None)
    }
}
