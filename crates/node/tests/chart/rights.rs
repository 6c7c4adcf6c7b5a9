//! The rights that each value grants, as the API server's authorizer sees them.

use crate::cluster::{BOUND, Cluster};
use crate::helm::{AGENT, CHART};
use regraft_testbed::wait;
use serde_json::json;

/// A right is `VERB RESOURCE[.GROUP][/SUBRESOURCE] [NAMESPACE [NAME]]`; the namespace `-` is none.
struct Case {
    release: &'static str,
    arguments: &'static [&'static str],
    allowed: &'static [&'static str],
    denied: &'static [&'static str],
}

const ALL_OFF: &str =
    "--set=rbac.apply.preset=none,rbac.healing=false,rbac.scaling=false,rbac.metrics.enabled=false";

const DANGEROUS: &[&str] = &[
    "list secrets",
    "create events shop",
    "create incidents.mirror.regraft.dev",
    "get secrets kube-system",
    "get secrets regraft fleet-git",
    "create secrets shop",
    "create clusterrolebindings.rbac.authorization.k8s.io",
    "create rolebindings.rbac.authorization.k8s.io shop",
    "escalate clusterroles.rbac.authorization.k8s.io",
    "bind clusterroles.rbac.authorization.k8s.io",
    "impersonate users",
    "impersonate serviceaccounts shop deployer",
    "create serviceaccounts/token shop",
    "create pods/exec shop",
    "get nodes/proxy",
    "get services/proxy monitoring",
    "patch nodes",
    "create persistentvolumes",
    "create customresourcedefinitions.apiextensions.k8s.io",
    "create mutatingwebhookconfigurations.admissionregistration.k8s.io",
];

