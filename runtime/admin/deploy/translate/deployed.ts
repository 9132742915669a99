// Reads back what a deployment has put into a Deployment or a Job.

import { at, listAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import type { ImageConfig } from '../../../../cluster/objects/records/images/image-config.ts';
import type { ProcessLimits } from '../../../../cluster/objects/records/projects/process-limits.ts';

/** What the next deployment needs to know. It is in the workload's own metadata, so that a change restarts no pod. */
export interface Notes {
  /** The file says `network_mode: none`. */
  readonly hasNoNetwork?: boolean | undefined;
  /** Missing if the image couldn't be read. */
  readonly config?: KnownConfig | undefined;
  /** Release 0.4.0 created the service, which is restarted whenever it exits. */
  readonly alwaysRestarts?: true | undefined;
  /** The leader restarts its container when that keeps failing its health check. */
  readonly restartsUnhealthy?: true | undefined;
  readonly replicasAreFromFile?: true | undefined;
  /**
   * The process limits from the compose file. Absent if the cluster didn't support them when the service was deployed.
   */
  readonly limits?: ProcessLimits | undefined;
  /** Set if it is one of Compose's jobs. With `scheduled`, `compose run` may not start it. */
  readonly job?: 'manual' | 'scheduled' | undefined;
  /** The label of the service that it is a `pre_start` hook of. */
  readonly hookOf?: string | undefined;
  /** For a hook: its service must not run meanwhile. */
  readonly stopsService?: true | undefined;
  /** Of the containers and volumes of a service and its hooks, on each of them. */
  readonly startHash?: string | undefined;
  /** Of a Job's spec. */
  readonly hash?: string | undefined;
  /** Where each copied file or folder came from, by its path in the container. Release 0.5.0 noted none. */
  readonly copies?: Readonly<Record<string, string>> | undefined;
  /** Set if copied files keep their original modes and owners. Up to release 0.6.0, the copies were world-readable. */
  readonly keepsModes?: true | undefined;
  /** By name, a hash of each external secret and config. Release 0.9.0 noted none. */
  readonly externals?: Readonly<Record<string, string>>;
  /** Those of the services that use this one's network, and so are further containers of its pod. */
  readonly guests?: Readonly<Record<string, Notes>>;
}

export interface KnownConfig extends ImageConfig {
  /** The image's ID in the Docker that it was pushed from. */
  readonly id?: string;
  /** Set if it was pushed for only one. */
  readonly architecture?: string | undefined;
  /** The numbers of the names that the service uses, by `user:NAME` or `group:NAME`. */
  readonly accounts?: Readonly<Record<string, number>>;
}

export const notesAnnotation = 'shoal.dev/compose';

/**
 * The notes that a deployment has left on a workload. Undefined while a workload's pods are as release 0.4.0 made them.
 */
export function notesOf(workload: unknown): Notes | undefined {
  const text = (at(workload, 'metadata.annotations') as Record<string, string> | undefined)?.[notesAnnotation];
  try {
    return text === undefined ? undefined : ((JSON.parse(text) as Notes | null) ?? {});
  } catch {
    return {};
  }
}

export const containersPath = 'spec.template.spec.containers';
export const volumesPath = 'spec.template.spec.volumes';

export const containerIn = (workload: unknown): unknown => listAt(workload, containersPath)[0];
export const imageIn = (workload: unknown): string => textAt(containerIn(workload), 'image');

export const guestsOf = (workload: unknown): string[] => Object.keys(notesOf(workload)?.guests ?? {});

/** A workload once for each service in its pod, with that service's name, notes and container. */
export function viewsOf<T extends object>(workload: T): T[] {
  const guests = Object.entries(notesOf(workload)?.guests ?? {}),
    containers = listAt(workload, containersPath);
  if (guests.length === 0) return [workload];
  return [
    withAt(workload, containersPath, containers.slice(0, 1)),
    ...guests.map(([name, notes]) => ({
      ...withAt(
        workload,
        containersPath,
        containers.filter((each) => textAt(each, 'name') === name),
      ),
      metadata: { name, annotations: { [notesAnnotation]: JSON.stringify(notes) } },
    })),
  ];
}

/** The mounts of the files that were copied from the user's computer. */
export const copyMountsOf = (workload: unknown): unknown[] =>
  listAt(containerIn(workload), 'volumeMounts').filter((mount) => /^(guest-\d+-)?files$/.test(textAt(mount, 'name')));

export const copyTargetsOf = (workload: unknown): string[] =>
  copyMountsOf(workload).map((mount) => textAt(mount, 'mountPath'));

export interface DataMount {
  readonly target: string;
  /** Empty for a folder of the node. */
  readonly claim: string;
  readonly hostPath: string;
  readonly subPath: string;
  readonly isWritten: boolean;
}

/** The mounts whose data outlives the pod. */
export function dataMountsOf(workload: unknown): DataMount[] {
  const volumes = listAt(workload, volumesPath);
  const mounts = listAt(workload, containersPath).flatMap((container) => listAt(container, 'volumeMounts'));
  return mounts.flatMap((mount) => {
    const volume = volumes.find((each) => textAt(each, 'name') === textAt(mount, 'name'));
    const claim = textAt(volume, 'persistentVolumeClaim.claimName'),
      hostPath = textAt(volume, 'hostPath.path');
    if (claim === '' && hostPath === '') return [];
    const isWritten = at(mount, 'readOnly') !== true;
    return { target: textAt(mount, 'mountPath'), claim, hostPath, subPath: textAt(mount, 'subPath'), isWritten };
  });
}

/** The claims that a workload names, including those that only keep it on the node of a service that mounts them. */
export const claimsNamedBy = (workload: unknown): string[] =>
  listAt(workload, volumesPath).flatMap((each) => textAt(each, 'persistentVolumeClaim.claimName') || []);

/** The paths at which anything is mounted, except the stand-ins that release 0.4.0 gave read-only containers. */
export const mountTargetsOf = (workload: unknown): string[] => {
  const volumes = listAt(workload, volumesPath);
  const isStandIn = (name: string): boolean =>
    volumes.some((each) => textAt(each, 'name') === name && at(each, 'emptyDir') && !textAt(each, 'emptyDir.medium'));
  return listAt(containerIn(workload), 'volumeMounts')
    .filter((mount) => !isStandIn(textAt(mount, 'name')))
    .map((mount) => textAt(mount, 'mountPath'));
};
