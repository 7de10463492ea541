/** Distributed locks: a table that compares them, above the collapsed picture of their pods. */

import { findRecentOverlaps } from "../model/state.ts";
import { drawBoard } from "./locks/board.ts";
import { buildLockRows, getPodLabel, tallyMark } from "./locks/model.ts";
import type { Tallies } from "./locks/model.ts";
import { stripSystemName } from "./picture.ts";
import type { Picture } from "./picture.ts";

const MIN_WIDTH_FOR_LONG_NAMES = 640;
/** The table shows leases to a tenth of a second, and need not be drawn more often. */
const LEASE_STEP_MS = 100;

export const locks: Picture<Tallies> = {
  memory: { create: () => new Map(), record: tallyMark },

  getName(system, member, width) {
    if (system.members?.some(({ node }) => node)) return stripSystemName(system, member.name);
    // The row's title says the rest.
    const label = getPodLabel({ system }, member);
    return width > MIN_WIDTH_FOR_LONG_NAMES ? label : label.replace("server ", "");
  },

  getAppearance({ state, system, atMs }, member, defaults) {
    const clash = findRecentOverlaps(state, system.id, atMs).flatMap((overlap) => overlap.holders).find((holder) => holder.member === member.name);
    const held = state.holds.get(system.id)?.holds?.find((hold) => hold.member === member.name) ?? clash;
    // The roles and terms of a lock's servers are no part of the comparison.
    if (!held) return member.reachable ? { status: "", crown: false, inside: "", caption: "" } : { inside: "" };
    const caption = `holds ${held.lock}`;
    return {
      status: "", fill: clash ? "bad" : "main", classes: clash ? "holds clash" : "holds",
      inside: "✓", caption, details: [caption, ...defaults.details],
    };
  },

  getAlarms: ({ state, system, atMs }) => findRecentOverlaps(state, system.id, atMs).map(({ lock }) => `Two clients hold ${lock} at once`),

  getOverview(scene) {
    const rows = buildLockRows(scene);
    const key = JSON.stringify(rows, (name, value: unknown) => (name === "leftMs" ? Math.round(Number(value) / LEASE_STEP_MS) : value));
    return { key, draw: () => drawBoard(rows) };
  },
};
