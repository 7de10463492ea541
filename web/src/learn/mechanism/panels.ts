/** The state that a step carries, as `faultlab_course/mechanism.py` declares it. */

import type { Arc } from "../../ui/ring.ts";

export type Tone = "plain" | "main" | "good" | "warn" | "bad";

interface Titled {
  title: string;
  note?: string;
}

export interface Cell {
  text?: string;
  detail?: string;
  tone?: Tone;
  share?: number;
  ticking?: boolean;
}

export interface Table extends Titled {
  kind: "table";
  figure?: "history" | "storage";
  columns: string[];
  rows: { name: string; cells: Cell[] }[];
}

export interface Entry {
  first: number;
  last: number;
  text?: string;
  term?: number;
  settled?: boolean;
}

export interface Log {
  name: string;
  entries: Entry[];
  position?: string;
}

export interface Logs extends Titled {
  kind: "logs";
  logs: Log[];
}

export interface Vote {
  member: string;
  answer: "yes" | "no" | "none" | "spare";
  text?: string;
}

export interface Quorum {
  name: string;
  needed: number;
  votes: Vote[];
}

export interface Quorums extends Titled {
  kind: "quorums";
  quorums: Quorum[];
}

export interface Ring extends Titled {
  kind: "ring";
  owners: string[];
  arcs: Arc[];
  keys?: number[];
}

export interface Statement {
  transaction: string;
  text?: string;
  sql?: string;
  sent?: string;
  result?: string;
  tone?: Tone;
}

export interface Schedule extends Titled {
  kind: "schedule";
  transactions: string[];
  statements: Statement[];
}

export interface Cycle extends Titled {
  kind: "cycle";
  dependencies: { name: string; why: string }[];
}

export interface Lane {
  name: string;
  text?: string;
  spans?: { start: number; end: number }[];
  tone?: Tone;
  dial?: number;
}

export interface Timeline extends Titled {
  kind: "timeline";
  seconds: number;
  now: number;
  lanes: Lane[];
}

export interface NodeRing extends Titled {
  kind: "nodeRing";
  size: number;
  nodes: { name: string; position: number }[];
  keys: { position: number; holder: string; moved?: boolean }[];
}

export interface SpaceTime extends Titled {
  kind: "spaceTime";
  members: string[];
  events: { member: string; text: string; stamp: string; cause?: number; lostTo?: string[] }[];
}

export interface SharedLog extends Titled {
  kind: "sharedLog";
  entries: string[];
  readers: { name: string; offset: number | null }[];
}

/** The panels that only lessons have. The lab's page loads their code with the course. */
export type Figure = Ring | Schedule | Cycle | Timeline | NodeRing | SpaceTime | SharedLog;

export type Panel = Table | Logs | Quorums | Figure;
