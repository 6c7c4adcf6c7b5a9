//! The promises no change may break. Code that guards one cites its id.

use crate::words;

macro_rules! invariants {
    ($($id:ident $word:literal $promise:literal,)*) => {
        words! {
            /// An invariant of the whole system.
            pub enum InvariantId {
                $(#[doc = $promise] $id => $word,)*
            }
        }

        impl InvariantId {
            /// The promise in words.
            pub fn promise(self) -> &'static str {
                match self { $(InvariantId::$id => $promise,)* }
            }
        }
    };
}

invariants! {
    I1 "I1" "a cluster changes only through a commit on the tracked branch, or when regraft corrects drift",
    I2 "I2" "only one repair at a time has the lock of a scope; fencing tokens only increase, and a member with an outdated token cannot write",
    I3 "I3" "regraft pushes a repair only on top of the commit that it planned the repair for",
    I4 "I4" "members that have applied the same Raft log entries have the same state",
    I5 "I5" "pruning deletes only objects in the application's inventory; it never runs after a render with errors, and needs a confirmation to exceed the deletion limit",
    I6 "I6" "regraft writes nothing while the commit and the cluster are unchanged",
    I7 "I7" "regraft plans no repair from stale, missing or insufficient evidence",
    I8 "I8" "the number of repairs is limited for each application and each cluster, and every incident ends",
    I9 "I9" "if a user reverts a repair, regraft treats that as a veto and does not repeat the repair",
    I10 "I10" "during a mass failure, regraft commits nothing, except to undo a harmful repair",
    I11 "I11" "no acknowledged write is lost, and no action happens twice",
}
