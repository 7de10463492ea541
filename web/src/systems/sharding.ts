/** A sharded store: its nodes' load over time, the shards that each leads, and with consistent hashing the ring. */

import type { Move, Spread } from "../model/contract.ts";
import { el } from "../ui/dom.ts";
import { compareNames, formatCount, formatDuration, formatNumber, formatTime } from "../model/format.ts";
import { createPlacement, recordPlacement, buildRingPanel } from "./hash-ring.ts";
import type { Placement, Ring } from "./hash-ring.ts";
import type { Picture, Scene } from "./picture.ts";
import { drawLoadChart } from "./sharding/chart.ts";
import { describeOverload, getCurrentSample, MIN_STEP_MS } from "./sharding/model.ts";
import type { Settings } from "./sharding/model.ts";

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
        shard.name.replace(/^shard /, ""), el("small", {}, `: ${formatNumber(shard.perSecond ?? 0)}/s`));
      cell.style.setProperty("--heat", `${Math.round(((shard.perSecond ?? 0) / maxRate) * 45)}%`);
      return cell;
    });
    const refused = node.refusedPerSecond ? `, ${formatNumber(node.refusedPerSecond)} refused` : "";
    return el("tr", {}, el("th", { scope: "row" }, node.name, el("small", {}, node.silent ? "no report" : `${formatNumber(node.perSecond ?? 0)} ops/s${refused}`)),
      el("td", {}, el("ul", {}, ...cells)));
  });
  const hot = (spread.hotKeys ?? []).slice(0, 3).map((hotKey) => `${hotKey.key} (${Math.round(hotKey.share * 100)} %)`);
  return [
    el("table", {}, el("caption", {}, "Shards by the node that leads them; the bluer, the busier"), el("tbody", {}, ...rows)),
    spread.maxToMean !== undefined && el("p", {}, `The busiest node carries ${spread.maxToMean.toFixed(1)} times the mean.`),
    hot.length > 0 && el("p", {}, `Hot keys: ${hot.join(", ")}`),
  ];
}

/** Returns a sentence for each mitigation that is in force. A replay does not know them. */
function describeMitigations({ state, system, atMs, range }: Scene<Placement>): string[] {
  const mitigations = state.spreads.get(system.id)?.mitigations;
  if (!mitigations) return [];
  if (!system.leader) return ["not known, while nobody leads the directory."];
  if (!mitigations.length) return ["no mitigation."];
  return mitigations.map(({ what, undone, notBeforeMs = 0 }) => {
    const wait = notBeforeMs > atMs ? `; not before ${formatTime(notBeforeMs, range.zeroMs)}, in ${formatDuration(notBeforeMs - atMs)}` : "";
    return `${what}. It is undone ${undone}${wait}.`;
  });
}

export const sharding: Picture<Placement> = {
  memory: { create: createPlacement, record: recordPlacement },
  membersTitle: "The nodes, their links and their shards",

  getAlarms(scene, defaults) {
    const { system, members } = scene;
    // The store's own message quotes the node that is cut off, to which most shards seem leaderless.
    const unready = system.leader && system.message ? members.filter((member) => !member.ready).map((member) => member.name) : [];
    const readiness = unready.length ? [`${unready.join(", ")} ${unready.length > 1 ? "are" : "is"} not ready`] : [];
    return [...describeOverload(getCurrentSample(scene)), ...readiness, ...defaults.map((sentence) => `${sentence} the directory`)];
  },

  getOverview(scene) {
    const { state, system, memory, reported, range, atMs } = scene;
    const { replicas = 1, partitioning }: Settings = system.drawing?.settings ?? {};
    const ring = partitioning?.type === "consistentHash" ? buildRingPanel(memory, replicas, reported[system.leader ?? ""]?.picture?.ring as Ring | undefined) : undefined;
    const moves = (state.spreads.get(system.id)?.moves ?? []).slice(0, 6).map(describeMove);
    const mitigations = describeMitigations(scene);
    return {
      key: JSON.stringify([ring?.key, moves, mitigations, Math.floor(atMs / MIN_STEP_MS), Math.round((atMs - range.fromMs) / MIN_STEP_MS), Math.round(range.toMs - range.fromMs), range.zeroMs]),
      draw: () => [
        ...(ring?.draw() ?? []), ...drawLoadChart(scene),
        ...mitigations.map((text) => el("p", { class: "mitigation in-force" }, el("b", {}, "In force: "), text)),
        ...moves.map((text) => el("p", { class: "move" }, `⇄ ${text}`)),
      ],
    };
  },

  getPanel({ state, system }) {
    const spread = state.spreads.get(system.id);
    return spread && { key: JSON.stringify(spread), draw: () => [el("div", { class: "spread" }, ...drawSpread(spread))] };
  },
};
