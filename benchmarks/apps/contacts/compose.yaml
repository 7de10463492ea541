# Report: coleifer/peewee issue #2595 (also #2036, #1992)
# Mechanism: peewee opens a connection for each thread on first use and never notices that it has died, so it
#   never reconnects.
# Trigger: PostgreSQL restarts, or drops its connections, after the API has served some requests.
# Users see: Requests keep failing with 503 after the database is back, until the API is restarted.
# FIXED=1: The connection is closed at the end of each request.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/contacts
    depends_on:
      db:
        condition: service_healthy
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: contacts
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "contacts"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
