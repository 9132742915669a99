// An experiment as an Indexed Job. A ConfigMap carries the experiment's small files, each pod executes one shard,
// and results come back through the pods' logs, so the cluster needs no shared writable storage.

import { globSync, readFileSync, statSync } from 'node:fs';
import { dirname, isAbsolute, relative, resolve, sep } from 'node:path';
import { BadInput } from '../world/artefact.ts';
import { policyFiles } from './experiment/load.ts';
import type { Experiment } from './experiment/load.ts';
import { labLimits } from './model/limits.ts';
import { sha256 } from '../scenario/csv/read.ts';

export interface JobOptions {
  /** An image with `shoal` on its PATH. */
  readonly image: string;
  readonly shards: number;
  readonly memory: string;
  /** A claim that holds the traces. Without one they must be in the image's /data. */
  readonly dataClaim?: string;
}

export function jobFor(experiment: Experiment, options: JobOptions): { name: string; objects: readonly object[] } {
  const { image, memory, dataClaim } = options,
    shards = Math.min(options.shards, experiment.runs.length);
  const name = `shoal-lab-${sha256(experiment.runs.map(({ id }) => id).join()).slice(0, 8)}`;
  const files = filesOf(experiment),
    metadata = { name };
  const container = {
    name: 'lab',
    image,
    command: ['shoal', 'lab', 'shard', `/lab/${files[0]?.path}`, '--data=/data', `--shards=${shards}`, '--jobs=1'],
    resources: { requests: { cpu: '1', memory }, limits: { memory } },
    volumeMounts: [{ name: 'lab', mountPath: '/lab', readOnly: true }],
  };
  const items = files.map(({ key, path }) => ({ key, path }));
  const volumes: object[] = [{ name: 'lab', configMap: { name, items, defaultMode: 0o555 } }];
  if (dataClaim !== undefined) {
    container.volumeMounts.push({ name: 'data', mountPath: '/data', readOnly: true });
    volumes.push({ name: 'data', persistentVolumeClaim: { claimName: dataClaim, readOnly: true } });
  }
  const spec = {
    completionMode: 'Indexed',
    completions: shards,
    parallelism: shards,
    backoffLimit: 3 * shards,
    // Status 2 is a mistake in the input, which no retry will fix.
    podFailurePolicy: { rules: [{ action: 'FailJob', onExitCodes: { operator: 'In', values: [2] } }] },
    template: {
      spec: { restartPolicy: 'Never', automountServiceAccountToken: false, containers: [container], volumes },
    },
  };
  const binaryData = Object.fromEntries(files.map(({ key, bytes }) => [key, bytes.toString('base64')]));
  const configMap = { apiVersion: 'v1', kind: 'ConfigMap', metadata, binaryData };
  return { name, objects: [configMap, { apiVersion: 'batch/v1', kind: 'Job', metadata, spec }] };
}

/** The experiment first, then its manifests and policies, in their layout below the folder that holds them all. */
function filesOf({ file, spec, points }: Experiment): { key: string; path: string; bytes: Buffer }[] {
  const baseDir = resolve(dirname(file)),
    specs = [spec, ...[...(points?.values() ?? [])].map(({ experiment }) => experiment.spec)];
  const manifests = specs
    .flatMap(({ workloads }) => Object.values(workloads))
    .flatMap((each) => each.manifests)
    .flatMap((path) => {
      if (isAbsolute(path)) throw new BadInput(`${path} would not be found in a pod; make it relative to ${file}`);
      const cwd = resolve(baseDir, path);
      return statSync(cwd).isFile() ? cwd : globSync('*.{yaml,yml,json}', { cwd }).map((name) => resolve(cwd, name));
    });
  const policies = specs
    .flatMap((each) => Object.values(each.policies))
    .flatMap((policy) => policyFiles(policy, baseDir));
  const paths = [...new Set([resolve(file), ...manifests, ...policies])];
  if (paths.reduce((sum, path) => sum + statSync(path).size, 0) > labLimits.jobFilesBytesMax) {
    throw new BadInput("the manifests and policies exceed a ConfigMap's 1 MiB; put large programs on the image's PATH");
  }
  let root = baseDir;
  for (const path of paths) while (relative(root, path).startsWith(`..${sep}`)) root = dirname(root);
  return paths.map((path, i) => ({
    key: `file-${i}`,
    path: relative(root, path).replaceAll(sep, '/'),
    bytes: readFileSync(path),
  }));
}
