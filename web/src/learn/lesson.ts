/** A lesson's seven steps. Each appears below the one before, so the run can be watched again at any time. */

import { drawCommand, drawLabCommand } from "../ui/command.ts";
import { el, setAttribute } from "../ui/dom.ts";
import type { Control, Entry, Opening, Played, Reply, Run, Settings, SideBySide } from "./documents.ts";
import { drawEnding } from "./ending.ts";
import { makeLessonLink, MAX_SEED, toLinkSettings } from "./link.ts";
import { drawInline, drawProblem } from "./widgets.ts";
import { Picture } from "./picture.ts";
import { progress } from "./progress.ts";
import type { Place } from "./progress.ts";
import { RunView } from "./run-view.ts";
import type { Runner, Source } from "./source.ts";

const STEPS = ["The situation", "Your prediction", "Watch the run", "What you saw", "Why", "Change one thing", "In an interview"];

type Child = Node | false | undefined;

const drawParagraphs = (texts: string[]): HTMLElement[] => texts.map((text) => el("p", {}, ...drawInline(text)));
const drawHint = (text: string): HTMLElement => el("p", { class: "hint" }, text);

function scrollToStep(section: HTMLElement): void {
  section.querySelector("h2")?.focus({ preventScroll: true });
  section.scrollIntoView({ block: "start" });
}

/** Draws a button that removes itself when it is pressed. */
function drawContinueButton(title: string, onClick: () => void): HTMLElement {
  const button = el("button", { type: "button", class: "primary onward", click: () => (button.remove(), onClick()) }, title);
  return button;
}

/** Draws a question with a button for each answer. Only the first press counts. */
function drawAnswers(question: string, texts: string[], onAnswer: (index: number, buttons: HTMLElement[]) => void): HTMLElement {
  let isOpen = true;
  const choose = (index: number): void => {
    if (!isOpen) return;
    isOpen = false;
    for (const [position, button] of buttons.entries()) {
      setAttribute(button, "aria-disabled", "true");
      setAttribute(button, "aria-pressed", String(position === index));
    }
    onAnswer(index, buttons);
  };
  const buttons = texts.map((text, index) => el("button", { type: "button", click: () => choose(index) }, el("span", {}, ...drawInline(text))));
  return el("fieldset", { class: "answers" }, el("legend", {}, ...drawInline(question)), ...buttons);
}

/** Marks the right answer, and the chosen one if it is wrong. If the run fits no answer, none is marked. */
function markAnswers(buttons: HTMLElement[], replies: Reply[], chosen: number): void {
  buttons.forEach((button, index) => button.classList.toggle("right", !!replies[index]?.right));
  buttons[chosen]?.classList.toggle("wrong", !replies[chosen]?.right && replies.some(({ right }) => right));
}

function describeOrigin({ origin: describeOrigin, seed, steps, programs = {} }: Run): string {
  const servers = [...new Set(Object.values(programs))].join(", ");
  if (describeOrigin === "simulated" && !steps.at(-1)?.atMs) return "This run has just been computed from a model, in which nothing is random.";
  if (describeOrigin === "simulated") return `The simulator ran the real protocol, with seed ${seed}. Its times are simulated.`;
  const on = `on real processes${servers && ` (${servers})`}`;
  return describeOrigin === "recorded" ? `This is a recording of a run ${on}.` : `This has just run in your lab, ${on}.`;
}

function drawTable({ heading, rows }: SideBySide): HTMLElement {
  return el("table", { class: "facts" },
    el("thead", {}, el("tr", {}, ...[heading.title, heading.first, heading.second].map((text) => el("th", { scope: "col" }, text)))),
    el("tbody", {}, ...rows.map(({ title, first, second, differs }) =>
      el("tr", { class: differs && "differs" }, el("th", { scope: "row" }, title), el("td", {}, first), el("td", {}, second)))));
}

export class LessonView {
  readonly root = el("div", { class: "lesson" });
  readonly #steps = el("div", { class: "steps" });
  readonly #runners: Runner[];
  readonly #again = el("button", { type: "button", class: "again", hidden: true, click: () => this.#restart(location.hash) }, "Start this lesson again");
  #place: Place;
  /** Resolves when the run that the student has asked for last is on the page. */
  #shown: Promise<void> = Promise.resolve();

