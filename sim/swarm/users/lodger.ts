// Somebody whose namespace has a quota, and who wants more than that: makes several Secrets at once, through
// whichever peers answer, so that they race for the last that is left; takes some away again, or all of them;
// has a ReplicaSet make more pods than there may be; now and then has the limits changed. The pods fit on no
// machine, for it is only their number that matters.
//
// What always holds: once faults are over it only takes the ReplicaSet away, however long that takes.

import { attempting } from './client.ts';
import type { Call, UserClient, UserOptions } from './client.ts';

export interface LodgerOptions extends UserOptions { readonly name: string }

const namespaces = '/api/v1/namespaces';
const thinkMsMin = 50, thinkMsMax = 3_000, retryMsMax = 1_500;
const secretsMax = 8, atOnceMax = 4, limitMin = 2, limitMax = 6, replicasMax = 9;

export function startLodger(client: UserClient, { name, untilMs, nowMs }: LodgerOptions): void {
  const { random } = client, attempt = attempting(client, { untilMs, nowMs });
  const home = `${namespaces}/${name}`, sets = `/apis/apps/v1/namespaces/${name}/replicasets`;

  const limit = (): string => String(random.between(limitMin, limitMax));
  const hard = (): object => ({ spec: { hard: { secrets: limit(), pods: limit() } } });

  function moveIn(): void {
    const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name } };
    attempt({ method: 'POST', path: namespaces, body: namespace }, () => {
      const quota = { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'rooms' }, ...hard() };
      attempt({ method: 'POST', path: `${home}/resourcequotas`, body: quota }, () => {
        client.later(Math.max(0, untilMs - nowMs()), moveOut);
        attempt({ method: 'POST', path: sets, body: setOf('guests') }, next);
      });
    });
  }

  /** What wants more than it may have would never come to rest. */
  function moveOut(): void {
    client.call({ method: 'DELETE', path: `${sets}/guests` }, (result) => {
      if (result?.status !== 200 && result?.status !== 404) client.later(retryMsMax, moveOut);
    });
  }

  function next(): void { client.later(random.between(thinkMsMin, thinkMsMax), act); }

  function act(): void {
    if (nowMs() >= untilMs) return;
    const what = random.below(10);
    // Nobody waits for any of this: what comes of it is judged by what is there.
    if (what === 7) {
      const path = `${home}/resourcequotas/rooms`;
      client.call({ method: 'PATCH', patch: 'merge', path, body: hard() }, () => undefined);
    }
    if (what === 8) {
      const body = { spec: { replicas: random.between(0, replicasMax) } };
      client.call({ method: 'PATCH', patch: 'merge', path: `${sets}/guests`, body }, () => undefined);
    }
    if (what === 9) client.call({ method: 'DELETE', path: `${home}/secrets` }, () => undefined);
    for (let n = random.between(1, atOnceMax); n > 0; n -= 1) {
      const secret = `room-${random.between(1, secretsMax)}`;
      const call: Call = what < 3 ? { method: 'DELETE', path: `${home}/secrets/${secret}` } : {
        method: 'POST', path: `${home}/secrets`,
        body: { apiVersion: 'v1', kind: 'Secret', metadata: { name: secret } },
      };
      client.call(call, () => undefined);
    }
    next();
  }

  client.later(random.between(thinkMsMin, thinkMsMax), moveIn);
}

/** Of no pods at first. */
const setOf = (name: string): unknown => ({
  apiVersion: 'apps/v1', kind: 'ReplicaSet', metadata: { name },
  spec: {
    replicas: 0, selector: { matchLabels: { lodging: name } },
    template: {
      metadata: { labels: { lodging: name } },
      spec: { nodeSelector: { lodging: 'nowhere' }, containers: [{ name: 'one', image: 'shoal/lodger:1' }] },
    },
  },
});
