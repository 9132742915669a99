// A service's GPUs: the resource of its container, and the annotation that takes its pod to a node that has them.

import { canonicalText } from '../../../../cluster/canonical.ts';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import { cardCountOf } from '../../../../cluster/objects/records/nodes/gpu-fit.ts';
import {
  gpuNeedsAnnotation,
  parseGpuNeeds,
  sharedGpuResource,
  usesGpu,
} from '../../../../cluster/objects/kinds/gpu-requests.ts';
import type { GpuNeed } from '../../../../cluster/objects/kinds/gpu-requests.ts';
import type { PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { devicesAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { volumeGroupOf, volumesOf } from './claims.ts';
import { lackOf, liveWorkloadOf, mayUse, objectName, unlessEmpty } from './context.ts';
import type { Findings, ServiceContext } from './context.ts';
import { containerIn } from './deployed.ts';
import { deviceEntriesOf, gpuAsksOf, isGpuFile } from './gpu-keys.ts';
import type { GpuAsk } from './gpu-keys.ts';
import { networkOwnerOf } from './project.ts';

const silent: Findings = { refuse: () => undefined, warn: () => undefined };

/** The limits of the service's container. Only this function reports on the service's keys. */
export function gpuLimitsOf(context: ServiceContext): Record<string, string> {
  const { service, surroundings } = context;
  if (![undefined, 'runc', 'nvidia'].includes(service.runtime))
    context.refuse(
      'runtime',
      'this needs a RuntimeClass; remove it, or add it to the manifests of `shoal deploy --print` and apply those yourself',
    );
  const asks = asksOf(context, context.name, context);
  const [first] = asks;
  if (first === undefined) return {};
  if (surroundings.isPortable) context.warn(first.key, `only a Shoal cluster offers ${sharedGpuResource}`);
  else if (!mayUse(surroundings, 'gpus')) context.refuse(first.key, lackOf('gpus'));
  const forNvidia = asks.filter(({ need }) => need.nvidia !== undefined);
  const ways = new Set(forNvidia.map(({ need }) => typeof need.nvidia));
  if (ways.has('number') && ways.has('object') && !ways.has('string'))
    context.refuse(forNvidia[0]?.key ?? first.key, 'ask either for a number of GPUs or for certain ones, not for both');
  return { [sharedGpuResource]: String(cardCountOf(merged(asks).nvidia) || 1) };
}

/** The key that asks for the service's GPU. Undefined if it gets none. */
export const gpuKeyOf = (context: ServiceContext): string | undefined => asksOf(context, context.name, silent)[0]?.key;

/** The order of an update. Unless the file names one, two copies are taken to be too much for a card's memory. */
export function stopsFirst(context: ServiceContext): boolean {
  const order = context.service.deploy?.update_config?.order;
  if (order !== undefined) return order === 'stop-first';
  return gpuKeyOf(context) !== undefined || deviceEntriesOf(context.service).some(({ text }) => isGpuFile(text));
}

/** Whichever service starts first decides where a shared volume is, so each carries the needs of all. */
export function gpuAnnotationOf(context: ServiceContext): Record<string, string> {
  const { project } = context;
  const services = Object.entries(project.services);
  const needs = services.flatMap(([name]) => {
    const asks = asksOf(context, name, silent);
    return asks.length === 0 ? [] : [[name, merged(asks)] as const];
  });
  if (needs.length === 0) return {};
  const podOf = (name: string): string => networkOwnerOf(project.services[name] ?? {}) ?? name;
  const group = volumeGroupOf(project, context.service);
  const bound = services.filter(([, other]) => volumesOf(other).some((volume) => group.includes(volume)));
  const pods = [context.name, ...bound.map(([name]) => name)].map(podOf);
  const together = needs.flatMap(([name, need]) => (pods.includes(podOf(name)) ? [[objectName(name), need]] : []));
  return together.length === 0 ? {} : { [gpuNeedsAnnotation]: canonicalText(Object.fromEntries(together)) };
}

/**
 * Whether /dev/dri and /dev/kfd are handed over like any other device of the service's one node. A service that release
 * 0.11.0 deployed keeps that, so it isn't restarted. So does a new one on a node whose device is virtual, or only
 * drives a display.
 */
export function hasTiedGpuFiles({ surroundings, project }: ServiceContext, name: string): boolean {
  if (surroundings.isPortable) return false;
  if (!mayUse(surroundings, 'gpus')) return true;
  const live = fieldsOf(at(liveWorkloadOf(surroundings, name), 'spec.template.metadata.annotations'));
  const { constraints = [] } = project.services[name]?.deploy?.placement ?? {};
  const [node] = constraints.flatMap((text) => /^\s*node\.hostname\s*==(.*)$/i.exec(text)?.[1]?.trim() ?? []);
  if (node === undefined) return false;
  if (live[gpuNeedsAnnotation] === undefined && surroundings.gpuFilesOn?.(node)?.length === 0) return true;
  return /(^|,)\/dev\/(kfd|dri(\/\w+)?\/?):/.test(String(live[devicesAnnotation] ?? ''));
}

function asksOf(context: ServiceContext, name: string, findings: Findings): GpuAsk[] {
  const { project, surroundings } = context;
  const asks = gpuAsksOf(project.services[name] ?? {}, surroundings.configOf?.(name), findings);
  return asks.filter(({ need }) => need.files === undefined || !hasTiedGpuFiles(context, name));
}

function merged(asks: readonly GpuAsk[]): GpuNeed {
  const needs = asks.map(({ need }) => need);
  const all = (pick: (need: GpuNeed) => readonly string[] | undefined): string[] | undefined =>
    unlessEmpty([...new Set(needs.flatMap((need) => pick(need) ?? []))]);
  const count = Math.max(0, ...needs.map(({ nvidia }) => (typeof nvidia === 'number' ? nvidia : 0)));
  const some = all(({ nvidia }) => (typeof nvidia === 'object' ? nvidia : undefined)) ?? (count || undefined);
  return {
    nvidia: needs.some(({ nvidia }) => nvidia === 'all') ? 'all' : some,
    files: all(({ files }) => files),
    cdi: all(({ cdi }) => cdi),
  };
}

/** The annotation of a pod that joins two services, from those of their own pods. */
export function gpuNeedsOfBoth(...both: readonly (Readonly<Record<string, unknown>> | undefined)[]): object {
  const needs = both.flatMap((each) => Object.entries(parseGpuNeeds(String(each?.[gpuNeedsAnnotation] ?? '{}')) ?? {}));
  return needs.length === 0 ? {} : { [gpuNeedsAnnotation]: canonicalText(Object.fromEntries(needs)) };
}

/** Whether the workload's pods get a GPU. */
export function runsOnGpu(workload: unknown): boolean {
  const template = at(workload, 'spec.template') as PodTemplateSpec | undefined;
  return template !== undefined && usesGpu(template);
}

/** The annotations of a helper pod that must go where the workload's pods may. */
export function gpuPlacementOf(workload: unknown): Record<string, string> {
  const needs = fieldsOf(at(workload, 'spec.template.metadata.annotations'))[gpuNeedsAnnotation];
  return typeof needs === 'string' ? { [gpuNeedsAnnotation]: needs } : {};
}

/** The limits of a helper pod that the workload's quota must admit. It needs no GPU, and so no working driver. */
export function limitsWithoutGpu(workload: unknown): object | undefined {
  const { [sharedGpuResource]: _, ...limits } = fieldsOf(at(containerIn(workload), 'resources.limits'));
  return unlessEmpty(limits);
}
