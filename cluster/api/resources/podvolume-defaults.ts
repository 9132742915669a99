// The defaults of a pod's volumes. Source: Kubernetes API reference, core/v1 Volume.

import { canonicalQuantity } from '../../objects/quantity.ts';
import type { PersistentVolumeClaim } from '../../objects/storage.ts';
import { defaultFileMode, defaultTokenSeconds } from '../../objects/volumes.ts';
import type { DownwardProjection, Projection, Volume } from '../../objects/volumes.ts';
import type { Loose } from './validate.ts';
import { persistentVolumeClaim } from './volumes.ts';

export function defaultVolume(volume: Loose<Volume>): Loose<Volume> {
  if (Object.keys(volume).every((field) => field === 'name')) return { ...volume, emptyDir: {} };
  const { emptyDir, configMap, secret, downwardAPI, projected, hostPath, ephemeral } = volume;
  const result = { ...volume };
  if (emptyDir?.sizeLimit !== undefined) {
    result.emptyDir = { ...emptyDir, sizeLimit: canonicalQuantity(String(emptyDir.sizeLimit)) };
  }
  if (configMap) result.configMap = withMode(configMap);
  if (secret) result.secret = withMode(secret);
  if (downwardAPI) result.downwardAPI = defaultDownward(withMode(downwardAPI));
  if (projected) result.projected = withMode(projected);
  if (projected?.sources) result.projected = { ...result.projected, sources: projected.sources.map(defaultProjection) };
  if (hostPath) result.hostPath = { ...hostPath, type: hostPath.type ?? '' };
  if (ephemeral?.volumeClaimTemplate) {
    const template = ephemeral.volumeClaimTemplate;
    const { spec } = persistentVolumeClaim.defaults(claimWithSpec(template.spec)) as PersistentVolumeClaim;
    result.ephemeral = { volumeClaimTemplate: { ...template, spec } };
  }
  return result;
}

/** Lets a claim template pass through the rules for claims. */
export const claimWithSpec = (spec: object = {}): PersistentVolumeClaim =>
  ({ metadata: {}, spec }) as PersistentVolumeClaim;

const withMode = <T extends { readonly defaultMode?: number | undefined }>(source: T): T =>
  ({ ...source, defaultMode: source.defaultMode ?? defaultFileMode });

function defaultProjection(projection: Loose<Projection>): Loose<Projection> {
  const { downwardAPI, serviceAccountToken: token } = projection;
  if (downwardAPI) return { ...projection, downwardAPI: defaultDownward(downwardAPI) };
  if (!token) return projection;
  const expirationSeconds = token.expirationSeconds ?? defaultTokenSeconds;
  return { ...projection, serviceAccountToken: { ...token, expirationSeconds } };
}

function defaultDownward<T extends Loose<DownwardProjection>>(source: T): T {
  const items = source.items?.map((item) => {
    const { fieldRef, resourceFieldRef } = item;
    if (fieldRef) return { ...item, fieldRef: { ...fieldRef, apiVersion: fieldRef.apiVersion || 'v1' } };
    if (!resourceFieldRef) return item;
    const divisor = canonicalQuantity(String(resourceFieldRef.divisor ?? '0'));
    return { ...item, resourceFieldRef: { ...resourceFieldRef, divisor } };
  });
  return items === undefined ? source : { ...source, items };
}
