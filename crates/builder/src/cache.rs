//! Results of former builds, as long as their inputs are the same.

use crate::{Built, BuiltObject, Inputs};
use regraft_model::release::ChartReads;
use regraft_model::{Location, Object, Problem};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

/// Bytes of all results together.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// Results of one request: the head, and the revisions that a repair looks at again and again.
const MAX_VERSIONS: usize = 4;
/// About what one path that a build read takes.
const INPUT_BYTES: usize = 256;

/// The results of each request: its folder, tool and options.
#[derive(Default)]
pub(crate) struct Cache {
    /// Newest first, each with the turn in which it was needed last.
    results: HashMap<String, VecDeque<(u64, Arc<Packed>)>>,
    turn: u64,
    /// The turn at the last call of [`Cache::trim_if_idle`].
    looked_at: u64,
    bytes: usize,
}

/// A result with its objects as JSON text, which takes a tenth of the memory.
#[derive(Default)]
pub(crate) struct Packed {
    objects: Vec<(Box<str>, Location)>,
    problems: Vec<Problem>,
    pub(crate) inputs: Inputs,
    reads: ChartReads,
    assumed: String,
    secret_references: Vec<String>,
    bytes: usize,
}

impl Packed {
    /// `request` is its key, which holds the APIs of a cluster if the build is for one.
    pub(crate) fn of(built: &Built, request: &str) -> Self {
        let objects = built.objects.iter();
        let objects = objects.map(|it| (it.object.0.to_string().into(), it.location.clone()));
        let objects: Vec<(Box<str>, _)> = objects.collect();
        let text: usize = objects.iter().map(|(text, _)| text.len()).sum();
        Self {
            objects,
            problems: built.problems.clone(),
            inputs: built.inputs.clone(),
            reads: built.reads,
            assumed: built.assumed.clone(),
            secret_references: built.secret_references.clone(),
            bytes: request.len() + text + INPUT_BYTES * (1 + built.inputs.0.len()),
        }
    }

    pub(crate) fn unpack(&self) -> Built {
        let objects = self.objects.iter().map(|(text, location)| BuiltObject {
            object: Object(serde_json::from_str(text).expect("it was read from JSON before")),
            location: location.clone(),
        });
        Built {
            objects: objects.collect(),
            problems: self.problems.clone(),
            inputs: self.inputs.clone(),
            reads: self.reads,
            assumed: self.assumed.clone(),
            secret_references: self.secret_references.clone(),
        }
    }
}

impl Cache {
    /// Former results of a request: each holds for its own inputs.
    pub(crate) fn of(&self, request: &str) -> Vec<Arc<Packed>> {
        let known = self.results.get(request).into_iter().flatten();
        known.map(|(_, it)| Arc::clone(it)).collect()
    }

    /// Keeps a result as the newest, whether it is new or was needed again.
    pub(crate) fn keep(&mut self, request: &str, result: &Arc<Packed>) {
        self.turn += 1;
        let versions = self.results.entry(request.to_owned()).or_default();
        let same = versions.iter().position(|(_, it)| Arc::ptr_eq(it, result));
        let gone = versions.remove(same.unwrap_or(MAX_VERSIONS - 1));
        versions.push_front((self.turn, Arc::clone(result)));
        self.bytes = self.bytes + result.bytes - gone.map_or(0, |(_, it)| it.bytes);
        if self.bytes > MAX_BYTES {
            self.shrink();
        }
    }

    /// Keeps only the newest result of each request, unless any result was needed since the last call.
    pub(crate) fn trim_if_idle(&mut self) {
        if std::mem::replace(&mut self.looked_at, self.turn) == self.turn {
            let older = self.results.values_mut().flat_map(|all| all.drain(1..));
            self.bytes -= older.map(|(_, it)| it.bytes).sum::<usize>();
        }
    }

    /// Drops the results that were not needed for longest, until a quarter of the room is free. The newest one stays.
    fn shrink(&mut self) {
        let all = self.results.values().flatten();
        let mut all: Vec<_> = all.map(|(turn, it)| (*turn, it.bytes)).collect();
        all.sort_unstable();
        all.pop();
        let mut last_dropped = 0;
        for (turn, bytes) in all {
            if self.bytes > MAX_BYTES / 4 * 3 {
                (last_dropped, self.bytes) = (turn, self.bytes - bytes);
            }
        }
        self.results.retain(|_, versions| {
            versions.retain(|(turn, _)| *turn > last_dropped);
            !versions.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_bytes(bytes: usize) -> Arc<Packed> {
        Arc::new(Packed {
            bytes,
            ..Packed::default()
        })
    }

    #[test]
    fn an_idle_cache_keeps_the_newest_result_of_each_request() {
        let mut cache = Cache::default();
        cache.keep("shop", &of_bytes(1));
        cache.keep("shop", &of_bytes(2));
        for expected in [(2, 3), (1, 2)] {
            cache.trim_if_idle();
            assert_eq!((cache.of("shop").len(), cache.bytes), expected);
        }
    }

    #[test]
    fn the_result_that_was_not_needed_for_longest_goes_first() {
        let mut cache = Cache::default();
        let [first, second] = [of_bytes(MAX_BYTES / 2), of_bytes(MAX_BYTES / 2)];
        cache.keep("first", &first);
        cache.keep("second", &second);
        cache.keep("first", &first);
        for _ in 0..10 {
            cache.keep("third", &of_bytes(1));
        }
        let left = ["first", "second", "third"].map(|it| cache.of(it).len());
        assert_eq!(left, [1, 0, MAX_VERSIONS]);
        assert_eq!(cache.bytes, MAX_BYTES / 2 + MAX_VERSIONS);
    }
}
