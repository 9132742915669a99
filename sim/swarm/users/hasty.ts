// Somebody who can't wait: has pods deleted, and says how long they may take, then that it must be less, in
// the end that it must be at once, as `kubectl delete --force --grace-period=0` does. It brings out pods that
// stay, though nobody is left who would see them off.
//
// What always holds: none of its pods is there in the end.

import type { Report } from '../../world/check/oracle.ts';
import { clearPods } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface HastyOptions extends UserOptions { readonly report: Report }

const pods = '/api/v1/namespaces/default/pods';
const thinkMsMin = 500, thinkMsMax = 8_000, retryMsMax = 1_000;
/** Seconds. Who is gone without a word has its own grace all the same, and by then nobody knows of it. */
const graceMax = 15;
/** Its last pod is made so long before it goes home that nothing of it is still on its way then. */
const lastMs = 3_000;

export function startHasty(client: UserClient, { report, untilMs, nowMs }: HastyOptions): void {
  const { random } = client;
  let made = 0;

  const think = (work: () => void): void => client.later(random.between(thinkMsMin, thinkMsMax), work);

  /** Those on machines that are gone, too. */
  const clean = (): void => clearPods(client, 'hasty', '&gracePeriodSeconds=0');

  function next(): void {
    if (nowMs() >= untilMs - lastMs) return client.later(Math.max(0, untilMs - nowMs()), clean);
    const name = `hasty-${(made += 1)}`;
    client.call({ method: 'POST', path: pods, body: podOf(name, random.between(3, graceMax)) }, () => {
      think(() => hurry(name, [12, 5, 2].filter(() => random.chance(1, 3))));
    });
  }

  /** Deletes it with one grace after the other, and with none in the end. */
  function hurry(name: string, graces: readonly number[]): void {
    const [seconds = 0, ...less] = graces, query = `gracePeriodSeconds=${seconds}`;
    client.call({ method: 'DELETE', path: `${pods}/${name}`, query }, (result) => {
      const goOn = (): void => { if (seconds === 0) next(); else think(() => hurry(name, less)); };
      if (result?.status === 200) look(name, seconds, goOn);
      else if (result?.status === 404 || nowMs() >= untilMs) next();
      else client.later(random.below(retryMsMax), () => hurry(name, graces));
    });
  }

  function look(name: string, seconds: number, done: () => void): void {
    client.call({ method: 'GET', path: `${pods}/${name}` }, (result) => {
      const { deletionTimestamp: end, deletionGracePeriodSeconds: left = 0 } = result?.object.metadata ?? {};
      const isLate = seconds === 0 || end === undefined || left > seconds;
      if (result?.status === 200 && result.warning === null && isLate) {
        report('goes-as-asked', `${name} was deleted with a grace period of ${seconds} s, but ${result.peer} shows `
          + `${end === undefined ? 'no deletion' : `${left} s`}`);
      }
      done();
    });
  }

  think(next);
}

const podOf = (name: string, graceSeconds: number): unknown => ({
  apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { hasty: 'yes' } },
  spec: {
    terminationGracePeriodSeconds: graceSeconds,
    containers: [{
      name: 'one', image: 'shoal/hasty:1', env: [{ name: 'SIM_IGNORE_TERM', value: '1' }],
      resources: { requests: { cpu: '10m' } },
    }],
  },
});
