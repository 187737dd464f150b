#!/bin/bash
# A real single-node Kubernetes whose store has three nodes and mTLS. real_cluster.py drives it; see README.md.
#
# usage: cluster.sh images SOURCE     builds the images, one of them from SOURCE/deploy/Containerfile; needs apt's mirror
#        cluster.sh layer TAG BUILD   makes conuredb:TAG from that image and the programs of a build
#        cluster.sh pause             builds only the image that every pod needs
#        cluster.sh wrap IMAGE FILE   builds an image, named NAME:TAG, that has only this program
#        cluster.sh up                starts an empty cluster on ConureDB, with volumes, and DNS if its image exists
#        cluster.sh up SNAPSHOT       starts a cluster on etcd, with leader election and an audit log of lists and watches
#        cluster.sh up kubeadm        starts only containerd, on a node with its own /etc, which is ready for kubeadm init
#        cluster.sh run COMMAND...    runs a command on the node, with KUBECONFIG set
#        cluster.sh start|kill NAME   on the node: starts or kills a component, such as etcd-store1 or scheduler
#        cluster.sh down              ends all processes; the logs remain in $CLUSTER_DIR/node/log until the next "up"
#
# It needs root to map user ids and to build the images. The cluster itself runs as an unprivileged range of ids, in its own
# user, mount, pid, network, uts, ipc and cgroup namespaces, and has no link to another network.
set -euo pipefail

dir=${CLUSTER_DIR:?set CLUSTER_DIR to a folder that all users can reach, outside /run, /var/lib and /var/log}
first_id=${CLUSTER_FIRST_ID:-1000000}
patience=300 # seconds for each wait
self=$(realpath "$0")
node=$dir/node
pki=$node/pki
node_ip=10.77.0.1 store_net=10.77.0.1 # the stores are .11, .12 and .13
pod_net=10.78.0.0/24 service_net=10.79.0.0/24 dns_ip=10.79.0.10
etcd_members=store1=https://${store_net}1:2380,store2=https://${store_net}2:2380,store3=https://${store_net}3:2380

say() { echo "$(date +%T) $*" >&2; }
fail() { say "$*"; exit 1; }
need() { for program; do command -v "$program" > /dev/null || fail "$program is not in PATH"; done; }

await() {
    local what=$1 deadline=$((SECONDS + patience))
    shift
    until "$@" > /dev/null 2>&1; do
        ((SECONDS < deadline)) || { "$@" || true; fail "timeout: $what; see $node/log"; }
        sleep 1
    done
    say "$what"
}

# ---- Images. These functions run in private mount and pid namespaces, with the network of the machine.

builder() { buildah --root "$dir/build/storage" --runroot "$dir/build/run" --storage-driver overlay "$@"; }

# The arguments are an image of the builder, and its name in the cluster.
export_image() {
    local file=$dir/images/${2/:/-}.tar
    rm -f "$file"
    builder push -q "localhost/$1" "docker-archive:$file:localhost/$2"
}

prepare_builder() {
    mkdir -p "$dir/build/lib" "$dir/images"
    export TMPDIR=$dir/build
    mount --bind "$dir/build/lib" /var/lib # for buildah's cache
}

