# Kills the holder of each lock in examples/locks.yaml while it holds the lock. Nobody can get the lock until its
# lease has run out. The holder stays down for the fault's duration, and then takes turns with the others again.
# The kubelet waits longer before each further restart of a pod: 10 s, then 20 s, and so on up to five minutes.
# A fault runs once. To repeat it: kubectl replace --force -f chaos/faults/locks-kill-holder.yaml
apiVersion: faultlab.dev/v1alpha1
kind: ProcessFault
metadata: {name: locks-kill-holder}
spec:
  selector: {system: {kind: LockComparison, name: my-locks}}
  target: {role: holder}
  action: kill
  when: beforeWrite
  duration: 6s
