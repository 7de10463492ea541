/** What the chart at the top of Locust's Faults tab shows: its time range, its lines and its labels. Pure. */

import { TICK_MS } from "./contract.ts";
import type { Mark, System } from "./contract.ts";
import { affectsMember, describeFault, getShortLabels } from "./faults.ts";
import type { PastFault } from "./faults.ts";
import { formatCount, formatDuration, formatNumber, humanize } from "./format.ts";
import type { History } from "./history.ts";
import { LOSSES } from "./machines.ts";

export const LOAD = "load";
export const SECOND_MS = 1000;
const MIN_WIDTH_MS = 30_000;
const USUAL_WIDTH_MS = 60_000;
/** The range widens up to this, to keep the latest fault in view. */
const MAX_WIDTH_MS = 300_000;
const BEFORE_FAULT_MS = 10_000;
/** Events of one kind that are this close together share a label. */
const BURST_MS = 3000;
/** The labels of the load's own changes. Any other reads as in "Users changed". */
const LOAD_EVENTS: Record<string, string> = {
  LoadStopped: "Stopped", LoadStarted: "Started", LoadEnded: "Ended", LoadHeldUp: "Load held up", LoadStatistics: "Statistics reset",
};

export interface Label {
  kind: "fault" | "leader" | "alarm" | "note";
  text: string;
  /** The whole sentence, if `text` is short for one. */
  detail?: string;
  fromMs: number;
  /** Only a fault has an end. */
  toMs?: number;
}

/** Returns the range to show for a load that has operations from `firstMs` to `endMs`. */
export function chooseRange({ faults }: History, firstMs: number, endMs: number): [fromMs: number, toMs: number] {
  const recent = [...faults.values()].filter((fault) => (fault.endedMs ?? endMs) > Math.max(firstMs, endMs - MAX_WIDTH_MS));
  const faultMs = recent.length ? Math.max(...recent.map((fault) => fault.beganMs ?? 0)) : endMs;
  const fromMs = Math.max(firstMs, endMs - MAX_WIDTH_MS, Math.min(endMs - USUAL_WIDTH_MS, faultMs - BEFORE_FAULT_MS));
  return [fromMs, Math.max(endMs, fromMs + MIN_WIDTH_MS)];
}

/** Returns the ids of the loads that each line adds up, by its name: a line for each lock, or else one without a name. */
export function groupLoads(system?: System): Map<string, string[]> {
  const groups = new Map<string, string[]>();
  for (const { name, part, place } of system?.members ?? []) {
    if (part && (place === "clients" || place === "holder")) groups.set(part, [...(groups.get(part) ?? []), `${LOAD} ${name}`]);
  }
  return groups.size ? groups : new Map([["", [LOAD]]]);
}

/** Returns the load's mean offered rate in each of these consecutive seconds; null while it had no constant rate or did not run. */
export function computeOffered(history: History, seconds: readonly number[]): (number | null)[] {
  const [fromMs = 0] = seconds;
  const changes = [...history.getChangesBetween(fromMs, Infinity)].filter((change) => change.type === "load");
  let load = history.getStateAt(fromMs).loads.get(LOAD);
  let next = 0;
  return seconds.map((startMs) => {
    const rates: number[] = [];
    for (let ms = startMs + TICK_MS; ms <= startMs + SECOND_MS; ms += TICK_MS) {
      while ((changes[next]?.atMs ?? Infinity) <= ms) load = changes[next++];
      if (load?.phase === "running" && load.offeredPerSecond) rates.push(load.offeredPerSecond);
    }
    return rates.length ? rates.reduce((sum, rate) => sum + rate) / rates.length : null;
  });
}

/** Returns the labels of the faults and notable events between two times, in the order of time. */
export function listLabels(history: History, system: System | undefined, fromMs: number, endMs: number): Label[] {
  const faults = history.listBands().flatMap((fault): Label[] => {
    const { beganMs = 0, endedMs } = fault;
    const toMs = endedMs ?? Math.min(endMs, fault.endsMs ?? endMs);
    const length = endedMs !== undefined && endedMs - beganMs >= SECOND_MS ? ` for ${formatDuration(endedMs - beganMs)}` : "";
    const text = `${humanize(fault.kind)}${length}: ${describeEffect(fault, history, system)}`;
    return toMs < fromMs || beganMs > endMs ? [] : [{ kind: "fault", text: text.replace(/^./, (first) => first.toUpperCase()), fromMs: beganMs, toMs }];
  });
  const bursts: [Mark, ...Mark[]][] = [];
  for (const mark of history.marks.filter(({ atMs }) => atMs >= fromMs && atMs <= endMs).sort((a, b) => a.atMs - b.atMs)) {
    const burst = bursts.findLast(([first]) => getTopic(first) === getTopic(mark));
    if (burst && mark.atMs - burst[0].atMs < BURST_MS) burst.push(mark);
    else bursts.push([mark]);
  }
  const events = bursts.flatMap((burst): Label[] => {
    const [label, { atMs }] = [describeBurst(burst, system), burst[0]];
    const fault = label?.kind === "leader" && faults.findLast(({ fromMs, toMs = 0 }) => fromMs <= atMs && atMs <= Math.max(toMs, fromMs + BURST_MS));
    return label ? [{ ...label, fromMs: atMs, text: label.text + (fault ? `, ${formatDuration(atMs - fault.fromMs)} after the fault began` : "") }] : [];
  });
  return [...faults, ...events].sort((a, b) => a.fromMs - b.fromMs);
}

