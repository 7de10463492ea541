/** A run at the student's own pace: play, pause, a step forward, a step back. */

import { el, setText, setAttribute } from "../ui/dom.ts";
import { drawChart, formatSeconds } from "./chart.ts";
import type { Run } from "./documents.ts";
import { drawFigure } from "./mechanism/figures.ts";
import { drawState } from "./mechanism/state.ts";
import { Picture } from "./picture.ts";

/** While it plays, a step stays for as long as it takes to read. */
const STEP_MS = 1400;
const LETTER_MS = 35;

export interface RunOptions {
  /** Distinguishes the run from another on the page. */
  name: string;
  /** The index of the step to begin with. */
  at?: number | "end";
  /** Called whenever a step shows. */
  onStep?: (index: number) => void;
  /** Called whenever the last step shows. */
  onLastStep?: () => void;
  /** Called when the forward button is pressed at the last step. */
  onContinue?: () => void;
  /** A run beside this one, whose charts get the same scale. */
  beside?: Run;
}

export class RunView {
  readonly root: HTMLElement;
  readonly #picture: Picture;
  readonly #when = el("span", { class: "when" });
  readonly #text = el("span");
  readonly #back = el("button", { type: "button", click: () => this.#goToStep(this.#index - 1) }, "← Back");
  readonly #next = el("button", { type: "button", class: "primary forward", click: () => this.#forward() });
  readonly #play = el("button", { type: "button", class: "play", click: () => this.#toggle() }, "Play");
  readonly #slider: HTMLInputElement;
  readonly #state = el("div", { class: "state" });
  readonly #charts = el("div", { class: "charts" });
  readonly #log = el("ol");
  #index = 0;
  #furthest = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly run: Run, private readonly options: RunOptions) {
    const last = run.steps.length - 1;
    this.#picture = new Picture(run.steps);
    this.#slider = el("input", { type: "range", min: 0, max: last, "aria-label": `Step of: ${options.name}`, input: () => this.#goToStep(this.#slider.valueAsNumber) });
    this.root = el("div", { class: "run-view", role: "group", "aria-label": options.name, keydown: (event: KeyboardEvent) => this.#onKeyDown(event) },
      el("div", { class: "narration" },
        el("div", { class: "controls" }, this.#back, this.#next, this.#play, this.#slider),
        el("p", { class: "caption", "aria-live": "polite", "aria-atomic": "true" }, this.#when, this.#text)),
      el("div", { class: "scene" }, this.#picture.root),
      run.steps.some(({ state }) => state?.length) && this.#state,
      el("div", { class: "record" }, this.#charts,
        el("details", { class: "log", open: !options.beside }, el("summary", {}, "The steps so far"), this.#log)));
    this.#show(options.at === "end" ? last : Math.min(options.at ?? 0, last));
  }

  /** Draws the picture now, and not with the next frame. The view must be on the page. */
  draw(): void {
    this.#picture.show(this.#index);
  }

  focus(): void {
    this.#next.focus({ preventScroll: true });
  }

  #onKeyDown(event: KeyboardEvent): void {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    // The slider and a table that scrolls have their own use for the arrow keys.
    if (!direction || event.target === this.#slider || this.#state.contains(event.target as Node) || event.altKey || event.metaKey) return;
    event.preventDefault();
    this.#goToStep(this.#index + direction);
  }

  #forward(): void {
    if (this.#index === this.run.steps.length - 1) this.options.onContinue?.();
    else this.#goToStep(this.#index + 1);
  }

  #goToStep(index: number): void {
    this.#pause();
    if (index >= 0 && index < this.run.steps.length) this.#show(index);
  }

  #toggle(): void {
    if (this.#timer) return this.#pause();
    setText(this.#play, "Pause");
    this.#playFrom((this.#index + 1) % this.run.steps.length);
  }

  #playFrom(index: number): void {
    this.#show(index);
    if (index === this.run.steps.length - 1 || !this.root.isConnected) return this.#pause();
    this.#timer = setTimeout(() => this.#playFrom(index + 1), STEP_MS + LETTER_MS * this.#text.textContent.length);
  }

  #pause(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    setText(this.#play, "Play");
  }

  #show(index: number): void {
    const { steps, series = [] } = this.run;
    const step = steps[index];
    if (!step) return;
    // The runs of exercises have no time.
    const spanMs = steps.at(-1)?.atMs ?? 0;
    this.#index = index;
    this.#furthest = Math.max(this.#furthest, index);
    this.#slider.valueAsNumber = index;
    setAttribute(this.#slider, "aria-valuetext", `${index + 1} of ${steps.length}`);
    // A disabled button would lose the keyboard's focus.
    setAttribute(this.#back, "aria-disabled", String(index === 0));
    const atEnd = index === steps.length - 1;
    setAttribute(this.#next, "aria-disabled", String(atEnd && !this.options.onContinue));
    setText(this.#next, atEnd && this.options.onContinue ? "Continue ↓" : "Next step →");
    setText(this.#when, `Step ${index + 1} of ${steps.length}${spanMs ? `, at ${formatSeconds(step.atMs, spanMs)}` : ""}`);
    setText(this.#text, step.text);
    this.#picture.show(index);
    this.#state.replaceChildren(drawState(step.state, steps[index - 1]?.state, drawFigure));
    this.#charts.replaceChildren(...series.map((ownSeries) => {
      const other = this.options.beside?.series?.find(({ title }) => title === ownSeries.title);
      return drawChart(ownSeries, steps, index, !!other, Math.max(0, ...(other?.points ?? []).map(([, value]) => value)));
    }));
    for (const [position, { atMs, text }] of steps.slice(0, this.#furthest + 1).entries()) {
      const line = this.#log.children[position] ?? this.#log.appendChild(el("li", {},
        el("button", { type: "button", click: () => this.#goToStep(position) },
          el("span", { class: "when" }, spanMs ? formatSeconds(atMs, spanMs) : `Step ${position + 1}`), el("span", {}, text))));
      setAttribute(line, "aria-current", position === index && "step");
    }
    const current = this.#log.children[index] as HTMLElement;
    this.#log.scrollTop = current.offsetTop - this.#log.clientHeight / 2;
    this.options.onStep?.(index);
    if (atEnd) this.options.onLastStep?.();
  }
}
