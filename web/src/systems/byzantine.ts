/** A Byzantine group: its primary, what each member has decided, and whether honest members have forked. */

import type { Mark } from "../model/contract.ts";
import type { Appearance, Picture } from "./picture.ts";

export type Decisions = Map<string, { value?: string; lied?: boolean }>;

const MAX_VALUE_LENGTH = 17;

function recordDecision(decisions: Decisions, { event, member, facts }: Mark): void {
  if (!member) return;
  if (event === "Decided" && typeof facts?.value === "string") decisions.set(member, { ...decisions.get(member), value: facts.value });
  else if (event === "Lies") decisions.set(member, { ...decisions.get(member), lied: true });
}

/** Returns a sentence if two members that never lied have decided different values. */
export function describeFork(decisions: Decisions): string | undefined {
  const honest = [...decisions].filter(([, decision]) => decision.value !== undefined && !decision.lied).sort();
  const [first, other] = [honest[0], honest.find(([, decision]) => decision.value !== honest[0]?.[1].value)];
  return first && other && `A fork: ${first[0]} and ${other[0]} are honest, and decided different values`;
}

export const byzantine: Picture<Decisions> = {
  memory: { create: () => new Map(), record: recordDecision },

  getAppearance({ system, memory }, member, defaults) {
    const { value, lied } = memory.get(member.name) ?? {};
    const badge = lied ? { text: "liar", tone: "bad" as const } : undefined;
    if (!member.reachable) return { badge };
    // No member has the role "leader": the primary follows from the view.
    const primary: Partial<Appearance> = system.leader === member.name ? { status: "leader", crown: true, caption: "primary" } : {};
    if (value === undefined) return { ...primary, badge };
    const short = value.length > MAX_VALUE_LENGTH ? `${value.slice(0, MAX_VALUE_LENGTH - 1)}…` : value;
    return { ...primary, badge, caption: `decided ${short}`, details: [...defaults.details, `decided ${value}`] };
  },

  getAlarms({ memory }) {
    const fork = describeFork(memory);
    return fork ? [fork] : [];
  },
};
