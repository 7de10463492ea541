/** The Faults tab of Locust's page: the lab's timeline around this load, and the errors and rates that only the load knows. */

import "./style.css";
import "./locust.css";
import { OperationsByMember } from "./timeline/by-member.ts";
import type { Change } from "./model/contract.ts";
import { el, setText, setAttribute, renderIfChanged } from "./ui/dom.ts";
import { History } from "./model/history.ts";
import { Player } from "./model/player.ts";
import { findCurrentRun } from "./model/state.ts";
import { Story } from "./views/story.ts";
import { Timeline } from "./timeline/timeline.ts";
import { formatNumber, formatTime } from "./model/format.ts";

/** workloads/faultlab/contract/load_timeline.py explains `ErrorCount` and `TimelineUpdate`. */
interface ErrorCount {
  outcome: "fail" | "info";
  error: string;
  count: number;
  lastMs: number;
}
interface TimelineUpdate {
  id: string;
  nowMs: number;
  whole: boolean;
  more: boolean;
  page: string;
  told: boolean;
  errors: ErrorCount[];
  changes: Change[];
}

const LOAD = "load";
const POLL_INTERVAL_MS = 400;
const DRAW_INTERVAL_MS = 100;
/** The newest ticks are still being counted. */
const COUNTING_MS = 600;
const KINDS = { fail: "Failed: it did not happen", info: "Unknown: it may have happened" } as const;

class Tab {
  readonly #history = new History();
  readonly #player = new Player(true);
  readonly #timeline = new Timeline(this.#history, this.#player);
  readonly #members = new OperationsByMember(this.#history, this.#player, LOAD);
  readonly #story = new Story();
  readonly #status = el("p", { class: "stream", role: "status" }, "Connecting");
  readonly #lab = el("a", { target: "_top", hidden: true }, "The lab’s page");
  readonly #noOperatorNotice = el("p", { class: "untold", hidden: true },
    "No faults or leaders to show yet: the lab’s operator sends them once it sees this load.");
  readonly #errors = el("tbody");
  readonly #noErrors = el("p", { hidden: true }, "None so far.");
  readonly #main = el("main", { class: "tab", hidden: true });
  readonly #names = new Set<string>();
  #lastUpdateId = "";
  #aheadMs = 0;
  #drawnMs = 0;
  #lastFrameMs = performance.now();

  constructor() {
    this.#timeline.fixedGutter = true;
    this.#timeline.getEndMs = () => Math.max(this.#history.firstMs, Date.now() - this.#aheadMs - COUNTING_MS);
    this.#main.append(
      this.#timeline.root, this.#members.root,
      el("section", { class: "card errors", "aria-label": "Errors by kind" }, el("h2", {}, "Errors by kind"),
        this.#noErrors,
        el("table", {}, el("thead", {}, el("tr", {}, ...["What is known", "Error", "Times", "Last"].map((text) =>
          el("th", { scope: "col" }, text)))), this.#errors)),
      this.#story.root,
    );
    document.body.append(el("header", { class: "top" },
      el("h1", { class: "unseen" }, "Faults and leaders beside this load"), this.#status, this.#noOperatorNotice, el("nav", {}, this.#lab)), this.#main);
  }

  start(): void {
    const frame = window.frameElement as HTMLElement | null;
    // The frame is as high as its content, so that Locust's page scrolls and the frame does not.
    if (frame) new ResizeObserver(() => (frame.style.height = `${document.body.offsetHeight + 8}px`)).observe(document.body);
    requestAnimationFrame(this.#onFrame);
    void this.#follow();
  }

  async #follow(): Promise<void> {
    for (;;) {
      let more = false;
      // Do not poll while the tab is not selected or the window is hidden.
      if (!document.hidden && document.body.clientWidth) {
        try {
          const response = await fetch(`./faultlab/timeline?after=${encodeURIComponent(this.#lastUpdateId)}`);
          if (!response.ok) throw new Error(String(response.status));
          more = this.#applyUpdate((await response.json()) as TimelineUpdate);
          setText(this.#status, "Live");
          setAttribute(this.#status, "class", "stream on");
        } catch {
          const phases = findCurrentRun(this.#history.latest)?.phases ?? [];
          const isOver = phases.some(({ name }) => name === "FinalRead" || name === "Check");
          setText(this.#status, isOver ? "The load has finished" : "The load does not answer. Its run may be over");
          setAttribute(this.#status, "class", isOver ? "stream" : "stream off");
        }
      }
      if (!more) await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    }
  }

  /** Applies an update, and returns whether more changes can be fetched right away. */
  #applyUpdate(update: TimelineUpdate): boolean {
    if (update.whole && this.#lastUpdateId) {
      // Another load has replaced the previous one, so reload the frame.
      const frame = window.frameElement as HTMLIFrameElement | null;
      if (frame) frame.srcdoc += "";
      return false;
    }
    this.#lastUpdateId = update.id;
    this.#aheadMs = Date.now() - update.nowMs;
    for (const change of update.changes) {
      this.#history.record(change);
      if (change.type !== "tick") continue;
      for (const id of Object.keys(change.loads ?? {})) if (id !== LOAD) this.#names.add(id.slice(LOAD.length + 1));
    }
    this.#main.hidden = !this.#history.firstMs;
    this.#noOperatorNotice.hidden = update.told;
    this.#lab.hidden = !update.page;
    if (update.page) setAttribute(this.#lab, "href", update.page);
    this.#noErrors.hidden = update.errors.length > 0;
    (this.#errors.parentElement as HTMLElement).hidden = !update.errors.length;
    renderIfChanged(this.#errors, JSON.stringify(update.errors), () =>
      update.errors.map((entry) =>
        el("tr", { class: entry.outcome }, el("th", { scope: "row" }, KINDS[entry.outcome]), el("td", {}, entry.error),
          el("td", {}, formatNumber(entry.count)), el("td", {}, formatTime(entry.lastMs, 0)))));
    return update.more;
  }

  readonly #onFrame = (nowMs: number): void => {
    const history = this.#history;
    const elapsedMs = Math.min(1000, nowMs - this.#lastFrameMs);
    this.#lastFrameMs = nowMs;
    const endMs = this.#timeline.getEndMs();
    if (history.firstMs) this.#player.advance(elapsedMs, history.firstMs, endMs);
    if (nowMs - this.#drawnMs > DRAW_INTERVAL_MS) {
      this.#drawnMs = nowMs;
      const state = this.#player.following ? history.latest : history.getStateAt(this.#player.atMs);
      this.#timeline.draw();
      this.#members.draw([...this.#names].sort(), endMs);
      this.#story.update(state, history, this.#player.atMs, 0);
    }
    requestAnimationFrame(this.#onFrame);
  };
}

new Tab().start();
