# Report: pulp/pulpcore issue #2026 (also MichaCo/CacheManager #145)
# Mechanism: An edit is committed while its cache entry cannot be replaced. The error is only logged, and the
#   cache comes back with the old entry.
# Trigger: Redis is unreachable, or down with its data on disk, while a cached recipe is edited.
# Users see: The edit is answered with 200, but once Redis is back the old recipe is served for up to ten
#   minutes.
# FIXED=1: A cached recipe is served only if its version is still the one in the database.
# By hand: Create a recipe, run `docker compose stop redis`, PUT a new title and run `docker compose start
#   redis`. A few seconds later, GET the recipe.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/recipes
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
      POSTGRES_DB: recipes
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "recipes"]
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
