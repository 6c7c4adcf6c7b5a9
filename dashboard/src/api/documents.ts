// `cargo xtask codegen` generates this file from the Rust types in crates/web/examples/documents.rs.

export type AnyDocument =
  | AbilityKind
  | Account
  | Answer
  | ApplicationAlerts
  | ApplicationDetail
  | ApplicationName
  | Arrival
  | Artifact
  | AuditEntry
  | AuditPage
  | BadVersion
  | BadVersionRow
  | Beat
  | BranchName
  | Call
  | Cause
  | Causes
  | Changed
  | ChaosTool
  | Class
  | Clue
  | ClusterBacktest
  | ClusterDocument
  | ClusterName
  | CommitDocument
  | CommitLink
  | Comparison
  | ConnectionState
  | Contact
  | ContainerDocument
  | Coverage
  | Delivery
  | DeployerDocument
  | Deployment
  | DiffDocument
  | DiffOutcome
  | Done
  | DrillGround
  | EarlierRepair
  | Entrance
  | EventDocument
  | EventsDocument
  | Experience
  | FailedIn
  | FailureClass
  | FailurePath
  | Fence
  | Figure
  | FigureRow
  | Figures
  | FleetSummary
  | Grade
  | Grid
  | GridCell
  | GridRow
  | GridVersion
  | Guard
  | GuardResult
  | Health
  | Hindsight
  | HistoryDocument
  | Hypothesis
  | ImpactRow
  | Incarnation
  | IncidentDetail
  | IncidentId
  | IncidentRow
  | Lack
  | Layer
  | LayerCauses
  | Link
  | Location
  | LogLine
  | LogsDocument
  | ManifestDocument
  | MemberDocument
  | MemberId
  | MemberList
  | MemberRole
  | Metric
  | MetricDocument
  | MetricsSource
  | Mode
  | ModeChange
  | Network
  | NodeDocument
  | ObjectChange
  | ObjectDiffDocument
  | ObjectDocument
  | ObjectKey
  | ObjectsDocument
  | Observation
  | OperationDocument
  | OutcomeKind
  | OwnDocument
  | PageOfBadVersionRow
  | PageOfClusterDocument
  | PageOfClusterName
  | PageOfGridRow
  | PageOfIncidentRow
  | PageOfTargetRow
  | PastAction
  | PastDecision
  | PastRelease
  | PendingDeletion
  | Permissions
  | Phase
  | PlanId
  | PointDocument
  | Problem
  | ProblemDocument
  | ProblemSeverity
  | PullRequestDocument
  | Ratio
  | Reach
  | Reaction
  | Ready
  | Rejected
  | ReleaseDocument
  | ReleaseVerdict
  | Remedy
  | Repair
  | RepairLevel
  | RepositoryDocument
  | RepositoryName
  | RequestClass
  | Revision
  | RevisionRow
  | Role
  | RollbackDocument
  | RoundTrip
  | Rung
  | RunningIn
  | Score
  | ScoreReport
  | ScoreRow
  | ServiceDetail
  | ServiceDocument
  | ServiceState
  | ServicesDocument
  | SessionDocument
  | Severity
  | Sheet
  | ShownAlert
  | ShownAlertmanager
  | ShownSilence
  | SicknessDocument
  | SignInWays
  | Signal
  | SignalClass
  | Situation
  | Stage
  | Step
  | Story
  | Subject
  | Suspension
  | SyncState
  | Tally
  | TargetRow
  | TargetState
  | Timestamp
  | Tool
  | TreeDocument
  | Trust
  | Unresolved
  | UnseenRelease
  | Verdict
  | VerifiedBy
  | Version
  | VersionChange
  | Via;
export type AbilityKind = "disk" | "cluster" | "fetch" | "push" | "git-host" | "metrics" | "samples";
export type Answer =
  | "passed"
  | {
      wait: Timestamp;
    }
  | "propose"
  | "refused";
