// Runs stand-ins on a real cluster, several at a time, and prints each verdict.

import { realCluster } from '../clusters/real.ts';
import type { StandIn } from './stand-in.ts';

/** Returns the failures. */
export async function runStandIns(kubeconfig: string, picked: readonly StandIn[], parallel: number): Promise<string[]> {
  const cluster = await realCluster(kubeconfig);
  const failures: string[] = [];
  async function runEach(queue: Iterable<StandIn>): Promise<void> {
    for (const { name, run } of queue) {
      try {
        await run(cluster);
        console.log(`passed  ${name}`);
      } catch (error) {
        failures.push(`${name}\n        ${error.message}`);
        console.log(`failed  ${failures.at(-1)}`);
      }
    }
  }
  await runEach(picked.filter(({ serial }) => serial));
  const others = picked.filter(({ serial }) => !serial).values();
  await Promise.all(Array.from({ length: parallel }, () => runEach(others)));
  return failures;
}
