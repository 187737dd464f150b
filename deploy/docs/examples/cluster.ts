// Sends requests to a cluster, and retries them safely through failovers.
// CONURE_SERVERS lists the URLs of the nodes, separated by commas. CONURE_TOKEN is optional.
import {setTimeout as sleep} from 'node:timers/promises';

type Fields = Record<string, string>;
type Options = {query?: Fields; headers?: Fields; body?: string; timeoutMs?: number; stream?: boolean};
type Result = {response: Response; text: string};

const SERVERS = (process.env.CONURE_SERVERS ?? 'http://localhost:8081').split(',');
const TOKEN = process.env.CONURE_TOKEN;
const RETRY_MS = 120_000; // less than the ten minutes for which an idempotency key is remembered

let current = 0; // the index of the server in use

/** No node has answered in time. A write may or may not have been applied. */
export class Unavailable extends Error {}

/** For `catch`: returns undefined after Unavailable, and throws other errors again. */
export function ignoreUnavailable(error: unknown): undefined {
  if (!(error instanceof Unavailable)) throw error;
}

export function failure({response, text}: Result): Error {
  return new Error(`${response.status}: ${text}`);
}

/** If several requests name the same failed server, they skip only that one. */
export function useNextServer(failed = SERVERS[current]): void {
  if (failed === SERVERS[current]) current = (current + 1) % SERVERS.length;
}

function shouldRetry({response, text}: Result): boolean {
  const isFollower = response.status === 409 && 'leader' in JSON.parse(text); // with follower_mode: conflict
  return isFollower || response.status === 503 || response.status === 504;
}

/** All attempts have the same idempotency key, so a write is applied at most once. The timeout includes the body,
 * unless that is a stream. */
export async function call(method: string, path: string, options: Options = {}): Promise<Result> {
  const {query, body, timeoutMs = 10_000, stream} = options;
  const headers: Fields = {'Idempotency-Key': crypto.randomUUID(), ...options.headers};
  if (TOKEN) headers.Authorization = `Bearer ${TOKEN}`;
  const deadline = performance.now() + RETRY_MS, untrusted = new Set<string>();
  for (;;) {
    const server = SERVERS[current], attempt = new AbortController(), {signal} = attempt;
    const timer = setTimeout(() => attempt.abort(new Error('timed out')), timeoutMs);
    let cause: unknown;
    try {
      const response = await fetch(`${server}${path}?${new URLSearchParams(query)}`, {method, headers, body, signal});
      const result = {response, text: stream && response.ok ? '' : await response.text()};
      if (!shouldRetry(result)) return result;
      cause = failure(result);
    } catch (error) {
      cause = error;
      if (/CERT|UNABLE_TO_VERIFY/.test((error as {cause?: {code?: string}}).cause?.code ?? '')) untrusted.add(server);
    } finally {
      clearTimeout(timer);
    }
    if (untrusted.size > SERVERS.length / 2) { // a single bad certificate is only a failed node
      throw new Error('cannot verify the nodes; does NODE_EXTRA_CA_CERTS name their CA?', {cause});
    }
    if (performance.now() > deadline) throw new Unavailable('no node has answered', {cause});
    useNextServer(server);
    await sleep(200);
  }
}