# Like Debian's slim image: no manuals, no CA certificates, and no service starts. The argument is the mirror.
build_base() {
    local root=$dir/build/base mirror=$1 container
    rm -rf "$root"
    debootstrap --variant=minbase trixie "$root" "${mirror:?run apt-get update}" > "$dir/build/debootstrap.log"
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
    printf '%s\n' force-unsafe-io 'path-exclude /usr/share/'{doc,info,locale,man}'/*' > "$root/etc/dpkg/dpkg.cfg.d/slim"
    echo 'Dir::Cache::pkgcache ""; Dir::Cache::srcpkgcache ""; DPkg::Post-Invoke {"rm -f /var/cache/apt/archives/*.deb";};' \
        > "$root/etc/apt/apt.conf.d/slim"
    rm -rf "${root:?}"/{dev,usr/share/{doc,info,locale,man},var/lib/apt/lists,var/cache/apt}/*
    container=$(builder from scratch)
    builder add -q "$container" "$root" /
    builder config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --cmd bash "$container"
    builder commit -q --rm --format docker "$container" localhost/base:test
    rm -rf "$root"
}

# An image with one program and its libraries. The arguments are the name with its tag, and the program.
build_wrapped() {
    local container library
    container=$(builder from scratch)
    builder add -q "$container" "$(realpath "$2")" "/bin/${1%:*}"
    # ldd omits the loader of a program that has no libraries.
    for library in $({ readelf -p .interp "$2"; ldd "$2"; } 2> /dev/null | grep -o '/[^ ]*' | sort -u); do
        builder add -q "$container" "$(realpath "$library")" "$library"
    done
    builder config --env PATH=/bin --entrypoint "[\"/bin/${1%:*}\"]" "$container"
    builder commit -q --rm --format docker "$container" "localhost/$1"
    export_image "$1" "$1"
}

wrap() {
    prepare_builder
    build_wrapped "$@" > /dev/null
}

build_pause() {
    prepare_builder
    cc -static -Os -o "$dir/build/pause" -x c - << 'END'
#include <signal.h>
#include <unistd.h>
/* kubeadm's health check passes -v, and waits for the exit. */
int main(int count, char **words) { signal(SIGCHLD, SIG_IGN); signal(SIGTERM, _exit); while (count == 1) pause(); }
END
    build_wrapped pause:test "$dir/build/pause"
}

build_images() {
    local mirror
    # shellcheck disable=SC2016 # a field of apt
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
    build_pause
    build_wrapped coredns:test "$(command -v coredns)"
    builder inspect --type image localhost/base:test > /dev/null 2>&1 || build_base "$mirror"
    say "the base image exists"
    (cd "$1" && builder build --isolation chroot --pull-never --format docker --build-arg BASE=localhost/base:test \
        -f deploy/Containerfile -t localhost/conuredb:test . > "$dir/build/conuredb.log" 2>&1) ||
        { tail -n 50 "$dir/build/conuredb.log" >&2; fail "the build has failed"; }
    export_image conuredb:test conuredb:test
}

build_layer() {
    local container program
    prepare_builder
    container=$(builder from --pull-never localhost/conuredb:test)
    for program in "$2"/conure-*; do
        [ ! -f "$program" ] || builder add -q "$container" "$(realpath "$program")" "/usr/bin/${program##*/}"
    done
    builder commit -q --rm --format docker "$container" "localhost/layered:$1" > /dev/null
    export_image "layered:$1" "conuredb:$1"
}

# ---- The node. These functions run in its namespaces.

prepare_node() {
    mount -t proc proc /proc
    mkdir -p "$node"/{log,pids,etc/cni,lib,varlog,volumes,home}
    # The kubelet insists on seeing cgroups. It gets them read-only.
    local hierarchies type target options
    hierarchies=$(awk '$3 ~ /^cgroup/ { sub(/^r[wo],/, "", $4); print $3, $2, $4 }' /proc/mounts)
    mount -t sysfs -o ro sysfs /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    while read -r type target options; do
        mkdir -p "$target"
        [ "$type" = cgroup ] || options=defaults
        mount -t "$type" -o "$options" "$type" "$target"
        mount -o remount,bind,ro "$target"
    done <<< "$hierarchies"
    mount -t tmpfs tmpfs /run
    mount --bind "$node/lib" /var/lib
    mount --bind "$node/varlog" /var/log
    echo "127.0.0.1 localhost node" > "$node/etc/hosts"
    echo "nameserver 127.0.0.1" > "$node/etc/resolv.conf"
    mount --bind "$node/etc/hosts" /etc/hosts
    mount --bind "$node/etc/resolv.conf" /etc/resolv.conf
    mount --make-rshared / # only with the mount namespaces of the pods: the machine's mounts were made private before
    hostname node

    ip link set lo up
    ip link add node0 type veth peer name node1
    ip link set node0 up
    ip link set node1 up
    for address in $node_ip "$store_net"{1,2,3}; do ip address add "$address/24" dev node0; done
    ip route add default dev node0 # leads nowhere
    echo 1 > /proc/sys/net/ipv4/ip_forward
}

