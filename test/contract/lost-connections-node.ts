// The programs that lost-connections.test.ts runs on its hosts. Each reads calls and prints events, as lines of JSON.

import { open } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { createInterface } from 'node:readline';

const report = (event) => console.log(JSON.stringify(event));

async function serve(calls) {
  for await (const line of createInterface(process.stdin)) {
    const [id, method, ...args] = JSON.parse(line);
    await calls[method](...args);
    report(`done ${id}`);
  }
  process.exit();
}

/** Opens named TCP connections on request and reports their events. `listen` starts an echo server on port 80. */
export function serveSockets() {
  const sockets = new Map();
  return serve({
    listen: () => new Promise((done) => createServer(echo).listen(80, done)),
    connect(name, host, port) {
      const socket = connect(port, host, () => report(`${name} open`));
      socket.on('data', (data) => report(`${name} ${data}`)).on('error', ({ code }) => report(`${name} ${code}`));
      sockets.set(name, socket);
    },
    send: (name, text) => sockets.get(name).write(text),
  });
}

function echo(socket) {
  socket.on('error', ({ code }) => report(`served ${code}`)).pipe(socket);
}

/** Runs the real adapter that sets up a node's pod network and Service rules, and lets the test call its methods. */
export async function serveTraffic(hostIP, dir) {
  const { createTraffic } = await import('../../runtime/network/traffic.ts');
  const { resetFlowsTo } = await import('../../runtime/network/connections/flows.ts');
  const traffic = createTraffic({ owner: 'test', hostIP, log: console.error });
  const network = traffic.openBridge(dir);
  return serve({
    configure: traffic.configure,
    apply: traffic.apply,
    attach: network.attach,
    loaded: network.prepare,
    track: (ip, pid) => network.track(ip, () => open(`/proc/${pid}/ns/net`)),
    resetFlowsTo,
    ...traffic.connections,
  });
}
