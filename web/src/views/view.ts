/** What was taken in, drawn at the player's moment: the live lab, a replay, or a run within its report. */

import { SystemCard } from "../topology/card.ts";
import type { Change } from "../model/contract.ts";
import { el, set } from "../ui/dom.ts";
import { History } from "../model/history.ts";
import { spansNamespaces } from "../model/namespaces.ts";
import { findParents } from "../model/nesting.ts";
import { Player } from "../model/player.ts";
import { currentRun, EMPTY } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { setWorld } from "../ui/world.ts";
import { Story } from "./story.ts";
import { Timeline } from "../timeline/timeline.ts";
import type { Chosen } from "../topology/topology.ts";

/** How old a change may be to be shown as it happens. */
export const FRESH_MS = 1500;
const DRAW_MS = 100;

interface Last {
  atMs: number;
  /** How far back the history went, which may change. */
  firstMs: number;
  state: State;
  systems: State["systems"];
}

const NO_RUN: Last = { atMs: 0, firstMs: 0, state: EMPTY, systems: EMPTY.systems };

export class View {
  readonly history = new History();
  readonly player: Player;
  readonly timeline: Timeline;
  readonly story = new Story();
  readonly systems = el("div", { class: "systems" });
  /** After each drawing. */
  drawn: (state: State) => void = () => undefined;
  readonly #cards = new Map<string, SystemCard>();
  #state: State | undefined;
  #last = NO_RUN;
  #called = "";
  #drawnMs = 0;
  /** The moment that was shown last. */
  #shownMs = 0;
  #beforeMs = performance.now();

  /** `choose`: somebody has clicked on a member, or between two. `shared`: another view's player, which moves it. */
  constructor(live: boolean, private readonly choose: (chosen: Chosen) => void = () => undefined, private readonly shared?: Player) {
    this.player = shared ?? new Player(live);
    this.timeline = new Timeline(this.history, this.player);
  }

  /** Tells it from another on the same page, in a word; `title` is over its time axis. */
  name(called: string, title: string): void {
    this.#called = called;
    this.timeline.name(`${called}: ${title}`);
    this.story.name(called);
  }

  start(): void {
    requestAnimationFrame(this.#frame);
  }

  /** All of a past run, from its beginning. */
  play(changes: readonly Change[]): void {
    this.take(changes);
    // The run's own words count from when the load began.
    const { loadMs } = this.story;
    if (loadMs) this.timeline.zeroMs = () => loadMs;
    this.player.fit(this.history.firstMs, this.endMs);
    this.player.atMs = this.#shownMs = this.history.firstMs;
  }

  take(changes: readonly Change[]): void {
    for (const change of changes) this.history.take(change);
    setWorld(this.history.latest.world);
    this.story.loadMs = changes.find((change) => change.type === "load")?.atMs;
  }

  /** Of what there is to see: while a run is judged, nothing happens any more. */
  get endMs(): number {
    const check = currentRun(this.history.latest)?.phases?.find((phase) => phase.name === "Check");
    return Math.min(this.history.lastMs, (check?.beganMs ?? Infinity) + 1000);
  }

  /** What moves between members shows as it happens. */
  pass(change: Change): void {
    for (const card of this.#cards.values()) card.topology.pass(change);
  }

  readonly #frame = (nowMs: number): void => {
    const passed = Math.min(1000, nowMs - this.#beforeMs);
    this.#beforeMs = nowMs;
    const player = this.player;
    const before = this.#shownMs;
    if (this.history.firstMs && !this.shared) player.advance(passed, this.timeline.firstMs(), this.timeline.endMs());
    this.#shownMs = player.atMs;
    const state = player.following ? this.history.latest : this.history.stateAt(player.atMs);
    const played = player.atMs - before;
    if (!player.following && player.playing && played > 0 && played < FRESH_MS) {
      for (const change of this.history.between(before, player.atMs)) this.pass(change);
    }
    if (state !== this.#state || nowMs - this.#drawnMs > DRAW_MS) this.#draw(state);
    if (nowMs - this.#drawnMs > DRAW_MS) {
      this.#drawnMs = nowMs;
      this.timeline.draw();
    }
    for (const card of this.#cards.values()) card.topology.move(passed);
    requestAnimationFrame(this.#frame);
  };

  /** The systems of a run that is over, as they were when its judging began: their pictures stay beside the verdict. */
  #lastOfRun(state: State): Last {
    const run = currentRun(state);
    const atMs = run?.phases?.find((phase) => phase.name === "Check")?.beganMs ?? run?.endedMs;
    if (!run || atMs === undefined) return NO_RUN;
    if (this.#last.atMs !== atMs || this.#last.firstMs !== this.history.firstMs) {
      const then = this.history.stateAt(atMs);
      const systems = new Map([...then.systems].filter(([id]) => run.systems?.includes(id)));
      this.#last = { atMs, firstMs: this.history.firstMs, state: then, systems };
    }
    return this.#last;
  }

  #draw(state: State): void {
    this.#state = state;
    const last = this.#lastOfRun(state);
    const systems = new Map([...last.systems, ...state.systems]);
    for (const [id, card] of this.#cards) {
      if (systems.has(id)) continue;
      card.root.remove();
      this.#cards.delete(id);
    }
    for (const system of systems.values()) {
      let card = this.#cards.get(system.id);
      if (!card) {
        card = new SystemCard(system, this.choose);
        this.#cards.set(system.id, card);
        if (this.#called) set(card.root, "aria-label", `${system.name}, ${this.#called}`);
      }
      const gone = !state.systems.has(system.id);
      card.update(gone ? last.state : state, this.history.marks, gone ? last.atMs : this.player.atMs, gone);
    }
    const parents = findParents(systems.values());
    for (const [id, card] of this.#cards) {
      const place = this.#cards.get(parents.get(id) ?? "")?.nested ?? this.systems;
      if (card.root.parentElement !== place) place.append(card.root);
    }
    this.story.named = spansNamespaces(this.history.systems.values());
    this.story.update(state, this.history, this.player.atMs, this.timeline.zeroMs());
    this.drawn(state);
  }
}
