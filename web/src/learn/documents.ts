/** What `faultlab_course` sends, as JSON. Python leaves out fields that have their default. */

import type { Panel } from "./mechanism/panels.ts";

export type Value = boolean | number | string;
export type Settings = Record<string, Value>;

export interface Member {
  name: string;
  role?: string;
  caption?: string;
  tone?: "plain" | "main" | "good" | "warn" | "bad";
  state?: "up" | "paused" | "down";
}

export interface Message {
  source: string;
  target: string;
  label?: string;
  lost?: boolean;
}

export interface Step {
  atMs: number;
  text: string;
  members: Member[];
  messages?: Message[];
  cut?: [string, string][];
  slow?: Message[];
  state?: Panel[];
}

export interface Series {
  title: string;
  points: [number, number][];
}

export interface Run {
  origin: "simulated" | "recorded" | "live";
  settings: Settings;
  facts: Settings;
  steps: Step[];
  series?: Series[];
  seed?: number;
  hash?: string;
  programs?: Record<string, string>;
  command?: string;
}

export interface Entry {
  name: string;
  title: string;
  minutes: number;
  source: "simulated" | "recorded";
  live: boolean;
}

export interface Contents {
  firstPath: string[];
  chapters: { name: string; title: string; lessons: Entry[] }[];
}

/** What the course has on a topic, the best match first. */
export type Matches = Record<"lessons" | "exercises", { name: string; title: string }[]>;

export interface Control {
  name: string;
  title: string;
  options: { value: Value; spelled: string; label: string }[];
}

export interface Suggestion {
  kind: "task" | "exercise" | "sandbox" | "scenario" | "reading";
  heading: string;
  text: string;
  /** The exercise's or scenario's name, the sandbox's fragment, or the reading's address if it has one. */
  target: string;
  command: string;
  /** Only a task has one. */
  answer: string;
}

export interface Opening {
  name: string;
  title: string;
  chapter: string;
  minutes: number;
  source: Entry["source"];
  situation: string[];
  members: Member[];
  cut: [string, string][];
  question: string;
  answers: string[];
  controls: Control[];
  settings: Settings;
  seed: number;
  invitation: string;
  otherSettings: Settings;
  command: string;
  notLive: string;
  ending: Suggestion[];
}

export interface Reply {
  text: string;
  right: boolean;
  paragraphs: string[];
}

export interface LessonOutcome {
  question: string;
  observations: Reply[];
  predictions: Reply[];
  interview: string[];
  tooSimple: string;
}

export interface Played {
  run: Run;
  outcome: LessonOutcome;
}

export interface Row {
  title: string;
  first: string;
  second: string;
  differs: boolean;
}

export interface SideBySide {
  heading: Row;
  swapped: boolean;
  rows: Row[];
  paragraphs: string[];
}
