# Powers off every node of one zone in examples/sharding.yaml. Each shard keeps a majority of its copies elsewhere.
# It needs nodes in three zones and their consent, as on `make kind-up`.
# A fault runs once. To repeat it: kubectl replace --force -f chaos/faults/sharding-zone.yaml
apiVersion: faultlab.dev/v1alpha1
kind: NodeFault
metadata: {name: sharding-zone}
spec:
  selector: {system: {kind: ShardedStore, name: my-shards}}
  target: {role: any}                         # the node of one member,
  topologyKey: topology.kubernetes.io/zone    # and all others in its zone
  action: powerOff
  duration: 75s
