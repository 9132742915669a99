// `npm run sim -- job`: a swarm for a whole cluster, as an Indexed Job on any Kubernetes. Each pod takes
// its part of the seeds by its index. What always holds: it prints and applies nothing; every seed is in one
// part and in one only.

import { Command, Option } from 'commander';
import { stringify } from 'yaml';
import { packageVersion } from '../world/artefact.ts';
import { drawFlags, drawText, integer, range, workersOption } from './options.ts';
import type { DrawFlags } from './options.ts';
import { partsMax, partVariable } from './swarm.ts';

interface CampaignFlags extends DrawFlags {
  readonly seeds: readonly [number, number];
  readonly shards: number;
  readonly parallelism: number;
  readonly image: string;
  readonly name: string;
  readonly jobs: number;
}

const seedsDefault = [1, 100_000] as const;
/** Of one worker: what a run of five peers needs, and some. */
const cpuMilliPerWorker = 1_000, memoryMiPerWorker = 1_024;
/** Exit codes that running again would only repeat: a failure was found, the flags are wrong. */
const finalExitCodes = [1, 2] as const;
/** Other ends, as of a node that is drained, are tried again so often. */
const retriesPerIndex = 3;

export function campaignCommand(): Command {
  return drawFlags(new Command('job')
    .description('print an Indexed Job that runs a swarm on any Kubernetes')
    .addOption(new Option('--seeds <a..b>', 'range of seeds, inclusive')
      .argParser(range).default(seedsDefault, seedsDefault.join('..')))
    .option('--shards <n>', 'number of shards; each runs in one pod', integer(1, partsMax), 100)
    .option('--parallelism <n>', 'number of pods that run at once', integer(1, partsMax), 10)
    .option('--image <image>', 'container image whose working directory is a checkout', `shoal:${packageVersion().slice(1)}`)
    .option('--name <name>', 'name of the Job', 'shoal-sim')
    .option(...workersOption))
    .action((flags: CampaignFlags) => { process.stdout.write(manifestText(flags)); });
}

export function manifestText(flags: CampaignFlags): string {
  return [
    `# Runs seeds ${flags.seeds.join('..')} in ${flags.shards} parts: kubectl apply -f this.`,
    '# Needs Kubernetes 1.29 or later. Build the image in a checkout:',
    '#     FROM node:26-slim',
    '#     WORKDIR /shoal',
    '#     COPY . .',
    '#     RUN npm ci --omit=dev --ignore-scripts',
    `# Which parts failed: kubectl get job ${flags.name} -o jsonpath='{.status.failedIndexes}'`,
    `# What failed in them: kubectl logs -l batch.kubernetes.io/job-name=${flags.name} --prefix --tail -1`,
    '# For totals and coverage of rare states, pipe those logs into: npm run sim -- collect -',
    stringify(manifest(flags), { lineWidth: 0 }),
  ].join('\n');
}

function manifest(flags: CampaignFlags): unknown {
  const { name, shards: completions, parallelism, image, seeds, jobs: workers } = flags;
  const cpu = `${workers * cpuMilliPerWorker}m`, memory = `${workers * memoryMiPerWorker}Mi`;
  return {
    apiVersion: 'batch/v1', kind: 'Job', metadata: { name },
    spec: {
      completionMode: 'Indexed', completions, parallelism: Math.min(parallelism, completions),
      // One part that fails ends no other.
      backoffLimitPerIndex: retriesPerIndex, maxFailedIndexes: completions,
      podFailurePolicy: {
        rules: [
          { action: 'FailIndex', onExitCodes: { operator: 'In', values: [...finalExitCodes] } },
          { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget' }] },
        ],
      },
      template: {
        spec: {
          restartPolicy: 'Never',
          containers: [{
            name: 'sim', image,
            command: [
              'node', 'sim/main.ts', 'swarm', '--seeds', seeds.join('..'), '--shards', String(completions),
              '--jobs', String(workers), '--keep-going', '--marks',
              ...drawText(flags).split(' ').filter(Boolean),
            ],
            env: [{
              name: partVariable,
              valueFrom: {
                fieldRef: { fieldPath: 'metadata.annotations[\'batch.kubernetes.io/job-completion-index\']' },
              },
            }],
            resources: { requests: { cpu, memory } },
          }],
        },
      },
    },
  };
}
