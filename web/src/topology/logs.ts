/** The members' logs, as the panel that the lessons draw. Pure. */

import type { Entry, Log, Logs } from "../learn/mechanism/panels.ts";
import { formatNumber } from "../model/format.ts";
import type { Scene } from "../systems/picture.ts";

export const LOGS_HELP = "Under Logs, members with the same log share a row. Members that keep up with the leader are drawn as far as all of them have reported.";
const NOTE = "Solid: known to be committed.";

interface MemberLog {
  name: string;
  last: number;
  committed: number;
  reachable: boolean;
  keepsUp: boolean;
}

function collectLogs({ system, members, reported }: Scene<unknown>, behind: ReadonlyMap<string, number>): MemberLog[] {
  const leader = members.find(({ name }) => name === system.leader);
  const memberLogs: MemberLog[] = [];
  for (const { name, term, reachable } of members) {
    const { last, committed } = reported[name] ?? {};
    if (last === undefined || committed === undefined) continue;
    memberLogs.push({ name, last, committed, reachable: !!reachable, keepsUp: !!reachable && !!leader && term === leader.term && !behind.has(name) });
  }
  // Members are polled one after the other, so under load their reports differ even if their logs do not.
  const inSync = memberLogs.filter(({ keepsUp }) => keepsUp);
  const shared = { last: Math.min(...inSync.map(({ last }) => last)), committed: Math.min(...inSync.map(({ committed }) => committed)) };
  return memberLogs.map((ends) => (ends.keepsUp ? { ...ends, ...shared } : ends));
}

/** Builds the panel, or returns undefined if no member reports where its log ends. `behind` has the lagging members by name. */
export function buildLogsPanel(scene: Scene<unknown>, behind: ReadonlyMap<string, number>): Logs | undefined {
  const memberLogs = collectLogs(scene, behind);
  if (!memberLogs.length) return undefined;
  const columnEnds = [...new Set(memberLogs.flatMap(({ last, committed }) => [last, committed]))].filter(Boolean).sort((a, b) => a - b);
  const groups = new Map<string, MemberLog[]>();
  for (const ends of memberLogs) {
    const key = `${ends.last} ${ends.committed} ${ends.reachable}`;
    groups.set(key, [...(groups.get(key) ?? []), ends]);
  }
  const logs = [...groups.values()].map((group): Log => {
    const { last, committed, reachable } = group[0] as MemberLog;
    const name = group.length > 1 && group.length === scene.members.length ? `all ${group.length} members` : group.map((ends) => ends.name).join(", ");
    const entries = columnEnds.filter((end) => end <= last).map((end, column): Entry => {
      const before = columnEnds[column - 1] ?? 0;
      return { first: before + 1, last: end, text: end - before === 1 ? "1 entry" : `${formatNumber(end - before)} entries`, settled: end <= committed };
    });
    return { name, entries, position: reachable ? `commit ${committed}` : "last report" };
  });
  return { kind: "logs", title: "Logs", note: NOTE, logs };
}
