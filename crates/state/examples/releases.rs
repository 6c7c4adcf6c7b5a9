//! The memory that the newest releases of 20,000 targets add to one view, and the size of their stored histories.

#![expect(clippy::print_stdout, reason = "figures go to standard output")]

use regraft_model::history::Release;
use regraft_state::history::MAX_FLEET_RELEASES;
use serde_json::json;
use std::error::Error;

const TARGETS: usize = 20_000;

fn main() -> Result<(), Box<dyn Error>> {
    let version =
        json!({"artifact": "image", "name": "registry.example.com/shop/checkout", "tag": "1.4.2"});
    let figures = json!({"requests": 60_000, "successes": 59_990, "latencyUs": 95_000, "cpuPerRequestUs": 4000, "memoryKib": 200_000, "restarts": 0});
    let stored = json!({
        "number": 9, "repository": "fleet", "revision": "a".repeat(40), "tree": "b".repeat(64),
        "changes": [{"from": "1.4.1", "to": version}], "objects": ["Deployment checkout"], "versions": [version, version],
        "figures": [{"workload": "shop/checkout", "before": figures, "after": figures}],
    }).to_string();
    let before = resident_kib()?;
    let read = (0..TARGETS).map(|_| serde_json::from_str::<Release>(&stored));
    let releases = read.collect::<Result<Vec<_>, _>>()?;
    println!(
        "{} releases in a view: {} MiB",
        releases.len(),
        (resident_kib()? - before) / 1024
    );
    println!(
        "{MAX_FLEET_RELEASES} on disk: {} MiB",
        (MAX_FLEET_RELEASES * stored.len() as u64) >> 20
    );
    Ok(())
}

fn resident_kib() -> Result<u64, Box<dyn Error>> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let mut words = status
        .split_whitespace()
        .skip_while(|word| *word != "VmRSS:");
    Ok(words.nth(1).ok_or("no VmRSS")?.parse()?)
}