const CASES: [Case; 17] = [
    Case {
        release: "unblocking",
        arguments: &[
            "--set=alongside.enabled=true,alongside.allow={deletePod},rbac.apply.namespaces={shop}",
        ],
        allowed: &["delete pods shop"],
        denied: &[
            "delete pods kube-system",
            "patch applications.argoproj.io shop",
        ],
    },
    Case {
        release: "alongside",
        arguments: &["--set=alongside.enabled=true"],
        allowed: &[
            "watch applications.argoproj.io",
            "watch helmreleases.helm.toolkit.fluxcd.io",
            "watch cronjobs.batch",
            "watch events",
            "get pods/log shop",
        ],
        denied: &[
            "list secrets",
            "list configmaps",
            "create configmaps regraft-system",
            "create namespaces",
            "patch deployments.apps shop",
            "delete pods shop",
            "patch applications.argoproj.io shop",
        ],
    },
    Case {
        release: "both",
        arguments: &[
            "--set=alongside.enabled=true,repositories[0].name=a,repositories[0].url=https://git.example.com/a",
        ],
        allowed: &[
            "watch applications.argoproj.io",
            "patch deployments.apps shop",
            "create configmaps regraft-system",
        ],
        denied: DANGEROUS,
    },
    Case {
        release: "mirror",
        arguments: &[
            "-f",
            AGENT,
            "--set=fullnameOverride=regraft-mirror,mirror.enabled=true,mirror.definitions=false,rbac.apply.namespaces={shop}",
        ],
        allowed: &[
            "update incidents.mirror.regraft.dev",
            "watch applications.mirror.regraft.dev",
            "create events shop",
        ],
        denied: &[
            "create events kube-system",
            "delete events shop",
            "create customresourcedefinitions.apiextensions.k8s.io",
        ],
    },
    Case {
        release: "usual",
        arguments: &[],
        allowed: &[
            "create namespaces",
            "watch deployments.apps",
            "patch deployments.apps shop",
            "delete services shop",
            "update secrets regraft regraft-usual-ca",
        ],
        denied: DANGEROUS,
    },
    Case {
        release: "edge",
        arguments: &["-f", AGENT, "--set=fullnameOverride=regraft-edge"],
        allowed: &[
            "patch deployments.apps shop",
            "watch pods",
            "update configmaps regraft-system",
        ],
        denied: &["list secrets", "get secrets regraft regraft-edge-ca"],
    },
    Case {
        release: "least",
        arguments: &[ALL_OFF],
        allowed: &[
            "list namespaces - kube-system",
            "watch pods",
            "watch replicasets.apps",
            "watch customresourcedefinitions.apiextensions.k8s.io",
            "update configmaps regraft-system",
        ],
        denied: &[
            "create namespaces",
            "get configmaps regraft",
            "watch events",
            "get pods/log shop",
            "delete pods shop",
            "watch horizontalpodautoscalers.autoscaling",
            "list services",
            "get deployments.apps shop",
        ],
    },
    Case {
        release: "healing",
        arguments: &[ALL_OFF, "--set=rbac.healing=true"],
        allowed: &[
            "watch events",
            "watch nodes",
            "delete pods shop",
            "get pods/log shop",
        ],
        denied: &["create pods shop", "watch scaledobjects.keda.sh"],
    },
    Case {
        release: "nodes",
        arguments: &[ALL_OFF, "--set=rbac.nodes=true"],
        allowed: &["patch nodes", "create pods/eviction shop"],
        denied: &["delete nodes", "delete pods shop", "patch pods shop"],
    },
    Case {
        release: "replace-nodes",
        arguments: &[ALL_OFF, "--set=rbac.replaceNodes=true"],
        allowed: &["delete nodes", "delete machines.cluster.x-k8s.io shop"],
        denied: &["patch nodes", "delete pods shop"],
    },
    Case {
        release: "scaling",
        arguments: &[ALL_OFF, "--set=rbac.scaling=true"],
        allowed: &[
            "watch horizontalpodautoscalers.autoscaling",
            "watch scaledobjects.keda.sh",
        ],
        denied: &["patch horizontalpodautoscalers.autoscaling shop"],
    },
    Case {
        release: "metrics",
        arguments: &[
            ALL_OFF,
            "--set=rbac.metrics.enabled=true,rbac.metrics.namespaces={monitoring}",
        ],
        allowed: &[
            "list services",
            "list pods.metrics.k8s.io",
            "get services/proxy monitoring",
        ],
        denied: &[
            "get services/proxy shop",
            "create services/proxy monitoring",
        ],
    },
    Case {
        release: "impersonating",
        arguments: &["--set=rbac.apply.readOnly=true,rbac.impersonate={shop/deployer,shop/other}"],
        allowed: &[
            "impersonate serviceaccounts shop deployer",
            "impersonate serviceaccounts shop other",
            "watch deployments.apps",
        ],
        denied: &[
            "impersonate serviceaccounts shop default",
            "impersonate serviceaccounts kube-system deployer",
            "patch deployments.apps shop",
            "delete pods shop",
        ],
    },
    Case {
        release: "confined",
        arguments: &["--set=rbac.apply.namespaces={shop}"],
        allowed: &[
            "patch deployments.apps shop",
            "delete pods shop",
            "watch deployments.apps",
        ],
        denied: &[
            "create deployments.apps kube-system",
            "patch configmaps regraft",
            "delete pods kube-system",
            "patch namespaces shop shop",
        ],
    },
    Case {
        release: "secrets",
        arguments: &["--set=rbac.apply.secrets=true"],
        allowed: &["watch secrets", "patch secrets shop"],
        denied: &["create rolebindings.rbac.authorization.k8s.io shop"],
    },
    Case {
        release: "own",
        arguments: &[
            ALL_OFF,
            r#"--set-json=rbac.apply.rules=[{"apiGroups":["example.com"],"resources":["widgets"],"verbs":["*"]}]"#,
        ],
        allowed: &["patch widgets.example.com shop"],
        denied: &["patch deployments.apps shop"],
    },
    Case {
        release: "all",
        arguments: &["--set=rbac.apply.preset=all"],
        allowed: DANGEROUS,
        denied: &[],
    },
];

impl Cluster {
    /// Each case has an account of its own, so that no right of an earlier case lingers.
    pub(crate) fn each_switch_grants_its_rights_and_no_others(&self) {
        for case in CASES {
            let name = format!("regraft-{}", case.release);
            let install = ["install", &name, CHART];
            self.helm("regraft", &[&install, case.arguments].concat())
                .unwrap();
            for right in case.allowed {
                // The authorizer learns of new roles through a watch.
                let granted = || {
                    self.may(&name, right)
                        .then_some(())
                        .ok_or("denied".to_owned())
                };
                wait::until(&format!("{name} may {right}"), BOUND, granted).unwrap();
            }
            for right in case.denied {
                assert!(!self.may(&name, right), "{name} may {right}");
            }
        }
    }

    /// The question of `kubectl auth can-i --as`. That command cannot name the group of a kind without a CRD.
    fn may(&self, account: &str, right: &str) -> bool {
        let mut words = right.split(' ');
        let mut next = || words.next().filter(|word| *word != "-").unwrap_or_default();
        let (verb, resource, namespace, name) = (next(), next(), next(), next());
        let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
        let review = json!({"spec": {
            "user": format!("system:serviceaccount:regraft:{account}"),
            "groups": ["system:authenticated", "system:serviceaccounts"],
            "resourceAttributes": {
                "verb": verb, "group": group, "resource": resource, "subresource": subresource,
                "namespace": namespace, "name": name,
            },
        }});
        let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        self.plane.api().create(path, &review).unwrap()["status"]["allowed"] == true
    }
}
