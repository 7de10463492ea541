/** A quorum store: which copies a write and a read reached, their versions, and the hints on their way. */

import { formatNumber } from "../model/format.ts";
import { stripSystemName } from "./picture.ts";
import type { Appearance, Picture, Scene } from "./picture.ts";
import { isInQuorum, findTrackedKey, listWaitingHints } from "./leaderless/model.ts";
import type { Sample, Samples, Settings } from "./leaderless/model.ts";
import { buildCopiesPanel, buildQuorumsPanel } from "./leaderless/panel.ts";

/** More arrows would hide the links. The captions count all hints. */
const MAX_ARROWS = 4;

/** Returns the samples of the running members. A member that is down keeps its last report, whose requests would never age. */
function getSamples({ members, reported, faults }: Scene): Samples {
  const samples = new Map<string, Sample>();
  for (const { name, reachable } of members) {
    const stopped = faults.some((fault) => (fault.makes === "killed" || fault.makes === "paused") && fault.members?.includes(name));
    const sample = reported[name]?.picture;
    if (reachable && !stopped && sample) samples.set(name, sample);
  }
  return samples;
}

function getSettings({ system }: Scene): Settings | undefined {
  const settings = system.drawing?.settings;
  return typeof settings?.copies === "number" ? (settings as unknown as Settings) : undefined;
}

export const leaderless: Picture = {
  // The same short names as in the table, so that fewer links pass behind them.
  getName: (system, { name }) => stripSystemName(system, name),

  getAppearance(scene, { name, reachable }, defaults) {
    if (!reachable) return {};
    const { write, read } = findTrackedKey(getSamples(scene)) ?? {};
    const [wrote, answered] = [isInQuorum(write, name), isInQuorum(read, name)];
    let badge: Appearance["badge"];
    if (wrote && answered) badge = { text: "W R", tone: "info" };
    else if (wrote) badge = { text: "W", tone: "main" };
    else if (answered) badge = { text: "R", tone: "good" };
    const hints = scene.reported[name]?.hints;
    const details = [...defaults.details, wrote ? "in the last write's quorum" : "", answered ? "in the last read's quorum" : ""];
    return { badge, details, caption: hints ? `${formatNumber(hints)} ${hints === 1 ? "hint" : "hints"}` : "" };
  },

  getArrows: (scene) =>
    listWaitingHints(getSamples(scene)).slice(0, MAX_ARROWS)
      .map(({ holder, owner, keys }) => ({ source: holder, target: owner, tone: "warn", dashed: true, label: formatNumber(keys) })),

  getStatePanels(scene) {
    const [settings, key] = [getSettings(scene), findTrackedKey(getSamples(scene))];
    const shorten = (name: string): string => stripSystemName(scene.system, name);
    return [key && buildCopiesPanel(key, shorten), settings && buildQuorumsPanel(settings, key, shorten)].filter((panel) => !!panel);
  },
};
