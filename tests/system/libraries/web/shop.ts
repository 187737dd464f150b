// The twin of shop.py for node:http. Any error other than Unavailable ends the process.
import assert from 'node:assert';
import {createServer} from 'node:http';
import {Socket} from 'node:net';
import {Client, Unavailable} from './conuredb.ts';

const state = {discount: null, error: false, connects: 0, pid: process.pid};

const {connect} = Socket.prototype;
Socket.prototype.connect = function (...options) {
  state.connects++;
  return connect.apply(this, options);
};

function onChange(cache) {
  state.discount = JSON.parse(cache.get('shop/settings/prices')).discount;
  state.error = false;
}

const db = new Client({deadlineMs: 5000});
const settings = await db.cache('shop/settings/', onChange, {onError: () => state.error = true});
const [host, port] = process.argv[2].split(':');

createServer(async (request, response) => {
  try {
    if (request.method === 'PUT') await db.put(`shop${request.url}`, 'paid');
    else if (request.url === '/stock') assert(await db.get('shop/stock') && settings.get('shop/settings/prices'));
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
    response.statusCode = 503;
  }
  response.end(JSON.stringify(state));
}).listen(port, host);
