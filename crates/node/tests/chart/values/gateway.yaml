# Both HTTPRoutes, and a private authority.
repositories: [{ name: fleet, url: "https://git.example.com/fleet.git", webhook: { secretName: hook } }]
dashboard:
  url: https://regraft.example.com:8443
  httpRoute:
    enabled: true
    parentRefs: [{ name: internal, namespace: gateways, sectionName: https }]
    timeouts: { request: 0s }
webhook:
  httpRoute: { enabled: true, parentRefs: [{ name: public }], hostnames: [hooks.example.com], annotations: { a: b } }
networkPolicy: { from: { dashboard: anywhere, webhook: anywhere } }
caBundle: { configMapName: authorities }