# The arguments are the folder, the common name, and the addresses.
certify() {
    mkdir -p "$1"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj "/CN=$2" -keyout "$1/key.pem" \
        -out "$1/cert.pem" -CA "$pki/store-ca.pem" -CAkey "$pki/store-ca.key" -addext basicConstraints=CA:FALSE \
        -addext extendedKeyUsage=serverAuth,clientAuth ${3:+-addext "subjectAltName=$3"} 2> /dev/null
    cp "$pki/store-ca.pem" "$1/ca.pem"
}

certify_store() {
    mkdir -p "$pki"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=store-ca \
        -keyout "$pki/store-ca.key" -out "$pki/store-ca.pem" 2> /dev/null
    certify "$pki/kube" kube
    # etcd compares a peer's certificate with the source of its connection, which is the node's first address.
    for i in 1 2 3; do certify "$pki/store$i" "store$i" "IP:$store_net$i,IP:$node_ip"; done
}

configure_store() {
    conure-launch new-key "$pki/cluster.key" > /dev/null
    conure-launch new-token "$pki/token" > /dev/null
    for i in 1 2 3; do
        cat > "$node/etc/store$i.yaml" << END
node_id: store$i
data_dir: $node/store$i
raft_addr: $store_net$i:7001
http_addr: $store_net$i:8081
etcd_addr: $store_net$i:2379
seeds: [https://${store_net}1:8081, https://${store_net}2:8081, https://${store_net}3:8081]
cluster_key_file: $pki/cluster.key
initial_token_file: $pki/token
tls_cert: $pki/store$i/cert.pem
tls_key: $pki/store$i/key.pem
tls_ca: $pki/store$i/ca.pem
tls_client_ca: $pki/store$i/ca.pem
END
    done
}

configure_kubernetes() {
    cat > "$node/etc/kubeadm.yaml" << END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $node_ip}
nodeRegistration: {name: node, criSocket: "unix:///run/containerd/containerd.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short | grep -o '^v[0-9.]*')
certificatesDir: $pki
encryptionAlgorithm: ECDSA-P256
networking: {serviceSubnet: $service_net}
END
    kubeadm init phase certs all --config "$node/etc/kubeadm.yaml" > "$node/log/kubeadm.log" 2>&1
    kubeadm init phase kubeconfig all --config "$node/etc/kubeadm.yaml" --kubeconfig-dir "$pki" >> "$node/log/kubeadm.log" 2>&1
}

configure_node() {
    local plugins
    plugins=$(dirname "$(command -v host-local)")
    cat > "$node/etc/containerd.toml" << END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
disable_cgroup = true
disable_apparmor = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
cni = {bin_dir = "$plugins", conf_dir = "$node/etc/cni"}
END
    cat > "$node/etc/cni/pods.conflist" << END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "$pod_net", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
    cat > "$node/etc/kubelet.yaml" << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
authentication: {x509: {clientCAFile: $pki/ca.crt}}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: [none]
failCgroupV1: false
failSwapOn: false
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
evictionHard: {nodefs.available: 0%, imagefs.available: 0%}
imageGCHighThresholdPercent: 100 # a deleted image cannot be pulled again
volumePluginDir: /var/lib/kubelet/flexvolume
clusterDNS: [$dns_ip]
clusterDomain: cluster.local
resolvConf: ""
END
    cat > "$node/etc/proxy.yaml" << END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $KUBECONFIG}
mode: nftables
clusterCIDR: $pod_net
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
}

