# The preStop hook of a node. A pod is terminating while it runs, so it gets no new clients, but it still votes.
# usage: pre-stop.sh NAME_OF_THE_READY_PODS SECONDS
ready_pods=$1 deadline=$(($(date +%s) + $2))
# How long the hook tolerates that waiting seems useless: an election or a failed DNS query looks the same.
doubt=20

# Sets `quorum`, and `others` to the number of the other voters that are ready. Fails if no quorum is at stake.
count() {
    voters=$(timeout 10 conure-repl --data-dir "$CONURE_DATA_DIR" members | awk '$2 == "leader" || $2 == "voter"')
    quorum=$(($(echo "$voters" | wc -l) / 2 + 1)) others=0
    [ -n "$voters" ] || return 0
    for url in $(echo "$voters" | awk -v self="$(uname -n)" '$1 != self { print $NF }'); do
        ! conure-launch ready "$url" > /dev/null || others=$((others + 1))
    done
    [ "$(echo "$voters" | wc -l)" -gt 2 ] && echo "$voters" | grep -q "^$(uname -n) "
}

# Waiting is useless if the quorum is lost anyway, or if the others are terminating too, as after `helm uninstall`.
# A removed pod may still list itself as a voter, but it is not ready.
is_needed() {
    [ "$others" -gt 0 ] && [ "$others" -eq $((quorum - 1)) ] && conure-launch ready > /dev/null &&
        [ "$(getent ahosts "$ready_pods." | grep -c STREAM)" -ge "$others" ]
}

needed_at=$(date +%s) has_logged=
while count && [ "$others" -lt "$quorum" ] && [ "$(date +%s)" -lt "$deadline" ]; do
    if is_needed; then
        needed_at=$(date +%s)
        [ "$has_logged" ] || echo "pre-stop: the quorum needs this pod; it stops when another one is ready" > /proc/1/fd/2
        has_logged=yes
    fi
    [ "$(date +%s)" -lt $((needed_at + doubt)) ] || break
    sleep 2
done
sleep 5 # until kube-proxy has removed this pod from the Service
