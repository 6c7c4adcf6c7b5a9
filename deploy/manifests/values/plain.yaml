# All plain manifests use these values, and then those of the file with their name.
# `REGRAFT_UPDATE_MANIFESTS=1 cargo xtask test chart::manifests` renders them again.
plainManifests: true
image:
  repository: registry.example.com/regraft
extraObjects:
  - apiVersion: v1
    kind: Namespace
    metadata:
      name: regraft
      labels: { pod-security.kubernetes.io/enforce: restricted }
