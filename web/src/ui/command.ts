import { el, say } from "./dom.ts";
import { isOnCluster } from "./world.ts";

/** A `faultlab` command. On a cluster it gives way to `withKubectl`, or else says how to get the program. */
export function labCommand(text: string, withKubectl?: string): HTMLElement {
  if (!isOnCluster()) return command(text);
  if (withKubectl) return command(withKubectl);
  return el("div", { class: "needs-install" }, command(text),
    el("p", { class: "hint" }, "Needs the command line: ", el("code", {}, "pipx install ."), " in the checkout."));
}

/** A line to type or to hand on, with a button that copies it. */
export function command(text: string): HTMLElement {
  const code = el("code", {}, text);
  const button = el("button", { type: "button", "aria-label": `Copy: ${text}` }, "Copy");
  button.addEventListener("click", async () => {
    try {
      await navigator.clipboard.writeText(text);
      say(button, "Copied");
    } catch {
      // Only pages of this machine or over HTTPS may use the clipboard.
      getSelection()?.selectAllChildren(code);
      say(button, "Press Ctrl+C");
    }
  });
  return el("div", { class: "command" }, code, button);
}
