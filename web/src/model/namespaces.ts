/** Restricts the page to one namespace or one system of the lab, or shows all of them. Pure. */

import type { Change, Fault, Holds, Load, Run, Spread, System } from "./contract.ts";
import { hitsMachineOf } from "./machines.ts";
import { findParents } from "./nesting.ts";
import { applyChange, EMPTY } from "./state.ts";

type Namespaced = System | Load | Fault | Run | Spread | Holds;

/** Returns the namespace of an id `KIND/NAMESPACE/NAME`. A run's id has none. */
export const getNamespace = (id = ""): string | undefined => id.split("/")[1];

/** Returns whether the systems are in several namespaces, so that their names alone would be ambiguous. */
export const spansNamespaces = (systems: Iterable<System>): boolean => new Set([...systems].map((system) => system.namespace)).size > 1;

/** Returns `team-a: text` if `withNamespace` is set and the id has a namespace, and otherwise `text`. */
export const prefixNamespace = (text: string, id: string | undefined, withNamespace: boolean): string =>
  withNamespace && getNamespace(id) ? `${getNamespace(id)}: ${text}` : text;

/** Returns the change with only the documents, ticks and marks that are included, or undefined if nothing is left. */
function filterChange(change: Change, includes: (document: Namespaced) => boolean, includesId: (id?: string) => boolean): Change | undefined {
  const filterDocuments = <T extends Namespaced>(documents?: T[]): T[] | undefined => documents?.filter(includes);
  const filterById = <T>(byId?: Record<string, T>): Record<string, T> | undefined => byId && Object.fromEntries(Object.entries(byId).filter(([id]) => includesId(id)));
  switch (change.type) {
    case "lab":
      return {
        ...change, systems: filterDocuments(change.systems), loads: filterDocuments(change.loads), faults: filterDocuments(change.faults),
        runs: filterDocuments(change.runs), spreads: filterDocuments(change.spreads), holds: filterDocuments(change.holds),
      };
    case "tick":
      return { ...change, loads: filterById(change.loads), logs: filterById(change.logs) };
    case "gone":
      return change;
    case "mark":
      return includesId(change.of) ? change : undefined;
    default:
      return includes(change) ? change : undefined;
  }
}

export class Scope {
  /** Every namespace that the stream has mentioned, shown or not. */
  readonly knownNamespaces = new Set<string>();
  /** The systems, loads, faults and runs of the shown namespaces, whichever system is chosen. */
  lab = EMPTY;
  /** `findParents` of those systems. */
  parents = new Map<string, string>();

  /** `only` is a namespace, and `system` the name of a system. */
  constructor(readonly only?: string, readonly system?: string) {
    if (only) this.knownNamespaces.add(only);
  }

  /** Returns the change without what belongs to other namespaces and systems, or undefined if nothing is left. */
  filter(received: Change): Change | undefined {
    const change = filterChange(received, (document) => this.#includes(document), (id) => this.#includesNamespace(getNamespace(id)));
    if (!change) return undefined;
    const { systems } = this.lab;
    if (!["tick", "mark", "spread", "holds"].includes(change.type)) this.lab = applyChange(this.lab, change);
    if (this.lab.systems !== systems) this.parents = findParents(this.lab.systems.values());
    return this.system ? filterChange(change, (document) => this.#concernsSystem(document), (id) => this.#belongsToSystem(id)) : change;
  }

  /** A fault that selects pods by their labels names no system, so its members tell. */
  #concernsSystem(document: Namespaced): boolean {
    if (document.type !== "fault") return this.#belongsToSystem(document.id);
    if ([...this.lab.systems.values()].some((system) => system.name === this.system && hitsMachineOf(document, system))) return true;
    if (document.system) return this.#belongsToSystem(document.system);
    return [...this.lab.systems.values()].some(({ name, members }) => name === this.system && members?.some((member) => document.members?.includes(member.name)));
  }

  /** Returns whether the id is that of the chosen system, of a system inside it, or of a load or run on it. */
  #belongsToSystem(id = ""): boolean {
    const systems = this.lab.runs.get(id)?.systems ?? [this.lab.loads.get(id)?.system ?? id];
    return systems.some((system) => [system, this.parents.get(system)].some((owner) => owner?.split("/")[2] === this.system));
  }

  /** A fault also belongs to the namespace of the system that it hits, and a fault on machines to every namespace. */
  #includes(document: Namespaced): boolean {
    if (document.type === "run") return this.#includesNamespace(document.namespace);
    return this.#includesNamespace(getNamespace(document.id)) || (document.type === "fault" && (!!document.nodes || getNamespace(document.system) === this.only));
  }

  #includesNamespace(namespace?: string): boolean {
    if (namespace) this.knownNamespaces.add(namespace);
    return !this.only || !namespace || namespace === this.only;
  }
}
