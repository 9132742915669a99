// Serves the dashboard from a simulated cluster. Its time passes only while a request is answered, or when a test says so.

import { startGateway } from '../../../runtime/dashboard/gateway.ts';
import { createRehearsals } from '../../../runtime/dashboard/rehearsals.ts';

/** Sends requests to one peer, as an administrator or as `user`. */
export function transportOf(scene, { peer = 1, user } = {}) {
  async function request({ method, path: target, body, contentType = 'application/json' }) {
    if (scene.world.machine(peer).life === null) throw new Error('no peer answers');
    const [path, query = ''] = target.split('?');
    const headers = { 'content-type': contentType, ...(user && { 'impersonate-user': user }) };
    let response = null;
    let stream = null;
    const ears = {
      answer: (answer) => void (response = answer),
      open: (status) => void (stream = { status, body: '' }),
      chunk: (text) => void (stream.body += text),
      end: () => void (response = stream),
      broken: () => void (response = { status: 502, body: '' }),
    };
    scene.world.request(
      peer,
      { method, path, query, headers, body: body === undefined ? null : Buffer.from(body) },
      ears,
    );
    scene.until(target, () => response !== null, 60_000);
    return response;
  }
  return { request };
}

export const serveSimulated = ({ request }, rehearsals = createRehearsals(['-v'])) =>
  startGateway({ port: 0, upstream: (path) => request({ method: 'GET', path }), rehearsals, printLink() {} });
