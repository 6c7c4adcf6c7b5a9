//! The pages of the dashboard in a real browser, served by real members.
//!
//! The tests are in `dashboard/tests`. This program starts what they look at, and runs them with Node. They ask it for
//! commits and crashes over a socket, one line of JSON for each request and each answer.

mod stage;

use regraft_testbed::{Process, Program, wait};
use serde_json::json;
use stage::Stage;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

/// Until Node connects, between two of its requests, and until it has ended.
const NODE_BOUND: Duration = Duration::from_secs(900);
/// Below `node_modules`, the compiled tests find their packages.
const COMPILED: &str = "node_modules/.cache/tests/main.js";

#[test]
fn people_see_and_steer_a_fleet_in_a_browser() {
    play("shop");
}

#[test]
fn ten_thousand_targets_are_paged_and_searched() {
    play("crowd");
}

/// Runs one group of the tests in `dashboard/tests`.
fn play(group: &str) {
    let dashboard = regraft_testbed::checkout().join("dashboard");
    assert!(
        dashboard.join("node_modules").exists(),
        "the packages of dashboard/ are missing: run `cargo xtask bootstrap`"
    );
    let npm = Program::new("npm").current_dir(&dashboard);
    npm.args(["run", "compile-tests"]).run().unwrap();

    let mut stage = Stage::start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut description = stage.description();
    description["group"] = json!(group);
    let program = Program::new("node")
        .args(["--enable-source-maps", "--test-reporter=spec", COMPILED])
        .current_dir(&dashboard)
        .env("REGRAFT_STAGE", description.to_string())
        .env(
            "REGRAFT_STAGE_PORT",
            listener.local_addr().unwrap().port().to_string(),
        );
    let mut node = Process::start("node", &program, &stage.dir().join("node.log")).unwrap();
    serve(&mut stage, &accept(&listener, &mut node));

    let status = wait::until("the tests in the browser end", NODE_BOUND, || {
        node.ended().ok_or_else(|| node.log_tail())
    });
    let log = std::fs::read_to_string(node.log()).unwrap();
    std::io::stdout().write_all(log.as_bytes()).unwrap();
    assert!(status.unwrap().success(), "a test in the browser failed");
}

fn accept(listener: &TcpListener, node: &mut Process) -> TcpStream {
    listener.set_nonblocking(true).unwrap();
    let accepted = wait::until("Node connects", NODE_BOUND, || {
        listener.accept().map_err(|error| {
            node.check().unwrap();
            error.to_string()
        })
    });
    let (connection, _) = accepted.unwrap();
    connection.set_read_timeout(Some(NODE_BOUND)).unwrap();
    connection
}

/// Answers until Node hangs up or falls silent. Its exit status tells which.
fn serve(stage: &mut Stage, mut connection: &TcpStream) {
    for line in BufReader::new(connection).lines().map_while(Result::ok) {
        let answer = match stage.perform(serde_json::from_str(&line).unwrap()) {
            Ok(text) => json!({"text": text}),
            Err(error) => json!({"error": error.to_string()}),
        };
        writeln!(connection, "{answer}").unwrap();
    }
}
