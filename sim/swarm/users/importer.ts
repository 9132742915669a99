// Somebody who imports: many small objects in a row, all through one peer, waiting for none of them; later
// all are deleted together. It brings out what goes wrong where a leader that nobody hears any more has taken
// more than its successors. What always holds: once it has gone home it writes no more, and has all of
// it deleted.

import { clearAll } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface ImporterOptions extends UserOptions {
  /** The peer that it talks to this time, by number. */
  readonly through: () => number;
}

const configMaps = '/api/v1/namespaces/default/configmaps', label = 'imported';
const countMin = 5, countMax = 30, gapMsMax = 100;
/** Its last batch begins so long before it goes home that the whole of it is sent by then. */
const lastBatchMs = countMax * gapMsMax;
const thinkMsMin = 2_000, thinkMsMax = 20_000, stayMsMin = 500, stayMsMax = 5_000;

export function startImporter(client: UserClient, { through, untilMs, nowMs }: ImporterOptions): void {
  const { random } = client;
  let batch = 0;

  function load(): void {
    if (nowMs() >= untilMs - lastBatchMs) return;
    batch += 1;
    const peer = through(), count = random.between(countMin, countMax), gapMs = random.below(gapMsMax);
    for (let n = 0; n < count; n += 1) {
      const metadata = { name: `import-${batch}-${n}`, labels: { [label]: 'yes' } };
      const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata };
      const call = { method: 'POST', path: configMaps, body, through: peer } as const;
      client.later(n * gapMs, () => client.call(call, () => undefined));
    }
    client.later(count * gapMs + random.between(stayMsMin, stayMsMax), drop);
  }

  function drop(): void {
    if (nowMs() >= untilMs) return;
    client.call({ method: 'DELETE', path: configMaps, query: `labelSelector=${label}` }, () => undefined);
    client.later(random.between(thinkMsMin, thinkMsMax), load);
  }

  client.later(random.between(thinkMsMin, thinkMsMax), load);
  client.later(untilMs - nowMs(), () => clearAll(client, configMaps, label));
}
