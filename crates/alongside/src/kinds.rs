//! The kinds of Flux, Argo CD and Kargo, and the fields that this crate reads.

use regraft_model::ObjectKey;

/// One kind, in any version.
#[derive(Debug)]
pub struct Kind {
    /// Its API group.
    pub group: &'static str,
    /// Its name.
    pub kind: &'static str,
    /// The fields to keep. A path goes through lists, and `\.` is a dot in a name. Times of routine work are left out.
    pub fields: &'static [&'static str],
}

/// All kinds.
pub const ALL: [&Kind; 14] = [
    &KUSTOMIZATION,
    &HELM_RELEASE,
    &GIT_REPOSITORY,
    &OCI_REPOSITORY,
    &HELM_REPOSITORY,
    &HELM_CHART,
    &EXTERNAL_ARTIFACT,
    &ARTIFACT_GENERATOR,
    &APPLICATION,
    &APPLICATION_SET,
    &APP_PROJECT,
    &STAGE,
    &RESOURCE_SET,
    &INPUT_PROVIDER,
];

pub(crate) const FLUX_SOURCES: &str = "source.toolkit.fluxcd.io";
pub(crate) const KUSTOMIZATION: Kind =
    row("kustomize.toolkit.fluxcd.io", "Kustomization", FLUX_UNIT);
pub(crate) const HELM_RELEASE: Kind = row("helm.toolkit.fluxcd.io", "HelmRelease", FLUX_UNIT);
pub(crate) const GIT_REPOSITORY: Kind = row(FLUX_SOURCES, "GitRepository", FLUX_SOURCE);
pub(crate) const OCI_REPOSITORY: Kind = row(FLUX_SOURCES, "OCIRepository", FLUX_SOURCE);
pub(crate) const HELM_REPOSITORY: Kind = row(FLUX_SOURCES, "HelmRepository", &["spec.url"]);
pub(crate) const HELM_CHART: Kind = row(FLUX_SOURCES, "HelmChart", &["spec"]);
pub(crate) const EXTERNAL_ARTIFACT: Kind = row(
    FLUX_SOURCES,
    "ExternalArtifact",
    &["metadata.labels", "spec"],
);
pub(crate) const ARTIFACT_GENERATOR: Kind = row(
    "source.extensions.fluxcd.io",
    "ArtifactGenerator",
    &["spec"],
);
pub(crate) const APPLICATION: Kind = row("argoproj.io", "Application", ARGO_APPLICATION);
pub(crate) const APPLICATION_SET: Kind = row(
    "argoproj.io",
    "ApplicationSet",
    &["metadata.labels", "metadata.lastWriter", "spec"],
);
pub(crate) const APP_PROJECT: Kind = row(
    "argoproj.io",
    "AppProject",
    &[
        "spec.syncWindows",
        "spec.signatureKeys",
        "spec.sourceIntegrity",
    ],
);
pub(crate) const STAGE: Kind = row("kargo.akuity.io", "Stage", &["status.freightHistory.items"]);
pub(crate) const RESOURCE_SET: Kind = row(FLUX_OPERATOR, "ResourceSet", FLUX_UNIT);
pub(crate) const INPUT_PROVIDER: Kind = row(
    FLUX_OPERATOR,
    "ResourceSetInputProvider",
    &["metadata.labels", "spec.type", "status.exportedInputs"],
);

/// The group of ResourceSets and their providers.
pub const FLUX_OPERATOR: &str = "fluxcd.controlplane.io";
const FLUX_UNIT: &[&str] = &[
    "metadata.labels",
    "metadata.annotations",
    "metadata.generation",
    "metadata.lastWriter",
    "spec",
    "status.conditions",
    "status.history.digest",
    "status.history.firstReconciled",
    "status.history.lastDeployed",
    "status.history.metadata",
    "status.inventory",
    "status.lastAppliedRevision",
    "status.lastAttemptedRevision",
    "status.lastAttemptedGeneration",
    "status.lastAttemptedConfigDigest",
];
const FLUX_SOURCE: &[&str] = &[
    "spec",
    "status.artifact.revision",
    "status.artifact.metadata",
    "status.conditions.type",
    "status.conditions.status",
    "status.conditions.message",
];
const ARGO_APPLICATION: &[&str] = &[
    "metadata.labels",
    "metadata.annotations",
    "metadata.ownerReferences",
    "metadata.lastWriter",
    "spec",
    "status.conditions",
    "status.history.revision",
    "status.history.revisions",
    "status.history.source.chart",
    "status.history.source.repoURL",
    "status.history.source.targetRevision",
    "status.history.sources.chart",
    "status.history.sources.repoURL",
    "status.history.sources.targetRevision",
    "status.operationState",
    "status.resources",
    "status.sourceHydrator",
    "status.sourceType",
    "status.sourceTypes",
    "status.sync",
];

const fn row(group: &'static str, kind: &'static str, fields: &'static [&'static str]) -> Kind {
    Kind {
        group,
        kind,
        fields,
    }
}

impl Kind {
    pub(crate) fn has(&self, key: &ObjectKey) -> bool {
        key.kind == self.kind && key.group == self.group
    }

    pub(crate) fn key(&self, namespace: &str, name: &str) -> ObjectKey {
        ObjectKey {
            group: self.group.to_owned(),
            kind: self.kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }
}

/// Whether a kind is one of [`ALL`].
#[must_use]
pub fn contains(group: &str, kind: &str) -> bool {
    ALL.iter().any(|row| row.kind == kind && row.group == group)
}

/// Whether an object is a custom resource, for which an operator may run pods.
#[must_use]
pub fn is_custom(key: &ObjectKey) -> bool {
    key.may_have_operator()
        && !key.group.ends_with(".k8s.io")
        && !contains(&key.group, &key.kind)
        && (key.group.as_str(), key.kind.as_str()) != regraft_model::owner::CANARY
}

/// Whether regraft watches an object in other tools' applications.
#[must_use]
pub fn is_deployed(key: &ObjectKey) -> bool {
    let mut kinds = regraft_model::deployer::deployed_kinds();
    kinds.any(|kind| kind.kind == key.kind && kind.group() == key.group)
}
