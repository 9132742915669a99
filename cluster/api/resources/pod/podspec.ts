// The defaults of a pod's specification, shared by Pod, ReplicaSet and Deployment, and what only a pod itself
// gets. Source: Kubernetes, core/v1 SetDefaults_*, and the admission plugins DefaultTolerationSeconds,
// ServiceAccount and Priority.
//
// What always holds: a default never overwrites what is there, and defaulting twice changes nothing more.

import { limits } from '../../../limits.ts';
import { canonicalQuantity } from '../../../objects/quantity.ts';
import type { Container, EnvVar, PodSpec, Toleration } from '../../../objects/types.ts';
import { defaultVolume } from '../volume-types/list.ts';
import { canonicalList } from '../shared/resource-list.ts';
import type { Loose } from '../shared/validate.ts';
import { defaultPullPolicy } from '../../../objects/values/image-reference.ts';
import { defaultLifecycle } from './pod-lifecycle.ts';
import { canonicalPodResources, withPodRequests } from './pod-resources.ts';

export { canonicalList };
export { qosClass } from '../../../objects/kinds/qos.ts';

type LooseSpec = Loose<PodSpec>;
type LooseContainer = Loose<Container>;
/** A field that `types.ts` does not name, because nothing but its default is ever looked at. */
interface Unnamed { readonly serviceAccount?: string }

/** The defaults of every pod specification, in a template or in a pod. */
export function defaultPodSpec(spec: LooseSpec): LooseSpec {
  const { serviceAccount } = spec as Unnamed;
  // `serviceAccount` is the old name of the field; Kubernetes keeps the two equal.
  const account = spec.serviceAccountName || serviceAccount;
  const names = account ? { serviceAccountName: account, serviceAccount: account } : {};
  const initContainers = spec.initContainers?.map(defaultContainer);
  const ephemeralContainers = spec.ephemeralContainers?.map(defaultContainer);
  return {
    ...spec,
    ...names,
    ...canonicalPodResources(spec),
    ...(spec.containers === undefined ? {} : { containers: spec.containers.map(defaultContainer) }),
    ...(initContainers === undefined ? {} : { initContainers }),
    ...(ephemeralContainers === undefined ? {} : { ephemeralContainers }),
    ...(spec.volumes === undefined ? {} : { volumes: spec.volumes.map(defaultVolume) }),
    restartPolicy: spec.restartPolicy || 'Always',
    terminationGracePeriodSeconds: spec.terminationGracePeriodSeconds ?? 30,
    dnsPolicy: spec.dnsPolicy || 'ClusterFirst',
    schedulerName: spec.schedulerName || 'default-scheduler',
    securityContext: spec.securityContext ?? {},
  };
}

function defaultContainer(container: LooseContainer): LooseContainer {
  const { ports, env, resources } = container;
  return {
    ...container,
    ...defaultLifecycle(container),
    imagePullPolicy: container.imagePullPolicy || defaultPullPolicy(container.image ?? ''),
    ...(ports === undefined ? {} : {
      ports: ports.map((port) => ({ ...port, protocol: port.protocol || 'TCP' } as const)),
    }),
    ...(env === undefined ? {} : { env: env.map(defaultEnv) }),
    resources: {
      ...resources,
      ...(resources?.limits === undefined ? {} : { limits: canonicalList(resources.limits) }),
      ...(resources?.requests === undefined ? {} : { requests: canonicalList(resources.requests) }),
    },
    terminationMessagePath: container.terminationMessagePath || '/dev/termination-log',
    terminationMessagePolicy: container.terminationMessagePolicy || 'File',
  };
}

function defaultEnv(env: Loose<EnvVar>): Loose<EnvVar> {
  const { fieldRef, resourceFieldRef } = env.valueFrom ?? {};
  if (resourceFieldRef !== undefined) {
    const divisor = canonicalQuantity(String(resourceFieldRef.divisor ?? 0));
    return { ...env, valueFrom: { ...env.valueFrom, resourceFieldRef: { ...resourceFieldRef, divisor } } };
  }
  if (fieldRef === undefined) return env;
  const whole = { ...fieldRef, apiVersion: fieldRef.apiVersion || 'v1' };
  return { ...env, valueFrom: { ...env.valueFrom, fieldRef: whole } };
}

/** What a pod gets beyond a template: requests from limits, host ports. */
export function defaultPodOnly(spec: LooseSpec): LooseSpec {
  const complete = (container: LooseContainer): LooseContainer => {
    const requested = withRequests(container);
    return spec.hostNetwork === true ? withHostPorts(requested) : requested;
  };
  return withPodRequests({
    ...spec,
    ...(spec.containers === undefined ? {} : { containers: spec.containers.map(complete) }),
    ...(spec.initContainers === undefined ? {} : { initContainers: spec.initContainers.map(complete) }),
    enableServiceLinks: spec.enableServiceLinks ?? true,
  });
}

/**
 * What Kubernetes' admission gives a pod and its client therefore does not own: an account, a priority, the
 * tolerations of a short outage.
 */
export function admittedPodSpec(spec: LooseSpec, defaultsAccount = true): LooseSpec {
  const account = spec.serviceAccountName || 'default';
  return {
    ...spec, ...defaultsAccount && { serviceAccount: account, serviceAccountName: account }, priority: spec.priority ?? 0,
    preemptionPolicy: spec.preemptionPolicy || 'PreemptLowerPriority',
    tolerations: withOutageTolerations(spec.tolerations ?? []),
  };
}

function withRequests(container: LooseContainer): LooseContainer {
  const limitsGiven = container.resources?.limits;
  if (limitsGiven === undefined) return container;
  const requests = { ...limitsGiven, ...container.resources?.requests };
  return { ...container, resources: { ...container.resources, requests } };
}

/** In the host's network a container port is a host port. */
function withHostPorts(container: LooseContainer): LooseContainer {
  if (container.ports === undefined) return container;
  const ports = container.ports.map((port) => {
    const hostPort = port.hostPort || port.containerPort;
    return hostPort === undefined ? port : { ...port, hostPort };
  });
  return { ...container, ports };
}

const outages = ['node.kubernetes.io/not-ready', 'node.kubernetes.io/unreachable'] as const;

/** A pod that says nothing about an outage of its node tolerates it for `limits.defaultTolerationSeconds`. */
function withOutageTolerations(tolerations: readonly Loose<Toleration>[]): readonly Loose<Toleration>[] {
  const tolerates = (toleration: Loose<Toleration>, key: string): boolean =>
    (!toleration.key || toleration.key === key) && (!toleration.effect || toleration.effect === 'NoExecute');
  const missing = outages.filter((key) => !tolerations.some((one) => tolerates(one, key)));
  return [...tolerations, ...missing.map((key) => ({
    key, operator: 'Exists', effect: 'NoExecute', tolerationSeconds: limits.defaultTolerationSeconds,
  } as const))];
}
