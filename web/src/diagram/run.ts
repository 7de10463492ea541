/** A simulated run, as the space-time diagram needs it. Times are nanoseconds, and members are lane numbers. */

/** What `faultlab/sim/diagram.py` writes. Its rows are arrays, which keeps the file of a long run small. */
export interface EncodedRun {
  headline: { title: string; verdict: string; facts: Record<string, string> };
  /** Set if the messages are a chosen few: the time to open on. Such messages are labelled. */
  focus?: [from: number, to: number];
  lanes: string[];
  /** The name of each role's colour. */
  states: Record<string, string>;
  end: number;
  /** How many of the first messages are not drawn. */
  leftOut: number;
  spans: [lane: number, from: number, to: number, state: string, term: number][];
  messages: [sender: number, receiver: number, sent: number, arrived: number, text: string, routine: 0 | 1, fate: 0 | 1 | 2][];
  /** `what` is a text, or the index of the message that the step sends or receives. */
  steps: [lane: number, at: number, lamport: number, vector: number[], kind: string, what: string | number][];
  commits: [lane: number, at: number, index: number][];
  /** The lane is -1 for a mark about the whole system. */
  marks: [lane: number, at: number, kind: string, text: string][];
  crashes: [lane: number, at: number, text: string][];
  /** `next` is when the next fault of the row begins, where this one's label must end. */
  faults: [from: number, to: number, text: string, row: number, next: number | null][];
  operations: [client: number, from: number, to: number, request: string, reply: string][];
  phases: [at: number, text: string][];
}

const FATES = ["arrived", "dropped", "underWay"] as const;

export interface Message {
  sender: number;
  receiver: number;
  sent: number;
  arrived: number;
  text: string;
  /** It says nothing new, like a heartbeat. */
  routine: boolean;
  fate: (typeof FATES)[number];
}

/** An event of one member, with its logical clocks. */
export interface Step {
  lane: number;
  at: number;
  lamport: number;
  /** By lane. */
  vector: number[];
  kind: string;
  text: string;
  message?: Message;
}

export type Run = Omit<EncodedRun, "messages" | "steps"> & { messages: Message[]; steps: Step[] };

/** Which messages the reader wants to see besides the ordinary ones. */
export interface Filter {
  routine: boolean;
  lost: boolean;
}

export function decodeRun(encoded: EncodedRun): Run {
  const messages = encoded.messages.map(([sender, receiver, sent, arrived, text, routine, fate]): Message => (
    { sender, receiver, sent, arrived, text, routine: routine === 1, fate: FATES[fate] }
  ));
  const steps = encoded.steps.map(([lane, at, lamport, vector, kind, what]): Step => {
    const message = typeof what === "number" ? messages[what] : undefined;
    if (!message) return { lane, at, lamport, vector, kind, text: String(what) };
    const [sender, receiver] = [encoded.lanes[message.sender], encoded.lanes[message.receiver]];
    const action = kind === "sent" ? `${sender} sends to ${receiver}` : `${receiver} receives from ${sender}`;
    return { lane, at, lamport, vector, kind, text: `${action}: ${message.text}`, message };
  });
  return { ...encoded, messages, steps };
}

/** Returns whether a message passes the filter. A step without a message always does. */
export function isShown(message: Message | undefined, filter: Filter): boolean {
  if (message?.routine && !filter.routine) return false;
  return message?.fate !== "dropped" || filter.lost;
}

/** Formats nanoseconds as milliseconds, without the unit. */
export const formatMs = (ns: number, digits = 2): string => (ns / 1e6).toFixed(digits);

export function describeMessage(run: Run, message: Message): string {
  const { sender, receiver, sent, arrived, text, fate } = message;
  const outcome = fate === "underWay" ? "still under way at the end" : `${fate} ${formatMs(arrived - sent)} ms later`;
  return `${run.lanes[sender]} to ${run.lanes[receiver]}: ${text}\nsent at ${formatMs(sent)} ms, ${outcome}`;
}
