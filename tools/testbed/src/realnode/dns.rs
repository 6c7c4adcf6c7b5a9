//! CoreDNS, which answers for the Services and pods of one cluster.

use std::net::ToSocketAddrs as _;
use std::path::Path;

use super::network::DNS_ADDRESS;
use super::{READY_BOUND, files};
use crate::binaries::Binary;
use crate::controlplane::ControlPlane;
use crate::error::Error;
use crate::process::{Process, Program};
use crate::wait;

/// Starts it, and waits until this process resolves a name through it. It has no cache, as in a cluster that kubeadm made.
/// It takes the root zone too, and so answers that other names do not exist, as an upstream server would.
pub(super) fn start(dir: &Path, plane: &ControlPlane) -> Result<Process, Error> {
    let config = dir.join("Corefile");
    let kubeconfig = plane.node_kubeconfig();
    let text = format!(
        ".:53 {{\n  bind {DNS_ADDRESS}\n  kubernetes cluster.local . {{\n    kubeconfig {}\n  }}\n}}\n",
        kubeconfig.display()
    );
    files::write(&config, &text)?;
    // Each call between services waits for it, so a busy node must not starve it.
    let nice = Program::new("nice").args(["-n", "-15"]);
    let program = Program::new(Binary::CoreDns.path()?).under(nice);
    let program = program.args(["-conf"]);
    let mut process = Process::start("coredns", &program.args([config]), &dir.join("coredns.log"))?;
    wait::until("CoreDNS answers", READY_BOUND, || {
        if let Err(ended) = process.check() {
            return Ok(Err(ended));
        }
        let found = "kubernetes.default.svc:443".to_socket_addrs();
        found.map(|_| Ok(())).map_err(|error| error.to_string())
    })??;
    Ok(process)
}
