resources: [mlflow.yaml]
secretGenerator:
  - {name: mlflow, envs: [mlflow.env]}
