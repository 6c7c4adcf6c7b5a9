# One member that manages only other clusters, with an account and certificates that somebody else provides.
replicas: 1
inCluster: { enabled: false }
clusters: [{ name: east, kubeconfig: { secretName: east, key: config } }]
certificates: { mode: existing, existing: { secretNames: [own-tls] } }
receive: { senders: [{ cluster: east, secretName: east }] }
extraSecrets: [public-tls]
extraConfig: { receive: { tls: { cert: /secrets/public-tls/tls.crt, key: /secrets/public-tls/tls.key } } }
serviceAccount: { create: false, name: own }
networkPolicy: { enabled: false }
persistence: { storageClass: "-" }
podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null }
resources: { limits: { memory: null } }
