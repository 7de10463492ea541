# Report: redis/redis-py issue #816 (also #717, #769; rq/rq pull request #2132)
# Mechanism: The thread from pubsub.run_in_thread dies on the first connection error while the process lives
#   on, so its local copy is never refreshed again.
# Trigger: Redis restarts, or drops its connections.
# Users see: Changes are accepted with 200, but reads return the old values (404 for new flags) until the API
#   is restarted.
# FIXED=1: An exception handler subscribes again and reloads the copy.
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
