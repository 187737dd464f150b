// The client that the examples share. CONURE_SERVERS lists the URLs of the nodes, and CONURE_TOKEN is optional.
import {Client, type Result, Unavailable} from './conuredb.ts';

export const db = new Client();

// The rest is for programs that were written for earlier releases.

export {Unavailable};
export const call = db.request.bind(db), useNextServer = db.useNextServer.bind(db);
export const failure = ({response, text}: Result): Error => new Error(`${response.status}: ${text}`);

export function ignoreUnavailable(error: unknown): undefined {
  if (!(error instanceof Unavailable)) throw error;
  return undefined;
}
