//! What a monitor keeps while its member is down: what takes days to learn. What goes on is seen again within a day of metrics.

use super::answers::{Answers, Usual};
use super::carried::Carried;
use super::memory::{Memory, MemoryKept};
use super::own::{Own, OwnKept};
use super::{Monitor, Service, Workload};
use crate::metrics::{ForestWatch, Watch};
use crate::{Error, Stored};
use regraft_model::ObjectKey;
use regraft_model::time::{Seconds, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Version of what is written, the first byte. Another one is refused: format 1 was in no release.
const FORMAT: u8 = 2;
/// What has to be read again to know what goes on: answers are compared with those of a day before.
const AGAIN: Seconds = Seconds(26 * 3600);

#[derive(Serialize, Deserialize)]
struct Kept {
    watch: Vec<u8>,
    forest: Option<Box<ForestWatch>>,
    own: Option<OwnKept>,
    carried: Carried,
    answers: Usual,
    memory: MemoryKept,
}

impl Monitor {
    /// Everything that takes days to learn, of the workloads whose history is complete, or was once.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        // A workload that went live early must get its history after a restart too.
        let services = self.services.iter();
        let known =
            services.map(|(key, service)| (key, self.backfills.get(key).unwrap_or(service)));
        let known = known.filter(|(_, it)| it.is_live || it.kept_until.is_some());
        let kept: BTreeMap<&ObjectKey, Kept> = known.map(|(key, it)| (key, it.kept())).collect();
        postcard::to_extend(&kept, vec![FORMAT])
            .expect("a vector takes every byte, and every length is known")
    }

    /// A monitor that goes on from what [`Self::to_bytes`] has written.
    ///
    /// # Errors
    /// [`Error::NewerFormat`]; [`Error::Stored`] for bytes that no monitor has written.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let corrupt = |problem| Stored::Monitor.broken(problem);
        let (format, rest) = bytes.split_first().ok_or(corrupt("nothing is there"))?;
        Stored::Monitor.check_format(u32::from(*format), u32::from(FORMAT))?;
        if *format < FORMAT {
            return Err(corrupt("no release has written this format"));
        }
        let kept: BTreeMap<ObjectKey, Kept> = postcard::from_bytes(rest)
            .map_err(|_| corrupt("the bytes are cut off, or not those of a monitor"))?;
        let services = kept.into_iter();
        let services = services.map(|(key, kept)| Ok((key, Service::from_kept(kept)?)));
        Ok(Self {
            services: services.collect::<Result<_, Error>>()?,
            ..Self::default()
        })
    }

    /// How far back metrics have to be read for these workloads; none where one of them is not known from before, or wants a
    /// forecast, which is not kept.
    #[must_use]
    pub fn reads_back(
        &self,
        now: Timestamp,
        workloads: &BTreeMap<ObjectKey, Workload>,
    ) -> Option<Seconds> {
        let mut workloads = workloads.iter();
        let oldest = workloads.try_fold(now, |oldest, (key, workload)| {
            let until = self.services.get(key)?.kept_until?;
            workload.floor.is_none().then(|| oldest.min(until))
        })?;
        let missed = u64::try_from(now.millis_since(oldest) / 1000).unwrap_or_default();
        Some(Seconds(AGAIN.0 + missed))
    }
}

impl Service {
    fn kept(&self) -> Kept {
        Kept {
            watch: self.watch.to_bytes(),
            forest: self.forest.clone(),
            own: self.own.as_deref().map(Own::kept),
            carried: self.carried.clone(),
            answers: self.answers.kept(),
            memory: self.memory.kept(),
        }
    }

    fn from_kept(kept: Kept) -> Result<Self, Error> {
        let watch = Watch::from_bytes(&kept.watch)?;
        let new = Self::new();
        if watch.names() != new.watch.names() {
            return Err(Stored::Monitor.broken("it watches other metrics"));
        }
        Ok(Self {
            kept_until: watch.last(),
            watch,
            forest: kept.forest,
            own: kept.own.map(Own::from_kept).transpose()?.map(Box::new),
            carried: kept.carried,
            answers: Answers::from_kept(kept.answers),
            memory: Memory::from_kept(kept.memory),
            ..new
        })
    }
}
