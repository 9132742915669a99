// Where pods and workloads name their images.

import { at, listAt, textAt, withAt } from '../fields.ts';
import type { KubeObject, PodTemplateSpec } from '../types.ts';

const places = [
  ['initContainers', 'image'],
  ['containers', 'image'],
  ['ephemeralContainers', 'image'],
  ['volumes', 'image.reference'],
] as const;

export const imagesOfSpec = (spec: unknown): string[] =>
  places.flatMap(([field, path]) => listAt(spec, field).flatMap((each) => textAt(each, path) || []));

/** Returns the same object if no image changes. */
export function mapImages<T extends object>(pod: T, change: (image: string) => string): T {
  let next = pod;
  for (const [field, path] of places) {
    const items = listAt(pod, `spec.${field}`);
    const changed = items.map((each) => {
      const image = textAt(each, path),
        wanted = image && change(image);
      return wanted === image ? each : withAt(each as object, path, wanted);
    });
    if (changed.some((each, index) => each !== items[index])) next = withAt(next, `spec.${field}`, changed);
  }
  return next;
}

/** A pod is its own template. Undefined for kinds that make no pods. */
export function podTemplateOf(object: KubeObject): PodTemplateSpec | undefined {
  if (!['v1', 'apps/v1', 'batch/v1'].includes(object.apiVersion)) return undefined;
  const template = at(object, 'spec.template') ?? at(object, 'spec.jobTemplate.spec.template');
  return (object.kind === 'Pod' ? object : template) as PodTemplateSpec | undefined;
}