  constructor(
    private readonly source: Source, private readonly opening: Opening, private readonly seed: number,
    private readonly next: Entry | undefined, private readonly firstPath: string[], private readonly signal: AbortSignal,
  ) {
    this.#runners = source.listRunners(opening);
    const link = makeLessonLink(opening.name, toLinkSettings(opening.controls, opening.settings), opening.source === "simulated" ? seed : undefined);
    const saved = progress.getPlace(opening.name);
    this.#place = saved?.link === link ? saved : { link, step: 1, prediction: 0 };
    // Another live run may end differently, so only the prediction still applies.
    if (this.#place.isLive) this.#place = { link, step: 3, prediction: this.#place.prediction };
    this.root.append(this.#steps, this.#again, this.#drawSettings());
    const picture = new Picture([{ atMs: 0, text: "", members: opening.members, cut: opening.cut }]);
    this.#addStep(1, el("div", { class: "situation" }, el("div", { class: "text" }, ...drawParagraphs(opening.situation)), picture.root));

    const running = el("div");
    const run = this.#obtainRun(running, opening.settings, this.#runners.filter(({ isLive }) => !isLive || this.#place.frame === undefined));
    this.#addStep(2, drawAnswers(opening.question, opening.answers, (index) => {
      this.#keep({ prediction: index });
      this.#again.hidden = false;
      const section = this.#addStep(3, running);
      scrollToStep(section);
      this.#shown = run.then(([played, runner]) => this.#showRun(section, played, runner));
    }), drawHint("Choose what you expect. Nothing is scored: a wrong guess teaches as much as a right one."));
    // A run can be drawn only once this view is on the page.
    if (this.#place.step > 2) setTimeout(() => void this.#resume(this.#place));
  }

  /** Repeats the student's choices up to their place. The same settings and seed give the same run. */
  async #resume({ step, prediction, observation, comparison }: Place): Promise<void> {
    const presses: [selector: string, index: number | undefined][] = [
      ["[data-step='2'] .answers button", prediction],
      ["[data-step='4'] .answers button", observation],
      ["[data-step='4'] .onward", step >= 5 ? 0 : undefined],
      ["[data-step='5'] .onward", step >= 6 ? 0 : undefined],
      ["[data-step='6'] > .buttons button", comparison],
      ["[data-step='6'] .onward", step >= 7 ? 0 : undefined],
    ];
    for (const [selector, index] of presses) {
      if (index === undefined || this.signal.aborted) return;
      this.#steps.querySelectorAll<HTMLElement>(selector)[index]?.click();
      await this.#shown;
      if (!this.signal.aborted) scrollToStep(this.#steps.lastElementChild as HTMLElement);
    }
  }

  #keep(change: Partial<Place>): void {
    this.#place = { ...this.#place, ...change };
    // A run that arrives late must not bring back a place that the student has given up.
    if (!this.signal.aborted) progress.savePlace(this.opening.name, this.#place);
  }

