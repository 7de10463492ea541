# Report: IBM/mcp-context-forge issue #2518 (also prebid/salesagent #2052)
# Mechanism: A request keeps its pooled database connection while it waits for an outside HTTP service, so a
#   few slow calls take the whole pool.
# Trigger: The carrier is slow or silent while orders are being placed.
# Users see: Routes that never call the carrier fail with 503, as do further orders, though the database is
#   healthy and there is a flat rate to fall back on.
# FIXED=1: The carrier is asked before a connection is taken, and gets 1 s instead of 10 s.
# By hand: Run `docker compose pause carrier` and POST /orders five times in parallel. While they wait, GET
#   /orders.
services:
  api:
    build: ./app
    ports:
      - "127.0.0.1:8000:8000"
    environment:
      FIXED: ${FIXED:-0}
      DATABASE_URL: postgresql://app:example-password@db:5432/orders
      CARRIER_URL: http://carrier:8000
    depends_on:
      db:
        condition: service_healthy
      carrier:
        condition: service_started
    restart: unless-stopped
  carrier:
    build: ./app
    command: ["uvicorn", "carrier:app", "--host", "0.0.0.0", "--port", "8000"]
    restart: unless-stopped
  db:
    image: postgres:18
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: example-password
      POSTGRES_DB: orders
    volumes:
      - db-data:/var/lib/postgresql
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "app", "-d", "orders"]
      interval: 2s
      timeout: 3s
      retries: 60
    restart: unless-stopped
volumes:
  db-data:
