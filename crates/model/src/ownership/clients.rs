//! Tells the clients of people from controllers.

/// How the field managers of people's clients begin. A client that names none is known by its user agent: browsers in
/// front of dashboards say `Mozilla`.
const CLIENTS: &[&str] = &[
    "kubectl",
    "before-first-apply",
    "helm",
    "oc",
    "k9s",
    "Mozilla",
    "curl",
];
/// Those that begin like one, and are something else: notes for other tools, and Flux's controller.
const OTHERS: &[&str] = &[
    "kubectl-label",
    "kubectl-annotate",
    "helm-controller",
    "helm-operator",
];

/// Whether a field manager is a person's client.
#[must_use]
pub fn is_client(manager: &str) -> bool {
    let begins = |name: &str| {
        let rest = manager
            .get(..name.len())
            .filter(|it| it.eq_ignore_ascii_case(name));
        rest.is_some() && !manager[name.len()..].starts_with(|c: char| c.is_alphanumeric())
    };
    CLIENTS.iter().any(|name| begins(name)) && !OTHERS.iter().any(|name| begins(name))
}
