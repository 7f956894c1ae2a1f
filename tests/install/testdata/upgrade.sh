# The steps of docs/operating/upgrades.md, for the machines of docs/reference/by-hand.md.
export STEAD_CONTROL=10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400 STEAD_TLS_DIR=ann
for i in 1 2 3; do    # restarts nothing
  scp stead_0.1.1-1_amd64.deb root@10.0.0.$i:
  ssh root@10.0.0.$i apt install --no-install-recommends -o Dpkg::Options::=--force-confold ./stead_0.1.1-1_amd64.deb
done
for i in 1 2 3; do    # members, each when the one before it is ready
  ssh root@10.0.0.$i systemctl restart stead-control
  curl --silent --show-error --fail --retry 60 --retry-delay 1 --retry-all-errors \
    --cacert ann/ca.pem --cert ann/operator-ann.pem --key ann/operator-ann-key.pem https://10.0.0.$i:7400/readyz
done
for i in 1 2 3; do ssh root@10.0.0.$i systemctl kill --kill-whom=main -s USR2 stead-proxy; done
for i in 1 2 3; do ssh root@10.0.0.$i systemctl restart stead-node@n$i && stead nodes wait n$i --timeout 10m || break; done
