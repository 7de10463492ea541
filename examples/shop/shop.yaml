# A small web shop with four weaknesses: docs/your-own-service.md finds them, and mended.yaml removes them.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: shop}
data:
  shop.py: |
    """Products and orders in PostgreSQL, with Redis as a cache. Only the standard library is used."""

    import json
    import os
    import queue
    import signal
    import socket
    import struct
    import threading
    import time
    from contextlib import suppress
    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

    CACHE_TIMEOUT_S = float(os.environ.get("CACHE_TIMEOUT_S", 0)) or None
    POOL_RECONNECTS = os.environ.get("POOL_RECONNECTS") == "true"
    GRACEFUL_SHUTDOWN = os.environ.get("GRACEFUL_SHUTDOWN") == "true"
    POOL_SIZE = 8
    START_UP_S = 4
    stopping = threading.Event()


    class Connection:
        """A connection to PostgreSQL, for simple queries."""

        def __init__(self):
            self.socket = socket.create_connection(("database", 5432), timeout=2)
            self.replies = self.socket.makefile("rb")
            startup = struct.pack("!I", 3 << 16) + b"user\0shop\0\0"
            self.exchange(b"", startup)

        def exchange(self, kind, body):
            """Sends a message, and returns the first column of the last row of the answer."""
            self.socket.sendall(kind + struct.pack("!I", len(body) + 4) + body)
            value = None
            while (header := self.replies.read(5))[:1] != b"Z":
                if len(header) < 5 or header[:1] == b"E":
                    raise ConnectionError("the database closed the connection, or refused the query")
                message = self.replies.read(int.from_bytes(header[1:]) - 4)
                value = message[6:].decode() if header[:1] == b"D" else value
            self.replies.read(1)
            return value


    pool = queue.Queue()
    for _ in range(POOL_SIZE):
        pool.put(None)  # Connections are opened on first use.


    def query(sql):
        connection = pool.get()
        try:
            connection = connection or Connection()
            return connection.exchange(b"Q", sql.encode() + b"\0")
        except TimeoutError:
            connection = None  # Its answer may still come, and would be taken for the next query's.
            raise
        except OSError:
            if POOL_RECONNECTS:
                connection = None
            raise
        finally:
            pool.put(connection)


    def cache(*words):
        """Returns the string that Redis answers. The shop can do without: an error counts as a miss."""
        command = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        with suppress(OSError), socket.create_connection(("cache", 6379), CACHE_TIMEOUT_S) as redis:
            redis.sendall(command.encode())
            replies = redis.makefile("r")
            header = replies.readline()
            if header.startswith("$") and not header.startswith("$-1"):
                return replies.readline().strip()
        return None


    def products():
        listed = cache("GET", "products")
        if listed is None:
            listed = query("SELECT array_to_json(array_agg(name)) FROM products")
            cache("SET", "products", listed, "EX", "2")
        return json.loads(listed)


    ROUTES = {
        "GET /": lambda: {"products": products(), "orders": int(query("SELECT count(*) FROM orders"))},
        "GET /products": products,
        "POST /orders": lambda: {"order": int(query("INSERT INTO orders DEFAULT VALUES RETURNING id"))},
        "GET /healthz": lambda: "ok",
    }


    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def answer(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            route = ROUTES.get(f"{self.command} {self.path}")
            try:
                status, content = (200, route()) if route else (404, "no such page")
            except OSError as error:
                status, content = 503, str(error)
            body = json.dumps(content).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            if stopping.is_set():
                self.send_header("Connection", "close")  # The client's next request goes to another pod.
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = answer

        def log_request(self, *_):
            pass


    class Server(ThreadingHTTPServer):
        request_queue_size = 128
        address_family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET


    signal.signal(signal.SIGTERM, lambda *_: stopping.set() if GRACEFUL_SHUTDOWN else os._exit(0))
    time.sleep(START_UP_S)  # Stands for the time that a framework takes to load.
    with Server(("", 8080), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        print("listening on port 8080", flush=True)
        stopping.wait()
        server.shutdown()
    # Each open connection has a thread. Those that stay idle are given up after 5 s.
    deadline = time.monotonic() + 5
    while threading.active_count() > 1 and time.monotonic() < deadline:
        time.sleep(0.05)
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: web
          image: python:3.15-slim
          command: [python, /app/shop.py]
          ports: [{name: http, containerPort: 8080}]
          resources: {requests: {cpu: 100m, memory: 32Mi}}
          volumeMounts: [{name: code, mountPath: /app}]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumes: [{name: code, configMap: {name: web}}]
---
apiVersion: v1
kind: Service
metadata: {name: shop, namespace: shop}
spec:
  selector: {app: web}
  ports: [{name: http, port: 80, targetPort: http}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: database, namespace: shop}
data:
  schema.sql: |
    CREATE TABLE products (name text PRIMARY KEY);
    INSERT INTO products VALUES ('tea'), ('coffee'), ('cocoa');
    CREATE TABLE orders (id serial PRIMARY KEY);
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database, namespace: shop}
spec:
  serviceName: database
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: postgres
          image: postgres:18-bookworm
          env:
            - {name: POSTGRES_USER, value: shop}
            - {name: POSTGRES_HOST_AUTH_METHOD, value: trust} # No password: this is an example.
            - {name: POSTGRES_INITDB_ARGS, value: --no-sync}
          ports: [{name: postgres, containerPort: 5432}]
          readinessProbe: {exec: {command: [pg_isready, -h, localhost, -U, shop]}, periodSeconds: 1, timeoutSeconds: 5}
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql}
            - {name: schema, mountPath: /docker-entrypoint-initdb.d}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: schema, configMap: {name: database}}
---
apiVersion: v1
kind: Service
metadata: {name: database, namespace: shop}
spec:
  selector: {app: database}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: shop}
spec:
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 999, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: redis
          image: redis:7.0-bookworm
          command: [redis-server, --save, "", --protected-mode, "no"]
          ports: [{name: redis, containerPort: 6379}]
          readinessProbe: {tcpSocket: {port: redis}, periodSeconds: 1}
          resources: {requests: {cpu: 20m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata: {name: cache, namespace: shop}
spec:
  selector: {app: cache}
  ports: [{port: 6379}]
