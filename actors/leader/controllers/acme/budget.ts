// Keeps orders far below the limits of Let's Encrypt, whatever users create and delete.

import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import type { AcmeOrder } from '../../../../cluster/objects/network/acme.ts';
import { orderLimits } from '../../../../cluster/objects/network/acme-limits.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';

interface Request extends Pick<AcmeOrder, 'directory' | 'names' | 'purpose'> {
  /** The settings' changes to the limits. */
  readonly limits?: string | undefined;
  /** The owner has asked for this try, or has changed something since the last. */
  readonly isPrompted?: boolean;
  readonly tenant?: {
    readonly namespace: string;
    isConfined(namespace: string): boolean;
    isPreview?(namespace: string): boolean;
  };
}

interface Limit {
  readonly max: number;
  readonly windowMs: number;
  /** What it counts, and the fix if there is one. */
  readonly what: string;
  readonly fix?: string;
  counts(order: AcmeOrder, ageMs: number): boolean;
}

export const startedAtMs = ({ metadata }: AcmeOrder): number => Date.parse(metadata.creationTimestamp);

/** Why the order must wait, or null. */
export function budgetObstacle(all: readonly AcmeOrder[], request: Request, nowWallMs: number): string | null {
  // An order of a leader whose clock was far ahead would otherwise count for years.
  const orders = all.filter(
    (order) => order.directory === request.directory && startedAtMs(order) < nowWallMs + acmeLimits.orderMsMax,
  );
  for (const { max, windowMs, what, fix, counts } of limitsOn(request)) {
    const startsMs = orders
      .filter((order) => startedAtMs(order) + windowMs > nowWallMs && counts(order, nowWallMs - startedAtMs(order)))
      .map(startedAtMs);
    const oldestMs = startsMs.sort((a, b) => b - a)[max - 1];
    if (oldestMs === undefined) continue;
    return (
      `To stay below the authority's limits, Shoal allows ${max} ${what}. ` +
      `It goes on by ${rfc3339(oldestMs + windowMs)}.${fix === undefined ? '' : ` ${fix}`}`
    );
  }
  return null;
}

/** An open order counts both as failed and as issued. */
function limitsOn({ names, purpose, limits, isPrompted, tenant }: Request): readonly Limit[] {
  const allowed = orderLimits(limits);
  const failuresMax = Math.ceil(allowed.failures.max * (isPrompted === true ? 1 : acmeLimits.unpromptedFailuresShare));
  const isNew = (order: AcmeOrder): boolean => order.phase !== 'failed' && order.purpose !== 'renewal';
  const onNew: readonly Limit[] = [
    ...[...new Set(names.map(domainOf))].map((domain) => ({
      ...allowed.domain,
      what: `new certificates a week for ${domain}`,
      fix: 'Ingresses that name the same Secret share one.',
      counts: (order: AcmeOrder) => isNew(order) && order.names.some((name) => domainOf(name) === domain),
    })),
    { ...allowed.new, what: 'new certificates a week', counts: isNew },
  ];
  return [
    ...(purpose === 'renewal' ? [] : onNew.flatMap((limit) => withShares(limit, tenant))),
    {
      ...allowed.duplicates,
      what: 'certificates a week for the same hosts',
      fix: 'If you have a copy of its Secret, restore it.',
      // An authority whose certificates last less than a week expects them to be ordered more often.
      counts: (order, ageMs) =>
        order.phase !== 'failed' && ageMs < (order.lifetimeMs ?? Infinity) && order.names.join() === names.join(),
    },
    {
      ...acmeLimits.openDuplicates,
      what: 'order at a time for the same hosts',
      counts: (order) => order.phase === 'open' && order.names.join() === names.join(),
    },
    ...names.map((name) => ({
      ...allowed.failures,
      max: failuresMax,
      what: `unsuccessful orders an hour for ${name}`,
      counts: (order: AcmeOrder) =>
        order.phase !== 'issued' && !isRefusedAtOnce(order) && (order.culprits ?? order.names).includes(name),
    })),
    ...withShares(
      { ...allowed.orders, what: 'such orders in three hours', counts: (order) => order.purpose === purpose },
      tenant,
    ),
  ];
}

/** So that colleagues can't use up a limit that the whole cluster shares, confined namespaces get only a part of it. */
function withShares(limit: Limit, tenant: Request['tenant']): readonly Limit[] {
  if (tenant?.isConfined(tenant.namespace) !== true) return [limit];
  const part = (share: number, whose: string, includes: (namespace: string) => boolean): Limit => ({
    ...limit,
    max: Math.max(1, Math.floor(limit.max * share)),
    what: `${limit.what} in ${whose}`,
    counts: (order, ageMs) => limit.counts(order, ageMs) && includes(order.certificate.split('.')[0] ?? ''),
  });
  return [
    limit,
    part(acmeLimits.confinedShare, 'one confined namespace', (namespace) => namespace === tenant.namespace),
    part(acmeLimits.allConfinedShare, 'all confined namespaces', tenant.isConfined),
    ...(tenant.isPreview?.(tenant.namespace)
      ? [part(acmeLimits.allPreviewsShare, 'all previews', tenant.isPreview)]
      : []),
  ];
}

const isRefusedAtOnce = ({ phase, url }: AcmeOrder): boolean => phase === 'failed' && url === undefined;

/** Without the public suffix list, all of `co.uk` counts as one domain, which errs on the safe side. */
const domainOf = (name: string): string => name.split('.').slice(-2).join('.');

/** When the record counts towards no limit any more. One without a URL has had no challenge, and no certificate. */
export function obsoleteAtMs(order: AcmeOrder): number {
  const { ordersOfKind, duplicates, orderMsMax } = acmeLimits;
  if (order.phase === 'failed') return startedAtMs(order) + ordersOfKind.windowMs;
  return startedAtMs(order) + (order.url === undefined ? orderMsMax : duplicates.windowMs);
}
