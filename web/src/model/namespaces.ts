/** Restricts the page to one namespace of the lab, or shows all of them. Pure. */

import type { Change, Fault, Holds, Load, Run, Spread, System } from "./contract.ts";

type Namespaced = System | Load | Fault | Run | Spread | Holds;

/** Returns the namespace of an id `KIND/NAMESPACE/NAME`. A run's id has none. */
export const getNamespace = (id = ""): string | undefined => id.split("/")[1];

/** Returns whether the systems are in several namespaces, so that their names alone would be ambiguous. */
export const spansNamespaces = (systems: Iterable<System>): boolean => new Set([...systems].map((system) => system.namespace)).size > 1;

/** Returns `team-a: text` if `withNamespace` is set and the id has a namespace, and otherwise `text`. */
export const prefixNamespace = (text: string, id: string | undefined, withNamespace: boolean): string =>
  withNamespace && getNamespace(id) ? `${getNamespace(id)}: ${text}` : text;

export class Scope {
  /** Every namespace that the stream has mentioned, shown or not. */
  readonly knownNamespaces = new Set<string>();

  constructor(readonly only?: string) {
    if (only) this.knownNamespaces.add(only);
  }

  /** Returns the change without what belongs to other namespaces, or undefined if nothing is left. */
  filter(change: Change): Change | undefined {
    const filterDocuments = <T extends Namespaced>(documents?: T[]): T[] | undefined => documents?.filter((document) => this.#includes(document));
    switch (change.type) {
      case "lab":
        return {
          ...change, systems: filterDocuments(change.systems), loads: filterDocuments(change.loads), faults: filterDocuments(change.faults),
          runs: filterDocuments(change.runs), spreads: filterDocuments(change.spreads), holds: filterDocuments(change.holds),
        };
      case "tick": {
        const filterById = <T>(byId: Record<string, T> = {}): Record<string, T> =>
          Object.fromEntries(Object.entries(byId).filter(([id]) => this.#includesNamespace(getNamespace(id))));
        return this.only ? { ...change, loads: filterById(change.loads), logs: filterById(change.logs) } : change;
      }
      case "gone":
        return change;
      case "mark":
        return this.#includesNamespace(getNamespace(change.of)) ? change : undefined;
      default:
        return this.#includes(change) ? change : undefined;
    }
  }

  /** A fault also belongs to the namespace of the system that it hits. */
  #includes(document: Namespaced): boolean {
    if (document.type === "run") return this.#includesNamespace(document.namespace);
    return this.#includesNamespace(getNamespace(document.id)) || (document.type === "fault" && getNamespace(document.system) === this.only);
  }

  #includesNamespace(namespace?: string): boolean {
    if (namespace) this.knownNamespaces.add(namespace);
    return !this.only || !namespace || namespace === this.only;
  }
}
