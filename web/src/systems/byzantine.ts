/** A Byzantine group: its primary, what each member has decided, and whether honest members have forked. */

import type { Mark } from "../model/contract.ts";
import type { Appearance, Picture, Scene } from "./picture.ts";

interface Decision {
  value?: string;
  lied?: boolean;
}

export type Decisions = Map<string, Decision>;

const MAX_VALUE_LENGTH = 17;

function recordDecision(decisions: Decisions, { event, member, facts }: Mark): void {
  if (!member) return;
  if (event === "Decided" && typeof facts?.value === "string") decisions.set(member, { ...decisions.get(member), value: facts.value });
  else if (event === "Lies") decisions.set(member, { ...decisions.get(member), lied: true });
}

/** Returns what the members report. The events add what a member forgot in a restart, and stand in for the reports in an older run. */
function getDecisions({ memory, reported }: Scene<Decisions>): Decisions {
  const decisions = new Map(memory);
  for (const [member, { picture = {} }] of Object.entries(reported)) {
    const [{ value, lied }, seen]: [Decision, Decision?] = [picture, memory.get(member)];
    decisions.set(member, { value: value ?? seen?.value, lied: lied || seen?.lied });
  }
  return decisions;
}

/** Returns a sentence if two members that never lied have decided different values. */
export function describeFork(decisions: Decisions): string | undefined {
  const honest = [...decisions].filter(([, decision]) => decision.value !== undefined && !decision.lied).sort();
  const [first, other] = [honest[0], honest.find(([, decision]) => decision.value !== honest[0]?.[1].value)];
  return first && other && `A fork: ${first[0]} and ${other[0]} are honest, and decided different values`;
}

export const byzantine: Picture<Decisions> = {
  memory: { create: () => new Map(), record: recordDecision },

  getAppearance(scene, member, defaults) {
    const { value, lied } = getDecisions(scene).get(member.name) ?? {};
    const badge = lied ? { text: "liar", tone: "bad" as const } : undefined;
    if (!member.reachable) return { badge };
    // No member has the role "leader": the primary follows from the view.
    const primary: Partial<Appearance> = scene.system.leader === member.name ? { status: "leader", crown: true, caption: "primary" } : {};
    if (value === undefined) return { ...primary, badge };
    const short = value.length > MAX_VALUE_LENGTH ? `${value.slice(0, MAX_VALUE_LENGTH - 1)}…` : value;
    return { ...primary, badge, caption: `decided ${short}`, details: [...defaults.details, `decided ${value}`] };
  },

  getAlarms(scene) {
    const fork = describeFork(getDecisions(scene));
    return fork ? [fork] : [];
  },
};
