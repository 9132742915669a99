// Reads back what a deployment has put into a Deployment or a Job.

import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { ImageConfig } from '../../../../cluster/objects/records/image-config.ts';

/** What the next deployment needs to know. It is in the workload's own metadata, so that a change restarts no pod. */
export interface Notes {
  /** Missing if the image couldn't be read. */
  readonly config?: KnownConfig | undefined;
  /** Release 0.4.0 created the service, which is restarted whenever it exits. */
  readonly alwaysRestarts?: true | undefined;
  readonly replicasAreFromFile?: true | undefined;
  /** Of a Job's spec. */
  readonly hash?: string | undefined;
}

/** `id` is the image's in the Docker that it was pushed from. */
export type KnownConfig = ImageConfig & { readonly id?: string };

export const notesAnnotation = 'shoal.dev/compose';

/** Undefined while a workload's pods are as release 0.4.0 made them. */
export function notesOf(workload: unknown): Notes | undefined {
  const text = (at(workload, 'metadata.annotations') as Record<string, string> | undefined)?.[notesAnnotation];
  try {
    return text === undefined ? undefined : ((JSON.parse(text) as Notes | null) ?? {});
  } catch {
    return {};
  }
}

export const containerIn = (workload: unknown): unknown => listAt(workload, 'spec.template.spec.containers')[0];
export const imageIn = (workload: unknown): string => textAt(containerIn(workload), 'image');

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
  const volumes = listAt(workload, 'spec.template.spec.volumes');
  return listAt(containerIn(workload), 'volumeMounts').flatMap((mount) => {
    const volume = volumes.find((each) => textAt(each, 'name') === textAt(mount, 'name'));
    const claim = textAt(volume, 'persistentVolumeClaim.claimName'),
      hostPath = textAt(volume, 'hostPath.path');
    if (claim === '' && hostPath === '') return [];
    const isWritten = at(mount, 'readOnly') !== true;
    return { target: textAt(mount, 'mountPath'), claim, hostPath, subPath: textAt(mount, 'subPath'), isWritten };
  });
}

/** Also those that it names only to stay on the node of a service that mounts them. */
export const claimsNamedBy = (workload: unknown): string[] =>
  listAt(workload, 'spec.template.spec.volumes').flatMap(
    (each) => textAt(each, 'persistentVolumeClaim.claimName') || [],
  );

/** The paths at which anything is mounted, except the stand-ins that release 0.4.0 gave read-only containers. */
export const mountTargetsOf = (workload: unknown): string[] => {
  const volumes = listAt(workload, 'spec.template.spec.volumes');
  const isStandIn = (name: string): boolean =>
    volumes.some((each) => textAt(each, 'name') === name && at(each, 'emptyDir') && !textAt(each, 'emptyDir.medium'));
  return listAt(containerIn(workload), 'volumeMounts')
    .filter((mount) => !isStandIn(textAt(mount, 'name')))
    .map((mount) => textAt(mount, 'mountPath'));
};
