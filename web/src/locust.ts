/** What the Faults tab of Locust's page shows: the lab's timeline around this load, and what the load alone knows. */

import "./style.css";
import "./locust.css";
import { ByMember } from "./timeline/by-member.ts";
import type { Change } from "./model/contract.ts";
import { el, say, set, show } from "./ui/dom.ts";
import { History } from "./model/history.ts";
import { Player } from "./model/player.ts";
import { currentRun } from "./model/state.ts";
import { Story } from "./views/story.ts";
import { Timeline } from "./timeline/timeline.ts";
import { count, moment } from "./model/words.ts";

/** workloads/faultlab/contract/load_timeline.py explains both. */
interface ErrorCount {
  outcome: "fail" | "info";
  error: string;
  count: number;
  lastMs: number;
}
interface News {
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
const ASK_MS = 400;
const DRAW_MS = 100;
/** The newest ticks are still being counted. */
const COUNTING_MS = 600;
const KINDS = { fail: "Failed: it did not happen", info: "Unknown: it may have happened" } as const;

class Tab {
  readonly #history = new History();
  readonly #player = new Player(true);
  readonly #timeline = new Timeline(this.#history, this.#player);
  readonly #members = new ByMember(this.#history, this.#player, LOAD);
  readonly #story = new Story();
  readonly #link = el("p", { class: "stream", role: "status" }, "Connecting");
  readonly #lab = el("a", { target: "_top", hidden: true }, "The lab’s page");
  readonly #untold = el("p", { class: "untold", hidden: true },
    "No faults or leaders to show yet: the lab’s operator sends them once it sees this load.");
  readonly #errors = el("tbody");
  readonly #noErrors = el("p", { hidden: true }, "None so far.");
  readonly #main = el("main", { class: "tab", hidden: true });
  readonly #names = new Set<string>();
  #after = "";
  #aheadMs = 0;
  #drawnMs = 0;
  #beforeMs = performance.now();

  constructor() {
    this.#timeline.fixedGutter = true;
    this.#timeline.endMs = () => Math.max(this.#history.firstMs, Date.now() - this.#aheadMs - COUNTING_MS);
    this.#main.append(
      this.#timeline.root, this.#members.root,
      el("section", { class: "card errors", "aria-label": "Errors by kind" }, el("h2", {}, "Errors by kind"),
        this.#noErrors,
        el("table", {}, el("thead", {}, el("tr", {}, ...["What is known", "Error", "Times", "Last"].map((text) =>
          el("th", { scope: "col" }, text)))), this.#errors)),
      this.#story.root,
    );
    document.body.append(el("header", { class: "top" },
      el("h1", { class: "unseen" }, "Faults and leaders beside this load"), this.#link, this.#untold, el("nav", {}, this.#lab)), this.#main);
  }

  start(): void {
    const frame = window.frameElement as HTMLElement | null;
    // As high as what is in it: Locust's page scrolls, not the frame.
    if (frame) new ResizeObserver(() => (frame.style.height = `${document.body.offsetHeight + 8}px`)).observe(document.body);
    requestAnimationFrame(this.#frame);
    void this.#follow();
  }

  async #follow(): Promise<void> {
    for (;;) {
      let more = false;
      // Nobody looks at a tab that is not chosen, or behind another window.
      if (!document.hidden && document.body.clientWidth) {
        try {
          const answer = await fetch(`./faultlab/timeline?after=${encodeURIComponent(this.#after)}`);
          if (!answer.ok) throw new Error(String(answer.status));
          more = this.#take((await answer.json()) as News);
          say(this.#link, "Live");
          set(this.#link, "class", "stream on");
        } catch {
          const phases = currentRun(this.#history.latest)?.phases ?? [];
          const isOver = phases.some(({ name }) => name === "FinalRead" || name === "Check");
          say(this.#link, isOver ? "The load has finished" : "The load does not answer. Its run may be over");
          set(this.#link, "class", isOver ? "stream" : "stream off");
        }
      }
      if (!more) await new Promise((resolve) => setTimeout(resolve, ASK_MS));
    }
  }

  #take(news: News): boolean {
    if (news.whole && this.#after) {
      // Another load has taken the place of the one that was here: all begins anew.
      const frame = window.frameElement as HTMLIFrameElement | null;
      if (frame) frame.srcdoc += "";
      return false;
    }
    this.#after = news.id;
    this.#aheadMs = Date.now() - news.nowMs;
    for (const change of news.changes) {
      this.#history.take(change);
      if (change.type !== "tick") continue;
      for (const id of Object.keys(change.loads ?? {})) if (id !== LOAD) this.#names.add(id.slice(LOAD.length + 1));
    }
    this.#main.hidden = !this.#history.firstMs;
    this.#untold.hidden = news.told;
    this.#lab.hidden = !news.page;
    if (news.page) set(this.#lab, "href", news.page);
    this.#noErrors.hidden = news.errors.length > 0;
    (this.#errors.parentElement as HTMLElement).hidden = !news.errors.length;
    show(this.#errors, JSON.stringify(news.errors), () =>
      news.errors.map((one) =>
        el("tr", { class: one.outcome }, el("th", { scope: "row" }, KINDS[one.outcome]), el("td", {}, one.error),
          el("td", {}, count(one.count)), el("td", {}, moment(one.lastMs, 0)))));
    return news.more;
  }

  readonly #frame = (nowMs: number): void => {
    const history = this.#history;
    const passedMs = Math.min(1000, nowMs - this.#beforeMs);
    this.#beforeMs = nowMs;
    const endMs = this.#timeline.endMs();
    if (history.firstMs) this.#player.advance(passedMs, history.firstMs, endMs);
    if (nowMs - this.#drawnMs > DRAW_MS) {
      this.#drawnMs = nowMs;
      const state = this.#player.following ? history.latest : history.stateAt(this.#player.atMs);
      this.#timeline.draw();
      this.#members.draw([...this.#names].sort(), endMs);
      this.#story.update(state, history, this.#player.atMs, 0);
    }
    requestAnimationFrame(this.#frame);
  };
}

new Tab().start();
