// The fail-closed admission webhooks that stand between a failure and its repair.

import type { ResourceRule } from '../../../cluster/api/admission/match.ts';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { Labels } from '../../../cluster/objects/selector.ts';
import type { KubeObject, LabelSelector, Pod } from '../../../cluster/objects/types.ts';
import { ofKind } from '../copy/types.ts';

export interface Webhook {
  readonly name: string;
  /** `namespace/name`, or null if it has a URL. */
  readonly service: string | null;
  /** What can't be done while it is down. */
  readonly gates: readonly Gate[];
  readonly namespaceSelector: LabelSelector;
  readonly objectSelector: LabelSelector;
  readonly hasConditions: boolean;
}

export type Gate = 'replace' | 'evict';

/** The requests that each step takes, as operation and resource. */
const requests: Readonly<Record<Gate, readonly (readonly [string, string])[]>> = {
  replace: [
    ['CREATE', 'pods'],
    ['CREATE', 'pods/binding'],
    ['UPDATE', 'pods/status'],
    ['DELETE', 'pods'],
  ],
  evict: [['CREATE', 'pods/eviction']],
};

export function webhooksOf(objects: readonly KubeObject[]): Webhook[] {
  return ofKind(objects, 'MutatingWebhookConfiguration', 'ValidatingWebhookConfiguration')
    .flatMap((configuration) => listAt(configuration, 'webhooks'))
    .filter((webhook) => textAt(webhook, 'failurePolicy') !== 'Ignore')
    .map((webhook): Webhook => {
      const rules = listAt(webhook, 'rules') as ResourceRule[],
        service = at(webhook, 'clientConfig.service');
      return {
        name: textAt(webhook, 'name'),
        service: service === undefined ? null : `${textAt(service, 'namespace')}/${textAt(service, 'name')}`,
        gates: (['replace', 'evict'] as const).filter((gate) =>
          requests[gate].some(([operation, resource]) => rules.some((rule) => ruleCovers(rule, operation, resource))),
        ),
        namespaceSelector: at(webhook, 'namespaceSelector') ?? {},
        objectSelector: at(webhook, 'objectSelector') ?? {},
        hasConditions: listAt(webhook, 'matchConditions').length > 0,
      };
    })
    .filter(({ gates }) => gates.length > 0);
}

function ruleCovers(
  { operations, apiGroups, resources = [], scope }: ResourceRule,
  operation: string,
  resource: string,
): boolean {
  const has = (list: readonly string[] | undefined, value: string): boolean =>
    list?.some((each) => each === '*' || each === value) ?? false;
  const [main = '', sub = ''] = resource.split('/');
  return (
    scope !== 'Cluster' &&
    has(operations, operation) &&
    has(apiGroups, '') &&
    resources.some((pattern) => {
      const [ownMain = '', ownSub = ''] = pattern.split('/');
      return has([ownMain], main) && has([ownSub], sub);
    })
  );
}

export const applies = (webhook: Webhook, pod: Pod, namespaceLabels: Labels | undefined): boolean =>
  matchesSelector(webhook.namespaceSelector, namespaceLabels) &&
  matchesSelector(webhook.objectSelector, pod.metadata.labels);
