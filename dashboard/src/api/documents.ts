// The fields that the pages read of the member's documents. crates/api and crates/web define them.

/** Milliseconds since the epoch; `null` or 0 means never. */
export type Moment = number | null;

export interface Problem {
  reason: string;
  message: string;
  action: string;
}

export interface Paged<T> {
  items: T[];
  total: number;
  offset: number;
  limit: number;
}

export interface Session {
  name: string;
  role: "viewer" | "operator" | "admin";
  via: "token" | "oidc" | "link" | "bearer" | "loopback";
  csrf: string;
  expiresAt: Moment;
}

export interface SignInWays {
  token: boolean;
  oidc: boolean;
  problem?: Problem | null;
}

export interface Beat {
  now: number;
  stale: boolean;
  leader: number | null;
  member: number;
}

/** Worst first. */
export const TARGET_STATES = ["failing", "blocked", "unreachable", "unknown", "progressing", "suspended", "healthy"] as const;
export type TargetState = (typeof TARGET_STATES)[number];

export interface Target {
  name: string;
  cluster: string;
  state: TargetState;
  sync: string;
  health: string;
  mode: string;
  message: string;
  since: Moment;
  revision: string | null;
  verified: string | null;
  incident: string | null;
  unresolvedIncident?: string;
  suspended: string | null;
  configuration: string | null;
}

export interface Standing {
  phase: string;
  outcome: string | null;
  unresolved?: "failing" | "unknown";
  severity: "info" | "warning" | "critical";
}

export interface IncidentRow extends Standing {
  id: string;
  title: string;
  headline: string;
  why?: string;
  experiment?: string;
  openedAt: Moment;
  endedAt: Moment;
}

export interface Suspension {
  subject: "all" | { application: string } | { repository: string };
  reason: string;
  actor: string;
  at: Moment;
}

export interface Repository {
  name: string;
  frozen: string | null;
  problem: Problem | null;
  message: string;
}

export interface Overview {
  applications: number;
  clusters: number;
  targets: number;
  states: Record<TargetState, number>;
  needsPerson: IncidentRow[];
  needsPersonCount: number;
  open: IncidentRow[];
  openCount: number;
  ended: IncidentRow[];
  suspensions: Suspension[];
  repositories: Repository[];
}

export interface Commit {
  revision: string;
  author: string;
  subject: string;
  at: Moment;
}

export interface Alerts {
  alertmanagers: { name: string; problem: string | null }[];
  alerts: { name: string; severity: string; summary: string; since: Moment; cluster: string | null; silenced: boolean }[];
  silences: { id: string; author: string; comment: string; until: Moment; matchers: string }[];
  hold: string | null;
}

export interface Application {
  alerts: Alerts | null;
  name: string;
  repository: string;
  path: string;
  mode: string;
  suspended: string | null;
  suspension: Suspension | null;
  clusters: string[];
  problems: (Problem & { severity: string; location: { file: string; line: number } })[];
  incidents: IncidentRow[];
  revisions: { commit: Commit; applied: number; verified: number; at: Moment }[];
}

export interface ObjectKey {
  group: string;
  kind: string;
  namespace: string;
  name: string;
}

export interface Objects {
  message: string | null;
  objects: (ObjectKey & { health: string; reason: string; message: string })[];
}

export interface Drift {
  summary: string;
  outcome: string;
  objects: { object: string; change: string; diff: string }[];
}

export type Band = [low: number, high: number];

export interface Point {
  at: number;
  value: number | null;
  usual: Band | null;
  unusual?: boolean;
}

export interface Metric {
  name: string;
  value: number;
  usual: Band | null;
  course?: Point[];
}

export interface Service {
  workload: ObjectKey;
  replicas: number;
  restarts: number;
  state: string;
  message: string;
  experience: "Own" | "Peers";
  at: Moment;
  metrics: Metric[];
  own?: { name: string; value: number; usual: Band | null; unusual: boolean }[];
  signals: { class: string; since: Moment; evidence: string }[];
}

export interface Services {
  message: string | null;
  services: Service[];
}

export interface ServiceInCluster {
  cluster: string;
  clusters: string[];
  message: string | null;
  service: Service | null;
}

export interface Observation {
  cluster: string;
  workload: ObjectKey;
  class: string;
  since: Moment;
  evidence: string[];
}

export interface Repair {
  plan: string;
  action: string;
  rule?: string;
  subject: string;
  change: string;
  delivery: string;
  proposal: string | null;
  commit: string | null;
  committedAt: Moment;
  decidedBy: string;
  forbid: string;
  files: string[];
  diff: string;
  diffHash: string;
  rendered: string[];
}

export interface Guard {
  guard: string;
  answer: "passed" | "propose" | "refused" | { wait: number };
  message: string;
}

export interface Step {
  at: Moment;
  actor: string;
  reason: string;
  message: string;
}

export interface Hypothesis {
  cause: string;
  subject?: string;
  confidence: number;
  evidenceFor: string[];
  evidenceAgainst: string[];
}

export interface Causes {
  cause: string;
  summary: string;
  layers: { layer: string; hypotheses: Hypothesis[] }[];
}

export interface EarlierRepair {
  plan: string;
  action: string;
  rung: string | null;
  change: string;
  rule: string;
  commit: string;
  at: Moment;
  result: string;
}

export interface Story extends Standing {
  id: string;
  application: string;
  repository: string;
  branch: string;
  title: string;
  headline: string;
  why: string;
  detail: string;
  since: Moment;
  openedAt: Moment;
  endedAt: Moment;
  seen: Observation[];
  suspects: Commit[];
  diagnosis?: Causes;
  rung: string;
  attempts?: EarlierRepair[];
  experiment?: string;
  hindsight?: { grade: string; message: string };
  repair: Repair | null;
  guards: Guard[];
  rejected: { alternative: string; message: string }[];
  timeline: Step[];
  next: string;
  suspended: string | null;
  canApprove: boolean;
  canVeto: boolean;
}

export interface Incident {
  story: Story;
  mode: string | null;
  suspension: Suspension | null;
  pullRequest: { url: string; number: number } | null;
  targets: Target[];
  alerts: Alerts | null;
}

export interface Tally {
  incidents: number;
  recovered: number;
  mttrMs: number | null;
  right: number;
  falseActions: number;
  unknown: number;
  precision: number | null;
}

export interface ScoreRow extends Tally {
  application?: string;
  service?: string;
  action: string;
  reach: string;
}

export interface Sheet {
  total: Tally;
  actions: ScoreRow[];
  services: ScoreRow[];
}

export interface Score {
  period: string;
  score: { real: Sheet; drills: Sheet };
}

export interface AuditEntry extends Step {
  number: number;
  subject: string;
}

export interface Audit {
  items: AuditEntry[];
  next: number | null;
}

export interface Cluster {
  name: string;
  connection: string;
  message: string;
  version: string;
  suspend: boolean;
  metrics: { source: string; at: Moment; message: string } | null;
  applications: number;
}

export interface Member {
  id: number;
  role: string;
  address: string;
  behind: number | null;
  applied: number | null;
  contact: string;
  trouble: string | null;
  answering: boolean;
  fullDisk: string | null;
}
