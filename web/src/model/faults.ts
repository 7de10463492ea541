/** Describes faults in plain English. Pure. */

import type { Edge, Fault, Member, System } from "./contract.ts";
import { getEdges, makeEdgeKey } from "./geometry.ts";
import { humanize } from "./format.ts";
import { describeByWorkload } from "./workloads.ts";

export interface PastFault extends Fault {
  /** The system as it was when the fault began. Members may have come and gone since. */
  among?: System;
  /** Whether the fault ended because its system was deleted. */
  lostSystem?: boolean;
}

/** Returns a copy of the fault for each period in which it was in effect. */
export function splitAtGaps(fault: PastFault): PastFault[] {
  if (!fault.gaps?.length) return [fault];
  const bands: PastFault[] = [];
  const endMs = fault.endedMs ?? Infinity;
  let beganMs = fault.beganMs ?? 0;
  for (const gap of fault.gaps) {
    if (gap.beganMs > beganMs && beganMs < endMs) bands.push({ ...fault, beganMs, endedMs: Math.min(gap.beganMs, endMs) });
    beganMs = Math.max(beganMs, gap.endedMs ?? Infinity);
  }
  return beganMs < endMs ? [...bands, { ...fault, beganMs }] : bands;
}

/** A fault's own description is replaced by a shorter one if it has more characters than this. */
const MAX_DESCRIPTION_LENGTH = 100;
const MAX_NAMES = 4;
/** The values of `Fault.makes` that describe a fault completely. */
const SELF_EXPLANATORY_EFFECTS = new Set(["paused", "killed", "lying", "deleted", "evicted"]);

/** Lists names in a sentence. Too many names are counted by workload, or else cut short. */
export function formatNames(names: readonly string[], system?: System, maxNames = MAX_NAMES): string {
  const byWorkload = names.length > MAX_NAMES && describeByWorkload(names, system?.members);
  if (byWorkload) return byWorkload;
  const listed = names.length > maxNames ? [...names.slice(0, maxNames - 1), `${names.length - maxNames + 1} more`] : names;
  return listed.length < 2 ? listed.join() : `${listed.slice(0, -1).join(", ")} and ${listed.at(-1)}`;
}

const describeLinks = (edges: readonly Edge[]): string => (edges.every((edge) => edge.state === "slow") ? "degraded" : "cut");

/** Returns the members that are cut off from the fault's members in both directions. Empty unless the cut has two such sides. */
function getOtherSide(fault: Fault): string[] {
  const side = otherSideCache.get(fault) ?? findOtherSide(fault);
  otherSideCache.set(fault, side);
  return side;
}

/** Cached, because a fault may have tens of thousands of edges and is described in every frame. */
const otherSideCache = new WeakMap<Fault, string[]>();

function findOtherSide(fault: Fault): string[] {
  const [members, edges] = [fault.members ?? [], getEdges(fault)];
  const cut = new Set(edges.filter((edge) => edge.state !== "slow").map((edge) => makeEdgeKey(edge.source, edge.target)));
  const others = [...new Set(edges.flatMap((edge) => [edge.source, edge.target]))].filter((name) => !members.includes(name));
  return members.every((member) => others.every((other) => cut.has(makeEdgeKey(member, other)) && cut.has(makeEdgeKey(other, member)))) ? others : [];
}

/** Returns whether the fault acts on the member at `atMs`. A fault with a trigger reaches each member at a different time. */
export function affectsMember({ members, onsets, nodes, makes }: Fault, { name, node }: Member, atMs: number): boolean {
  // A member that has moved to another machine is out of the fault's reach.
  if (makes && nodes && node) return nodes.includes(node);
  return onsets ? onsets.some((onset) => onset.member === name && onset.beganMs <= atMs) : !!members?.includes(name);
}

/** Returns `machine a is` or `machines a and b are`. */
const formatMachines = (nodes: readonly string[]): string => (nodes.length > 1 ? `machines ${formatNames(nodes)} are` : `machine ${nodes[0]} is`);

/** Describes a fault in one phrase. A bridge appears in no cut edge, so only the members of `currentSystem` reveal it. */
export function describeFault(fault: PastFault, currentSystem?: System): string {
  const system = fault.among ?? currentSystem;
  const { members = [], makes, nodes } = fault;
  if (nodes && makes) return `${formatMachines(nodes)} ${makes}`;
  const verb = members.length > 1 ? "are" : "is";
  if (members.length && SELF_EXPLANATORY_EFFECTS.has(makes ?? "")) return `${formatNames(members, system)} ${verb} ${makes}${fault.timing ? ` ${fault.timing}` : ""}`;
  const others = members.length && !makes ? getOtherSide(fault) : [];
  if (others.length) {
    const bridges = system?.members?.map((member) => member.name).filter((name) => !members.includes(name) && !others.includes(name));
    if (bridges?.length === 0) return `${formatNames(members, system)} ${verb} cut off`;
    const bridgeNote = bridges ? `; ${formatNames(bridges, system)} still ${bridges.length > 1 ? "reach" : "reaches"} both sides` : "";
    return `${formatNames(members, system)} ${verb} cut off from ${formatNames(others, system)}${bridgeNote}`;
  }
  const edges = getEdges(fault);
  if ((fault.does ?? "").length > MAX_DESCRIPTION_LENGTH && members.length && edges.length) {
    return `Links of ${formatNames(members, system)} are ${describeLinks(edges)}`;
  }
  return fault.does || humanize(fault.kind);
}

/** Describes the end of a fault, in words that cannot be mistaken for its beginning. */
export function describeHeal(fault: PastFault, currentSystem?: System): string {
  const { members = [], makes = "", kind, nodes } = fault;
  if (fault.lostSystem) return `The ${humanize(kind)} no longer acts: its system was deleted`;
  if (nodes && makes) return `Healed: ${formatMachines(nodes)} no longer ${makes}`;
  const subject = formatNames(members, fault.among ?? currentSystem);
  const verb = members.length > 1 ? "are" : "is";
  const edges = getEdges(fault);
  if (!makes && edges.length) {
    const links = subject ? `the links of ${subject}` : "the links";
    if (edges.every((edge) => edge.state === "slow")) return `Healed: ${links} are no longer degraded`;
    return subject ? `Healed: ${subject} ${verb} connected again` : `Healed: ${links} work again`;
  }
  if (subject && (makes === "paused" || makes === "lying")) return `Healed: ${subject} ${verb} no longer ${makes}`;
  // The end of a kill or a deletion does not say that the member is back.
  return `Healed: the ${humanize(kind)}${subject && ` on ${subject}`} has ended`;
}

/** Returns ever shorter labels for where `describeFault` does not fit: the members and the effect, then only the effect. */
export function getShortLabels(fault: Fault, system?: System): string[] {
  const [{ makes, kind }, edges] = [fault, getEdges(fault)];
  // A pod that belongs to one part of its system is known without the system's name.
  const members = fault.nodes ?? (fault.members ?? []).map((name) => (system?.members?.find((member) => member.name === name)?.part ? name.replace(`${system.name}-`, "") : name));
  const effect = makes ?? (edges.length ? describeLinks(edges) : humanize(kind));
  if (members.length > MAX_NAMES) return [`${formatNames(members)}: ${effect}`, `${members.length} ${fault.nodes ? "machines" : "pods"}: ${effect}`, effect];
  return members.length ? [`${formatNames(members)}: ${effect}`, effect] : [effect];
}
