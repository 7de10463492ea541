/** The scripts of a run's report: the lab's picture and timeline, played from the recording that the file embeds. */

import "./style.css";
import "./report.css";
import { HINT, showCausalOrder } from "./views/causality.ts";
import { createAlignedViews, drawLabelledPicture } from "./views/compare.ts";
import type { Change, Mark, Proof, Stamp } from "./model/contract.ts";
import { findCurrentRun } from "./model/state.ts";
import { PICTURES } from "./systems/table.ts";
import { el, setAttribute } from "./ui/dom.ts";
import { addHeatTooltips } from "./views/heat.ts";
import { getFaultEndMs } from "./timeline/lanes.ts";
import { drawProof } from "./views/proof.ts";
import { View } from "./views/view.ts";

interface Recording {
  changes: Change[];
  proofs: Proof[];
}

/** Decodes a recording that `faultlab_operator/report/embedded_replay.py` has packed with gzip and then base64. */
async function unpack(text: string): Promise<Recording> {
  const bytes = Uint8Array.from(atob(text.trim()), (letter) => letter.charCodeAt(0));
  const decompressed = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  return (await new Response(decompressed).json()) as Recording;
}

/** Returns the time to show first: the middle of the first fault, or else the end of the load. For locks it is the end of the run. */
function findInitialTimeMs({ history, endMs }: View): number {
  if (history.locks.size) return endMs;
  const first = [...history.faults.values()].sort((a, b) => (a.beganMs ?? 0) - (b.beganMs ?? 0))[0];
  if (first) return ((first.beganMs ?? 0) + getFaultEndMs(first, history.lastMs)) / 2;
  const finalRead = findCurrentRun(history.latest)?.phases?.find((phase) => phase.name === "FinalRead");
  return finalRead ? finalRead.beganMs - 1 : endMs;
}

/** Turns the members from buttons into images, because a report offers no actions. */
function makeReadOnly(view: View): void {
  view.onDrawn = () => {
    for (const member of view.systems.querySelectorAll(".member")) {
      setAttribute(member, "tabindex", null);
      setAttribute(member, "role", "img");
      setAttribute(member, "aria-label", member.getAttribute("aria-description"));
    }
  };
}

/** Puts the systems' own pictures of the whole run into the summary. */
function showSummaryPictures({ history, timeline }: View): void {
  const pictures = [...history.systems.values()].flatMap((system) =>
    PICTURES[system.drawing?.picture ?? ""]?.drawSummary?.(history, system, timeline.getZeroMs()) ?? []);
  if (pictures.length) document.querySelector("#picture")?.append(el("h2", {}, "What happened when"), ...pictures);
}

async function showReplay(container: HTMLElement): Promise<void> {
  const view = new View(false);
  const { changes, proofs } = await unpack(container.querySelector("script")?.textContent ?? "");
  makeReadOnly(view);
  view.play(changes);
  showSummaryPictures(view);
  view.player.playing = false;
  view.player.atMs = findInitialTimeMs(view);
  // Above the picture, the slider stays under the pointer when the picture changes its height.
  const controls = el("div", { class: "card timeline scrubber" }, view.timeline.controls);
  container.append(el("div", { class: "replay" }, controls, view.systems, view.story.root, view.timeline.root));
  view.start();
  // This hides the static fallback, which remains for readers without scripts and for printing.
  container.classList.add("plays");
  const seek = (ms: number): void => {
    view.player.seek(ms);
    container.closest("details")?.setAttribute("open", "");
    container.scrollIntoView({ block: "nearest" });
  };
  for (const proof of proofs) {
    const check = `[data-check="${CSS.escape(proof.check)}"]`;
    const list = document.querySelector<HTMLDetailsElement>(`${check} > .evidence`);
    if (!list) continue;
    const drawing = drawProof(proof, view.timeline.getZeroMs(), seek);
    list.before(drawing);
    // One list is enough. The drawing's own list has only the operations that are drawn.
    list.open = false;
    list.hidden = !proof.others;
    if (proof.others) drawing.querySelector("details:has(table)")?.remove();
    // A proof without an explanation of its own is introduced by the check's message.
    const message = document.querySelector<HTMLElement>(`${check} > .message`);
    if (message?.textContent === proof.why) message.hidden = true;
  }
}

