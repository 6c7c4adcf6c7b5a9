//! A cluster that a command reads itself, with the person's kubeconfig.

use super::up::Context;
use super::{Exit, Failure, connection};
use regraft_cluster::{Error, KubeconfigSource, Preview, Reader};
use regraft_import::ApiServer;
use regraft_model::Object;
use regraft_model::access::Access;
use regraft_model::apply::StagedObject;
use regraft_model::config::Conflicts;
use regraft_process::failure::chain;

pub(super) struct ContextServer {
    name: String,
    reader: Reader,
    runtime: tokio::runtime::Runtime,
}

impl ContextServer {
    pub(super) fn open(context: &Context) -> Result<Self, Failure> {
        Self::at(&context.name, context.source())
    }

    pub(super) fn at(name: &str, source: KubeconfigSource) -> Result<Self, Failure> {
        let (name, runtime) = (name.to_owned(), connection::runtime()?);
        let reader = runtime.block_on(Reader::open(source));
        let reader = reader.map_err(|error| failure(&name, &error))?;
        Ok(Self {
            name,
            reader,
            runtime,
        })
    }

    /// What a member with these limits would make of the objects. It writes nothing.
    pub(super) fn preview(
        &self,
        access: Access,
        conflicts: Conflicts,
        objects: &[Object],
    ) -> Vec<Preview> {
        let staged = objects.iter().map(|object| StagedObject {
            object: object.clone(),
            conflicts,
            leave: Vec::new(),
        });
        self.runtime
            .block_on(self.reader.preview(access, staged.collect()))
    }

    fn wait<T>(&self, request: impl Future<Output = Result<T, Error>>) -> Result<T, Failure> {
        self.runtime
            .block_on(request)
            .map_err(|error| failure(&self.name, &error))
    }
}

impl ApiServer for ContextServer {
    fn list(&self, group: &str, kind: &str) -> Result<Vec<Object>, Failure> {
        self.wait(self.reader.list(group, kind))
    }

    fn get(&self, like: &Object) -> Result<Option<Object>, Failure> {
        self.wait(self.reader.get(like))
    }

    fn dry_run(&self, object: &Object) -> Result<Object, Failure> {
        self.wait(self.reader.dry_run(object))
    }
}

fn failure(context: &str, error: &Error) -> Failure {
    let message = format!("context `{context}`: {}", chain(error));
    if error.is_forbidden() {
        let action = "use --context to choose a context that can read all namespaces";
        return Failure::new(Exit::Refused, "Forbidden", message, action);
    }
    let action = "test the context with `kubectl get namespaces`, or choose another with --context";
    Failure::new(Exit::Unreachable, "ClusterUnreachable", message, action)
}
