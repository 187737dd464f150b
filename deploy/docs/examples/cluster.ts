// Sends requests to a cluster, and retries them safely through failovers.
// CONURE_SERVERS lists the URLs of the nodes, separated by commas. CONURE_TOKEN is optional.
import {randomUUID} from 'node:crypto';
import {setTimeout as sleep} from 'node:timers/promises';
import createClient, {type Client} from 'openapi-fetch';
import type {components, paths} from './schema.js';

export type Schemas = components['schemas'];
type Result = {response: Response; error?: Schemas['Problem']};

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

export function failure({response, error}: Result): Error {
  return new Error(`${response.status}: ${error?.detail}`);
}

export function useNextServer(): void {
  current = (current + 1) % SERVERS.length;
}

function shouldRetry({response, error}: Result): boolean {
  const isFollower = response.status === 409 && error?.leader !== undefined; // with follower_mode: conflict
  return isFollower || response.status === 503 || response.status === 504;
}

/** All attempts have the same idempotency key, so a write is applied at most once. The timeout includes the body,
 * unless that is a stream. */
export async function call<T extends Result>(send: (api: Client<paths>) => Promise<T>, timeoutMs = 10_000): Promise<T> {
  const headers = {'Idempotency-Key': randomUUID(), Authorization: TOKEN ? `Bearer ${TOKEN}` : undefined};
  const deadline = performance.now() + RETRY_MS;
  for (;;) {
    const attempt = new AbortController(), {signal} = attempt;
    const timer = setTimeout(() => attempt.abort(new Error('timed out')), timeoutMs);
    const api = createClient<paths>({baseUrl: SERVERS[current], headers, fetch: (request) => fetch(request, {signal})});
    let cause: unknown;
    try {
      const result = await send(api);
      if (!shouldRetry(result)) return result;
      cause = failure(result);
    } catch (error) {
      cause = error;
    } finally {
      clearTimeout(timer);
    }
    if (performance.now() > deadline) throw new Unavailable('no node has answered', {cause});
    useNextServer();
    await sleep(200);
  }
}
