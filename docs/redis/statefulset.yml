# Settings for three independent Redis servers on Kubernetes; see docs/redis.md#kubernetes. Add them
# to your own StatefulSet, which also needs a password and volumes. They follow Kubernetes'
# documentation, but no cluster has run them. Only the delay was tested, on real Redis servers.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: locks}
spec:
  serviceName: locks
  replicas: 3
  selector: {matchLabels: {app: locks}}
  template:
    metadata: {labels: {app: locks}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector: {matchLabels: {app: locks}}
              topologyKey: kubernetes.io/hostname
      containers:
        - name: redis
          image: redis:8.12
          readinessProbe:
            tcpSocket: {port: 6379}
            # The delay makes a rollout wait. It allows 30 s for DNS caches, 10 s for clients to
            # notice the restart, and twice MaxTTL. Raise it for a MaxTTL above 10 s, or if Redis
            # takes long to load its data. The pods of a new StatefulSet also start this far apart,
            # and locks need two of them.
            initialDelaySeconds: 60
---
apiVersion: v1
kind: Service
metadata: {name: locks}
spec:
  clusterIP: None
  # Clients must reach a pod that is not ready yet. Its quarantine begins only when a client
  # connects, so the delay would otherwise be wasted.
  publishNotReadyAddresses: true
  selector: {app: locks}
  ports: [{port: 6379}]
---
# The budget makes the drain of a machine wait until all three pods are ready. minReadySeconds
# cannot replace the probe's delay, because a drain ignores it.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: locks}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: locks}}
