# Report: marieai/marie-ai issue #169 (related: psycopg/psycopg2 #62)
# Mechanism: A pooled connection that fails is not handed back with putconn, so the psycopg2 pool counts it as
#   in use for ever and runs out of slots.
# Trigger: PostgreSQL restarts, or drops its connections.
# Users see: Every request fails with 503 (connection pool exhausted) after the database is back, until the
#   API is restarted.
# FIXED=1: Failed connections are handed back, which frees their slots.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/bookmarks
    depends_on:
      db:
        condition: service_healthy
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: bookmarks
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "bookmarks"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
