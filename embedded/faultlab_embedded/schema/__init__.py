"""Object schemas and validation: structural schemas, defaults, CEL rules, OpenAPI."""
