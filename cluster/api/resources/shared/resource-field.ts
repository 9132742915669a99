// Validates the downward API's reference to a container's request or limit.

import type { ResourceFieldRef } from '../../../objects/lifecycle-types.ts';
import { canonicalQuantity } from '../../../objects/quantity.ts';
import { invalid, notSupported, required } from './validate.ts';
import type { Errors, Loose } from './validate.ts';

const supported = ['limits', 'requests'].flatMap((list) =>
  ['cpu', 'ephemeral-storage', 'memory'].map((name) => `${list}.${name}`),
);
const byteDivisors = ['1', '1k', '1M', '1G', '1T', '1P', '1E', '1Ki', '1Mi', '1Gi', '1Ti', '1Pi', '1Ei'];

export function validateResourceFieldRef(errors: Errors, ref: Loose<ResourceFieldRef>, path: string): void {
  const { resource = '' } = ref;
  if (resource === '') return required(errors, `${path}.resource`);
  if (!supported.includes(resource) && !/^(limits|requests)\.hugepages-/.test(resource)) {
    return notSupported(errors, `${path}.resource`, resource, supported);
  }
  const name = resource.slice(resource.indexOf('.') + 1);
  const divisor = canonicalQuantity(String(ref.divisor ?? 0));
  const divisors = name === 'cpu' ? ['1m', '1'] : byteDivisors;
  if (divisor === '0' || divisors.includes(divisor)) return;
  const values = divisors.join(name === 'cpu' ? ' and ' : ', ');
  invalid(
    errors,
    `${path}.divisor`,
    resource,
    `only divisor's values ${values} are supported with the ${name} resource`,
  );
}
