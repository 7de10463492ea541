/** Reads a LockComparison's locks and settings from its document. Pure. */

import type { System } from "../../model/contract.ts";
import type { Lock } from "./causes.ts";

/** The fields of a LockComparison's spec that the picture reads. */
export interface Settings {
  backends?: { type: string; client?: string }[];
  record?: boolean;
  lease?: string;
  workPerHold?: string;
  holder?: { workPerHold?: string; extend?: boolean };
}

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

/** Parses a duration such as `1m30s` into milliseconds. */
export function parseDuration(text = ""): number {
  let totalMs = 0;
  for (const [, amount, unit = ""] of text.matchAll(/([\d.]+)(ms|s|m|h)/g)) totalMs += Number(amount) * (UNIT_MS[unit] ?? 0);
  return totalMs;
}

export const getSettings = (system: System): Settings => system.drawing?.settings ?? {};
export const getLeaseMs = (system: System): number => parseDuration(getSettings(system).lease);

/** Returns the system's locks, which are in the order of its backends. The guard belongs to none. */
export function listLocks(system: System): Lock[] {
  const { backends = [] } = getSettings(system);
  const podsByLock = Map.groupBy(system.members?.filter((member) => member.part) ?? [], (member) => member.part ?? "");
  return [...podsByLock].map(([name, pods], index) => ({ name, system, pods, type: backends[index]?.type ?? "" }));
}
