/** Two-phase commit: the votes on one order, who is in doubt, which rows are locked, and who waits for them. */

import type { Key, Mark, Member, Tone } from "../../model/contract.ts";
import { el } from "../../ui/dom.ts";
import { stripSystemName } from "../picture.ts";
import type { Arrow, Appearance, Panel, Scene } from "../picture.ts";
import { getOrder, SERVICES, shortenOrder } from "./work.ts";

/** `PreparedOrder`, `ParticipantSnapshot` and `CoordinatorSnapshot` in workloads/faultlab/contract/shop.py. */
interface PreparedOrder {
  order: string;
  coordinator: string;
  seconds: number;
  row: string;
}

interface ParticipantSnapshot {
  inDoubt?: PreparedOrder[];
  waiting?: { order: string; row: string }[];
  gaveUp?: number;
}

interface CoordinatorSnapshot {
  order: string;
  votes: Record<string, string>;
  committed: boolean;
}

/** By member and order, the transactions that events reported as in doubt. They stand in for a member whose snapshot was not measured. */
export type InDoubtOrders = Map<string, Map<string, { sinceMs: number; tables: string[] }>>;
type ShopScene = Scene<{ inDoubt: InDoubtOrders }>;

export const LEGEND: Key[] = [
  { text: "in doubt: voted yes, heard no decision", sign: "dot", tone: "warn" },
  { text: "asks for the decision", sign: "dashed", tone: "warn" },
  { text: "rows locked; +N orders wait for them", sign: "ring", tone: "bad" },
];

const REFUSALS: Record<string, string> = { outOfStock: "sold out", locked: "a row is locked", tooLate: "too late", aborted: "its database failed" };

export function recordInDoubt(inDoubt: InDoubtOrders, mark: Mark): void {
  const [order, member] = [getOrder(mark), mark.member];
  if (!order || !member) return;
  if (mark.event === "DoubtResolved") inDoubt.get(member)?.delete(order);
  if (mark.event !== "InDoubt") return;
  const tables = Array.isArray(mark.facts?.tables) ? mark.facts.tables.map(String) : [];
  inDoubt.set(member, (inDoubt.get(member) ?? new Map()).set(order, { sinceMs: mark.atMs, tables }));
}

/** Returns a service's state. Its database keeps what is prepared, so the last report stays valid while the service is down. */
function getParticipant(scene: ShopScene, service: string): Required<ParticipantSnapshot> {
  const name = scene.members.find((member) => member.place === service)?.name ?? "";
  const reported = scene.reported[name]?.picture as ParticipantSnapshot | undefined;
  const fromEvents = [...(scene.memory.inDoubt.get(name) ?? [])].map(([order, { sinceMs, tables }]) =>
    ({ order, coordinator: "", seconds: Math.floor((scene.atMs - sinceMs) / 1000) + 1, row: tables.join(", ") }));
  return { inDoubt: reported ? reported.inDoubt ?? [] : fromEvents, waiting: reported?.waiting ?? [], gaveUp: reported?.gaveUp ?? 0 };
}

export interface Ballot {
  service: string;
  vote: string;
  tone: Tone;
  inDoubt: boolean;
  locked: string[];
  waiting: string[];
  gaveUp: number;
}

export interface Round {
  title: string;
  /** A sentence about the coordinator's decision, or the lack of one. */
  decision: string;
  ballots: Ballot[];
}

function findOldestInDoubt(scene: ShopScene): PreparedOrder | undefined {
  const orders = SERVICES.flatMap((service) => getParticipant(scene, service).inDoubt);
  return orders.sort((a, b) => b.seconds - a.seconds)[0];
}

/** Returns the transaction that has been in doubt the longest, or else the latest that a running coordinator decided. */
export function getRound(scene: ShopScene): Round | undefined {
  const oldest = findOldestInDoubt(scene);
  if (oldest) return describeUndecided(scene, oldest);
  const coordinators = scene.members.filter((member) => member.place === "coordinator" && member.reachable);
  const decided = coordinators.map((member) => scene.reported[member.name]?.picture as CoordinatorSnapshot | undefined).find((snapshot) => snapshot?.votes);
  if (!decided) return undefined;
  const ballots = SERVICES.map((service): Ballot => {
    const vote = decided.votes[service];
    let text = "voted yes";
    if (vote === undefined) text = "no vote in time";
    else if (vote !== "yes") text = `voted no: ${REFUSALS[vote] ?? vote}`;
    return { service, vote: text, tone: vote === "yes" ? "good" : "bad", inDoubt: false, locked: [], waiting: [], gaveUp: 0 };
  });
  const decision = decided.committed ? "All voted yes, so the coordinator logged a commit." : "Not all voted yes, so the coordinator aborted.";
  return { title: `${shortenOrder(decided.order)}: ${decided.committed ? "committed" : "aborted"}`, decision, ballots };
}

