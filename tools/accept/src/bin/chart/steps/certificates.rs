//! Certificates in Secrets with cert-manager's keys. Their authority is replaced in the three steps of
//! `docs/run/operations.md#certificates`.

use anyhow::{Context as _, Result, bail, ensure};
use regraft_accept::report::Report;
use serde_json::json;

use crate::person::{self, Person};
use crate::site::{Pod, Site, until};
use crate::world::{CLUSTER_ID, FIRST_IDS, MEMBERS, Release, World, require};

pub(super) fn play(world: &mut World, report: &mut Report) -> Result<()> {
    world.clear(report)?;
    let (site, mut values) = (&world.site, world.prepare()?);
    report.step("Install the chart with existing certificates");
    let old = Person::with_new_authority(CLUSTER_ID, &world.dir.join("certs-old"))?;
    put_secrets(site, &old, &old.read("ca.pem")?)?;
    let names: Vec<_> = (0..MEMBERS).map(secret_name).collect();
    values["certificates"] = json!({"mode": "existing", "existing": {"secretNames": names}});
    site.helm_chart("install regraft --wait", &values)?;
    let mut release = Release {
        values,
        person: old,
        ids: FIRST_IDS,
    };
    let whole = release.wait_whole(site);
    let before = require(report, "members with existing certificates vote", whole)?;

    report.step("Replace the authority and all certificates");
    release.person = replace_authority(world, &release.person, report)?;
    let after = release.wait_whole(site)?;
    report.check(
        "no member restarted for the new certificates",
        are_same(&before, &after),
    );
    let delivered = world.shop.deliver(site, "new certificates");
    require(
        report,
        "a commit arrives with the new certificates",
        delivered,
    )
}

/// Each wait uses a client that works only after the step, and only if the members have read their Secrets again.
fn replace_authority(world: &World, old: &Person, report: &mut Report) -> Result<Person> {
    let site = &world.site;
    let new = Person::with_new_authority(CLUSTER_ID, &world.dir.join("certs-new"))?;
    let both = old.read("ca.pem")? + &new.read("ca.pem")?;
    let both_file = world.dir.join("both-authorities.pem");
    std::fs::write(&both_file, &both).context("write both authorities")?;
    let trusting_both = |person: &Person| {
        let mut person = person.clone();
        person.tls.ca.clone_from(&both_file);
        person
    };

    put_secrets(site, old, &both)?;
    require(
        report,
        "the members trust an added authority",
        all_answer(&trusting_both(&new)),
    )?;
    put_secrets(site, &new, &both)?;
    require(
        report,
        "the members show their new certificates",
        all_answer(&new),
    )?;
    let former = trusting_both(old);
    all_answer(&former)?;
    put_secrets(site, &new, &new.read("ca.pem")?)?;
    require(
        report,
        "the members refuse the removed authority",
        all_refuse(&former, &new),
    )?;
    Ok(new)
}

/// Gives each member a new certificate from the authority of `issuer`, and `authorities` to trust.
fn put_secrets(site: &Site, issuer: &Person, authorities: &str) -> Result<()> {
    for (ordinal, id) in FIRST_IDS.into_iter().enumerate() {
        issuer.certs(&format!("member {id} --host {}", person::host(ordinal)))?;
        let secret = issuer.secret(&format!("member-{id}"), authorities)?;
        site.put_secret(&secret_name(ordinal), &secret)?;
    }
    Ok(())
}

fn secret_name(ordinal: usize) -> String {
    format!("regraft-{ordinal}-tls")
}

fn all_answer(person: &Person) -> Result<()> {
    until("all members answer", || {
        (0..MEMBERS).try_for_each(|ordinal| person.get(ordinal, "members").map(drop))
    })
}

/// A member that answers nobody does not count.
fn all_refuse(refused: &Person, accepted: &Person) -> Result<()> {
    until("all members refuse the old certificate", || {
        for ordinal in 0..MEMBERS {
            if refused.get(ordinal, "members").is_ok() {
                bail!("regraft-{ordinal} accepts it");
            }
            accepted.get(ordinal, "members")?;
        }
        Ok(())
    })
}

fn are_same(before: &[Pod], after: &[Pod]) -> Result<()> {
    ensure!(before == after, "{before:?} became {after:?}");
    Ok(())
}
