/** The actions that the page offers. The lab lists them, and responds to each request with the equivalent YAML. */

import type { Answer, Action, Done, Member, Order, System } from "../model/contract.ts";
import { groupByWorkload, isLarge } from "../model/workloads.ts";
import { el, setText } from "../ui/dom.ts";
import { describeFault as describe } from "../model/faults.ts";
import { prefixNamespace } from "../model/namespaces.ts";
import type { Panel } from "../ui/panel.ts";
import type { State } from "../model/state.ts";
import type { Selection } from "../topology/topology.ts";
import { fetchDocument } from "../model/request.ts";
import { addSessionKey } from "../model/session.ts";
import { formatDuration } from "../model/format.ts";

const DEFAULT_SCENARIO = "raft-leader-partition";
const DURATIONS_S = [5, 10, 20, 30, 60];

const PHASE_MESSAGES = {
  waiting: "The fault is about to begin", standing: "The fault is active", healing: "The fault has ended; probes are checking that it is gone",
  over: "The fault is over", refused: "The fault was refused",
};

export class Actions {
  readonly root = el("div", { class: "tools" });
  /** How to get the token, if this browser lacks it. */
  refusal = "";
  #actions: Action[] = [];
  #form: Form | undefined;

  /** `getState` returns the lab's latest state. `namespace` is set if the page shows only that namespace. */
  constructor(private readonly panel: Panel, private readonly getState: () => State, private readonly namespace?: string) {}

  /** Fetches the actions and draws their buttons. If the lab refuses the request, there are none. */
  async load(): Promise<void> {
    this.#actions = (await fetchDocument<{ actions?: Action[] }>("v1/lab/actions").catch(() => undefined))?.actions ?? [];
    this.root.replaceChildren(
      ...this.#actions.filter((action) => action.on === "scenario" || action.on === "lab").map((action) =>
        el("button", { type: "button", click: () => this.#openForm(action) }, action.title)),
    );
  }

  /** Opens the list of scenarios, with the default selected. */
  offerScenarios(): void {
    const action = this.#actions.find(({ on }) => on === "scenario");
    if (action) this.#openForm(action);
  }

  #openForm(action: Action): void {
    this.#open(action.title, (form) =>
      action.name === "heal" ? this.#drawHealForm(action, form) : [form.drawScenarioSelect(action), form.drawButton(action, { namespace: this.namespace })]);
  }

  /** Lists the faults and heals exactly those, not one that somebody else creates meanwhile. */
  #drawHealForm(action: Action, form: Form): Node[] {
    const { faults, systems } = this.getState();
    const active = [...faults.values()].filter(({ phase = "waiting" }) => phase === "standing" || phase === "waiting");
    if (!active.length) return [el("p", {}, `No fault is active${this.namespace ? ` in ${this.namespace}` : ""}.`)];
    return [
      el("ul", { class: "choice" }, ...active.map((fault) => el("li", {}, prefixNamespace(describe(fault, systems.get(fault.system ?? "")), fault.id, true)))),
      form.drawButton(action, { faults: active.map((fault) => fault.id) }, active.length > 1 ? `Heal these ${active.length} faults` : "Heal this fault"),
    ];
  }

  /** Opens the actions for a member, or for the link between two members. */
  choose({ system, member, source, target }: Selection, systemState: System | undefined): void {
    const memberNames = (systemState?.members ?? []).map((member) => member.name);
    const findActions = (target: Action["on"]): Action[] => this.#actions.filter((action) => action.on === target);
    if (source && target) {
      this.#open(prefixNamespace(`${source} – ${target}`, system, true), (form) => [
        form.drawDurationSelect(),
        ...findActions("edge").flatMap((action) =>
          [[source, target], [target, source]].map(([from = "", to = ""]) =>
            form.drawButton(action, { system, source: from, target: to }, `${action.title}: ${from} → ${to}`))),
      ]);
    } else if (member) {
      const pick = (target: string): void => this.choose({ system, source: member, target }, systemState);
      const links = isLarge(systemState?.members) ? [drawPodSelect(systemState?.members?.filter((other) => other.name !== member) ?? [], pick)]
        : memberNames.filter((other) => other !== member).map((other) => el("button", { type: "button", click: () => pick(other) }, other));
      this.#open(prefixNamespace(member, system, true), (form) => [
        form.drawDurationSelect(), ...findActions("member").map((action) => form.drawButton(action, { system, member })),
        findActions("edge").length > 0 && links.length > 0 && el("p", { class: "links" }, "Only its link to ", ...links),
        !!systemState?.keys && findActions("key").length > 0 && form.drawKeyFields(findActions("key"), { system, member }),
      ]);
    }
  }

  #open(title: string, fill: (form: Form) => (Node | false)[]): void {
    const form = (this.#form = new Form(this.refusal));
    const children = fill(form).filter((child): child is Node => !!child);
    this.panel.open(title, el("div", { class: "action-list" }, ...children), form.preview, form.status, form.faultStatus, form.yaml, form.copy);
  }

  /** Shows the phase of the fault that was created last, which may be refused or have to wait. */
  update(state: State): void {
    const fault = this.#form && state.faults.get(this.#form.faultId ?? "");
    if (fault) setText(this.#form?.faultStatus as Element, `${PHASE_MESSAGES[fault.phase ?? "waiting"]}${fault.message ? `: ${fault.message}` : "."}`);
  }
}

