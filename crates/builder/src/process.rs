//! One process of the helper: it builds one folder at a time.

use crate::error::Error;
use crate::files::{Failure, Files, Found, Input, Inputs};
use crate::program::Program;
use crate::watchdog::{Overrun, within};
use crate::wire::{Answer, Ask, Name, Node, PROTOCOL, Request, receive, send};
use std::io::{self, BufReader, Read as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Mutex, Once, PoisonError};
use std::time::Duration;

/// Processor time beyond the limit of a build, in which the helper can still name the slow template.
const GRACE: Duration = Duration::from_secs(2);
/// Until it has to say that it is ready: it takes some 50 ms.
const START_PATIENCE: Duration = Duration::from_secs(30);
/// Bytes that one build may read: several times the largest charts.
const MAX_READ_BYTES: usize = 64 * 1024 * 1024;
/// Bytes kept of the last words of a helper.
const MAX_SAID_BYTES: u64 = 2000;

/// All helpers lack the same guards, so the log says it once.
static UNCONFINED: Once = Once::new();

pub(crate) struct Process {
    child: Mutex<Child>,
    to: ChildStdin,
    from: BufReader<ChildStdout>,
    /// The file that its last build reached, and so the likely cause if that build has no answer.
    pub(crate) last_file: Option<String>,
}

/// Why a build has no answer.
pub(crate) enum Unanswered {
    /// The files cannot be read.
    Files(Error),
    /// It took too long, and the helper was killed.
    Late(Overrun),
    /// The helper ended by itself.
    Ended {
        /// Before it had asked for anything.
        at_once: bool,
        /// Its last words.
        said: String,
    },
}

impl Process {
    pub(crate) fn start(program: &Program) -> Result<Self, Error> {
        let failed = |source| Error::Start {
            program: program.0.clone(),
            source,
        };
        let mut child = Command::new(&program.0)
            .env_clear()
            // When it dies, one line says why.
            .env("GOTRACEBACK", "none")
            .current_dir("/")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(failed)?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (to, from) = pipes.ok_or_else(|| failed(io::ErrorKind::BrokenPipe.into()))?;
        let mut process = Self {
            child: Mutex::new(child),
            to,
            from: BufReader::new(from),
            last_file: None,
        };
        let Self { child, from, .. } = &mut process;
        let (heard, _) = within(child, START_PATIENCE, || receive(from));
        let ready = heard.ok().and_then(|message| message.ready);
        let Some(ready) = ready else {
            return Err(Error::Broken {
                program: program.0.clone(),
                said: process.last_words(),
            });
        };
        if ready.protocol != PROTOCOL {
            return Err(Error::Protocol {
                program: program.0.clone(),
                theirs: ready.protocol,
                ours: PROTOCOL,
            });
        }
        if !ready.unconfined.is_empty() {
            let lacks = ready.unconfined.join("; ");
            let next =
                "use a kernel with Landlock, and allow its system calls; builds work without it";
            UNCONFINED.call_once(|| {
                tracing::warn!(lacks, next, "regraft-builder is not fully sandboxed")
            });
        }
        Ok(process)
    }

    /// Carries out one build. After anything but an answer the process is of no more use.
    pub(crate) fn build(
        &mut self,
        files: &dyn Files,
        request: &Request<'_>,
    ) -> Result<(Answer, Inputs), Unanswered> {
        let mut reading = Reading {
            files,
            room: MAX_READ_BYTES,
            inputs: Inputs::default(),
            last_file: None,
        };
        let patience = Duration::from_millis(request.patience_ms) + GRACE;
        let Self {
            child, to, from, ..
        } = self;
        let (answer, overrun) = within(child, patience, || talk(to, from, request, &mut reading));
        self.last_file = reading.last_file.take();
        match answer {
            Ok(answer) => Ok((answer, reading.inputs)),
            Err(Broken::Files(error)) => Err(Unanswered::Files(error)),
            Err(Broken::Line) => Err(match overrun {
                Some(overrun) => Unanswered::Late(overrun),
                None => Unanswered::Ended {
                    at_once: reading.inputs.0.is_empty(),
                    said: self.last_words(),
                },
            }),
        }
    }

