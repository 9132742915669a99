// Computes the weights by which namespaces share a busy node's processor.
//
// A namespace gets what its pods request, and an equal part of what nobody requests. The kernel divides that among its
// pods by their own weights. Those are corrected where services that request nothing would crowd out a request.

import { cpuShares, milliOfShares } from '../../../cluster/objects/values/cgroup-values.ts';
import type { CgroupSetting, TenantCgroup } from '../../../cluster/ports/namespace-cgroups.ts';
import { sum } from '../../../cluster/sum.ts';

export interface PodDemand {
  readonly requestMilli: number;
  /** The sum of its containers' weights, which for a deployed service is more than the request. */
  readonly weightMilli: number;
  /** From 0 to 1: how much of an equal part it asks for. Less than 1 only with a lower `cpu_shares`. */
  readonly claim: number;
}

export interface Tenant extends Pick<TenantCgroup, 'path' | 'namespace'> {
  /** `wasScaled`: the pod's weight has been set here before, so it must be set back too. */
  readonly pods: readonly (PodDemand & { readonly path: string; readonly wasScaled?: boolean })[];
  /** False if it is known to be idle. Only a pod of an earlier release can be. */
  readonly isBusy: boolean;
}

/** The kernel's default weight, which an equal part has if possible. A namespace without requests then needs no change. */
const equalPartWeight = 100;
const weightMax = 10_000;
/** A fully requested node still leaves the others this share, so that they slow down and don't hang. */
const restShareMin = 0.02;

export function cpuSettings(all: readonly Tenant[], capacityMilli: number): CgroupSetting[] {
  // A namespace's cgroup is empty for a moment before its next pod starts, and keeps its weight meanwhile.
  const tenants = all.filter(({ pods }) => pods.length > 0);
  const namespaces = Map.groupBy(tenants, ({ namespace }) => namespace);
  const claimOf = (groups: readonly Tenant[]): number => Math.min(1, total(groups, 'claim'));
  const restMilli = Math.max(capacityMilli - total(tenants, 'requestMilli'), capacityMilli * restShareMin);
  const partMilli = restMilli / Math.max(1, sum([...namespaces.values()].map(claimOf)));

  const shares = [...namespaces.values()].flatMap((groups) => {
    // Pods of an earlier release are beside their namespace's cgroup, so they divide its part among those that run.
    const busyCount = Math.max(1, groups.filter(({ isBusy }) => isBusy).length);
    return groups.map((tenant) => {
      const spareMilli = partMilli * Math.min(claimOf([tenant]), claimOf(groups) / busyCount);
      return { tenant, spareMilli, milli: total([tenant], 'requestMilli') + spareMilli };
    });
  });
  const scale = Math.min(equalPartWeight / partMilli, weightMax / Math.max(...shares.map(({ milli }) => milli)));
  return shares.flatMap(({ tenant, spareMilli, milli }) => [
    { path: tenant.path, weight: Math.max(1, Math.round(milli * scale)) },
    ...podSettings(tenant, spareMilli),
  ]);
}

/** Scales the pods' requests up until the weight beyond them stands for no more than the namespace's spare part. */
function podSettings({ path, pods }: Tenant, spareMilli: number): CgroupSetting[] {
  const excessOf = ({ weightMilli, requestMilli }: PodDemand): number => Math.max(0, weightMilli - requestMilli);
  const factor = Math.max(1, sum(pods.map(excessOf)) / Math.max(1, spareMilli));
  const milliOf = (pod: PodDemand): number => pod.requestMilli * factor + excessOf(pod);
  const scale = Math.min(1, milliOfShares(cpuShares(Infinity)) / Math.max(...pods.map(milliOf)));
  const differs = (pod: PodDemand): boolean => pods.length > 1 && factor > 1 && (pod.requestMilli > 0 || scale < 1);
  return pods
    .filter((pod) => pod.path !== path && (pod.wasScaled === true || differs(pod)))
    .map((pod) => ({ path: pod.path, cpuShares: cpuShares(milliOf(pod) * scale) }));
}

const total = (tenants: readonly Tenant[], key: keyof PodDemand): number =>
  sum(tenants.flatMap(({ pods }) => pods.map((pod) => pod[key])));
