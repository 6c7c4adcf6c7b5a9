//! Links the settings of jemalloc into the binary. `cargo install` would not read them from `.cargo/config.toml`.

use std::path::PathBuf;

/// One arena: a member's threads free each other's memory. A thread of its own gives free pages back after a second.
/// Thread caches are small, because each repository has two threads that mostly sleep.
const SETTINGS: &str = "narenas:1,background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0,\
    tcache_max:1024,lg_tcache_nslots_mul:-1";

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    // Only there does jemalloc have this name for them, and a thread of its own.
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() != Ok("linux") {
        return Ok(());
    }
    let source = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default()).join("settings.c");
    std::fs::write(
        &source,
        format!("const char *malloc_conf = \"{SETTINGS}\";\n"),
    )?;
    for object in cc::Build::new().file(source).compile_intermediates() {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
    Ok(())
}
