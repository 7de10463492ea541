/** What can be done from the page. The lab says what there is, and answers each order with its YAML. */

import type { Answer, Action, Done, Member, Order, System } from "../model/contract.ts";
import { byWorkload, isLarge } from "../model/workloads.ts";
import { el, say } from "../ui/dom.ts";
import { describeFault as describe } from "../model/faults.ts";
import { located } from "../model/namespaces.ts";
import type { Panel } from "../ui/panel.ts";
import type { State } from "../model/state.ts";
import type { Chosen } from "../topology/topology.ts";
import { isOnCluster } from "../ui/world.ts";
import { span } from "../model/words.ts";

const KEY = "faultlab-token";
/** The scenario to begin with. */
const FIRST = "raft-leader-partition";
const CLUSTER_LINK = "kubectl -n faultlab-system exec deployment/faultlab-operator -- faultlab-operator --page";
const SECONDS = [5, 10, 20, 30, 60];

/** From the link that `faultlab up` or `make kind-up` prints; it does not stay in the address, which people copy. */
export function token(): string {
  const given = /[#&]token=([^&]+)/.exec(location.hash)?.[1];
  if (given) {
    sessionStorage.setItem(KEY, decodeURIComponent(given));
    history.replaceState(null, "", location.pathname + location.search);
  }
  return sessionStorage.getItem(KEY) ?? "";
}

const AFTER = {
  waiting: "The fault is about to begin", standing: "The fault is active", healing: "The fault has ended; probes are checking that it is gone",
  over: "The fault is over", refused: "The fault was refused",
};

export class Actions {
  readonly root = el("div", { class: "tools" });
  readonly #token = token();
  #actions: Action[] = [];
  #form: Form | undefined;

  /** `now`: what the page shows of the lab at present. `namespace`: the only one shown, if so. */
  constructor(private readonly panel: Panel, private readonly now: () => State, private readonly namespace?: string) {}

  /** A lab without actions (an older one) has no buttons. */
  async load(): Promise<void> {
    const answer = await fetch("v1/lab/deeds").catch(() => undefined);
    if (!answer?.ok) return;
    this.#actions = ((await answer.json()) as { deeds?: Action[] }).deeds ?? [];
    this.root.replaceChildren(
      ...this.#actions.filter((action) => action.on === "scenario" || action.on === "lab").map((action) =>
        el("button", { type: "button", click: () => this.#offer(action) }, action.title)),
    );
  }

  /** Opens the choice of scenarios, at the one to begin with. */
  offerScenarios(): void {
    const action = this.#actions.find(({ on }) => on === "scenario");
    if (action) this.#offer(action);
  }

  #offer(action: Action): void {
    this.#open(action.title, (form) =>
      action.name === "heal" ? this.#heal(action, form) : [form.choice(action), form.button(action, { namespace: this.namespace })]);
  }

  /** Lists the faults and heals exactly those, not one that somebody else creates meanwhile. */
  #heal(action: Action, form: Form): Node[] {
    const { faults, systems } = this.now();
    const active = [...faults.values()].filter(({ phase = "waiting" }) => phase === "standing" || phase === "waiting");
    if (!active.length) return [el("p", {}, `No fault is active${this.namespace ? ` in ${this.namespace}` : ""}.`)];
    return [
      el("ul", { class: "choice" }, ...active.map((one) => el("li", {}, located(describe(one, systems.get(one.system ?? "")), one.id, true)))),
      form.button(action, { faults: active.map((one) => one.id) }, active.length > 1 ? `Heal these ${active.length} faults` : "Heal this fault"),
    ];
  }

  /** A member, or what lies between two. */
  choose({ system, member, source, target }: Chosen, of: System | undefined): void {
    const others = (of?.members ?? []).map((one) => one.name);
    const on = (what: Action["on"]): Action[] => this.#actions.filter((action) => action.on === what);
    if (source && target) {
      this.#open(located(`${source} – ${target}`, system, true), (form) => [
        form.seconds(),
        ...on("edge").flatMap((action) =>
          [[source, target], [target, source]].map(([from = "", to = ""]) =>
            form.button(action, { system, source: from, target: to }, `${action.title}: ${from} → ${to}`))),
      ]);
    } else if (member) {
      const pick = (target: string): void => this.choose({ system, source: member, target }, of);
      const links = isLarge(of?.members) ? [podChoice(of?.members?.filter((one) => one.name !== member) ?? [], pick)]
        : others.filter((other) => other !== member).map((other) => el("button", { type: "button", click: () => pick(other) }, other));
      this.#open(located(member, system, true), (form) => [
        form.seconds(), ...on("member").map((action) => form.button(action, { system, member })),
        on("edge").length > 0 && links.length > 0 && el("p", { class: "links" }, "Only its link to ", ...links),
        !!of?.keys && on("key").length > 0 && form.keys(on("key"), { system, member }),
      ]);
    }
  }

  #open(title: string, fill: (form: Form) => (Node | false)[]): void {
    const form = (this.#form = new Form(this.#token));
    const children = fill(form).filter((child): child is Node => !!child);
    this.panel.open(title, el("div", { class: "deeds" }, ...children), form.preview, form.status, form.after, form.yaml, form.copy);
  }

  /** What became of what was done last: a fault may be refused, or have to wait. */
  update(state: State): void {
    const fault = this.#form && state.faults.get(this.#form.made ?? "");
    if (fault) say(this.#form?.after as Element, `${AFTER[fault.phase ?? "waiting"]}${fault.message ? `: ${fault.message}` : "."}`);
  }
}

