// Programs rest on Node's internal bindings, which change between versions. The tests cover one version. On any other,
// the bindings are tried before the first program runs.

import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { messageOf } from '../../../../sdk/environment.ts';
import { BadInput } from '../../../world/artefact.ts';
import { loadScenario } from '../../file/load.ts';
import { withCluster } from './cluster.ts';

const testedMajor = 26;
/** One node is ready long before. */
const clusterStartMs = 5_000;
/** The self-test takes about two simulated seconds. */
const selfTestSecondsMax = 30;

const selfTest = fileURLToPath(
  new URL(`../../../programs/bindings/self-test${extname(import.meta.url)}`, import.meta.url),
);

let checked: Promise<void> | undefined;

/** Rejects with `BadInput` if programs can't run on this Node.js. */
export async function requireWorkingBindings(): Promise<void> {
  if (process.versions.node.startsWith(`${testedMajor}.`)) return;
  checked ??= checkBindings(selfTest);
  await checked;
}

export async function checkBindings(program: string): Promise<void> {
  const lines = await linesOf(program).catch((error: unknown) => [`failed: ${messageOf(error)}`]);
  const failure = lines.find((line) => /^(failed|Uncaught)/.test(line));
  if (failure === undefined && lines.includes('checked')) return;
  throw new BadInput(
    `programs can't run in the simulator on Node.js ${process.version}, whose internals differ; ` +
      `use Node.js ${testedMajor}. The self-test ${failure?.replace(/^Uncaught/, 'threw') ?? 'did not finish'}`,
  );
}

async function linesOf(program: string): Promise<string[]> {
  const spec = { restartPolicy: 'Never', containers: [{ name: 'check', image: 'check' }] };
  const scenario = await loadScenario({ outcomes: 'calm', nodes: [{ count: 1 }], images: [{ program }] });
  return withCluster({ ...scenario, isSelfTest: true }, async (cluster) => {
    const lines: string[] = [];
    cluster.world.pods.events.on('line', ({ text }) => lines.push(text));
    await cluster.sleep(clusterStartMs);
    await cluster.client.apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'check', namespace: 'default' },
      spec,
    });
    for (let second = 0; second < selfTestSecondsMax && !lines.includes('checked'); second += 1)
      await cluster.sleep(1_000);
    return lines;
  });
}
