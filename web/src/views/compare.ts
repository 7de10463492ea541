/** Two past runs on one page: their pictures side by side, their timelines one above the other on one axis. */

import { findOrigins, shiftTimes } from "../model/align.ts";
import type { Change, Difference } from "../model/contract.ts";
import { el } from "../ui/dom.ts";
import { fetchDifferences, fetchReplay, fetchRun } from "../model/feed.ts";
import type { PastRun } from "../model/feed.ts";
import { View } from "./view.ts";
import { formatNumber, formatDuration } from "../model/format.ts";

/** More differing settings than this are collapsed: such runs are of different scenarios. */
const MAX_LISTED_SETTINGS = 12;
const RUN_LABELS = ["before", "after"] as const;

const formatMeasurement = (value?: number | null): string => (value === undefined || value === null ? "not measured" : formatDuration(value));

/** Returns the main results of a run as pairs of label and value. */
function listResults({ verdict, headline, lesson: summary }: PastRun): [string, string][] {
  const operations = headline?.operations;
  return [
    ["verdict", verdict ?? "none"],
    ["what happened", summary?.happened ?? "–"],
    ["time until a new leader", formatMeasurement(headline?.failoverMs)],
    ["longest time without a successful write", formatMeasurement(headline?.unavailabilityMs)],
    ["leader", `${headline?.leaderBefore ?? "–"} → ${headline?.leaderAfter ?? "–"}`],
    ["operations done", operations ? formatNumber(operations.ok) : "–"],
    ["failed", operations ? formatNumber(operations.fail) : "–"],
    ["unknown", operations ? formatNumber(operations.info) : "–"],
  ];
}

function drawTable(caption: string, rows: readonly (readonly string[])[]): HTMLElement {
  return el("div", { class: "wide", tabindex: 0, role: "group", "aria-label": caption },
    el("table", {}, el("caption", {}, caption),
      el("thead", {}, el("tr", {}, el("td", {}), ...RUN_LABELS.map((name) => el("th", { scope: "col" }, name)))),
      el("tbody", {}, ...rows.map(([name = "", ...values]) =>
        el("tr", { class: values[0] === values[1] ? null : "differs" }, el("th", { scope: "row" }, name), ...values.map((value) => el("td", {}, value)))))));
}

const toRow = (difference: Difference): string[] => [difference.name, difference.before, difference.after];

/** Puts a run's label above its picture, since the systems of two runs usually have the same name. */
export const drawLabelledPicture = (view: View, label: string): HTMLElement => el("div", { class: "labelled" }, el("h3", {}, label), view.systems);

/** Creates and starts two views that share a time axis and a player. `since` names the event from which the axis counts. */
export function createAlignedViews(changes: readonly Change[][], titles: readonly string[], labels: readonly string[] = RUN_LABELS): { views: [View, View]; since: string } {
  const { zeros, since } = findOrigins(changes);
  const [zero = 0] = zeros;
  const views: View[] = [];
  for (const [index, runChanges] of changes.entries()) {
    const view = new View(false, () => undefined, views[0]?.player);
    view.setLabel(labels[index] ?? "", titles[index] ?? "");
    view.load(shiftTimes<readonly Change[]>(runChanges, zero - (zeros[index] as number)));
    view.timeline.getZeroMs = () => zero;
    view.timeline.fixedGutter = true;
    views.push(view);
  }
  const [first, second] = views as [View, View];
  second.timeline.root.classList.add("second");
  const highest = Math.max(...views.map((view) => view.timeline.getPeakRate()));
  const [fromMs, endMs] = [Math.min(...views.map((view) => view.history.firstMs)), Math.max(...views.map((view) => view.endMs))];
  for (const view of views) {
    view.timeline.minAxisTop = highest;
    view.timeline.getFirstMs = () => fromMs;
    view.timeline.getEndMs = () => Math.max(...views.map((view) => view.history.lastMs));
  }
  first.player.fit(fromMs, endMs);
  first.player.atMs = fromMs;
  for (const view of views) view.start();
  return { views: [first, second], since };
}

/** Fetches two runs and returns the page's body. Throws an Error that says what is missing. */
export async function drawComparison(uids: readonly [string, string]): Promise<HTMLElement> {
  const [changes, runs, settings] = await Promise.all([
    Promise.all(uids.map((uid) => fetchReplay(uid))), Promise.all(uids.map((uid) => fetchRun(uid))), fetchDifferences(...uids),
  ]);
  const titles = runs.map(({ title, name, startedAt }) => `${title || name}, ${startedAt ? new Date(startedAt).toLocaleString() : ""}`);
  const { views: [first, second], since } = createAlignedViews(changes, titles);
  return el("main", { class: "compared" },
    first.timeline.root, second.timeline.root,
    el("div", { class: "stage" }, el("div", { class: "pair" }, drawLabelledPicture(first, RUN_LABELS[0]), drawLabelledPicture(second, RUN_LABELS[1]))),
    el("div", { class: "side" },
      el("section", { class: "card differences" }, el("h2", {}, "What differs"),
        drawTable("Results", listResults(runs[0] as PastRun).map(([name, value], row) => [name, value, listResults(runs[1] as PastRun)[row]?.[1] ?? ""])),
        settings.length > 0 && settings.length <= MAX_LISTED_SETTINGS && drawTable("Settings", settings.map(toRow)),
        settings.length > MAX_LISTED_SETTINGS && el("details", {}, el("summary", {}, `${settings.length} settings`), drawTable("Settings", settings.map(toRow))),
        settings.every(({ name }) => name === "seed") &&
          el("p", {}, `Both ran with the same settings${settings.length ? ", apart from their seeds" : ""}: what differs is chance.`),
        el("p", { class: "legend" }, `The time axis counts from the moment when ${since}.`)),
      first.story.root, second.story.root));
}
