//! The fields of `clusters`.

use super::Part;
use regraft_render::reference::field;

pub(super) const CLUSTER: Part = Part {
    place: "clusters[]",
    does: "Credentials of one cluster.",
    fields: &[
        field(
            "name",
            "name",
            "",
            "east",
            "the name that Cluster objects give it",
        ),
        field(
            "kubeconfig",
            "file",
            "none",
            "east.kubeconfig",
            "its kubeconfig; `proxy-url`, credential plugins and token files work",
        ),
        field(
            "agent",
            "true or false",
            "false",
            "true",
            "instead of `kubeconfig`: the member reaches it through the agent of this name",
        ),
        field(
            "context",
            "name",
            "the current one",
            "admin@east",
            "context in the kubeconfig",
        ),
        field(
            "namespace",
            "name",
            "all of them",
            "shop",
            "the only namespace in which its user has rights; each such namespace is a Cluster of its own",
        ),
        field(
            "mirror",
            "true or false",
            "false",
            "true",
            "shows applications and incidents to [kubectl](../integrate/dashboard.md#kubectl) there, and adds Events to workloads",
        ),
    ],
};
