# TestEndpointSlicesOfShortTests in tests/kubernetes checks this list against Kubernetes' own types.
- ports: [{name: http, port: 8080}, {name: metrics, port: 9000}]
  endpoints:
  - {addresses: ["fd00::1"], targetRef: {name: web-0}}
- ports: [{name: http, port: 8080}, {name: metrics, port: 9000}]
  endpoints:
  - {addresses: [10.0.0.9], targetRef: {name: web-0}, conditions: {ready: true, terminating: true}}
  - {addresses: [10.0.0.10], targetRef: {name: web-0}, hostname: shared, conditions: {ready: true}}
  - {addresses: [10.0.0.2], targetRef: {name: web-1}, conditions: {ready: false}}
- ports: [{name: http, port: 8081}, {name: dns, port: 53, protocol: UDP}]
  endpoints:
  - {addresses: [10.0.0.3], hostname: outside}
  - {addresses: [10.0.0.4]}
- {ports: null, endpoints: null}
