/** The sandbox's page. The engine in Python decides everything; this shows its views and sends it the clicks. */

import "./sandbox.css";
import type { Panel } from "../learn/mechanism/panels.ts";
import { drawState } from "../learn/mechanism/state.ts";
import { drawInline, drawPythonStatus } from "../learn/widgets.ts";
import { progress } from "../learn/progress.ts";
import type { Engine } from "../learn/engine.ts";
import { el, setText, setAttribute, renderIfChanged } from "../ui/dom.ts";
import { formatSeconds } from "./documents.ts";
import type { SystemEntry, View } from "./documents.ts";
import { Network } from "./network.ts";
import type { Selection } from "./network.ts";
import { Player, SPEEDS } from "./player.ts";
import type { Command } from "./player.ts";
import { drawBadges, drawJournalEntry, drawLatest, drawVerdict, groupByPosition } from "./record.ts";
import { drawMenu, SettingsCard, TaskCard } from "./task.ts";
import { getToggleAction, Tools } from "./tools.ts";

/** Safari refuses more than a hundred changes of the address in ten seconds. */
const ADDRESS_INTERVAL_MS = 300;
const KEYS = [
  ["→ ←", "step, back"], ["Space", "play or stop"], ["0 to 6", "select a member"], ["W R", "write, read"], ["T", "time out"],
  ["I M", "isolate or reconnect, heal all links"], ["C P", "crash or restart, pause or resume"], ["D L", "drop or delay the selected message"],
];

export class Sandbox {
  readonly root = el("div", { class: "sandbox" });
  readonly #player: Player;
  readonly #network = new Network({ select: (selection) => this.#select(selection), toggle: (wire) => this.#act(getToggleAction(wire)) });
  readonly #tools = new Tools((action) => this.#act(action));
  readonly #menu = el("nav", { class: "menu", "aria-label": "Systems and challenges" });
  readonly #problem = el("p", { class: "problem", role: "alert", hidden: true });
  readonly #back = el("button", { type: "button", class: "back", "aria-keyshortcuts": "ArrowLeft", click: () => this.#move("back") }, "← Back");
  readonly #step = el("button", { type: "button", class: "primary step", "aria-keyshortcuts": "ArrowRight", click: () => this.#move("step") }, "Step →");
  readonly #play = el("button", { type: "button", class: "play", click: () => this.#togglePlay() }, "Play");
  readonly #slider = el("input", { type: "range", min: 0, "aria-label": "Go to an earlier or later moment", input: () => this.#player.seek(this.#slider.valueAsNumber) });
  readonly #time = el("span", { class: "time" });
  readonly #badges = el("a", { class: "badges", href: "#", "aria-live": "polite", click: (event: Event) => this.#showVerdict(event) });
  readonly #guide = el("div", { class: "guide" });
  readonly #latest = el("div", { class: "latest", "aria-atomic": "true" });
  readonly #earlier = el("ol", { class: "earlier" });
  readonly #state = el("section", { class: "card state", "aria-label": "What the members know" });
  readonly #verdict = el("div");
  readonly #again = el("a", { class: "from-the-start" }, "Start again");
  readonly #copy = el("button", { type: "button", click: () => void this.#copyLink() }, "Copy a link to this run");
  #card: TaskCard | SettingsCard | undefined;
  #selected: Selection = "";
  /** The member that is selected again when a selected message has gone. */
  #member = "";
  /** The state before the latest thing happened, against which changes are marked. */
  #previousState: Panel[] = [];
  #view: View | undefined;
  #address = location.hash;
  #addressTimer: number | undefined;