function podChoice(members: readonly Member[], pick: (name: string) => void): HTMLElement {
  const select = el("select", { "aria-label": "The pod at the link's other end" }, el("option", { value: "" }, "a pod"),
    ...[...byWorkload(members)].map(([label, some]) => el("optgroup", { label }, ...some.map(({ name }) => el("option", { value: name }, name)))));
  select.addEventListener("change", () => pick(select.value));
  return select;
}

function describeAnswer({ value, error, member, term, tookMs = 0 }: Answer, { key = "", value: wrote }: Order): string {
  const who = `${member ?? "The member"}${term === undefined ? "" : `, term ${term},`}`;
  if (error) return `${who} did not do it: ${error.replace(/\.$/, "")}.`;
  const what = wrote !== undefined ? `has written ${key}` : value === undefined ? `has no key ${key}` : `says that ${key} is “${value}”`;
  return `${who} ${what} (${span(tookMs)}).`;
}

/** The buttons of one panel, and what came of them. */
class Form {
  readonly status = el("p", { role: "status" });
  readonly after = el("p", { class: "after", role: "status" });
  /** The id of the fault that was made last. */
  made: string | undefined;
  readonly yaml = el("pre", { hidden: true, tabindex: 0, "aria-label": "YAML" });
  readonly copy = el("button", { type: "button", hidden: true }, "Copy the YAML");
  readonly #only = el("input", { type: "checkbox" });
  readonly preview = el("label", { class: "only" }, this.#only, " Do nothing, only show how");
  #seconds = 10;
  #scenario: string | undefined;

  constructor(private readonly token: string) {
    this.copy.addEventListener("click", () => void this.#copy());
    if (!token) this.status.append("To do something from here, open the page with the link that this prints:", el("code", {}, isOnCluster() ? CLUSTER_LINK : "faultlab up"));
  }

  seconds(): HTMLElement {
    const select = el("select", {}, ...SECONDS.map((one) => el("option", { value: one }, `${one} s`)));
    select.value = String(this.#seconds);
    select.addEventListener("change", () => (this.#seconds = Number(select.value)));
    return el("label", {}, "For ", select);
  }

  choice(action: Action): HTMLElement | false {
    if (action.on !== "scenario") return false;
    const select = el("select", {}, ...(action.choices ?? []).map((one) => el("option", { value: one }, one)));
    const about = el("p", { class: "about", role: "status" });
    const choose = (): void => {
      this.#scenario = select.value;
      say(about, action.about?.[select.value] ?? "");
    };
    select.addEventListener("change", choose);
    if (action.choices?.includes(FIRST)) select.value = FIRST;
    choose();
    return el("div", { class: "choice" }, el("label", {}, "Scenario ", select), about);
  }

  /** What a client of this member would see. */
  keys(actions: readonly Action[], order: Partial<Order>): HTMLElement {
    const field = (label: string, value: string): HTMLInputElement =>
      el("input", { type: "text", "aria-label": label, placeholder: label, value, autocomplete: "off", spellcheck: "false", maxlength: 4000 });
    const [key, value] = [field("Key", "greeting"), field("Value", "hello")];
    return el("fieldset", {}, el("legend", {}, "Ask it for a key, as its clients do"),
      ...actions.flatMap((action) => {
        const writes = action.name === "write";
        return [writes ? value : key, this.button(action, () => ({ ...order, key: key.value, ...(writes && { value: value.value }) }))];
      }));
  }

  button(action: Action, order: Partial<Order> | (() => Partial<Order>), title = action.title): HTMLElement {
    const act = (): void => void this.#send({ ...(typeof order === "function" ? order() : order), deed: action.name });
    return el("button", { type: "button", class: "deed", disabled: !this.token, click: act }, title);
  }

  async #send(order: Order): Promise<void> {
    const preview = this.#only.checked;
    say(this.status, preview ? "Asking" : "Doing it");
    try {
      const answer = await fetch("v1/lab/deeds", {
        method: "POST",
        headers: { "Content-Type": "application/json", "X-Faultlab-Token": this.token },
        body: JSON.stringify({ ...order, scenario: this.#scenario, seconds: this.#seconds, preview }),
      });
      if (!answer.ok) throw new Error((await answer.text()).trim() || `The lab answered ${answer.status}`);
      const done = (await answer.json()) as Done;
      this.made = preview ? undefined : done.ids?.[0];
      say(this.after, "");
      const shown = done.command || done.yaml;
      const how = done.command ? "The same in a terminal:" : "The same with kubectl:";
      say(this.yaml, shown);
      this.yaml.hidden = this.copy.hidden = !shown;
      say(this.copy, done.command ? "Copy the command" : "Copy the YAML");
      say(this.status, `${preview ? "Nothing was done." : done.answer ? describeAnswer(done.answer, order) : "Done."} ${how}`);
    } catch (error) {
      say(this.status, (error as Error).message);
    }
  }

  async #copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(this.yaml.textContent ?? "");
      say(this.status, "Copied");
    } catch {
      getSelection()?.selectAllChildren(this.yaml);
      say(this.status, "The browser does not let the page copy: it is selected, press Ctrl+C");
    }
  }
}
