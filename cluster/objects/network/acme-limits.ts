// The limits on orders that `--acme-limit` can change for an authority.

import { acmeLimits } from '../../limits/acme.ts';

const defaults = {
  orders: acmeLimits.ordersOfKind,
  new: acmeLimits.newCertificates,
  domain: acmeLimits.certificatesOfDomain,
  duplicates: acmeLimits.duplicates,
  failures: acmeLimits.failuresOfName,
};

type Name = keyof typeof defaults;
type OrderLimits = Record<Name, { readonly max: number; readonly windowMs: number }>;

export const orderLimitNames = Object.keys(defaults) as readonly Name[];

/** The defaults, with the changes in a text such as "domain=200,orders=100". */
export function orderLimits(text = ''): Readonly<OrderLimits> {
  const limits: OrderLimits = { ...defaults };
  for (const { name, max } of text.split(',').flatMap((each) => parseOrderLimit(each) ?? [])) {
    limits[name] = { ...defaults[name], max };
  }
  return limits;
}

export function parseOrderLimit(text: string): { readonly name: Name; readonly max: number } | null {
  const [, given, count] = /^(\w+)=([1-9]\d*)$/.exec(text) ?? [];
  const name = orderLimitNames.find((each) => each === given);
  return name === undefined || Number(count) > acmeLimits.raisedMax ? null : { name, max: Number(count) };
}
