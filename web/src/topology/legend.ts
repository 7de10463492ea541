/** The legend and the help below a picture. They come from the system's document, or else from what the members report. */

import type { Key } from "../model/contract.ts";
import { isLeader } from "../model/history.ts";
import { hasReplicas } from "../model/lag.ts";
import { hasTerms } from "../model/state.ts";
import type { Scene } from "../systems/picture.ts";
import { POSITION_SIGN } from "./appearance.ts";

const DOTS: Key[] = [
  { sign: "dot", tone: "good", text: "request" },
  { sign: "dot", tone: "main", text: "log entry" },
  { sign: "dot", tone: "warn", text: "asks for a vote" },
  { sign: "ring", tone: "bad", text: "refused or lost" },
];

/** Returns the legend's entries. `captions` are the texts below the members. */
export function buildLegend(scene: Scene<unknown>, captions: readonly string[]): Key[] {
  const showsPositions = captions.some((caption) => caption.includes(POSITION_SIGN));
  return [...getSigns(scene), ...(showsPositions ? [{ text: `After ${POSITION_SIGN}: its last log entry.` }] : [])];
}

function getSigns({ system, state }: Scene<unknown>): Key[] {
  if (system.drawing?.legend) return system.drawing.legend;
  if (hasTerms(system)) return [...DOTS, { text: "In the circle: the term." }];
  return hasReplicas(state, system) ? [{ text: "In the circle: the keys that a member stores. Amber: it is behind." }] : [];
}

const HELP = {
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
  replicas: [
    "Each circle is a member: a server with copies of the data. There is no single leader, so any member accepts reads and writes.",
    "Nothing gets through where a line is red. A member that misses writes falls behind, and others may keep those writes to hand them over later.",
  ],
  group: ["Each circle is a member: one of the servers that do this together. Nothing gets through where a line is red."],
};

/** Returns the paragraphs that explain the picture to a newcomer. */
export function getHelp({ system, state, members }: Scene<unknown>): string[] {
  if (system.drawing?.help) return system.drawing.help;
  if (hasTerms(system)) return HELP.leader;
  if (hasReplicas(state, system)) return HELP.replicas;
  return members.some((member) => isLeader(member.role)) ? HELP.primary : HELP.group;
}
