# The values that most clusters change. docs/operating/kubernetes.md explains them.

image:
  repository: ghcr.io/stead-io/stead
  tag: ""                 # the chart's appVersion
  pullPolicy: IfNotPresent

# Settings of the new cluster. Later, `stead cluster set` changes those that can change.
cluster:
  service: ""             # name of the service
  state: managed          # managed, hooks or none
  replicas: auto          # of each slot, with state managed: 1 to 3, or auto for one on each node, up to 3
  slots: 4096             # at least 20 per node
  keys: []                # where a request has its key, such as ["path:/users/{key}/"]

# Members of the control plane.
control:
  replicas: 3             # 1, 3 or 5
  storage: 2Gi
  storageClass: ""        # the cluster's default
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  args: []                # more flags of `stead control`
  pod: {}                 # nodeSelector, tolerations, affinity, priorityClassName …

nodes:
  replicas: 3
  storage: 20Gi
  storageClass: ""
  drainTimeout: 3600      # seconds that a pod may take to move its slots away before it ends
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  args: []                # more flags of `stead node`, or of `stead sidecar` with your own service
  pod: {}

# Your own HTTP service. Without an image, the nodes run the key-value store.
service:
  image: ""
  command: []             # what starts it, such as [python3, app.py, "8000", /data]
  port: 8000              # where it listens, on 127.0.0.1
  health: ""              # path that responds with 200 when it is healthy; without one, it must accept connections
  sqlite: ""              # its SQLite files, such as /data/{key}.db; /data is on the node's disk
  perKey: false           # run the command once for each key, with {port} and {data} in it; in place of port and sqlite
  env: []
  securityContext: {}     # replaces parts of the container's own, such as {runAsUser: 1000}

# Or an existing Service in this namespace, whose pods become the nodes. It needs cluster.state none; the values of nodes are not used.
sync:
  service: ""             # its name, or NAME:PORT if it has several ports
  replicas: 2
  resources:
    requests: {cpu: 10m, memory: 32Mi}
  args: []                # more flags of `stead nodes sync`, such as --check=/healthz

proxies:
  replicas: 2             # null if a HorizontalPodAutoscaler sets it
  stopTimeout: 40         # seconds for the requests of a proxy that ends
  resources:
    requests: {cpu: 250m, memory: 128Mi}
  args: []                # more flags of `stead proxy`
  pod: {}
  service:
    type: ClusterIP
    port: 80
    annotations: {}
  tlsSecret: ""           # Secret of type kubernetes.io/tls, to serve clients by HTTPS
  errorPages: ""          # ConfigMap with 404.html and so on; for only the built-in pages, use args: [--error-pages=builtin]

# Secrets with which the nodes take part in the archive. `stead archive enable` then says where it is.
archive:
  keySecret: ""           # its entry `key` is the file of `stead archive keygen`
  credentialsSecret: ""   # its entry `credentials` has the lines AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…
  caSecret: ""            # its entry `ca.crt` is the certificate of a private CA of the S3 server

# Certificates for the processes of the cluster.
tls:
  enabled: true
  nodes: 20               # a job makes certificates for this many nodes
  issuer: {}              # or a cert-manager issuer makes them, such as {name: stead, kind: Issuer}; this needs its csi-driver

clusterDomain: cluster.local
