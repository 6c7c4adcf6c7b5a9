# Values for one member in each of three clusters: docs/run/regions.md.
# All three releases use this file. Each sets inCluster.name to its own cluster:
#
#   helm install regraft deploy/chart --kube-context us-east -n regraft -f three-regions.yaml --set inCluster.name=us-east

image:
  repository: registry.example.com/regraft

inCluster:
  name: eu-west

regions:
  members:
    - { cluster: eu-west, host: regraft-eu.example.com }
    - { cluster: us-east, host: regraft-us.example.com }
    - { cluster: ap-south, host: regraft-ap.example.com }
  service:
    type: LoadBalancer
    # Ask your cloud for an internal load balancer here, if the regions share a private network.
    annotations: {}

# The keys eu-west, us-east and ap-south. A member uses its service account for its own cluster, and these for the others.
kubeconfigSecret: regraft-kubeconfigs

networkPolicy:
  from:
    # Both ports require a certificate. Narrow this to an ipBlock if you know the addresses that your load balancers pass on.
    members: anywhere

# The Git server must outlive each of the three clusters.
repositories:
  - name: fleet
    url: https://git.example.com/fleet.git
    credentials: { secretName: fleet-git }
