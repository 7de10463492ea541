/** A lesson's seven steps. Each appears below the one before, so the run can be watched again at any time. */

import { command, labCommand } from "../ui/command.ts";
import { el, set } from "../ui/dom.ts";
import type { Control, Entry, Opening, Played, Reply, Run, Settings, SideBySide } from "./documents.ts";
import { drawEnding } from "./ending.ts";
import { lessonLink, MAX_SEED, spell } from "./link.ts";
import { inline } from "./parts.ts";
import { Picture } from "./picture.ts";
import { progress } from "./progress.ts";
import { RunView } from "./run-view.ts";
import type { Runner, Source } from "./source.ts";

const STEPS = ["The situation", "Your prediction", "Watch the run", "What you saw", "Why", "Change one thing", "In an interview"];

type Child = Node | false | undefined;

const paragraphs = (texts: string[]): HTMLElement[] => texts.map((text) => el("p", {}, ...inline(text)));
const hint = (text: string): HTMLElement => el("p", { class: "hint" }, text);

function goTo(section: HTMLElement): void {
  section.querySelector("h2")?.focus({ preventScroll: true });
  section.scrollIntoView({ block: "start" });
}

/** A button that is gone once it has been pressed. */
function onward(title: string, then: () => void): HTMLElement {
  const button = el("button", { type: "button", class: "primary onward", click: () => (button.remove(), then()) }, title);
  return button;
}

/** The first answer that is pressed counts. */
function answers(question: string, texts: string[], chosen: (index: number, buttons: HTMLElement[]) => void): HTMLElement {
  let open = true;
  const choose = (index: number): void => {
    if (!open) return;
    open = false;
    for (const [at, button] of buttons.entries()) {
      set(button, "aria-disabled", "true");
      set(button, "aria-pressed", String(at === index));
    }
    chosen(index, buttons);
  };
  const buttons = texts.map((text, index) => el("button", { type: "button", click: () => choose(index) }, el("span", {}, ...inline(text))));
  return el("fieldset", { class: "answers" }, el("legend", {}, ...inline(question)), ...buttons);
}

function origin({ origin, seed, programs = {} }: Run): string {
  const servers = [...new Set(Object.values(programs))].join(", ");
  if (origin === "simulated") return `The simulator has just run the real protocol, with seed ${seed}. Its times are simulated.`;
  const on = `on real processes${servers && ` (${servers})`}`;
  return origin === "recorded" ? `This is a recording of a run ${on}.` : `This has just run in your lab, ${on}.`;
}

function table({ heading, rows }: SideBySide): HTMLElement {
  return el("table", { class: "facts" },
    el("thead", {}, el("tr", {}, ...[heading.title, heading.first, heading.second].map((text) => el("th", { scope: "col" }, text)))),
    el("tbody", {}, ...rows.map(({ title, first, second, differs }) =>
      el("tr", { class: differs && "differs" }, el("th", { scope: "row" }, title), el("td", {}, first), el("td", {}, second)))));
}

export class LessonView {
  readonly root = el("div", { class: "lesson" });
  readonly #steps = el("div", { class: "steps" });
  readonly #runners: Runner[];
  #prediction = 0;

