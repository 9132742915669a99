// A proxy in front of Pebble that can withhold one answer, so that a trial can strike when the authority has acted and
// the leader doesn't know it yet.

import { on } from 'node:events';
import { createInterface } from 'node:readline';
import type { Namespace } from '../../e2e/hosts.ts';
import { node } from '../../e2e/three-hosts/fixtures.ts';
import type { Pebble } from './pebble.ts';

export interface Gate {
  readonly directory: string;
  /** Withholds the next successful answer for this path, and resolves to the client's address. */
  hold(path: string): Promise<string>;
  /** Later requests wait until the next `hold`, or this. */
  open(): void;
  close(): void;
}

const port = 14_001;
const proxy = `
  const https = require('https'), { readFileSync } = require('fs');
  const [upstream, port, cert, key] = process.argv.slice(1), waiting = [];
  let held = null, isOpen = true;
  require('readline').createInterface(process.stdin).on('line', (path) => {
    [held, isOpen] = [path || null, true];
    for (const forward of waiting.splice(0)) forward();
  });
  https.createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (request, response) => {
    const { method, headers, url, socket } = request, options = { method, headers, rejectUnauthorized: false, servername: '' };
    const forward = () => socket.destroyed || request.pipe(https.request(new URL(url, upstream), options, (answer) => {
      if (held === null || !url.startsWith(held) || answer.statusCode >= 400) {
        return answer.pipe(response.writeHead(answer.statusCode, answer.headers));
      }
      [held, isOpen] = [null, false];
      console.log(socket.remoteAddress);
    }).on('error', () => response.destroy()));
    if (isOpen) forward(); else waiting.push(forward);
  }).listen(port, '0.0.0.0');`;

export function startGate(host: Namespace, { directory, files }: Pebble): Gate {
  const child = host.spawn(node(proxy, directory, port, files.cert, files.key));
  const lines = on(createInterface(child.stdout), 'line');
  child.stderr.pipe(process.stderr);
  return {
    directory: `https://${host.ip}:${port}/dir`,
    async hold(path) {
      child.stdin.write(`${path}\n`);
      return (await lines.next()).value[0];
    },
    open: () => void child.stdin.write('\n'),
    close: () => void child.kill(),
  };
}