    /// What it said before it ended. It has ended, or is killed here.
    fn last_words(&mut self) -> String {
        let child = self.child.get_mut().unwrap_or_else(PoisonError::into_inner);
        // It may have ended already.
        let _ = child.kill();
        let mut said = Vec::new();
        if let Some(errors) = child.stderr.take() {
            // What cannot be read says nothing.
            let _ = errors.take(MAX_SAID_BYTES).read_to_end(&mut said);
        }
        match String::from_utf8_lossy(&said).trim() {
            "" => "it printed no error".to_owned(),
            said => said.replace('\n', " "),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let child = self.child.get_mut().unwrap_or_else(PoisonError::into_inner);
        // Nothing is lost: it holds no state. Without the wait, it would stay in the system's list.
        let _ = child.kill();
        let _ = child.wait();
    }
}

/// Why the talk with a helper broke off.
enum Broken {
    Files(Error),
    Line,
}

impl From<io::Error> for Broken {
    fn from(_: io::Error) -> Self {
        // The helper's last words say more.
        Self::Line
    }
}

fn talk(
    to: &mut ChildStdin,
    from: &mut BufReader<ChildStdout>,
    request: &Request<'_>,
    reading: &mut Reading<'_>,
) -> Result<Answer, Broken> {
    send(to, request)?;
    loop {
        let message = receive(from)?;
        if let Some(answer) = message.built {
            return Ok(answer);
        }
        if let Some(file) = message.running {
            reading.last_file = Some(file);
            continue;
        }
        let asked = message.look.ok_or(Broken::Line)?;
        let nodes = asked.into_iter().map(|ask| reading.node(ask));
        let nodes: Result<Vec<Node>, Error> = nodes.collect();
        send(to, &nodes.map_err(Broken::Files)?)?;
    }
}

/// What one build reads.
struct Reading<'a> {
    files: &'a dyn Files,
    /// Bytes that it may still read.
    room: usize,
    inputs: Inputs,
    /// The file that the helper has named last.
    last_file: Option<String>,
}

impl Reading<'_> {
    fn node(&mut self, ask: Ask) -> Result<Node, Error> {
        let Ask { path, list } = ask;
        let (node, input) = self.look(&path, list).map_err(|source| Error::Files {
            path: path.clone(),
            source,
        })?;
        let known = self.inputs.0.entry(path).or_insert_with(|| input.clone());
        // A folder may be asked for twice: whether it is there, and what is in it.
        if matches!(known, Input::Folder { .. }) {
            *known = input;
        }
        Ok(node)
    }

    fn look(&mut self, path: &str, list: bool) -> Result<(Node, Input), Failure> {
        if path == ".." || path.starts_with("../") {
            return Ok(lost("points outside the repository"));
        }
        Ok(match self.files.find(path)? {
            Found::Nothing => (Node::default(), Input::Absent),
            Found::Lost(why) => lost(&why),
            Found::Folder { at } if !list => {
                let node = Node {
                    at: at.clone(),
                    ..Node::default()
                };
                (node, Input::Folder { at })
            }
            Found::Folder { at } => {
                let entries = self.files.list(&at)?;
                let names = entries.iter().map(|entry| Name {
                    name: entry.name.clone(),
                    folder: entry.is_folder,
                });
                let node = Node {
                    names: names.collect(),
                    at: at.clone(),
                    ..Node::default()
                };
                (node, Input::Names { at, entries })
            }
            Found::File { at, digest } => {
                let bytes = self.files.read(&at)?;
                match self.room.checked_sub(bytes.len()) {
                    Some(room) => self.room = room,
                    None => {
                        return Ok(lost(
                            "cannot be read, because the build has reached its limit of 64 MiB",
                        ));
                    }
                }
                (Node::file(at.clone(), bytes), Input::File { at, digest })
            }
        })
    }
}

fn lost(why: &str) -> (Node, Input) {
    let node = Node {
        lost: why.to_owned(),
        ..Node::default()
    };
    (node, Input::Lost)
}
