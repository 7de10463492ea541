# Report: agronholm/apscheduler issue #273 (also #182, #292, #296; rfsbraz/deleterr #292)
# Mechanism: APScheduler's default misfire_grace_time is one second: a job that is any later is dropped.
# Trigger: The API is down or frozen, or the database is away, at the moment an announcement is due.
# Users see: The announcement stays scheduled for ever and never reaches the board.
# FIXED=1: misfire_grace_time=None, so late jobs run.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/announcements
    depends_on:
      db:
        condition: service_healthy
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: announcements
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "announcements"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
