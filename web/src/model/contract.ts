/** The documents that the lab sends: workloads/faultlab/contract/web_ui/__init__.py, which explains each field. */

export interface Member {
  name: string;
  reachable?: boolean;
  ready?: boolean;
  role?: string;
  term?: number;
  leader?: string;
  place?: string;
  part?: string;
  version?: string;
  workload?: string;
  node?: string;
  zone?: string;
  nodeLoss?: "silent" | "notReady";
}

interface Timestamped {
  atMs: number;
  id: string;
}

/** `main` is blue, `good` green, `warn` amber, `bad` red, `info` purple and `plain` grey. */
export type Tone = "main" | "good" | "warn" | "bad" | "info" | "plain";

export interface Key {
  text: string;
  sign?: "dot" | "ring" | "line" | "dashed" | "box";
  tone?: Tone;
}

export interface Titles {
  led?: string;
  unled?: string;
  leads?: string;
  leader?: string;
  member?: string;
}

export interface Drawing {
  picture?: string;
  layout?: "ring" | "rows";
  titles?: Titles;
  legend?: Key[];
  help?: string[];
  mitigatorModes?: Record<string, string>;
  settings?: Record<string, unknown>;
}

export interface System extends Timestamped {
  type: "system";
  kind: string;
  namespace: string;
  name: string;
  ready?: boolean;
  leader?: string;
  term?: number;
  members?: Member[];
  message?: string;
  keys?: boolean;
  drawing?: Drawing;
  createdMs?: number;
}

export interface Load extends Timestamped {
  type: "load";
  system?: string;
  pods?: string[];
  phase?: string;
  users?: number;
  offeredPerSecond?: number;
  page?: string;
}

export interface Edge {
  source: string;
  target: string;
  state?: "cut" | "slow";
}

export interface Bundle {
  sources: string[];
  targets: string[];
  state?: "cut" | "slow";
}

export interface BandGap {
  beganMs: number;
  endedMs?: number;
  lapsed?: boolean;
}

export interface Fault extends Timestamped {
  type: "fault";
  kind: string;
  phase?: "waiting" | "standing" | "healing" | "over" | "refused";
  does?: string;
  system?: string;
  members?: string[];
  makes?: string;
  edges?: Edge[];
  bundles?: Bundle[];
  nodes?: string[];
  onsets?: { member: string; beganMs: number }[];
  timing?: string;
  gaps?: BandGap[];
  beganMs?: number;
  observedMs?: number;
  endsMs?: number;
  endedMs?: number;
  verifiedMs?: number;
  run?: string;
  message?: string;
  title?: string;
}

export interface PhaseSpan {
  name: string;
  beganMs: number;
  endedMs?: number;
}

export interface CheckResult {
  name: string;
  result: "pass" | "fail" | "unknown";
  message?: string;
  shown?: boolean;
}

/** The top of a verdict: `Summary` in `faultlab/contract/summary.py`. */
export interface Summary {
  title: string;
  tone: "held" | "shown" | "prevented" | "broken" | "unproven";
  happened: string;
  cause?: string;
  remarks?: string[];
  why?: string;
  remedies?: Remedy[];
  noRemedy?: string;
}

export interface Remedy {
  title: string;
  command: string;
}

export interface Tile {
  label: string;
  text: string;
  harmed?: boolean;
}

export interface Run extends Timestamped {
  type: "run";
  namespace: string;
  name: string;
  title?: string;
  phase?: string;
  phases?: PhaseSpan[];
  beganMs?: number;
  endedMs?: number;
  expectedMs?: number;
  expects?: string[];
  meanings?: Record<string, string>;
  verdict?: "Pass" | "Fail" | "Inconclusive";
  reasons?: string[];
  checks?: CheckResult[];
  story?: string[];
  intended?: Record<string, string>;
  lesson?: Summary;
  tiles?: Tile[];
  runWith?: string;
  systems?: string[];
  files?: Record<string, number>;
}

export interface NodeLoad {
  name: string;
  perSecond?: number;
  refusedPerSecond?: number;
  capacity?: number;
  leads?: number;
  holds?: number;
  silent?: boolean;
}

export interface ShardLoad {
  name: string;
  leader?: string;
  nodes?: string[];
  perSecond?: number;
  keys?: number;
  places?: string;
}

export interface Move {
  id: number;
  what: string;
  source: string;
  target: string;
  nodes?: string[];
  copied?: number;
  reason?: string;
}

