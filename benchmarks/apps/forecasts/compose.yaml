# Report: volcengine/OpenViking issue #3023
# Mechanism: A job is marked running when it is taken, and nothing takes back the jobs of a process that has
#   died.
# Trigger: The worker is killed (out of memory, host failure) in the middle of a job.
# Users see: That forecast stays running for ever while later ones finish.
# FIXED=1: A job that has been running for 15 s is taken again; the work is repeatable.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/forecasts
    depends_on:
      db:
        condition: service_healthy
    restart: unless-stopped
  worker:
    build: ./app
    command: ["python", "worker.py"]
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/forecasts
    depends_on:
      db:
        condition: service_healthy
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: forecasts
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "forecasts"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
