// Three simulated peers, for the stand-ins. All requests go to a follower, and waiting costs no real time.

import { createChecker } from '../../../sim/world/check/checker.ts';
import { worldEpochMs } from '../../../sim/world/ports/clock.ts';
import { calmPlan, createScene } from '../../scenario/world.ts';
import type { Cluster } from '../stand-ins/session.ts';
import { answerReview } from './reviews.ts';

/** These oracles assume that no user writes a status, deletes a definition with objects, or offers a new resource. */
const excused = /one-writer-per-field|no-foreign-deletion|makes-room-in-need/;

export function simulatedCluster(): Cluster {
  const scene = createScene(calmPlan(1, 3, { setup: { authority: 'fresh' } }), {
    createChecker: (report, ...rest) =>
      createChecker((oracle, ...finding) => excused.test(oracle) || report(oracle, ...finding), ...rest),
  });
  scene.form();
  const { world } = scene;
  const follower = world.machines.find((machine) => machine !== scene.leader());
  const caBundle = btoa('-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n');
  let count = 0;

  function request(method, target, body, headers, ears) {
    const [path, query = ''] = target.split('?');
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    const joined = Object.entries({ 'content-type': 'application/json', ...headers }).map(([name, value]) => [
      name,
      String(value),
    ]);
    const sent = {
      method,
      path,
      query,
      headers: Object.fromEntries(joined),
      body: text ? new TextEncoder().encode(text) : null,
    };
    const broken = (why) => {
      throw new Error(`${method} ${target}: ${why}`);
    };
    return world.request(follower.number, sent, { broken, ...ears });
  }

  return {
    image: 'shoal/app',
    newName: () => `test-${(count += 1)}`,
    nowMs: () => worldEpochMs + scene.nowMs(),
    sleep: async (ms) => scene.pass(ms),
    async send(method, target, body, headers) {
      let code,
        text = '',
        isWhole = false;
      request(method, target, body, headers, {
        answer: (response) => ([code, text, isWhole] = [response.status, response.body, true]),
        open: (status) => (code = status),
        chunk: (more) => (text += more),
        end: () => (isWhole = true),
      });
      scene.until(`${method} ${target}`, () => isWhole, 60_000);
      return { code, body: text.startsWith('{') ? JSON.parse(text) : { answer: text } };
    },
    async stream(target, take) {
      let isOpen = false;
      const { close } = request(
        'GET',
        target,
        undefined,
        {},
        {
          answer: ({ body }) => take(body),
          open: () => (isOpen = true),
          chunk: (text) => text.trimEnd().split('\n').forEach(take),
        },
      );
      scene.until(`GET ${target}`, () => isOpen, 60_000);
      return close;
    },
    webhook(answer) {
      const serverName = `hook-${(count += 1)}.example.com`;
      const serve = ({ body }) => ({
        status: 200,
        headers: { 'content-type': 'application/json' },
        body: answerReview(Buffer.from(body).toString(), answer),
      });
      world.servers.set(`${serverName}:443`, { serve, caBundle, serverName });
      return { url: `https://${serverName}/`, caBundle };
    },
  };
}
