//! Circuit breakers and isolations: one object that exists while the operation is in Git.

use super::scene::{Scene, Work, is_terminating};
use regraft_model::Object;
use regraft_model::apply::Act;

pub(super) fn work(scene: &Scene<'_>, object: &Object) -> Work {
    let key = object.key();
    match is_in_place(scene, object) {
        true => Work::Done(format!("{key} is in place")),
        false => Work::Going(
            vec![Act::Create(object.clone())],
            format!("regraft creates {key}"),
        ),
    }
}

pub(super) fn is_in_place(scene: &Scene<'_>, object: &Object) -> bool {
    let live = scene.site.observed.live.get(&object.key());
    live.is_some_and(|it| scene.has_marked(it) && !is_terminating(it))
}
