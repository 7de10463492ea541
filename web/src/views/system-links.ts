/** The links with which a viewer chooses one of the lab's systems. */

import type { System } from "../model/contract.ts";
import { hitsMachineOf } from "../model/machines.ts";
import { prefixNamespace, spansNamespaces } from "../model/namespaces.ts";
import type { Scope } from "../model/namespaces.ts";
import { findActiveFaults } from "../model/state.ts";
import { el, renderIfChanged } from "../ui/dom.ts";

/** Fills `container` with a link for each system, which also says whether a scenario or a fault acts on it. */
export function showSystemLinks(container: HTMLElement, { lab, parents, only, system: chosen }: Scope): void {
  const systems = [...lab.systems.values()].filter(({ id }) => !parents.has(id)).sort((a, b) => a.name.localeCompare(b.name));
  const isAmbiguous = spansNamespaces(systems);
  const makeAddress = (namespace?: string, name?: string): string =>
    `./?${new URLSearchParams({ ...(namespace && { namespace }), ...(name && { system: name }) })}`;
  const describe = ({ id, name, namespace, kind }: System) => ({
    href: makeAddress(isAmbiguous ? namespace : only, name), text: prefixNamespace(name, id, isAmbiguous), isChosen: name === chosen,
    remark: [...lab.runs.values()].some((run) => !run.verdict && run.systems?.includes(id)) ? "scenario" : kind,
    hasFault: findActiveFaults(lab).some((fault) => (parents.get(fault.system ?? "") ?? fault.system) === id || hitsMachineOf(fault, lab.systems.get(id))),
  });
  const links = [{ href: makeAddress(only), text: "All systems", isChosen: !chosen, remark: "", hasFault: false }, ...systems.map(describe)];
  container.hidden = !chosen && systems.length < 2;
  renderIfChanged(container, JSON.stringify(links), () => links.map(({ href, text, isChosen, remark, hasFault }) =>
    el("a", { href, "aria-current": isChosen && "page" }, text, remark && el("small", {}, ` ${remark}`), hasFault && el("strong", {}, " fault"))));
}
