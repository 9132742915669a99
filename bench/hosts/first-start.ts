// Times `npm start` from an empty directory until its page answers and it says what to try next, and then its Ctrl-C.
// It takes turns with Docker Compose, which starts the same three containers without a cluster.
//
//     npm run bench first-start -- [PEERS…]
//
// VERBOSE shows when each line of the output came. Needs root, Docker and Compose.

import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { projectFolder } from '../../test/e2e/compose/desk.ts';
import { shoalCommand } from '../../test/e2e/host-cluster.ts';
import { startHosts } from '../../test/e2e/hosts.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { median, printTable, ratio, sizeFrom, spread } from '../figures.ts';

const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1, 3, 10];
const stage = await startHosts({ lans: [0] });
const [host] = stage.all;
const secondsSince = (startMs: number): number => (performance.now() - startMs) / 1000;
const show = (seconds: number): string => seconds.toFixed(1);

async function timeShoal(peers: number, dir: string): Promise<[start: number, stop: number]> {
  const startMs = performance.now();
  const child = host.spawn([...shoalCommand, 'dev', '--hello', '--peers', `${peers}`, '--dir', join(host.dir, dir)]);
  const closed = once(child, 'close');
  const lines: string[] = [];
  const { promise: started, resolve } = Promise.withResolvers<void>();
  for (const stream of [child.stdout, child.stderr])
    createInterface(stream).on('line', (line) => {
      lines.push(`${show(secondsSince(startMs))} ${line}`);
      if (line.includes('Try next')) resolve();
    });
  await Promise.race([started, closed]);
  const start = secondsSince(startMs);
  if (!child.kill('SIGINT')) throw new Error(lines.join('\n'));
  await closed;
  if (process.env['VERBOSE']) console.log(lines.join('\n'));
  return [start, secondsSince(startMs) - start];
}

/** Shoal has left the image in the engine. */
async function timeCompose(): Promise<[start: number, stop: number]> {
  const { compose, write } = projectFolder(host, '', 'hello');
  write({ 'compose.yaml': { services: { hello: { image: 'shoal.dev/hello:1', scale: 3, ports: ['8080'] } } } });
  const startMs = performance.now();
  await compose.ok('up', '--wait');
  const start = secondsSince(startMs);
  await compose.ok('down');
  return [start, secondsSince(startMs) - start];
}

await runTrial({ stage }, async () => {
  const rows: string[][] = [];
  for (const peers of sizes) {
    const rounds: number[][][] = [];
    for (let round = 0; round < sizeFrom('ROUNDS', 3); round += 1)
      rounds.push([await timeShoal(peers, `dev-${peers}-${round}`), await timeCompose()]);
    for (const [at, step] of ['start', 'stop'].entries()) {
      const [ours, theirs] = [0, 1].map((side) => rounds.map((round) => round[side][at]));
      rows.push([`${peers}`, step, spread(ours, show), spread(theirs, show), ratio(median(ours), median(theirs))]);
    }
  }
  printTable('Seconds', ['Peers', '', 'Shoal', 'Compose', 'Ratio'], rows);
});
