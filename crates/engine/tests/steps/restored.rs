//! The head in a backup may be older than what the clusters run.

use crate::world::{FIRST, REPOSITORY, SECOND, World};
use regraft_engine::{Effect, Event};
use regraft_model::Revision;
use regraft_model::git::Relation;

/// The revisions that a restored member loads, before and after the remote has answered.
fn loads(answer: Result<(Revision, Option<Relation>), String>) -> [Vec<Revision>; 2] {
    let mut world = World::new();
    world.start();
    world.restore();
    // Long enough that the engine would repeat a load that it had asked for at its start.
    let mut before = world.wait(1);
    before.extend(world.advance(600_000));
    let mut after = world.send(Event::Fetched {
        repository: REPOSITORY.into(),
        outcome: answer,
    });
    after.extend(world.wait(1));
    [before, after].map(|effects| {
        let loaded = effects.into_iter().filter_map(|effect| match effect {
            Effect::Load { revision, .. } => Some(revision),
            _ => None,
        });
        loaded.collect()
    })
}

#[test]
fn a_restored_member_never_loads_a_head_that_later_commits_replaced() {
    let answer = Ok((SECOND.into(), Some(Relation::Descends)));
    assert_eq!(loads(answer), [vec![], vec![Revision::from(SECOND)]]);
}

#[test]
fn a_restored_member_loads_the_head_of_the_backup_once_the_remote_confirms_it() {
    let answer = Ok((FIRST.into(), Some(Relation::Same)));
    assert_eq!(loads(answer), [vec![], vec![Revision::from(FIRST)]]);
}

#[test]
fn a_restored_member_loads_nothing_while_the_remote_does_not_answer() {
    let [before, after] = loads(Err("connection refused".to_owned()));
    assert_eq!((before, after), (vec![], vec![]));
}
