// Counts pods against their namespaces' resource quotas.

import { resources } from '../../../cluster/objects/objects.ts';
import { amountsOf, zero } from '../../../cluster/objects/quota/amounts.ts';
import { charge, fits, openLedger } from '../../../cluster/objects/quota/ledger.ts';
import type { Ledger, ResourceQuota } from '../../../cluster/objects/quota/ledger.ts';
import { usageOf } from '../../../cluster/objects/quota/usage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { ofKind } from '../copy/types.ts';

export class Quotas {
  readonly #ledgers: ReadonlyMap<string | undefined, readonly Ledger[]>;

  constructor(limits: readonly KubeObject[], pods: readonly Pod[]) {
    const ledgers = ofKind<ResourceQuota>(limits, 'ResourceQuota').map((quota) => {
      const hard = amountsOf(quota.spec?.hard);
      return { ...openLedger(quota), hard, used: new Map([...hard.keys()].map((name) => [name, zero])) };
    });
    this.#ledgers = Map.groupBy(ledgers, ({ quota }) => quota.metadata.namespace);
    for (const pod of pods) this.count(pod, 1);
  }

  covers(pod: Pod): boolean {
    return this.#ledgers.has(pod.metadata.namespace);
  }

  /** Why a quota refuses the new pod, or null. */
  refusal(pod: Pod): string | null {
    return (
      (this.#ledgers.get(pod.metadata.namespace) ?? [])
        .map((ledger) =>
          charge({ ...ledger, used: new Map(ledger.used) }, { resource: resources.pods, before: null, now: pod }),
        )
        .find((refusal) => refusal !== null) ?? null
    );
  }

  /** `spared` is a name that goes on counting the pod. */
  count(pod: Pod, sign: 1 | -1, spared?: string): void {
    for (const { used, scopes } of this.#ledgers.get(pod.metadata.namespace) ?? []) {
      const usage = usageOf(resources.pods, pod);
      if (!fits(scopes, usage)) continue;
      for (const [name, { nano, format }] of usage.amounts) {
        const known = used.get(name);
        if (known !== undefined && name !== spared) used.set(name, { nano: known.nano + BigInt(sign) * nano, format });
      }
    }
  }
}
