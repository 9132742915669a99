// Docker fills an empty volume with what the image has at its mount point, including the owner. A Job does that here.
// An init container would keep an image that has no shell from ever starting.

import { claimName } from './claims.ts';
import { hashOf, metadataOf } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { notesAnnotation } from './deployed.ts';
import { claimVolumesOf, isNamed, volumeMountOf } from './mounts.ts';
import { placementOf } from './placement.ts';

export interface Seed {
  readonly job: Manifest;
  readonly claims: readonly string[];
}

const root = '/shoal-volumes';
const script = `i=0
for path; do
  if [ -d "$path" ] && files=$(ls -A ${root}/$i) && [ -z "$files" ]; then cp -a "$path/." ${root}/$i || exit; fi
  i=$((i + 1))
done`;

export function seedOf(context: ServiceContext, workload: string): Seed | undefined {
  const { name, project, service, surroundings } = context;
  const mounts = (service.volumes ?? []).filter((mount) => isNamed(mount) && mount.volume?.nocopy !== true);
  if (mounts.length === 0) return undefined;
  const container = {
    name: 'seed',
    image: surroundings.imageOf(name),
    command: ['/bin/sh', '-c', script, 'seed', ...mounts.map(({ target }) => target)].map((word) =>
      word.replaceAll('$', '$$$$'),
    ),
    securityContext: { runAsUser: 0 },
    volumeMounts: mounts.map((mount, index) => volumeMountOf({ ...mount, target: `${root}/${index}` })),
  };
  const spec = {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    ...placementOf(context),
    containers: [container],
    volumes: claimVolumesOf(context),
  };
  return {
    job: {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: {
        ...metadataOf(context),
        name: `${workload}-seed`,
        annotations: { [notesAnnotation]: JSON.stringify({ hash: hashOf(spec) }) },
      },
      spec: { backoffLimit: 0, template: { spec } },
    },
    claims: mounts.map(({ source = '' }) => claimName(project, source)),
  };
}
