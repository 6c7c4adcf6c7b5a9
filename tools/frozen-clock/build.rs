//! Links `src/clock.c` into each program that uses this crate.

fn main() {
    cc::Build::new()
        .file("src/clock.c")
        .warnings_into_errors(true)
        // Without this, the linker may take the C library's function and drop ours.
        .link_lib_modifier("+whole-archive")
        .compile("frozen_clock");
    println!("cargo::rerun-if-changed=src/clock.c");
}
