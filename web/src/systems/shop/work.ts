/** The summaries that a shop's members send once a second: `Work` in workloads/faultlab/contract/facts/shop.py. */

import { WHOLE_SYSTEM } from "../../model/contract.ts";
import type { Mark } from "../../model/contract.ts";
import type { Scene } from "../picture.ts";

export interface Work {
  steps?: [order: string, item: string, result: string][];
  skipped?: number;
}

export interface Consumer {
  /** The next offset on a log; on a queue the number of messages that it took. */
  position: number;
  /** When it said that no message was waiting; 0 if its latest summary did not. */
  keptUpMs?: number;
  /** A new process that reads the log from its start. */
  rereads?: boolean;
}

/** What the operator has added up: `ShopTally`. */
interface Totals {
  /** Each role's log or queue. `end` is the position of the last message, counted as its consumers count. */
  sources: Record<string, { end: number; consumers: Record<string, Consumer> }>;
  openOrders: [lastReportMs: number, count: number][];
}

export const getTotals = ({ reported }: Scene<unknown>): Totals => ({ sources: {}, openOrders: [], ...reported[WHOLE_SYSTEM]?.picture });

export const SERVICES = ["orders", "inventory", "payments", "shipping"];

export const getWork = (mark: Mark): Work | undefined => (mark.event === "Worked" ? mark.facts : undefined);

/** Returns the order that an event is about, if any. */
export const getOrder = ({ facts }: Mark): string | undefined => (typeof facts?.order === "string" ? facts.order : undefined);

/** Returns an order's name without the prefix of its load. */
export const shortenOrder = (order: string): string => order.slice(order.indexOf("-") + 1);

/** Returns the role in a member's name `SYSTEM-ROLE-NUMBER`. No role that sends events has a dash. */
export const getRole = (member: string): string => member.split("-").at(-2) ?? "";
