/** Finds systems that run inside another system, such as the store behind a lock. Pure. */

import type { System } from "./contract.ts";

/** Maps the id of each nested system to the id of its parent, which lists all the same members with a `part`. */
export function findParents(systems: Iterable<System>): Map<string, string> {
  const all = [...systems];
  const parents = new Map<string, string>();
  for (const parent of all) {
    const componentMembers = new Set(parent.members?.filter((member) => member.part).map((member) => member.name));
    if (!componentMembers.size) continue;
    for (const { id, namespace, members = [] } of all) {
      const isInside = members.length > 0 && members.every(({ name, part }) => !part && componentMembers.has(name));
      if (isInside && namespace === parent.namespace) parents.set(id, parent.id);
    }
  }
  return parents;
}