  constructor(
    private readonly source: Source, private readonly opening: Opening, private readonly seed: number,
    private readonly next: Entry | undefined, private readonly firstPath: string[], private readonly signal: AbortSignal,
  ) {
    this.#runners = source.runners(opening);
    this.root.append(this.#steps, this.#settings());
    const picture = new Picture([{ atMs: 0, text: "", members: opening.members, cut: opening.cut }]);
    this.#step(1, el("div", { class: "situation" }, el("div", { class: "text" }, ...paragraphs(opening.situation)), picture.root));

    const running = el("div");
    const run = this.#offer(running, opening.settings, this.#runners);
    this.#step(2, answers(opening.question, opening.answers, (index) => {
      this.#prediction = index;
      const section = this.#step(3, running);
      goTo(section);
      void run.then(([played, runner]) => this.#watch(section, played, runner));
    }), hint("Choose what you expect. Nothing is scored: a wrong guess teaches as much as a right one."));
  }

  #step(number: number, ...children: Child[]): HTMLElement {
    const heading = el("h2", { tabindex: -1 }, el("span", { class: "number" }, `${number}/${STEPS.length}`), " ", STEPS[number - 1]);
    return this.#steps.appendChild(el("section", { class: "card", "data-step": number }, heading, ...children));
  }

  /** Gets a run in `place`: at once if there is one way to, else as the student chooses. A failure offers all ways again. */
  #offer(place: HTMLElement, settings: Settings, runners: Runner[]): Promise<[Played, Runner]> {
    return new Promise((resolve) => {
      const buttons = (offered: Runner[]): HTMLElement => el("div", { class: "buttons" }, ...offered.map((runner, index) =>
        el("button", { type: "button", class: !index && "primary", click: () => void start(runner) }, runner.title)));
      const start = async (runner: Runner): Promise<void> => {
        if (place.contains(document.activeElement)) place.closest("section")?.querySelector("h2")?.focus({ preventScroll: true });
        const meanwhile = el("div", { class: "meanwhile" });
        place.replaceChildren(meanwhile);
        try {
          const played = await runner.run({ opening: this.opening, settings, seed: this.seed, meanwhile, signal: this.signal });
          // Not `remove`: a run that ends before the prediction has its place put on the page afterwards.
          place.replaceChildren();
          resolve([played, runner]);
        } catch (error) {
          place.replaceChildren(el("p", { class: "problem", role: "alert" }, (error as Error).message), buttons(this.#runners));
        }
      };
      if (runners.length === 1) void start(runners[0] as Runner);
      else place.replaceChildren(buttons(runners));
    });
  }

  #watch(section: HTMLElement, played: Played, runner: Runner): void {
    let asked: HTMLElement | undefined;
    const ask = (): HTMLElement => (asked ??= this.#ask(played, runner));
    const view = new RunView(played.run, { name: "The run", ended: ask, onward: () => goTo(ask()) });
    const recorded = played.run.origin === "recorded" && this.opening.command;
    section.append(view.root, hint(origin(played.run) + (recorded ? " With the lab installed, this command runs it live:" : "")));
    if (recorded) section.append(labCommand(recorded));
    // The page can scroll only as far as it is long, and the picture makes it longer.
    view.draw();
    if (!section.contains(document.activeElement)) return;
    section.scrollIntoView({ block: "start" });
    view.focus();
  }

  #ask(played: Played, runner: Runner): HTMLElement {
    const { question, observations } = played.outcome;
    const reply = el("div", { role: "status" });
    const section = this.#step(4, answers(question, observations.map(({ text }) => text), (index, buttons) => {
      const { right, paragraphs: texts } = observations[index] as Reply;
      buttons.forEach((button, at) => button.classList.toggle("right", observations[at]?.right));
      buttons[index]?.classList.toggle("wrong", !right);
      reply.append(el("div", { class: right ? "reply right" : "reply" }, ...paragraphs(texts)));
      const button = section.appendChild(onward("Explain it", () => this.#explain(played, runner)));
      button.scrollIntoView({ block: "nearest" });
    }), reply);
    return section;
  }

  #explain(played: Played, runner: Runner): void {
    const { predictions } = played.outcome;
    const chosen = predictions[this.#prediction] as Reply;
    const right = !chosen.right && predictions.find((prediction) => prediction.right);
    goTo(this.#step(5, el("div", { class: "text explanation" }, ...paragraphs(chosen.paragraphs)),
      right && el("p", { class: "text reply right" }, "The answer that fits this run: ", ...inline(right.text)),
      onward("Change one thing", () => this.#change(played, runner))));
  }

  #change(played: Played, runner: Runner): void {
    const { controls, settings, otherSettings, invitation } = this.opening;
    const { name, title, options } = controls[0] as Control;
    const result = el("div");
    let finish: HTMLElement | undefined;
    const compare = async (value: Settings[string], button: HTMLElement): Promise<void> => {
      if (button.getAttribute("aria-pressed") === "true") return;
      for (const other of buttons) set(other, "aria-pressed", String(other === button));
      // The result of an earlier choice may still come: it goes into a place that is no longer shown.
      const running = el("div");
      const place = el("div", {}, running);
      result.replaceChildren(place);
      const [other] = await this.#offer(running, { ...settings, [name]: value }, [runner]);
      try {
        place.append(...this.#sideBySide(await this.source.compare(this.opening, played.run, other.run), played.run, other.run));
      } catch (error) {
        set(button, "aria-pressed", "false");
        place.append(el("p", { class: "problem", role: "alert" }, (error as Error).message));
      }
      finish ??= section.appendChild(onward("How to say it in an interview", () => this.#finish(played)));
    };
    const buttons = options.filter(({ value }) => value !== settings[name]).map(({ value, label }) => {
      const button: HTMLElement = el("button", {
        type: "button", class: value === otherSettings[name] && "primary", click: () => void compare(value, button),
      }, `Run with: ${label}`);
      return button;
    });
    const before = options.find(({ value }) => value === settings[name])?.label;
    const section = this.#step(6, el("div", { class: "text" }, ...paragraphs([invitation])),
      hint(`The run above had “${title}: ${before}”.`), el("div", { class: "buttons" }, ...buttons), result);
    goTo(section);
  }

  #sideBySide(compared: SideBySide, run: Run, other: Run): HTMLElement[] {
    const [first, second] = compared.swapped ? [other, run] : [run, other];
    const side = (one: Run, beside: Run, label: string): HTMLElement => {
      const name = `${compared.heading.title}: ${label}`;
      return el("div", {}, el("h3", {}, name, el("small", {}, one === run ? " the run that you watched" : " the new run")), new RunView(one, { name, beside }).root);
    };
    // After a failed run the student may choose another way to run.
    const mixed = run.origin === other.origin ? [] : [hint(`One run is ${run.origin} and the other ${other.origin}, so their numbers differ by more than this setting.`)];
    return [
      ...mixed,
      el("div", { class: "comparison", role: "status" }, table(compared), el("div", { class: "text" }, ...paragraphs(compared.paragraphs))),
      el("div", { class: "both" }, side(first, second, compared.heading.first), side(second, first, compared.heading.second)),
    ];
  }

  #finish({ outcome }: Played): void {
    progress.markDone("lesson", this.opening.name);
    const pathDone = this.firstPath.includes(this.opening.name) && this.firstPath.every((name) => progress.isDone("lesson", name));
    goTo(this.#step(7, el("div", { class: "text" },
      el("blockquote", {}, ...paragraphs(outcome.interview)),
      el("h3", {}, "Where the usual answer is too simple"), ...paragraphs([outcome.tooSimple])),
    drawEnding(this.opening.ending, this.source),
    el("div", { class: "buttons finished" }, el("strong", {}, pathDone ? "✓ Lesson done, and with it the whole first path" : "✓ Lesson done"),
      this.next && el("a", { class: "primary", href: lessonLink(this.next.name) }, `Next: ${this.next.title}`), el("a", { href: "#" }, "All lessons"))));
  }

  /** Any setting and seed, the link that leads to them, and the command for real processes. */
  #settings(): HTMLElement {
    const { name, controls, settings, source, command: live, notLive } = this.opening;
    const spelled = spell(controls, settings);
    const selects = controls.map((control) => el("select", { name: control.name }, ...control.options.map((option) =>
      el("option", { value: option.spelled, selected: option.spelled === spelled[control.name] }, option.label))));
    const seed = source === "simulated" && el("input", { type: "number", min: 0, max: MAX_SEED, required: true, value: this.seed });
    const chosenLink = (): string => lessonLink(name, Object.fromEntries(selects.map((select) => [select.name, select.value])),
      seed ? (seed.validity.valid ? seed.valueAsNumber : this.seed) : undefined);
    const handout = el("div", { class: "handout" });
    const showLink = (): void => handout.replaceChildren(command(new URL(chosenLink(), location.href).href));
    showLink();
    const restart = (event: Event): void => {
      event.preventDefault();
      const link = chosenLink();
      if (link === location.hash) dispatchEvent(new HashChangeEvent("hashchange"));
      else location.hash = link;
    };
    return el("details", { class: "card settings" }, el("summary", {}, "Other settings, a link to hand out, and real processes"),
      el("form", { submit: restart, input: showLink },
        ...selects.map((select, index) => el("label", {}, controls[index]?.title, select)),
        seed && el("label", {}, "Seed (decides all that is random)", seed),
        el("button", { type: "submit" }, "Start the lesson with these")),
      el("p", {}, "This link leads to the lesson with these settings:"),
      handout,
      el("p", {}, live ? "With the lab installed, this takes it on real processes in a terminal:" : `It runs only in the simulator. ${notLive}`),
      !!live && labCommand(live));
  }
}
