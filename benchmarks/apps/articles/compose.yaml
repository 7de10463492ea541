# Report: celery/celery issue #8091 (also #8082, #8030)
# Mechanism: With default worker settings Celery 5.3 reconnects to a Redis broker but stops polling its queue.
# Trigger: Redis restarts (it can take more than one restart).
# Users see: Articles are accepted and stay queued until the worker, which looks alive, is restarted.
# FIXED=1: The worker runs --without-heartbeat --without-gossip --without-mingle.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/articles
      REDIS_URL: redis://:example-password@redis:6379/0
    depends_on:
      db:
        condition: service_healthy
      redis:
        condition: service_healthy
    restart: unless-stopped
  worker:
    build: ./app
    command: ["python", "worker.py"]
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/articles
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
      POSTGRES_DB: articles
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "articles"]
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
