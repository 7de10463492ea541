/** What `faultlab_course.sandbox` sends, as JSON; its `documents.py` explains the fields. */

import type { Member } from "../learn/documents.ts";
import type { Panel, Tone } from "../learn/mechanism/panels.ts";

export interface Wire {
  one: string;
  other: string;
  cut: boolean;
}

export interface Flight {
  number: number;
  source: string;
  target: string;
  place: number;
  label: string;
  text: string;
  tone?: Tone;
  routine?: boolean;
  fields?: [string, string][];
  flownMs: number;
  leftMs: number;
}

export interface Note {
  position: number;
  atMs: number;
  text: string;
  tone?: Tone;
  byStudent?: boolean;
  minor?: boolean;
}

export interface Request {
  text: string;
  answer: string;
  tone: Tone;
  startMs: number;
  endMs?: number;
  blamed?: boolean;
}

export interface Verdict {
  result: "valid" | "invalid" | "unknown";
  allowsSiblings: boolean;
  text: string;
  checks: { name: string; rule: string; broken?: string }[];
}

export interface Control {
  name: string;
  title: string;
  chosen: string;
  options: { spelled: string; title: string }[];
}

export interface Task {
  name: string;
  title: string;
  text: string;
  hint: string;
  lesson: string;
  goals: { text: string; reached: boolean }[];
  solved: boolean;
  replayed: boolean;
  safe: boolean;
  safeTitle: string;
  comparedLink: string;
  solutionLink: string;
  guide?: string;
  difference?: { position: number; instead: string };
}

export interface View {
  link: string;
  startLink: string;
  system: string;
  controls: Control[];
  task?: Task;
  position: number;
  end: number;
  waitsNext: boolean;
  nowMs: number;
  members: Member[];
  offers: Record<string, string[]>;
  verbs: string[];
  leftColumn: string[];
  timers: Record<string, number>;
  wires: Wire[];
  flights: Flight[];
  state: Panel[];
  notes: Note[];
  requests: Request[];
  verdict: Verdict;
}

export interface SystemEntry {
  name: string;
  title: string;
  about: string;
  whyItLacks: string;
  link: string;
  challenges: { name: string; title: string; shortTitle: string; link: string }[];
}

/** The virtual time that passes in one position of waiting. */
export const TICK_MS = 10;

export const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(2)}\u00a0s`;
