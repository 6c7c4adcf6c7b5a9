replicas: 1
repositories:
  - name: fleet
    url: https://git.example.com/fleet.git
    credentials: { secretName: fleet-git }
