/** One namespace of the lab, or all of them. Pure. */

import type { Change, Fault, Holds, Load, Run, Spread, System } from "./contract.ts";

type Owned = System | Load | Fault | Run | Spread | Holds;

/** Of an id `KIND/NAMESPACE/NAME`; a run's id has none. */
export const namespaceOf = (id = ""): string | undefined => id.split("/")[1];

/** Whether names alone would be ambiguous among these. */
export const spansNamespaces = (systems: Iterable<System>): boolean => new Set([...systems].map((one) => one.namespace)).size > 1;

/** `team-a: text`, if `named`. */
export const located = (text: string, id: string | undefined, named: boolean): string =>
  named && namespaceOf(id) ? `${namespaceOf(id)}: ${text}` : text;

export class Scope {
  /** Every namespace that the stream has mentioned, shown or not. */
  readonly seen = new Set<string>();

  constructor(readonly only?: string) {
    if (only) this.seen.add(only);
  }

  /** The part of a change that is shown, if any. */
  filter(change: Change): Change | undefined {
    const kept = <T extends Owned>(all?: T[]): T[] | undefined => all?.filter((one) => this.#owns(one));
    switch (change.type) {
      case "lab":
        return {
          ...change, systems: kept(change.systems), loads: kept(change.loads), faults: kept(change.faults),
          runs: kept(change.runs), spreads: kept(change.spreads), holds: kept(change.holds),
        };
      case "tick": {
        const own = <T>(byId: Record<string, T> = {}): Record<string, T> =>
          Object.fromEntries(Object.entries(byId).filter(([id]) => this.#shows(namespaceOf(id))));
        return this.only ? { ...change, loads: own(change.loads), logs: own(change.logs) } : change;
      }
      case "gone":
        return change;
      case "mark":
        return this.#shows(namespaceOf(change.of)) ? change : undefined;
      default:
        return this.#owns(change) ? change : undefined;
    }
  }

  /** A fault also belongs to the namespace of the system that it hits. */
  #owns(one: Owned): boolean {
    if (one.type === "run") return this.#shows(one.namespace);
    return this.#shows(namespaceOf(one.id)) || (one.type === "fault" && namespaceOf(one.system) === this.only);
  }

  #shows(namespace?: string): boolean {
    if (namespace) this.seen.add(namespace);
    return !this.only || !namespace || namespace === this.only;
  }
}
