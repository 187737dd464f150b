// The client that the examples share. CONURE_SERVERS lists the URLs of the nodes, and CONURE_TOKEN is optional.
import {Client} from './conuredb.ts';

export {Unavailable} from './conuredb.ts';
export const db = new Client();
export const call = db.request.bind(db);