function describeUndecided(scene: ShopScene, oldest: PreparedOrder): Round {
  const ballots = SERVICES.map((service): Ballot => {
    const { inDoubt, waiting, gaveUp } = getParticipant(scene, service);
    const voted = inDoubt.some((prepared) => prepared.order === oldest.order);
    const isWaiting = waiting.some((waiter) => waiter.order === oldest.order);
    const whyNoVote = isWaiting ? "cannot vote yet" : "has not prepared it";
    return {
      service, gaveUp, inDoubt: voted, tone: voted ? "warn" : "plain",
      vote: voted ? "voted yes" : whyNoVote,
      locked: inDoubt.map((prepared) => prepared.row).filter(Boolean),
      waiting: waiting.map((waiter) => shortenOrder(waiter.order)),
    };
  });
  const coordinator = scene.members.find((member) => member.name === oldest.coordinator);
  const coordinatorName = coordinator ? stripSystemName(scene.system, coordinator.name) : "its coordinator";
  const decision = `No decision from ${coordinatorName}${coordinator && !coordinator.reachable ? ", which is down" : ""}. Whoever voted yes may neither commit nor abort.`;
  return { title: `${shortenOrder(oldest.order)}: in doubt${oldest.seconds ? ` for ${oldest.seconds} s` : ""}`, decision, ballots };
}

export function getAppearance(scene: ShopScene, { place = "", reachable }: Member, defaults: Appearance): Partial<Appearance> {
  const service = place.replace(/-db$/, "");
  if (!SERVICES.includes(service)) return {};
  const { inDoubt, waiting } = getParticipant(scene, service);
  if (!inDoubt.length) return {};
  if (service === place) return { fill: "warn", inside: "?", ...(reachable && { caption: "in doubt" }), details: [...defaults.details, "in doubt"] };
  const rows = inDoubt.map((prepared) => prepared.row).filter(Boolean);
  if (!rows.length) return {};
  return {
    outline: "bad",
    badge: waiting.length ? { text: `+${waiting.length}`, tone: "bad" } : undefined,
    ...(reachable && { caption: rows.length > 1 ? `${rows.length} rows locked` : "1 row locked" }),
    details: [...defaults.details, `locked: ${rows.join(", ")}`, `${waiting.length} waiting`],
  };
}

/** Returns an arrow from each participant in doubt to the coordinator that it keeps asking. */
export function getArrows(scene: ShopScene): Arrow[] {
  const oldest = findOldestInDoubt(scene);
  if (!oldest?.coordinator) return [];
  return scene.members
    .filter(({ place = "" }) => SERVICES.includes(place) && getParticipant(scene, place).inDoubt.some((prepared) => prepared.order === oldest.order))
    .map((member) => ({ source: member.name, target: oldest.coordinator, tone: "warn", dashed: true }));
}

/** Returns an alarm once a transaction has been in doubt for longer than a slow vote takes. */
export function getAlarms(scene: ShopScene): string[] {
  const oldest = findOldestInDoubt(scene);
  return oldest && oldest.seconds >= 2 ? [`Blocked: no decision on ${shortenOrder(oldest.order)}`] : [];
}

function drawBallot({ service, vote, tone, inDoubt, locked, waiting, gaveUp }: Ballot): HTMLElement {
  return el(
    "li", { class: `tone-${tone}` },
    el("b", {}, service),
    el("span", {}, inDoubt ? `${vote}, in doubt` : vote),
    ...locked.map((row) => el("span", { class: "locked" }, `locks ${row}`)),
    waiting.length > 0 && el("span", {}, `waiting: ${waiting.join(", ")}`),
    gaveUp > 0 && el("span", {}, `${gaveUp} gave up waiting`),
  );
}

export function getPanel(scene: ShopScene): Panel | undefined {
  const round = getRound(scene);
  return round && {
    key: JSON.stringify(round),
    draw: () => [el(
      "section", { class: "two-phase" },
      el("h3", {}, `Two-phase commit of ${round.title}`),
      el("ul", {}, ...round.ballots.map(drawBallot)),
      el("p", {}, round.decision),
    )],
  };
}