/** Shows two runs, one above the other. */
async function showComparison(container: HTMLElement): Promise<void> {
  const packed = [...container.querySelectorAll("script")];
  if (packed.length !== 2) return;
  const replays = await Promise.all(packed.map((script) => unpack(script.textContent ?? "")));
  const labels = packed.map((script) => script.dataset.label ?? "");
  const { views: [before, after] } = createAlignedViews(replays.map((replay) => replay.changes), packed.map((script) => script.dataset.title ?? ""), labels);
  [before, after].forEach(makeReadOnly);
  before.player.playing = false;
  before.player.atMs = findInitialTimeMs(before);
  container.append(el("div", { class: "replay two-runs" }, before.timeline.root, after.timeline.root,
    drawLabelledPicture(before, labels[0] ?? ""), drawLabelledPicture(after, labels[1] ?? "")));
  container.classList.add("plays");
}

/** Makes each checkbox show or hide the events of its source. */
function enableSourceFilters(boxes: NodeListOf<HTMLInputElement>): void {
  for (const box of boxes) {
    box.addEventListener("change", () => {
      for (const row of document.querySelectorAll<HTMLElement>(`tr[data-source="${box.value}"]`)) row.hidden = !box.checked;
    });
  }
}

/** Makes the rows of the list of events clickable, if they have logical clocks. */
function enableCausalOrder(rows: NodeListOf<HTMLTableRowElement>): void {
  const marks = [...rows].map((row): Mark => {
    const [time, , type, messageCell] = row.cells;
    const message = messageCell?.textContent ?? "";
    const mark: Mark = {
      type: "mark", atMs: Number(time?.textContent) * 1000, event: type?.textContent ?? "", message,
      of: row.dataset.system ?? "", clocks: JSON.parse(row.dataset.clocks ?? "") as Stamp,
    };
    const click = (): void => showCausalOrder(mark, () => marks, (ms) => `${(ms / 1000).toFixed(3)} s`);
    messageCell?.replaceChildren(el("button", { type: "button", class: "event", "aria-haspopup": "dialog", click }, message));
    return mark;
  });
  rows[0]?.closest("details")?.before(el("p", { class: "hint" }, HINT));
}

/** A table with more columns than this does not fit a phone. */
const MAX_PHONE_COLUMNS = 5;

/** Gives each cell of a wide table its column's heading, which a phone shows beside it. */
function labelCells(table: HTMLTableElement): void {
  const headings = [...(table.tHead?.rows[0]?.cells ?? [])].map((cell) => cell.textContent ?? "");
  if (headings.length <= MAX_PHONE_COLUMNS) return;
  table.classList.add("many-columns");
  for (const cell of table.querySelectorAll("td")) cell.dataset.heading = headings[cell.cellIndex];
}

function enableCopyButton(button: HTMLButtonElement): void {
  const text = button.parentElement?.querySelector("pre");
  if (!text) return;
  button.hidden = false;
  button.addEventListener("click", () => {
    // A report that is served over plain HTTP may not use the clipboard, so the text is selected instead.
    navigator.clipboard?.writeText(text.textContent ?? "").then(
      () => (button.textContent = "Copied"),
      () => getSelection()?.selectAllChildren(text),
    ) ?? getSelection()?.selectAllChildren(text);
  });
}

const logFailure = (error: unknown): void => console.warn("The replay cannot be shown:", error);
for (const container of document.querySelectorAll<HTMLElement>("[data-replay]")) showReplay(container).catch(logFailure);
for (const container of document.querySelectorAll<HTMLElement>("[data-compare]")) showComparison(container).catch(logFailure);
// A search's report is two folders up only as long as this one lies in the search's folder.
if (!/\/runs\/\d+-[^/]+\/report\.html$/.test(location.pathname)) document.querySelector("#search")?.remove();
enableSourceFilters(document.querySelectorAll(".filters input"));
enableCausalOrder(document.querySelectorAll("tr[data-clocks]"));
document.querySelectorAll<HTMLButtonElement>("button.copy").forEach(enableCopyButton);
document.querySelectorAll<HTMLTableElement>(".scroll > table:not([class])").forEach(labelCells);
// Collapsed sections cannot be opened on paper.
addEventListener("beforeprint", () => document.querySelectorAll("details.paper").forEach((details) => details.setAttribute("open", "")));
addHeatTooltips(document.querySelectorAll("svg[data-heat]"));
