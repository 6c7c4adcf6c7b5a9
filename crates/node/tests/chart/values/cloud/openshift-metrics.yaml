extraConfig:
  metrics:
    - name: openshift
      url: https://thanos-querier.openshift-monitoring.svc:9091
      tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      caFile: /var/run/secrets/kubernetes.io/serviceaccount/service-ca.crt
