//! Refuses the commands that need regraft's own sync, for an application that Flux or Argo CD deploys.

use super::{Exit, Failure, Freshness, read};
use regraft_api::DeployerDocument;
use regraft_member::client::Client;
use regraft_model::deployer::Tool;

/// A command that only works for regraft's own applications.
#[derive(Clone, Copy)]
pub(super) enum OwnCommand {
    Sync,
    Diff,
    Drill,
    ConfirmDelete,
    TakeOver,
}

/// The command itself reports an unknown name, or a member that does not answer.
pub(super) async fn check(
    client: &mut Client,
    application: &str,
    command: OwnCommand,
) -> Result<(), Failure> {
    let targets = read::targets_of(client, application, Freshness { stale: true }).await;
    let deployer = targets
        .into_iter()
        .flatten()
        .find_map(|target| target.deployer);
    deployer.map_or(Ok(()), |deployer| {
        Err(refusal(application, &deployer, command))
    })
}

fn refusal(application: &str, deployer: &DeployerDocument, command: OwnCommand) -> Failure {
    let DeployerDocument {
        tool,
        object,
        cluster,
    } = deployer;
    let (kind, namespace, name) = (object.kind.to_lowercase(), &object.namespace, &object.name);
    let run = |line: String| format!("run `{line}` for the cluster {cluster}");
    let action = match (command, tool) {
        (OwnCommand::Sync, Tool::Flux) => run(format!(
            "flux reconcile {kind} {name} -n {namespace} --with-source"
        )),
        (OwnCommand::Sync, Tool::ArgoCd) => run(format!("argocd app sync {namespace}/{name}")),
        (OwnCommand::Diff, Tool::Flux) if kind == "kustomization" => run(format!(
            "flux diff kustomization {name} -n {namespace} --path FOLDER"
        )),
        (OwnCommand::Diff, Tool::Flux) => {
            "set `driftDetection.mode: warn` in the HelmRelease, and read its events".to_owned()
        }
        (OwnCommand::Diff, Tool::ArgoCd) => run(format!("argocd app diff {namespace}/{name}")),
        (OwnCommand::Drill, _) => {
            "to test a repair by hand, commit an image tag that does not exist, and follow `regraft get incidents --watch`"
                .to_owned()
        }
        (OwnCommand::ConfirmDelete, _) => format!(
            "see how {tool} prunes the {} {namespace}/{name}",
            object.kind
        ),
        (OwnCommand::TakeOver, _) => {
            "to let regraft deploy it, run `regraft import --from-cluster` in a working copy"
                .to_owned()
        }
    };
    let consequence = match command {
        OwnCommand::Sync => "so regraft does not sync it",
        OwnCommand::Diff => "so regraft does not compare it with Git",
        OwnCommand::Drill => "and a drill needs an Application in `.regraft/`",
        OwnCommand::ConfirmDelete => "so regraft deletes none of its objects",
        OwnCommand::TakeOver => {
            "and this command only adopts applications from a lost regraft installation"
        }
    };
    Failure::new(
        Exit::Refused,
        "OtherDeployer",
        format!("{tool} deploys {application}, {consequence}"),
        action,
    )
}
