/* The steps that set up a new node. The console knows neither the keys nor the other settings of a cluster, so it never
 * proposes a whole configuration. */

/* A URL may lack its port, as behind a proxy. */
const portOf = address => Number(address.match(/:(\d+)\/?$/)?.[1] ?? 8081);

/** Whether a member has an address that only its own machine knows: then all nodes run there, for a test. */
export function isSameMachine({address}) {
  return /^(localhost|127\.|\[::1\])/.test(address);
}

function trialOf({id, host, ports, seeds}) {
  return [`conure-launch --node-id ${id} --data-dir data-${id}`,
          `--raft-addr ${host}:${ports.raft} --http-addr ${host}:${ports.http}`,
          `--seeds ${seeds.join(',')}`].join(' \\\n  ');
}

function initOf({id, host, ports, old}) {
  const hasUsualPorts = ports.http === 8081 && ports.raft === 7001;
  const suffix = old || hasUsualPorts ? '' : `:${ports.http}:${ports.raft}`;
  return `conure-launch init DIR --${old ? 'replace' : 'add'} ${id}=${host}${suffix}`;
}

function linesOf({id, host, ports, seeds}) {
  return [`node_id: "${id}"`,
          `raft_addr: "${host}:${ports.raft}"`,
          `http_addr: "${isSameMachine({address: host}) ? host : ''}:${ports.http}"`,
          `seeds: [${seeds.map(url => `"${url}"`).join(', ')}]`].join('\n');
}

/* A member that was added, but has not started yet, has no URL. */
function placeOf(members, {id, host, old}) {
  const known = old ?? members.find(member => member.http_url);
  if (/^[^[]*:.*:/.test(host))
    host = `[${host}]`;
  const used = old || !isSameMachine({address: host}) ? [] :
    members.flatMap(member => [member.address, member.http_url]).filter(Boolean).map(portOf);
  const free = from => used.includes(from) ? free(from + 1) : from;
  return {id, old, host, ports: {raft: free(portOf(known.address)), http: free(portOf(known.http_url))},
          seeds: members.filter(member => member !== old && member.reachable).map(member => member.http_url)};
}

export function raftAddressOf({members}, node) {
  const {host, ports} = placeOf(members, node);
  return `${host}:${ports.raft}`;
}

/** The ways to set up `node`, the preferred one first: each is a text, and the lines to copy. `node.old` is the member
 * that it replaces, if any. A cluster from `conure-launch init` has TLS, but one with TLS may have another origin. */
export function waysOf({members}, node, hasKey) {
  const place = placeOf(members, node), hasTls = members.some(member => member.http_url?.startsWith('https:'));
  const byCopy = 'copy another node’s configuration file and the files that it refers to, such as cluster_key_file. ' +
    (hasTls ? 'Get a tls_cert for the new address from the same CA. ' : '') +
    'Change the following settings and any other address in the configuration, then start the node with an empty data_dir:';
  if (hasTls)
    return [{text: 'If you created this cluster with conure-launch init, run the following command with the same DIR (the folder that ' +
                   'contains admin/). The command creates a folder for the new node and prints the next steps:', lines: initOf(place)},
            {text: `Otherwise, ${byCopy}`, lines: linesOf(place)}];
  if (hasKey || !isSameMachine({address: place.host}))
    return [{text: `Install ConureDB, ${byCopy}`, lines: linesOf(place)}];
  return [{text: 'Start the new node with this command, adding any other settings that your nodes use:', lines: trialOf(place)}];
}
