//! Shortens the messages of deployers without losing their cause.

use regraft_model::text::{one_line, redact, truncate};

/// Longest message of a deployer that a status repeats, in bytes.
const MAX_MESSAGE_BYTES: usize = 400;
/// A longer message keeps so many bytes of its end, where a chain of errors has its root cause.
const TAIL_BYTES: usize = 130;
/// A longer command loses its flags. Argo CD passes one for each API of the cluster.
const MAX_COMMAND_BYTES: usize = 80;
/// Argo CD wraps each error of a build in these, which tell a person nothing.
const WRAPPERS: [&str; 4] = [
    "Failed to load target state: ",
    "rpc error: code = Unknown desc = ",
    "rpc error: code = FailedPrecondition desc = ",
    "Manifest generation error (cached): ",
];

/// A deployer's message, fit for the replicated state.
pub(crate) fn quoted(message: &str) -> String {
    let whole = redact(&one_line(message));
    if whole.len() <= MAX_MESSAGE_BYTES {
        return whole;
    }
    let message = WRAPPERS
        .iter()
        .fold(without_flags(&whole), |message, wrapper| {
            message.replace(wrapper, "")
        });
    if message.len() <= MAX_MESSAGE_BYTES {
        return message;
    }
    let mut tail = message.len() - TAIL_BYTES;
    while !message.is_char_boundary(tail) {
        tail += 1;
    }
    truncate(&message, MAX_MESSAGE_BYTES - TAIL_BYTES) + &message[tail..]
}

/// Drops the flags of the long commands between backticks.
fn without_flags(message: &str) -> String {
    let mut parts = Vec::from_iter(message.split('`').map(str::to_owned));
    let closed = parts.len() - 1;
    for command in parts[..closed].iter_mut().skip(1).step_by(2) {
        if command.len() > MAX_COMMAND_BYTES
            && let Some(flags) = command.find(" --")
        {
            command.replace_range(flags.., " …");
        }
    }
    parts.join("`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_of_a_failed_build_outlasts_its_flags() {
        let flags = " --helm-api-versions apps/v1".repeat(150);
        let environment = "HELM_CACHE_HOME=/var/cache/helm ".repeat(10);
        let cause = r#"chart "vault" version "v1.5.2" not found"#;
        let message = quoted(&format!(
            "Failed to load target state: failed to generate manifest for source 1 of 1: rpc error: code = Unknown desc = \
             `kustomize build <path to cached source>/vault --enable-helm{flags}` failed exit status 1: Error: {cause}\n\
             : unable to run: 'helm pull' with env=[{environment}]"
        ));
        assert!(message.len() <= MAX_MESSAGE_BYTES, "{message}");
        assert!(message.contains("/vault …` failed"), "{message}");
        assert!(message.contains(cause), "{message}");
    }

    #[test]
    fn a_long_chain_of_errors_keeps_its_start_and_its_root_cause() {
        let steps = "accumulating resources from '../bäse': ".repeat(30);
        let message = quoted(&format!("build failed: {steps}web.yaml: no such file"));
        assert!(message.len() <= MAX_MESSAGE_BYTES, "{message}");
        assert!(message.starts_with("build failed: "), "{message}");
        assert!(message.ends_with("web.yaml: no such file"), "{message}");
    }
}
