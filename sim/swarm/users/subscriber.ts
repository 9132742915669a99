// A user who has problems sent to a webhook, which fails now and then. It must hear each problem's start and then its
// end, and a message again only after an election.

import type { Message } from '../../../actors/member/notifier/message.ts';
import { notifySecret } from '../../../cluster/objects/notifications.ts';
import type { World } from '../../world/world.ts';
import type { UserClient, UserOptions } from './client.ts';
import { insist, post } from './project.ts';

const oracle = 'told-once';
const host = 'hooks.example';

export function startSubscriber(client: UserClient, world: World, { untilMs, nowMs }: UserOptions): void {
  const open = new Set<string>();
  const heard = new Set<string>();
  let repeats = 0;

  function receive(body: string): void {
    // A member without a quorum keeps no record in the log.
    const problems = (JSON.parse(body) as Message).problems.filter(({ reason }) => reason !== 'NoQuorum');
    if (problems.length === 0) return;
    if (heard.has(body)) {
      if ((repeats += 1) >= world.checker.history.state.term) world.report(oracle, `repeated too often: ${body}`);
      return;
    }
    heard.add(body);
    for (const { state, reason, subject } of problems) {
      const id = `${reason} of ${subject}`;
      if (open.has(id) === (state === 'firing'))
        world.report(oracle, `${id} is reported as ${state}, as it was before`);
      if (state === 'firing') open.add(id);
      else open.delete(id);
    }
  }

  world.servers.set(`${host}:443`, {
    caBundle: null,
    serverName: host,
    serve({ body }) {
      if (nowMs() < untilMs && client.random.chance(1, 5)) return { status: 503, body: '' };
      if (typeof body === 'string') receive(body);
      return { status: 200, body: 'ok' };
    },
  });
  const stringData = { webhook: `https://${host}/problems`, heartbeat: `https://${host}/alive` };
  insist(client, post(`/api/v1/namespaces/${notifySecret.namespace}/secrets`, { metadata: notifySecret, stringData }));
}
