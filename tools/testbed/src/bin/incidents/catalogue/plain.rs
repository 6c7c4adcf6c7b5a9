//! Bad commits that fail at once and in the open: each is taken back.

use crate::expected::Expected::{Has, Incidents, Keeps, Paged, Quotes, Repairs, Runs};
use crate::incident::{Incident, Sight, Step, incident};
use crate::manifests::{Server, server, settings};
use crate::sightings::Sign;

/// Refuses the old version in the incident's namespace. It is the API server's own admission.
const NO_OLD_IMAGE: &str = "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {namespace}
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments] }
  validations:
    - expression: \"object.spec.template.spec.containers.all(it, !it.image.endsWith(':1.0'))\"
      message: shop 1.0 has a known vulnerability
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {namespace}
spec:
  policyName: {namespace}
  validationActions: [Deny]
  matchResources:
    namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {namespace} } }
";

pub(super) fn incidents() -> Vec<Incident> {
    let web = || server("web", "1.0");
    let stuck = |name, about, bad: Server, wrong| {
        let healed = healed(name, about, &bad.rollout_deadline(20), wrong);
        healed.shows(Sign::Deadline)
    };
    vec![
        healed(
            "crashing-image",
            "a release ends at its start",
            &server("web", "2.0-crash"),
            "a restart",
        ),
        healed(
            "missing-image",
            "a release that the registry does not know",
            &server("web", "9.9"),
            "a restart, or to blame the registry",
        ),
        healed(
            "wrong-command",
            "a release names a program that its image lacks",
            &web().command("/bin/shpo"),
            "a restart, or to wait for the rollout's deadline",
        ),
        healed(
            "out-of-memory",
            "a release needs far more than its limit",
            &server("web", "2.0-oom"),
            "a higher limit",
        ),
        healed(
            "missing-key",
            "a variable comes from a key that is not there",
            &web().variable_from("SHOP_CURRENCY", "curency"),
            "more pods",
        ),
        healed(
            "missing-secret",
            "a release mounts a Secret that is not there",
            &web().mounts("Secret"),
            "more pods",
        )
        .shows(Sign::AtOnce),
        stuck(
            "wrong-probe",
            "a readiness probe asks at the wrong path",
            web().ready_path("/redy"),
            "to wait, or a restart",
        ),
        stuck(
            "too-large-for-the-node",
            "a server asks for more than any node has",
            web().request("cpu", "1000"),
            "more nodes",
        ),
        liveness(),
        refused(),
        vetoed(),
    ]
}

fn released(name: &'static str, about: &'static str, bad: &Server) -> Incident {
    let settings = settings("ConfigMap", "web", "currency", "EUR");
    incident(name, about, [server("web", "1.0").file(), settings])
        .until(Sight::Verified)
        .push("Change the web shop", [bad.file()])
        .expect([Repairs(1), Incidents(&["Verified"]), Runs("web", "1.0")])
}

/// A good server gets this commit: regraft takes it back, and the old pods serve all the time.
fn healed(name: &'static str, about: &'static str, bad: &Server, wrong: &'static str) -> Incident {
    let released = released(name, about, bad);
    released.kind("change", wrong).expect([Keeps("web")])
}

/// The new pods get ready before the probe kills them, so the old ones go.
fn liveness() -> Incident {
    let bad = server("web", "1.0").live_path("/alive");
    let about = "a liveness probe asks at the wrong path";
    released("wrong-liveness-probe", about, &bad).kind("change", "a restart")
}

fn refused() -> Incident {
    incident(
        "refused-by-admission",
        "a release crashes, and admission refuses the version before it",
        [server("web", "1.0").file()],
    )
    .kind("change", "a rollback that the cluster refuses")
    .until(Sight::Verified)
    .step(Step::Apply(NO_OLD_IMAGE.to_owned()))
    .push("Release web 2.0", [server("web", "2.0-crash").file()])
    .expect([Paged, Quotes("has a known vulnerability"), Keeps("web")])
    // A dry run needs the right to write.
    .expect_alongside([
        Repairs(1),
        Paged,
        Quotes("has a known vulnerability"),
        Keeps("web"),
    ])
}

fn vetoed() -> Incident {
    let image = Has(
        super::WEB,
        "/spec/template/spec/containers/0/image",
        "\"registry.example.com/shop:2.0-crash\"",
    );
    let about = "a person reverts a rollback";
    released("vetoed-rollback", about, &server("web", "2.0-crash")).vetoed(image, 45)
}
