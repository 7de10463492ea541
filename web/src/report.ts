/** A run within its report: the page's own picture and timeline, played from what the file has in itself. */

import "./style.css";
import "./report.css";
import { HINT, showOrder } from "./views/causality.ts";
import { pair } from "./views/compare.ts";
import type { Change, Mark, Proof, Stamp } from "./model/contract.ts";
import { currentRun } from "./model/state.ts";
import { el, set } from "./ui/dom.ts";
import { showHeat } from "./views/heat.ts";
import { ended } from "./timeline/lanes.ts";
import { drawProof } from "./views/proof.ts";
import { View } from "./views/view.ts";

interface Recording {
  changes: Change[];
  proofs: Proof[];
}

/** `faultlab_operator/report/embedded_replay.py` packs it: gzip, then base64. */
async function unpack(text: string): Promise<Recording> {
  const bytes = Uint8Array.from(atob(text.trim()), (letter) => letter.charCodeAt(0));
  const plain = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  return (await new Response(plain).json()) as Recording;
}

/** What a run is about: the middle of its first fault, or else what its load has led to. Locks are compared by their outcome. */
function telling({ history, endMs }: View): number {
  if (history.locks.size) return endMs;
  const first = [...history.faults.values()].sort((a, b) => (a.beganMs ?? 0) - (b.beganMs ?? 0))[0];
  if (first) return ((first.beganMs ?? 0) + ended(first, history.lastMs)) / 2;
  const finalRead = currentRun(history.latest)?.phases?.find((phase) => phase.name === "FinalRead");
  return finalRead ? finalRead.beganMs - 1 : endMs;
}

/** Nothing can be done to a member here: it is described, and is not a button. */
function quiet(view: View): void {
  view.drawn = () => {
    for (const member of view.systems.querySelectorAll(".member")) {
      set(member, "tabindex", null);
      set(member, "role", "img");
      set(member, "aria-label", member.getAttribute("aria-description"));
    }
  };
}

async function show(place: HTMLElement): Promise<void> {
  const view = new View(false);
  const { changes, proofs } = await unpack(place.querySelector("script")?.textContent ?? "");
  quiet(view);
  view.play(changes);
  view.player.playing = false;
  view.player.atMs = telling(view);
  place.append(el("div", { class: "replay" }, view.systems, view.story.root, view.timeline.root));
  view.start();
  // The fallback without scripts, and on paper.
  place.classList.add("plays");
  const seek = (ms: number): void => {
    view.player.seek(ms);
    place.closest("details")?.setAttribute("open", "");
    place.scrollIntoView({ block: "nearest" });
  };
  for (const proof of proofs) {
    const check = `[data-check="${CSS.escape(proof.check)}"]`;
    const list = document.querySelector<HTMLDetailsElement>(`${check} > .evidence`);
    if (!list) continue;
    const drawn = drawProof(proof, view.timeline.zeroMs(), seek);
    list.before(drawn);
    // One list is enough. The drawing's own has only what is drawn.
    list.open = false;
    list.hidden = !proof.others;
    if (proof.others) drawn.querySelector("details:has(table)")?.remove();
    // A proof without an explanation of its own is introduced by the check's message.
    const message = document.querySelector<HTMLElement>(`${check} > .message`);
    if (message?.textContent === proof.why) message.hidden = true;
  }
}

/** Two runs, one above the other. */
async function compare(place: HTMLElement): Promise<void> {
  const packed = [...place.querySelectorAll("script")];
  if (packed.length !== 2) return;
  const replays = await Promise.all(packed.map((one) => unpack(one.textContent ?? "")));
  const { views: [before, after] } = pair(replays.map((one) => one.changes), packed.map((one) => one.dataset.title ?? ""));
  [before, after].forEach(quiet);
  before.player.playing = false;
  before.player.atMs = telling(before);
  place.append(el("div", { class: "replay two-runs" }, before.timeline.root, after.timeline.root, before.systems, after.systems));
  place.classList.add("plays");
}

/** Only the events of the sources that are ticked. */
function filter(boxes: NodeListOf<HTMLInputElement>): void {
  for (const box of boxes) {
    box.addEventListener("change", () => {
      for (const row of document.querySelectorAll<HTMLElement>(`tr[data-source="${box.value}"]`)) row.hidden = !box.checked;
    });
  }
}

/** Makes the rows of the list of events clickable, if they have logical clocks. */
function order(rows: NodeListOf<HTMLTableRowElement>): void {
  const marks = [...rows].map((row): Mark => {
    const [time, , type, words] = row.cells;
    const message = words?.textContent ?? "";
    const mark: Mark = {
      type: "mark", atMs: Number(time?.textContent) * 1000, event: type?.textContent ?? "", message,
      of: row.dataset.system ?? "", clocks: JSON.parse(row.dataset.clocks ?? "") as Stamp,
    };
    const click = (): void => showOrder(mark, () => marks, (ms) => `${(ms / 1000).toFixed(3)} s`);
    words?.replaceChildren(el("button", { type: "button", class: "event", "aria-haspopup": "dialog", click }, message));
    return mark;
  });
  rows[0]?.closest("details")?.before(el("p", { class: "hint" }, HINT));
}

function copy(button: HTMLButtonElement): void {
  const text = button.parentElement?.querySelector("pre");
  if (!text) return;
  button.hidden = false;
  button.addEventListener("click", () => {
    // A file that a server sent may not use the clipboard: then it is selected.
    navigator.clipboard?.writeText(text.textContent ?? "").then(
      () => (button.textContent = "Copied"),
      () => getSelection()?.selectAllChildren(text),
    ) ?? getSelection()?.selectAllChildren(text);
  });
}

const failed = (error: unknown): void => console.warn("The replay cannot be shown:", error);
for (const place of document.querySelectorAll<HTMLElement>("[data-replay]")) show(place).catch(failed);
for (const place of document.querySelectorAll<HTMLElement>("[data-compare]")) compare(place).catch(failed);
filter(document.querySelectorAll(".filters input"));
order(document.querySelectorAll("tr[data-clocks]"));
document.querySelectorAll<HTMLButtonElement>("button.copy").forEach(copy);
// Paper cannot be opened later.
addEventListener("beforeprint", () => document.querySelectorAll("details.paper").forEach((one) => one.setAttribute("open", "")));
showHeat(document.querySelectorAll("svg[data-heat]"));
