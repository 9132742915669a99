// `writer.ts KUBECONFIG CLIENTS SECONDS` creates small ConfigMaps and deletes them again, and prints the writes a second.

import { Agent, request } from 'node:https';
import { endpointOf } from '../../../runtime/client/kubeconfig.ts';

const [kubeconfig, clients, seconds] = process.argv.slice(2);
const endpoint = endpointOf({ kubeconfig });
const agent = new Agent({ ...endpoint.credentials(), keepAlive: true });
const maps = `${endpoint.servers[0]}/api/v1/namespaces/default/configmaps`;

const send = (method, url, body) =>
  new Promise((resolve, reject) => {
    const sent = request(url, { method, agent, headers: { 'content-type': 'application/json' } }, (answer) => {
      const { statusCode } = answer.resume();
      answer.on('end', () => (statusCode < 300 ? resolve() : reject(new Error(`${method}: ${statusCode}`))));
    });
    sent.on('error', reject).end(body && JSON.stringify(body));
  });

let writes = 0;
async function write(name, untilMs) {
  while (performance.now() < untilMs) {
    await send('POST', maps, { metadata: { name }, data: { text: 'x'.repeat(900) } });
    await send('DELETE', `${maps}/${name}`);
    writes += 2;
  }
}

async function rateOver(ms) {
  const startMs = performance.now();
  writes = 0;
  await Promise.all(Array.from({ length: Number(clients) }, (_, index) => write(`load-${index}`, startMs + ms)));
  return (1000 * writes) / (performance.now() - startMs);
}

// This opens the connections.
await rateOver(400);
console.log(await rateOver(1000 * Number(seconds)));
agent.destroy();
