//! All that is wrong with a file, though its parser stops at the first mistake: what holds that is taken out, with its
//! lines left empty so that every other place stays where it is, and the rest is read again.
//!
//! Guarantees: a file without mistakes is read once, as it is; what is told stands in the file as the person wrote it.
//! Assumptions: a file in block style. Where a mistake is in a list or a group on one line, all of that line is taken out.

use super::parse::{Mistake, parse};
use super::schema::File;
use regraft_model::problem::Problem;
use regraft_render::closest;
use std::collections::BTreeSet;

/// More mistakes than this nobody corrects in one go.
const MISTAKES_MAX: usize = 50;
/// What stands for the fields that every file has, once they are taken out or were never there.
const STAND_INS: [(&str, &str); 3] = [
    ("member", "member: {id: 1}"),
    ("cluster", "cluster: home"),
    ("dataDir", "dataDir: data"),
];
/// What is said of something that is missing: it may have been taken out.
const OF_ABSENCE: [&str; 2] = ["TlsMissing", "MissingField"];

/// A file as far as it can be read.
pub(super) struct Read {
    /// None where a mistake hides all the rest.
    pub(super) file: Option<File>,
    /// In the order they were found.
    pub(super) problems: Vec<Problem>,
    /// Whether the file names no data folder.
    pub(super) has_no_folder: bool,
}

/// Whether something is said of a file with mistakes only because they were taken out.
pub(super) fn may_follow(mistakes: &[Problem], problem: &Problem) -> bool {
    !mistakes.is_empty() && OF_ABSENCE.contains(&problem.reason.as_str())
}

pub(super) fn read(file: &str, text: &str) -> Read {
    let mut rest = Rest {
        lines: text.lines().map(str::to_owned).collect(),
        taken: BTreeSet::new(),
        has_no_folder: false,
    };
    let end = u32::try_from(rest.lines.len().max(1)).unwrap_or(u32::MAX);
    let mut problems = Vec::new();
    let mut parsed = parse(file, text);
    for _ in 0..MISTAKES_MAX {
        let mut mistake = match parsed {
            Ok(file) => {
                problems.sort();
                return Read {
                    file: Some(file),
                    problems,
                    has_no_folder: rest.has_no_folder,
                };
            }
            Err(mistake) => *mistake,
        };
        let is_consequence = rest.explains(&mistake);
        let goes_on = rest.mend(&mistake);
        if !is_consequence {
            // What is missing may have been missed behind the end, among the stand-ins.
            let line = &mut mistake.problem.location.line;
            *line = end.min(*line);
            problems.push(mistake.problem);
        }
        if !goes_on {
            break;
        }
        parsed = parse(file, &rest.text());
    }
    problems.sort();
    Read {
        file: None,
        problems,
        has_no_folder: rest.has_no_folder,
    }
}

/// What is left of the file.
struct Rest {
    lines: Vec<String>,
    /// Fields that were taken out.
    taken: BTreeSet<String>,
    has_no_folder: bool,
}

impl Rest {
    fn text(&self) -> String {
        self.lines.join("\n") + "\n"
    }

    /// Whether there is a mistake only because something was taken out.
    fn explains(&self, mistake: &Mistake) -> bool {
        match &mistake.missing {
            // It may stand there under a name that is almost its own.
            Some(missing) => {
                let mut taken = self.taken.iter();
                taken.any(|name| closest(name, [missing.as_str()]).is_some())
            }
            None => mistake.is_empty && !self.taken.is_empty(),
        }
    }

    /// Takes out what a mistake is in; false where nothing would be left to read.
    fn mend(&mut self, mistake: &Mistake) -> bool {
        if mistake.is_empty {
            return !self.taken.is_empty() && self.put_in("member");
        }
        let at = usize::try_from(mistake.problem.location.line).unwrap_or(0);
        let Some(line) = at.checked_sub(1).filter(|line| *line < self.lines.len()) else {
            return mistake.missing.as_ref().is_some_and(|it| self.put_in(it));
        };
        if mistake.is_syntax {
            return false;
        }
        match &mistake.missing {
            None => self.take(line),
            Some(missing) if self.put_in(missing) => true,
            // The group that lacks it begins here, or above.
            Some(_) => {
                let group = self.group_of(line);
                self.take(group)
            }
        }
    }

    /// Puts a stand-in for a field that every file has.
    fn put_in(&mut self, missing: &str) -> bool {
        let mut known = STAND_INS.iter();
        let Some((field, stand_in)) = known.find(|(field, _)| *field == missing) else {
            return false;
        };
        if self.lines.iter().any(|line| line == stand_in) {
            return false;
        }
        self.has_no_folder |= *field == "dataDir";
        self.lines.push((*stand_in).to_owned());
        true
    }

    /// Takes out a line with all that belongs to it; an item of a list as a whole.
    fn take(&mut self, line: usize) -> bool {
        let begin = indent(&self.lines[line]);
        let Some(begin) = begin else {
            return false;
        };
        let below = self.lines[line + 1..].iter();
        let belongs = |text: &&String| {
            let is_item_of =
                |indent: usize| indent == begin && is_item(text) && !is_item(&self.lines[line]);
            indent(text).is_none_or(|indent| indent > begin || is_item_of(indent))
        };
        let count = below.take_while(belongs).count();
        for taken in &mut self.lines[line..=line + count] {
            let name = taken.trim_start_matches([' ', '-']).split(':').next();
            self.taken.extend(name.map(str::to_owned));
            taken.clear();
        }
        // A group that lost all it had would be a mistake by itself.
        let head = (0..line)
            .rev()
            .find(|it| indent(&self.lines[*it]).is_some());
        match head.filter(|it| indent(&self.lines[*it]) < Some(begin) && self.is_empty_group(*it)) {
            Some(head) => self.take(head),
            None => true,
        }
    }

    /// Whether a line begins a group and nothing is in it.
    fn is_empty_group(&self, head: usize) -> bool {
        let text = self.lines[head].trim_end();
        let mut below = self.lines[head + 1..]
            .iter()
            .filter(|it| indent(it).is_some());
        let next = below.next();
        let ends = |next: &String| indent(next) <= indent(text) && !is_item(next);
        text.ends_with(':') && next.is_none_or(ends)
    }

    /// The line that the group begins with which has this line's field.
    fn group_of(&self, line: usize) -> usize {
        let Some(begin) = indent(&self.lines[line]).filter(|_| !is_item(&self.lines[line])) else {
            return line;
        };
        let mut above = (0..line).rev();
        let is_outside = |it: &usize| {
            let text = &self.lines[*it];
            indent(text).is_some_and(|indent| indent < begin)
        };
        above.find(is_outside).unwrap_or(line)
    }
}

/// Spaces before the text of a line; none where it has no text.
fn indent(line: &str) -> Option<usize> {
    let text = line.trim_start();
    let has_text = !text.is_empty() && !text.starts_with('#');
    has_text.then(|| line.len() - text.len())
}

fn is_item(line: &str) -> bool {
    let text = line.trim_start();
    text == "-" || text.starts_with("- ")
}
