// Takes two clusters through a sequence in step. After each change it waits until they agree on what came of it.

import { setTimeout as sleep } from 'node:timers/promises';
import { differences } from '../compare.ts';
import { kindsOf, snapshot } from './snapshot.ts';
import { remove, ns } from './steps.ts';
import type { Client, Sequence, Step } from './steps.ts';

const pollMs = 1_500;
/** Agreement counts once nothing has changed for this long. */
const quietSecondsDefault = 3;
/** A disagreement counts once nothing has changed for this long: more than Kubernetes' 15 s resync periods. */
const patienceSeconds = 35;
const stepSecondsMax = 150;

export interface Judge {
  isKnown(line: string): boolean;
  report(line: string): void;
}

/** `clients`: Shoal's, then Kubernetes'. */
export async function runSequence(
  clients: readonly Client[],
  { name, steps }: Sequence,
  namespace: string,
  judge: Judge,
): Promise<void> {
  const onBoth = <T>(work: (client: Client) => Promise<T>): Promise<T[]> => Promise.all(clients.map(work));
  const reported = new Set<string>();

  async function settled(step: Step, label: string): Promise<string[]> {
    const startMs = Date.now();
    for (let last = '', changedMs = startMs; ;) {
      await sleep(pollMs);
      const [shoal, kubernetes] = await onBoth((client) => snapshot(client, namespace, kindsOf(steps)));
      const text = JSON.stringify([shoal, kubernetes]),
        found = differences(shoal, kubernetes, 'state');
      if (text !== last) [last, changedMs] = [text, Date.now()];
      const agree = found.every((difference) => reported.has(difference) || judge.isKnown(`${label} ${difference}`));
      const neededSeconds = agree ? (step.quietSeconds ?? quietSecondsDefault) : patienceSeconds;
      if (Date.now() - changedMs >= neededSeconds * 1_000 || Date.now() - startMs >= stepSecondsMax * 1_000)
        return found;
    }
  }

  await onBoth(async ({ send }) => {
    await send('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
    await send('POST', `/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata: { name: 'default' } });
  });
  try {
    for (const [at, step] of steps.entries()) {
      const label = `${name} [${at + 1}: ${step.name}]`;
      const answers = (await onBoth((client) => step.send(client, namespace))).map(({ code, body }) => ({
        code,
        kind: body.kind,
      }));
      for (const difference of [...differences(...answers), ...(await settled(step, label))]) {
        if (!reported.has(difference)) judge.report(`${label} ${difference}`);
        reported.add(difference);
      }
    }
  } finally {
    const clusterScoped = [
      ['ValidatingAdmissionPolicyBinding', ns],
      ['ValidatingAdmissionPolicy', ns],
      ['Namespace', ns],
      ['PersistentVolume', `${ns}-a`],
      ['PersistentVolume', `${ns}-b`],
    ] as const;
    for (const [kind, object] of clusterScoped) await onBoth((client) => remove(kind, object).send(client, namespace));
  }
}
