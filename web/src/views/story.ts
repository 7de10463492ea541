/** The run in words (phase, what it expects, verdict), and what happened lately. */

import { HINT, showOrder } from "./causality.ts";
import type { Mark, Run } from "../model/contract.ts";
import { el, set, show } from "../ui/dom.ts";
import { happened } from "../model/happened.ts";
import type { History } from "../model/history.ts";
import { drawLesson, verdictBadge } from "./lesson.ts";
import { located } from "../model/namespaces.ts";
import { findParents } from "../model/nesting.ts";
import { currentRun } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { moment, plain, span } from "../model/words.ts";

const SIGNS = { pass: "✓", fail: "✗", unknown: "?" } as const;

export class Story {
  readonly root: HTMLElement;
  readonly #run = el("section", { class: "card run", "aria-label": "Run", hidden: true });
  readonly #log = el("ol");
  readonly #scroll = el("div", { class: "scroll", tabindex: 0, role: "log", "aria-label": "What happened" }, this.#log);
  readonly #hint = el("p", { class: "hint", hidden: true }, HINT);
  #marks: readonly Mark[] = [];
  readonly #details = el("input", { type: "checkbox" });

  /** Whether past runs can be played at this address. */
  replays = false;
  /** Whether several namespaces are shown, so that each line has to name its own. */
  named = false;
  /** When the load began, from which the run's sentences count. */
  loadMs: number | undefined;

  constructor() {
    this.root = el(
      "div", { class: "story" }, this.#run,
      el("section", { class: "card events" },
        el("header", {}, el("h2", {}, "What happened"), el("label", {}, this.#details, " details")),
        this.#hint, this.#scroll),
    );
  }

  /** Tells it from another on the same page. */
  name(called: string): void {
    set(this.#run, "aria-label", `Run, ${called}`);
    set(this.#scroll, "aria-label", `What happened, ${called}`);
  }

  update(state: State, { marks, faults, systems }: History, atMs: number, zeroMs: number): void {
    const run = currentRun(state);
    this.#run.hidden = !run;
    if (run) show(this.#run, JSON.stringify([run, this.named, run.endedMs ? 0 : Math.floor(atMs / 1000)]), () => this.#describe(run, atMs, zeroMs));
    const details = this.#details.checked;
    const recent = happened(state, marks, faults.values(), atMs, details, new Set(findParents(systems.values()).keys()));
    const last = recent[0];
    this.#marks = marks;
    this.#hint.hidden = !recent.find((mark) => mark.member)?.clocks;
    const words = (mark: Mark): HTMLElement => {
      const text = el("span", {}, located(mark.message, mark.of, this.named));
      const click = (): void => showOrder(mark, () => this.#marks, (ms) => moment(ms, zeroMs, 3));
      return mark.clocks ? el("button", { type: "button", class: "event", "aria-haspopup": "dialog", click }, text) : text;
    };
    show(this.#log, JSON.stringify([last?.atMs, last?.message, details, recent.length, this.named]), () =>
      recent.map((mark) =>
        el("li", { class: `${mark.weight ?? "news"} ${mark.event}` },
          el("time", {}, moment(mark.atMs, zeroMs, 1)), " ", words(mark)),
      ),
    );
  }

  #describe(run: Run, atMs: number, zeroMs: number): HTMLElement[] {
    const phases = (run.phases ?? []).map((phase) => {
      const now = phase.endedMs === undefined && !run.endedMs;
      const took = span(Math.max(0, (phase.endedMs ?? atMs) - phase.beganMs));
      return el("li", { class: now ? "now" : "", "aria-current": now ? "step" : null }, plain(phase.name), el("small", {}, ` ${took}`));
    });
    const links = Object.keys(run.files ?? {}).sort((a, b) => Number(b === "report.html") - Number(a === "report.html"))
      .map((name) => el("a", { href: `v1/runs/${encodeURIComponent(run.id)}/artifacts/${encodeURIComponent(name)}` }, name));
    const reasons = (run.reasons ?? []).map((text) => el("p", { class: "reason" }, text));
    const lesson = run.lesson ? [drawLesson(run.lesson, run.tiles)] : [];
    const parts = [
      el("header", {}, el("h2", {}, run.title || run.name, this.named && el("small", {}, ` in ${run.namespace}`)),
        run.verdict ? verdictBadge(run.verdict, run.lesson) : el("strong", { class: "verdict" }, plain(run.phase ?? ""))),
      // Why a run is Inconclusive comes before all that it cannot vouch for. A Fail's lesson already says what broke.
      ...(run.verdict === "Inconclusive" ? [...reasons, ...lesson] : [...lesson, ...reasons]),
      el("ol", { class: "phases", "aria-label": "Phases" }, ...phases),
      ...conditions(run),
    ];
    if (run.story?.length) {
      const offset = this.loadMs !== undefined && this.loadMs !== zeroMs
        && el("p", { class: "legend" }, `These times count from the start of the load, at ${moment(this.loadMs, zeroMs, 1)} on the timeline.`);
      parts.push(el("details", {}, el("summary", {}, "The run in sentences"), offset, ...run.story.map((text) => el("p", {}, text))));
    }
    if (run.verdict && links.length) {
      const again = this.replays && el("a", { class: "again", href: `?run=${encodeURIComponent(run.id)}` }, "Play it again");
      parts.push(el("p", { class: "links" }, ...(again ? [again] : []), ...links));
    }
    return parts;
  }
}

/** Before the verdict: what the scenario is meant to show, and what must hold. After it: each check's result. */
function conditions({ checks = [], expects = [], intended = {}, meanings = {} }: Run): HTMLElement[] {
  const meaning = (name: string): HTMLElement | false => !!meanings[name] && el("small", { class: "meaning" }, meanings[name]);
  const list = (title: string, items: HTMLElement[]): HTMLElement[] =>
    items.length ? [el("h3", {}, title), el("ul", { class: "checks" }, ...items)] : [];
  if (checks.length) {
    return list("What was checked", checks.map(({ name, result, message, shown }) => {
      const title = shown ? `shown: ${intended[name] ?? plain(name)}` : plain(name);
      return el("li", { class: shown ? "shown" : result }, el("b", {}, `${SIGNS[result]} ${title}`), !shown && meaning(name), message && el("small", {}, message));
    }));
  }
  return [
    ...list("What it is meant to show", expects.filter((text) => text in intended).map((text) => el("li", { class: "shown" }, el("b", {}, `○ ${intended[text]}`)))),
    ...list("What must hold", expects.filter((text) => !(text in intended)).map((text) => el("li", {}, el("b", {}, `○ ${plain(text)}`), meaning(text)))),
  ];
}
