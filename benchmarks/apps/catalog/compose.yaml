# Report: redis/redis-py issue #2243 (also #722)
# Mechanism: redis-py has no socket timeout by default, so the fallback to the database is never reached when
#   the cache is silent, and the waiting requests use up the server's threads.
# Trigger: Redis stops answering without closing its connections (frozen, or packets dropped).
# Users see: Product pages hang for as long as the optional cache is silent; under traffic so do routes that
#   never use it.
# FIXED=1: Socket timeouts of 0.25 s, after which the database answers.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/catalog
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
      POSTGRES_DB: catalog
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "catalog"]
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