export interface Spread extends Timestamped {
  type: "spread";
  nodes?: NodeLoad[];
  shards?: ShardLoad[];
  moves?: Move[];
  hotKeys?: { key: string; share: number }[];
  maxToMean?: number;
  mitigator?: string;
  mitigations?: { what: string; undone: string; notBeforeMs?: number }[];
  lagMs?: number;
}

export interface Hold {
  lock: string;
  member: string;
  client: number;
  token?: number;
  leaseLeftMs?: number;
  acquiredMs?: number;
}

/** This and the next three are in `locks.py`, beside that file. */
export interface TenureSpan {
  lock: string;
  member: string;
  fromMs: number;
  untilMs?: number;
  token?: number;
  /** Absent for a single tenure. */
  count?: number;
  expired?: boolean;
}

export interface LockOutage {
  lock: string;
  fromMs: number;
  untilMs: number;
  waited?: boolean;
  ongoing?: boolean;
}

export interface LockTimeline {
  sinceMs: number;
  tenures?: TenureSpan[];
  outages?: LockOutage[];
}

export interface LockTotals {
  accepted?: number;
  refused?: number;
  overlaps?: number;
  longestOutageMs?: number;
}

export interface Holds extends Timestamped {
  type: "holds";
  holds?: Hold[];
  timeline?: LockTimeline;
  totals?: Record<string, LockTotals>;
}

export interface Clash {
  id: string;
  lock: string;
  holders: Hold[];
}

export interface Slice {
  ok?: number;
  fail?: number;
  info?: number;
  p50Ms?: number;
  p99Ms?: number;
  missed?: number;
}

export interface LogEnds {
  keys?: number;
  behind?: number;
  hints?: number;
  last?: number;
  committed?: number;
  applied?: number;
  snapshot?: number;
  picture?: Record<string, unknown>;
}

export const WHOLE_SYSTEM = "(system)";

export interface Tick {
  type: "tick";
  atMs: number;
  loads?: Record<string, Slice>;
  logs?: Record<string, Record<string, LogEnds>>;
}

/** `faultlab/contract/clocks.py`. */
export interface Stamp {
  host: string;
  lamport: number;
  vector: Record<string, number>;
  wallTime?: string;
}

export interface Mark {
  type: "mark";
  atMs: number;
  event: string;
  message: string;
  weight?: "news" | "detail" | "checkpoint" | "alarm";
  of?: string;
  member?: string;
  term?: number;
  leader?: string;
  clash?: Clash;
  clocks?: Stamp;
  /** The event's details as data. Their shape depends on `event`. The page never parses `message`. */
  facts?: Readonly<Record<string, unknown>>;
}

export interface Gone extends Timestamped {
  type: "gone";
}

export interface Lab {
  type: "lab";
  atMs: number;
  world?: string;
  systems?: System[];
  loads?: Load[];
  faults?: Fault[];
  runs?: Run[];
  spreads?: Spread[];
  holds?: Holds[];
  /** Set by the page and never by the lab: from here to the next `Lab`, nothing is known. */
  isGap?: boolean;
}

export type Change = Lab | System | Load | Fault | Run | Spread | Holds | Tick | Mark | Gone;

export interface Action {
  name: string;
  title: string;
  on: "lab" | "scenario" | "member" | "edge" | "key" | "mitigator";
  choices?: string[];
  about?: Record<string, string>;
}

export interface Order {
  action: string;
  scenario?: string;
  system?: string;
  member?: string;
  source?: string;
  target?: string;
  key?: string;
  value?: string;
  seconds?: number;
  preview?: boolean;
  namespace?: string;
  faults?: string[];
  mode?: string;
}

export interface Answer {
  value?: string;
  error?: string;
  member?: string;
  term?: number;
  tookMs?: number;
}

export interface Done {
  yaml: string;
  ids?: string[];
  command?: string;
  answer?: Answer;
}

/** How much time one tick covers. */
export const TICK_MS = 250;

export interface OffendingOperation {
  id: number;
  did: string;
  client: string;
  fromMs: number;
  toMs?: number;
  changes?: boolean;
  member?: string;
  term?: number;
}

export interface Held {
  fromMs: number;
  toMs: number;
  values: string[];
}

export interface Proof {
  check: string;
  why: string;
  key?: string;
  operations?: OffendingOperation[];
  held?: Held[];
  misfit?: number;
  others?: number;
  events?: Mark[];
  holds?: boolean;
  cycle?: { operation: string; why: string }[];
  premises?: string[];
}

export interface Difference {
  name: string;
  before: string;
  after: string;
}
