/** A dialog for one event: what happened before it, what after it, and what is concurrent with it. */

import { memberOf, misleads, nearest, sides, vectorText } from "../model/causality.ts";
import type { Side, Stamped } from "../model/causality.ts";
import type { Mark, Stamp } from "../model/contract.ts";
import { el } from "../ui/dom.ts";

export const HINT = "Click an underlined event to see what happened before it, after it and concurrently.";
const LISTED = 7;
const SIDES: readonly (readonly [Side, string, string])[] = [
  ["before", "Happened before it", "Messages lead from these to it, so they may have caused it."],
  ["concurrent", "Concurrent with it", "Neither could know of the other, whichever came first."],
  ["after", "Happened after it", "Messages lead from it to these, so it may have caused them."],
];

const wall = ({ wallTime }: Stamp): string => wallTime?.slice(11, 23) ?? "";

/** `marks` gives the events known by now; `time` words a moment as the list that was clicked does. */
export function showOrder(first: Mark, marks: () => readonly Mark[], time: (ms: number) => string): void {
  const dialog = el("dialog", { class: "card order", "aria-label": "Order of events" });

  const item = (chosen: Stamped, side: Side, mark: Stamped): HTMLElement =>
    el("li", {},
      el("button", { type: "button", class: "event", click: () => choose(mark) }, mark.message),
      el("small", {}, `${time(mark.atMs)} · Lamport time ${mark.clocks.lamport}`,
        misleads(chosen.clocks, side, mark.clocks)
          && el("b", {}, ` · its wall clock says ${side === "before" ? "later" : "earlier"}: ${wall(mark.clocks)}`)));

  const choose = (chosen: Stamped, listed = LISTED): void => {
    const { clocks } = chosen;
    const found = sides(chosen, marks());
    const restarted = found.concurrent.some((mark) => memberOf(mark.clocks.host) === memberOf(clocks.host));
    const title = el("h2", { tabindex: -1 }, chosen.message);
    dialog.replaceChildren(
      el("header", {}, title, el("button", { type: "button", click: () => dialog.close() }, "Close")),
      el("p", { class: "hint" },
        `At ${time(chosen.atMs)}. Its wall clock showed ${wall(clocks)} UTC. Lamport time ${clocks.lamport}. Vector clock [${vectorText(clocks)}].`),
      el("div", { class: "sides" }, ...SIDES.map(([side, heading, meaning]) =>
        el("section", { class: side },
          el("h3", {}, `${heading}: ${found[side].length}`),
          el("p", { class: "hint" }, meaning, found[side].length > listed && ` The nearest ${listed}:`),
          el("ol", {}, ...nearest(chosen, side, found[side], listed).map((mark) => item(chosen, side, mark))),
          found[side].length > listed && el("button", { type: "button", class: "more", click: () => choose(chosen, listed * 5) }, "Show more")))),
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
  choose(first as Stamped);
}
