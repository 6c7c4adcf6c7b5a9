//! The pool of control planes for `cargo xtask test`. It prints its socket, and serves tests until its input ends.

use std::io::Write as _;

use anyhow::Result;

fn main() -> Result<()> {
    let (leases, starts) = regraft_testbed::serve_pool(|socket| {
        // Without a reader or a writer, the run is over.
        let _ = writeln!(std::io::stdout(), "{}", socket.display());
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
    })?;
    eprintln!("{starts} control planes served {leases} uses");
    Ok(())
}
