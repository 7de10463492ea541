/** What a system adds to the shared picture of members and links. `table.ts` lists the pictures by name.
 *
 * A picture is a set of functions of a `Scene`: the system at the moment shown. It cannot tell the live lab from a replay.
 */

import type { Panel as StatePanel } from "../learn/mechanism/panels.ts";
import type { Fault, Key, LogEnds, Mark, Member, System, Tone } from "../model/contract.ts";
import type { Plan } from "../model/ring.ts";
import type { State } from "../model/state.ts";

export interface Scene<Memory = undefined> {
  system: System;
  members: readonly Member[];
  /** The moment shown, in milliseconds since 1970. */
  atMs: number;
  /** What `Picture.memory` has gathered from the system's events up to that moment. */
  memory: Memory;
  /** By member, what its status said last. */
  reported: Readonly<Record<string, LogEnds>>;
  /** The faults that hold at that moment. */
  faults: readonly Fault[];
  /** The whole lab. */
  state: State;
}

/** How one member is drawn. */
export interface Look {
  /** `stale`: a leader that the others have replaced. `away`: it does not answer. */
  standing: "" | "leader" | "stale" | "candidate" | "away";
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
  /** Gathers the system's events, in order. `note` changes the memory in place; going back in time starts a new one. */
  memory?: { start(): Memory; note(memory: Memory, mark: Mark): void };
  /** Places the members, instead of the document's layout. */
  plan?(members: readonly Member[], clients: number, width: number): Plan;
  /** Whether a line joins two members; by default all are joined. */
  linked?(members: readonly Member[], a: Member, b: Member): boolean;
  /** The name below a member; by default its pod's. */
  name?(system: System, member: Member, width: number): string;
  /** Whether clients send their requests to this member. */
  serves?(member: Member): boolean;
  /** What differs from the `usual` look. */
  look?(scene: Scene<Memory>, member: Member, usual: Look): Partial<Look>;
  arrows?(scene: Scene<Memory>): Arrow[];
  /** Sentences in red that replace the card's status; `usual` are those about a second leader. */
  alarms?(scene: Scene<Memory>, usual: string[]): string[];
  /** Entries after those of the document's legend. */
  legend?(scene: Scene<Memory>): Key[];
  /** HTML that says more at a glance than the members do. It comes first, and the members are folded below it. */
  summary?(scene: Scene<Memory>): Panel;
  /** Below the members, drawn as in the lessons. */
  state?(scene: Scene<Memory>): StatePanel[];
  /** HTML below the members, for what the lessons have no panel for. */
  panel?(scene: Scene<Memory>): Panel | undefined;
}

/** A pod's name without its system's. */
export function withinSystem(system: System, name: string): string {
  return name.startsWith(`${system.name}-`) ? name.slice(system.name.length + 1) : name;
}
