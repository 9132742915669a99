// A grant for previews, and the namespaces that were created under one. Both are annotations that its holder can't
// write: the terms on the holder's ServiceAccount, and a preview's own record on its Namespace.

import { previewLimits } from '../../limits/previews.ts';
import { shoalKey } from '../keys.ts';
import { quantityMilli, quantityValue } from '../quantity.ts';
import type { KubeObject } from '../types.ts';
import { nameError } from '../values/names.ts';
import { count, having, listOf, text } from '../values/shape.ts';

/** `GET` lists the caller's previews. With `/NAME`, `PUT` opens one and `DELETE` closes it. */
export const previewsPath = '/shoal/v1/previews';

export const previewTermsAnnotation = shoalKey('preview-terms');
export const previewAnnotation = shoalKey('preview');
/** On the RoleBinding that lets a preview's holder in. The value is the holder's name. */
export const previewHolderLabel = shoalKey('preview-holder');

export interface PreviewTerms {
  /** Such as `shop-pr-*`. */
  readonly pattern: string;
  readonly previewsMax: number;
  /** Such as `*.pr.example.com`. */
  readonly domains: readonly string[];
  /** These three are quantities, for each preview. */
  readonly cpus: string;
  readonly memory: string;
  readonly storage: string;
  readonly lifetimeMs: number;
  /** Its previews may use GPUs. */
  readonly gpus?: boolean;
}

export const defaultPreviewTerms: Omit<PreviewTerms, 'pattern'> = {
  previewsMax: 5,
  domains: [],
  cpus: '4',
  memory: '4Gi',
  storage: '10Gi',
  lifetimeMs: 7 * 86_400_000,
};

export interface Preview extends Pick<PreviewTerms, 'domains' | 'storage' | 'lifetimeMs'> {
  /** Its namespace. A restored copy has another, and is no preview. */
  readonly name: string;
  readonly holder: string;
  /** Counted by the leaders' monotonic clocks. */
  readonly ageMs: number;
}

export interface PreviewSummary extends Pick<Preview, 'name' | 'holder' | 'domains'> {
  readonly state: 'open' | 'protected' | 'closing';
  /** As of the last time that its age was stored. */
  readonly leftMs: number;
}

/** Longer names get a hash when they become a project's namespace. */
const nameLengthMax = 48;

export function matchesPattern({ pattern }: PreviewTerms, name: string): boolean {
  const prefix = pattern.slice(0, -1);
  return name.startsWith(prefix) && name.length <= nameLengthMax && nameError(name, 'label') === null;
}

export const allowsHost = ({ domains }: Pick<Preview, 'domains'>, host: string): boolean =>
  !host.includes('*') && domains.some((domain) => host.endsWith(domain.slice(1)));

/** What is wrong with the terms, or null. */
export function termsError({
  pattern,
  previewsMax,
  domains,
  cpus,
  memory,
  storage,
  lifetimeMs,
}: PreviewTerms): string | null {
  if (!/^[a-z][a-z\d-]{0,38}-\*$/.test(pattern)) return `expected a pattern such as 'shop-pr-*', not "${pattern}"`;
  if (/^(kube|shoal)-/.test(pattern)) return "names that start with kube- or shoal- are the cluster's own";
  const domain = domains.find((each) => !/^\*\..+\./.test(each) || nameError(each.slice(2), 'subdomain') !== null);
  if (domain !== undefined) return `expected domains such as '*.pr.example.com', not "${domain}"`;
  if (!((quantityMilli(cpus) ?? 0) >= 100)) return `expected at least 0.1 CPUs, not "${cpus}"`;
  const size = [memory, storage].find((each) => !((quantityValue(each) ?? 0) >= 2 ** 26));
  if (size !== undefined) return `expected a size such as 4Gi, of at least 64Mi, not "${size}"`;
  if (previewsMax < 1) return 'the number of previews must be at least 1';
  return lifetimeMs < previewLimits.lifetimeMsMin ? 'the lifetime must be at least 10m' : null;
}

const shared = { domains: listOf(text), storage: text, lifetimeMs: count };
const isTerms = having({ ...shared, pattern: text, previewsMax: count, cpus: text, memory: text });
const isPreview = having({ ...shared, name: text, holder: text, ageMs: count });

/** Of a ServiceAccount. Null if it has none, or they are damaged. */
export function previewTermsOf(account: KubeObject | null): PreviewTerms | null {
  const terms = parsed(account, previewTermsAnnotation);
  return isTerms(terms) && termsError(terms as PreviewTerms) === null ? (terms as PreviewTerms) : null;
}

/** The preview that a Namespace holds. Null unless the Namespace is a preview. */
export function previewOf(namespace: KubeObject | null): Preview | null {
  const preview = parsed(namespace, previewAnnotation);
  return isPreview(preview) && (preview as Preview).name === namespace?.metadata.name ? (preview as Preview) : null;
}

function parsed(object: KubeObject | null, key: string): unknown {
  const json = object?.metadata.annotations?.[key];
  try {
    return json === undefined ? null : JSON.parse(json);
  } catch {
    return null;
  }
}
