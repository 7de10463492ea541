/** The cards that describe the run (phase, expectations, verdict) and list the recent events. */

import { HINT, showCausalOrder } from "./causality.ts";
import type { Mark, Run } from "../model/contract.ts";
import { drawSentence, el, setAttribute, setText, renderIfChanged } from "../ui/dom.ts";
import { listRecentEvents } from "../model/event-log.ts";
import type { History } from "../model/history.ts";
import { drawSummary, drawVerdictBadge } from "./summary.ts";
import { prefixNamespace } from "../model/namespaces.ts";
import { findParents } from "../model/nesting.ts";
import { findCurrentRun } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { formatTime, humanize, formatDuration } from "../model/format.ts";

const SIGNS = { pass: "✓", fail: "✗", unknown: "?" } as const;
/** The key under which a tab remembers the run whose card was closed. */
const CLOSED_RUN = "faultlab-closed-run";

export class Story {
  readonly root: HTMLElement;
  readonly #run = el("section", { class: "card run", "aria-label": "Run", hidden: true });
  readonly #log = el("ol");
  readonly #scroll = el("div", { class: "scroll", tabindex: 0, role: "log", "aria-label": "What happened" }, this.#log);
  readonly #hint = el("p", { class: "hint", hidden: true }, HINT);
  #marks: readonly Mark[] = [];
  readonly #details = el("input", { type: "checkbox" });

  /** Whether this is the live page, where a finished run can be closed or replayed. */
  isLive = false;
  /** Whether several namespaces are shown, so that each line has to name its own. */
  showsNamespaces = false;
  /** When the load began. The times in the run's story count from then. */
  loadMs: number | undefined;

