// RuntimeClass: a new pod gets the overhead, node selector and tolerations of the class that it names.

import { compareQuantities } from '../../objects/quantity.ts';
import { runtimeClassKey } from '../../objects/kinds/runtime-class.ts';
import type { RuntimeClass } from '../../objects/kinds/runtime-class.ts';
import type { KubeObject, Pod, PodSpec, ResourceList } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { canonicalList } from '../resources/shared/resource-list.ts';
import { sameJson } from '../resources/shared/validate.ts';

export function withRuntimeClass(write: Admission, object: KubeObject): KubeObject | Problem {
  const pod = object as Pod;
  if (!createsPod(write) || !pod.spec.runtimeClassName) return object;
  const found = classOf(write, pod.spec);
  if (found === null) return denied(write, `pod rejected: RuntimeClass "${pod.spec.runtimeClassName}" not found`);
  const spec = { ...pod.spec },
    { nodeSelector = {}, tolerations = [] } = found.scheduling ?? {};
  if (isEmpty(spec.overhead) && found.overhead?.podFixed) spec.overhead = canonicalList(found.overhead.podFixed);
  for (const [key, own] of Object.entries(spec.nodeSelector ?? {})) {
    if (!Object.hasOwn(nodeSelector, key) || nodeSelector[key] === own) continue;
    return denied(
      write,
      `conflict: runtimeClass.scheduling.nodeSelector[${key}] = ${nodeSelector[key]}; ` +
        `pod.spec.nodeSelector[${key}] = ${own}`,
    );
  }
  if (!isEmpty(nodeSelector)) spec.nodeSelector = { ...nodeSelector, ...spec.nodeSelector };
  const added = tolerations.filter((toleration) => !spec.tolerations?.some((own) => sameJson(own, toleration)));
  if (added.length > 0) spec.tolerations = [...(spec.tolerations ?? []), ...added];
  return { ...pod, spec } as Pod;
}

/**
 * Refuses a pod whose overhead differs from its RuntimeClass's. Only the class decides the overhead: neither the client
 * nor a webhook does.
 */
export function checkOverhead(write: Admission): Problem | null {
  if (!createsPod(write)) return null;
  const { spec } = write.object as Pod,
    fixed = classOf(write, spec)?.overhead?.podFixed;
  if (sameAmounts(spec.overhead, fixed)) return null;
  return denied(
    write,
    isEmpty(fixed)
      ? 'pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead'
      : "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead",
  );
}

const createsPod = ({ operation, writing: { route } }: Admission): boolean =>
  operation === 'CREATE' && route.resource.group === '' && route.resource.kind === 'Pod' && route.subresource === '';

const classOf = ({ writing }: Admission, { runtimeClassName: name }: PodSpec): RuntimeClass | null =>
  name ? get<RuntimeClass>(writing.state, runtimeClassKey(name)) : null;

const isEmpty = (map: object = {}): boolean => Object.keys(map).length === 0;

const sameAmounts = (a: ResourceList = {}, b: ResourceList = {}): boolean =>
  Object.keys({ ...a, ...b }).every((name) => compareQuantities(String(a[name]), String(b[name])) === 0);
