// Trades the token in the page's link for a session (see access.py), and takes it out of the address, which people copy.
const logIn = async () => {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return false;
  history.replaceState(null, "", location.pathname + location.search);
  const send = () => fetch("login", { method: "POST", headers: { "X-Faultlab-Token": token } }).catch(() => undefined);
  let response = await send();
  // The operator may be restarting, and the token is no longer in the address.
  while (!response || [502, 503, 504].includes(response.status)) {
    await new Promise((resolve) => setTimeout(resolve, 500));
    response = await send();
  }
  if (!response.ok) return false;
  const { key, next } = await response.json();
  if (key) localStorage.setItem("faultlab-session", key);
  if (next) location.replace(next);
  return !next;
};
window.loggedIn = logIn().catch(() => false);
// Pasting the link into a tab that shows the page changes only the fragment.
addEventListener("hashchange", async () => (await logIn()) && location.reload());
