/** What a fault does, in words for everybody. Pure. */

import type { Fault, System } from "./contract.ts";
import { edgesOf, way } from "./ring.ts";
import { plain } from "./words.ts";
import { countedByWorkload } from "./workloads.ts";

/** `among`: the system as it was when the fault began, if its pods come and go. */
export type PastFault = Fault & { among?: System };

/** Letters; more is a list that nobody reads. */
const LONGEST = 100;
const MOST = 4;
/** The values of `makes` that say all there is to say. */
const STATES = new Set(["paused", "killed", "lying", "deleted", "evicted"]);

function names(all: readonly string[], system?: System): string {
  const counted = all.length > MOST && countedByWorkload(all, system?.members);
  if (counted) return counted;
  const shown = all.length > MOST ? [...all.slice(0, MOST - 1), `${all.length - MOST + 1} more`] : all;
  return shown.length < 2 ? shown.join() : `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}`;
}

/** Those who hear nothing of its members and the other way round; nobody unless the cut has two such sides. */
function otherSide(fault: Fault): string[] {
  const found = otherSides.get(fault) ?? findOtherSide(fault);
  otherSides.set(fault, found);
  return found;
}

/** A fault may have tens of thousands of edges, and is described for every frame. */
const otherSides = new WeakMap<Fault, string[]>();

function findOtherSide(fault: Fault): string[] {
  const [members, edges] = [fault.members ?? [], edgesOf(fault)];
  const cut = new Set(edges.filter((edge) => edge.state !== "slow").map((edge) => way(edge.source, edge.target)));
  const others = [...new Set(edges.flatMap((edge) => [edge.source, edge.target]))].filter((name) => !members.includes(name));
  return members.every((one) => others.every((other) => cut.has(way(one, other)) && cut.has(way(other, one)))) ? others : [];
}

/** Whether it acts on the member at that moment: a fault with a trigger reaches each member at its own time. */
export const strikes = ({ members, onsets }: Fault, member: string, atMs: number): boolean =>
  onsets ? onsets.some((one) => one.member === member && one.beganMs <= atMs) : !!members?.includes(member);

/** `now`: the system that it is aimed at. A bridge appears in no cut edge, so only the system's members reveal it. */
export function describeFault(fault: PastFault, now?: System): string {
  const system = fault.among ?? now;
  const { members = [], makes } = fault;
  const be = members.length > 1 ? "are" : "is";
  if (members.length && STATES.has(makes ?? "")) return `${names(members, system)} ${be} ${makes}${fault.timing ? ` ${fault.timing}` : ""}`;
  const others = members.length && !makes ? otherSide(fault) : [];
  if (others.length) {
    const bridges = system?.members?.map((one) => one.name).filter((name) => !members.includes(name) && !others.includes(name));
    if (bridges?.length === 0) return `${names(members, system)} ${be} cut off`;
    const across = bridges ? `; ${names(bridges, system)} still ${bridges.length > 1 ? "reach" : "reaches"} both sides` : "";
    return `${names(members, system)} ${be} cut off from ${names(others, system)}${across}`;
  }
  if ((fault.does ?? "").length > LONGEST && members.length && edgesOf(fault).length) return `Links of ${names(members, system)} are ${edgesOf(fault).every((edge) => edge.state === "slow") ? "degraded" : "cut"}`;
  return fault.does || plain(fault.kind);
}

/** The end of a fault, in words that cannot be taken for its beginning. `now`: as for `describeFault`. */
export function describeHeal(fault: PastFault, now?: System): string {
  const { members = [], makes = "", kind } = fault;
  const who = names(members, fault.among ?? now);
  const be = members.length > 1 ? "are" : "is";
  const edges = edgesOf(fault);
  if (!makes && edges.length) {
    const links = who ? `the links of ${who}` : "the links";
    if (edges.every((edge) => edge.state === "slow")) return `Healed: ${links} are no longer degraded`;
    return who ? `Healed: ${who} ${be} connected again` : `Healed: ${links} work again`;
  }
  if (who && (makes === "paused" || makes === "lying")) return `Healed: ${who} ${be} no longer ${makes}`;
  // The end of a kill or a deletion does not say that the member is back.
  return `Healed: the ${plain(kind)}${who && ` on ${who}`} has ended`;
}

/** For where `describeFault` does not fit: whom it hits and how, then only how. */
export function shortLabels(fault: Fault): string[] {
  const [{ members = [], makes, kind }, edges] = [fault, edgesOf(fault)];
  const how = makes ?? (edges.length ? (edges.every((edge) => edge.state === "slow") ? "degraded" : "cut") : plain(kind));
  if (members.length > MOST) return [`${names(members)}: ${how}`, `${members.length} pods: ${how}`, how];
  return members.length ? [`${names(members)}: ${how}`, how] : [how];
}
