/** How the page asks the lab for anything. A read is repeated until the lab answers it. A write is sent once, since it may have had its effect. */

import { addSessionKey } from "./session.ts";

const FIRST_RETRY_MS = 250;
export const MAX_RETRY_MS = 2000;
/** A busy operator answers 503, and a proxy answers any of these while the operator restarts. */
const UNAVAILABLE_STATUSES = [502, 503, 504];

/** The lab has answered, and asking again would not help. The message is its explanation. */
class Refusal extends Error {}

async function readAnswer<T>(response: Response, read: (response: Response) => Promise<T>): Promise<T> {
  if (response.ok) return read(response);
  const message = (await response.text()).trim() || `The lab answered ${response.status}`;
  throw UNAVAILABLE_STATUSES.includes(response.status) ? new Error(message) : new Refusal(message);
}

/** Returns what `read` makes of the answer to a GET, however long the lab is away. Throws an Error if the lab refuses. */
export async function fetchWithRetry<T>(address: string, read: (response: Response) => Promise<T>): Promise<T> {
  for (let delayMs = FIRST_RETRY_MS; ; delayMs = Math.min(2 * delayMs, MAX_RETRY_MS)) {
    try {
      return await readAnswer(await fetch(addSessionKey(address)), read);
    } catch (error) {
      if (error instanceof Refusal) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, delayMs));
  }
}

export const fetchDocument = <T>(address: string): Promise<T> => fetchWithRetry<T>(address, (response) => response.json());

/** Posts a JSON document and returns the answer. Throws an Error that a user can read if the lab refuses or does not answer. */
export async function postDocument<T>(address: string, body: object): Promise<T> {
  const options = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(addSessionKey(address), options).catch(() => {
    throw new Error("The lab did not answer. Once it is connected, check whether this was done before you try again.");
  });
  return readAnswer<T>(response, (answer) => answer.json());
}