  constructor() {
    this.root = el(
      "div", { class: "story" }, this.#run,
      el("section", { class: "card events" },
        el("header", {}, el("h2", {}, "What happened"), el("label", {}, this.#details, " details")),
        this.#hint, this.#scroll),
    );
  }

  /** Labels the cards, to distinguish them from those of another run on the page. */
  setLabel(label: string): void {
    setAttribute(this.#run, "aria-label", `Run, ${label}`);
    setAttribute(this.#scroll, "aria-label", `What happened, ${label}`);
  }

  /** Returns whether the user has closed this run's card. */
  isClosed(run: Run): boolean {
    return this.isLive && !!run.verdict && sessionStorage.getItem(CLOSED_RUN) === run.id;
  }

  update(state: State, { marks, faults, systems }: History, atMs: number, zeroMs: number): void {
    const run = findCurrentRun(state);
    this.#run.hidden = !run || this.isClosed(run);
    if (run) renderIfChanged(this.#run, JSON.stringify([run, this.showsNamespaces, run.endedMs ? 0 : Math.floor(atMs / 1000)]), () => this.#drawRun(run, atMs, zeroMs));
    const details = this.#details.checked;
    const recent = listRecentEvents(state, marks, faults.values(), atMs, details, new Set(findParents(systems.values()).keys()));
    const last = recent[0];
    this.#marks = marks;
    this.#hint.hidden = !recent.find((mark) => mark.member)?.clocks;
    const drawMessage = (mark: Mark): HTMLElement => {
      const text = el("span", {}, ...drawSentence(prefixNamespace(mark.message, mark.of, this.showsNamespaces)));
      const click = (): void => showCausalOrder(mark, () => this.#marks, (ms) => formatTime(ms, zeroMs, 3));
      return mark.clocks ? el("button", { type: "button", class: "event", "aria-haspopup": "dialog", click }, text) : text;
    };
    renderIfChanged(this.#log, JSON.stringify([last?.atMs, last?.message, details, recent.length, this.showsNamespaces]), () =>
      recent.map((mark) =>
        el("li", { class: `${mark.weight ?? "news"} ${mark.event}` },
          el("time", {}, formatTime(mark.atMs, zeroMs, 1)), " ", drawMessage(mark)),
      ),
    );
  }

  #drawRun(run: Run, atMs: number, zeroMs: number): HTMLElement[] {
    const phases = (run.phases ?? []).map((phase) => {
      const isCurrent = phase.endedMs === undefined && !run.endedMs;
      const duration = formatDuration(Math.max(0, (phase.endedMs ?? atMs) - phase.beganMs));
      return el("li", { class: isCurrent ? "now" : "", "aria-current": isCurrent ? "step" : null }, humanize(phase.name), el("small", {}, ` ${duration}`));
    });
    const links = Object.keys(run.files ?? {}).sort((a, b) => Number(b === "report.html") - Number(a === "report.html"))
      .map((name) => el("a", { href: `v1/runs/${encodeURIComponent(run.id)}/artifacts/${encodeURIComponent(name)}` }, name));
    const reasons = (run.reasons ?? []).map((text) => el("p", { class: "reason" }, text));
    const summary = run.lesson ? [drawSummary(run.lesson, run.tiles, run.runWith)] : [];
    const children = [
      el("header", {}, el("h2", {}, run.title || run.name, this.showsNamespaces && el("small", {}, ` in ${run.namespace}`)),
        run.verdict ? drawVerdictBadge(run.verdict, run.lesson) : el("strong", { class: "verdict" }, humanize(run.phase ?? "")),
        this.isLive && run.verdict && el("button", { type: "button", "aria-label": "Close this run", click: () => sessionStorage.setItem(CLOSED_RUN, run.id) }, "✕")),
      // An Inconclusive run's reasons come first, because they qualify its summary. A Fail's summary already says what broke.
      ...(run.verdict === "Inconclusive" ? [...reasons, ...summary] : [...summary, ...reasons]),
      el("ol", { class: "phases", "aria-label": "Phases" }, ...phases),
      ...drawChecks(run),
    ];
    if (run.story?.length) {
      const offset = this.loadMs !== undefined && this.loadMs !== zeroMs
        && el("p", { class: "legend" }, `These times count from the start of the load, at ${formatTime(this.loadMs, zeroMs, 1)} on the timeline.`);
      children.push(el("details", {}, el("summary", {}, "The run in sentences"), offset, ...run.story.map((text) => el("p", {}, text))));
    }
    if (run.verdict && links.length) {
      const replayLink = this.isLive && el("a", { class: "again", href: `?run=${encodeURIComponent(run.id)}` }, "Play it again");
      children.push(el("p", { class: "links" }, ...(replayLink ? [replayLink] : []), ...links));
    }
    if (run.verdict) children.push(this.#drawExpander());
    return children;
  }

  /** Draws the button that shows the rest of a finished run's card. Only a narrow page hides that. */
  #drawExpander(): HTMLElement {
    const toggle = (isExpanded?: boolean): void => setText(button, this.#run.classList.toggle("expanded", isExpanded) ? "Show less" : "Show more");
    const button = el("button", { type: "button", class: "expander as-link", click: () => toggle() });
    toggle(this.#run.classList.contains("expanded"));
    return button;
  }
}

/** Draws each check's result or, before the verdict, the expected anomalies and the checks that must pass. */
function drawChecks({ checks = [], expects = [], intended = {}, meanings = {} }: Run): HTMLElement[] {
  const drawMeaning = (name: string): HTMLElement | false => !!meanings[name] && el("small", { class: "meaning" }, meanings[name]);
  const drawList = (title: string, items: HTMLElement[]): HTMLElement[] =>
    items.length ? [el("h3", {}, title), el("ul", { class: "checks" }, ...items)] : [];
  if (checks.length) {
    return drawList("What was checked", checks.map(({ name, result, message, shown }) => {
      const title = shown ? `shown: ${intended[name] ?? humanize(name)}` : humanize(name);
      return el("li", { class: shown ? "shown" : result }, el("b", {}, `${SIGNS[result]} ${title}`), !shown && drawMeaning(name), message && el("small", {}, message));
    }));
  }
  return [
    ...drawList("What it is meant to show", expects.filter((text) => text in intended).map((text) => el("li", { class: "shown" }, el("b", {}, `○ ${intended[text]}`)))),
    ...drawList("What must hold", expects.filter((text) => !(text in intended)).map((text) => el("li", {}, el("b", {}, `○ ${humanize(text)}`), drawMeaning(text)))),
  ];
}
