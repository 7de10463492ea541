/** Replicated PostgreSQL: each server's count of writes and, in a split brain, how far the leaders have drifted apart. */

import { isLeader } from "../model/history.ts";
import { formatNumber } from "../model/format.ts";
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
  /** The number of writes that all leaders have. Absent if their reports do not show where the logs diverged. */
  shared?: number;
  leaders: { name: string; writes: number }[];
}

const getProgress = ({ reported }: Scene, name: string): Progress => reported[name]?.picture ?? {};

const listLeaders = ({ members }: Scene): string[] => members.filter((member) => member.reachable && isLeader(member.role)).map((member) => member.name);

/**
 * Returns how far two or more leaders have diverged, or undefined if there are fewer or a count is missing.
 *
 * The logs diverged at the first promotion of a leader that took over from another of them, or from the same predecessor.
 */
export function computeDrift(leaders: ReadonlyMap<string, Progress>): Drift | undefined {
  const counts: Drift["leaders"] = [];
  const forkPoints: number[] = [];
  for (const [name, progress] of leaders) {
    if (progress.writes === undefined) return undefined;
    counts.push({ name, writes: progress.writes });
    const related = [...leaders.values()].some((other) => other !== progress && progress.parent !== undefined && [other.epoch, other.parent].includes(progress.parent));
    if (related && progress.writesAtPromotion !== undefined) forkPoints.push(progress.writesAtPromotion);
  }
  if (counts.length < 2) return undefined;
  return { leaders: counts, shared: forkPoints.length >= counts.length - 1 ? Math.min(...forkPoints) : undefined };
}

const getDrift = (scene: Scene): Drift | undefined => computeDrift(new Map(listLeaders(scene).map((name) => [name, getProgress(scene, name)])));

const formatWrites = (writes: number): string => `${formatNumber(writes)} ${writes === 1 ? "write" : "writes"}`;

function drawBar(tone: string, share: number): HTMLElement {
  const bar = el("span", { class: `tone-${tone}` });
  bar.style.setProperty("width", `${100 * share}%`);
  return bar;
}

function drawDrift({ shared, leaders }: Drift): HTMLElement {
  const maxWrites = Math.max(1, ...leaders.map((leader) => leader.writes));
  const rows = leaders.map(({ name, writes }, index) => {
    // The reports are not simultaneous, so the old leader's may still be from before the promotion.
    const ownWrites = Math.max(0, writes - (shared ?? 0));
    const tone = index % 2 ? "info" : "bad";
    return el("li", {},
      el("p", {}, el("b", {}, name), `: ${formatWrites(writes)}`,
        shared !== undefined && el("strong", { class: `tone-${tone}` }, `, ${formatNumber(ownWrites)} since the split`)),
      el("div", { class: "bars", "aria-hidden": "true" }, drawBar("plain", (writes - ownWrites) / maxWrites), drawBar(tone, ownWrites / maxWrites)));
  });
  const common = shared === undefined ? "The leaders' logs have parted." : `The leaders share the first ${formatWrites(shared)}.`;
  return el("div", { class: "drift" }, el("ul", {}, ...rows), el("p", {}, `${common} What each has taken since, the ${leaders.length > 2 ? "others lack" : "other lacks"}.`));
}

export const postgres: Picture = {
  getAppearance(scene, { name, reachable }, defaults) {
    // The default caption adds how far the member is behind, which PostgreSQL counts in bytes and not in writes.
    if (!reachable) return { caption: defaults.details[0] ?? "" };
    const leaders = listLeaders(scene);
    const { writes } = getProgress(scene, name);
    let role = defaults.status === "candidate" ? "candidate" : "replica";
    if (leaders.includes(name)) role = "leader";
    const caption = writes === undefined ? role : `${role} · ${formatWrites(writes)}`;
    if (leaders.length < 2 || role !== "leader") return { caption, details: [...defaults.details, caption] };
    // Neither merely believes that it leads: both take writes.
    return { status: "leader", crown: true, outline: "bad", caption, details: [caption] };
  },

  getAlarms(scene) {
    const leaders = listLeaders(scene);
    return leaders.length < 2 ? [] : [`Split brain: ${leaders.slice(0, -1).join(", ")} and ${leaders.at(-1)} ${leaders.length > 2 ? "all" : "both"} lead`];
  },

  getLegend: ({ members }) => (members.some((member) => member.term !== undefined) ? [{ text: "In the circle: the term." }] : []),

  getPanel(scene) {
    const drift = getDrift(scene);
    return drift && { key: JSON.stringify(drift), draw: () => [drawDrift(drift)] };
  },
};
