//! Looks for each part as the crate that needs it will.

use std::process::Command;

/// The packages that bring all parts.
const INSTALL: [&str; 3] = [
    "Debian, Ubuntu: apt-get install g++ make pkg-config libssl-dev libclang-dev",
    "Fedora: dnf install gcc-c++ make pkgconf openssl-devel clang-devel",
    "Alpine: apk add g++ make pkgconf openssl-dev clang-dev",
];

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let parts = [
        (has_cxx(), "a C++ compiler, for RocksDB"),
        (clang_sys::load().is_ok(), "libclang, for RocksDB"),
        (answers(Command::new("make")), "make, for jemalloc"),
        (has_openssl(), "pkg-config and OpenSSL's headers, for Git"),
    ];
    let missing = parts.iter().filter(|(is_there, _)| !is_there);
    let missing: Vec<&str> = missing.map(|(_, part)| *part).collect();
    if missing.is_empty() {
        return;
    }
    println!("cargo::error=this machine lacks {}", missing.join("; "));
    for line in INSTALL {
        println!("cargo::error={line}");
    }
}

fn has_cxx() -> bool {
    let compiler = cc::Build::new().cpp(true).try_get_compiler();
    compiler.is_ok_and(|compiler| answers(Command::new(compiler.path())))
}

fn has_openssl() -> bool {
    // openssl-sys has more ways to find it: these variables, and fixed folders on other systems.
    let is_named = |(name, _): (std::ffi::OsString, _)| {
        let name = name.to_string_lossy().into_owned();
        name.ends_with("OPENSSL_DIR") || name.ends_with("OPENSSL_LIB_DIR")
    };
    let mut probe = pkg_config::Config::new();
    !cfg!(target_os = "linux")
        || std::env::vars_os().any(is_named)
        || probe.cargo_metadata(false).probe("openssl").is_ok()
}

fn answers(mut program: Command) -> bool {
    program.arg("--version").output().is_ok()
}
