// A receiver of notifications, on port 9000 of a test host.

import { createInterface } from 'node:readline';

const server = `require('node:http').createServer(async (call, answer) => {
  const body = await require('node:stream/consumers').text(call).catch(() => '');
  // A member without a quorum first probes the receiver, with a request that has no body.
  if (body !== '') console.log(body);
  answer.end();
}).listen(9000)`;

export function startWebhook(host, receive) {
  createInterface({ input: host.spawn([process.execPath, '-e', server]).stdout }).on('line', (line) =>
    receive(JSON.parse(line)),
  );
}
