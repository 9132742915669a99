// Finds generated secrets that the operator replaces after a fault. They differ between any two runs, so each is compared
// with its own earlier value.

import type { Secret } from '../../cluster/objects/types.ts';
import type { Run, Write } from './records.ts';

/** The field of the last write's Secret that has had more random values by now than in any clean run, or null. */
export function regeneratedField(writes: readonly Write[], clean: readonly Run[]): string | null {
  const last = writes.at(-1);
  if (last?.object.kind !== 'Secret' || last.verb === 'delete') return null;
  const valuesIn = (all: readonly Write[], field: string): Set<string> =>
    new Set(
      all.flatMap(({ key, stage, object }) =>
        key === last.key && stage <= last.stage ? ((object as Secret).data?.[field] ?? []) : [],
      ),
    );
  const field = Object.keys((last.object as Secret).data ?? {}).find((each) => {
    const usual = clean.map((run) => valuesIn(run.writes, each));
    const countMax = Math.max(...usual.map(({ size }) => size));
    const isRandom = new Set(usual.flatMap((values) => [...values])).size > countMax;
    return isRandom && valuesIn(writes, each).size > countMax;
  });
  return field ?? null;
}

/** Many operators issue their webhooks' certificates at each start, and nothing depends on the old ones. */
export const isCertificateField = (field: string): boolean => /\.(crt|key|pem)$/.test(field);
