"""The names of the files with a run's diagnostics, which operator and command line share."""

from typing import Final

CONTAINERS_FILE: Final = "containers.json"
LOGS_FILE: Final = "logs.json"
RESPONSES_FILE: Final = "responses.json"
LEAD_FILE: Final = "lead.json"