# Becomes the member, with the flags that kubeadm gives it, and with etcd's largest recommended quota.
etcd_member() {
    local url=https://$store_net${1#store} files=$pki/$1
    exec etcd --name="$1" --data-dir="$node/etcd/$1" --initial-cluster=$etcd_members \
        --listen-client-urls="$url:2379" --advertise-client-urls="$url:2379" --listen-metrics-urls="${url/https/http}:2381" \
        --listen-peer-urls="$url:2380" --initial-advertise-peer-urls="$url:2380" \
        --client-cert-auth=true --cert-file="$files/cert.pem" --key-file="$files/key.pem" --trusted-ca-file="$files/ca.pem" \
        --peer-client-cert-auth=true --peer-cert-file="$files/cert.pem" --peer-key-file="$files/key.pem" \
        --peer-trusted-ca-file="$files/ca.pem" --snapshot-count=10000 --experimental-initial-corrupt-check=true \
        --experimental-watch-progress-notify-interval=5s --quota-backend-bytes=$((8 << 30))
}

# Becomes the component. Its further flags, if any, are in etc/NAME.flags.
component() {
    local flags=()
    [ ! -e "$node/etc/$1.flags" ] || read -ra flags < "$node/etc/$1.flags"
    echo $$ > "$node/pids/$1"
    case $1 in
    store[123]) exec conure-launch --config "$node/etc/$1.yaml" "${flags[@]}" ;;
    etcd-store[123]) etcd_member "${1#etcd-}" ;;
    apiserver)
        exec kube-apiserver --advertise-address=$node_ip --service-cluster-ip-range=$service_net \
            --etcd-servers="https://${store_net}1:2379,https://${store_net}2:2379,https://${store_net}3:2379" \
            --etcd-cafile="$pki/kube/ca.pem" --etcd-certfile="$pki/kube/cert.pem" --etcd-keyfile="$pki/kube/key.pem" \
            --tls-cert-file="$pki/apiserver.crt" --tls-private-key-file="$pki/apiserver.key" --client-ca-file="$pki/ca.crt" \
            --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction \
            --kubelet-client-certificate="$pki/apiserver-kubelet-client.crt" --kubelet-preferred-address-types=InternalIP \
            --kubelet-client-key="$pki/apiserver-kubelet-client.key" \
            --service-account-issuer=https://kubernetes.default.svc.cluster.local \
            --service-account-key-file="$pki/sa.pub" --service-account-signing-key-file="$pki/sa.key" "${flags[@]}" ;;
    controllers)
        exec kube-controller-manager --kubeconfig="$pki/controller-manager.conf" "${flags[@]}" \
            --use-service-account-credentials --service-account-private-key-file="$pki/sa.key" --root-ca-file="$pki/ca.crt" \
            --flex-volume-plugin-dir=/var/lib/kubelet/flexvolume ;;
    scheduler) exec kube-scheduler --kubeconfig="$pki/scheduler.conf" "${flags[@]}" ;;
    containerd) exec containerd --config "$node/etc/containerd.toml" ;;
    kubelet) exec kubelet --config="$node/etc/kubelet.yaml" --kubeconfig="$pki/kubelet.conf" --node-ip=$node_ip ;;
    kubeadm-kubelet) # with the flags of kubeadm's drop-in for systemd
        read -ra flags <<< "$(cut -d '"' -f 2 /var/lib/kubelet/kubeadm-flags.env)"
        exec kubelet --config=/var/lib/kubelet/config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf \
            --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf "${flags[@]}" ;;
    proxy) exec kube-proxy --config="$node/etc/proxy.yaml" ;;
    *) fail "unknown component: $1" ;;
    esac
}

start() { setsid --fork "$self" inside component "$1" < /dev/null >> "$node/log/$1.log" 2>&1; }

# Local volumes, unlike hostPath, get the pod's fsGroup. A released volume is not used again.
add_volumes() {
    kubectl apply -f - << END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
    for i in $(seq 60); do
        mkdir -p "$node/volumes/local-$i/lost+found"
        cat << END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: local-$i}
