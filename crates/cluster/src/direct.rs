//! Writes the only object of a stage without a dry run. Most commits change one object of an application, such as an image.
//!
//! The server takes such a stage as a whole or not at all, so the write is its own test.
//! Guarantees: the write uses no force, and names a resource version, so the server refuses it if regraft's view is wrong.
//! For a change, that is the version at which the watch saw that the object differs (I6), and has no fields to adopt.

use crate::attempt::{body, locate};
use crate::classify::failure_of;
use crate::conflict;
use crate::connection::Connection;
use crate::error::Error;
use crate::request::{self, Effect, Ownership};
use crate::traffic::Verb;
use crate::trim;
use regraft_model::Object;
use regraft_model::apply::{ApplyFailure, ApplyRequest, Stage};
use regraft_model::object::FIELD_MANAGER;

/// No object has this resource version, because an empty etcd has it. The server compares a version only with an object that
/// exists, so an apply that names this one can only create.
const VERSION_OF_NO_OBJECT: &str = "1";

/// The written object. None if the stage needs its dry runs after all: they resolve conflicts and explain refusals.
pub(crate) async fn write(
    connection: &Connection,
    request: &ApplyRequest,
    stage: &Stage,
) -> Result<Option<Object>, ApplyFailure> {
    let [staged] = stage.objects.as_slice() else {
        return Ok(None);
    };
    if conflict::needs_live(staged) || !connection.stuck.of(&request.target).is_empty() {
        return Ok(None);
    }
    let key = staged.object.key();
    let is_new =
        !request.inventory_before.entries.contains_key(&key) && !connection.digests.has(&key);
    let version = match is_new {
        true => Some(VERSION_OF_NO_OBJECT.to_owned()),
        false => connection.digests.claim_update(&staged.object),
    };
    let Some(version) = version else {
        return Ok(None);
    };
    let (resource, path) = locate(connection, &staged.object).await?;
    let mut object = conflict::merged(staged, None);
    object.0["metadata"]["resourceVersion"] = version.into();
    let send = async {
        let (body, ownership) = (body(&resource, &object), Ownership::Respect);
        let request = request::apply(&path, FIELD_MANAGER, body, Effect::Write, ownership)?;
        let subject = key.to_string();
        connection.call(Verb::Patch, &subject, request).await
    };
    match send.await {
        Ok(mut answer) => {
            connection.traffic.count_written();
            trim::owned(&mut answer);
            Ok(Some(Object(answer)))
        }
        Err(error) if is_rejected(&error) => Ok(None),
        Err(error) => Err(failure_of(&staged.object.0, Some(key), &error)),
    }
}

/// Whether the server has certainly stored nothing, and objects to the request itself.
fn is_rejected(error: &Error) -> bool {
    error.is_refusal() && matches!(error, Error::Refused { status, .. } if status.code < 500)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::{self, Server};
    use regraft_model::apply::StagedObject;
    use regraft_model::config::Conflicts;
    use regraft_model::object::DIGEST_ANNOTATION;
    use serde_json::json;

    fn config_map(digest: &str) -> Object {
        let annotations = json!({(DIGEST_ANNOTATION): digest});
        let metadata = json!({"name": "web", "namespace": "shop", "annotations": annotations});
        Object(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
    }

    #[tokio::test]
    async fn an_object_that_changed_after_the_watch_saw_it_gets_its_dry_runs() {
        let server = Server::start(|asked| match asked.line.starts_with("PATCH") {
            true if asked.body["metadata"]["resourceVersion"] == "7" => {
                fake::refusal(409, "the object has been modified")
            }
            _ => fake::basics(asked, "one", 1),
        });
        let connection = server.connect().await;
        let mut seen = config_map("old");
        seen.0["metadata"]["resourceVersion"] = json!("7");
        connection.digests.put(&seen, true);
        let staged = StagedObject {
            object: config_map("new"),
            conflicts: Conflicts::Refuse,
            leave: Vec::new(),
        };
        let stage = Stage {
            objects: vec![staged],
            ..Stage::default()
        };
        for _ in 0..2 {
            let written = write(&connection, &ApplyRequest::default(), &stage).await;
            assert_eq!(written, Ok(None));
            assert_eq!(server.asked("PATCH").len(), 1);
        }
    }
}
