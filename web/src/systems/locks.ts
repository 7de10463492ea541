/** Distributed locks: their chart and a table that compares them, above the collapsed picture of their pods. */

import { describeFault, formatNames } from "../model/faults.ts";
import { formatTime } from "../model/format.ts";
import { findRecentOverlaps } from "../model/state.ts";
import { el } from "../ui/dom.ts";
import { drawBoard } from "./locks/board.ts";
import { drawCharts } from "./locks/chart.ts";
import { buildCharts, splitIntoEpisodes } from "./locks/chart-model.ts";
import { buildLockRows, findOutage, getCurrentHolds, getPodLabel, tallyMark } from "./locks/model.ts";
import type { Tallies } from "./locks/model.ts";
import { listLocks } from "./locks/settings.ts";
import { stripSystemName } from "./picture.ts";
import type { Picture, Range, Scene } from "./picture.ts";

const MIN_WIDTH_FOR_LONG_NAMES = 640;
/** In a longer time than this, a lease of two seconds has no room for its token. */
const MAX_CHART_MS = 20_000;
/** The share of the chart that is kept free after the present, for the fate of a late write. */
const MARGIN = 0.16;

/** Returns the timeline's range, or the part of it around the playback position. */
function chooseRange({ range, atMs }: Scene<Tallies>): Range {
  if (range.toMs - range.fromMs <= MAX_CHART_MS) return range;
  const fromMs = Math.max(range.fromMs, Math.min(atMs, range.toMs) - (1 - MARGIN) * MAX_CHART_MS);
  return { ...range, fromMs, toMs: fromMs + MAX_CHART_MS };
}

export const locks: Picture<Tallies> = {
  memory: { create: () => new Map(), record: tallyMark },

  getName(system, member, width) {
    if (system.members?.some(({ node }) => node)) return stripSystemName(system, member.name);
    // The row's title says the rest.
    const label = getPodLabel({ system }, member);
    return width > MIN_WIDTH_FOR_LONG_NAMES ? label : label.replace("server ", "");
  },

  getAppearance(scene, member, defaults) {
    const { state, system, atMs } = scene;
    const clash = findRecentOverlaps(state, system.id, atMs).flatMap((overlap) => overlap.holders).find((holder) => holder.member === member.name);
    const held = getCurrentHolds(scene, member.part ?? "").find((hold) => hold.member === member.name) ?? clash;
    // The roles and terms of a lock's servers are no part of the comparison.
    if (!held) return member.reachable ? { status: "", crown: false, inside: "", caption: "" } : { inside: "" };
    const caption = `holds ${held.lock}`;
    return {
      status: "", fill: clash ? "bad" : "main", classes: clash ? "holds clash" : "holds",
      inside: "✓", caption, details: [caption, ...defaults.details],
    };
  },

  getAlarms: ({ state, system, atMs }) => findRecentOverlaps(state, system.id, atMs).map(({ lock }) => `Two clients hold ${lock} at once`),

  describeOutage(scene) {
    const names = listLocks(scene.system).filter((lock) => findOutage(scene, lock)).map((lock) => lock.name);
    return names.length ? `${formatNames(names)} ${names.length > 1 ? "are" : "is"} unavailable` : undefined;
  },

  getOverview(scene) {
    const { history, system, state, atMs } = scene;
    const range = chooseRange(scene);
    // What came before belongs to another system of the same name.
    const shown = { fromMs: Math.max(range.fromMs, state.goneMs.get(system.id) ?? 0), untilMs: Math.min(atMs, range.toMs) };
    return {
      key: JSON.stringify([range, atMs, state.atMs]),
      draw: () => [drawCharts(buildCharts(history, system, shown), range), ...drawBoard(buildLockRows(scene))],
    };
  },

  drawSummary(history, system, zeroMs) {
    const episodes = splitIntoEpisodes(history, system);
    return episodes.map((episode, index) => {
      const { fromMs, untilMs, faults } = episode;
      const chart = drawCharts(buildCharts(history, system, episode), { fromMs, toMs: untilMs + MARGIN * (untilMs - fromMs), zeroMs });
      if (episodes.length === 1) return chart;
      const what = faults[0]?.title ?? faults.map((fault) => describeFault(fault, system)).join("; ");
      const title = `At ${formatTime(faults[0]?.beganMs ?? fromMs, zeroMs)}: ${what}`;
      return el("details", { class: "lock-episode paper", open: !index }, el("summary", {}, title), chart);
    });
  },
};
