/** What a system's picture shows, for somebody who has never heard of any of this. */

import type { System } from "../model/contract.ts";
import { isByzantine } from "../model/decisions.ts";
import { el, show } from "../ui/dom.ts";
import { isLeader } from "../model/history.ts";
import { hasReplicas } from "../model/lag.ts";
import { isShop } from "../model/shop.ts";
import { hasTerms, isSharded } from "../model/state.ts";
import type { State } from "../model/state.ts";

const TOPICS = {
  leader: [
    "Each circle is a member: a server with a copy of the same data. One of them leads (the crown). It puts all writes in order in its log and sends them to the others, which follow.",
    "A write is decided once more than half of the members have it. So when some are cut off, the larger side goes on, and the smaller one can do no harm.",
    "Members that hear nothing from their leader ask the others for votes. Whoever gets more than half leads in the next term: a number that only grows. A leader of an older term has to step down.",
    "Nothing gets through where a line is red. Amber lines work, but whoever is at their end is behind.",
  ],
  primary: [
    "Each circle is a member: a server with a copy of the same data. One of them (the crown) takes the writes, and the others copy it.",
    "Nothing gets through where a line is red. When the others hear nothing from the one with the crown, they choose another.",
    "A dashed blue circle still believes that it leads. What clients write there is lost once it hears of the other.",
  ],
  standbys: [
    "Each circle is a PostgreSQL server. One of them (the crown) takes the writes, and the replicas replay its log. The number after # is a server's position in that log, in bytes.",
    "Whether a write waits for a replica, and whether a replica takes over from a silent leader, depends on the store's settings. By default neither happens.",
    "Nothing gets through where a line is red. A dashed blue circle is an old leader that has not stepped down, and may still take writes.",
  ],
  locks: [
    "Only one client at a time may hold a lock. Each row is one way to build such a lock, with its servers and the clients that want it.",
    "A blue member holds the lock. Two members turn red when the guard sees both inside with a valid lease: the lock has failed, and both may write.",
  ],
  shards: [
    "The keys are divided into shards, and each shard lives on a few of the nodes. The table shows which node leads which shard, and how busy it is: the store has no single leader.",
    "Where one node has too much to do, shards move to others or are split. The node with the crown leads the directory of shards and directs these moves; the numbers in the circles are the directory's terms.",
  ],
  replicas: [
    "Each circle is a member: a server with copies of the data. There is no single leader, so any member accepts reads and writes.",
    "Nothing gets through where a line is red. A member that misses writes falls behind, and others may keep those writes to hand them over later.",
  ],
  liars: [
    "Each circle is a member. Together they decide one value, once, although some of them may lie. The primary (the crown) proposes the value, and all members sign their votes.",
    "A member decides when a quorum has voted for the same value. In a group of four that is three, so any two quorums share two members: with one liar, at least one is honest and never votes for two values.",
    "If a decision takes too long, the members move to the next view, which has another primary. With too many liars, or too small a quorum, honest members can decide different values: a fork.",
  ],
  shop: [
    "The middle row is a shop's four services. An order needs all of them: it is created, its stock is reserved, it is charged and shipped. Below each service is its own PostgreSQL, so no database transaction covers a whole order.",
    "The top row keeps the steps together. A coordinator decides what happens next, the broker (RabbitMQ) carries the messages of sagas, and a projector answers customers' reads from the orders' events.",
    "Nothing gets through where a line is red. At the end of a run the four databases are compared: was everything shipped that was paid, and nothing else?",
  ],
  group: ["Each circle is a member: one of the servers that do this together. Nothing gets through where a line is red."],
};

function topic(state: State, system: System): keyof typeof TOPICS {
  if (isSharded(system)) return "shards";
  if (state.holds.has(system.id) || system.members?.some((member) => member.part)) return "locks";
  if (system.kind === "ReplicatedStore") return "standbys";
  if (isShop(system)) return "shop";
  if (isByzantine(system)) return "liars";
  if (hasTerms(system)) return "leader";
  if (hasReplicas(state, system)) return "replicas";
  return system.members?.some((member) => isLeader(member.role)) ? "primary" : "group";
}

export class Help {
  readonly root = el("details", { class: "help" });

  update(state: State, system: System): void {
    const about = topic(state, system);
    show(this.root, about, () => [el("summary", {}, "What do I see here?"), ...TOPICS[about].map((text) => el("p", {}, text))]);
  }
}
