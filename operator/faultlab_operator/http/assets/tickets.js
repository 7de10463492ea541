// Adds a ticket to a link to a run's report, so that the holder of the token gets the report with its logs.
for (const type of ["click", "auxclick"]) {
  document.addEventListener(type, async (event) => {
    const link = event.target.closest?.('a[href^="v1/runs/"][href$="/artifacts/report.html"]');
    const token = link && sessionStorage.getItem("faultlab-token");
    if (!token || event.button > 1) return;
    event.preventDefault();
    const url = new URL(link.href);
    const response = await fetch(new URL("../ticket", url), { headers: { "X-Faultlab-Token": token } }).catch(() => null);
    if (response?.ok) url.searchParams.set("ticket", (await response.json()).ticket);
    if (event.button || event.ctrlKey || event.metaKey || event.shiftKey) open(url, "_blank", "noopener");
    else location.assign(url);
  });
}
