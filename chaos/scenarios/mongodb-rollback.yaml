# MongoDB rolls back the writes that a primary acknowledged alone while it was cut off.
#
#   faultlab run mongodb-rollback
#   faultlab run mongodb-rollback --alternatives
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: mongodb-rollback
spec:
  title: "MongoDB rolls back writes with w: 1 after a partition"
  description: >-
    With `w: 1` the primary answers before any other member has the write. Cut off from the others but not from its
    clients, it goes on doing so until it steps down. When it rejoins, it rolls these writes back, and saves them to a
    file. That is the documented price of the shorter wait. `w: majority`, the default for such a replica set since
    MongoDB 5.0, loses nothing. Source: MongoDB's manual, "Rollbacks During Replica Set Failover",
    https://www.mongodb.com/docs/manual/core/replica-set-rollbacks/
  systems:
    - apiVersion: v1
      kind: Service
      metadata: {name: mongodb}
      spec:
        clusterIP: None
        publishNotReadyAddresses: true
        selector: {app: mongodb}
        ports:
          - {name: client, port: 27017}
    - apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: mongodb}
      spec:
        serviceName: mongodb
        replicas: 3
        podManagementPolicy: Parallel
        selector: {matchLabels: {app: mongodb}}
        template:
          metadata: {labels: {app: mongodb}}
          spec:
            securityContext:
              runAsNonRoot: true
              runAsUser: 999
              fsGroup: 999
              seccompProfile: {type: RuntimeDefault}
            containers:
              - name: mongodb
                image: mongo:8.0.23
                args:
                  - --replSet=rs
                  - --bind_ip_all
                  # These only keep three servers small enough for a laptop.
                  - --wiredTigerCacheSizeGB=0.25
                  - --oplogSize=64
                  - --setParameter=diagnosticDataCollectionEnabled=false
                  - --quiet
                env:
                  # The image's default turns on TCMalloc's per-CPU caches, with which MongoDB exits on Linux 6.19.
                  - {name: GLIBC_TUNABLES, value: glibc.pthread.rseq=1}
                ports:
                  - {name: client, containerPort: 27017}
                readinessProbe:
                  tcpSocket: {port: client}
                  periodSeconds: 1
                securityContext:
                  allowPrivilegeEscalation: false
                  capabilities: {drop: [ALL]}
                volumeMounts:
                  - {name: data, mountPath: /data/db}
            volumes:
              - {name: data, emptyDir: {}}
    - apiVersion: faultlab.dev/v1alpha1
      kind: ExistingSystem
      metadata: {name: mongodb}
      spec:
        selector: {matchLabels: {app: mongodb}}
        speaks: client
        port: 27017
  load:
    system: {kind: ExistingSystem, name: mongodb}
    workload: set
    # Enough users to keep up the rate while each waits for a majority.
    users: 30
    arrival: {mode: constantRate, operationsPerSecond: 100}
    mix: {add: 99, read: 1}
    operationTimeout: 2s
    client:
      requirements: [pymongo==4.20.0]
      env: {WRITE_CONCERN: "1"}
      finalReadTimeout: 12s
      # Its setup makes a replica set of the three servers.
      inline: |  # a copy of examples/clients/mongodb_set.py
        """A PyMongo client for the workload `set`: each value is a document in a replica set.

        The variable WRITE_CONCERN is a number of members, or `majority`.
        """

        import os
        from functools import cache

        from pymongo import MongoClient, WriteConcern
        from pymongo.errors import NotPrimaryError, ServerSelectionTimeoutError

        WRITE_CONCERN = os.environ.get("WRITE_CONCERN", "majority")
        REPLICA_SET = "rs"
        NOT_WRITABLE_PRIMARY = 10107


        # A MongoClient has a pool of connections and reconnects by itself, so all users share these.
        @cache
        def connect_to_member(member):
            return MongoClient(member, directConnection=True, timeoutMS=5000)


        @cache
        def connect_to_primary(members):
            w = int(WRITE_CONCERN) if WRITE_CONCERN.isdigit() else WRITE_CONCERN
            # Without retries, an error is about the only attempt, which `failed` relies on.
            return MongoClient(
                list(members), replicaSet=REPLICA_SET, w=w, retryWrites=False, serverSelectionTimeoutMS=1000
            )


        class Client:
            def open(self, member, members):
                self.members, self.home = members, connect_to_member(member)
                self.database = connect_to_primary(tuple(members)).faultlab

            def setup(self):
                if "setName" not in self.home.admin.command("hello"):
                    members = [{"_id": number, "host": host} for number, host in enumerate(self.members)]
                    # The defaults are 10 s and 2 s. These only make a run shorter.
                    settings = {"electionTimeoutMillis": 3000, "heartbeatIntervalMillis": 500}
                    config = {"_id": REPLICA_SET, "members": members, "settings": settings}
                    self.home.admin.command("replSetInitiate", config)
                # A write to all members waits until each has joined.
                everywhere = WriteConcern(w=len(self.members), wtimeout=5000)
                self.database.get_collection("setup", write_concern=everywhere).insert_one({})

            def add(self, value):
                self.database.values.insert_one({"_id": value})

            def read(self):
                return [document["_id"] for document in self.database.values.find()]

            def leader(self):
                return self.home.admin.command("hello").get("primary")

            def failed(self, error):
                # Other codes mean that the primary stepped down during the write, which may have happened.
                is_refused = isinstance(error, NotPrimaryError) and error.details.get("code") == NOT_WRITABLE_PRIMARY
                return is_refused or isinstance(error, ServerSelectionTimeoutError)
  warmUp: {duration: 3s}
  timeline:
    - at: 1s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: isolate, with: {role: leader}}
          # Long enough for the others to elect a primary, and for a slow machine to make enough writes.
          duration: 24s
          maxAffected: 1
  settle: 3s
  expect:
    - {anomaly: acknowledgedWritesLost}
    - {check: noUnexpectedValues}
    - {check: leaderChanged}
  alternatives:
    - title: "Wait for a majority (w: majority)"
      set: [load.client.env.WRITE_CONCERN=majority]
      prevents: [acknowledgedWritesLost]
