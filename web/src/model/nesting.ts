/** Systems that run as a part of another system, such as the store behind a lock. Pure. */

import type { System } from "./contract.ts";

/** Maps the id of each nested system to that of the system which has all its members in one of its parts. */
export function findParents(systems: Iterable<System>): Map<string, string> {
  const all = [...systems];
  const parents = new Map<string, string>();
  for (const parent of all) {
    const inParts = new Set(parent.members?.filter((member) => member.part).map((member) => member.name));
    if (!inParts.size) continue;
    for (const { id, namespace, members = [] } of all) {
      const isInside = members.length > 0 && members.every(({ name, part }) => !part && inParts.has(name));
      if (isInside && namespace === parent.namespace) parents.set(id, parent.id);
    }
  }
  return parents;
}
