# The values that most clusters change. docs/operating/kubernetes.md has examples.

image:
  repository: ghcr.io/stead-io/stead
  tag: ""                 # the chart's appVersion
  pullPolicy: IfNotPresent

# Settings of the new cluster, or of the service that addTo adds. Later, `stead cluster set` changes those that can change.
cluster:
  service: ""             # name of the service
  state: managed          # managed, hooks or none
  replicas: auto          # of each slot, with state managed: 1 to 3, or auto for one on each node, up to 3
  slots: 4096             # at least 20 per node
  groups: 0               # with --per-key or --sqlite: hash the keys into this many groups, at most as many as slots
  keys: []                # where a request has its key, such as ["path:/users/{key}/"]

# Adds the service cluster.service to the cluster of another release in this namespace. This release then has only nodes, or only sync.
# The values of tls and clusterDomain must be those of the other release, and the values of proxies are not used.
addTo:
  release: ""             # the name of that release
  routes: []              # which requests the service gets, such as [example.com/notes]; each upgrade that changes the job sets them
  stateless: false        # any node can serve any request; it needs cluster.state none
  args: []                # more flags of `stead services add`, such as --cache or --sessions; they count only when the service is added

# Members of the control plane. After you raise replicas, run `stead members add` for each new pod, and again if the pod is replaced meanwhile.
control:
  replicas: 3             # 1, 3 or 5
  storage: 2Gi
  storageClass: ""        # the cluster's default
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  args: []                # more flags of `stead control`
  pod: {}                 # nodeSelector, tolerations, affinity, priorityClassName …

# The chart spreads pods over zones and machines. From Kubernetes 1.35 on, each slot's replicas are in different zones.
# If you lower replicas, the disks of the removed nodes are kept. `stead deploy` needs --allow-deploy in args.
nodes:
  replicas: 3
  storage: 20Gi
  storageClass: ""
  drainTimeout: 3600      # seconds that a pod may take to move its slots away before it is removed, or with rooms restarted
  resources:
    requests: {cpu: 250m, memory: 512Mi}
  args: []                # more flags of `stead node`, or of `stead sidecar` with your own service
  pod: {}

# Your own HTTP service. Without an image, the nodes run the key-value store.
#
# For state in memory, put --memory-state into nodes.args. For rooms, set cluster.state to hooks, and add --move-when-idle=2m.
#
# With perKey, programs get the variables of env; to pass on one of the image's, add --env=NAME to nodes.args. `helm install` sets
# --keep-deleted=1h and --idle=10m, even on the volumes of an earlier installation. `helm upgrade` neither adds nor removes them, and
# nodes.args overrides them.
#
# To deploy container images for keys, set perKey, and put --sandbox and --allow-deploy into nodes.args. The image here is still that of
# the pod, and must contain bubblewrap; the command runs for keys without a deployed program. The volume needs ext4 or XFS, not NFS, and
# space for the unpacked layers. The machines must share one architecture, and have the kernel modules overlay, nf_tables and
# nft_tproxy, which gVisor may lack. The pods need no added capability, device or pull secret. `stead deploy` must reach the nodes, and
# reports what a pod lacks.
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
#
# The pods of `stead nodes sync` may only list the namespace's EndpointSlices. If more than half of the Service's pods go at once,
# `kubectl logs deployment/stead-sync` shows a command that confirms it; run that with `kubectl exec deployment/stead-sync --`.
# For caches, put --cache into control.args. Without TLS, Prometheus reaches the members only if networkPolicy.admit names it. To keep
# TLS, set tls.issuer, and have each pod serve TLS with a node's certificate for its name.
sync:
  service: ""             # its name, or NAME:PORT if it has several ports
  replicas: 2
  resources:
    requests: {cpu: 10m, memory: 32Mi}
  args: []                # more flags of `stead nodes sync`, such as --check=/healthz

# `helm install` starts the proxies with --refuse-alarms, even on the volumes of an earlier installation. `helm upgrade` neither adds
# nor removes that flag. If clients schedule alarms, put --refuse-alarms=false into args.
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

# Certificates for the processes of the cluster. Only the job that makes them can read the CA's key, in the Secret stead-ca.
tls:
  enabled: true
  nodes: 20               # a job makes certificates for this many nodes
  issuer: {}              # or a cert-manager issuer makes them, such as {name: stead, kind: Issuer}; this needs its csi-driver

# Without TLS, NetworkPolicies close the members, the nodes and the admin ports to all pods but the release's own, and those of admit and
# scrapers. All of these have the rights of an operator, so narrow scrapers to your Prometheus. Each entry is one of a policy's `from`.
networkPolicy:
  clients: []             # who reaches the proxies' other ports; empty: everyone, even if a policy of your own admits fewer
  admit: null             # pods that use a client library or the control API, such as [{podSelector: {matchLabels: {app: shop}}}]
  scrapers:
    - namespaceSelector: {}
      podSelector:
        matchLabels: {app.kubernetes.io/name: prometheus}

clusterDomain: cluster.local
