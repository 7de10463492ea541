"""The names of the files of a run that operator and command line share."""

from typing import Final

RUN_FILE: Final = "run.json"
VERDICT_FILE: Final = "verdict.json"
SECONDS_FILE: Final = "seconds.csv"
CONTAINERS_FILE: Final = "containers.json"
LOGS_FILE: Final = "logs.json"
RESPONSES_FILE: Final = "responses.json"
LEAD_FILE: Final = "lead.json"
