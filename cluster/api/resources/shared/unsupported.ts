// What Shoal does not honour yet, one line each. A field that is listed is refused by name when a client sets
// it to something that would have an effect; values without effect pass, for clients send defaults around.
// To support a field: make it work, delete its line.

import type { Errors } from './validate.ts';
import { unsupportedByShoal } from './limitations.ts';
import { eachAt } from '../../../objects/fields.ts';

export interface Refused {
  /** From the object that the table is for; `name[]` goes into every item of a list. */
  readonly path: string;
  /**
   * Values that have no effect. Without it, what is empty has none: false, 0, '', and structures of such.
   * A missing field is always harmless.
   */
  readonly harmless?: readonly unknown[];
  /** Instead: the only values that have an effect. */
  readonly harmful?: readonly unknown[];
}

const no = (path: string, ...harmless: readonly unknown[]): Refused =>
  harmless.length === 0 ? { path } : { path, harmless };
/** These values only: of a field whose others work, or are no values at all. */
const only = (path: string, ...harmful: readonly unknown[]): Refused => ({ path, harmful });

export const refusedInContainer: readonly Refused[] = [
  no('resources.claims'),
  only('ports[].protocol', 'SCTP'),
  no('env[].valueFrom.fileKeyRef'),
  no('securityContext.procMount', 'Default'),
];

export const refusedInPodSpec: readonly Refused[] = [
  no('os.name', 'linux'),
  no('resourceClaims'),
  no('schedulingGroup'),
  no('securityContext.seLinuxChangePolicy'),
  no('securityContext.supplementalGroupsPolicy', 'Merge'),
];

export const refusedInServiceSpec: readonly Refused[] = [
  only('ports[].protocol', 'SCTP'),
];

export const refusedInServiceAccount: readonly Refused[] = [];

export const refusedInLeaseSpec: readonly Refused[] = [
  no('preferredHolder'),
  no('strategy'),
];

/** Kinds that are stored and served, and on which nothing acts yet: whoever makes one is told. */
const idle: ReadonlySet<string> = new Set([
  ...['DeviceClass', 'ResourceClaim', 'ResourceClaimTemplate', 'ResourceSlice'].map((kind) => `resource.k8s.io/${kind}`),
  'networking.k8s.io/IPAddress', 'networking.k8s.io/ServiceCIDR',
]);

export const idleWarnings = ({ group, kind }: { group: string; kind: string }): readonly string[] =>
  idle.has(`${group}/${kind}`) ? [`Shoal stores this ${kind}, and does not act on it yet`] : [];

/** Adds a Forbidden for every field of `object` that the table refuses. `path`: of the object itself. */
export function refuse(errors: Errors, table: readonly Refused[], object: unknown, path: string): void {
  for (const rule of table) {
    eachAt(object, rule.path, (value, at) => {
      if (value === undefined || value === null || isHarmless(rule, value)) return;
      unsupportedByShoal(errors, path === '' ? at : `${path}.${at}`, subjectOf(rule, value));
    });
  }
}

function isHarmless(rule: Refused, value: unknown): boolean {
  if (rule.harmful !== undefined) return !rule.harmful.includes(value);
  if (rule.harmless === undefined) return isEmpty(value);
  return rule.harmless.includes(value);
}

export function isEmpty(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0;
  if (typeof value === 'object' && value !== null) return Object.values(value).every(isEmpty);
  return value === undefined || value === null || value === false || value === 0 || value === '';
}

/** `dnsPolicy "Default"`; the value is named where others are supported. */
function subjectOf(rule: Refused, value: unknown): string {
  const name = rule.path.replaceAll('[]', '');
  const others = (rule.harmful ?? rule.harmless ?? []).length > 0;
  return `${name}${others ? ` ${JSON.stringify(value)}` : ''}`;
}
