//! Bounds the memory of files that are read together, such as the manifests of one application.
//!
//! A count of values is not enough: an alias repeats a long text as one value, and a map of one entry takes a hundred times the
//! bytes that it is written in. So every value is charged what it takes as JSON in memory, before it is copied.

use super::problem;
use regraft_model::{Location, Problem};
use serde_json::Value;

const MIB: usize = 1024 * 1024;
/// Most values, aliases expanded: far above the largest applications.
const MAX_VALUES: usize = 2_000_000;
/// Most bytes of those values. Two million values of ordinary manifests take about this much.
const MAX_BYTES: usize = 256 * MIB;
/// Bytes that aliases may repeat in any case: ten of the largest objects that a cluster stores.
const REPEATED_BYTES: usize = 16 * MIB;
/// Aliases may also repeat this many times the bytes that are written out, so a large application can use them everywhere.
const REPEAT_FACTOR: usize = 2;
/// Most errors. Each takes several hundred bytes, and two bytes of a file can cause one.
pub(crate) const MAX_ERRORS: usize = 10_000;
/// Files that are only inspected get this fraction of the values and bytes.
const INSPECTION_DIVISOR: usize = 10;
/// Bytes of memory that each byte of a working copy brings. Ordinary manifests take about 12, and compact JSON about 40.
const BYTES_PER_FILE_BYTE: usize = 64;

/// What a `serde_json::Value` takes without its content.
const VALUE_BYTES: usize = 32;
/// What a map takes besides: the first node of its B-tree, which has room for eleven entries.
const MAP_BYTES: usize = 600;

const TOO_MANY_VALUES: &str = "TooManyValues";
const TOO_MANY_ERRORS: &str = "TooManyErrors";

/// What files that are read together may still take. Without one budget for all, many small files would exhaust the memory.
#[derive(Clone, Debug)]
pub struct YamlBudget {
    left: Size,
    repeatable_bytes: usize,
    errors_left: usize,
    /// The limit that a value broke without any alias. Nothing is read after that.
    exhausted: Option<Excess>,
}

/// The size of a value with all that it contains.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Size {
    pub(super) values: usize,
    pub(super) bytes: usize,
}

/// The limit that input breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Excess {
    Values,
    Bytes,
    Repeated,
    Errors,
}

/// Whether a problem says that a [`YamlBudget`] refused the input.
#[must_use]
pub fn is_over_budget(problem: &Problem) -> bool {
    matches!(problem.reason.as_str(), TOO_MANY_VALUES | TOO_MANY_ERRORS)
}

/// The bytes that a value takes in memory, as a [`YamlBudget`] counts them.
#[must_use]
pub fn memory_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => Size::of_scalar(text).bytes,
        Value::Array(items) => Size::LIST.bytes + items.iter().map(memory_bytes).sum::<usize>(),
        Value::Object(fields) => {
            let entry =
                |(key, value): (&String, _)| Size::of_scalar(key).bytes + memory_bytes(value);
            Size::MAP.bytes + fields.iter().map(entry).sum::<usize>()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => VALUE_BYTES,
    }
}

impl Default for YamlBudget {
    fn default() -> Self {
        Self {
            left: Size {
                values: MAX_VALUES,
                bytes: MAX_BYTES,
            },
            repeatable_bytes: REPEATED_BYTES,
            errors_left: MAX_ERRORS,
            exhausted: None,
        }
    }
}

impl YamlBudget {
    /// For files that regraft reads only to name their objects.
    pub(crate) fn for_inspection() -> Self {
        Self {
            left: Size {
                values: MAX_VALUES / INSPECTION_DIVISOR,
                bytes: MAX_BYTES / INSPECTION_DIVISOR,
            },
            ..Self::default()
        }
    }

    /// Makes room for the next file of a working copy, which may hold any number of applications.
    ///
    /// The room grows with the size of the files, but never beyond that of one application. Aliases get no more, so small files
    /// still cannot take much memory together.
    pub fn refill_for(&mut self, file_bytes: usize) {
        let bytes = file_bytes.saturating_mul(BYTES_PER_FILE_BYTE);
        self.left = Size {
            values: self.left.values.saturating_add(file_bytes).min(MAX_VALUES),
            bytes: self.left.bytes.saturating_add(bytes).min(MAX_BYTES),
        };
        self.errors_left = MAX_ERRORS;
        self.exhausted = None;
    }