  constructor(
    python: Engine, private readonly systems: SystemEntry[], private readonly system: SystemEntry,
    private readonly challenge: string | undefined, private readonly signal: AbortSignal,
  ) {
    this.#player = new Player(python, location.hash, signal, {
      show: (view, command) => this.#show(view, command), fail: (message) => this.#fail(message), onPlayingChange: () => this.#showPace(),
    });
    this.#menu.append(...drawMenu(systems, system, challenge));
    this.root.append(this.#menu, this.#problem, el("div", { class: "card loading" },
      el("p", {}, system.about), el("p", { class: "busy" }, "Starting the members")), el("div", { class: "engine-status" }, drawPythonStatus(python)));
    document.addEventListener("keydown", (event) => this.#onKeyDown(event), { signal });
    // A link that is followed leaves this run in the browser's history, so its address must be up to date.
    document.addEventListener("click", (event) => (event.target as Element).closest("a") && this.#showAddress(), { signal, capture: true });
    void this.#player.send("show");
  }

  #build(view: View): void {
    const { challenges } = this.system;
    this.#card = view.task
      ? new TaskCard(view.task, challenges[challenges.findIndex(({ name }) => name === this.challenge) + 1])
      : new SettingsCard(view.controls, this.system, (name, value) => this.#configure(name, value));
    const speed = el("select", { "aria-label": "Speed", change: () => (this.#player.speed = SPEEDS[speed.selectedIndex] ?? this.#player.speed) },
      ...SPEEDS.map((pace) => el("option", { selected: pace === this.#player.speed }, pace.title)));
    const keys = el("dl", { class: "keys" }, ...KEYS.flatMap(([key, meaning]) => [el("dt", {}, el("kbd", {}, key)), el("dd", {}, meaning)]));
    this.root.classList.toggle("has-task", !!view.task);
    this.root.querySelector(".loading")?.remove();
    this.root.append(
      el("div", { class: "bar", role: "group", "aria-label": "Time" },
        el("div", { class: "transport" }, this.#back, this.#step, this.#play, speed), el("div", { class: "scrubber" }, this.#slider, this.#time), this.#badges, this.#problem),
      el("div", { class: "board" },
        el("section", { class: "card stage", "aria-label": "The system" },
          el("div", { class: "journal" }, this.#latest), this.#guide, this.#network.root, this.#tools.root,
          el("details", { class: "journal" }, el("summary", {}, "Earlier: choose a line to go back there"), this.#earlier),
          el("p", { class: "links" }, this.#copy, this.#again), el("details", {}, el("summary", {}, "Keys"), keys)),
        el("div", { class: "aside" }, this.#card.root, this.#state,
          el("section", { class: "card checkers", tabindex: -1 }, el("h2", {}, "The checkers' verdict"), this.#verdict))));
    // On a phone the challenges are one row that scrolls.
    const tab = this.#menu.querySelector<HTMLElement>(".challenge-tabs [aria-current]");
    tab?.parentElement?.scrollTo({ left: tab.offsetLeft - tab.offsetWidth });
  }

  #show(view: View, command: Command): void {
    const previous = this.#view;
    this.#view = view;
    if (!previous) this.#build(view);
    this.#problem.hidden = true;
    this.root.classList.remove("is-busy");
    const isContinuation = previous && ["act", "step", "play"].includes(command);
    if (!isContinuation) this.#previousState = [];
    else if (view.notes.at(-1)?.position !== previous.notes.at(-1)?.position) this.#previousState = previous.state;
    if (isContinuation) this.#tickIfEarned(view, previous, command);

    this.#showSelection();
    this.#showTime(view);
    this.#showJournal(view);
    renderIfChanged(this.#state, JSON.stringify([view.state, this.#previousState]), () => [drawState(view.state, this.#previousState)]);
    renderIfChanged(this.#badges, JSON.stringify([view.verdict, view.task?.goals]), () => drawBadges(view));
    renderIfChanged(this.#verdict, JSON.stringify([view.verdict, view.requests]), () => drawVerdict(view));
    // A view that comes while it plays must not reset a list of settings that is open.
    if (view.task || command !== "play") this.#showCard(view);
    setAttribute(this.#again, "href", view.startLink);
    setAttribute(this.root, "data-position", view.position);
    setText(this.#copy, "Copy a link to this run");
    this.#addressTimer ??= setTimeout(() => this.#showAddress(), ADDRESS_INTERVAL_MS);
  }

  #showSelection(): void {
    const view = this.#view as View;
    if (!view.members.some(({ name }) => name === this.#member)) this.#member = view.members[0]?.name ?? "";
    if (!view.flights.some(({ number }) => number === this.#selected)) this.#selected = this.#member;
    this.#network.show(view, this.#selected, this.#player.playing && view.waitsNext ? this.#player.speed : undefined);
    this.#tools.show(view, this.#selected);
  }

  #showTime({ position, end, nowMs, task }: View): void {
    setAttribute(this.#slider, "max", end);
    if (!this.#player.isSeeking) this.#slider.valueAsNumber = position;
    setAttribute(this.#slider, "aria-valuetext", formatSeconds(nowMs));
    setAttribute(this.#back, "aria-disabled", position === 0 && "true");
    setText(this.#time, formatSeconds(nowMs));
    const drawForgetButton = (): HTMLElement =>
      el("button", { type: "button", click: () => void this.#player.send("forget").then(() => this.#step.focus()) }, "Forget what follows");
    const difference = task?.difference;
    renderIfChanged(this.#guide, JSON.stringify([task?.guide, position < end, difference, position === difference?.position]), () => {
      if (difference) {
        const isHere = position === difference.position;
        const button = el("button", { type: "button", click: () => (this.#player.seek(difference.position), this.#step.focus()) }, "Show that step");
        return [el("p", { class: "told difference" }, el("b", {}, isHere ? "This is where the rule acts. " : "The rule has changed this run. "),
          `Without the rule, ${isHere ? "this" : "one"} step went differently: ${difference.instead} `, !isHere && button)];
      }
      if (task?.guide) return [el("p", { class: "told" }, el("b", {}, "Solution. "), task.guide, position < end && el("small", {}, " Press Step or Play to go on."))];
      if (position < end) return [el("p", { class: "told" }, "You have gone back. Step and Play repeat what followed, and any action replaces it. ", drawForgetButton())];
      return [el("p", { class: "how-to" }, "Select a member or a message, then an action. Click the line between two members to cut their connection. Time passes only with ", el("b", {}, "Step"), " or ", el("b", {}, "Play"), ".",
        this.system.name === "raft" && " A yellow bar is an election timer. A box shows the value that its member has applied.")];
    });
  }

  #showJournal({ notes, task, verbs }: View): void {
    const [latest, ...earlier] = groupByPosition(notes);
    const tip = this.system.name === "raft" && verbs.includes("timeout") ? " To start an election, select a follower and press Time out." : "";
    // A phone has the task's card below the picture, so the task is also said here.
    const opening = task
      ? [el("span", { class: "if-narrow" }, ...drawInline(task.text)), el("span", { class: "if-wide" }, `Nothing has happened yet. Your task says what to aim for.${tip}`)]
      : [`${this.system.about} To see that, press ${this.system.name === "paxos" ? "Propose" : "Write"} and then Step a few times.`];
    renderIfChanged(this.#latest, JSON.stringify(latest ?? null), () => (latest ? drawLatest(latest) : opening));
    const hadFocus = this.#earlier.contains(document.activeElement);
    renderIfChanged(this.#earlier, JSON.stringify(earlier), () => earlier.map((group) => drawJournalEntry(group, (position) => this.#player.seek(position))));
    if (hadFocus && !this.#earlier.contains(document.activeElement)) this.#step.focus({ preventScroll: true });
  }

  #showCard({ task, controls, end }: View): void {
    if (this.#card instanceof SettingsCard) this.#card.show(controls);
    if (!task || !(this.#card instanceof TaskCard)) return;
    this.#card.show(task, end > 0);
  }

  /** Ticks a challenge if the student's own new action has solved it. Replaying a solution, or the actions of a link, does not count. */
  #tickIfEarned({ task }: View, previous: View, command: Command): void {
    const isNewAction = command === "act" || previous.position === previous.end;
    if (!isNewAction || previous.task?.solved || !task?.solved || task.safe || task.replayed) return;
    progress.markDone("challenge", task.name);
    this.#menu.replaceChildren(...drawMenu(this.systems, this.system, this.challenge));
  }

  #showPace(): void {
    setText(this.#play, this.#player.playing ? "Stop" : "Play");
    // A screen reader could not keep up with a run that plays.
    setAttribute(this.#latest, "aria-live", this.#player.playing ? "off" : "polite");
    if (!this.#player.playing) this.#showSelection();
  }

  #showAddress(): void {
    clearTimeout(this.#addressTimer);
    this.#addressTimer = undefined;
    // Another address means that the student is leaving, even if the page has not heard of that yet.
    if (!this.#view || this.signal.aborted || location.hash !== this.#address) return;
    history.replaceState(null, "", this.#view.link);
    this.#address = location.hash;
  }

  #showVerdict(event: Event): void {
    event.preventDefault();
    this.#verdict.parentElement?.focus();
  }

  #fail(message: string): void {
    this.root.querySelector(".loading")?.remove();
    this.root.classList.remove("is-busy");
    this.#problem.replaceChildren(...drawInline(this.#view ? message : `This link cannot be opened: ${message}`));
    this.#problem.hidden = false;
    if (this.#view) this.#showCard(this.#view);
  }

  #select(selection: Selection): void {
    this.#selected = selection;
    if (typeof selection === "string") this.#member = selection;
    // A message would be gone before the student has chosen what to do with it.
    else this.#player.pause();
    this.#showSelection();
  }

  #act(action: string): void {
    void this.#player.send("act", () => ({ action }));
  }

  #move(command: "step" | "back"): void {
    this.#player.pause();
    void this.#player.send(command);
  }

  #togglePlay(): void {
    if (this.#player.playing) this.#player.pause();
    else void this.#player.play();
  }

  #configure(name: string, value: string): void {
    this.#player.pause();
    // A long run takes seconds to repeat.
    this.root.classList.add("is-busy");
    void this.#player.send("configure", () => ({ name, value }));
  }

  async #copyLink(): Promise<void> {
    this.#showAddress();
    try {
      await navigator.clipboard.writeText(location.href);
      setText(this.#copy, "Copied");
    } catch {
      setText(this.#copy, "Copy it from the address bar");
    }
  }

  #onKeyDown(event: KeyboardEvent): void {
    const target = event.target as Element;
    if (!this.#view || event.defaultPrevented || event.altKey || event.ctrlKey || event.metaKey || target.matches("select")) return;
    const action = this.#tools.findActionForKey(event.key.toLowerCase());
    const member = /^\d$/.test(event.key) && this.#view.members[Number(event.key)];
    const move = !target.matches("input, .drawing") && ({ ArrowLeft: "back", ArrowRight: "step" } as const)[event.key];
    if (action) this.#act(action);
    else if (member) this.#select(member.name);
    else if (move) this.#move(move);
    else if (event.key === " " && !target.matches("button, summary")) this.#togglePlay();
    else return;
    event.preventDefault();
  }
}
