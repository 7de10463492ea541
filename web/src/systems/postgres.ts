/** Replicated PostgreSQL: each server's count of writes and, in a split brain, how far the leaders have drifted apart. */

import { isLeader } from "../model/history.ts";
import { count } from "../model/words.ts";
import { el } from "../ui/dom.ts";
import type { Picture, Scene } from "./picture.ts";

/** `Progress` of workloads/faultlab/contract/postgres.py. */
export interface Progress {
  writes?: number;
  epoch?: string;
  parent?: string;
  writesAtPromotion?: number;
}

export interface Drift {
  /** The writes that all leaders have; absent if their reports do not tell where the logs parted. */
  shared?: number;
  leaders: { name: string; writes: number }[];
}

const progressOf = ({ reported }: Scene, name: string): Progress => reported[name]?.picture ?? {};

const leadersOf = ({ members }: Scene): string[] => members.filter((one) => one.reachable && isLeader(one.role)).map((one) => one.name);

/** The logs parted at the first promotion of a leader that took over from another of them, or from the same predecessor. */
export function drift(leaders: ReadonlyMap<string, Progress>): Drift | undefined {
  const counts: Drift["leaders"] = [];
  const partings: number[] = [];
  for (const [name, own] of leaders) {
    if (own.writes === undefined) return undefined;
    counts.push({ name, writes: own.writes });
    const related = [...leaders.values()].some((other) => other !== own && own.parent !== undefined && [other.epoch, other.parent].includes(own.parent));
    if (related && own.writesAtPromotion !== undefined) partings.push(own.writesAtPromotion);
  }
  if (counts.length < 2) return undefined;
  return { leaders: counts, shared: partings.length >= counts.length - 1 ? Math.min(...partings) : undefined };
}

const driftOf = (scene: Scene): Drift | undefined => drift(new Map(leadersOf(scene).map((name) => [name, progressOf(scene, name)])));

const writesText = (writes: number): string => `${count(writes)} ${writes === 1 ? "write" : "writes"}`;

function bar(tone: string, share: number): HTMLElement {
  const made = el("span", { class: `tone-${tone}` });
  made.style.setProperty("width", `${100 * share}%`);
  return made;
}

function drawDrift({ shared, leaders }: Drift): HTMLElement {
  const most = Math.max(1, ...leaders.map((one) => one.writes));
  const rows = leaders.map(({ name, writes }, index) => {
    // The reports are not of one moment, so the old leader's may still be from before the promotion.
    const own = Math.max(0, writes - (shared ?? 0));
    const tone = index % 2 ? "info" : "bad";
    return el("li", {},
      el("p", {}, el("b", {}, name), `: ${writesText(writes)}`, shared !== undefined && el("strong", { class: `tone-${tone}` }, `, ${count(own)} since the split`)),
      el("div", { class: "bars", "aria-hidden": "true" }, bar("plain", (writes - own) / most), bar(tone, own / most)));
  });
  const common = shared === undefined ? "The leaders' logs have parted." : `The leaders share the first ${writesText(shared)}.`;
  return el("div", { class: "drift" }, el("ul", {}, ...rows), el("p", {}, `${common} What each has taken since, the ${leaders.length > 2 ? "others lack" : "other lacks"}.`));
}

export const postgres: Picture = {
  look(scene, { name, reachable }, usual) {
    // The usual caption adds how far it is behind, which PostgreSQL counts in bytes and not in writes.
    if (!reachable) return { caption: usual.details[0] ?? "" };
    const leaders = leadersOf(scene);
    const { writes } = progressOf(scene, name);
    const role = leaders.includes(name) ? "leader" : usual.standing === "candidate" ? "candidate" : "replica";
    const caption = writes === undefined ? role : `${role} · ${writesText(writes)}`;
    if (leaders.length < 2 || role !== "leader") return { caption, details: [...usual.details, caption] };
    // Neither merely believes that it leads: both take writes.
    return { standing: "leader", crown: true, outline: "bad", caption, details: [caption] };
  },

  alarms(scene) {
    const leaders = leadersOf(scene);
    return leaders.length < 2 ? [] : [`Split brain: ${leaders.slice(0, -1).join(", ")} and ${leaders.at(-1)} ${leaders.length > 2 ? "all" : "both"} lead`];
  },

  legend: ({ members }) => (members.some((one) => one.term !== undefined) ? [{ text: "In the circle: the term." }] : []),

  panel(scene) {
    const found = driftOf(scene);
    return found && { key: JSON.stringify(found), draw: () => [drawDrift(found)] };
  },
};
