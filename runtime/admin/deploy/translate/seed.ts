// Docker fills an empty volume with what the image has at its mount point, including the owner. A Job does that here.

import { isProcessImage } from '../../../../actors/agents/pod/runtime-fit.ts';
import { claimName } from './claims.ts';
import { hashOf, mayUseShoal, metadataOf, unlessEmpty } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { notesAnnotation } from './deployed.ts';
import { gpuAnnotationOf } from './gpus.ts';
import { claimVolumesOf, isNamed, volumeMountOf } from './mounts.ts';
import { moverInstaller, moverMount, moverPath, moverVolume } from './mover.ts';
import { placementOf } from './placement.ts';

export interface Seed {
  readonly job: Manifest;
  readonly claims: readonly string[];
  readonly needsShell: boolean;
}

const root = '/shoal-volumes';
/** For plain Kubernetes, which lacks the mover. The marker tells an interrupted copy from a volume in use. */
const script = `while [ $# -gt 0 ]; do
  if [ -d "$1" ] && files=$(ls -A "$2") && [ -z "$files" -o -e "$2/.shoal-seed" ]; then
    : >"$2/.shoal-seed" && cp -a "$1/." "$2" && rm "$2/.shoal-seed" || exit
  fi
  shift 2
done`;

export function seedOf(context: ServiceContext, workload: string): Seed | undefined {
  const { name, project, service, surroundings } = context;
  const mounts = (service.volumes ?? []).filter(
    (mount) => isNamed(mount) && mount.volume?.nocopy !== true && !project.volumes?.[mount.source ?? '']?.driver_opts,
  );
  if (mounts.length === 0) return undefined;
  // There is nothing to copy, and a node without a container engine couldn't run the Job.
  if (isProcessImage(surroundings.imageOf(name))) return undefined;
  const needsShell = !mayUseShoal(surroundings);
  const program = needsShell ? ['/bin/sh', '-c', script] : [moverPath],
    pairs = mounts.flatMap(({ target }, index) => [target, `${root}/${index}`]);
  const container = {
    name: 'seed',
    image: surroundings.imageOf(name),
    command: [...program, 'seed', ...pairs].map((word) => word.replaceAll('$', '$$$$')),
    securityContext: { runAsUser: 0 },
    terminationMessagePolicy: 'FallbackToLogsOnError',
    volumeMounts: [
      ...mounts.map((mount, index) => volumeMountOf({ ...mount, target: `${root}/${index}` })),
      moverMount,
    ],
  };
  const spec = {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    ...placementOf(context),
    initContainers: needsShell ? undefined : [moverInstaller],
    containers: [container],
    volumes: [...claimVolumesOf(context), moverVolume],
  };
  const metadata = unlessEmpty({ annotations: unlessEmpty(gpuAnnotationOf(context)) });
  return {
    job: {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: {
        ...metadataOf(context),
        name: `${workload}-seed`,
        annotations: { [notesAnnotation]: JSON.stringify({ hash: hashOf(spec) }) },
      },
      spec: { backoffLimit: 0, template: { metadata, spec } },
    },
    claims: mounts.map(({ source = '' }) => claimName(project, source)),
    needsShell,
  };
}
