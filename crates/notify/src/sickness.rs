//! The page about a member that cannot do what its peers can. A source that no member reaches makes no member sick.

use crate::message::Words;
use crate::pages::page;
use crate::subject::{Kind, Subject};
use regraft_api::sentence;
use regraft_model::MemberId;
use regraft_state::abilities::Sickness;
use regraft_state::view::View;
use std::collections::BTreeMap;

/// Most sicknesses that one page names. A member without a network has one for each cluster.
const NAMED_MAX: usize = 3;

/// One page for each sick member, however many abilities it lacks. It is over when the member has all of them again.
pub(crate) fn of_members(view: &View) -> Vec<Subject> {
    let mut by_member: BTreeMap<MemberId, Vec<Sickness<'_>>> = BTreeMap::new();
    for sickness in view.sicknesses() {
        by_member.entry(sickness.member).or_default().push(sickness);
    }
    let all = by_member.values();
    all.filter_map(|sicknesses| of_member(sicknesses)).collect()
}

fn of_member(sicknesses: &[Sickness<'_>]) -> Option<Subject> {
    let (gravest, others) = sicknesses.split_first()?;
    let (member, ability) = (gravest.member, gravest.ability);
    let mut why = vec![sentence(&format!(
        "The member's self-check fails: {}",
        gravest.cause
    ))];
    let named = others.iter().take(NAMED_MAX - 1);
    why.extend(named.map(|other| format!("It also cannot {}.", other.ability)));
    if sicknesses.len() > NAMED_MAX {
        let more = sicknesses.len() - NAMED_MAX;
        why.push(format!(
            "`regraft get members` lists {more} more of its failing checks."
        ));
    }
    why.push("regraft moves the affected work to any member that can do it.".to_owned());
    let words = Words {
        headline: format!("Member {member} of regraft cannot {ability}"),
        why: why.join(" "),
        next: format!(
            "someone must {}. The member resumes its work by itself.",
            ability.next_action()
        ),
        ..Words::default()
    };
    Some(page(
        Kind::SickMember,
        format!("sick/{member}"),
        words.plain(),
    ))
}
