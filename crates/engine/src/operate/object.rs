//! Circuit breakers and isolations: one object that exists while the operation is in Git.

use super::context::{OperationContext, Work, is_terminating};
use regraft_model::Object;
use regraft_model::apply::Act;

pub(super) fn work(context: &OperationContext<'_>, object: &Object) -> Work {
    let key = object.key();
    if is_in_place(context, object) {
        Work::Done(format!("{key} is in place"))
    } else {
        Work::InProgress(
            vec![Act::Create(object.clone())],
            format!("regraft creates {key}"),
        )
    }
}

pub(super) fn is_in_place(context: &OperationContext<'_>, object: &Object) -> bool {
    let live = context.site.observed.live.get(&object.key());
    live.is_some_and(|live| context.has_marked(live) && !is_terminating(live))
}
