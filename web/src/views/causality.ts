/** A dialog for one event: what happened before it, what after it, and what is concurrent with it. */

import { getMemberName, contradictsWallClock, pickNearest, groupBySide, formatVector } from "../model/causality.ts";
import type { Side, StampedMark } from "../model/causality.ts";
import type { Mark, Stamp } from "../model/contract.ts";
import { el } from "../ui/dom.ts";

export const HINT = "Click an underlined event to see what happened before it, after it and concurrently.";
const INITIALLY_LISTED = 7;
const SIDES: readonly (readonly [Side, string, string])[] = [
  ["before", "Happened before it", "Messages lead from these to it, so they may have caused it."],
  ["concurrent", "Concurrent with it", "Neither could know of the other, whichever came first."],
  ["after", "Happened after it", "Messages lead from it to these, so it may have caused them."],
];

const formatWallTime = ({ wallTime }: Stamp): string => wallTime?.slice(11, 23) ?? "";

/** Opens the dialog for `first`. `getMarks` returns the events known so far, and `formatTime` is that of the clicked list. */
export function showCausalOrder(first: Mark, getMarks: () => readonly Mark[], formatTime: (ms: number) => string): void {
  const dialog = el("dialog", { class: "card order", "aria-label": "Order of events" });

  const drawItem = (chosen: StampedMark, side: Side, mark: StampedMark): HTMLElement =>
    el("li", {},
      el("button", { type: "button", class: "event", click: () => choose(mark) }, mark.message),
      el("small", {}, `${formatTime(mark.atMs)} · Lamport time ${mark.clocks.lamport}`,
        contradictsWallClock(chosen.clocks, side, mark.clocks)
          && el("b", {}, ` · its wall clock says ${side === "before" ? "later" : "earlier"}: ${formatWallTime(mark.clocks)}`)));

  const choose = (chosen: StampedMark, limit = INITIALLY_LISTED): void => {
    const { clocks } = chosen;
    const groups = groupBySide(chosen, getMarks());
    const restarted = groups.concurrent.some((mark) => getMemberName(mark.clocks.host) === getMemberName(clocks.host));
    const title = el("h2", { tabindex: -1 }, chosen.message);
    dialog.replaceChildren(
      el("header", {}, title, el("button", { type: "button", click: () => dialog.close() }, "Close")),
      el("p", { class: "hint" },
        `At ${formatTime(chosen.atMs)}. Its wall clock showed ${formatWallTime(clocks)} UTC. Lamport time ${clocks.lamport}. Vector clock [${formatVector(clocks)}].`),
      el("div", { class: "sides" }, ...SIDES.map(([side, heading, meaning]) =>
        el("section", { class: side },
          el("h3", {}, `${heading}: ${groups[side].length}`),
          el("p", { class: "hint" }, meaning, groups[side].length > limit && ` The nearest ${limit}:`),
          el("ol", {}, ...pickNearest(chosen, side, groups[side], limit).map((mark) => drawItem(chosen, side, mark))),
          groups[side].length > limit && el("button", { type: "button", class: "more", click: () => choose(chosen, limit * 5) }, "Show more")))),
      el("p", { class: "hint" },
        "The clocks count every event and every message between members. What a client carries from one member to another is not seen.",
        restarted && " A member that restarts begins with new clocks, so events of its two processes can seem concurrent."),
    );
    if (!dialog.open) dialog.showModal();
    title.focus();
  };

  dialog.addEventListener("close", () => dialog.remove());
  dialog.addEventListener("click", ({ target, clientX: x, clientY: y }) => {
    const { left, right, top, bottom } = dialog.getBoundingClientRect();
    if (target === dialog && (x < left || x > right || y < top || y > bottom)) dialog.close();
  });
  document.body.append(dialog);
  choose(first as StampedMark);
}
