// node crowd.ts ADDRESS DOMAIN PATH COUNT: that many visitors ask for a WebSocket, 100 a second, and stay for ten more
// seconds. Prints, as JSON, how many were turned away with status 429, and how many still have a WebSocket.

import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';

const [host, domain, path, count] = process.argv.slice(2);
const request = `GET ${path} HTTP/1.1\r\nHost: ${domain}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n`;
const seen = { turnedAway: 0, sockets: 0 };

function visit() {
  const socket = connect({ host, port: 443, servername: domain, rejectUnauthorized: false, ecdhCurve: 'X25519' });
  socket.on('error', () => socket.destroy()).write(request);
  socket.once('data', (answer) => {
    if (answer.includes(' 429 ')) seen.turnedAway += 1;
    if (!answer.includes(' 101 ')) return void socket.destroy();
    seen.sockets += 1;
    socket.on('close', () => (seen.sockets -= 1));
  });
}

for (let visitors = 1; visitors <= Number(count); visitors++) {
  visit();
  if (visitors % 10 === 0) await sleep(100);
}
await sleep(10_000);
console.log(JSON.stringify(seen));
process.exit();