spec:
  storageClassName: local
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: {path: $node/volumes/local-$i}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
    done | kubectl apply -f -
}

# The cache is on purpose: with it, a replaced pod is away for 30 s. Recent versions of kubeadm turn it off.
add_dns() {
    kubectl -n kube-system create serviceaccount coredns
    kubectl create clusterrole coredns --verb=list,watch --resource=endpoints,services,pods,namespaces,endpointslices.discovery.k8s.io
    kubectl create clusterrolebinding coredns --clusterrole=coredns --serviceaccount=kube-system:coredns
    kubectl -n kube-system create configmap coredns --from-literal=Corefile='.:1053 {
    errors
    ready
    kubernetes cluster.local in-addr.arpa ip6.arpa {
        ttl 30
    }
    cache 30
}'
    kubectl -n kube-system create -f - << END
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns}
spec:
  selector: {matchLabels: {app: coredns}}
  template:
    metadata: {labels: {app: coredns}}
    spec:
      serviceAccountName: coredns
      dnsPolicy: Default
      volumes: [{name: config, configMap: {name: coredns}}]
      containers:
        - name: coredns
          image: localhost/coredns:test
          command: [coredns, -conf, /etc/coredns/Corefile]
          volumeMounts: [{name: config, mountPath: /etc/coredns}]
          readinessProbe: {httpGet: {path: /ready, port: 8181}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 10}
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns}
spec:
  clusterIP: $dns_ip
  selector: {app: coredns}
  ports: [{name: udp, port: 53, targetPort: 1053, protocol: UDP}, {name: tcp, port: 53, targetPort: 1053}]
END
}

# The arguments are the files of the images.
start_containerd() {
    configure_node
    start containerd
    await "containerd is ready" ctr version
    for image; do ctr -n k8s.io images import "$image" > /dev/null; done
}

# The arguments are the files of the images.
start_kubernetes() {
    configure_kubernetes
    start apiserver
    start_containerd "$@"
    await "the API server is ready" kubectl get --raw /readyz
    for name in controllers scheduler kubelet proxy; do start $name; done
    kubectl create clusterrolebinding logs-and-exec --clusterrole=system:kubelet-api-admin \
        --user=kube-apiserver-kubelet-client > /dev/null
    await "the node is ready" kubectl wait --for=condition=Ready node/node --timeout=5s
}

