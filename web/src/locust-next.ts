/** Runs in Locust's own page behind the operator: links to the list of loads and, once this load has ended, opens the next one. */

import { fetchRefusal } from "./model/session.ts";
import { el } from "./ui/dom.ts";

/** `LoadPage` of operator/faultlab_operator/http/load_list.py. */
interface LoadPage {
  uid: string;
  path: string;
  phase: string;
  report: string | null;
}

/** The page's address is ROOT/NAMESPACE/POD/. */
const ROOT = new URL("../../", location.href);
const POLL_INTERVAL_MS = 2000;

const isOpen = ({ phase }: LoadPage): boolean => !["starting", "finished", "failed"].includes(phase);

/** Follows the operator's list of loads, and fills `notice`. Returns at once if the page was not reached through the operator. */
export async function followLoads(notice: HTMLElement): Promise<void> {
  const status = el("strong");
  const report = el("a", { hidden: true, style: "color: inherit" }, "Locust’s report of this run");
  let own: LoadPage | undefined;
  /** The loads that ran beside this one. None of them is the next. */
  let earlier = new Set<string>();
  for (;;) {
    const response = await fetch(new URL("loads.json", ROOT)).catch(() => undefined);
    if (!own && response && response.status < 500 && !response.ok) return;
    const loads = response?.ok ? ((await response.json().catch(() => undefined)) as LoadPage[] | undefined) : undefined;
    if (!own && loads) {
      own = loads.find(({ path }) => new URL(path, ROOT).pathname === location.pathname);
      earlier = new Set(loads.filter(isOpen).map(({ uid }) => uid));
      notice.replaceChildren(status, report, el("a", { href: `${ROOT}?all`, style: "color: inherit" }, "All loads and reports"));
      const refusal = await fetchRefusal(new URL("login", ROOT));
      // Locust's buttons cannot show a refusal.
      if (refusal) notice.prepend(el("style", {}, "header .MuiButton-contained { display: none }"), el("span", { role: "note" }, `Changing this load needs the lab’s token. ${refusal}`));
    }
    if (own && loads) {
      const current = loads.find(({ uid }) => uid === own?.uid);
      const hasEnded = !current || current.phase === "finished" || current.phase === "failed";
      status.textContent = hasEnded ? "This load has ended. The next one will open here." : "";
      if (!hasEnded) earlier = new Set(loads.filter(isOpen).map(({ uid }) => uid));
      const next = loads.find((load) => isOpen(load) && !earlier.has(load.uid));
      if (next) return location.assign(new URL(next.path, ROOT));
      if (hasEnded && own.report && report.hidden) {
        report.href = new URL(own.report, ROOT).href;
        report.hidden = !(await fetch(report.href, { method: "HEAD" }).catch(() => undefined))?.ok;
      }
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
}
