/** The browser's session with the lab, which operator/faultlab_operator/http/access.py explains. */

/** Returns how to get the token, or "" if this browser is authorized or the lab does not say. */
export async function fetchRefusal(address: string | URL = "login"): Promise<string> {
  const response = await fetch(address).catch(() => undefined);
  return response?.ok ? (await response.text()).trim() : "";
}

/** Returns the header that a change needs beside the session's cookie. */
export const getCsrfHeader = (): Record<string, string> => ({ "X-Faultlab-Token": localStorage.getItem("faultlab-csrf-key") ?? "" });
