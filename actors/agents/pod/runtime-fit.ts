// Which pods a node's container runtime can and may run. The scheduler and the kubelet both ask.

import { sysctlNamespace } from '../../../cluster/objects/values/sysctls.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import type { Verdict } from './context.ts';
import { needsIsolation, securityOf } from './security.ts';
import { needsProfile } from './profiles.ts';
import { capabilitiesOf, engineFeaturesAnnotation, noRuntime } from '../../../cluster/ports/engine-capabilities.ts';
import type { EngineFeature } from '../../../cluster/ports/engine-capabilities.ts';
import { hollowImage } from '../../../cluster/state/images/spare-images.ts';

type Labels = Readonly<Record<string, string>> | undefined;

export const runtimeLabel = 'shoal.dev/runtime';

/** `docker` or `process`. */
export function runtimeOf(nodeInfo: Labels): string | undefined {
  return /^([a-z]+):\/\//.exec(nodeInfo?.['containerRuntimeVersion'] ?? '')?.[1];
}

/** The nodes of `npm run bench workers` only pretend to run containers. A taint alone wouldn't keep every pod away. */
export const hollow = { runtime: 'hollow', image: hollowImage } as const;

const hostImage = /^shoal\.dev\/host(:|$)/;
const builtinImage = /^shoal\.dev\/(hello|sandbox):1$/;

/** Whether the process runtime can run the image. Such an image has no files of an application. */
export const isProcessImage = (image: string): boolean => hostImage.test(image) || builtinImage.test(image);

/** A process has the peer's access to the host, which only the `privileged` level allows. */
export const allowsHostAccess = (namespaceLabels: Labels): boolean =>
  (namespaceLabels?.['pod-security.kubernetes.io/enforce'] ?? 'privileged') === 'privileged';

/** Why the runtime is unfit for the pod, as a clause that follows "which". Null if it is fit. */
export function runtimeMismatch(
  runtime: string | undefined,
  pod: Pick<Pod, 'spec'>,
  namespaceLabels: Labels,
): string | null {
  const containers = [...(pod.spec.initContainers ?? []), ...pod.spec.containers];
  const capabilities = capabilitiesOf(runtime);
  if (runtime === noRuntime) return 'runs no pods';
  if (runtime === hollow.runtime && containers.some(({ image }) => image !== hollow.image))
    return "runs only a benchmark's pods";
  if (!capabilities.hostPrograms && containers.some(({ image }) => hostImage.test(image))) {
    return "can't run programs of the host (shoal.dev/host)";
  }
  if (!capabilities.isolation && !allowsHostAccess(namespaceLabels)) return "the namespace's PodSecurity level forbids";
  if (!capabilities.images && containers.some(({ image }) => !isProcessImage(image))) {
    return "can't run container images (start Docker on the node)";
  }
  if (!capabilities.runtimeHandlers && pod.spec.runtimeClassName) return 'has no handlers for a RuntimeClass';
  if (capabilities.isolation) return null;
  if (containers.some(({ volumeDevices }) => volumeDevices?.length)) return "can't attach raw block volumes";
  const isConfined = containers.some(
    (container) => needsProfile(pod, container) || needsIsolation(securityOf(pod, container)),
  );
  return isConfined || pod.spec.securityContext?.sysctls?.length ? "can't apply a security context" : null;
}

/** The kubelet's check, which also covers pods that name their node. Other mismatches show as waiting reasons. */
export function runtimeRejection(runtime: string | undefined, pod: Pod, namespaceLabels: Labels): Verdict | null {
  if (runtime === noRuntime) return { reason: 'NoRuntime', message: 'This node has no container runtime.' };
  const { isolation } = capabilitiesOf(runtime);
  if (!isolation && !allowsHostAccess(namespaceLabels)) {
    return {
      reason: 'PodSecurity',
      message:
        'This node runs pods as processes with access to the host, which the PodSecurity level of namespace ' +
        `"${pod.metadata.namespace}" forbids. Use a node with Docker.`,
    };
  }
  const sysctl = pod.spec.securityContext?.sysctls?.find(({ name }) => !isolation || sysctlNamespace(name) === null);
  if (sysctl === undefined) return null;
  return { reason: 'SysctlForbidden', message: `forbidden sysctl: "${sysctl.name}" would affect the whole node` };
}

const featureWords = {
  PodLevelResources:
    "can't limit a pod's containers together (needs Docker or containerd, and a peer that runs as root)",
  RecursiveReadOnlyMounts: "can't make mounts recursively read-only (needs Docker 25 or containerd 2, and Linux 5.12)",
  UserNamespaces: "can't give a pod a user namespace (needs containerd 2 and Linux 6.3)",
} as const satisfies Partial<Record<EngineFeature, string>>;

export function neededFeatures({ spec }: Pick<Pod, 'spec'>): (keyof typeof featureWords)[] {
  const containers = [...(spec.initContainers ?? []), ...spec.containers],
    needed: (keyof typeof featureWords)[] = [];
  // A single container gets the pod's limits as its own.
  if (containers.length > 1 && Object.keys(spec.resources?.limits ?? {}).length > 0) needed.push('PodLevelResources');
  if (containers.some(({ volumeMounts }) => volumeMounts?.some((mount) => mount.recursiveReadOnly === 'Enabled'))) {
    needed.push('RecursiveReadOnlyMounts');
  }
  if (spec.hostUsers === false) needed.push('UserNamespaces');
  return needed;
}

/** The features that the node's engine reports. Undefined for a node that doesn't say, which is offered every pod. */
export const featuresOfNode = ({ metadata }: Node): readonly string[] | undefined =>
  metadata.annotations?.[engineFeaturesAnnotation]?.split(',');

/** Like `runtimeMismatch`, for what a node has found out about its engine. */
export function featureMismatch(features: readonly string[] | undefined, pod: Pick<Pod, 'spec'>): string | null {
  const missing = features && neededFeatures(pod).find((feature) => !features.includes(feature));
  return missing === undefined ? null : featureWords[missing];
}

export function featureRejection(features: readonly string[] | undefined, pod: Pod): Verdict | null {
  const mismatch = featureMismatch(features, pod);
  return mismatch === null
    ? null
    : { reason: 'PodFeatureUnsupported', message: `This node's container runtime ${mismatch}.` };
}
