// A shop's web server. POST /orders/CUSTOMER places an order, and GET lists that customer's orders. It has a common bug.

import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

async function askStore(path, method, body) {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const response = await fetch(`http://store${path}`, { method, body, signal: AbortSignal.timeout(2000) });
      return await response.text();
    } catch (error) {
      // The bug: the store may have saved the order before the connection failed.
      if (attempt === 3) throw error;
      await sleep(500);
    }
  }
}

createServer(async (request, response) => {
  try {
    response.end(await askStore(request.url, request.method, (await text(request)) || undefined));
  } catch {
    response.writeHead(503).end();
  }
}).listen(8080);

process.on('SIGTERM', () => process.exit(0));
