/** The browser's session with the lab, which operator/faultlab_operator/http/access.py explains. */

/** Adds the session's key to an address of the lab's page. Without it, the cookie opens nothing there. */
export function addSessionKey(address: string): string {
  const key = localStorage.getItem("faultlab-session");
  return key ? `${address}${address.includes("?") ? "&" : "?"}session=${key}` : address;
}

/** Returns how to get the token, or "" if this browser is authorized or the lab does not say. */
export async function fetchRefusal(login: string | URL): Promise<string> {
  const response = await fetch(login).catch(() => undefined);
  return response?.ok ? (await response.text()).trim() : "";
}
