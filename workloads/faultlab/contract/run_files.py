"""The names of the files with a run's diagnostics, which operator and command line share."""

from typing import Final

CONTAINERS_FILE: Final = "containers.json"
LOGS_FILE: Final = "logs.json"
RESPONSES_FILE: Final = "responses.json"
LEAD_FILE: Final = "lead.json"
PUBLIC_REPORT_FILE: Final = "report-public.html"

TOKEN_ONLY_FILES: Final = (LOGS_FILE, RESPONSES_FILE, LEAD_FILE)
"""A run's summary does not list these, because clients of earlier releases download every listed file."""
