/** The shop in three rows: the infrastructure between the services, the services, and their databases. Its panels are in `shop/`. */

import type { Member, System } from "../model/contract.ts";
import type { Layout, Point } from "../model/geometry.ts";
import { el } from "../ui/dom.ts";
import { stripSystemName } from "./picture.ts";
import type { Picture, Scene } from "./picture.ts";
import * as messages from "./shop/messages.ts";
import * as saga from "./shop/saga.ts";
import * as twoPhase from "./shop/two-phase-commit.ts";
import { getTotals, SERVICES } from "./shop/work.ts";

const ROW_HEIGHT = 125;
const MIN_WIDE_WIDTH = 640;

/** Returns a role's row: 0 for the infrastructure, 1 for a service and 2 for a database. */
function getTier(role = ""): number {
  if (role.endsWith("-db")) return 2;
  return SERVICES.includes(role) ? 1 : 0;
}

/** Lays out three rows, with each database below the workers of its service. */
export function layOutTiers(members: readonly Member[], clients: number, width: number): Layout {
  const isWide = width >= MIN_WIDE_WIDTH;
  const [left, top] = [clients && isWide ? 130 : 0, clients && !isWide ? 84 : 0];
  const positionInRow = (member: Member): Point => {
    const row = members.filter((other) => getTier(other.place) === getTier(member.place));
    return { x: left + ((width - left) * (row.indexOf(member) + 0.5)) / row.length, y: top + 34 + ROW_HEIGHT * getTier(member.place) };
  };
  const positionBelowWorkers = (database: Member): Point => {
    const workers = members.filter((member) => `${member.place}-db` === database.place).map((member) => positionInRow(member).x);
    return workers.length ? { ...positionInRow(database), x: workers.reduce((a, b) => a + b) / workers.length } : positionInRow(database);
  };
  return {
    members: members.map((member) => (getTier(member.place) === 2 ? positionBelowWorkers(member) : positionInRow(member))),
    clients: Array.from({ length: clients }, (_, index) =>
      isWide ? { x: 64, y: 34 + ROW_HEIGHT + 64 * index } : { x: (width * (index + 0.5)) / clients, y: 32 }),
    radius: isWide ? 22 : 16,
    height: top + 2 * ROW_HEIGHT + 104,
  };
}

/** Returns whether two members exchange orders. With a broker, all messages pass through it. */
export function areLinked(members: readonly Member[], a: Member, b: Member): boolean {
  const [upper = "", lower = ""] = [a.place, b.place].sort((first, second) => getTier(first) - getTier(second));
  if (getTier(lower) === 2) return lower === `${upper}-db`;
  if (upper === "projector" && lower === "orders") return true;
  const hub = members.some((member) => member.place === "broker") ? "broker" : "coordinator";
  return (upper === hub) !== (lower === hub);
}

/** Returns a member's name. On a narrow screen it omits what the member's position already shows. */
export function getName(system: System, { name, place }: Member, width: number): string {
  if (width >= MIN_WIDE_WIDTH || !place) return stripSystemName(system, name);
  if (getTier(place) === 2) return "database";
  return system.members?.filter((member) => member.place === place).length === 1 ? place : stripSystemName(system, name);
}

export interface Memory {
  inDoubt: twoPhase.InDoubtOrders;
  sagas: saga.Sagas;
}

const isTwoPhase = ({ system }: Pick<Scene, "system">): boolean => system.drawing?.settings?.transactions === "twoPhaseCommit";

export const shop: Picture<Memory> = {
  layOut: layOutTiers,
  areLinked,
  getName: getName,
  servesClients: (member) => member.place === "orders",

  memory: {
    create: () => ({ inDoubt: new Map(), sagas: { traces: new Map() } }),
    record(memory, mark) {
      twoPhase.recordInDoubt(memory.inDoubt, mark);
      saga.recordSteps(memory.sagas, mark);
    },
  },

  getAppearance(scene, member, defaults) {
    const overrides = isTwoPhase(scene)
      ? twoPhase.getAppearance(scene, member, defaults)
      : { ...saga.getAppearance(scene, member), ...messages.getAppearance(scene, member, defaults) };
    // The name says the role already.
    return member.reachable ? { caption: "", ...overrides } : overrides;
  },

  getArrows: twoPhase.getArrows,
  getAlarms: twoPhase.getAlarms,

  getLegend(scene) {
    if (isTwoPhase(scene)) return twoPhase.LEGEND;
    return [...(scene.memory.sagas.followed ? saga.LEGEND : []), ...(Object.keys(getTotals(scene).sources).length ? messages.LEGEND : [])];
  },

  getPanel(scene) {
    const panels = (isTwoPhase(scene) ? [twoPhase.getPanel(scene)] : [saga.getPanel(scene), messages.getPanel(scene)]).filter((panel) => panel !== undefined);
    if (!panels.length) return undefined;
    return { key: panels.map((panel) => panel.key).join(), draw: () => [el("div", { class: "panes" }, ...panels.flatMap((panel) => panel.draw()))] };
  },
};
