//! The whole state as a stream.

use super::refusal::Refusal;
use crate::serve::member::Member;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use regraft_wire::admin::v1 as wire;
use tonic::Status;

pub(super) type Parts = BoxStream<'static, Result<wire::BackupPart, Status>>;

pub(super) async fn backup(member: &Member, actor: &str) -> Result<Parts, Refusal> {
    // Waits out an election. The backup itself reports a lost quorum.
    let _ = super::read::barrier(member).await;
    let parts = member.replica.backup().await?;
    tracing::info!(actor, "started a backup");
    let parts = parts.map(|part| match part {
        Ok(data) => Ok(wire::BackupPart { data }),
        Err(error) => Err(Refusal::failed(format!("the backup was interrupted: {error}")).into()),
    });
    Ok(parts.boxed())
}
