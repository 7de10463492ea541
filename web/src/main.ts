/** The lab's page. It follows the live stream, replays a past run with `?run=UID`, or shows the course with `?learn`. */

import "./style.css";
import "../../operator/faultlab_operator/http/assets/login.js";
import { drawComparison } from "./views/compare.ts";
import type { Change } from "./model/contract.ts";
import { Actions } from "./views/actions.ts";
import { el, setText, setAttribute, renderIfChanged } from "./ui/dom.ts";
import { setWorld } from "./ui/world.ts";
import { findCurrentRun } from "./model/state.ts";
import { measureClockOffsetMs, followStream, fetchHistory, fetchProofs, fetchReplay } from "./model/feed.ts";
import type { Connection } from "./model/feed.ts";
import { Scope } from "./model/namespaces.ts";
import { fetchWithRetry } from "./model/request.ts";
import { Panel } from "./ui/panel.ts";
import { showPastRuns } from "./views/past-runs.ts";
import { ProofsCard } from "./views/proofs.ts";
import { showSystemLinks } from "./views/system-links.ts";
import type { Selection } from "./topology/topology.ts";
import { MAX_ANIMATED_AGE_MS, View } from "./views/view.ts";
import { drawWaysIn } from "./views/ways-in.ts";
import { formatTime } from "./model/format.ts";

declare const loggedIn: Promise<boolean>;

async function showComparison(runs: [string, string]): Promise<void> {
  const status = el("p", { class: "stream", role: "status" }, "Loading two runs");
  document.body.append(el("header", { class: "top" }, el("h1", {}, "Faultlab"), status, el("nav", {}, el("a", { href: "./" }, "Back to live"))));
  try {
    document.body.append(await drawComparison(runs));
    setText(status, "Two runs compared");
  } catch (error) {
    setText(status, `They cannot be compared: ${(error as Error).message}`);
    setAttribute(status, "class", "stream off");
  }
}

class Page {
  readonly #panel = new Panel();
  readonly #scope = new Scope(query.get("namespace") || undefined, query.get("system") || undefined);
  readonly #systemLinks = el("nav", { class: "system-links", "aria-label": "Systems", hidden: true });
  readonly #namespaces = el("select", { "aria-label": "Namespace", hidden: true });
  readonly #actions = new Actions(this.#panel, () => this.#view, this.#scope);
  readonly #view: View;
  readonly #proofs: ProofsCard;
  readonly #empty = el("section", { class: "card empty", hidden: true });
  readonly #status = el("p", { class: "stream", role: "status" });
  readonly #locked = el("p", { class: "locked", hidden: true });
  #connected = false;
  /** When the stream broke off, by the lab's clock; 0 again once it has brought a change. */
  #lostMs = 0;
  #olderHistory: Promise<void> | undefined;
  #aheadMs = 0;

