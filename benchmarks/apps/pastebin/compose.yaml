# Report: alisaifee/flask-limiter issue #319 (also #417)
# Mechanism: By default Flask-Limiter lets errors from its counter store escape, and it runs before every
#   page.
# Trigger: Redis, which holds only rate-limit counters, is down or unreachable.
# Users see: Every page is a 500 for as long as Redis is away, though all content is in PostgreSQL.
# FIXED=1: The limiter falls back to counters in memory.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/pastebin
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
      POSTGRES_DB: pastebin
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "pastebin"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
  redis:
    image: redis:7
    command: ["redis-server", "--requirepass", "example-password", "--save", ""]
    healthcheck:
      test: ["CMD-SHELL", "redis-cli -a example-password --no-auth-warning ping | grep -q PONG"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
