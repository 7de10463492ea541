/** The list of past runs, from which the user replays one or compares two. */

import { el } from "../ui/dom.ts";
import { fetchPastRuns } from "../model/feed.ts";
import type { Panel } from "../ui/panel.ts";
import { drawVerdictBadge } from "./summary.ts";

const MAX_RUNS = 50;

export async function showPastRuns(panel: Panel, namespace?: string): Promise<void> {
  try {
    // The lab lists the oldest run first.
    const runs = (await fetchPastRuns()).filter((run) => run.verdict && (!namespace || run.namespace === namespace)).slice(-MAX_RUNS).reverse();
    const chosen = new Set<string>();
    const compareButton = el("button", { type: "button", disabled: true }, "Compare two");
    compareButton.addEventListener("click", () => {
      const [after = "", before = ""] = runs.map((run) => run.uid).filter((uid) => chosen.has(uid));
      location.search = `?run=${encodeURIComponent(before)}&with=${encodeURIComponent(after)}`;
    });
    const makeToggleHandler = (uid: string) => (event: Event): void => {
      if ((event.target as HTMLInputElement).checked) chosen.add(uid);
      else chosen.delete(uid);
      compareButton.disabled = chosen.size !== 2;
    };
    const lines = runs.map((run) =>
      el("li", {}, el("input", { type: "checkbox", "aria-label": `Compare ${run.title || run.name}`, change: makeToggleHandler(run.uid) }), " ",
        el("a", { href: `?run=${encodeURIComponent(run.uid)}` }, run.title || run.name), " ",
        drawVerdictBadge(run.verdict ?? "", run.lesson ?? undefined), run.lesson && el("p", {}, run.lesson.happened),
        el("small", {}, `In ${run.namespace}, ${run.startedAt ? new Date(run.startedAt).toLocaleString() : ""}`)),
    );
    panel.open("Past runs", runs.length ? el("ul", { class: "past" }, ...lines) : el("p", {}, "There are none yet."),
      runs.length > 1 && el("div", { class: "action-list" }, compareButton),
      el("p", { class: "links" }, el("a", { href: "runs" }, "All runs with their files")));
  } catch (error) {
    panel.open("Past runs", el("p", {}, `They cannot be listed: ${(error as Error).message}`));
  }
}
