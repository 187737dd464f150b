/* The command that starts a node on a new machine, as deploy/docs/clustering.md describes it. */

const portOf = address => Number(address.match(/\d+$/)[0]);

/** Whether a member has an address that only its own machine knows: then all nodes run there, for a test. */
export function isSameMachine({address}) {
  return /^(localhost|127\.|\[::1\])/.test(address);
}

function trialOf({id, host, ports, seeds}) {
  return [`conure-launch --node-id ${id} --data-dir data-${id}`,
          `--raft-addr ${host}:${ports.raft} --http-addr ${host}:${ports.http}`,
          `--seeds ${seeds.join(',')}`].join(' \\\n  ');
}

function installedOf({id, host, ports, seeds, isEncrypted}) {
  return ['sudo tee /etc/conuredb/conuredb.yaml > /dev/null << END',
          `node_id: ${id}`,
          `raft_addr: ${host}:${ports.raft}`,
          `http_addr: :${ports.http}`,
          'data_dir: /var/lib/conuredb',
          isEncrypted ? 'cluster_key_file: /etc/conuredb/cluster.key' : 'insecure: true',
          `seeds: [${seeds.join(', ')}]`,
          'END',
          'sudo systemctl enable --now conuredb'].join('\n');
}

/** `old` is the member that the node replaces, if any. */
export function commandOf({members}, {id, host, old, isEncrypted}) {
  const known = old ?? members[0];
  const ports = {raft: portOf(known.address), http: portOf(known.http_url)};
  const seeds = members.filter(member => member !== old && member.reachable).map(member => member.http_url);
  if (!isSameMachine({address: host}))
    return installedOf({id, host, ports, seeds, isEncrypted});
  const used = members.flatMap(member => [portOf(member.address), portOf(member.http_url)]);
  const free = from => used.includes(from) ? free(from + 1) : from;
  return trialOf({id, host, seeds, ports: old ? ports : {raft: free(ports.raft), http: free(ports.http)}});
}
