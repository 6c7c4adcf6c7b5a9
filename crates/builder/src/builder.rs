//! A few helpers that live while there is work, and the results that they gave.

use crate::cache::{Cache, Packed};
use crate::error::Error;
use crate::files::{Files, Inputs, Tool};
use crate::keys::Decryption;
use crate::process::{Process, Unanswered};
use crate::program::Program;
use crate::wire::{Answer, Request};
use crate::{Built, BuiltObject};
use regraft_model::build_options::Options;
use regraft_model::{Location, Object, Problem, Severity};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// What builds may take together and alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Processes at a time, each with one build. One takes some 50 MiB while it waits.
    pub processes: usize,
    /// Processor time for one build.
    pub patience: Duration,
    /// A process ends once it has had no build for one or two of these. The next one starts in some 50 ms.
    pub idle_for: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            processes: 2,
            patience: Duration::from_secs(20),
            idle_for: Duration::from_secs(15),
        }
    }
}

/// Builds folders. Helpers start when they are needed, and end when they are not.
pub struct Builder {
    program: Program,
    limits: Limits,
    pool: Arc<Mutex<Pool>>,
    /// The thread that ends idle helpers and trims the cache runs until this is dropped.
    reaper: OnceLock<mpsc::Sender<()>>,
    freed: Condvar,
    cache: Arc<Mutex<Cache>>,
}

#[derive(Default)]
struct Pool {
    /// The one that has waited longest comes first.
    idle: Vec<Process>,
    /// So many of them have waited since the reaper's last look.
    unused: usize,
    busy: usize,
    /// The builds that have asked for a place, and those that have got one.
    tickets: u64,
    served: u64,
}

impl Builder {
    /// Starts nothing yet.
    #[must_use]
    pub fn new(program: Program, limits: Limits) -> Self {
        Self {
            program,
            limits,
            pool: Arc::default(),
            reaper: OnceLock::new(),
            freed: Condvar::new(),
            cache: Arc::default(),
        }
    }

    /// Builds a folder, or gives what a former build gave when everything that it read is the same. Placeholders stand for
    /// encrypted values.
    ///
    /// # Errors
    /// All but mistakes in the input: those are among the problems of the result.
    pub fn build(
        &self,
        files: &dyn Files,
        folder: &str,
        tool: Tool,
        options: &Options,
    ) -> Result<Arc<Built>, Error> {
        self.build_with(files, folder, tool, options, &Decryption::Placeholders)
    }

    /// Builds a folder, and treats encrypted values as `decryption` says.
    ///
    /// # Errors
    /// As those of [`Builder::build`].
    pub fn build_with(
        &self,
        files: &dyn Files,
        folder: &str,
        tool: Tool,
        options: &Options,
        decryption: &Decryption,
    ) -> Result<Arc<Built>, Error> {
        let path = match folder {
            "" => ".",
            folder => folder,
        };
        let request = Request {
            path,
            tool,
            patience_ms: u64::try_from(self.limits.patience.as_millis()).unwrap_or(u64::MAX),
            reports_files: true,
            decryption,
            options,
        };
        // What is no JSON cannot be asked for either.
        let key =
            serde_json::to_string(&(path, tool, options, decryption.id())).unwrap_or_default();
        let known = locked(&self.cache).of(&key);
        for built in known {
            if built.inputs.are_in(files)? {
                locked(&self.cache).keep(&key, &built);
                return Ok(Arc::new(built.unpack()));
            }
        }
        let (answer, holds) = self.run(files, &request)?;
        let built = Arc::new(Packed::of(&answer, &key));
        // Otherwise all objects would be in memory twice.
        drop(answer);
        if holds == Holds::ForItsInputs {
            locked(&self.cache).keep(&key, &built);
        }
        // The first answer takes the way of later ones, so that even the last digit of a number is the same.
        Ok(Arc::new(built.unpack()))
    }