export type Timestamp = number;
export type ClusterName = string;
export type ApplicationName = string;
export type Class = FailureClass | SignalClass | RequestClass;
export type FailureClass =
  | "CrashLoopBackOff"
  | "ImagePull"
  | "ContainerConfig"
  | "ProgressDeadlineExceeded"
  | "NotReady"
  | "NoEndpoints"
  | "HighErrorRate"
  | "HighLatency"
  | "LostTraffic"
  | "AlertFiring"
  | "RunFailed"
  | "RolloutAborted"
  | "StalledWork"
  | "CheckFailing";
export type SignalClass =
  | "Surge"
  | "AtMaximum"
  | "SurgeOver"
  | "LoadAhead"
  | "Scheduled"
  | "AheadOver"
  | "Leak"
  | "OutOfMemory"
  | "HighMemory"
  | "Slow"
  | "Throttled"
  | "MissingResources"
  | "VolumeFull"
  | "ClockSkew"
  | "NodePressure"
  | "NodeNotReady"
  | "BadNode"
  | "NoCapacity"
  | "Security"
  | "AutoscalerThrash"
  | "MetricsMissing"
  | "Unavailable"
  | "Evicted"
  | "StuckTerminating"
  | "CertificateExpiry"
  | "OperationOver"
  | "FailingBackend"
  | "BackendRecovered"
  | "Failover"
  | "FailoverOver";
export type RequestClass = "ManualRollback";
export type IncidentId = string;
export type OutcomeKind = "Verified" | "Recovered" | "Superseded" | "Vetoed" | "Escalated" | "Expired" | "Unverified";
export type Phase = "Open" | "Planned" | "Locked" | "Committed" | "Proposed" | "Ended";
export type Severity = "info" | "warning" | "critical";
export type Unresolved = "unknown" | "failing";
export type Mode = "observe" | "propose" | "auto";
export type ProblemSeverity = "warning" | "error";
export type RepositoryName = string;
export type Revision = string;
export type TargetState = "failing" | "blocked" | "unreachable" | "unknown" | "progressing" | "suspended" | "healthy";
export type Subject =
  | "all"
  | {
      application: ApplicationName;
    }
  | {
      repository: RepositoryName;
    };
export type Fence = number;
export type RepairLevel = "observe" | "page" | "propose" | "push";
export type Tool = "Flux" | "Argo CD";
export type Health = "Healthy" | "Suspended" | "Progressing" | "Missing" | "Degraded" | "Unknown";
export type MemberId = number;
export type Remedy =
  | "restart_pod"
  | "restart_deployment"
  | "scale_horizontal"
  | "increase_memory_limit"
  | "increase_cpu_limit"
  | "enable_circuit_breaker"
  | "rollback_deployment"
  | "notify_oncall"
  | "cordon_node"
  | "drain_and_cordon"
  | "evict_low_priority"
  | "add_node_capacity"
  | "isolate_workload"
  | "set_resources"
  | "grow_volume"
  | "stabilize_autoscaler"
  | "run_runbook"
  | "shift_traffic"
  | "replace_node";
export type Stage = "Waiting" | "Begun" | "Done" | "Failed" | "Expired" | "Lifted" | "Undone";
export type SyncState = "Unknown" | "Synced" | "OutOfSync" | "Blocked" | "Unreachable" | "Suspended";
export type VerifiedBy = "requests" | "readyPods";
export type ReleaseVerdict = "Good" | "TooLittleTraffic" | "Replaced" | "Pending" | "Bad";
export type Artifact = "image" | "chart";
export type BranchName = string;
export type Cause =
  | "load"
  | "autoscaler"
  | "resources"
  | "security"
  | "leak"
  | "memory limit"
  | "CPU limit"
  | "process"
  | "probe"
  | "finalizer"
  | "node"
  | "neighbour"
  | "zone"
  | "capacity"
  | "taint"
  | "clock"
  | "dependency"
  | "registry"
  | "DNS"
  | "quota"
  | "certificate"
  | "volume"
  | "metrics"
  | "change"
  | "unknown";
