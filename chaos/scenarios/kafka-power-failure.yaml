# All three Kafka brokers lose power at once. Messages that every replica had acknowledged were still in the page
# cache, and are gone.
#
#   faultlab run kafka-power-failure
#   faultlab run kafka-power-failure --alternatives
#
# Source: "KIP-966: Eligible Leader Replicas",
# https://cwiki.apache.org/confluence/display/KAFKA/KIP-966%3A+Eligible+Leader+Replicas
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: kafka-power-failure
spec:
  title: With acks=all, Kafka loses messages if all brokers lose power
  description: >-
    With acks=all, a message is acknowledged once every in-sync replica has written it, but by default none of them
    has flushed it to disk. Kafka relies on replication instead, and assumes that replicas fail independently. Here
    all three lose power at once, and the last seconds of the log are gone. This is a documented trade of durability
    for throughput, and the usual protection is to put replicas in different zones. KIP-966 describes the loss of
    unflushed data; this scenario runs Kafka 4.4.0.
  systems:
    - apiVersion: v1
      kind: Service
      metadata: {name: kafka}
      spec:
        clusterIP: None
        # The brokers need each other's names before any of them is ready.
        publishNotReadyAddresses: true
        selector: {app: kafka}
        ports:
          - {name: client, port: 9092}
          - {name: controller, port: 9093}
    - apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: kafka}
      spec:
        serviceName: kafka
        replicas: 3
        podManagementPolicy: Parallel
        selector: {matchLabels: {app: kafka}}
        template:
          metadata: {labels: {app: kafka}}
          spec:
            terminationGracePeriodSeconds: 2  # The last broker would wait in vain for a quorum.
            securityContext:
              runAsNonRoot: true
              runAsUser: 1000
              fsGroup: 1000
              seccompProfile: {type: RuntimeDefault}
            containers:
              - name: kafka
                image: apache/kafka:4.4.0
                command: [sh, -c, 'KAFKA_NODE_ID=${POD_NAME##*-} exec /etc/kafka/docker/run']
                env:
                  - name: POD_NAME
                    valueFrom: {fieldRef: {fieldPath: metadata.name}}
                  - {name: KAFKA_LOG_FLUSH_INTERVAL_MESSAGES, value: "9223372036854775807"}  # Kafka's default
                  - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
                  - {name: CLUSTER_ID, value: ZmF1bHRsYWJmYXVsdGxhYg}
                  - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
                  - name: KAFKA_CONTROLLER_QUORUM_VOTERS
                    value: 0@kafka-0.kafka:9093,1@kafka-1.kafka:9093,2@kafka-2.kafka:9093
                  - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
                  - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
                  - {name: KAFKA_ADVERTISED_LISTENERS, value: "PLAINTEXT://$(POD_NAME).kafka:9092"}
                  - {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data}
                  # The rest only makes the run shorter, and lets three brokers share two cores.
                  - {name: KAFKA_BROKER_SESSION_TIMEOUT_MS, value: "4000"}
                  - {name: KAFKA_BROKER_HEARTBEAT_INTERVAL_MS, value: "500"}
                  - {name: KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS, value: "1"}
                  - {name: KAFKA_LOG_CLEANER_DEDUPE_BUFFER_SIZE, value: "4000000"}
                  - {name: KAFKA_NUM_NETWORK_THREADS, value: "1"}
                  - {name: KAFKA_NUM_IO_THREADS, value: "2"}
                  - {name: KAFKA_HEAP_OPTS, value: -Xms128m -Xmx256m}
                  - {name: KAFKA_JVM_PERFORMANCE_OPTS, value: "-XX:+UseSerialGC -XX:TieredStopAtLevel=1"}
                ports:
                  - {name: client, containerPort: 9092}
                  - {name: controller, containerPort: 9093}
                readinessProbe:
                  tcpSocket: {port: client}
                  periodSeconds: 1
                securityContext:
                  allowPrivilegeEscalation: false
                  capabilities: {drop: [ALL]}
                volumeMounts:
                  - {name: data, mountPath: /var/lib/kafka/data}
            volumes:
              # No pod is deleted here. Where one may be, Kafka needs a volumeClaimTemplate.
              - {name: data, emptyDir: {}}
    - apiVersion: faultlab.dev/v1alpha1
      kind: ExistingSystem
      metadata: {name: kafka}
      spec:
        selector: {matchLabels: {app: kafka}}
        speaks: client
        port: 9092
  load:
    system: {kind: ExistingSystem, name: kafka}
    workload: log
    # Enough users to keep up the rate while some of them wait for a broker.
    users: 24
    # Low enough for the alternative, which flushes each message.
    arrival: {mode: constantRate, operationsPerSecond: 35}
    mix: {send: 95, poll: 5}
    keys: {count: 1}
    operationTimeout: 3s
    client:
      requirements: [confluent-kafka==2.16.2]
      env: {ACKS: all}
      finalReadTimeout: 30s
      inline: |  # a copy of examples/clients/kafka_log.py
        """A confluent-kafka client for the workload `log`. The variable ACKS is the producer's `acks`.

        All keys share one partition, so that there is one leader to cut off. A key's offsets therefore have gaps.
        """

        import os
        import socket

        from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
        from confluent_kafka.admin import AdminClient, NewTopic

        TOPIC = "faultlab-log"
        TIMEOUT_S = 2
        MESSAGES_PER_POLL = 500
        # The log ends here, or already before this offset.
        END_OF_LOG = (KafkaError._PARTITION_EOF, KafkaError._AUTO_OFFSET_RESET)


        def address_of(broker):
            return socket.getaddrinfo(broker.rpartition(":")[0].strip("[]"), None)[0][4][0]


        class Client:
            def open(self, member, members):
                self.address, self.admin = address_of(member), None
                # The driver would hide a refused connection until its timeout.
                socket.create_connection((self.address, member.rpartition(":")[2]), TIMEOUT_S).close()
                self.common = {"bootstrap.servers": member, "log_level": 2}
                self.replicas = len(members)
                self.producer = Producer(
                    {
                        **self.common,
                        "acks": os.environ.get("ACKS", "all"),
                        "retries": 0,
                        "linger.ms": 0,
                        "message.timeout.ms": TIMEOUT_S * 1000,
                    }
                )
                self.consumer = Consumer(
                    {
                        **self.common,
                        "group.id": "faultlab",  # Required, although this client joins no group.
                        "enable.auto.commit": False,
                        "enable.partition.eof": True,
                        "auto.offset.reset": "error",
                        "fetch.wait.max.ms": 10,
                    }
                )

            def setup(self):
                admin = AdminClient(self.common)
                if TOPIC not in admin.list_topics(timeout=TIMEOUT_S).topics:
                    topic = NewTopic(TOPIC, num_partitions=1, replication_factor=self.replicas)
                    admin.create_topics([topic], request_timeout=TIMEOUT_S)[TOPIC].result()

            def send(self, key, value):
                reports = []
                self.producer.produce(
                    TOPIC, str(value), key, partition=0, on_delivery=lambda *report: reports.append(report)
                )
                while not reports:
                    self.producer.poll(TIMEOUT_S)
                error, message = reports[0]
                if error:
                    raise KafkaException(error)
                return message.offset()

            def poll(self, key, offset):
                pairs = []
                self.consumer.assign([TopicPartition(TOPIC, 0, offset)])
                try:
                    while len(pairs) < MESSAGES_PER_POLL:
                        message = self.consumer.poll(TIMEOUT_S)
                        if message is None:
                            raise TimeoutError("the partition's leader did not answer")
                        if message.error() and message.error().code() in END_OF_LOG:
                            break
                        if message.error():
                            raise KafkaException(message.error())
                        if message.key() == key.encode():
                            pairs.append((message.offset(), int(message.value())))
                finally:
                    self.consumer.unassign()
                return pairs

            def leader(self):
                # The driver keeps asking a broker of its own choice, so try until that is this client's member.
                for _ in range(10):
                    if self.admin is None:
                        self.admin = AdminClient(self.common)
                    cluster = self.admin.list_topics(timeout=TIMEOUT_S)
                    if address_of(cluster.orig_broker_name) == self.address:
                        broker = cluster.brokers.get(cluster.topics[TOPIC].partitions[0].leader)
                        return broker.host if broker else None
                    self.admin = None
                raise RuntimeError("only other brokers answered")

            def failed(self, error):
                # Not NOT_LEADER_FOR_PARTITION: a deposed leader may have replicated the message first.
                return isinstance(error, KafkaException) and error.args[0].code() == KafkaError.NOT_ENOUGH_REPLICAS

            def close(self):
                self.consumer.close()
  # A lower rate would give a fault too few operations.
  warmUp: {duration: 5s, minimumOperationsPerSecond: 25}
  # The kill comes late enough for the disk fault to meet 500 operations at the lowest rate.
  timeline:
    - at: 2s
      fault:
        kind: DiskFault
        spec:
          mode: all
          action: {loseUnsynced: true}
          path: /var/lib/kafka/data
          exclude: ["/*.index*", "/*.timeindex*"]  # Kafka maps these, and rebuilds them from the log.
          duration: 27s
    - at: 25s
      fault:
        kind: ProcessFault
        spec: {mode: all, action: kill, restartAfter: 500ms, duration: 25s}
  # Until the brokers have started again, which takes long on a busy machine.
  settle: 15s
  expect:
    - {anomaly: acknowledgedWritesLost}
    - {check: noUnexpectedValues}
  alternatives:
    - title: Flush each message to disk before acknowledging it
      set: [env.KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=1]
      prevents: [acknowledgedWritesLost]
  cleanup: always
  timeout: 6m
