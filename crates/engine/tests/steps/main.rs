//! Single steps of one engine that seeded worlds meet too rarely to be relied on. [`world`] shows how to write a test.
#![expect(
    clippy::unwrap_used,
    reason = "a test stops at the first thing that is not as it should be"
)]

mod ahead;
mod answers;
mod backends;
mod baselines;
mod blame;
mod bots;
mod calls;
mod capacity;
mod clusters;
mod diagnosis;
mod drift;
mod exchange;
mod fullness;
mod hands_off;
mod health_checks;
mod history;
mod kept;
mod kinds;
mod ladder;
mod leaks;
mod life_cycle;
mod limits;
mod load;
mod logs;
mod member;
mod month;
mod named_alerts;
mod namespaces;
mod nodes;
mod operations;
mod order;
mod outages;
mod proposals;
mod reads;
mod releases;
mod repairs;
mod replacing;
mod requests;
mod restored;
mod rules;
mod runbooks;
mod scenarios;
mod score;
mod sick;
mod sight;
mod silences;
mod slowness;
mod sources;
mod takeover;
mod upkeep;
mod values;
mod verification;
mod vetoes;
mod waiting;
mod waves;
mod world;
