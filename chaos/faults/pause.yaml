# The leader is paused for 10 seconds: every thread of its container, as if the machine were frozen.
apiVersion: faultlab.dev/v1alpha1
kind: ProcessFault
metadata: {name: pause-leader}
spec:
  selector: {system: {kind: RaftCluster, name: demo}}
  target: {role: leader}
  action: pause
  duration: 10s
