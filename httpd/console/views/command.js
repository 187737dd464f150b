/* The steps that set up a new node. The console knows neither the keys nor the other settings of a cluster, so it never
 * proposes a whole configuration. */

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

function placeOf(members, {id, host, old}) {
  const known = old ?? members[0];
  if (/^[^[]*:.*:/.test(host))
    host = `[${host}]`;
  const used = old || !isSameMachine({address: host}) ? [] :
    members.flatMap(member => [portOf(member.address), portOf(member.http_url)]);
  const free = from => used.includes(from) ? free(from + 1) : from;
  return {id, old, host, ports: {raft: free(portOf(known.address)), http: free(portOf(known.http_url))},
          seeds: members.filter(member => member !== old && member.reachable).map(member => member.http_url)};
}

/** The ways to set up `node`, the preferred one first: each is a text, and the lines to copy. `node.old` is the member
 * that it replaces, if any. A cluster from `conure-launch init` has TLS, but one with TLS may have another origin. */
export function waysOf({members}, node, hasKey) {
  const place = placeOf(members, node), hasTls = members.some(member => member.http_url.startsWith('https:'));
  const byCopy = 'copy the configuration of another node and the files that it names, such as cluster_key_file. ' +
    (hasTls ? 'Get a tls_cert for the new address from the same CA. ' : '') +
    'Set these lines, adapt any other address, and start the node with an empty data_dir:';
  if (hasTls)
    return [{text: 'If conure-launch init created this cluster, run this, where DIR is the folder that contains admin. ' +
                   'It writes the folder of the node, and says how to copy and start it:', lines: initOf(place)},
            {text: `Otherwise, ${byCopy}`, lines: linesOf(place)}];
  if (hasKey || !isSameMachine({address: place.host}))
    return [{text: `Install ConureDB, ${byCopy}`, lines: linesOf(place)}];
  return [{text: 'Run this, and add the other settings of your nodes, if any:', lines: trialOf(place)}];
}
