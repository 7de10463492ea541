"""The names of the files and Secrets of a run that operator and command line share."""

from typing import Final

RUN_FILE: Final = "run.json"
VERDICT_FILE: Final = "verdict.json"
REPEAT_FILE: Final = "repeat.yaml"
SECONDS_FILE: Final = "seconds.csv"
CONTAINERS_FILE: Final = "containers.json"
LOGS_FILE: Final = "logs.json"
RESPONSES_FILE: Final = "responses.json"
LEAD_FILE: Final = "lead.json"

COPY_SECRET: Final = "compose-masked-values"
"""The Secret that lists the secret values of a Compose file's copy."""
HEADERS_SECRET_PREFIX: Final = "find-headers-"
"""How the name of the Secret with the values of `--header` begins. Neither Secret outlives its command."""
