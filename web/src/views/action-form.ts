/** The controls of one panel. They send an action to the lab, and show its result with the equivalent manifest or command. */

import type { Action, Answer, Done, Fault, Order } from "../model/contract.ts";
import { formatDuration } from "../model/format.ts";
import { addSessionKey } from "../model/session.ts";
import { drawSentence, el, setAttribute, setText } from "../ui/dom.ts";
import { FollowedFaults } from "./followed-faults.ts";
import type { View } from "./view.ts";

const DEFAULT_SCENARIO = "raft-leader-partition";
const DURATIONS_S = [5, 10, 20, 30, 60];
const TIMEOUT_MS = 30_000;
/** A reply only says that the resource was written. Whether a fault has begun is for its phase to say. */
const RESULTS: Partial<Record<Action["on"], string>> = {
  member: "The fault was created.", edge: "The fault was created.", scenario: "The scenario was created.",
  lab: "Healing was requested.", mitigator: "The mode was set.",
};

/** Returns whether the click is the second or a later one of a double click. */
export const isRepeatedClick = (event: MouseEvent): boolean => event.detail > 1;

function describeAnswer({ value, error, member, term, tookMs = 0 }: Answer, { key = "", value: written }: Order): string {
  const subject = `${member ?? "The member"}${term === undefined ? "" : `, term ${term},`}`;
  if (error) return `${subject} did not do it: ${error.replace(/\.$/, "")}.`;
  let outcome = `says that ${key} is “${value}”`;
  if (written !== undefined) outcome = `has written ${key}`;
  else if (value === undefined) outcome = `has no key ${key}`;
  return `${subject} ${outcome} (${formatDuration(tookMs)}).`;
}

/** Sends the order once. Throws an Error that says what is known about its fate. */
async function postOrder(order: Order): Promise<Done> {
  const throwUnanswered = (): never => {
    throw new Error("The lab did not answer, so this may or may not have happened. Look at the picture, then try again.");
  };
  const response = await fetch(addSessionKey("v1/lab/actions"), {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(order), signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch(throwUnanswered);
  if (response.ok) return (await response.json().catch(throwUnanswered)) as Done;
  // A proxy's error page is no sentence.
  const reason = response.headers.get("Content-Type")?.startsWith("text/plain") && (await response.text().catch(throwUnanswered)).trim();
  throw new Error(`That failed: ${reason || `the lab answered ${response.status}. Try again.`}`);
}

export class Form {
  readonly faults: FollowedFaults;
  /** Called when the faults have been brought up to date. */
  onUpdate: () => void = () => undefined;
  /** Called when the lab has carried out an action. */
  onDone: () => void = () => undefined;
  readonly #status = el("p", { role: "status" });
  readonly #pastWarning = el("p", { class: "past-warning" }, "The picture shows the past. An action acts on the live system, and returns the picture to the present.");
  readonly #yaml = el("pre", { hidden: true, tabindex: 0, "aria-label": "YAML" });
  readonly #copyButton = el("button", { type: "button", hidden: true, click: () => void this.#copy() });
  readonly #previewBox = el("input", { type: "checkbox" });
  /** Each action's button, with the id of the fault that it created last. */
  readonly #buttons = new Map<HTMLElement, string | undefined>();
  #isSending = false;
  #seconds = 10;
  #scenario: string | undefined;

  /** `refusal` says how to get the token, if it is missing. `concerns` selects the faults to list beside the form's own. */
  constructor(private readonly view: View, private readonly refusal: string, concerns: (fault: Fault) => boolean) {
    this.faults = new FollowedFaults(concerns);
    if (refusal) this.#status.append(`This needs the lab’s token. ${refusal}`);
  }

  /** Returns the panel's content around these controls. */
  draw(controls: (Node | false)[]): (Node | false)[] {
    return [
      this.#pastWarning, el("div", { class: "action-list" }, ...controls),
      controls.length > 0 && el("label", { class: "only" }, this.#previewBox, " Do nothing, only show how"),
      this.faults.root, this.#status, this.#yaml, this.#copyButton,
    ];
  }

  /** Shows the lab as it is now, wherever the timeline stands. A button rests until the fault that it created has ended. */
  update(): void {
    this.#pastWarning.hidden = this.view.player.following;
    this.faults.update(this.view.history.latest);
    const open = this.faults.listOpen();
    // Unlike `disabled`, this leaves the keyboard's focus on the button.
    for (const [button, id = ""] of this.#buttons) setAttribute(button, "aria-disabled", (this.#isSending || open.includes(id)) && "true");
    this.onUpdate();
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
    const click = (event: MouseEvent): void => {
      if (!isRepeatedClick(event) && !button.ariaDisabled) void this.send(action, typeof order === "function" ? order() : order, button);
    };
    const button = el("button", { type: "button", class: "action-button", disabled: !!this.refusal, click }, title);
    this.#buttons.set(button, undefined);
    return button;
  }

  async send(action: Action, target: Partial<Order>, button?: HTMLElement): Promise<void> {
    const preview = this.#previewBox.checked;
    const order = { ...target, action: action.name, scenario: this.#scenario, seconds: this.#seconds, preview };
    if (!preview) this.view.player.follow();
    this.#isSending = true;
    this.#show(preview ? "Asking" : "Doing it");
    this.update();
    try {
      const done = await postOrder(order);
      const result = done.answer ? describeAnswer(done.answer, order) : RESULTS[action.on];
      const leadIn = done.command ? " The same in a terminal:" : done.yaml && " The same with kubectl:";
      this.#show(`${preview ? "Nothing was done." : result}${leadIn}`, done);
      if (preview) return;
      const [id] = done.ids ?? [];
      if (id && button && (action.on === "member" || action.on === "edge")) {
        this.faults.expect(id);
        this.#buttons.set(button, id);
      }
      this.onDone();
    } catch (error) {
      this.#show((error as Error).message);
      this.#status.classList.add("failed");
    } finally {
      this.#isSending = false;
      this.update();
      this.#status.scrollIntoView({ block: "nearest" });
    }
  }

  #show(status: string, done?: Done): void {
    const equivalent = done?.command || done?.yaml || "";
    this.#status.classList.remove("failed");
    this.#status.replaceChildren(...drawSentence(status));
    setText(this.#yaml, equivalent);
    setText(this.#copyButton, done?.command ? "Copy the command" : "Copy the YAML");
    this.#yaml.hidden = this.#copyButton.hidden = !equivalent;
  }

  async #copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(this.#yaml.textContent ?? "");
      setText(this.#status, "Copied");
    } catch {
      getSelection()?.selectAllChildren(this.#yaml);
      setText(this.#status, "The browser does not let the page copy: it is selected, press Ctrl+C");
    }
  }
}