  constructor(private readonly run: string | null) {
    const view = (this.#view = new View(!run, (chosen) => this.#choose(chosen)));
    const { history, timeline } = view;
    if (!run) timeline.getEndMs = () => Math.max(history.lastMs, this.#connected ? this.#getLabTimeMs() : this.#lostMs);
    this.#proofs = new ProofsCard(fetchProofs, view);
    view.onDrawn = (state) => {
      this.#empty.hidden = !!run || !this.#connected || view.systems.childElementCount > 0;
      // Its commands depend on the world.
      renderIfChanged(this.#empty, state.world + this.#actions.refusal, () => [
        el("h2", {}, `${this.#scope.system ? `No system named ${this.#scope.system}` : "Nothing"} is ${this.#actions.refusal ? "visible without the token" : "running"}`),
        el("p", {}, "Press “Run a scenario”, or take one of these ways in:"),
        drawWaysIn({ see: () => this.#actions.offerScenarios(), learn: "?learn", test: "manual/your-own-service.html" }),
      ]);
      this.#proofs.update();
      this.#actions.update();
      if (!run) this.#showNamespaces();
      showSystemLinks(this.#systemLinks, this.#scope);
      if (this.#connected) this.#showPlaybackStatus();
    };
    // The choice is part of the address, so it can be bookmarked and the history is fetched again.
    this.#namespaces.addEventListener("change", () => {
      const { value } = this.#namespaces;
      location.search = value && `?namespace=${encodeURIComponent(value)}`;
    });
    view.story.isLive = !run;
    if (!run) view.drawControls = (container, system) => this.#actions.drawControls(container, system);
    document.body.append(
      el("header", { class: "top" }, el("h1", {}, "Faultlab"), this.#status, this.#namespaces,
        run ? null : this.#actions.root,
        el("nav", {}, run && el("a", { href: "./" }, "Back to live"), el("a", { href: "?learn" }, "Learn"),
          el("a", { href: "learn/index.html#sandbox=raft&pre_vote=false&check_quorum=false" }, "Sandbox"),
          el("button", { type: "button", click: () => void showPastRuns(this.#panel, this.#scope.only) }, "Past runs"),
          el("a", { href: "manual/", target: "_blank" }, "Manual"))),
      this.#locked, this.#systemLinks,
      el("main", {}, el("div", { class: "stage" }, view.systems, this.#empty), timeline.root, this.#proofs.root,
        el("div", { class: "side" }, this.#panel.root, view.story.root)),
    );
  }

  async start(): Promise<void> {
    this.#view.start();
    if (!this.run) {
      setText(this.#status, "Connecting");
      void this.#actions.load();
      void measureClockOffsetMs().then((ms) => (this.#aheadMs = ms));
      followStream(this.#receive, this.#showConnection);
      // Without a connection, "All" shows what the page has.
      this.#view.timeline.loadOlder = async () => (this.#connected ? (this.#olderHistory ??= this.#loadOlderHistory()) : undefined);
      return;
    }
    setText(this.#status, "Loading the run");
    try {
      this.#view.play(await fetchReplay(this.run));
      setText(this.#status, "Replay");
    } catch (error) {
      setText(this.#status, `This run cannot be shown: ${(error as Error).message}`);
      setAttribute(this.#status, "class", "stream off");
    }
  }

  readonly #showConnection = (connection: Connection, silentMs = 0): void => {
    if (this.#connected) this.#lostMs = this.#getLabTimeMs() - silentMs;
    this.#connected = connection === "open";
    this.#view.isDisconnected = !this.#connected;
    document.body.classList.toggle("stopped", connection === "stopped");
    if (this.#connected) {
      void this.#showRefusal();
      return this.#showPlaybackStatus();
    }
    let text = `Not connected${this.#lostMs ? ` since ${formatTime(this.#lostMs, 0)}` : ""}. Trying again`;
    if (connection === "stopped") {
      const isOver = !!findCurrentRun(this.#view.history.latest)?.verdict;
      text = isOver ? "The run is over and the lab has stopped. The terminal says where the report is." : "The lab has stopped.";
    }
    setText(this.#status, text);
    setAttribute(this.#status, "class", connection === "stopped" ? "stream" : "stream off");
  };

  /** Says what is hidden without the token. A lab that has restarted may have a new one. */
  async #showRefusal(): Promise<void> {
    const refusal = (this.#actions.refusal = (await fetchWithRetry("login", (response) => response.text()).catch(() => "")).trim());
    this.#locked.hidden = !refusal;
    setText(this.#locked, `Without the lab’s token, this page has no past runs, no actions, and only the systems that the lab runs itself. ${refusal}`);
  }

  #showPlaybackStatus(): void {
    const { following, playing, atMs } = this.#view.player;
    let text = "Live";
    if (!following) text = playing ? "Replaying the past" : `Paused at ${formatTime(atMs, 0)}`;
    setText(this.#status, text);
    setAttribute(this.#status, "class", following ? "stream on" : "stream behind");
  }

  #showNamespaces(): void {
    const { only, knownNamespaces: seen } = this.#scope;
    const names = [...seen].sort();
    this.#namespaces.hidden = !only && names.length < 2;
    renderIfChanged(this.#namespaces, names.join(), () => [
      el("option", { value: "" }, "All namespaces"), ...names.map((name) => el("option", { value: name, selected: name === only }, name)),
    ]);
  }

  async #loadOlderHistory(): Promise<void> {
    // A scope follows the changes in order, so the older ones need their own.
    const scope = new Scope(this.#scope.only, this.#scope.system);
    this.#view.history.prepend((await fetchHistory()).flatMap((change) => scope.filter(change) ?? []));
  }

  #getLabTimeMs(): number {
    return Date.now() - this.#aheadMs;
  }

  readonly #receive = (received: Change): void => {
    const { history, player } = this.#view;
    const change = this.#scope.filter(received);
    if (!change) return;
    if (change.type === "lab") {
      setWorld(change.world ?? "");
      // A stream that resumes fills in what was missed. One that begins anew cannot.
      history.recordGap(this.#lostMs);
    }
    this.#lostMs = 0;
    history.record(change);
    if (player.following && change.atMs > this.#getLabTimeMs() - MAX_ANIMATED_AGE_MS) this.#view.animate(change);
  };

  #choose(chosen: Selection): void {
    const system = this.#view.history.latest.systems.get(chosen.system);
    if (!this.run && system) this.#actions.choose(chosen, system);
  }
}

const query = new URLSearchParams(location.search);
const [run, other] = [query.get("run"), query.get("with")];
void loggedIn.then(() => {
  if (query.has("learn")) void import("./learn/lab.ts").then(({ showCourse }) => showCourse());
  else if (run && other) void showComparison([run, other]);
  else void new Page(run).start();
});
