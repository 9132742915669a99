// How a trial runs on its hosts: a failure is explained, the results are printed, and whatever was started is cleaned up.

import { setTimeout as sleep } from 'node:timers/promises';
import { printLogs } from '../../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../../e2e/host-cluster.ts';

type Step = () => unknown;

export interface TrialOptions {
  /** Peers on test hosts. A failure prints their logs, and the cluster's problems, volumes, pods and events. */
  readonly cluster?: Pick<HostCluster, 'peers' | 'close'>;
  /** Anything else that the trial runs on, such as machines with the installed package. */
  readonly stage?: { printLogs?(): Promise<void>; close(): Promise<void> };
  /** Prints what else helps to understand a failure. */
  readonly explain?: Step;
  /** Prints the results so far, also after a failure. The cluster is still up. */
  readonly report?: Step;
  readonly beforeClose?: Step;
  readonly afterClose?: Step;
}

/** A broken cluster may never answer, and must still be cleaned up. */
const explainMsMax = 120_000;

/** Takes every step of the ending even if one fails, and then throws the first error. */
export async function runTrial<Result>(options: TrialOptions, body: () => Promise<Result>): Promise<Result> {
  const { cluster, stage, report, beforeClose, afterClose } = options;
  const errors: unknown[] = [];
  let result: Result | undefined;
  try {
    result = await body();
  } catch (error) {
    errors.push(error);
    await explainFailure(options);
  }
  for (const step of [report, beforeClose, () => cluster?.close(), () => stage?.close(), afterClose]) {
    try {
      await step?.();
    } catch (error) {
      errors.push(error);
    }
  }
  for (const later of errors.slice(1)) console.error('While cleaning up:', later);
  if (errors.length > 0) throw errors[0];
  return result as Result;
}

async function explainFailure({ cluster, stage, explain }: TrialOptions): Promise<void> {
  async function print(): Promise<void> {
    if (cluster !== undefined) await printCluster(cluster.peers);
    await stage?.printLogs?.();
    await explain?.();
  }
  const done = new AbortController();
  await Promise.race([print().catch(console.error), sleep(explainMsMax, undefined, { signal: done.signal })]);
  done.abort();
}

/** Asks the first peer that answers. */
async function printCluster(peers: readonly HostPeer[]): Promise<void> {
  printLogs(peers);
  for (const peer of peers) {
    const get = (...args: string[]): Promise<string> => peer.kubectl('get', '--request-timeout=10s', ...args);
    const status = await get('--raw', '/shoal/v1/status').catch(() => null);
    if (status === null) continue;
    console.log(`\n── as ${peer.name} sees it ──\nproblems:`, JSON.parse(status).problems);
    console.log(await get('--raw', '/shoal/v1/volumes').catch(String));
    console.log(await get('pods,pvc,pv,events', '-A', '-o', 'wide').catch(String));
    return;
  }
}