boot_on_conuredb() {
    configure_store
    for i in 1 2 3; do start store$i; done
    for i in 1 2 3; do await "store$i is ready" curl -sf --cacert "$pki/store-ca.pem" "https://$store_net$i:8081/readyz"; done
    conure-repl --data-dir "$node/store1" token create kube --read "" --write "" > /dev/null
    echo --secure-port=0 --leader-elect=false | tee "$node"/etc/{controllers,scheduler}.flags > /dev/null
    start_kubernetes "$dir"/images/*.tar
    add_volumes > /dev/null
    [ -e "$dir/images/coredns-test.tar" ] || return 0
    add_dns > /dev/null
    await "CoreDNS is ready" kubectl -n kube-system rollout status deployment/coredns --timeout=5s
}

# The argument is the snapshot.
boot_on_etcd() {
    for i in 1 2 3; do
        etcdutl snapshot restore "$1" --data-dir "$node/etcd/store$i" --name store$i --initial-cluster $etcd_members \
            --initial-advertise-peer-urls "https://$store_net$i:2380" >> "$node/log/etcdutl.log" 2>&1
    done
    for i in 1 2 3; do start etcd-store$i; done
    for i in 1 2 3; do await "etcd-store$i is ready" curl -sf "http://$store_net$i:2381/health"; done
    echo '{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["ResponseStarted", "ResponseComplete"],
           "rules": [{"level": "Metadata", "verbs": ["list", "watch"]}]}' > "$node/etc/audit.json"
    echo "--audit-policy-file=$node/etc/audit.json --audit-log-path=$node/log/audit.log" > "$node/etc/apiserver.flags"
    start_kubernetes "$dir/images/pause-test.tar"
}

# kubeadm and install.sh write to these folders. An overlay would not do, because the machine's root owns the lower files.
boot_for_kubeadm() {
    mkdir -p "$node"/own/{etc/{ssl,systemd/system},opt,usr/local}
    cp -RP /etc/{alternatives,hosts,ld.so.cache,login.defs,nsswitch.conf,os-release,resolv.conf} "$node/own/etc"
    for file in passwd group; do grep ^root: /etc/$file > "$node/own/etc/$file"; done
    openssl rand -hex 16 > "$node/own/etc/machine-id"
    for folder in etc opt usr/local; do mount --bind "$node/own/$folder" /$folder; done
    start_containerd "$dir"/images/*.tar
}

boot() {
    prepare_node
    if [ "${1:-}" = kubeadm ]; then boot_for_kubeadm; return; fi
    certify_store
    if (($#)); then boot_on_etcd "$1"; else boot_on_conuredb; fi
}

# ---- The namespaces.

# Prints the id of the namespaces' first process, if it runs. Its start time protects against a reused id.
first_process() {
    local pid began
    [ -e "$dir/init" ] && read -r pid began < "$dir/init" &&
        [ "$(cut -d ' ' -f 22 "/proc/$pid/stat" 2> /dev/null)" = "$began" ] && echo "$pid"
}

enter() {
    local pid
    pid=$(first_process) || fail "the cluster is not running"
    nsenter --target "$pid" --user --mount --pid --net --uts --ipc --cgroup \
        env --ignore-environment --chdir="$node" PATH="$PATH" HOME="$node/home" KUBECONFIG="$pki/super-admin.conf" \
        CLUSTER_DIR="$dir" "$@"
}

up() {
    need conure-launch conure-repl kubeadm kubectl kubelet kube-{apiserver,controller-manager,scheduler,proxy} \
        containerd ctr runc host-local ptp nft ip openssl curl setpriv nsenter
    ! first_process > /dev/null || fail "the cluster is running"
    [ -e "$dir/images/pause-test.tar" ] || fail "build the images first"
    rm -rf "$node"
    install -d -o "$first_id" -g "$first_id" "$node"
    # The first process only reaps orphans. When it ends, the kernel kills all others.
    setsid setpriv --reuid "$first_id" --regid "$first_id" --clear-groups \
        unshare --user --mount --pid --net --uts --ipc --cgroup --fork --kill-child \
        bash -c 'cd /; while :; do sleep 3600 & wait; done' < /dev/null > "$dir/init.log" 2>&1 &
    local parent=$! pid
    await "the namespaces exist" pgrep --parent $parent
    pid=$(pgrep --parent $parent)
    echo "$pid $(cut -d ' ' -f 22 "/proc/$pid/stat")" > "$dir/init"
    echo "0 $first_id 65536" > "/proc/$pid/uid_map"
    echo "0 $first_id 65536" > "/proc/$pid/gid_map"
    enter "$self" inside boot "$@"
}

down() {
    local pid
    pid=$(first_process) || return 0
    kill -KILL "$pid"
    await "all processes have ended" test ! -e "/proc/$pid"
    rm "$dir/init"
}

build() {
    need buildah cc
    unshare --mount --pid --fork --kill-child --mount-proc "$self" inside "$@"
}

case ${1:-} in
images) need debootstrap coredns; build build_images "$(realpath "${2:?the source folder}")" ;;
pause) build build_pause ;;
wrap) build "$@" ;;
layer) build build_layer "${2:?the tag}" "$(realpath "${3:?the build folder}")" ;;
up | down | start) "$@" ;;
kill) kill -KILL "$(< "$node/pids/${2:?the component}")" ;;
run) enter "${@:2}" ;;
inside) "${@:2}" ;;
*) sed -n '2,/^set /s/^# \?//p' "$self" >&2; exit 2 ;;
esac
