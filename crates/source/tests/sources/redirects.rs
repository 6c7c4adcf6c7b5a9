//! `redirects: listed` keeps downloads on their own server, and on those that `sources` lists.

use crate::git::Upstream;
use crate::world::{World, chart, fails, server};
use regraft_source::{Access, Pins, Redirects};
use regraft_testbed::charts::{Answer, ChartServer};

fn redirect(location: &str) -> Answer {
    Answer::Full(302, format!("Location: {location}"), Vec::new())
}

fn list(world: &mut World, url: &str, redirects: Redirects) {
    world.config.access.push(Access {
        url: url.to_owned(),
        redirects,
        ..Access::default()
    });
}

/// The source leads to `other`: never with the setting, unless `other` is listed, and always without the setting.
#[track_caller]
fn check(source: &str, other: &ChartServer) {
    let mut world = World::new(&chart(source, "1.0.0"));
    list(&mut world, source, Redirects::Listed);
    let origin = other.origin();
    fails(world.lock(Pins::Keep), &["`redirects: listed`", &origin]);
    assert!(other.requests().is_empty());
    list(&mut world, &origin, Redirects::Any);
    world.lock(Pins::Keep).unwrap();
    assert!(!other.requests().is_empty());
    World::new(&chart(source, "1.0.0"))
        .lock(Pins::Keep)
        .unwrap();
}

#[test]
fn a_chart_is_redirected_only_to_a_listed_server() {
    for url in [ChartServer::http_url, ChartServer::oci_url] {
        let (home, storage) = (server(&[]), server(&["1.0.0"]));
        let origin = storage.origin();
        home.answer(move |request| Some(redirect(&format!("{origin}{}", request.path))));
        check(&url(&home), &storage);
    }
}

#[test]
fn one_setting_restricts_the_redirects_of_servers_without_an_entry() {
    let (home, storage) = (server(&[]), server(&["1.0.0"]));
    let origin = storage.origin();
    home.answer(move |request| Some(redirect(&format!("{origin}{}", request.path))));
    let mut world = World::new(&chart(&home.http_url(), "1.0.0"));
    world
        .config
        .access
        .push(Access::restricting_all_redirects());
    fails(world.lock(Pins::Keep), &["`redirects: listed`"]);
    assert!(storage.requests().is_empty());
    list(&mut world, &storage.origin(), Redirects::Any);
    world.lock(Pins::Keep).unwrap();
}

#[test]
fn an_index_leads_only_to_a_listed_server() {
    let (home, storage) = (server(&[]), server(&["1.0.0"]));
    let archive = format!("{}/web-1.0.0.tgz", storage.http_url());
    let index = format!("entries:\n  web:\n    - {{version: 1.0.0, urls: ['{archive}']}}\n");
    home.answer(move |_| Some(Answer::Body(index.clone().into_bytes())));
    check(&home.http_url(), &storage);
}

#[test]
fn a_registry_leads_only_to_a_listed_token_service() {
    let (registry, tokens) = (server(&["1.0.0"]), server(&[]));
    let header = format!(
        "WWW-Authenticate: Bearer realm=\"{}/token\"",
        tokens.origin()
    );
    registry.answer(move |request| {
        let is_anonymous = request.authorization.is_empty();
        is_anonymous.then(|| Answer::Full(401, header.clone(), Vec::new()))
    });
    tokens.answer(|_| Some(Answer::Body(br#"{"token": "t0ken"}"#.to_vec())));
    check(&registry.oci_url(), &tokens);
}

#[test]
fn a_git_source_is_redirected_to_another_host_only_by_default() {
    let (front, upstream) = (server(&[]), Upstream::start(None));
    upstream.publish("one");
    let moved = upstream.server.url().replace("127.0.0.1", "localhost");
    front.answer(move |request| {
        let (_, rest) = request.path.split_once("/old.git")?;
        Some(redirect(&format!("{moved}{rest}")))
    });
    let url = format!("{}/old.git", front.origin());
    let mut world = World::new(&format!("source: {{url: '{url}'}}"));
    list(&mut world, &url, Redirects::Listed);
    fails(world.lock(Pins::Keep), &["cannot redirect"]);
    world.config.access[0].redirects = Redirects::Any;
    world.lock(Pins::Keep).unwrap();
    assert_eq!(world.read("$source/deploy/version").unwrap(), "one");
}
