/** The lab's page: it follows the stream, or with `?run=UID` plays a past run, in one and the same view. `?learn` is the course. */

import "./style.css";
import "../../operator/faultlab_operator/http/assets/tickets.js";
import { compare } from "./views/compare.ts";
import { TICK_MS } from "./model/contract.ts";
import type { Change } from "./model/contract.ts";
import { Actions } from "./views/actions.ts";
import { el, say, set, show } from "./ui/dom.ts";
import { setWorld } from "./ui/world.ts";
import { currentRun } from "./model/state.ts";
import { ALL_S, clockAheadMs, follow, proofs, replay } from "./model/feed.ts";
import { Scope } from "./model/namespaces.ts";
import { Panel } from "./ui/panel.ts";
import { showPast } from "./views/past-runs.ts";
import { Proofs } from "./views/proofs.ts";
import type { Chosen } from "./topology/topology.ts";
import { FRESH_MS, View } from "./views/view.ts";
import { waysIn } from "./views/ways-in.ts";
import { moment } from "./model/words.ts";

/** For the older past to come. */
const TIMEOUT_MS = 5000;

async function showTwo(runs: [string, string]): Promise<void> {
  const status = el("p", { class: "stream", role: "status" }, "Loading two runs");
  document.body.append(el("header", { class: "top" }, el("h1", {}, "Faultlab"), status, el("nav", {}, el("a", { href: "./" }, "Back to live"))));
  try {
    document.body.append(await compare(runs));
    say(status, "Two runs compared");
  } catch (error) {
    say(status, `They cannot be compared: ${(error as Error).message}`);
    set(status, "class", "stream off");
  }
}

class Page {
  readonly #panel = new Panel();
  readonly #scope = new Scope(new URLSearchParams(location.search).get("namespace") || undefined);
  readonly #namespaces = el("select", { "aria-label": "Namespace", hidden: true });
  readonly #actions = new Actions(this.#panel, () => this.#view.history.latest, this.#scope.only);
  readonly #view: View;
  readonly #proofs: Proofs;
  readonly #empty = el("section", { class: "card empty", hidden: true });
  readonly #link = el("p", { class: "stream", role: "status" });
  #connected = false;
  #leave: (() => void) | undefined;
  #hasAll = false;
  #heardMs = 0;
  #aheadMs = 0;

  constructor(private readonly run: string | null) {
    const view = (this.#view = new View(!run, (chosen) => this.#choose(chosen)));
    const { history, timeline } = view;
    if (!run) timeline.endMs = () => Math.max(history.lastMs, this.#connected ? this.#now() : 0);
    this.#proofs = new Proofs(proofs, view);
    view.drawn = (state) => {
      this.#empty.hidden = !!run || !this.#connected || view.systems.childElementCount > 0;
      // Its commands depend on the world.
      show(this.#empty, state.world, () => [
        el("h2", {}, "Nothing is running"), el("p", {}, "Press “Run a scenario”, or take one of these ways in:"),
        waysIn({ see: () => this.#actions.offerScenarios(), learn: "?learn", test: "manual/your-own-service.html" }),
      ]);
      this.#proofs.update();
      this.#actions.update(state);
      if (!run) this.#offerNamespaces();
      if (this.#connected) this.#sayWhen();
    };
    // The choice is part of the address, so it can be bookmarked and the history is fetched again.
    this.#namespaces.addEventListener("change", () => {
      const { value } = this.#namespaces;
      location.search = value && `?namespace=${encodeURIComponent(value)}`;
    });
    view.story.replays = !run;
    document.body.append(
      el("header", { class: "top" }, el("h1", {}, "Faultlab"), this.#link, this.#namespaces,
        run ? null : this.#actions.root,
        el("nav", {}, run && el("a", { href: "./" }, "Back to live"), el("a", { href: "?learn" }, "Learn"),
          el("button", { type: "button", click: () => void showPast(this.#panel, this.#scope.only) }, "Past runs"),
          el("a", { href: "manual/", target: "_blank" }, "Manual"))),
      el("main", {}, el("div", { class: "stage" }, view.systems, this.#empty), timeline.root, this.#proofs.root,
        el("div", { class: "side" }, this.#panel.root, view.story.root)),
    );
  }

  async start(): Promise<void> {
    this.#view.start();
    if (!this.run) {
      say(this.#link, "Connecting");
      void this.#actions.load();
      void clockAheadMs().then((ms) => (this.#aheadMs = ms));
      this.#follow();
      this.#view.timeline.older = () => this.#older();
      return;
    }
    say(this.#link, "Loading the run");
    try {
      this.#view.play(await replay(this.run));
      say(this.#link, "Replay");
    } catch (error) {
      say(this.#link, `This run cannot be shown: ${(error as Error).message}`);
      set(this.#link, "class", "stream off");
    }
  }

  #follow(backS?: number): void {
    this.#leave?.();
    this.#leave = follow(this.#take, (yes) => {
      this.#connected = yes;
      const { latest } = this.#view.history;
      // `faultlab run` stops the world that it started as soon as the run has its verdict.
      const hasStopped = !yes && latest.world === "embedded" && !!currentRun(latest)?.verdict;
      document.body.classList.toggle("stopped", hasStopped);
      if (yes) return this.#sayWhen();
      say(this.#link, hasStopped ? "The run is over and the lab has stopped. The terminal says where the report is." : "Not connected. Trying again");
      set(this.#link, "class", hasStopped ? "stream" : "stream off");
    }, backS);
  }

  #sayWhen(): void {
    const { following, playing, atMs } = this.#view.player;
    say(this.#link, following ? "Live" : playing ? "Replaying the past" : `Paused at ${moment(atMs, 0)}`);
    set(this.#link, "class", following ? "stream on" : "stream behind");
  }

  #offerNamespaces(): void {
    const { only, seen } = this.#scope;
    const names = [...seen].sort();
    this.#namespaces.hidden = !only && names.length < 2;
    show(this.#namespaces, names.join(), () => [
      el("option", { value: "" }, "All namespaces"), ...names.map((name) => el("option", { value: name, selected: name === only }, name)),
    ]);
  }

  /** All that the lab keeps, replayed from its beginning. */
  async #older(): Promise<void> {
    if (this.#hasAll) return;
    this.#hasAll = true;
    const began = performance.now();
    this.#follow(ALL_S);
    // What was comes at once, and what happens now a tick at a time.
    const caughtUp = (now: number): boolean => this.#heardMs > began && now - this.#heardMs > TICK_MS / 2;
    while (!caughtUp(performance.now()) && performance.now() < began + TIMEOUT_MS) {
      await new Promise((then) => setTimeout(then, 20));
    }
  }

  #now(): number {
    return Date.now() - this.#aheadMs;
  }

  readonly #take = (received: Change): void => {
    const { history, player } = this.#view;
    this.#heardMs = performance.now();
    const change = this.#scope.filter(received);
    if (!change) return;
    if (change.type === "lab") setWorld(change.world ?? "");
    history.take(change);
    if (player.following && change.atMs > this.#now() - FRESH_MS) this.#view.pass(change);
  };

  #choose(chosen: Chosen): void {
    const system = this.#view.history.latest.systems.get(chosen.system);
    if (!this.run && system) this.#actions.choose(chosen, system);
  }
}

const asked = new URLSearchParams(location.search);
const [run, other] = [asked.get("run"), asked.get("with")];
if (asked.has("learn")) void import("./learn/lab.ts").then(({ showCourse }) => showCourse());
else if (run && other) void showTwo([run, other]);
else void new Page(run).start();