export type Ratio = number;
export type Layer = "workload" | "pods" | "node" | "dependency" | "change";
export type ChaosTool = "chaos-mesh" | "litmus";
export type Reaction = "reverted" | "healed" | "fixed" | "noCommit" | "unresolved";
export type PastAction = "revert" | "propose" | "page";
export type Lack = "noCounters" | "periodEnds" | "arrivalAssumed";
export type ConnectionState = "Unknown" | "Ready" | "Lost";
export type Contact = "Unknown" | "Reachable" | "Unreachable";
export type Delivery = "observe" | "propose" | "push";
export type ObjectChange = "creates" | "changes" | "deletes" | "unknown";
export type DiffOutcome = "Same" | "Differs" | "Refused" | "Invalid" | "Unreachable";
export type PlanId = string;
export type Rung = "observe" | "mitigate" | "remediate" | "roll back" | "escalate";
export type Experience = "Own" | "Peers";
export type Grade = "right" | "wrong" | "unknown";
export type Guard =
  | "Suspended"
  | "Frozen"
  | "Evidence"
  | "Storm"
  | "Mode"
  | "PartialFailure"
  | "DangerousObjects"
  | "SharedFiles"
  | "OtherInstallation"
  | "Veto"
  | "Ineffective"
  | "ConcurrentRepairs"
  | "ActionRate"
  | "SameAction"
  | "Cooldown"
  | "Playbook"
  | "Boundaries"
  | "HandsOff"
  | "Nodes"
  | "Admission"
  | "Deployer";
export type Network = "local" | "regions";
export type MemberRole = "leader" | "follower" | "learner" | "unknown" | "none";
export type Metric =
  | "requests"
  | "errors"
  | "latency"
  | "cpu"
  | "memory"
  | "throttling"
  | "pods"
  | "memoryShare"
  | "diskIo"
  | "diskPressure"
  | "lostPackets"
  | "nodeDiskIo"
  | "nodeDiskPressure"
  | "nodeLostPackets"
  | "probeRequests"
  | "requestsWithPath"
  | "requestsWithoutPath"
  | "sidecarRequests";
export type Reach = "committed" | "uncommitted" | "observed" | "none";
export type Role = "team" | "viewer" | "operator" | "admin";
export type Trust = "unsafe" | "safe" | "too few to tell";
export type ServiceState = "Usual" | "Suspicious" | "Unusual" | "Learning" | "Unknown";
export type Via = "token" | "oidc" | "link" | "bearer" | "loopback";

