//! What a member answers people: gRPC over a Unix socket (one member) or mutual TLS (a trio).
//!
//! - Expected flow: [`caller`] says who asks; reads wait for a linearizable read point by default; writes
//!   are one command under the caller's name.
//! - Guarantees: nobody is answered who was not identified; members may read, and never act as people.
//! - Assumptions: whoever can open the socket file is who its owner lets in.
//! - Errors: [`Refusal`], as a gRPC status with a `Problem` in its details.

mod act;
pub(super) mod admission;
mod backtest;
mod backup;
mod baselines;
mod caller;
mod clusters;
pub(super) mod dashboard;
mod deployment;
mod diff;
mod doctor;
mod failover;
mod history;
mod inspect;
pub(super) mod leader;
mod listen;
mod members;
mod objects;
mod peers;
mod permit;
mod read;
mod refusal;
mod replay;
mod rollback;
mod services;
mod sight;
mod stored_logs;
mod verdicts;

pub(super) use listen::{Listener, Place};

use super::member::Member;
use super::rights::Rights;
use caller::Caller;
use permit::Subject;
use refusal::Refusal;
use regraft_wire::admin::v1 as wire;
use regraft_wire::admin::v1::admin_server::{Admin, AdminServer};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

/// Largest request: names, reasons and hashes.
const REQUEST_BYTES_MAX: usize = 64 * 1024;
/// Calls at the same time on one connection.
const STREAMS_MAX: u32 = 32;

type Answer<T> = Result<Response<T>, Status>;

/// Serves until `stop`.
pub(super) async fn serve(
    member: Arc<Member>,
    listener: Listener,
    stop: CancellationToken,
) -> Result<(), tonic::transport::Error> {
    let admission = admission::service(Arc::clone(&member));
    let service = AdminServer::new(Service(member)).max_decoding_message_size(REQUEST_BYTES_MAX);
    let server = tonic::transport::Server::builder()
        .max_concurrent_streams(STREAMS_MAX)
        .add_service(service)
        .add_service(admission);
    listener.serve(server, stop).await
}

struct Service(Arc<Member>);

impl Service {
    /// Every read begins with this.
    fn reader<Q>(&self, request: Request<Q>) -> Result<(Rights, Q), Refusal> {
        let (caller, request) = authenticate(request)?;
        Ok((caller.rights(&self.0), request))
    }

    /// Every action of an operator begins with this. It gives the actor for the audit.
    fn operator<Q>(
        &self,
        request: Request<Q>,
        subject: fn(&Q) -> Subject<'_>,
    ) -> Result<(String, Q), Refusal> {
        let (caller, request) = authenticate(request)?;
        Ok((caller.operator(&self.0, subject(&request))?, request))
    }
}

#[tonic::async_trait]
impl Admin for Service {
    async fn status(&self, request: Request<wire::StatusRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(read::status(&self.0, &rights, request).await)
    }

    async fn list(&self, request: Request<wire::ListRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(read::list(&self.0, &rights, request).await)
    }

    async fn describe(&self, request: Request<wire::DescribeRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(read::describe(&self.0, &rights, request).await)
    }

    async fn replay(&self, request: Request<wire::ReplayRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(replay::replay(&self.0, &rights, request).await)
    }

    async fn diff(&self, request: Request<wire::DiffRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(diff::diff(&self.0, &rights, request).await)
    }

    async fn objects(&self, request: Request<wire::ObjectsRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(objects::objects(&self.0, &rights, request).await)
    }

    async fn services(&self, request: Request<wire::ServicesRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(services::services(&self.0, &rights, request).await)
    }

    async fn target(&self, request: Request<wire::TargetRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(deployment::target(&self.0, &rights, request).await)
    }

    async fn inspect(&self, request: Request<wire::InspectRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(inspect::inspect(&self.0, &rights, request).await)
    }

    async fn verdicts(&self, request: Request<wire::VerdictsRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(verdicts::verdicts(&self.0, &rights, request).await)
    }

    async fn history(&self, request: Request<wire::HistoryRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        let visible =
            history::Visible::read(&self.0, &rights, &request.application, request.consistency)
                .await?;
        respond(read::document(&self.0, &visible.history(&self.0).await?))
    }

    async fn gate(&self, request: Request<wire::GateRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(history::gate(&self.0, &rights, request).await)
    }

    type BacktestStream = backtest::Updates;

    async fn backtest(&self, request: Request<wire::BacktestRequest>) -> Answer<backtest::Updates> {
        let (caller, request) = authenticate(request)?;
        respond(backtest::start(Arc::clone(&self.0), caller, request).await)
    }

