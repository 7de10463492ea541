/**
 * Runs in Locust's own page, and shows the lab's page while Locust's Faults tab is selected. Its first chart is
 * also shown above Locust's own charts.
 *
 * The lab's page is in a frame, so that neither page's style affects the other. The frame has no address of its own, because
 * the lab's pages forbid framing. It is built here, and its addresses are relative to Locust's page.
 */

import { watchForm } from "./locust-form.ts";
import { followLoads } from "./locust-next.ts";
import { el } from "./ui/dom.ts";

const TITLE = "Faults";
const PAGE = `<!doctype html><html lang="en"><head><meta charset="utf-8"><title>${TITLE}</title>
<meta name="color-scheme" content="light dark"><link rel="stylesheet" href="./faultlab/page/faults.css">
<script type="module" src="./faultlab/page/faults.js"></script></head><body></body></html>`;

const frame = document.createElement("iframe");
frame.title = "Faults and leaders beside this load";
frame.srcdoc = PAGE;
Object.assign(frame.style, { width: "100%", border: "0" });
const notice = document.createElement("p");
Object.assign(notice.style, { display: "flex", flexWrap: "wrap", justifyContent: "end", gap: "0 16px", margin: "0", padding: "4px 24px", fontSize: "14px" });
const { load_name: loadName } = (window as { templateArgs?: { load_name?: string } }).templateArgs ?? {};
const heading = el("strong", { title: loadName, style: "margin: 0 auto 0 16px; padding-right: 16px; min-width: 0; font-size: 20px; overflow-wrap: anywhere" }, loadName ?? "");

/** Returns whether Locust's page is dark. Locust has its own switch for that. */
function isDark(): boolean {
  const [red = 255, green = 255, blue = 255] = (getComputedStyle(document.body).backgroundColor.match(/[\d.]+/g) ?? []).map(Number);
  return red + green + blue < 384;
}

function updateFrame(): void {
  if (!heading.isConnected) document.querySelector("header a")?.after(heading);
  const tab = document.querySelector("[role=tab][aria-selected=true]");
  // Locust's row of tabs. What the chosen tab shows follows it.
  const row = tab?.closest(".MuiContainer-root > *");
  if (row && !frame.isConnected) row.after(frame);
  const title = tab?.textContent?.trim();
  frame.style.display = title === TITLE || title === "Charts" ? "block" : "none";
  frame.style.colorScheme = isDark() ? "dark" : "light";
  frame.toggleAttribute("data-brief", title !== TITLE);
}

new MutationObserver(updateFrame).observe(document.body, {
  childList: true, subtree: true, attributes: true, attributeFilter: ["aria-selected", "class"],
});
updateFrame();
document.body.prepend(notice);
void followLoads(notice);
watchForm();
