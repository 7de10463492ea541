/** A sharded store: a row for each node with the shards that it leads, and with consistent hashing the ring. */

import type { Move, Spread } from "../model/contract.ts";
import { el } from "../ui/dom.ts";
import { compareNames, formatCount, formatNumber } from "../model/format.ts";
import { createPlacement, recordPlacement, buildRingPanel } from "./hash-ring.ts";
import type { Placement } from "./hash-ring.ts";
import type { Picture } from "./picture.ts";

const MOVE_VERBS: Record<string, string> = { move: "moves to", split: "splits into", merge: "merges into" };

function describeMove(move: Move): string {
  const target = move.source === move.target ? "" : ` ${move.target}`;
  const nodes = move.nodes?.length ? ` ${move.source === move.target ? "" : "on "}${move.nodes.join(", ")}` : "";
  const copied = move.copied ? `, ${formatCount(move.copied, "key")} copied` : "";
  return `${move.source} ${MOVE_VERBS[move.what] ?? move.what}${target}${nodes}${copied}${move.reason ? ` (${move.reason})` : ""}`;
}

function drawSpread(spread: Spread): (HTMLElement | false)[] {
  const shards = [...(spread.shards ?? [])].sort((a, b) => compareNames(a.name, b.name));
  const nodes = [...(spread.nodes ?? [])].sort((a, b) => compareNames(a.name, b.name));
  const maxRate = Math.max(1, ...shards.map((shard) => shard.perSecond ?? 0));
  const rows = nodes.map((node) => {
    const cells = shards.filter((shard) => shard.leader === node.name).map((shard) => {
      const cell = el("li", { title: shard.places || null },
        shard.name.replace(/^shard /, ""), el("small", {}, ` ${formatNumber(shard.perSecond ?? 0)}/s`));
      cell.style.setProperty("--heat", `${Math.round(((shard.perSecond ?? 0) / maxRate) * 45)}%`);
      return cell;
    });
    const refused = node.refusedPerSecond ? `, ${formatNumber(node.refusedPerSecond)} refused` : "";
    return el("tr", {}, el("th", { scope: "row" }, node.name, el("small", {}, `${formatNumber(node.perSecond ?? 0)} ops/s${refused}`)),
      el("td", {}, el("ul", {}, ...cells)));
  });
  const hot = (spread.hotKeys ?? []).slice(0, 3).map((hotKey) => `${hotKey.key} (${Math.round(hotKey.share * 100)} %)`);
  return [
    el("table", {}, el("caption", {}, "Shards by the node that leads them; the darker, the busier"), el("tbody", {}, ...rows)),
    spread.maxToMean !== undefined && el("p", {}, `The busiest node carries ${spread.maxToMean.toFixed(1)} times the mean.`),
    hot.length > 0 && el("p", {}, `Hot keys: ${hot.join(", ")}`),
    ...(spread.moves ?? []).slice(0, 6).map((move) => el("p", { class: "move" }, `⇄ ${describeMove(move)}`)),
  ];
}

interface Settings {
  replicas?: number;
  partitioning?: { type?: string };
}

export const sharding: Picture<Placement> = {
  memory: { create: createPlacement, record: recordPlacement },

  getAlarms: (_, defaults) => defaults.map((sentence) => `${sentence} the directory`),

  getPanel({ state, system, memory }) {
    const { replicas = 1, partitioning }: Settings = system.drawing?.settings ?? {};
    const ring = partitioning?.type === "consistentHash" ? buildRingPanel(memory, replicas) : undefined;
    const spread = state.spreads.get(system.id);
    return {
      key: JSON.stringify([ring?.key, spread]),
      draw: () => [...(ring?.draw() ?? []), spread && el("div", { class: "spread" }, ...drawSpread(spread))],
    };
  },
};
