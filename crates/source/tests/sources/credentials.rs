use crate::world::{World, chart, fails, server};
use regraft_source::Pins;
use regraft_testbed::charts::{Answer, ChartServer};
use std::collections::BTreeSet;

/// `bot:s3cret`.
const BASIC: &str = "Basic Ym90OnMzY3JldA==";

fn challenge(text: &str) -> Option<Answer> {
    Some(Answer::Full(
        401,
        format!("WWW-Authenticate: {text}"),
        b"s3cret?".to_vec(),
    ))
}

fn redirect(origin: &str, path: &str) -> Option<Answer> {
    Some(Answer::Full(
        307,
        format!("Location: {origin}{path}?signed"),
        Vec::new(),
    ))
}

/// The different values of `Authorization` that a server received.
fn received(server: &ChartServer) -> Vec<String> {
    let all: BTreeSet<_> = server
        .requests()
        .into_iter()
        .map(|it| it.authorization)
        .collect();
    all.into_iter().collect()
}

#[test]
fn a_password_does_not_follow_a_redirect() {
    let (home, storage) = (server(&["1.0.0"]), server(&["1.0.0"]));
    let elsewhere = storage.origin();
    home.answer(move |it| match it.authorization.as_str() {
        BASIC if it.path.contains("/blobs/") || it.path.ends_with(".tgz") => {
            redirect(&elsewhere, &it.path)
        }
        BASIC => None,
        _ => challenge("Basic realm=\"charts\""),
    });
    for url in [home.http_url(), home.oci_url()] {
        let mut world = World::new(&chart(&url, "1.0.0"));
        world.log_in(url.trim_end_matches('s'));
        fails(
            world.lock(Pins::Keep),
            &["answers 401", "`sources` in regraft.yaml"],
        );
        world.log_in(&url);
        world.lock(Pins::Keep).unwrap();
        assert_eq!(received(&storage), [""]);
    }
}

#[test]
fn a_token_service_elsewhere_gets_the_password_only_if_the_entry_names_it() {
    let (registry, tokens) = (server(&["1.0.0"]), server(&[]));
    let asks = format!("Bearer realm=\"{}/token\",service=\"r\"", tokens.origin());
    registry.answer(move |it| challenge(&asks).filter(|_| it.authorization != "Bearer t0ken"));
    tokens.answer(|it| {
        let is_right = it.path == "/token?service=r&scope=repository%3Acharts%2Fweb%3Apull";
        is_right.then(|| Answer::Body(br#"{"token": "t0ken"}"#.to_vec()))
    });
    let mut world = World::new(&chart(&registry.oci_url(), "1.x"));
    world.lock(Pins::Update).unwrap();
    world.log_in(&registry.oci_url());
    fails(world.lock(Pins::Update), &["`tokenService`"]);
    assert_eq!(received(&tokens), [""]);
    world.config.access[0].token_service = Some(tokens.origin());
    world.lock(Pins::Update).unwrap();
    assert_eq!(received(&tokens), [BASIC]);
}

#[test]
fn a_registry_may_redirect_to_another_which_gets_an_anonymous_login() {
    let (front, back) = (server(&[]), server(&["1.0.0"]));
    let (origin, asks) = (
        back.origin(),
        format!("Bearer realm=\"{}/token\"", back.origin()),
    );
    front.answer(move |it| redirect(&origin, &it.path));
    back.answer(move |it| match it.path.starts_with("/token") {
        true => Some(Answer::Body(br#"{"access_token": "t0ken"}"#.to_vec())),
        false => challenge(&asks).filter(|_| it.authorization != "Bearer t0ken"),
    });
    let mut world = World::new(&chart(&front.oci_url(), "1.x"));
    world.log_in(&front.oci_url());
    world.lock(Pins::Keep).unwrap();
    assert_eq!(received(&back), ["", "Bearer t0ken"]);
}