function drawPodSelect(members: readonly Member[], pick: (name: string) => void): HTMLElement {
  const select = el("select", { "aria-label": "The pod at the link's other end" }, el("option", { value: "" }, "a pod"),
    ...[...groupByWorkload(members)].map(([label, pods]) => el("optgroup", { label }, ...pods.map(({ name }) => el("option", { value: name }, name)))));
  select.addEventListener("change", () => pick(select.value));
  return select;
}

function describeAnswer({ value, error, member, term, tookMs = 0 }: Answer, { key = "", value: written }: Order): string {
  const subject = `${member ?? "The member"}${term === undefined ? "" : `, term ${term},`}`;
  if (error) return `${subject} did not do it: ${error.replace(/\.$/, "")}.`;
  let outcome = `says that ${key} is “${value}”`;
  if (written !== undefined) outcome = `has written ${key}`;
  else if (value === undefined) outcome = `has no key ${key}`;
  return `${subject} ${outcome} (${formatDuration(tookMs)}).`;
}

/** The controls of one panel, and the result of the last action. */
class Form {
  readonly status = el("p", { role: "status" });
  readonly faultStatus = el("p", { class: "after", role: "status" });
  /** The id of the fault that was created last. */
  faultId: string | undefined;
  readonly yaml = el("pre", { hidden: true, tabindex: 0, "aria-label": "YAML" });
  readonly copy = el("button", { type: "button", hidden: true }, "Copy the YAML");
  readonly #previewBox = el("input", { type: "checkbox" });
  readonly preview = el("label", { class: "only" }, this.#previewBox, " Do nothing, only show how");
  #seconds = 10;
  #scenario: string | undefined;

  constructor(private readonly refusal: string) {
    this.copy.addEventListener("click", () => void this.#copy());
    if (refusal) this.status.append(`This needs the lab’s token. ${refusal}`);
  }

  drawDurationSelect(): HTMLElement {
    const select = el("select", {}, ...DURATIONS_S.map((seconds) => el("option", { value: seconds }, `${seconds} s`)));
    select.value = String(this.#seconds);
    select.addEventListener("change", () => (this.#seconds = Number(select.value)));
    return el("label", {}, "For ", select);
  }

  drawScenarioSelect(action: Action): HTMLElement | false {
    if (action.on !== "scenario") return false;
    const select = el("select", {}, ...(action.choices ?? []).map((scenario) => el("option", { value: scenario }, scenario)));
    const about = el("p", { class: "about", role: "status" });
    const choose = (): void => {
      this.#scenario = select.value;
      setText(about, action.about?.[select.value] ?? "");
    };
    select.addEventListener("change", choose);
    if (action.choices?.includes(DEFAULT_SCENARIO)) select.value = DEFAULT_SCENARIO;
    choose();
    return el("div", { class: "choice" }, el("label", {}, "Scenario ", select), about);
  }

  /** Draws the fields and buttons that read or write a key as a client of this member. */
  drawKeyFields(actions: readonly Action[], order: Partial<Order>): HTMLElement {
    const drawField = (label: string, value: string): HTMLInputElement =>
      el("input", { type: "text", "aria-label": label, placeholder: label, value, autocomplete: "off", spellcheck: "false", maxlength: 4000 });
    const [key, value] = [drawField("Key", "greeting"), drawField("Value", "hello")];
    return el("fieldset", {}, el("legend", {}, "Ask it for a key, as its clients do"),
      ...actions.flatMap((action) => {
        const writes = action.name === "write";
        return [writes ? value : key, this.drawButton(action, () => ({ ...order, key: key.value, ...(writes && { value: value.value }) }))];
      }));
  }

  drawButton(action: Action, order: Partial<Order> | (() => Partial<Order>), title = action.title): HTMLElement {
    const act = (): void => void this.#send({ ...(typeof order === "function" ? order() : order), action: action.name });
    return el("button", { type: "button", class: "action-button", disabled: !!this.refusal, click: act }, title);
  }

  async #send(order: Order): Promise<void> {
    const preview = this.#previewBox.checked;
    setText(this.status, preview ? "Asking" : "Doing it");
    try {
      const response = await fetch(addSessionKey("v1/lab/actions"), {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify({ ...order, scenario: this.#scenario, seconds: this.#seconds, preview }),
      });
      if (!response.ok) throw new Error((await response.text()).trim() || `The lab answered ${response.status}`);
      const done = (await response.json()) as Done;
      this.faultId = preview ? undefined : done.ids?.[0];
      setText(this.faultStatus, "");
      const equivalent = done.command || done.yaml;
      const intro = done.command ? "The same in a terminal:" : "The same with kubectl:";
      setText(this.yaml, equivalent);
      this.yaml.hidden = this.copy.hidden = !equivalent;
      setText(this.copy, done.command ? "Copy the command" : "Copy the YAML");
      let result = "Done.";
      if (preview) result = "Nothing was done.";
      else if (done.answer) result = describeAnswer(done.answer, order);
      setText(this.status, `${result} ${intro}`);
    } catch (error) {
      setText(this.status, (error as Error).message);
    }
  }

  async #copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(this.yaml.textContent ?? "");
      setText(this.status, "Copied");
    } catch {
      getSelection()?.selectAllChildren(this.yaml);
      setText(this.status, "The browser does not let the page copy: it is selected, press Ctrl+C");
    }
  }
}