/** Describes a fault by what matters to clients: whether it hit the leader, or how many of each lock's servers. */
function describeEffect(fault: PastFault, history: History, system?: System): string {
  const { members = [], beganMs = 0 } = fault;
  const servers = system?.members?.filter(({ part, place }) => part && place === "server") ?? [];
  const hit = servers.filter(({ name }) => members.includes(name));
  if (!fault.nodes && hit.length > 1 && hit.length === members.length) {
    const counts = [...new Set(hit.map(({ part }) => part))].map((lock) =>
      `${[hit, servers].map((group) => group.filter(({ part }) => part === lock).length).join(" of ")} ${lock} servers`);
    const effect = getShortLabels(fault).at(-1);
    return `${counts.join(" and ")} ${effect === "cut" ? "are cut off" : `(${effect})`}`;
  }
  // A leader with a title of its own, such as that of a directory, may not be the one that serves the clients.
  const then = system?.drawing?.titles?.leads ? undefined : history.getStateAt(beganMs).systems.get(system?.id ?? "");
  const leader = then?.members?.find(({ name }) => name === then.leader);
  return describeFault(fault, system) + (leader && affectsMember(fault, leader, Infinity) ? `; ${leader.name} was the leader` : "");
}

/** Returns what marks must have in common to share a label. */
const getTopic = ({ event, facts }: Mark): string => `${event} ${facts?.lock} ${facts?.accepted} ${facts?.node} ${facts?.loss}`;

/** Returns the label of marks with one topic, or undefined if the chart leaves them out. */
function describeBurst(burst: [Mark, ...Mark[]], system?: System): Pick<Label, "kind" | "text" | "detail"> | undefined {
  const [{ event, facts, message, of, weight }] = burst;
  const members = [...new Set(burst.map((mark) => mark.member))];
  const times = burst.length > 1 ? ` (${burst.length} times)` : "";
  const shards = new Set(burst.map((mark) => mark.facts?.group ?? mark.facts?.shard).filter((shard) => shard !== undefined));
  if (event === "ShardLed" || event === "LeaderElected") {
    if (shards.size) return { kind: "leader", text: `New ${members.length > 1 ? "leaders" : "leader"} of ${formatCount(shards.size, "shard")}: ${members.join(", ")}` };
    const [names, leads] = [members.join(", then "), system?.drawing?.titles?.leads];
    return { kind: "leader", text: leads ? `Now ${names} ${leads}` : `New leader: ${names}` };
  }
  if (event === "StaleWrite") {
    return { kind: facts?.accepted ? "alarm" : "note", text: `${facts?.lock}: late write ${facts?.accepted ? "accepted" : "refused"}${times}` };
  }
  if (event === "Overlap") return { kind: "alarm", text: `${facts?.lock}: two holders at once${times}` };
  if (event === "NodeLost") return { kind: "alarm", text: `Machine ${facts?.node}: ${LOSSES[facts?.loss as keyof typeof LOSSES]}` };
  if (event === "NodeBack") return { kind: "note", text: `Machine ${facts?.node} is back` };
  if (weight === "alarm") return { kind: "alarm", text: message };
  if (event === "CureApplied") return { kind: "note", text: `The mitigator acts${facts?.cure ? `: ${facts.cure}` : ""}` };
  if (of !== LOAD) return undefined;
  const rates = burst.flatMap((mark) => (typeof mark.facts?.newRate === "number" ? formatNumber(mark.facts.newRate) : []));
  const text = rates.length ? `Rate ${rates.at(-1)}/s` : (LOAD_EVENTS[event] ?? `${event.replace("Load", "")} changed`);
  return { kind: "note", text, detail: burst.map((mark) => mark.message).join("\n") };
}
