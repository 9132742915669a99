// `shoal compose run -v`. A volume or a folder of data is mounted. Any other path is lent: its files are copied into the
// pod before the command, and those that the command has written are copied back.

import { isAbsolute, posix, resolve } from 'node:path';
import { at, fieldsOf, listAt, textAt, withAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { moverImage } from '../../engines/images/archive.ts';
import { folderOf } from '../deploy/changes/nested-claims.ts';
import { sourceAnnotation } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { cleanPath, isBelow, machinePath, pathFrom } from '../deploy/translate/paths.ts';
import { loanOf, receiver, sender } from './lent-files.ts';
import type { Loan } from './lent-files.ts';
import type { LiveProject } from './project.ts';

export interface RunMount {
  /** An absolute path, the name of a volume, or empty. */
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
}

/** Reads the argument of `run -v`. Null unless it is `[SOURCE:]TARGET[:OPTIONS]`. */
export function parseRunMount(text: string): RunMount | null {
  const [, source = '', target, options = 'rw'] =
    /^(?:((?:[a-z]:\\)?[^:]+):)?(\/[^:]*)(?::([^:]+))?$/i.exec(text) ?? [];
  const words = options.split(',');
  if (
    target === undefined ||
    cleanPath(target) === '/' ||
    !words.every((word) => /^(r[ow]|[zZ]|cached|delegated|consistent)$/.test(word))
  )
    return null;
  const isPath = source.startsWith('.') || isAbsolute(source);
  return { source: isPath ? resolve(source) : source, target: cleanPath(target), readOnly: words.includes('ro') };
}

export function withRunMounts(
  pod: Manifest,
  asked: readonly RunMount[],
  { namespace, name: project, file, compose }: LiveProject,
  claims: readonly KubeObject[],
): { manifest: Manifest; loans: Loan[] } {
  const volumes = [...listAt(pod, 'spec.volumes')],
    mounts: Record<string, unknown>[] = [],
    loans: Loan[] = [];
  const folders = claims
    .filter((claim) => compose !== null && folderOf(claim) !== undefined)
    .map((claim) => ({ claim: claim.metadata.name, path: resolve(compose?.directory ?? '', folderOf(claim) ?? '') }))
    .sort((a, b) => b.path.length - a.path.length);

  for (const { source, target, readOnly } of asked) {
    function mount(claimName: string | undefined, mountPath: string, subPath = ''): string {
      const known = volumes.find((each) => claimName && at(each, 'persistentVolumeClaim.claimName') === claimName),
        name = textAt(known, 'name') || `run-${volumes.length}`;
      if (known === undefined)
        volumes.push({ name, ...(claimName ? { persistentVolumeClaim: { claimName } } : { emptyDir: {} }) });
      mounts.push({ name, mountPath, readOnly, subPath: subPath || undefined });
      return name;
    }
    if (source === '') mount(undefined, target);
    else if (isAbsolute(source)) {
      const holder = folders.find(({ path }) => path === source || isBelow(source, path)),
        inner = folders.filter(({ path }) => isBelow(path, source));
      if (holder !== undefined) mount(holder.claim, target, pathFrom(holder.path, source));
      else if (machinePath.test(source) && (process.cwd() === '/' || pathFrom(process.cwd(), source).startsWith('..')))
        throw new Error(`${source} belongs to this machine, and would have to be copied; name a folder of your own`);
      else {
        const loan = loanOf(
          source,
          readOnly,
          inner.map(({ path }) => pathFrom(source, path)),
        );
        loans.push({ ...loan, volume: mount(undefined, target, loan.file) });
      }
      for (const { claim, path } of inner) mount(claim, posix.join(target, pathFrom(source, path)));
    } else {
      const names = [file?.volumes?.[source]?.name, source, `${project}_${source}`];
      const claim =
        claims.find(({ metadata }) =>
          names.includes(/^(?:volume|external):(.*)/.exec(metadata.annotations?.[sourceAnnotation] ?? '')?.[1] ?? ''),
        ) ?? claims.find(({ metadata }) => names.includes(metadata.name));
      if (claim === undefined)
        throw new Error(`${namespace} has no volume ${source}; mount it in the file, or write a folder as ./${source}`);
      mount(claim.metadata.name, target);
    }
  }

  const own = fieldsOf(listAt(pod, 'spec.containers')[0]),
    kept = listAt(own, 'volumeMounts').filter(
      (each) => !mounts.some(({ mountPath }) => mountPath === cleanPath(textAt(each, 'mountPath'))),
    );
  // Each ends when it gets a byte of input, or when its client is gone.
  const helper = (name: string): object => ({
    name,
    image: moverImage.name,
    args: ['gate', '/mover', 'tidy', '/lent'],
    stdin: true,
    stdinOnce: true,
    securityContext: { runAsUser: 0 },
    volumeMounts: loans.map(({ volume }) => ({ name: volume, mountPath: `/lent/${volume}` })),
  });
  const spec = {
    ...fieldsOf(at(pod, 'spec')),
    volumes,
    initContainers: [...listAt(pod, 'spec.initContainers'), ...(loans.length > 0 ? [helper(receiver)] : [])],
    containers: [
      { ...own, volumeMounts: [...kept, ...mounts] },
      ...(loans.some((each) => !each.readOnly) ? [helper(sender)] : []),
    ],
  };
  return { manifest: withAt(pod, 'spec', spec), loans };
}
