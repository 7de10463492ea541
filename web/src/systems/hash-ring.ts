/** The ring of a store with consistent hashing, beside what `hash % n` would have done with the same nodes.
 *
 * The live ring is the one that the directory's leader reports. Events give the ring of a replay, and the ring before a node joined.
 */

import type { Mark } from "../model/contract.ts";
import { compareNames } from "../model/format.ts";
import { el } from "../ui/dom.ts";
import { getColourClass, drawRing } from "../ui/ring.ts";
import type { Arc } from "../ui/ring.ts";
import type { Panel } from "./picture.ts";

const SLOTS = 16_384;
/** `hash % n` alternates too finely to draw every slot, so its ring shows this many consecutive hashes. */
const SAMPLE_SIZE = 72;

/** By slot, the node that serves it; undefined while that is unknown. */
type Owners = (string | undefined)[];

/** By node, the start and end of each range of slots that it serves, as in a `Handover`. */
export type Ring = Record<string, Handover["places"]>;

export interface Placement {
  /** By slot, the Raft group that owns it; 0 while that is unknown. */
  groups: Uint32Array;
  /** By slot, the number of the move that brought it there. */
  moves: Uint32Array;
  /** By group. */
  leaders: Map<number, string>;
  started: Set<string>;
  /** The owners before the first move since a node last joined. */
  before?: Owners;
  changes: number;
  cache?: { key: string; elements: HTMLElement[] };
}

export const createPlacement = (): Placement =>
  ({ groups: new Uint32Array(SLOTS), moves: new Uint32Array(SLOTS), leaders: new Map(), started: new Set(), changes: 0 });

const getOwners = ({ groups, leaders }: Placement): Owners => Array.from(groups, (group) => leaders.get(group));

/** `faultlab/contract/facts/sharding.py`. */
interface Handover {
  move: number;
  group: number;
  places: [string, string | null][];
}

const parseRange = ([start, end]: Handover["places"][number]): [number, number] => [parseInt(start || "0", 16), end === null ? SLOTS : parseInt(end, 16)];

/** Returns the reported owners. A shard that has no leader now keeps the last one that an event named. */
function getCurrentOwners(placement: Placement, ring: Ring = {}): Owners {
  const owners = getOwners(placement);
  for (const [node, ranges] of Object.entries(ring)) for (const range of ranges) owners.fill(node, ...parseRange(range));
  return owners;
}

function applyHandover(placement: Placement, { move, group, places: ranges }: Handover): void {
  const { groups, moves } = placement;
  for (const [start, end] of ranges.map(parseRange)) {
    for (let slot = start; slot < end; slot++) {
      // Each new leader of a group reports its handovers again.
      if (groups[slot] && (moves[slot] as number) >= move) continue;
      if (move) placement.before ??= getOwners(placement);
      groups[slot] = group;
      moves[slot] = move;
    }
  }
}

export function recordPlacement(placement: Placement, { event, member, facts }: Mark): void {
  if (event === "Started" && member && !placement.started.has(member)) {
    placement.started.add(member);
    placement.before = undefined;
  } else if (event === "ShardLed" && member && facts) {
    placement.leaders.set(facts.group as number, member);
  } else if (event === "Took" && facts) {
    applyHandover(placement, facts as unknown as Handover);
  } else return;
  placement.changes += 1;
}

const listNodes = (owners: Owners): string[] =>
  [...new Set(owners)].filter((node) => node !== undefined).sort(compareNames);

const getMovedShare = (before: Owners, now: Owners): number => now.filter((node, slot) => node !== before[slot]).length / now.length;

const assignByModulo = (nodes: readonly string[], hashes: number): Owners => Array.from({ length: hashes }, (_, hash) => nodes[hash % nodes.length]);

export interface Comparison {
  before: Owners;
  now: Owners;
  /** Shares of all slots, from 0 to 1. */
  moved: number;
  moduloWouldMove: number;
}

/** Compares the share of slots that moved with the share that `hash % n` would move. Undefined unless both rings are known. */
export function compareWithModulo(placement: Placement, now = getOwners(placement)): Comparison | undefined {
  const before = placement.before ?? getOwners(placement);
  if (now.includes(undefined) || before.includes(undefined)) return undefined;
  const moduloWouldMove = getMovedShare(assignByModulo(listNodes(before), SLOTS), assignByModulo(listNodes(now), SLOTS));
  return { before, now, moved: getMovedShare(before, now), moduloWouldMove };
}

/** Returns an arc for each run of slots that have the same owner, and also had the same owner before. */
function buildArcs(before: Owners, now: Owners): Arc[] {
  const arcs: Arc[] = [];
  let start = 0;
  for (let end = 1; end <= now.length; end++) {
    if (end < now.length && now[end] === now[start] && before[end] === before[start]) continue;
    arcs.push({ start: start / now.length, end: end / now.length, owner: now[start] ?? "", moved: now[start] !== before[start] });
    start = end;
  }
  return arcs;
}

const formatPercent = (share: number): string => `${Math.round(share * 100)}%`;

function drawFigure(title: string, before: Owners, now: Owners, figure: string, label: string, nodes: string[]): HTMLElement {
  return el("figure", {},
    drawRing(buildArcs(before, now), nodes, [figure, label], `${title}: ${figure} ${label}`),
    el("figcaption", {}, title));
}

/** Builds the panel of both rings. `copies` is the number of replicas of a shard: with several, a new leader need not copy any keys. */
export function buildRingPanel(placement: Placement, copies: number, reported?: Ring): Panel {
  const draw = (): HTMLElement[] => {
    const now = getCurrentOwners(placement, reported);
    if (now.includes(undefined)) return [];
    const comparison = compareWithModulo(placement, now);
    const before = comparison?.before ?? now;
    const [oldNodes, newNodes, allNodes] = [listNodes(before), listNodes(now), listNodes([...before, ...now])];
    const nodes = oldNodes.length === newNodes.length ? `${newNodes.length} nodes` : `${oldNodes.length}\u00a0→\u00a0${newNodes.length}\u00a0nodes`;
    return [
      el("div", { class: "rings" }, ...(comparison ? [
        drawFigure(`Consistent hashing, ${nodes}`, before, now, formatPercent(comparison.moved), copies > 1 ? "new leader" : "moved", allNodes),
        drawFigure(`hash % n, ${nodes} (computed)`, assignByModulo(oldNodes, SAMPLE_SIZE), assignByModulo(newNodes, SAMPLE_SIZE),
          formatPercent(comparison.moduloWouldMove), "would move", allNodes),
      ] : [drawFigure("Consistent hashing", now, now, String(newNodes.length), "nodes", allNodes)])),
      el("p", { class: "legend" },
        ...newNodes.map((node) => el("span", { class: `sign ${getColourClass(node, allNodes)}` },
          `${node}: ${formatPercent(now.filter((owner) => owner === node).length / SLOTS)}`)),
        comparison && el("span", { class: "sign sign-line moved" }, "inner marks: hashes whose node has changed")),
    ];
  };
  // The table beside it changes much more often than the ring.
  const key = JSON.stringify([placement.changes, reported]);
  if (placement.cache?.key !== key) placement.cache = { key, elements: draw() };
  const { elements } = placement.cache;
  return { key, draw: () => elements };
}
