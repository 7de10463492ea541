/** The summaries that a shop's members send once a second: `Work` in workloads/faultlab/contract/facts/shop.py. */

import type { Mark } from "../../model/contract.ts";

export interface Work {
  steps?: [order: string, item: string, result: string][];
  skipped?: number;
  published?: Record<string, number>;
  taken?: number;
  offset?: number;
  keepsUp?: boolean;
}

export const SERVICES = ["orders", "inventory", "payments", "shipping"];

export const getWork = (mark: Mark): Work | undefined => (mark.event === "Worked" ? mark.facts : undefined);

/** Returns the order that an event is about, if any. */
export const getOrder = ({ facts }: Mark): string | undefined => (typeof facts?.order === "string" ? facts.order : undefined);

/** Returns an order's name without the prefix of its load. */
export const shortenOrder = (order: string): string => order.slice(order.indexOf("-") + 1);

/** Returns the role in a member's name `SYSTEM-ROLE-NUMBER`. No role that sends events has a dash. */
export const getRole = (member: string): string => member.split("-").at(-2) ?? "";
