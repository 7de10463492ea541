# The programs that image names resolve to. Your own table, ~/.config/faultlab/images.yaml, has the same format.
#
# Required:
#   images                 image names without tags; wildcards are allowed
#   command                the default command, whose first word is the program
# Where the program comes from:
#   package, path          the conda-forge package, and its directories of executables
#   goModules              the Go package of each executable
#   installedIn            directories to search before the PATH
#   maven                  for Java: `jars` (a file for each version), the `directory` in which containers see
#                          them, and the oldest `java` that runs them. The file lists every jar that the program
#                          needs. Write it with `sha256sum` in ~/.m2/repository, from the paths that
#                          `mvn dependency:build-classpath` prints, and put it beside the table.
# Its version:
#   versionCommand         prints the version; by default `PROGRAM --version`. It runs outside any pod, and only
#                          if the entry has this field, `versionPattern` or `package`.
#   versionPattern         a regular expression with one group for the version
#   twoPartVersionsSince   the major version from which the second number counts patch releases
#   dataVersion            `file` and `pattern` that find the version of a data directory
# Its container:
#   entrypoint, env, workingDir, user, uid, stopSignal
#                          as in a Dockerfile; `env` may use {version} and {major}
#   volumes, files         writable directories and files in them, reset at each restart
#   scripts                a directory, relative to the table, that comes first on the PATH; $IMAGE_BIN holds
#                          the real programs
#   mounts                 read-only directories, relative to the table, by their paths in the container
#   variants               further `env` and `files` for certain `tags`
redis:
  images: [redis]
  package: redis-server
  command: [redis-server]
  versionPattern: 'Redis server v=([\d.]+)'
  scripts: scripts/redis
  workingDir: /data
  volumes: [/data]

valkey:
  images: [valkey/valkey]
  package: valkey-server
  command: [valkey-server]
  scripts: scripts/redis
  workingDir: /data
  volumes: [/data]

etcd:
  images: [quay.io/coreos/etcd, gcr.io/etcd-development/etcd, registry.k8s.io/etcd]
  package: etcd
  command: [etcd]
  goModules: {etcd: go.etcd.io/etcd/server/v3, etcdctl: go.etcd.io/etcd/etcdctl/v3}
  # bbolt stores a value directly after its key.
  dataVersion: {file: member/snap/db, pattern: 'clusterVersion(\d\.\d+)\.0'}

postgres:
  images: [postgres]
  package: postgresql
  command: [postgres]
  twoPartVersionsSince: 10
  installedIn: [/usr/lib/postgresql/*/bin]
  scripts: scripts/postgres
  entrypoint: [docker-entrypoint.sh]
  user: postgres
  uid: 999
  stopSignal: SIGINT
  volumes: [/var/lib/postgresql, /var/run/postgresql]
  env:
    LANG: C.UTF-8
    HOME: /var/lib/postgresql
    PG_MAJOR: "{major}"
    PGDATA: /var/lib/postgresql/{major}/docker
    # The image's socket directory, and the one that conda-forge's build defaults to.
    PGHOST: /var/run/postgresql,/tmp
  variants:
    - {tags: ["9*", "1[0-7]*"], env: {PGDATA: /var/lib/postgresql/data}}

rabbitmq:
  images: [rabbitmq]
  package: rabbitmq-server
  command: [rabbitmq-server]
  versionCommand: [rabbitmqctl, version]
  installedIn: [/usr/lib/rabbitmq/bin]
  path: [lib/rabbitmq/sbin, bin]
  user: rabbitmq
  uid: 999
  volumes: [/var/lib/rabbitmq, /var/log/rabbitmq, /etc/rabbitmq]
  env:
    LANG: C.UTF-8
    HOME: /var/lib/rabbitmq
    RABBITMQ_MNESIA_BASE: /var/lib/rabbitmq/mnesia
    RABBITMQ_LOG_BASE: /var/log/rabbitmq
    RABBITMQ_CONF_ENV_FILE: /etc/rabbitmq/rabbitmq-env.conf
    RABBITMQ_CONFIG_FILE: /etc/rabbitmq/rabbitmq
    RABBITMQ_CONFIG_FILES: /etc/rabbitmq/conf.d
    RABBITMQ_ADVANCED_CONFIG_FILE: /etc/rabbitmq/advanced.config
    RABBITMQ_ENABLED_PLUGINS_FILE: /etc/rabbitmq/enabled_plugins
    RUNNING_UNDER_SYSTEMD: "true"  # Makes the Erlang VM the container's first process.
  files:
    /etc/rabbitmq/conf.d/10-defaults.conf: "loopback_users.guest = false\nlog.console = true\n"
    /etc/rabbitmq/enabled_plugins: "[rabbitmq_prometheus].\n"
  variants:
    - tags: ["*management*"]
      files: {/etc/rabbitmq/enabled_plugins: "[rabbitmq_management,rabbitmq_prometheus].\n"}

mysql:
  images: [mysql]
  package: mysql-server
  command: [mysqld]
  # MariaDB's server has the same name.
  versionPattern: 'Ver (\d+\.\d+\.\d+)(?!\d|.*MariaDB)'
  scripts: scripts/mysql
  entrypoint: [docker-entrypoint.sh]
  user: mysql
  uid: 999
  volumes: [/var/lib/mysql, /var/run/mysqld, /etc/mysql]
  env: {HOME: /var/lib/mysql}
  files:
    /etc/mysql/my.cnf: |
      [mysqld]
      datadir=/var/lib/mysql
      socket=/var/run/mysqld/mysqld.sock
      pid-file=/var/run/mysqld/mysqld.pid
      skip-name-resolve
      !includedir /etc/mysql/conf.d/
    /etc/mysql/conf.d/empty.cnf: ""  # mysqld does not start without the directory.

mongo:
  images: [mongo]
  package: mongodb
  command: [mongod]
  versionPattern: 'db version v([\d.]+)'
  scripts: scripts/mongo
  entrypoint: [docker-entrypoint.sh]
  user: mongodb
  uid: 999
  volumes: [/data/db, /data/configdb]
  env: {HOME: /data/db}

nats:
  images: [nats]
  command: [nats-server]
  versionCommand: [nats-server, --version]
  goModules: {nats-server: github.com/nats-io/nats-server/v2}

python:
  images: [python]
  package: python
  command: [python3]
  scripts: scripts/python
  env: {LANG: C.UTF-8, PYTHON_VERSION: "{version}"}

openjdk:
  images: [openjdk]
  package: openjdk
  command: [java]
  versionPattern: '(?m)^(?:openjdk|java) (\d+(?:\.\d+)*)'
  path: [lib/jvm/bin]

kafka:
  images: [apache/kafka]
  command: [/etc/kafka/docker/run]
  maven:
    jars: {4.4.0: jars/kafka-4.4.0.sha256}
    directory: /opt/kafka/libs
    java: 17
  mounts: {/etc/kafka/docker: scripts/kafka/docker, /opt/kafka/bin: scripts/kafka/bin}
  user: appuser
  uid: 1000
  volumes: [/var/lib/kafka/data, /etc/kafka/secrets, /mnt/shared/config, /opt/kafka/config, /opt/kafka/logs]
  env: {LANG: C.UTF-8}
