# Report: redis/redis-py issue #261 (also #977, pull request #3559)
# Mechanism: The client's retry sends a command again after a timeout, though Redis also runs the first copy;
#   RPUSH is not idempotent.
# Trigger: Redis stalls for a few seconds, or a reply is lost, while expenses are being added.
# Users see: An expense that was posted once and answered with one 201 is listed twice, and the total is too
#   high.
# FIXED=1: A script appends an expense only if its id is new.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      REDIS_URL: redis://:example-password@redis:6379/0
    depends_on:
      redis:
        condition: service_healthy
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
  redis-data:
