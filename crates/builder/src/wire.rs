//! Messages between this process and the helper: four bytes with the length, big endian, then JSON.

use crate::files::Tool;
use crate::keys::Decryption;
use data_encoding::BASE64;
use regraft_model::build_options::Options;
use regraft_model::problem::Severity;
use regraft_model::release::ChartReads;
use regraft_model::{Location, Problem};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{self, Read, Write};

/// Rises when a message changes its meaning.
pub(crate) const PROTOCOL: u32 = 1;

/// Bytes of one message, as the helper bounds them, too.
const MAX_MESSAGE_BYTES: usize = 128 * 1024 * 1024;

/// What the helper says: one of the fields.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Message {
    pub(crate) ready: Option<Ready>,
    pub(crate) look: Option<Vec<Ask>>,
    /// The file that the build has reached.
    pub(crate) running: Option<String>,
    pub(crate) built: Option<Answer>,
}

#[derive(Deserialize)]
pub(crate) struct Ready {
    pub(crate) protocol: u32,
    #[serde(default)]
    pub(crate) unconfined: Vec<String>,
}

#[derive(Deserialize)]
pub(crate) struct Ask {
    pub(crate) path: String,
    #[serde(default)]
    pub(crate) list: bool,
}

/// What stands at a path; nothing without `at`.
#[derive(Default, Serialize)]
pub(crate) struct Node {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) data: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) names: Vec<Name>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) lost: String,
}

#[derive(Serialize)]
pub(crate) struct Name {
    pub(crate) name: String,
    pub(crate) folder: bool,
}

impl Node {
    /// The content of a file: text as it is, all else in base64.
    pub(crate) fn file(at: String, bytes: Vec<u8>) -> Self {
        let (text, data) = match String::from_utf8(bytes) {
            Ok(text) => (Some(text), None),
            Err(error) => (None, Some(BASE64.encode(error.as_bytes()))),
        };
        Self {
            at,
            text,
            data,
            ..Self::default()
        }
    }
}

/// Asks for one build.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Request<'a> {
    pub(crate) path: &'a str,
    pub(crate) tool: Tool,
    pub(crate) patience_ms: u64,
    /// Asks for [`Message::running`]. An older helper ignores it.
    pub(crate) reports_files: bool,
    pub(crate) decryption: &'a Decryption,
    #[serde(flatten)]
    pub(crate) options: &'a Options,
}

#[derive(Deserialize)]
pub(crate) struct Answer {
    #[serde(default)]
    pub(crate) objects: Vec<AnswerObject>,
    #[serde(default)]
    pub(crate) problems: Vec<AnswerProblem>,
    #[serde(default)]
    pub(crate) reads: ChartReads,
    #[serde(default)]
    pub(crate) assumed: String,
    #[serde(default, rename = "secretReferences")]
    pub(crate) secret_references: Vec<String>,
    /// Whether the helper ends with this answer.
    #[serde(default)]
    pub(crate) ends: bool,
}

#[derive(Deserialize)]
pub(crate) struct AnswerObject {
    pub(crate) object: Value,
    pub(crate) origin: Place,
}

#[derive(Deserialize)]
pub(crate) struct AnswerProblem {
    place: Place,
    #[serde(default)]
    warning: bool,
    reason: String,
    message: String,
    action: String,
}

#[derive(Deserialize)]
pub(crate) struct Place {
    file: String,
    #[serde(default)]
    line: u32,
    #[serde(default)]
    column: u32,
}

impl From<Place> for Location {
    fn from(place: Place) -> Self {
        Self {
            file: place.file,
            line: place.line,
            column: place.column,
        }
    }
}

impl From<AnswerProblem> for Problem {
    fn from(problem: AnswerProblem) -> Self {
        Self {
            location: problem.place.into(),
            severity: match problem.warning {
                true => Severity::Warning,
                false => Severity::Error,
            },
            reason: problem.reason,
            message: problem.message,
            action: problem.action,
        }
    }
}

/// Reads one message.
pub(crate) fn receive(from: &mut impl Read) -> io::Result<Message> {
    let mut head = [0; 4];
    from.read_exact(&mut head)?;
    let length = u32::from_be_bytes(head) as usize;
    if length > MAX_MESSAGE_BYTES {
        return Err(io::Error::other(format!("a message of {length} bytes")));
    }
    let mut body = vec![0; length];
    from.read_exact(&mut body)?;
    Ok(serde_json::from_slice(&body)?)
}

/// Writes one message.
pub(crate) fn send(to: &mut impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut framed = vec![0; 4];
    serde_json::to_writer(&mut framed, message)?;
    let length = framed.len() - 4;
    let head = u32::try_from(length).ok();
    let head = head.filter(|_| length <= MAX_MESSAGE_BYTES);
    let head = head.ok_or_else(|| io::Error::other(format!("a message of {length} bytes")))?;
    framed[..4].copy_from_slice(&head.to_be_bytes());
    to.write_all(&framed)?;
    to.flush()
}
