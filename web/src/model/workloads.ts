/** Groups the pods of a user's own system by workload. Pure. */

import type { Member } from "./contract.ts";

/** A system with more pods than this is drawn by workload. */
export const MAX_DRAWN_PODS = 8;
const MAX_WORKLOADS = 24;
const OTHERS = "other pods";

export const isLarge = (members: readonly Member[] = []): boolean => members.length > MAX_DRAWN_PODS && members.some((member) => member.workload);

/** Returns whether a pod is up. A store's member that responds is up even while it knows no leader. */
export const isUp = ({ reachable, ready, role }: Member): boolean => !!reachable && (!!ready || !!role);

/** Groups pods by workload, sorted by name. Beyond `maxGroups`, the smallest workloads are merged into one group. */
export function groupByWorkload<T extends { workload?: string }>(pods: Iterable<T>, maxGroups = MAX_WORKLOADS): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const pod of pods) {
    const name = pod.workload ?? OTHERS;
    const group = groups.get(name);
    if (group) group.push(pod);
    else groups.set(name, [pod]);
  }
  const others = groups.get(OTHERS) ?? [];
  groups.delete(OTHERS);
  const ranked = [...groups].sort(([a, podsOfA], [b, podsOfB]) => podsOfB.length - podsOfA.length || a.localeCompare(b));
  if (ranked.length > maxGroups) others.push(...ranked.splice(maxGroups - 1).flatMap(([, group]) => group));
  const kept = new Map(ranked.sort(([a], [b]) => a.localeCompare(b)));
  return others.length ? kept.set(OTHERS, others) : kept;
}

export const formatPods = (count: number): string => `${count} ${count === 1 ? "pod" : "pods"}`;

/** Describes pods as `40 pods of web` or `100 pods (34 of api, 66 of web)`. Undefined unless all are members with a workload. */
export function describeByWorkload(names: readonly string[], members: readonly Member[] = []): string | undefined {
  const uniqueNames = new Set(names);
  const matching = members.filter((member) => member.workload && uniqueNames.has(member.name));
  if (matching.length < uniqueNames.size) return undefined;
  const groups = [...groupByWorkload(matching, 4)];
  if (groups.length === 1) return `${formatPods(matching.length)} of ${groups[0]?.[0]}`;
  return `${formatPods(matching.length)} (${groups.map(([name, group]) => `${group.length} ${name === OTHERS ? "more" : `of ${name}`}`).join(", ")})`;
}
