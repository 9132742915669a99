// Where a service may run, and the devices of its node.

import { cdiNamePattern } from '../../../../cluster/objects/kinds/gpu-requests.ts';
import { devicesAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { volumeGroupOf, volumesOf } from './claims.ts';
import { needsShoal, managedByLabel, manager, mayUseShoal, objectName, serviceLabel, unlessEmpty } from './context.ts';
import type { ServiceContext } from './context.ts';
import { deviceEntriesOf, isGpuFile } from './gpu-keys.ts';
import type { DeviceEntry } from './gpu-keys.ts';
import { hasTiedGpuFiles } from './gpus.ts';
import type { ComposeService } from './project.ts';
import { isGlobal } from './project.ts';

export const hostnameLabel = 'kubernetes.io/hostname';

/** Shoal keeps the pods of a claim on one node by itself. The pod affinity is for manifests that are taken elsewhere. */
export function placementOf(context: ServiceContext, podAntiAffinity?: object): object {
  const { service, project, surroundings } = context;
  const [os, asked] = service.platform?.split('/') ?? ['linux'];
  if (os !== 'linux')
    context.refuse('platform', `nodes run only Linux images, not ${service.platform}; remove the service`);
  for (const text of constraintsOf(service).filter((each) => requirementOf(each) === null))
    context.refuse(
      'deploy.placement',
      `expected node.hostname, node.labels.NAME, node.role or node.platform.arch with == or !=, not "${text}"`,
    );
  if (constraintsOf(service).some((text) => requirementOf(text)?.length === 0))
    context.warn('deploy.placement', 'node.role is ignored: every node runs services');
  const sharers = Object.entries(project.services)
    .filter(([, other]) => volumesOf(other).some((volume) => volumesOf(service).includes(volume)))
    .map(([name]) => objectName(name));
  const labelSelector = {
    matchLabels: { [managedByLabel]: manager },
    matchExpressions: [{ key: serviceLabel, operator: 'In', values: sharers }],
  };
  const preference = { weight: 100, podAffinityTerm: { topologyKey: hostnameLabel, labelSelector } };
  // Whichever service starts first decides where a shared volume is, so each obeys the constraints of all.
  const group = volumeGroupOf(project, service);
  const bound = Object.entries(project.services).filter(([, other]) =>
    volumesOf(other).some((each) => group.includes(each)),
  );
  const architecture =
    asked ??
    [context.name, ...bound.map(([name]) => name)]
      .map((name) => surroundings.configOf?.(name)?.architecture)
      .find(Boolean);
  const matchExpressions = [...new Set([service, ...bound.map(([, other]) => other)].flatMap(constraintsOf))].flatMap(
    (text) => requirementOf(text) ?? [],
  );
  return {
    nodeSelector: architecture && { [archLabel]: kubernetesArchitecture(architecture) },
    affinity: unlessEmpty({
      nodeAffinity: unlessEmpty(matchExpressions) && {
        requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] },
      },
      podAffinity:
        surroundings.isPortable && sharers.length > 1
          ? { preferredDuringSchedulingIgnoredDuringExecution: [preference] }
          : undefined,
      podAntiAffinity,
    }),
  };
}

/** The one node that the service is tied to. */
export const nodeOf = (service: ComposeService): string | undefined =>
  constraintsOf(service)
    .flatMap((text) => requirementOf(text) ?? [])
    .find(({ key, operator }) => key === hostnameLabel && operator === 'In')?.values[0];

/** Whether the service's nodes are known, so that it can use their files and devices. */
export const hasNodeFiles = (service: ComposeService): boolean => isGlobal(service) || nodeOf(service) !== undefined;

export const tieAdvice = 'tie the service to a node with deploy.placement.constraints: [node.hostname == NAME]';

/** The pod's annotation for its devices other than GPUs, and the volume that allows them. */
export function devicesOf(context: ServiceContext): { annotations: object; volumes: object[] } {
  const isGpu = ({ source, text }: DeviceEntry): boolean =>
    cdiNamePattern.test(source) || (isGpuFile(text) && !hasTiedGpuFiles(context, context.name));
  const devices = deviceEntriesOf(context.service).flatMap((entry) => (isGpu(entry) ? [] : entry.text));
  for (const entry of devices)
    if (!/^\/dev\/[^:,]+:\/[^:,]+:[rwm]{1,3}$/.test(entry) || entry.includes('..'))
      context.refuse('devices', `expected a device such as /dev/ttyUSB0:/dev/ttyUSB0:rw, not "${entry}"`);
  if (devices.length === 0) return { annotations: {}, volumes: [] };
  const isOnEveryNode = devices.every((entry) => /^\/dev\/(net\/tun|fuse):/.test(entry));
  if (!hasNodeFiles(context.service) && !isOnEveryNode)
    context.refuse('devices', `devices belong to one node; ${tieAdvice}`);
  else if (!mayUseShoal(context.surroundings)) context.refuse('devices', needsShoal);
  return {
    annotations: { [devicesAnnotation]: devices.join(',') },
    volumes: [{ name: 'devices', hostPath: { path: '/dev', type: 'Directory' } }],
  };
}

const archLabel = 'kubernetes.io/arch';
const architectures = new Map([
  ['x86_64', 'amd64'],
  ['aarch64', 'arm64'],
]);
/** Docker also uses the kernel's names. */
export const kubernetesArchitecture = (name: string): string => architectures.get(name) ?? name;

const labelsOfAttributes = new Map([
  ['node.hostname', hostnameLabel],
  ['node.platform.arch', archLabel],
  ['node.platform.os', 'kubernetes.io/os'],
]);

const constraintsOf = ({ deploy }: ComposeService): readonly string[] => deploy?.placement?.constraints ?? [];

/** Null if it isn't understood. Swarm's roles mean nothing where every node does the same work. */
function requirementOf(text: string): { key: string; operator: string; values: string[] }[] | null {
  const [, attribute = '', sign, value = ''] = /^\s*([^\s=!]+)\s*(==|!=)\s*(\S+)\s*$/.exec(text) ?? [];
  if (attribute.toLowerCase() === 'node.role') return [];
  const key = labelsOfAttributes.get(attribute.toLowerCase()) ?? /^node\.labels\.(.+)/i.exec(attribute)?.[1];
  if (key === undefined) return null;
  const values = [
    key === archLabel ? kubernetesArchitecture(value) : key === hostnameLabel ? value.toLowerCase() : value,
  ];
  return [{ key, operator: sign === '==' ? 'In' : 'NotIn', values }];
}
