# shellcheck shell=bash
# Starts a Kubernetes cluster whose only machine is the guest.

SERVICE_RANGE=10.2.0.0/24
export KUBECONFIG=$INSIDE/kubernetes/kubeconfig.yaml
# The guest has memory to spare, but no time for Go's garbage collector.
export GOGC=400

daemon() {
  systemd-run --quiet --unit="cluster-$1" --same-dir --setenv=GOGC --property=Restart=on-failure "$@"
}

start_api_server() {
  openssl ecparam -name prime256v1 -genkey -noout -out tls.key
  openssl req -x509 -key tls.key -subj /CN=guest -addext "subjectAltName=IP:$ADDRESS" -out tls.crt
  echo guest,admin,1,system:masters >tokens.csv
  daemon etcd --unsafe-no-fsync --log-level=error
  daemon kube-apiserver --advertise-address="$ADDRESS" --etcd-servers=http://127.0.0.1:2379 \
    --tls-cert-file=tls.crt --tls-private-key-file=tls.key \
    --authorization-mode=RBAC --token-auth-file=tokens.csv \
    --service-account-issuer=guest --service-account-signing-key-file=tls.key \
    --service-account-key-file=tls.crt --service-cluster-ip-range="$SERVICE_RANGE" \
    --enable-priority-and-fairness=false
  eventually api readyz
}

api() {
  curl --silent --fail --output /dev/null --cacert tls.crt --oauth2-bearer guest \
    "https://$ADDRESS:6443/$1"
}

start_kubernetes() {
  local number controller=(--kubeconfig="$KUBECONFIG" --secure-port=0 --leader-elect=false)
  cd "$INSIDE/kubernetes" || return
  modprobe br_netfilter
  sysctl net.ipv4.ip_forward=1
  ip route add "$SERVICE_RANGE" dev internal
  systemctl start containerd
  start_api_server
  daemon kubelet --kubeconfig="$KUBECONFIG" --config=kubelet.yaml --node-ip="$ADDRESS"
  daemon kube-controller-manager "${controller[@]}" --root-ca-file=tls.crt
  daemon kube-scheduler "${controller[@]}"
  daemon kube-proxy --kubeconfig="$KUBECONFIG" --proxy-mode=nftables --cluster-cidr=10.1.0.0/24
  daemon coredns
  for number in {1..8}; do
    # Like a new disk, a volume belongs to root and is not empty.
    mkdir -p "/srv/volume-$number/lost+found"
    sed "s/NUMBER/$number/" volume.yaml
  done >volumes.yaml
  kubectl create --validate=false --filename=volumes.yaml
  eventually api api/v1/nodes/guest
  kubectl wait node/guest --for=condition=Ready --timeout=5m
}
