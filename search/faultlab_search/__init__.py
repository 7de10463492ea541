"""The search for failures: `faultlab find` and `faultlab try`, with Compose files and OpenAPI documents."""
