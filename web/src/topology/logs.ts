/** The members' logs, as the panel that the lessons draw. Pure. */

import type { Entry, Log, Logs } from "../learn/mechanism/panels.ts";
import { count } from "../model/words.ts";
import type { Scene } from "../systems/picture.ts";

export const LOGS_HELP = "Under Logs, members with the same log share a row. Members that keep up with the leader are drawn as far as all of them have reported.";
const NOTE = "Solid: known to be committed.";

interface Ends {
  name: string;
  last: number;
  committed: number;
  reachable: boolean;
  keepsUp: boolean;
}

function endsOf({ system, members, reported }: Scene<unknown>, behind: ReadonlyMap<string, number>): Ends[] {
  const leader = members.find(({ name }) => name === system.leader);
  const all: Ends[] = [];
  for (const { name, term, reachable } of members) {
    const { last, committed } = reported[name] ?? {};
    if (last === undefined || committed === undefined) continue;
    all.push({ name, last, committed, reachable: !!reachable, keepsUp: !!reachable && !!leader && term === leader.term && !behind.has(name) });
  }
  // Members are asked one after the other, so under load their reports differ even if their logs do not.
  const level = all.filter(({ keepsUp }) => keepsUp);
  const shared = { last: Math.min(...level.map(({ last }) => last)), committed: Math.min(...level.map(({ committed }) => committed)) };
  return all.map((ends) => (ends.keepsUp ? { ...ends, ...shared } : ends));
}

/** `behind`: the members that lag, by name. Undefined unless the members report where their logs end. */
export function logsOf(scene: Scene<unknown>, behind: ReadonlyMap<string, number>): Logs | undefined {
  const all = endsOf(scene, behind);
  if (!all.length) return undefined;
  const columnEnds = [...new Set(all.flatMap(({ last, committed }) => [last, committed]))].filter(Boolean).sort((a, b) => a - b);
  const groups = new Map<string, Ends[]>();
  for (const ends of all) {
    const key = `${ends.last} ${ends.committed} ${ends.reachable}`;
    groups.set(key, [...(groups.get(key) ?? []), ends]);
  }
  const logs = [...groups.values()].map((group): Log => {
    const { last, committed, reachable } = group[0] as Ends;
    const name = group.length > 1 && group.length === scene.members.length ? `all ${group.length} members` : group.map((ends) => ends.name).join(", ");
    const entries = columnEnds.filter((end) => end <= last).map((end, column): Entry => {
      const before = columnEnds[column - 1] ?? 0;
      return { first: before + 1, last: end, text: end - before === 1 ? "1 entry" : `${count(end - before)} entries`, settled: end <= committed };
    });
    return { name, entries, position: reachable ? `commit ${committed}` : "last report" };
  });
  return { kind: "logs", title: "Logs", note: NOTE, logs };
}
