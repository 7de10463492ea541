/** The actions that the page offers, and the panels in which it offers them. The lab lists them. */

import type { Action, Fault, Member, System } from "../model/contract.ts";
import { groupByWorkload, isLarge } from "../model/workloads.ts";
import { el, renderIfChanged, setAttribute } from "../ui/dom.ts";
import { getEdges } from "../model/geometry.ts";
import { getNamespace, prefixNamespace } from "../model/namespaces.ts";
import type { Scope } from "../model/namespaces.ts";
import type { Panel } from "../ui/panel.ts";
import type { Selection } from "../topology/topology.ts";
import { fetchDocument } from "../model/request.ts";
import { formatCount } from "../model/format.ts";
import { Form, isRepeatedClick } from "./action-form.ts";
import type { View } from "./view.ts";

export class Actions {
  readonly root = el("div", { class: "tools" });
  /** How to get the token, if this browser lacks it. */
  refusal = "";
  #actions: Action[] = [];
  #form: Form | undefined;

  constructor(private readonly panel: Panel, private readonly getView: () => View, private readonly scope: Scope) {}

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
    if (action.on === "scenario") this.#openScenarios(action);
    else this.#openHeal(action);
  }

  #openScenarios(action: Action): void {
    const { only: namespace, system } = this.scope;
    const form = this.#open(action.title, (form) => [
      form.drawScenarioSelect(action), form.drawButton(action, { namespace }),
      !!system && el("p", { class: "hint" }, "A scenario deploys its own system, so the page then shows all systems."),
    ]);
    if (system) form.onDone = () => (location.search = namespace ? `?namespace=${encodeURIComponent(namespace)}` : "");
  }

  /** Lists the faults and heals exactly those, not one that the user has not seen. */
  #openHeal(action: Action): void {
    this.#open(action.title, (form) => {
      const button = form.drawButton(action, () => ({ faults: form.faults.listOpen() }));
      const none = el("p", {}, `No fault is active or waiting${this.scope.only ? ` in ${this.scope.only}` : ""}.`);
      form.onUpdate = () => {
        const count = form.faults.listOpen().length;
        button.hidden = !count;
        none.hidden = !!count;
        renderIfChanged(button, String(count), () => [`Heal ${formatCount(count, "fault")}`]);
      };
      return [button, none];
    }, () => true);
  }

  /** Opens the actions for a member, or for the link between two members. */
  choose({ system, member, source, target }: Selection, systemState: System | undefined): void {
    const memberNames = (systemState?.members ?? []).map((member) => member.name);
    const findActions = (target: Action["on"]): Action[] => this.#actions.filter((action) => action.on === target);
    const isNear = (fault: Fault): boolean => getNamespace(fault.system ?? fault.id) === getNamespace(system);
    if (source && target) {
      const ends = [source, target];
      this.#open(prefixNamespace(`${source} – ${target}`, system, true), (form) => [
        form.drawDurationSelect(),
        ...findActions("edge").flatMap((action) =>
          [[source, target], [target, source]].map(([from = "", to = ""]) =>
            form.drawButton(action, { system, source: from, target: to }, `${action.title}: ${from} → ${to}`))),
      ], (fault) => isNear(fault) && getEdges(fault).some((edge) => ends.includes(edge.source) && ends.includes(edge.target)));
    } else if (member) {
      const pick = (target: string): void => this.choose({ system, source: member, target }, systemState);
      const links = isLarge(systemState?.members) ? [drawPodSelect(systemState?.members?.filter((other) => other.name !== member) ?? [], pick)]
        : memberNames.filter((other) => other !== member).map((other) => el("button", { type: "button", click: () => pick(other) }, other));
      this.#open(prefixNamespace(member, system, true), (form) => [
        form.drawDurationSelect(), ...findActions("member").map((action) => form.drawButton(action, { system, member })),
        findActions("edge").length > 0 && links.length > 0 && el("p", { class: "links" }, "Only its link to ", ...links),
        !!systemState?.keys && findActions("key").length > 0 && form.drawKeyFields(findActions("key"), { system, member }),
      ], (fault) => isNear(fault) && !!fault.members?.includes(member));
    }
  }

  /** Fills the top of a system's card: how to inject a fault, and the switch of a mitigator. */
  drawControls(container: HTMLElement, system: System): void {
    const { mitigator }: { mitigator?: { mode?: string } } = system.drawing?.settings ?? {};
    const action = system.drawing?.mitigatorModes && this.#actions.find(({ on }) => on === "mitigator");
    const folded = container.parentElement?.querySelector(":scope > details:not([open]) > summary")?.textContent;
    const hint = folded ? `To inject a fault, open “${folded}” and click a member.` : "To inject a fault, click a member or a line.";
    renderIfChanged(container, JSON.stringify([hint, !!action]), () => [el("p", { class: "hint" }, hint), action && this.#drawSwitch(action, system)]);
    for (const button of container.querySelectorAll("button")) setAttribute(button, "aria-pressed", String(button.value === mitigator?.mode));
  }

  #drawSwitch(action: Action, { id, name, drawing }: System): HTMLElement {
    const title = `${action.title} of ${name}`;
    const buttons = Object.entries(drawing?.mitigatorModes ?? {}).map(([mode, label]) => {
      const click = (event: MouseEvent): void => {
        if (isRepeatedClick(event)) return;
        const form = this.#open(title);
        if (!this.refusal) void form.send(action, { system: id, mode });
      };
      return el("button", { type: "button", value: mode, click }, label);
    });
    return el("div", { class: "switch", role: "group", "aria-label": title }, el("b", {}, action.title), ...buttons);
  }

  /** Opens a panel with the controls of `fill`. It follows the faults that it creates, and those that `concerns` selects. */
  #open(title: string, fill?: (form: Form) => (Node | false)[], concerns: (fault: Fault) => boolean = () => false): Form {
    const form = (this.#form = new Form(this.getView(), this.refusal, concerns));
    const children = form.draw(fill?.(form) ?? []);
    form.update();
    this.panel.open(title, ...children);
    return form;
  }

  /** Brings the open panel up to date with the lab. */
  update(): void {
    this.#form?.update();
  }
}

function drawPodSelect(members: readonly Member[], pick: (name: string) => void): HTMLElement {
  const select = el("select", { "aria-label": "The pod at the link's other end" }, el("option", { value: "" }, "a pod"),
    ...[...groupByWorkload(members)].map(([label, pods]) => el("optgroup", { label }, ...pods.map(({ name }) => el("option", { value: name }, name)))));
  select.addEventListener("change", () => pick(select.value));
  return select;
}
