/** An exercise: the task, the student's code, and the result of running it in the simulator. Python judges the code. */

import { drawCommand } from "../ui/command.ts";
import { el, setText, setAttribute } from "../ui/dom.ts";
import type { Run } from "./documents.ts";
import { Editor } from "./exercise-editor.ts";
import "./exercise.css";
import type { ExerciseHost } from "./host.ts";
import { drawInline, drawProse, drawPythonStatus } from "./widgets.ts";
import { PythonError } from "./engine.ts";
import { RunView } from "./run-view.ts";

const CHECK = "exercise.check";
/** Python stops an endless loop by itself. This timeout is for a single call that never returns. */
const CHECK_TIMEOUT_MS = 90_000;

/** `Exercise` in faultlab_course/exercises/exercise.py. */
export interface Exercise {
  name: string;
  title: string;
  task: string;
  legend: string;
  hints: string[];
  afterword: string;
  stub: string;
  solution: string;
  source: string;
}

/** `Result` in faultlab_course/exercises/checking.py. */
interface Result {
  outcome: "passed" | "disaster" | "error" | "unwritten";
  message: string;
  line?: number;
  invariant?: string;
  rule?: string;
  run?: Run;
  output?: string;
}

export function showExercise(exercise: Exercise, host: ExerciseHost): HTMLElement {
  return new ExerciseView(exercise, host).root;
}

function drawListing(name: string, text: string): HTMLElement {
  // It can scroll sideways, so the keyboard must reach it.
  return el("pre", { class: "listing", tabindex: 0, role: "group", "aria-label": name }, text);
}

class ExerciseView {
  readonly root: HTMLElement;
  readonly #editor: Editor;
  readonly #run = el("button", { type: "button", class: "primary", click: () => void this.#check() }, "Run");
  readonly #stop = el("button", { type: "button", hidden: true, click: () => this.#abort() }, "Stop");
  readonly #verdict = el("div", { class: "outcome", role: "status" });
  readonly #evidence = el("div", { class: "evidence" });
  readonly #hints = el("ol", { class: "hints", "aria-live": "polite" });
  readonly #hint = el("button", { type: "button", click: () => this.#showHint() }, "Show a hint");
  readonly #solution = el("details", { class: "solution" });
  #running = false;
  #savedWhileRunning = false;

  constructor(private readonly exercise: Exercise, private readonly host: ExerciseHost) {
    this.#editor = new Editor(host.draft ?? exercise.stub, {
      change: () => host.saveDraft(this.#editor.code),
      save: () => void this.#check(),
    });
    const reset = el("button", { type: "button", click: () => this.#editor.replace(exercise.stub) }, "Start over");
    this.#offerSolution(host.solved);
    this.root = el("div", { class: "exercise" },
      el("section", { class: "card" }, el("h2", {}, "The task"), ...drawProse(exercise.task)),
      el("section", { class: "card" },
        el("h2", {}, "Your code"),
        this.#editor.root,
        el("p", { class: "hint", id: "exercise-keys" }, "Ctrl+S or Ctrl+Enter runs it (⌘ on a Mac). Enter indents, and Tab leaves the editor. Your code is kept with your progress."),
        el("div", { class: "buttons" }, this.#run, this.#stop, this.#hint, reset),
        drawPythonStatus(host.python),
        this.#hints, this.#verdict, this.#evidence),
      el("section", { class: "card" }, this.#solution,
        el("p", { class: "hint" }, "With the lab installed, you can use your own editor:"),
        drawCommand(`faultlab exercise ${exercise.name}`)));
    host.python.start();
  }

  async #check(): Promise<void> {
    this.#savedWhileRunning = this.#running;
    if (this.#running) return;
    this.#setRunning(true);
    this.#showOutcome("", el("p", {}, "Looking for a failing run …"));
    this.#evidence.replaceChildren();
    try {
      this.#show(await this.host.python.call<Result>(CHECK, { name: this.exercise.name, code: this.#editor.code }, CHECK_TIMEOUT_MS));
    } catch (error) {
      if (!(error instanceof PythonError)) throw error;
      const advice = error.kind === "stuck" ? " Does your code sleep, or compute something huge?" : "";
      this.#showOutcome("error", el("p", {}, ...drawInline(error.message + advice)));
    } finally {
      this.#setRunning(false);
    }
    if (this.#savedWhileRunning) await this.#check();
  }

  #abort(): void {
    this.#savedWhileRunning = false;
    this.host.python.restart();
  }

  #setRunning(running: boolean): void {
    this.#running = running;
    if (!running && document.activeElement === this.#stop) this.#run.focus();
    this.#stop.hidden = !running;
  }

  #show(result: Result): void {
    const { outcome, message, line, run, output } = result;
    if (outcome === "passed") {
      this.#showOutcome(outcome, el("h3", {}, "Passed"), el("p", {}, `${message} Compare it with the lab's own code below.`));
      this.host.markSolved();
      this.#offerSolution(true);
      this.#solution.open = true;
    } else if (outcome === "disaster") {
      this.#showOutcome(outcome, el("h3", {}, `Broken: ${result.invariant}`), el("p", {}, result.rule), el("p", {}, el("strong", {}, message)));
    } else {
      const lineButton = line !== undefined && el("button", { type: "button", click: () => this.#editor.selectLine(line) }, `Go to line ${line}`);
      this.#showOutcome("error", el("p", {}, line !== undefined && `Line ${line}: `, ...drawInline(message)), ...(lineButton ? [lineButton] : []));
    }
    if (run) {
      this.#evidence.append(
        el("h3", {}, "The smallest failing run that the simulator found"),
        ...drawProse(this.exercise.legend),
        new RunView(run, { name: "The smallest failing run", at: "end" }).root);
    }
    if (output) this.#evidence.append(el("h3", {}, "The last lines that your code printed"), drawListing("Printed lines", output));
    this.#verdict.scrollIntoView({ block: "nearest" });
  }

  #showOutcome(outcome: string, ...children: HTMLElement[]): void {
    setAttribute(this.#verdict, "class", `outcome ${outcome}`);
    this.#verdict.replaceChildren(...children);
  }

  #showHint(): void {
    const { hints } = this.exercise;
    const shownCount = this.#hints.children.length;
    const hint = hints[shownCount];
    if (hint === undefined) return;
    this.#hints.append(el("li", {}, el("strong", {}, `Hint ${shownCount + 1} of ${hints.length}: `), ...drawInline(hint)));
    const isLast = shownCount + 1 === hints.length;
    setText(this.#hint, isLast ? "No more hints" : "Another hint");
    // A disabled button would lose the keyboard's focus.
    setAttribute(this.#hint, "aria-disabled", String(isLast));
  }

  /** Draws the solution. A student who has solved it also gets the hints, which explain traps that they may have avoided by luck. */
  #offerSolution(solved: boolean): void {
    const { solution, source, afterword, hints } = this.exercise;
    this.#solution.replaceChildren(
      el("summary", {}, solved ? "The solution" : "Give up, and see the solution"),
      el("p", {}, "The lab's own code, from ", el("code", {}, source), ":"),
      drawListing("The solution", solution),
      ...drawProse(afterword),
      ...(solved ? [el("h3", {}, "The hints"), el("ol", { class: "hints" }, ...hints.map((hint) => el("li", {}, ...drawInline(hint))))] : []));
  }
}
