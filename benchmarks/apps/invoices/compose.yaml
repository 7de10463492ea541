# Report: getlago/lago-api pull request #6319
# Mechanism: The row is committed and its task is queued afterwards. If the second step fails, the row stays
#   and nothing ever queues the task.
# Trigger: Redis is down or unreachable while an invoice is posted, or the API dies between the two steps.
# Users see: The request fails with 503, yet the invoice is listed and stays pending for ever; a retry with
#   the same id is refused with 409.
# FIXED=1: The committed row counts as accepted, and a sweep queues invoices that have been pending for 5 s.
# By hand: Run `docker compose stop redis`, POST /invoices and run `docker compose start redis`. Then watch
#   GET /invoices.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/invoices
      REDIS_URL: redis://:example-password@redis:6379/0
    depends_on:
      db:
        condition: service_healthy
      redis:
        condition: service_healthy
    restart: unless-stopped
  worker:
    build: ./app
    command: ["dramatiq", "tasks", "--processes", "1", "--threads", "4"]
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/invoices
      REDIS_URL: redis://:example-password@redis:6379/0
    depends_on:
      db:
        condition: service_healthy
      redis:
        condition: service_healthy
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: invoices
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "invoices"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
  redis:
    image: redis:7
    command: ["redis-server", "--requirepass", "example-password", "--appendonly", "yes", "--appendfsync", "always"]
    volumes:
      - redis-data:/data
    healthcheck:
      test: ["CMD-SHELL", "redis-cli -a example-password --no-auth-warning ping | grep -q PONG"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
  redis-data:
