/** The machines on which a system's members run, and what is known about their loss. Pure. */

import type { Fault, Member, System } from "./contract.ts";
import { compareNames } from "./format.ts";

export interface Machine {
  /** Empty for the members whose machine is not known. */
  node: string;
  zone?: string;
  members: Member[];
  /** Why it counts as lost: what faults do to it, and then what was observed. Empty if it is not lost. */
  losses: string[];
}

export const LOSSES = { silent: "none of its members answers", notReady: "Kubernetes says NotReady" } as const;

/** Groups the members by machine, sorted by zone and name. Empty if no member's machine is known. `faults` are those in effect. */
export function groupByMachine(members: readonly Member[], faults: readonly Fault[]): Machine[] {
  const machines = new Map<string, Machine>();
  for (const member of members.some(({ node }) => node) ? members : []) {
    const { node = "", zone, nodeLoss } = member;
    const effects = faults.flatMap(({ nodes, makes }) => (makes && nodes?.includes(node) ? [makes] : []));
    const machine = machines.get(node) ?? { node, zone, members: [], losses: nodeLoss ? [...effects, LOSSES[nodeLoss]] : effects };
    machine.members.push(member);
    machines.set(node, machine);
  }
  return [...machines.values()].sort((a, b) => Number(!a.node) - Number(!b.node) || compareNames(a.zone ?? "", b.zone ?? "") || compareNames(a.node, b.node));
}

export const getMachineName = ({ node }: Machine): string => node || "Machine not known";

/** Returns whether the fault acts on a machine with one of the system's members. */
export const hitsMachineOf = ({ nodes }: Fault, system?: System): boolean => !!nodes && !!system?.members?.some(({ node = "" }) => nodes.includes(node));

/** Returns whether the fault is aimed at the system, or acts on one of its machines. */
export const concernsSystem = (fault: Fault, system: System): boolean => fault.system === system.id || hitsMachineOf(fault, system);
