resources: [jupyterhub.yaml]
configMapGenerator:
  - {name: jupyterhub, files: [jupyterhub_config.py]}
secretGenerator:
  - {name: jupyterhub, envs: [jupyterhub.env]}
images:
  - name: registry.example.com/jupyterhub
    newTag: 4.1.6
