/** Finds the members that lag: those that lack entries which their leader already had some time ago. Pure. */

import type { LogEnds, System } from "./contract.ts";
import type { State } from "./state.ts";
import { formatNumber } from "./format.ts";

/** Members are polled several times a second, one after the other, so a shorter delay does not prove a lag. */
export const MIN_LAG_MS = 1000;

export const getLastIndex = (ends?: LogEnds): number | undefined => ends?.last ?? ends?.committed ?? ends?.applied;

/** Returns whether the members report keys instead of a log, as leaderless replicas do. */
export const hasReplicas = (state: State, system: System): boolean =>
  Object.values(state.logs.get(system.id) ?? {}).some((ends) => ends.keys !== undefined);

/** Describes how many keys a replica lacks and how many hints it stores. Empty if both are zero. */
export const describeBacklog = ({ behind, hints }: LogEnds = {}): string =>
  [behind && `${formatNumber(behind)} behind`, hints && `${formatNumber(hints)} to hand over`].filter(Boolean).join(" · ");

export class LagTracker {
  #samples: { atMs: number; leader: string; end: number }[] = [];

  /** Samples the leader's log, and returns how many entries each lagging member lacks. Call it regularly as time passes. */
  measure(state: State, system: System, atMs: number): Map<string, number> {
    const logs = state.logs.get(system.id) ?? {};
    const leader = system.leader;
    const last = leader === undefined ? undefined : getLastIndex(logs[leader]);
    const previous = this.#samples.at(-1);
    // The samples are useless after a change of leader or a jump in time.
    if (!previous || previous.leader !== leader || atMs < previous.atMs || atMs > previous.atMs + MIN_LAG_MS) this.#samples = [];
    if (leader === undefined || last === undefined) return new Map();
    if (this.#samples.at(-1)?.atMs !== atMs) this.#samples.push({ atMs, leader, end: last });
    while ((this.#samples[1]?.atMs ?? Infinity) <= atMs - MIN_LAG_MS) this.#samples.shift();
    const baseline = this.#samples[0];
    if (!baseline || baseline.atMs > atMs - MIN_LAG_MS) return new Map();
    return new Map(
      (system.members ?? []).flatMap(({ name }): [string, number][] => {
        const lastIndex = getLastIndex(logs[name]);
        return lastIndex !== undefined && lastIndex < baseline.end ? [[name, last - lastIndex]] : [];
      }),
    );
  }
}
