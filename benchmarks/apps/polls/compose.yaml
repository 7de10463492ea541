# Report: QuantumNous/new-api issue #6412 (also long2ice/fastapi-limiter #19, #32;
#   express-rate-limit/rate-limit-redis #144)
# Mechanism: A Lua script is loaded once at startup and called by its hash, but Redis does not keep scripts
#   across a restart, even with persistence, so EVALSHA answers NOSCRIPT from then on.
# Trigger: Redis restarts while the API keeps running.
# Users see: Every vote fails with 503 after Redis is back, until the API is restarted; other routes work.
# FIXED=1: redis-py's register_script loads the script again when it is missing.
# By hand: Create a poll, run `docker compose restart redis`, then POST /polls/{id}/votes.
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
