/** The sentences below each lock's chart. They say what its labels say, also where those have no room. Pure. */

import type { Tone } from "../../model/contract.ts";
import { formatNumber } from "../../model/format.ts";
import type { Cause } from "./causes.ts";
import type { Interval, LockChart, Outage, Write } from "./chart-model.ts";

export interface Note {
  tone: Tone;
  headline: string;
  why: string;
}

export const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
export const getLengthMs = ({ fromMs, untilMs }: Interval): number => untilMs - fromMs;

/** A cause that applied for less than this share of an outage is given with its own length. */
const WHOLE_SHARE = 0.85;

export const explainsAll = ({ ms }: Cause, outage: Outage): boolean => ms >= WHOLE_SHARE * getLengthMs(outage);

function describeOutage(outage: Outage): Note {
  const lengthMs = getLengthMs(outage);
  const causes = outage.causes.map((cause) => (explainsAll(cause, outage) ? cause.text : `${cause.text} for ${formatSeconds(cause.ms)}`));
  return {
    tone: "warn",
    headline: `${outage.waited ? "Clients waited" : "Unavailable for"} ${formatSeconds(lengthMs)}${outage.ongoing ? " so far" : ""}`,
    why: causes.join(", then ") || "nobody got the lock",
  };
}

function describeWrites(writes: readonly Write[]): Note[] {
  const last = writes.at(-1);
  if (!last) return [];
  const { accepted, token, highestToken } = last;
  const subject = writes.length > 1 ? `${formatNumber(writes.length)} late writes` : "Late write";
  const carried = `${writes.length > 1 ? "the last" : "it"} carried token ${token}`;
  if (!accepted) {
    const why = token && highestToken ? `${carried}, and the storage had already seen the higher token ${highestToken}` : "the storage had already seen a higher token";
    return [{ tone: "good", headline: `✓ ${subject} refused`, why }];
  }
  const why = token === undefined
    ? "without a token, the storage cannot tell that somebody else has had the lock since"
    : `${carried}, and the storage had seen no higher one`;
  return [{ tone: "bad", headline: `✗ ${subject} accepted`, why }];
}

/** Returns notes on the longest outage of each cause and a current one, on two holders, and on late writes. */
export function buildNotes({ outages, overlaps, writes }: LockChart): Note[] {
  const byLength = outages.toSorted((a, b) => getLengthMs(a) - getLengthMs(b));
  const longest = new Set(new Map(byLength.map((outage) => [outage.causes[0]?.text, outage])).values());
  const times = overlaps.length > 1 ? `, ${formatNumber(overlaps.length)} times` : "";
  const twoHolders: Note = { tone: "bad", headline: `✗ Two holders at once${times}`, why: "the lock was given out while another client’s lease was still valid" };
  return [
    ...outages.filter((outage) => longest.has(outage) || outage.ongoing).map(describeOutage),
    ...(overlaps.length ? [twoHolders] : []),
    ...describeWrites(writes.filter((write) => write.accepted)),
    ...describeWrites(writes.filter((write) => !write.accepted)),
  ];
}
