/** The three first steps that a newcomer is offered. A test checks that the texts equal those of `faultlab_cli.commands.welcome`. */

import { drawLabCommand } from "../ui/command.ts";
import { el } from "../ui/dom.ts";
import { formatKubectlRun } from "../ui/world.ts";

const WAYS = [
  ["see", "See one failover", "a minute", "Cut off the leader of a cluster under load, and watch another take over.", "faultlab run raft-leader-partition"],
  ["learn", "Learn", "an hour", "A first hour of ten lessons, with many more behind it: predict what a fault will do, then watch it.", "faultlab learn"],
  ["test", "Find failures in your own system", "ten minutes", "The lab tries faults on your service or store, and writes a scenario for each failure.", "faultlab find NAMESPACE"],
] as const;

/** Draws the three cards. Each target is an address to link to, or a function to call. */
export function drawWaysIn(targets: Record<(typeof WAYS)[number][0], string | (() => void)>): HTMLElement {
  return el("ul", { class: "ways" }, ...WAYS.map(([name, title, duration, text, line]) => {
    const target = targets[name];
    const start = typeof target === "string" ? el("a", { href: target }, title) : el("button", { type: "button", class: "as-link", click: target }, title);
    return el("li", { class: "card" }, el("h3", {}, start, " ", el("small", {}, duration)), el("p", {}, text),
      drawLabCommand(line, name === "see" ? formatKubectlRun("raft-leader-partition") : undefined));
  }));
}