    fn run(&self, files: &dyn Files, request: &Request<'_>) -> Result<(Built, Holds), Error> {
        let mut tries = 0;
        loop {
            tries += 1;
            let mut place = self.take()?;
            let Some(process) = &mut place.process else {
                continue;
            };
            let why = match process.build(files, request) {
                Ok((answer, inputs)) => {
                    let holds = match answer.ends {
                        // A machine with less to do may finish it.
                        true => Holds::Now,
                        false => {
                            place.give_back();
                            Holds::ForItsInputs
                        }
                    };
                    return Ok((built(answer, inputs), holds));
                }
                Err(Unanswered::Files(error)) => return Err(error),
                // Somebody ended it while it waited for work.
                Err(Unanswered::Ended { at_once: true, .. }) if tries == 1 => continue,
                Err(Unanswered::Ended {
                    at_once: true,
                    said,
                }) => {
                    return Err(Error::Broken {
                        program: self.program.0.clone(),
                        said,
                    });
                }
                Err(Unanswered::Ended { said, .. }) => format!("was aborted: {said}"),
                Err(Unanswered::Late(overrun)) => overrun.to_string(),
            };
            let last_file = process.last_file.take();
            let problem = Problem {
                location: Location {
                    file: last_file.unwrap_or_else(|| request.path.to_owned()),
                    ..Location::default()
                },
                severity: Severity::Error,
                reason: "BuildFailed".to_owned(),
                message: format!("{} {why}", request.tool.name()),
                action: "look for a loop, or a number that is too large, in it and in the files that it reads".to_owned(),
            };
            let built = Built {
                problems: vec![problem],
                ..Built::default()
            };
            return Ok((built, Holds::Now));
        }
    }

    /// Waits for its turn and a free place, and starts a process if none is idle. Without turns, a thread with many builds
    /// would keep its place until its last one.
    fn take(&self) -> Result<Place<'_>, Error> {
        let mut pool = locked(&self.pool);
        let ticket = pool.tickets;
        pool.tickets += 1;
        let must_wait =
            |pool: &mut Pool| pool.served != ticket || pool.busy >= self.limits.processes.max(1);
        let pool = self.freed.wait_while(pool, must_wait);
        let mut pool = pool.unwrap_or_else(PoisonError::into_inner);
        pool.served += 1;
        pool.busy += 1;
        self.freed.notify_all();
        let idle = pool.idle.pop();
        pool.unused = pool.unused.min(pool.idle.len());
        drop(pool);
        self.reaper.get_or_init(|| start_reaper(self));
        let mut place = Place {
            builder: self,
            process: idle,
        };
        if place.process.is_none() {
            place.process = Some(Process::start(&self.program)?);
        }
        Ok(place)
    }
}

fn start_reaper(builder: &Builder) -> mpsc::Sender<()> {
    let (pool, cache) = (
        Arc::downgrade(&builder.pool),
        Arc::downgrade(&builder.cache),
    );
    let idle_for = builder.limits.idle_for;
    let (running, ended) = mpsc::channel();
    let reap = move || {
        while ended.recv_timeout(idle_for) == Err(RecvTimeoutError::Timeout)
            && let Some((pool, cache)) = pool.upgrade().zip(cache.upgrade())
        {
            locked(&cache).trim_if_idle();
            let mut pool = locked(&pool);
            let unused = pool.unused;
            pool.idle.drain(..unused);
            pool.unused = pool.idle.len();
        }
    };
    if let Err(error) = std::thread::Builder::new()
        .name("build-reaper".to_owned())
        .spawn(reap)
    {
        tracing::warn!(%error, "cannot stop idle build helpers; they keep running");
    }
    running
}

/// How long a result holds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Holds {
    ForItsInputs,
    Now,
}

/// A place in the pool, free again when this goes.
struct Place<'a> {
    builder: &'a Builder,
    process: Option<Process>,
}

impl Place<'_> {
    /// Leaves the process for the next build.
    fn give_back(mut self) {
        locked(&self.builder.pool).idle.extend(self.process.take());
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        locked(&self.builder.pool).busy -= 1;
        self.builder.freed.notify_all();
    }
}

fn built(answer: Answer, inputs: Inputs) -> Built {
    let objects = answer.objects.into_iter().map(|it| BuiltObject {
        object: Object(it.object),
        location: it.origin.into(),
    });
    Built {
        objects: objects.collect(),
        problems: answer.problems.into_iter().map(Problem::from).collect(),
        inputs,
        reads: answer.reads,
        assumed: answer.assumed,
        secret_references: answer.secret_references,
    }
}

/// What panicked left nothing half done: each change is one step.
fn locked<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}
