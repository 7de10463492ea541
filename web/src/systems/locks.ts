/** Distributed locks: a table that compares them, above the folded picture of their pods. */

import { clashes } from "../model/state.ts";
import { drawBoard } from "./locks/board.ts";
import { lockRows, podLabel, tallyMark } from "./locks/model.ts";
import type { Tallies } from "./locks/model.ts";
import type { Picture } from "./picture.ts";

/** From this width on there is room for longer names. */
const ROOMY = 640;
/** The table shows leases to a tenth of a second, and need not be drawn more often. */
const LEASE_STEP_MS = 100;

export const locks: Picture<Tallies> = {
  memory: { start: () => new Map(), note: tallyMark },

  // The row's title says the rest.
  name(system, member, width) {
    const label = podLabel({ system }, member);
    return width > ROOMY ? label : label.replace("server ", "");
  },

  look({ state, system, atMs }, member, usual) {
    const clash = clashes(state, system.id, atMs).flatMap((one) => one.holders).find((one) => one.member === member.name);
    const held = state.holds.get(system.id)?.holds?.find((one) => one.member === member.name) ?? clash;
    // The roles and terms of a lock's servers are no part of the comparison.
    if (!held) return member.reachable ? { standing: "", crown: false, inside: "", caption: "" } : { inside: "" };
    const caption = `holds ${held.lock}`;
    return {
      standing: "", fill: clash ? "bad" : "main", classes: clash ? "holds clash" : "holds",
      inside: "✓", caption, details: [caption, ...usual.details],
    };
  },

  alarms: ({ state, system, atMs }) => clashes(state, system.id, atMs).map(({ lock }) => `Two clients hold ${lock} at once`),

  summary(scene) {
    const rows = lockRows(scene);
    const key = JSON.stringify(rows, (name, value: unknown) => (name === "leftMs" ? Math.round(Number(value) / LEASE_STEP_MS) : value));
    return { key, draw: () => drawBoard(rows) };
  },
};