    pub(crate) fn note_errors(&mut self, count: usize) {
        self.errors_left = self.errors_left.saturating_sub(count);
    }

    pub(crate) fn has_too_many_errors(&self) -> bool {
        self.errors_left == 0
    }

    /// Why nothing more is read.
    pub(super) fn end(&self) -> Option<Excess> {
        let errors = self.has_too_many_errors().then_some(Excess::Errors);
        self.exhausted.or(errors)
    }

    /// Charges a value that is written out.
    pub(super) fn write(&mut self, size: Size) -> Result<(), Excess> {
        if let Err(excess) = self.take(size) {
            self.exhausted = Some(excess);
            return Err(excess);
        }
        self.repeatable_bytes += REPEAT_FACTOR * size.bytes;
        Ok(())
    }

    /// Charges a copy. A refused one costs nothing, so the other documents stay readable.
    pub(super) fn repeat(&mut self, size: Size) -> Result<(), Excess> {
        let repeatable = self.repeatable_bytes.checked_sub(size.bytes);
        let repeatable = repeatable.ok_or(Excess::Repeated)?;
        self.take(size)?;
        self.repeatable_bytes = repeatable;
        Ok(())
    }

    fn take(&mut self, size: Size) -> Result<(), Excess> {
        let values = self.left.values.checked_sub(size.values);
        let bytes = self.left.bytes.checked_sub(size.bytes);
        self.left = Size {
            values: values.ok_or(Excess::Values)?,
            bytes: bytes.ok_or(Excess::Bytes)?,
        };
        Ok(())
    }
}

impl Size {
    /// A list without its items.
    pub(super) const LIST: Self = Self {
        values: 1,
        bytes: VALUE_BYTES,
    };
    /// A map without its entries.
    pub(super) const MAP: Self = Self {
        values: 1,
        bytes: VALUE_BYTES + MAP_BYTES,
    };

    pub(super) fn of_scalar(text: &str) -> Self {
        Self {
            values: 1,
            bytes: VALUE_BYTES + text.len(),
        }
    }
}

impl std::ops::AddAssign for Size {
    fn add_assign(&mut self, other: Self) {
        self.values += other.values;
        self.bytes += other.bytes;
    }
}

impl Excess {
    /// The error, at the place where the input broke the limit.
    pub(crate) fn at(self, location: Location) -> Problem {
        let split = "split the application, or list files that are not manifests in `exclude`";
        let (reason, message, action) = match self {
            Self::Values => (
                TOO_MANY_VALUES,
                format!("the files read so far have more than {MAX_VALUES} values"),
                split,
            ),
            Self::Bytes => (
                TOO_MANY_VALUES,
                format!(
                    "the files read so far take more than {} MiB of memory",
                    MAX_BYTES / MIB
                ),
                split,
            ),
            Self::Repeated => (
                TOO_MANY_VALUES,
                format!(
                    "the YAML aliases read so far expand to more than {} MiB",
                    REPEATED_BYTES / MIB
                ),
                "use fewer aliases, and do not nest them",
            ),
            Self::Errors => (
                TOO_MANY_ERRORS,
                format!("regraft stopped reading here, after {MAX_ERRORS} errors"),
                "correct the other errors, or list files that are not manifests in `exclude`",
            ),
        };
        problem(location, reason, message, action)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_working_copy_may_be_larger_than_an_application_but_one_file_may_not() {
        let mut budget = YamlBudget::default();
        let ordinary = Size {
            values: 100_000,
            bytes: 12 * MIB,
        };
        for _ in 0..100 {
            budget.refill_for(MIB);
            assert_eq!(budget.write(ordinary), Ok(()));
        }
        budget.refill_for(100 * MIB);
        let huge = Size {
            values: 1,
            bytes: MAX_BYTES + 1,
        };
        assert_eq!(budget.write(huge), Err(Excess::Bytes));
        budget.refill_for(MIB);
        assert_eq!(budget.end(), None);
    }
}
