/** Draws the recorded history at the player's position, for the live lab, a replay, or a run inside its report. */

import { SystemCard } from "../topology/card.ts";
import type { Change, System } from "../model/contract.ts";
import { el, setAttribute } from "../ui/dom.ts";
import { History } from "../model/history.ts";
import { spansNamespaces } from "../model/namespaces.ts";
import { findParents } from "../model/nesting.ts";
import { Player } from "../model/player.ts";
import { findCurrentRun, EMPTY } from "../model/state.ts";
import type { State } from "../model/state.ts";
import { setWorld } from "../ui/world.ts";
import { Story } from "./story.ts";
import { Timeline } from "../timeline/timeline.ts";
import type { Selection } from "../topology/topology.ts";

/** Only a change that is younger than this is animated. */
export const MAX_ANIMATED_AGE_MS = 1500;
// Without a GPU, each repaint takes CPU time from the system under test. So frames are few, unless the user is at the controls.
/** The time between two frames of the moving dots. */
const FRAME_INTERVAL_MS = 80;
const CARDS_INTERVAL_MS = 240;
const TIMELINE_INTERVAL_MS = 480;
/** While playback is paused, only new history changes what is shown. */
const PAUSED_INTERVAL_MS = 1000;
const USER_EVENTS = ["input", "change", "click", "pointerup", "pointermove", "wheel", "resize"];

/** The systems of a run as they were when its judging began. */
interface FinalSnapshot {
  atMs: number;
  /** Where the history began when the snapshot was taken. It changes when older history is loaded. */
  firstMs: number;
  state: State;
  systems: State["systems"];
}

const NO_RUN: FinalSnapshot = { atMs: 0, firstMs: 0, state: EMPTY, systems: EMPTY.systems };

export class View {
  readonly history = new History();
  readonly player: Player;
  readonly timeline: Timeline;
  readonly story = new Story();
  readonly systems = el("div", { class: "systems" });
  /** Called after each redraw. */
  onDrawn: (state: State) => void = () => undefined;
  /** Fills the controls of a system's card, after each redraw. */
  drawControls: (container: HTMLElement, system: System) => void = () => undefined;
  /** Whether the live lab does not answer, so that its latest state may be out of date. */
  isDisconnected = false;
  readonly #cards = new Map<string, SystemCard>();
  #finalSnapshot = NO_RUN;
  #label = "";
  #cardsDrawnMs = 0;
  #timelineDrawnMs = 0;
  /** The timer of the next frame; undefined once that frame has been requested. */
  #frameTimer: ReturnType<typeof setTimeout> | undefined;
  /** The playback position of the previous frame. */
  #shownMs = 0;
  #lastFrameMs = performance.now();

  /** `onSelect` is called for a click on a member or a link. With `sharedPlayer`, another view drives this view's position. */
  constructor(live: boolean, private readonly onSelect: (chosen: Selection) => void = () => undefined, private readonly sharedPlayer?: Player) {
    this.player = sharedPlayer ?? new Player(live);
    this.timeline = new Timeline(this.history, this.player);
  }

  /** Labels the view, to distinguish it from another on the page. `title` goes above its timeline. */
  setLabel(label: string, title: string): void {
    this.#label = label;
    this.timeline.setTitle(`${label}: ${title}`);
    this.story.setLabel(label);
  }