  #restart(link: string): void {
    progress.savePlace(this.opening.name, undefined);
    if (link === location.hash) dispatchEvent(new HashChangeEvent("hashchange"));
    else location.hash = link;
  }

  #addStep(number: number, ...children: Child[]): HTMLElement {
    if (number > 2) this.#keep({ step: Math.max(number, this.#place.step) });
    const heading = el("h2", { tabindex: -1 }, el("span", { class: "number" }, `${number}/${STEPS.length}`), " ", STEPS[number - 1]);
    return this.#steps.appendChild(el("section", { class: "card", "data-step": number }, heading, ...children));
  }

  /** Gets a run, showing its progress in `container`. With several runners the student chooses. After a failure all are offered again. */
  #obtainRun(container: HTMLElement, settings: Settings, runners: Runner[]): Promise<[Played, Runner]> {
    return new Promise((resolve) => {
      const drawButtons = (offered: Runner[]): HTMLElement => el("div", { class: "buttons" }, ...offered.map((runner, index) =>
        el("button", { type: "button", class: !index && "primary", click: () => void start(runner) }, runner.title)));
      const start = async (runner: Runner): Promise<void> => {
        if (container.contains(document.activeElement)) container.closest("section")?.querySelector("h2")?.focus({ preventScroll: true });
        const progressArea = el("div", { class: "meanwhile" });
        container.replaceChildren(progressArea);
        try {
          const played = await runner.run({ opening: this.opening, settings, seed: this.seed, progressArea, signal: this.signal });
          // Not `remove`: if the run ends before the prediction, its container is added to the page afterwards.
          container.replaceChildren();
          resolve([played, runner]);
        } catch (error) {
          container.replaceChildren(drawProblem((error as Error).message), drawButtons(this.#runners));
        }
      };
      if (runners.length === 1) void start(runners[0] as Runner);
      else container.replaceChildren(drawButtons(runners));
    });
  }

  #showRun(section: HTMLElement, played: Played, runner: Runner): void {
    let observationStep: HTMLElement | undefined;
    const getObservationStep = (): HTMLElement => (observationStep ??= this.#askObservation(played, runner));
    const view = new RunView(played.run, {
      name: "The run", at: this.#place.frame, onStep: (frame) => this.#keep({ frame, isLive: runner.isLive }),
      onLastStep: getObservationStep, onContinue: () => scrollToStep(getObservationStep()),
    });
    if (this.#place.step > 3) getObservationStep();
    const recorded = played.run.origin === "recorded" && this.opening.command;
    section.append(view.root, drawHint(describeOrigin(played.run) + (recorded ? " With the lab installed, this command runs it live:" : "")));
    if (recorded) section.append(drawLabCommand(recorded));
    // The page can scroll only as far as it is long, and the picture makes it longer.
    view.draw();
    if (!section.contains(document.activeElement)) return;
    section.scrollIntoView({ block: "start" });
    view.focus();
  }

  #askObservation(played: Played, runner: Runner): HTMLElement {
    const { question, observations } = played.outcome;
    const reply = el("div", { role: "status" });
    const section = this.#addStep(4, drawAnswers(question, observations.map(({ text }) => text), (index, buttons) => {
      const { right, paragraphs: texts } = observations[index] as Reply;
      this.#keep({ observation: index });
      markAnswers(buttons, observations, index);
      reply.append(el("div", { class: right ? "reply right" : "reply" }, ...drawParagraphs(texts)));
      const button = section.appendChild(drawContinueButton("Explain it", () => this.#explain(played, runner)));
      button.scrollIntoView({ block: "nearest" });
    }), reply);
    return section;
  }

  #explain(played: Played, runner: Runner): void {
    const { predictions } = played.outcome;
    const chosen = predictions[this.#place.prediction] as Reply;
    markAnswers([...this.#steps.querySelectorAll<HTMLElement>("[data-step='2'] .answers button")], predictions, this.#place.prediction);
    const right = !chosen.right && predictions.find((prediction) => prediction.right);
    scrollToStep(this.#addStep(5, el("div", { class: `text explanation${chosen.right ? " right" : ""}${right ? " wrong" : ""}` }, ...drawParagraphs(chosen.paragraphs)),
      right && el("p", { class: "text reply right" }, "The answer that fits this run: ", ...drawInline(right.text)),
      drawContinueButton("Change one thing", () => this.#offerChange(played, runner))));
  }

  #offerChange(played: Played, runner: Runner): void {
    const { controls, settings, otherSettings, invitation } = this.opening;
    const { name, title, options } = controls[0] as Control;
    const result = el("div");
    let finish: HTMLElement | undefined;
    const compare = async (value: Settings[string], button: HTMLElement): Promise<void> => {
      if (button.getAttribute("aria-pressed") === "true") return;
      for (const other of buttons) setAttribute(other, "aria-pressed", String(other === button));
      this.#keep({ comparison: buttons.indexOf(button) });
      // The result of an earlier choice may still arrive. It then goes into a container that is no longer shown.
      const running = el("div");
      const container = el("div", {}, running);
      result.replaceChildren(container);
      const [other] = await this.#obtainRun(running, { ...settings, [name]: value }, [runner]);
      try {
        container.append(...this.#drawSideBySide(await this.source.compare(this.opening, played.run, other.run), played.run, other.run));
      } catch (error) {
        setAttribute(button, "aria-pressed", "false");
        container.append(drawProblem((error as Error).message));
      }
      finish ??= section.appendChild(drawContinueButton("How to say it in an interview", () => this.#finish(played)));
    };
    const buttons = options.filter(({ value }) => value !== settings[name]).map(({ value, label }) => {
      const button: HTMLElement = el("button", {
        type: "button", class: value === otherSettings[name] && "primary", click: () => (this.#shown = compare(value, button)),
      }, `Run with: ${label}`);
      return button;
    });
    const before = options.find(({ value }) => value === settings[name])?.label;
    const section = this.#addStep(6, el("div", { class: "text" }, ...drawParagraphs([invitation])),
      drawHint(`The run above had “${title}: ${before}”.`), el("div", { class: "buttons" }, ...buttons), result);
    scrollToStep(section);
  }

  #drawSideBySide(compared: SideBySide, run: Run, other: Run): HTMLElement[] {
    const [first, second] = compared.swapped ? [other, run] : [run, other];
    const drawSide = (sideRun: Run, beside: Run, label: string): HTMLElement => {
      const name = `${compared.heading.title}: ${label}`;
      return el("div", {}, el("h3", {}, name, el("small", {}, sideRun === run ? " the run that you watched" : " the new run")), new RunView(sideRun, { name, beside }).root);
    };
    // After a failed run the student may choose another way to run.
    const originWarning = run.origin === other.origin ? [] :
      [drawHint(`One run is ${run.origin} and the other ${other.origin}, so their numbers differ by more than this setting.`)];
    return [
      ...originWarning,
      el("div", { class: "comparison", role: "status" }, drawTable(compared), el("div", { class: "text" }, ...drawParagraphs(compared.paragraphs))),
      el("div", { class: "both" }, drawSide(first, second, compared.heading.first), drawSide(second, first, compared.heading.second)),
    ];
  }

  #finish({ outcome }: Played): void {
    progress.markDone("lesson", this.opening.name);
    const pathDone = this.firstPath.includes(this.opening.name) && this.firstPath.every((name) => progress.isDone("lesson", name));
    scrollToStep(this.#addStep(7, el("div", { class: "text" },
      el("blockquote", {}, ...drawParagraphs(outcome.interview)),
      el("h3", {}, "Where the usual answer is too simple"), ...drawParagraphs([outcome.tooSimple])),
    drawEnding(this.opening.ending, this.source),
    el("div", { class: "buttons finished" }, el("strong", {}, pathDone ? "✓ Lesson done, and with it the whole first path" : "✓ Lesson done"),
      this.next && el("a", { class: "primary", href: makeLessonLink(this.next.name) }, `Next: ${this.next.title}`), el("a", { href: "#" }, "All lessons"))));
  }

  /** Draws the form for any setting and seed, the link that leads to them, and the command for real processes. */
  #drawSettings(): HTMLElement {
    const { name, controls, settings, source, command: live, notLive } = this.opening;
    const spelled = toLinkSettings(controls, settings);
    const selects = controls.map((control) => el("select", { name: control.name }, ...control.options.map((option) =>
      el("option", { value: option.spelled, selected: option.spelled === spelled[control.name] }, option.label))));
    const seed = source === "simulated" && el("input", { type: "number", min: 0, max: MAX_SEED, required: true, value: this.seed });
    const getChosenLink = (): string => makeLessonLink(name, Object.fromEntries(selects.map((select) => [select.name, select.value])),
      seed ? (seed.validity.valid ? seed.valueAsNumber : this.seed) : undefined);
    const handout = el("div", { class: "handout" });
    const showLink = (): void => handout.replaceChildren(drawCommand(new URL(getChosenLink(), location.href).href));
    showLink();
    const restart = (event: Event): void => {
      event.preventDefault();
      this.#restart(getChosenLink());
    };
    return el("details", { class: "card settings" }, el("summary", {}, "Other settings, a link to hand out, and real processes"),
      el("form", { submit: restart, input: showLink },
        ...selects.map((select, index) => el("label", {}, controls[index]?.title, select)),
        seed && el("label", {}, "Seed (decides all that is random)", seed),
        el("button", { type: "submit" }, "Start the lesson with these")),
      el("p", {}, "This link leads to the lesson with these settings:"),
      handout,
      el("p", {}, live ? "With the lab installed, this takes it on real processes in a terminal:" : `It runs only in the simulator. ${notLive}`),
      !!live && drawLabCommand(live));
  }
}
