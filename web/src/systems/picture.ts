/** What a system adds to the shared picture of members and links. `table.ts` lists the pictures by name.
 *
 * A picture is a set of functions of a `Scene`: the system at the playback position. It cannot tell the live lab from a replay.
 */

import type { Panel as StatePanel } from "../learn/mechanism/panels.ts";
import type { Fault, Key, LogEnds, Mark, Member, System, Tone } from "../model/contract.ts";
import type { Layout } from "../model/geometry.ts";
import type { History } from "../model/history.ts";
import type { State } from "../model/state.ts";

/** The time that the timeline shows. Times are displayed relative to `zeroMs`, or as the time of day if that is 0. */
export interface Range {
  fromMs: number;
  toMs: number;
  zeroMs: number;
}

export interface Scene<Memory = undefined> {
  system: System;
  members: readonly Member[];
  /** The playback position, in milliseconds since 1970. */
  atMs: number;
  /** What `Picture.memory` has gathered from the system's events up to `atMs`. */
  memory: Memory;
  /** By member, the fields of its latest status. */
  reported: Readonly<Record<string, LogEnds>>;
  /** The faults that are in effect at `atMs`. */
  faults: readonly Fault[];
  /** The whole lab. */
  state: State;
  /** The lab's history, which may go on after `atMs`. */
  history: History;
  range: Range;
}

/** How one member is drawn. */
export interface Appearance {
  /** `stale`: a leader that the others have replaced. `away`: it does not answer. */
  status: "" | "leader" | "stale" | "candidate" | "away";
  crown: boolean;
  /** Fills the circle. */
  fill?: Tone;
  /** Colours the circle's outline. */
  outline?: Tone;
  /** In the circle: up to four characters. */
  inside: string;
  /** Below the name. It wraps onto a second line. */
  caption: string;
  /** A pill at the circle's upper left: up to four characters. The upper right is for faults. */
  badge?: { text: string; tone: Tone };
  /** For screen readers. */
  details: string[];
  /** Further CSS classes. */
  classes?: string;
}

/** An arrow from one member to another. `CLIENTS` names the load's box. */
export interface Arrow {
  source: string;
  target: string;
  tone: Tone;
  /** A word or a number. */
  label?: string;
  dashed?: boolean;
}

export const CLIENTS = "(clients)";

export interface Panel {
  /** `draw` is called again only when this changes. */
  key: string;
  draw: () => (Node | string | false | undefined)[];
}

export interface Picture<Memory = undefined> {
  /** Gathers the system's events, in order. `record` mutates the memory. Going back in time creates a new memory. */
  memory?: { create(): Memory; record(memory: Memory, mark: Mark): void };
  /** Positions the members, instead of the document's layout or the boxes of their machines. */
  layOut?(members: readonly Member[], clients: number, width: number): Layout;
  /** Returns whether a line joins two members. By default all are joined. */
  areLinked?(members: readonly Member[], a: Member, b: Member): boolean;
  /** Returns the name below a member. By default it is the pod's name. */
  getName?(system: System, member: Member, width: number): string;
  /** Returns whether clients send their requests to this member. */
  servesClients?(member: Member): boolean;
  /** Returns the fields of a member's appearance that differ from `defaults`. */
  getAppearance?(scene: Scene<Memory>, member: Member, defaults: Appearance): Partial<Appearance>;
  getArrows?(scene: Scene<Memory>): Arrow[];
  /** Returns sentences in red that replace the card's status. `defaults` are the alarms about a second leader. */
  getAlarms?(scene: Scene<Memory>, defaults: string[]): string[];
  /** Returns what does not work now although the pods may be ready, as a clause for the card's status. */
  describeOutage?(scene: Scene<Memory>): string | undefined;
  /** Returns entries to append to the document's legend. */
  getLegend?(scene: Scene<Memory>): Key[];
  /** Returns HTML that says more at a glance than the members do. It comes first, and the members are collapsed below it. */
  getOverview?(scene: Scene<Memory>): Panel;
  /** Draws a whole run for the top of its report. */
  drawSummary?(history: History, system: System, zeroMs: number): HTMLElement[];
  /** The title of the collapsed members below an overview. */
  membersTitle?: string;
  /** Returns panels to draw below the members, as in the lessons. */
  getStatePanels?(scene: Scene<Memory>): StatePanel[];
  /** Returns HTML to show below the members, for what the lessons have no panel for. */
  getPanel?(scene: Scene<Memory>): Panel | undefined;
}

/** Returns a pod's name without the prefix of its system's name. */
export function stripSystemName(system: System, name: string): string {
  return name.startsWith(`${system.name}-`) ? name.slice(system.name.length + 1) : name;
}