  start(): void {
    for (const type of USER_EVENTS) addEventListener(type, this.#onUserEvent, { capture: true, passive: true });
    requestAnimationFrame(this.#onFrame);
  }

  /** Draws everything in the next frame, since the user may have moved the position or the visible range. */
  readonly #onUserEvent = (event: Event): void => {
    if (event.type === "pointermove" && !(event as PointerEvent).buttons) return;
    this.#cardsDrawnMs = this.#timelineDrawnMs = -Infinity;
    if (this.#frameTimer !== undefined) this.#requestFrame();
  };

  readonly #requestFrame = (): void => {
    clearTimeout(this.#frameTimer);
    this.#frameTimer = undefined;
    requestAnimationFrame(this.#onFrame);
  };

  /** Loads a past run and plays it from its beginning. */
  play(changes: readonly Change[]): void {
    this.load(changes);
    // The run's story counts from the start of the load.
    const { loadMs } = this.story;
    if (loadMs) this.timeline.getZeroMs = () => loadMs;
    this.player.fit(this.history.firstMs, this.endMs);
    this.player.atMs = this.#shownMs = this.history.firstMs;
  }

  load(changes: readonly Change[]): void {
    for (const change of changes) this.history.record(change);
    setWorld(this.history.latest.world);
    this.story.loadMs = changes.find((change) => change.type === "load")?.atMs;
  }

  /** The end of what is worth showing. Nothing happens any more while a run is judged. */
  get endMs(): number {
    const check = findCurrentRun(this.history.latest)?.phases?.find((phase) => phase.name === "Check");
    return Math.min(this.history.lastMs, (check?.beganMs ?? Infinity) + 1000);
  }

  /** Animates the messages between members that a change implies. */
  animate(change: Change): void {
    for (const card of this.#cards.values()) card.topology.animate(change);
  }

  readonly #onFrame = (nowMs: number): void => {
    const elapsedMs = Math.min(1000, nowMs - this.#lastFrameMs);
    this.#lastFrameMs = nowMs;
    const player = this.player;
    const previousMs = this.#shownMs;
    if (this.history.firstMs && !this.sharedPlayer) player.advance(elapsedMs, this.timeline.getFirstMs(), this.timeline.getEndMs());
    this.#shownMs = player.atMs;
    const playedMs = player.atMs - previousMs;
    if (!player.following && player.playing && playedMs > 0 && playedMs < MAX_ANIMATED_AGE_MS) {
      for (const change of this.history.getChangesBetween(previousMs, player.atMs)) this.animate(change);
    }
    const isDue = (drawnMs: number, intervalMs: number): boolean => nowMs - drawnMs >= (player.playing || playedMs ? intervalMs : PAUSED_INTERVAL_MS);
    if (isDue(this.#cardsDrawnMs, CARDS_INTERVAL_MS)) {
      this.#cardsDrawnMs = nowMs;
      const state = player.following ? this.history.latest : this.history.getStateAt(player.atMs);
      this.#draw(player.following && this.isDisconnected ? { ...state, isGap: true } : state);
    }
    if (isDue(this.#timelineDrawnMs, TIMELINE_INTERVAL_MS)) {
      this.#timelineDrawnMs = nowMs;
      this.timeline.draw();
    }
    const hasMovingDots = [...this.#cards.values()].map((card) => card.topology.advance(elapsedMs)).includes(true);
    this.#frameTimer = setTimeout(this.#requestFrame, hasMovingDots ? FRAME_INTERVAL_MS : CARDS_INTERVAL_MS);
  };

  /** Returns the systems of a finished run as they were when its judging began, so that their pictures stay beside the verdict. */
  #getFinalSnapshot(state: State): FinalSnapshot {
    const run = findCurrentRun(state);
    const atMs = run?.phases?.find((phase) => phase.name === "Check")?.beganMs ?? run?.endedMs;
    if (!run || atMs === undefined || this.story.isClosed(run)) return NO_RUN;
    if (this.#finalSnapshot.atMs !== atMs || this.#finalSnapshot.firstMs !== this.history.firstMs) {
      const finalState = this.history.getStateAt(atMs);
      const systems = new Map([...finalState.systems].filter(([id]) => run.systems?.includes(id)));
      this.#finalSnapshot = { atMs, firstMs: this.history.firstMs, state: finalState, systems };
    }
    return this.#finalSnapshot;
  }

  #draw(state: State): void {
    const snapshot = this.#getFinalSnapshot(state);
    const systems = new Map([...snapshot.systems, ...state.systems]);
    for (const [id, card] of this.#cards) {
      if (systems.has(id)) continue;
      card.root.remove();
      this.#cards.delete(id);
    }
    for (const system of systems.values()) {
      let card = this.#cards.get(system.id);
      if (!card) {
        card = new SystemCard(system, this.onSelect);
        this.#cards.set(system.id, card);
        if (this.#label) setAttribute(card.root, "aria-label", `${system.name}, ${this.#label}`);
      }
      // The system that was deployed, loaded or broken last comes first.
      const touchedMs = Math.max(this.history.firstMs, this.history.deployedMs.get(system.id) ?? 0, ...[...state.faults.values(), ...state.runs.values()]
        .filter((cause) => (cause.type === "run" ? cause.systems?.includes(system.id) : cause.system === system.id)).map((cause) => cause.beganMs ?? 0));
      card.root.style.order = String(Math.round((this.history.firstMs - touchedMs) / 1000));
      const isGone = !state.systems.has(system.id);
      const atMs = isGone ? snapshot.atMs : this.player.atMs;
      // The picture of a deleted system stands still while the timeline moves on.
      const fromMs = isGone ? atMs - this.player.widthMs : this.player.fromMs;
      card.update(isGone ? snapshot.state : state, this.history, { fromMs, toMs: fromMs + this.player.widthMs, zeroMs: this.timeline.getZeroMs() }, atMs, isGone);
      card.controls.hidden = isGone;
      this.drawControls(card.controls, system);
    }
    const parents = findParents(systems.values());
    for (const [id, card] of this.#cards) {
      const container = this.#cards.get(parents.get(id) ?? "")?.nested ?? this.systems;
      if (card.root.parentElement !== container) container.append(card.root);
    }
    this.story.showsNamespaces = spansNamespaces(this.history.systems.values());
    this.story.update(state, this.history, this.player.atMs, this.timeline.getZeroMs());
    this.onDrawn(state);
  }
}
