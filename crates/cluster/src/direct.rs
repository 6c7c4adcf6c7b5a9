//! Writes the only object of a stage without a dry run. Most commits change one object of an application, such as an image.
//!
//! The server takes such a stage as a whole or not at all, so the write is its own test.
//! Guarantees: the write uses no force. It names the resource version at which the watch saw that the object differs (I6),
//! and has no fields to adopt. So the server refuses it if the watch lags.

use crate::attempt::{body, locate};
use crate::classify::failure_of;
use crate::conflict;
use crate::connection::Connection;
use crate::error::Error;
use crate::request::{self, Effect, Ownership};
use crate::traffic::Verb;
use crate::trim;
use regraft_model::Object;
use regraft_model::apply::{ApplyFailure, Stage};
use regraft_model::id::TargetKey;
use regraft_model::object::FIELD_MANAGER;

/// The written object. None if the stage needs its dry runs after all: they resolve conflicts and explain refusals.
pub(crate) async fn write(
    connection: &Connection,
    target: &TargetKey,
    stage: &Stage,
) -> Result<Option<Object>, ApplyFailure> {
    let [staged] = stage.objects.as_slice() else {
        return Ok(None);
    };
    if conflict::needs_live(staged) || !connection.stuck.of(target).is_empty() {
        return Ok(None);
    }
    let Some(version) = connection.digests.claim_update(&staged.object) else {
        return Ok(None);
    };
    let key = staged.object.key();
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
            let written = write(&connection, &TargetKey::default(), &stage).await;
            assert_eq!(written, Ok(None));
            assert_eq!(server.asked("PATCH").len(), 1);
        }
    }
}