export interface Account {
  cause: string;
  caveats: string[];
  confidence: string;
  doubts: string[];
  figures: Figure[];
  impact: string;
  obstacle: string;
  reasons: string[];
  symptom: string;
}
export interface Figure {
  after: string;
  before: string;
  name: string;
}
export interface ApplicationAlerts {
  alertmanagers: ShownAlertmanager[];
  alerts: ShownAlert[];
  hold: string | null;
  silences: ShownSilence[];
}
export interface ShownAlertmanager {
  name: string;
  problem: string | null;
}
export interface ShownAlert {
  alertmanager: string;
  cluster: ClusterName | null;
  name: string;
  severity: string;
  silenced: boolean;
  since: Timestamp;
  summary: string;
  workload: string | null;
}
export interface ShownSilence {
  alertmanager: string;
  author: string;
  comment: string;
  id: string;
  matchers: string;
  until: Timestamp;
}
export interface ApplicationDetail {
  alerts: ApplicationAlerts;
  clusters: ClusterName[];
  incidents: IncidentRow[];
  links: Link[];
  may: Permissions;
  mode: Mode;
  name: ApplicationName;
  path: string;
  problems: Problem[];
  repository: RepositoryName;
  revisions: RevisionRow[];
  state: TargetState;
  suspended: string | null;
  suspension: Suspension | null;
  targets: PageOfTargetRow;
}
export interface IncidentRow {
  application: ApplicationName;
  canApprove: boolean;
  class: Class;
  clusterCount: number;
  clusters: ClusterName[];
  endedAt: Timestamp | null;
  experiment?: string;
  headline: string;
  id: IncidentId;
  needsPerson: boolean;
  openedAt: Timestamp;
  outcome: OutcomeKind | null;
  phase: Phase;
  severity: Severity;
  title: string;
  unresolved?: Unresolved | null;
  why: string;
}
export interface Link {
  title: string;
  url: string;
}
export interface Permissions {
  act: boolean;
  readLogs: boolean;
}
export interface Problem {
  action: string;
  location: Location;
  message: string;
  reason: string;
  severity: ProblemSeverity;
}
export interface Location {
  column: number;
  file: string;
  line: number;
}
export interface RevisionRow {
  applied: number;
  at: Timestamp;
  commit: CommitDocument;
  verified: number;
  verifiedByPods: number;
}
export interface CommitDocument {
  at: Timestamp;
  author: string;
  link?: CommitLink | null;
  revision: Revision;
  subject: string;
}
export interface CommitLink {
  pullRequest?: number | null;
  title: string;
  url: string;
}
export interface Suspension {
  actor: string;
  at: Timestamp;
  reason: string;
  subject: Subject;
}
export interface PageOfTargetRow {
  items: TargetRow[];
  limit: number;
  offset: number;
  total: number;
}
export interface TargetRow {
  answeredSync: Fence;
  appliedAt: Timestamp | null;
  cluster: ClusterName;
  configuration: string | null;
  coverage?: Coverage | null;
  deployer?: DeployerDocument | null;
  failures: string[];
  harm?: string | null;
  head: Revision | null;
  health: Health;
  heldBy?: string[];
  incident: IncidentId | null;
  member: MemberId | null;
  message: string;
  mode: Mode;
  name: ApplicationName;
  operations?: OperationDocument[];
  path: string;
  pendingDeletion: PendingDeletion | null;
  reason: string;
  repository: RepositoryName;
  revision: Revision | null;
  since: Timestamp;
  state: TargetState;
  stateMessage: string;
  stateSince: Timestamp;
  suspended: string | null;
  sync: SyncState;
  unresolvedIncident?: IncidentId | null;
  verified: Revision | null;
  verifiedAt: Timestamp | null;
  verifiedBy?: VerifiedBy | null;
  workloads: number;
}
export interface Coverage {
  adjusts: RepairLevel;
  next: string;
  notices: string[];
  reverts: RepairLevel;
}
export interface DeployerDocument {
  cluster: ClusterName;
  object: ObjectKey;
  tool: Tool;
}
export interface ObjectKey {
  group: string;
  kind: string;
  name: string;
  namespace: string;
}
export interface OperationDocument {
  action: Remedy;
  application: ApplicationName;
  cluster: ClusterName;
  expiresAt: Timestamp;
  message: string;
  name: string;
  since: Timestamp;
  stage: Stage;
  subject: ObjectKey;
}
export interface PendingDeletion {
  objects: ObjectKey[];
  token: string;
}
export interface Arrival {
  at: Timestamp;
  cluster: ClusterName;
  figures: Comparison[];
  incident: IncidentId | null;
  isRunning: boolean;
  message: string;
  rows: FigureRow[];
  verdict: ReleaseVerdict;
}
export interface Comparison {
  after: Figures;
  before: Figures;
  workload: string;
}
export interface Figures {
  cpuPerRequestUs?: number | null;
  latencyUs?: number | null;
  memoryKib?: number | null;
  memoryPerRequestKib?: number | null;
  newErrorLines?: number | null;
  requests?: number | null;
  restarts?: number | null;
  successes?: number | null;
}
export interface FigureRow {
  after: string;
  before: string;
  figure: string;
  workload: string;
}
export interface AuditEntry {
  actor: string;
  at: Timestamp;
  hash: string;
  index: number;
  message: string;
  number: number;
  previous: string;
  reason: string;
  subject: string;
}
export interface AuditPage {
  items: AuditEntry[];
  next: number | null;
}
export interface BadVersion {
  at: Timestamp;
  isWeakened: boolean;
  origin: FailedIn | null;
  symptom: string;
  version: Version;
}
export interface FailedIn {
  application: ApplicationName;
  cluster: ClusterName;
  incident: IncidentId;
  repository: RepositoryName;
}
export interface Version {
  artifact: Artifact;
  name: string;
  tag: string;
}
export interface BadVersionRow {
  mark: BadVersion;
  mayClear: boolean;
  name: string;
  runningCount: number;
  runningIn: RunningIn[];
}
export interface RunningIn {
  application: ApplicationName;
  cluster: ClusterName;
}
export interface Beat {
  leader: MemberId | null;
  member: MemberId;
  now: Timestamp;
  stale: boolean;
}
export interface Call {
  from: string;
  isFailing: boolean;
  to: string;
}
export interface Causes {
  cause: Cause;
  layers: LayerCauses[];
  summary: string;
}
export interface LayerCauses {
  hypotheses: Hypothesis[];
  layer: Layer;
}
export interface Hypothesis {
  cause: Cause;
  confidence: Ratio;
  evidenceAgainst: string[];
  evidenceFor: string[];
  subject?: string;
}
export interface Changed {
  incidents: IncidentId[];
  opened: IncidentRow[];
}
export interface Clue {
  against?: boolean;
  cause: Cause;
  subject?: string;
  text: string;
  weight: Ratio;
}
export interface ClusterBacktest {
  cluster: ClusterName;
  error: string | null;
  findings: PastRelease[];
  releases: number;
  unseen: string[];
  unseenReleases: UnseenRelease[];
}
export interface PastRelease {
  application: ApplicationName;
  commit: CommitDocument;
  minutesSaved: number | null;
  people: Reaction;
  peopleCommit: CommitDocument | null;
  regraft: PastDecision | null;
  summary: string;
}
export interface PastDecision {
  action: PastAction;
  at: Timestamp;
  impact: string;
  reason: string;
}
export interface UnseenRelease {
  application: ApplicationName;
  commit: CommitDocument;
  reason: Lack;
}
export interface ClusterDocument {
  applications: number;
  connection: ConnectionState;
  knownSince: Timestamp | null;
  member: MemberId;
  message: string;
  metrics: MetricsSource | null;
  name: ClusterName;
  states: {
    blocked?: number;
    failing?: number;
    healthy?: number;
    progressing?: number;
    suspended?: number;
    unknown?: number;
    unreachable?: number;
  };
  suspend: boolean;
  uid: string | null;
  version: string;
}
export interface MetricsSource {
  at: Timestamp | null;
  message: string;
  source: string;
}
export interface ContainerDocument {
  image: string;
  isInit: boolean;
  isReady: boolean;
  name: string;
  notStarted?: string | null;
  restarts: number;
}
export interface Deployment {
  at: Timestamp;
  revision: Revision;
}
export interface DiffDocument {
  application: ApplicationName;
  cluster: ClusterName;
  objects: ObjectDiffDocument[];
  outcome: DiffOutcome;
  summary: string;
}
export interface ObjectDiffDocument {
  change: ObjectChange;
  diff: string;
  object: string;
}
export interface Done {
  incident?: IncidentId | null;
  message: string;
}
export interface DrillGround {
  experiments: string[];
  namespaces: string[];
  needsSignature: boolean;
  nodes: string[];
  tools: ChaosTool[];
}
export interface EarlierRepair {
  action: string;
  at: Timestamp;
  change: string;
  commit: Revision;
  plan: PlanId;
  result: string;
  rule: string;
  rung: Rung | null;
}
export interface Entrance {
  route: ObjectKey;
  to: string;
}
export interface EventDocument {
  at: Timestamp;
  count: number;
  isWarning: boolean;
  message: string;
  object: string;
  reason: string;
}
export interface EventsDocument {
  cluster: ClusterName;
  events: EventDocument[];
}
export interface FailurePath {
  calls: Call[];
  cluster: ClusterName;
  isLive: boolean;
  origins: string[];
  routes: Entrance[];
}
export interface FleetSummary {
  applications: number;
  clusters: number;
  confirmedAt: Timestamp | null;
  ended: IncidentRow[];
  health: {
    [k: string]: number;
  };
  leader: MemberId | null;
  member: MemberId;
  name: string;
  needsPerson: IncidentRow[];
  needsPersonCount: number;
  now: Timestamp;
  open: IncidentRow[];
  openCount: number;
  repositories: RepositoryDocument[];
  stale: boolean;
  states: {
    blocked?: number;
    failing?: number;
    healthy?: number;
    progressing?: number;
    suspended?: number;
    unknown?: number;
    unreachable?: number;
  };
  suspensions: Suspension[];
  sync: {
    [k: string]: number;
  };
  targets: number;
  version: string;
}
export interface RepositoryDocument {
  applications: number;
  branch: BranchName;
  configured: boolean;
  frozen: string | null;
  head: Revision | null;
  message: string;
  name: RepositoryName;
  problem: ProblemDocument | null;
  recordedAt: Timestamp | null;
  url: string;
}
export interface ProblemDocument {
  action: string;
  message: string;
  reason: string;
}
export interface Grid {
  columns: PageOfClusterName;
  rows: PageOfGridRow;
}
export interface PageOfClusterName {
  items: ClusterName[];
  limit: number;
  offset: number;
  total: number;
}
export interface PageOfGridRow {
  items: GridRow[];
  limit: number;
  offset: number;
  total: number;
}
export interface GridRow {
  cells: (GridCell | null)[];
  targetCount: number;
  worst: TargetRow;
  worstCount: number;
}
export interface GridCell {
  revision: Revision | null;
  state: TargetState;
  versionCount: number;
  versions: GridVersion[];
}
export interface GridVersion {
  isBad: boolean;
  tag: string;
  title: string;
}
export interface GuardResult {
  answer: Answer;
  guard: Guard;
  message: string;
}
export interface Hindsight {
  grade: Grade;
  message: string;
}
export interface HistoryDocument {
  application: ApplicationName;
  badVersions: BadVersion[];
  releases: ReleaseDocument[];
}
export interface ReleaseDocument {
  arrivals: Arrival[];
  changes: VersionChange[];
  commit: CommitDocument;
  repository: RepositoryName;
  summary: string;
  verdict: ReleaseVerdict;
}
export interface VersionChange {
  from: string | null;
  to: Version;
}
export interface ImpactRow {
  application: ApplicationName;
  cluster: ClusterName;
  failedShare: number | null;
  pods: Ready | null;
  requests: string;
  since: Timestamp;
  workload: ObjectKey;
}
export interface Ready {
  ready: number;
  wanted: number;
}
export interface Incarnation {
  name: string;
  namespace?: string;
  uid: string;
}
export interface IncidentDetail {
  alerts: ApplicationAlerts;
  may: Permissions;
  mode: Mode | null;
  path: FailurePath | null;
  pullRequest: PullRequestDocument | null;
  situation: Situation;
  story: Story;
  suspension: Suspension | null;
  targets: TargetRow[];
}
export interface PullRequestDocument {
  mergedBy?: string | null;
  number: number;
  url: string;
}
export interface Situation {
  calls: Call[];
  canAcknowledge: boolean;
  canDoNow: boolean;
  canRetry: boolean;
  canRollBack: boolean;
  impact: ImpactRow[];
  links: Link[];
}
export interface Story {
  account: Account;
  acknowledgedBy?: string | null;
  application: ApplicationName;
  attempts?: EarlierRepair[];
  branch: BranchName;
  canApprove: boolean;
  canVeto: boolean;
  class: Class;
  clusters: ClusterName[];
  deployer?: DeployerDocument | null;
  detail: string;
  diagnosis?: Causes | null;
  endedAt: Timestamp | null;
  experiment?: string;
  guards: GuardResult[];
  headline: string;
  hindsight?: Hindsight | null;
  id: IncidentId;
  next: string;
  openedAt: Timestamp;
  outcome: OutcomeKind | null;
  phase: Phase;
  rejected: Rejected[];
  repair: Repair | null;
  repository: RepositoryName;
  rung: Rung;
  seen: Observation[];
  severity: Severity;
  since: Timestamp;
  suspects: CommitDocument[];
  suspended: string | null;
  timeline: Step[];
  title: string;
  unresolved?: Unresolved | null;
  why: string;
}
export interface Rejected {
  alternative: string;
  message: string;
}
export interface Repair {
  action: string;
  change: string;
  commit: Revision | null;
  committedAt: Timestamp | null;
  decidedBy: string;
  delivery: Delivery;
  diff: string;
  diffHash: string;
  files: string[];
  forbid: string;
  parent: Revision;
  plan: PlanId;
  proposal: BranchName | null;
  rendered: string[];
  rule?: string;
  subject: string;
}
export interface Observation {
  class: Class;
  cluster: ClusterName;
  evidence: string[];
  since: Timestamp;
  workload: ObjectKey;
}
export interface Step {
  actor: string;
  at: Timestamp;
  message: string;
  reason: string;
}
export interface LogLine {
  is_cut?: boolean;
  text: string;
  time: string;
}
export interface LogsDocument {
  cluster: ClusterName;
  container: string;
  isCut?: boolean;
  isPrevious: boolean;
  lines: LogLine[];
  pod: string;
}
export interface ManifestDocument {
  yaml: string;
}
export interface MemberDocument {
  address: string;
  admin: string | null;
  answering: boolean;
  applied: number | null;
  behind: number | null;
  contact: Contact;
  fullDisk: string | null;
  id: MemberId;
  lastContactMs: number | null;
  network?: Network | null;
  role: MemberRole;
  roundTrips?: RoundTrip[];
  runsIn?: ClusterName | null;
  sicknesses?: SicknessDocument[];
  trouble: string | null;
}
export interface RoundTrip {
  ms: number;
  to: MemberId;
}
export interface SicknessDocument {
  ability: AbilityKind;
  message: string;
  next: string;
  since: Timestamp;
  subject: string;
}
export interface MemberList {
  items: MemberDocument[];
}
export interface MetricDocument {
  course?: PointDocument[];
  name: Metric;
  samples?: PointDocument[];
  /**
   * @minItems 2
   * @maxItems 2
   */
  usual: [number, number] | null;
  value: number;
}
export interface PointDocument {
  at: Timestamp;
  lowest?: number | null;
  unusual?: boolean;
  /**
   * @minItems 2
   * @maxItems 2
   */
  usual: [number, number] | null;
  value: number | null;
}
export interface ModeChange {
  place: string;
  yaml: string;
}
export interface NodeDocument {
  containers: ContainerDocument[];
  createdAt: Timestamp | null;
  depth: number;
  group: string;
  health: Health;
  kind: string;
  message: string;
  name: string;
  namespace: string;
  ready: Ready | null;
  reason: string;
}
export interface ObjectDocument {
  group: string;
  health: Health;
  kind: string;
  message: string;
  name: string;
  namespace: string;
  reason: string;
}
export interface ObjectsDocument {
  application: ApplicationName;
  cluster: ClusterName;
  drills?: DrillGround | null;
  message: string | null;
  objects: ObjectDocument[];
}
export interface OwnDocument {
  name: string;
  unusual: boolean;
  /**
   * @minItems 2
   * @maxItems 2
   */
  usual: [number, number] | null;
  value: number;
}
export interface PageOfBadVersionRow {
  items: BadVersionRow[];
  limit: number;
  offset: number;
  total: number;
}
export interface PageOfClusterDocument {
  items: ClusterDocument[];
  limit: number;
  offset: number;
  total: number;
}
export interface PageOfIncidentRow {
  items: IncidentRow[];
  limit: number;
  offset: number;
  total: number;
}
export interface RollbackDocument {
  alsoChanges: ApplicationName[];
  application: ApplicationName;
  awaits: string[];
  clusters: ClusterName[];
  diff: string;
  diffHash: string;
  incident: IncidentId | null;
  rendered: string[];
  to: CommitDocument;
  undoes: CommitDocument[];
  warnings: string[];
}
export interface Score {
  drills: Sheet;
  isCut: boolean;
  real: Sheet;
  since: Timestamp | null;
}
export interface Sheet {
  actions: ScoreRow[];
  services: ScoreRow[];
  total: Tally;
}
export interface ScoreRow {
  action: string;
  application?: string;
  falseActions: number;
  incidents: number;
  mttrMs: number | null;
  precision: Ratio | null;
  reach: Reach;
  recovered: number;
  recoveryMs: number;
  right: number;
  service?: string;
  unknown: number;
}
export interface Tally {
  falseActions: number;
  incidents: number;
  mttrMs: number | null;
  precision: Ratio | null;
  recovered: number;
  recoveryMs: number;
  right: number;
  unknown: number;
}
export interface ScoreReport {
  period: string;
  score: Score;
  verdicts: Verdict[];
}
export interface Verdict {
  application: ApplicationName;
  change: ModeChange | null;
  heldBack: {
    [k: string]: number;
  };
  incidents: number;
  /**
   * @minItems 2
   * @maxItems 2
   */
  interval: [number, number] | null;
  mode: Mode;
  plans: {
    [k: string]: number;
  };
  right: number;
  savedMs: number;
  trust: Trust;
  unknown: number;
  watchedSince: Timestamp | null;
  wrong: IncidentId[];
}
export interface ServiceDetail {
  application: ApplicationName;
  cluster: ClusterName;
  clusters: ClusterName[];
  deployments: Deployment[];
  message: string | null;
  service: ServiceDocument | null;
}
export interface ServiceDocument {
  at: Timestamp | null;
  cluster: ClusterName;
  experience: Experience;
  message: string;
  metrics: MetricDocument[];
  name: string;
  own?: OwnDocument[];
  replicas: number;
  restarts: number;
  signals: Signal[];
  state: ServiceState;
  statistics?: string;
  workload: ObjectKey;
}
export interface Signal {
  alerts?: string[];
  autoscaler?: ObjectKey | null;
  class: SignalClass;
  clues?: Clue[];
  container?: string;
  evidence: string;
  facts?: {
    [k: string]: string;
  };
  limitAt?: Timestamp | null;
  node?: Incarnation | null;
  pods?: Incarnation[];
  replicas?: number;
  rolledOutAt?: Timestamp | null;
  severity?: Ratio | null;
  since: Timestamp;
  workload: ObjectKey;
}
export interface ServicesDocument {
  application: ApplicationName;
  cluster: ClusterName;
  message: string | null;
  services: ServiceDocument[];
}
export interface SessionDocument {
  account?: string | null;
  csrf: string;
  expiresAt: Timestamp | null;
  groups?: string[];
  name: string;
  role: Role;
  via: Via;
}
export interface SignInWays {
  oidc: boolean;
  problem: ProblemDocument | null;
  token: boolean;
}
export interface TreeDocument {
  application: ApplicationName;
  cluster: ClusterName;
  nodes: NodeDocument[];
}
