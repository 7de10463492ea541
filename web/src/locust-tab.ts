/**
 * Runs in Locust's own page, and shows the lab's page while Locust's Faults tab is selected.
 *
 * The lab's page is in a frame, so that neither page's style affects the other. The frame has no address of its own, because
 * the lab's pages forbid framing. It is built here, and its addresses are relative to Locust's page.
 */

const TITLE = "Faults";
const PAGE = `<!doctype html><html lang="en"><head><meta charset="utf-8"><title>${TITLE}</title>
<meta name="color-scheme" content="light dark"><link rel="stylesheet" href="./faultlab/page/faults.css">
<script type="module" src="./faultlab/page/faults.js"></script></head><body></body></html>`;

const frame = document.createElement("iframe");
frame.title = "Faults and leaders beside this load";
frame.srcdoc = PAGE;
Object.assign(frame.style, { display: "block", width: "100%", minHeight: "60vh", border: "0" });

/** Returns whether Locust's page is dark. Locust has its own switch for that. */
function isDark(): boolean {
  const [red = 255, green = 255, blue = 255] = (getComputedStyle(document.body).backgroundColor.match(/[\d.]+/g) ?? []).map(Number);
  return red + green + blue < 384;
}

function updateFrame(): void {
  const tab = [...document.querySelectorAll<HTMLElement>("[role=tab]")].find((element) => element.textContent?.trim() === TITLE);
  const isSelected = tab?.getAttribute("aria-selected") === "true";
  const scheme = isDark() ? "dark" : "light";
  if (frame.style.colorScheme !== scheme) frame.style.colorScheme = scheme;
  // The box that holds Locust's row of tabs and, below it, whatever the chosen one shows.
  const box = tab?.closest(".MuiContainer-root") ?? tab?.closest("[role=tablist]")?.parentElement?.parentElement;
  if (isSelected && box) {
    if (frame.parentElement !== box) box.append(frame);
    if (frame.hidden) frame.hidden = false;
    if (frame.style.display !== "block") frame.style.display = "block";
  } else if (frame.isConnected && frame.style.display !== "none") frame.style.display = "none";
}

new MutationObserver(updateFrame).observe(document.body, {
  childList: true, subtree: true, attributes: true, attributeFilter: ["aria-selected", "class"],
});
updateFrame();
