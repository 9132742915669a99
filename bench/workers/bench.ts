// `npm run bench workers`: hundreds of hollow workers on real sockets, judged by Kubernetes' objectives.

import { parseArgs } from 'node:util';
import { present } from '../../cluster/assert.ts';
import { confirmed } from '../../runtime/client/ask.ts';
import { startCluster } from '../../test/e2e/cluster.ts';
import { endWithUs } from '../../test/ending.ts';
import { printTable } from '../figures.ts';
import { openApi } from '../kubernetes/api.ts';
import type { Api } from '../kubernetes/api.ts';
import { faults } from './faults.ts';
import { loads } from './loads.ts';
import type { Note } from './loads.ts';
import { columns, measure } from './measure.ts';
import { freeSubnets, newRunId, removeRun, startRun, statusOf } from './run.ts';
import type { Run } from './run.ts';
import { prepareStage } from './stage.ts';
import type { Stage } from './stage.ts';

const usage = `usage: npm run bench workers -- [--kubeconfig FILE [--yes | --remove RUN]] [PHASE...]
  on any cluster:       join=NODES service=REPLICAS rollout pods=COUNT idle=SECONDS lose=PERCENT
  without --kubeconfig: kill-leader freeze=SECONDS restart throttle=CORES`;
const phaseShape =
  /^(rollout|kill-leader|restart|(join|service|pods|idle|lose|freeze)=[1-9]\d*|throttle=(?=.*[1-9])\d+(\.\d+)?)$/;
const usualLoads = ['join=250', 'idle=10', 'service=250', 'rollout', 'pods=100'],
  usualFaults = ['kill-leader', 'freeze=30', 'restart', 'lose=10'];

interface Step {
  readonly title: string;
  readonly name: keyof typeof loads | keyof typeof faults;
  readonly size: number;
}

const isFault = (name: string): name is keyof typeof faults => name in faults;

export async function benchWorkers(args: string[]): Promise<void> {
  await start(args).catch((error: Error) => {
    console.error(error.message);
    process.exitCode = 2;
  });
  // A phase that has failed may leave timers and watches.
  process.exit();
}

async function start(args: string[]): Promise<void> {
  const options = {
    kubeconfig: { type: 'string' },
    yes: { type: 'boolean' },
    remove: { type: 'string' },
    help: { type: 'boolean' },
  } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true }),
    { kubeconfig, remove } = values;
  if (values.help) return console.log(usage);
  const titles =
    positionals.length > 0 ? positionals : [...usualLoads, ...(kubeconfig === undefined ? usualFaults : [])];
  const steps = titles.map((title): Step => {
    const [name = '', size] = title.split('=');
    if (!phaseShape.test(title) || (kubeconfig !== undefined && isFault(name)))
      throw new Error(`can't run "${title}"\n${usage}`);
    return { title, name: name as Step['name'], size: Number(size) };
  });
  if (remove !== undefined && (kubeconfig === undefined || !/^[0-9a-f]{6}$/.test(remove)))
    throw new Error("--remove needs --kubeconfig, and the six characters after 'hollow-' in the nodes' names");
  if (kubeconfig === undefined) return onOwnCluster(steps);
  const api = await openApi(kubeconfig);
  if (remove !== undefined) return removeRun(remove, api);
  if (await mayJoin(api, steps, values.yes === true)) await onNamedCluster(kubeconfig, api, steps);
}

async function onOwnCluster(steps: readonly Step[]): Promise<void> {
  const cluster = await startCluster({ peers: 3, runtime: 'process' });
  ignoreRepeatedSignals();
  let isMet = false;
  try {
    const stage = await prepareStage(cluster),
      run = await startRun(newRunId(), stage.api);
    await perform(steps, run, stage).finally(run.fleet.stop);
    isMet = !process.exitCode;
  } finally {
    for (const peer of isMet ? [] : cluster.peers) console.error(`\n── ${peer.name} ──\n${peer.log()}`);
    await Promise.all(cluster.peers.map((peer) => peer.kill()));
    await cluster.close();
  }
}

async function mayJoin(api: Api, steps: readonly Step[], isConfirmed: boolean): Promise<boolean> {
  const { members } = await statusOf(api),
    free = await freeSubnets(api);
  // A lost node keeps its subnet.
  let nodes = 0,
    live = 0;
  for (const { name, size } of steps) {
    if (name === 'lose') live -= Math.min(live, Math.ceil((live * size) / 100));
    if (name === 'join' && size > live) [nodes, live] = [nodes + size - live, size];
  }
  if (nodes > free) {
    throw new Error(
      `${nodes} hollow workers need a pod subnet each, and ${free} are free; ` +
        'join fewer, or append a range to clusterCIDR in the ConfigMap kube-system/shoal-network',
    );
  }
  console.log(
    `This joins ${nodes} hollow workers to the cluster of ${members.map(({ name }) => name).join(', ')}. They take ${nodes} of its ` +
      `${free} free pod subnets, and their load may slow it down. They are removed at the end.`,
  );
  if (!isConfirmed && !process.stdin.isTTY) throw new Error('nothing was changed; pass --yes to go ahead');
  return isConfirmed || confirmed('Go ahead?');
}

async function onNamedCluster(kubeconfig: string, api: Api, steps: readonly Step[]): Promise<void> {
  const id = newRunId();
  console.log(
    `If this process is killed, clean up with: npm run bench workers -- --kubeconfig ${kubeconfig} --remove ${id}`,
  );
  const starting = startRun(id, () => api);
  let removal: Promise<void> | undefined;
  async function remove(): Promise<void> {
    const run = await starting.catch(() => null);
    await removeRun(id, await openApi(kubeconfig)).finally(run?.fleet.stop);
    console.log('The hollow workers, their token and their namespace are removed.');
  }
  const close = (): Promise<void> => (removal ??= remove());
  endWithUs({ close: () => close().catch(console.error), kill() {} });
  ignoreRepeatedSignals();
  await starting.then((run) => perform(steps, run, null)).finally(close);
}

async function perform(steps: readonly Step[], run: Run, stage: Stage | null): Promise<void> {
  const rows: string[][] = [];
  // An interrupted run shows its figures too.
  const print = (): void => printTable('Hollow workers', columns, rows);
  process.once('exit', print);
  try {
    for (const { title, name, size } of steps) {
      console.log(title);
      const act = (note: Note): Promise<unknown> =>
        isFault(name) ? faults[name](present(stage, 'our own cluster'), run, size, note) : loads[name](run, size, note);
      rows.push(await measure({ title, name, isFault: isFault(name), perform: act }, run, stage, report));
    }
  } finally {
    process.off('exit', print);
    print();
  }
  console.log(process.exitCode ? '\nAn objective was missed.' : '\nAll objectives were met.');
}

/** The first signal starts the clean-up. npm passes on what the terminal has sent already, which would cut that short. */
function ignoreRepeatedSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => {});
}

function report(text: string, isMet = true): void {
  console.log(`  ${isMet ? '' : 'MISSED: '}${text}`);
  if (!isMet) process.exitCode = 1;
}
