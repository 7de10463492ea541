/** Runs in Locust's own page, and completes its forms Edit and New. workloads/faultlab/load/edit_form.py is the other side. */

import { el } from "./ui/dom.ts";

/**
 * Puts the load's current values into a form. Locust shows those from when the page was opened, and sends all fields,
 * so an edit of one field would undo a change that the spec has made to another since.
 */
async function fillForm(form: HTMLFormElement): Promise<void> {
  const response = await fetch("./faultlab/form").catch(() => undefined);
  const values = response?.ok ? ((await response.json()) as Record<string, number | null>) : {};
  for (const [name, value] of Object.entries(values)) {
    const input = form.querySelector<HTMLInputElement>(`input[name=${name}]`);
    if (!input) continue;
    // React notices a new value only through the prototype's setter and an event.
    Reflect.set(HTMLInputElement.prototype, "value", value ?? "closed loop", input);
    input.dispatchEvent(new Event("input", { bubbles: true }));
    if (value === null) Object.assign(input, { name: "", disabled: true });
    input.closest(".MuiAccordion-root")?.querySelector<HTMLElement>("[aria-expanded=false]")?.click();
  }
  form.dataset.filled = "";
}

/** Fills each form that opens, and shows why the load refused one: Locust closes a form before it can show that. */
export function watchForm(): void {
  let filled: HTMLFormElement | undefined;
  new MutationObserver(() => {
    const form = document.querySelector<HTMLInputElement>("input[name=userCount]")?.form;
    if (form && form !== filled) void fillForm((filled = form));
  }).observe(document.body, { childList: true, subtree: true });

  const refusal = el("p", { role: "alert", hidden: true, style: "position: sticky; top: 0; z-index: 2000; margin: 0; padding: 12px 24px; background: #b3261e; color: #fff" });
  document.body.prepend(refusal);
  const send = window.fetch;
  window.fetch = async (request, options) => {
    const response = await send(request, options);
    if (response.url.endsWith("/swarm")) {
      const text = await response.clone().text();
      const { success, message } = response.headers.get("Content-Type")?.includes("json") ? JSON.parse(text) : { success: false, message: text };
      refusal.hidden = success;
      refusal.textContent = `Nothing was changed: ${message}`;
    }
    return response;
  };
}
