/** The card beside the picture: a challenge with its goals, or else the settings. */

import { drawInline } from "../learn/widgets.ts";
import { progress } from "../learn/progress.ts";
import { el, setAttribute, renderIfChanged } from "../ui/dom.ts";
import type { Control, SystemEntry, Task } from "./documents.ts";

export class TaskCard {
  readonly root: HTMLElement;
  readonly #goals = el("ol", { class: "goals" });
  readonly #result = el("div", { role: "status" });
  readonly #compare = el("a", { class: "compare" });

  constructor(task: Task, private readonly next: SystemEntry["challenges"][number] | undefined) {
    const mode = task.safe && el("p", { class: "mode" }, `This run is ${task.safeTitle}, so the last goal should be out of reach.`);
    this.root = el("section", { class: "card task" }, el("h2", {}, task.safe ? "Without the weakness" : "Your task"), el("p", {}, ...drawInline(task.text)), mode, this.#goals, this.#result,
      el("details", {}, el("summary", {}, "Show a hint"), el("p", {}, ...drawInline(task.hint))),
      el("p", { class: "links" }, el("a", { class: "solution", href: task.solutionLink }, "Replay a solution"), this.#compare));
    this.#compare.append(task.safe ? "Back to the challenge" : `Run the same actions ${task.safeTitle}`);
  }

  show(task: Task, hasActions: boolean): void {
    renderIfChanged(this.#goals, JSON.stringify(task.goals), () => task.goals.map(({ text, reached }) => el("li", { class: reached && "reached" },
      el("span", { role: "img", "aria-label": reached ? "reached:" : "not yet:" }, reached ? "✓" : ""), text)));
    renderIfChanged(this.#result, `${task.solved} ${task.replayed}`, () => [
      task.solved && el("p", { class: "solved" }, el("strong", {}, "Solved. "), ...drawInline(task.lesson)),
      task.solved && task.replayed && el("p", { class: "hint" }, "A replayed solution earns no tick. Start again to solve it yourself."),
      task.solved && this.next && el("a", { href: this.next.link }, `Next challenge: ${this.next.title}`),
    ]);
    setAttribute(this.#compare, "href", task.comparedLink);
    this.#compare.hidden = !hasActions && !task.safe;
  }
}

export class SettingsCard {
  readonly root: HTMLElement;
  readonly #selects = new Map<string, HTMLSelectElement>();

  constructor(controls: Control[], system: SystemEntry, configure: (name: string, value: string) => void) {
    const fields = controls.map(({ name, title, options }) => {
      const select = el("select", { name, change: () => configure(name, select.value) }, ...options.map((option) => el("option", { value: option.spelled }, option.title)));
      this.#selects.set(name, select);
      return el("label", { class: options.some((option) => option.title.length > 18) && "long" }, title, select);
    });
    this.root = el("details", { class: "card task options" }, el("summary", {}, "Settings, and rules to switch off"), el("div", { class: "fields" }, ...fields),
      el("p", { class: "hint" }, "A change runs your actions again with the new setting. With another number of members you start again."),
      el("p", { class: "hint" }, system.whyItLacks));
  }

  show(controls: Control[]): void {
    for (const { name, chosen } of controls) (this.#selects.get(name) as HTMLSelectElement).value = chosen;
  }
}

/** Draws the tabs of the systems, and those of the current system's challenges. */
export function drawMenu(systems: SystemEntry[], system: SystemEntry, challenge: string | undefined): HTMLElement[] {
  const drawTab = (href: string, current: boolean, ...title: (string | HTMLElement | false)[]): HTMLElement => el("a", { href, "aria-current": current && "page" }, ...title);
  return [
    el("div", { class: "systems-tabs" }, ...systems.map((entry) => drawTab(entry.link, entry === system, entry.title))),
    el("div", { class: "challenge-tabs" }, drawTab(system.link, !challenge, "Free play"), el("span", {}, "Challenges:"),
      ...system.challenges.map(({ name, shortTitle, link }, index) => drawTab(link, name === challenge,
        el("b", {}, progress.isDone("challenge", name) ? "✓" : String(index + 1)), shortTitle))),
  ];
}
