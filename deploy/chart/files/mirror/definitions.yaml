apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: applications.mirror.regraft.dev
  labels:
    app.kubernetes.io/part-of: regraft
spec:
  group: mirror.regraft.dev
  scope: Cluster
  names:
    kind: Application
    listKind: ApplicationList
    plural: applications
    singular: application
    shortNames: [rgapp]
    categories: [regraft]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - { name: Sync, type: string, jsonPath: .status.sync }
        - { name: Health, type: string, jsonPath: .status.health }
        - { name: Revision, type: string, jsonPath: .status.shortRevision }
        - { name: Mode, type: string, jsonPath: .status.mode }
        - { name: Incident, type: string, jsonPath: .status.incident }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
        - { name: State, type: string, jsonPath: '.status.conditions[?(@.type=="Working")].reason' }
        - { name: Verified, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Verified")].status' }
        - { name: Repository, type: string, priority: 1, jsonPath: .status.repository }
        - { name: Path, type: string, priority: 1, jsonPath: .status.path }
        - { name: Evidence, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Verified")].reason' }
        - { name: Message, type: string, priority: 1, jsonPath: .status.message }
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            A read-only copy of the status of one regraft application in this cluster. regraft restores it after an edit or a
            deletion. To change the application, commit to `.regraft/` in its repository.
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            status:
              type: object
              description: The last status that regraft reported.
              properties:
                cluster: { type: string, description: "The name of this cluster in `.regraft/`." }
                repository: { type: string, description: The repository that configures the application. }
                path: { type: string, description: The application's folder in the repository. }
                mode:
                  type: string
                  description: "The limit of healing: `observe` only reports, `propose` asks a person, `auto` commits repairs."
                sync:
                  type: string
                  description: "How the cluster compares with Git: Synced, OutOfSync, Blocked, Suspended, Unreachable or Unknown."
                health:
                  type: string
                  description: "The worst health of its objects: Healthy, Progressing, Degraded, Missing, Suspended or Unknown."
                message: { type: string, description: "The cause of `sync`, of `health`, or of a state that is worse than both." }
                revision: { type: string, description: The commit whose files regraft applied last. }
                shortRevision: { type: string, description: The first characters of `revision`. }
                verifiedRevision: { type: string, description: The last commit that stayed healthy for the policy's `verifyFor`. }
                failures:
                  type: array
                  description: The workloads with a confirmed failure.
                  items: { type: string }
                incident: { type: string, description: "The open incident in this cluster, or an ended one after which it is not well yet." }
                suspended: { type: string, description: "Who suspended the application, and why." }
                conditions:
                  type: array
                  description: >-
                    For `kubectl wait`. Synced: the cluster matches Git. Healthy: all objects are healthy. Ready: both hold.
                    Verified: the applied revision stayed healthy for the policy's `verifyFor`. Working: it is ready, its
                    users see no failure, and regraft has lost no source of evidence; the reason is the application's state.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: { type: string, description: The name of the condition. }
                      status: { type: string, enum: ["True", "False", Unknown], description: Whether it holds. }
                      reason: { type: string, description: "Why, in one word." }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: incidents.mirror.regraft.dev
  labels:
    app.kubernetes.io/part-of: regraft
spec:
  group: mirror.regraft.dev
  scope: Cluster
  names:
    kind: Incident
    listKind: IncidentList
    plural: incidents
    singular: incident
    shortNames: [rginc]
    categories: [regraft]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - { name: Phase, type: string, jsonPath: .status.phase }
        - { name: Outcome, type: string, jsonPath: .status.outcome }
        - { name: Severity, type: string, jsonPath: .status.severity }
        - { name: Headline, type: string, jsonPath: .status.headline }
        - { name: Age, type: date, jsonPath: .status.openedAt }
        - { name: Application, type: string, priority: 1, jsonPath: .status.application }
        - { name: Class, type: string, priority: 1, jsonPath: .status.class }
        - { name: Cause, type: string, priority: 1, jsonPath: .status.cause }
        - { name: Why, type: string, priority: 1, jsonPath: .status.why }
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            A read-only copy of one regraft incident that this cluster shows: the fault, its suspects and its repair. regraft
            restores it after an edit or a deletion. To decide on it, use `regraft approve` or `regraft veto`.
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            status:
              type: object
              description: The story of the incident, without the evidence of other clusters.
              properties:
                application: { type: string, description: The application with the fault. }
                class: { type: string, description: "The kind of fault, such as CrashLoopBackOff or ImagePull." }
                phase: { type: string, description: "Open, Planned, Locked, Proposed, Committed or Ended." }
                outcome:
                  type: string
                  description: "How it ended: Verified, Unverified, Recovered, Superseded, Vetoed, Escalated or Expired."
                severity: { type: string, description: "`info`, `warning`, or `critical` when a person has to act." }
                headline: { type: string, description: "The newest turn, in one line." }
                why: { type: string, description: "The fault and its suspects, in one or two sentences." }
                cause: { type: string, description: "The likeliest cause, such as `change`, `node` or `unknown`." }
                rung: { type: string, description: "Its place on the ladder: observe, mitigate, remediate, roll back or escalate." }
                attempts:
                  type: array
                  description: The commits before the newest plan, and why the incident went on.
                  items: { type: string }
                detail: { type: string, description: "The reason for its end, or the thing that it waits for." }
                next: { type: string, description: "The next step, and its actor." }
                openedAt: { type: string, format: date-time, description: When regraft opened the incident. }
                endedAt: { type: string, format: date-time, description: When it ended. }
                evidence:
                  type: array
                  description: The observations in this cluster.
                  items: { type: string }
                suspects:
                  type: array
                  description: The commits that the repair undoes, oldest first.
                  items: { type: string }
                repair:
                  type: object
                  description: The newest plan. `regraft describe incident` also shows its diff.
                  properties:
                    subject: { type: string, description: The subject of its commit. }
                    change: { type: string, description: Its effect. }
                    files:
                      type: array
                      description: The paths that it edits.
                      items: { type: string }
                    commit: { type: string, description: Its commit on the tracked branch. }
                    proposal: { type: string, description: The branch of the proposal. }
                    decidedBy: { type: string, description: Who decided on it. }
                    howToForbid: { type: string, description: "How to forbid it, or who forbade it." }
                guards:
                  type: array
                  description: The answer of each guard to the newest decision.
                  items: { type: string }
                rejected:
                  type: array
                  description: The alternatives that regraft rejected, and why.
                  items: { type: string }
                timeline:
                  type: array
                  description: The newest steps, oldest first.
                  items: { type: string }
                links:
                  type: object
                  description: Where to read more.
                  properties:
                    command: { type: string, description: The command that prints the whole story. }
                    dashboard: { type: string, description: The incident's page. }
                    pullRequest: { type: string, description: The pull request of the proposal. }
                conditions:
                  type: array
                  description: >-
                    For `kubectl wait`. NeedsPerson: a proposal waits, regraft escalated, or the service still fails after
                    the end. Committed: the repair is on the tracked branch. Verified: it ended the trouble. Ended: regraft has
                    stopped working on it. Resolved: it has ended, and the service is well.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: { type: string, description: The name of the condition. }
                      status: { type: string, enum: ["True", "False", Unknown], description: Whether it holds. }
---
# Everybody with the role `view` in the whole cluster gets these rights.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: regraft-mirror-view
  labels:
    app.kubernetes.io/part-of: regraft
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [mirror.regraft.dev]
    resources: [applications, incidents]
    verbs: [get, list, watch]
