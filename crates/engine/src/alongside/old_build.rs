//! Builds a revision that no longer runs.

use super::rendering::of_files;
use super::revision::request_build;
use super::scene::Scene;
use crate::fleet::Rendered;
use crate::{BuildRequest, Outbox, READ_RETRY_MS, REQUEST_TIMEOUT_MS};
use regraft_model::{Revision, SourceTree, Timestamp};

/// One such build, and the request for it.
#[derive(Debug, Default)]
pub(super) struct OldBuild {
    request: Option<u64>,
    retry_at: Timestamp,
    pub(super) failures: u32,
    built: Option<Box<Rendered>>,
}

impl OldBuild {
    /// The objects of a revision; none while they are being built.
    pub(super) fn get(
        &mut self,
        scene: &Scene<'_>,
        revision: &Revision,
        out: &mut Outbox,
    ) -> Option<Rendered> {
        if let Some(files) = self
            .built
            .as_deref()
            .filter(|files| files.revision == *revision)
        {
            return Some(of_files(scene, files));
        }
        let now = scene.target.now;
        if now >= self.retry_at {
            self.request = Some(request_build(scene, revision.clone(), out)?);
            self.retry_at = Timestamp(now.0 + REQUEST_TIMEOUT_MS);
        }
        out.queue.add_at(scene.target.key, self.retry_at);
        None
    }

    pub(super) fn has_sent(&self, request: &BuildRequest) -> bool {
        self.request == Some(request.number)
    }

    pub(super) fn built(
        &mut self,
        now: Timestamp,
        request: &BuildRequest,
        files: Option<SourceTree>,
    ) {
        // The first tries may only have started a download.
        self.failures += u32::from(files.is_none());
        self.retry_at = Timestamp(now.0 + READ_RETRY_MS * i64::from(self.failures));
        self.built = files.map(|files| {
            Box::new(Rendered::new(
                &request.application,
                "",
                files.id.clone(),
                files,
            ))
        });
    }
}