    async fn bad_versions(
        &self,
        request: Request<wire::BadVersionsRequest>,
    ) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        let view = read::fresh(&self.0, &rights, request.consistency).await?;
        respond(read::document(
            &self.0,
            &Vec::from_iter(view.bad_versions.values()),
        ))
    }

    async fn clear_version(
        &self,
        request: Request<wire::ClearVersionRequest>,
    ) -> Answer<wire::Accepted> {
        let (rights, request) = self.reader(request)?;
        respond(history::clear_version(&self.0, &rights, request).await)
    }

    async fn rollback(&self, request: Request<wire::RollbackRequest>) -> Answer<wire::Document> {
        let (member, (caller, request)) = (&*self.0, authenticate(request)?);
        let rollback = match caller {
            Caller::Member(_) => return respond(rollback::for_member(member, &request).await),
            _ if request.diff_hash.is_empty() => {
                rollback::preview(member, &caller.rights(member), &request).await?
            }
            _ => {
                let rights =
                    caller.permitted(member, Subject::Application(&request.application))?;
                rollback::confirm(member, &rights, request).await?
            }
        };
        respond(read::document(member, &rollback))
    }

    async fn doctor(&self, request: Request<wire::DoctorRequest>) -> Answer<wire::Document> {
        let (caller, request) = authenticate(request)?;
        respond(doctor::doctor(&self.0, caller, request).await)
    }

    async fn acknowledge(
        &self,
        request: Request<wire::AcknowledgeRequest>,
    ) -> Answer<wire::Accepted> {
        let (actor, request) =
            self.operator(request, |asked| Subject::Incident(&asked.incident))?;
        respond(act::acknowledge(&self.0, actor, request).await)
    }

    async fn retry(&self, request: Request<wire::RetryRequest>) -> Answer<wire::Accepted> {
        let (caller, request) = authenticate(request)?;
        let rights = caller.permitted(&self.0, Subject::Incident(&request.incident))?;
        respond(act::retry(&self.0, &rights, request).await)
    }

    async fn sign_in_link(
        &self,
        request: Request<wire::SignInLinkRequest>,
    ) -> Answer<wire::Document> {
        let (caller, _) = authenticate(request)?;
        respond(dashboard::sign_in_link(&self.0, caller).await)
    }

    async fn audit(&self, request: Request<wire::AuditRequest>) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(read::audit(&self.0, &rights, request).await)
    }

    async fn audit_chain(
        &self,
        request: Request<wire::AuditChainRequest>,
    ) -> Answer<wire::Document> {
        let (rights, request) = self.reader(request)?;
        respond(read::audit_chain(&self.0, &rights, request).await)
    }

    type BackupStream = backup::Parts;

    async fn backup(&self, request: Request<wire::BackupRequest>) -> Answer<backup::Parts> {
        let (caller, _) = authenticate(request)?;
        respond(backup::backup(&self.0, &caller.admin()?).await)
    }

    async fn sync(&self, request: Request<wire::SyncRequest>) -> Answer<wire::Accepted> {
        let (actor, request) =
            self.operator(request, |asked| Subject::Application(&asked.application))?;
        respond(act::sync(&self.0, actor, request).await)
    }

    async fn fetch(&self, request: Request<wire::FetchRequest>) -> Answer<wire::Accepted> {
        let (caller, request) = authenticate(request)?;
        respond(leader::fetch(&self.0, caller, request).await)
    }

    async fn suspend(&self, request: Request<wire::SuspendRequest>) -> Answer<wire::Accepted> {
        let (actor, request) = self.operator(request, |asked| (&asked.subject).into())?;
        respond(act::suspend(&self.0, actor, request).await)
    }

    async fn resume(&self, request: Request<wire::ResumeRequest>) -> Answer<wire::Accepted> {
        let (actor, request) = self.operator(request, |asked| (&asked.subject).into())?;
        respond(act::resume(&self.0, actor, request).await)
    }

    async fn approve(&self, request: Request<wire::ApproveRequest>) -> Answer<wire::Accepted> {
        let (caller, request) = authenticate(request)?;
        let rights = caller.permitted(&self.0, Subject::Incident(&request.incident))?;
        respond(act::approve(&self.0, &rights, request).await)
    }

    async fn veto(&self, request: Request<wire::VetoRequest>) -> Answer<wire::Accepted> {
        let (actor, request) =
            self.operator(request, |asked| Subject::Incident(&asked.incident))?;
        respond(act::veto(&self.0, actor, request).await)
    }

    async fn confirm_delete(
        &self,
        request: Request<wire::ConfirmDeleteRequest>,
    ) -> Answer<wire::Accepted> {
        let (actor, request) =
            self.operator(request, |asked| Subject::Application(&asked.application))?;
        respond(act::confirm_delete(&self.0, actor, request).await)
    }

    async fn forget_cluster(
        &self,
        request: Request<wire::ForgetClusterRequest>,
    ) -> Answer<wire::Accepted> {
        let (actor, request) = self.operator(request, |_| Subject::Fleet)?;
        respond(act::forget_cluster(&self.0, actor, request).await)
    }

    async fn retire_source(
        &self,
        request: Request<wire::RetireSourceRequest>,
    ) -> Answer<wire::Accepted> {
        let (actor, request) = self.operator(request, sight::subject)?;
        respond(sight::retire(&self.0, actor, request).await)
    }

    async fn take_over(&self, request: Request<wire::TakeOverRequest>) -> Answer<wire::Accepted> {
        let (caller, request) = authenticate(request)?;
        respond(act::take_over(&self.0, caller.admin()?, request).await)
    }

    async fn change_members(
        &self,
        request: Request<wire::ChangeMembersRequest>,
    ) -> Answer<wire::Accepted> {
        let (caller, request) = authenticate(request)?;
        respond(members::change(&self.0, caller.admin()?, request).await)
    }
}

/// Every call begins with this: nobody is answered before the member knows who asks.
fn authenticate<Q>(request: Request<Q>) -> Result<(Caller, Q), Refusal> {
    Ok((caller::caller(request.extensions())?, request.into_inner()))
}

fn respond<A>(answer: Result<A, Refusal>) -> Answer<A> {
    Ok(Response::new(answer?))
}
