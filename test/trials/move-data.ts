// 5 GiB move into a volume and out again, with less than 200 MB in the command's memory. Needs root, Docker, Docker
// Compose and 11 GiB of free disk. An argument sets another number of GiB.

import { createCipheriv, createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { extract, pack } from 'tar-stream';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const mebibytes = Number(process.argv[2] ?? 5) * 1024;
const cluster = await startHostCluster({ lans: [0] });
const { shoal, write } = projectFolder(cluster.peer(1), cluster.peer(1).kubeconfig, 'large');

async function measured(
  args: readonly string[],
  work: (child: ReturnType<typeof shoal.spawn>) => Promise<unknown>,
): Promise<void> {
  const child = shoal.spawn('data', ...args),
    startMs = performance.now();
  let peakBytes = 0;
  const timer = setInterval(() => {
    const status = child.exitCode === null ? readFileSync(`/proc/${child.pid}/status`, 'utf8') : '';
    peakBytes = Math.max(peakBytes, Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0) * 1024);
  }, 100);
  child.stderr?.pipe(process.stderr);
  const [[code]] = await Promise.all([once(child, 'exit'), work(child)]).finally(() => clearInterval(timer));
  console.log(
    `${args[0]}: ${Math.round((performance.now() - startMs) / 1000)} s, at most ${Math.round(peakBytes / 1e6)} MB`,
  );
  assert.is(code, 0);
  assert.ok(peakBytes > 0 && peakBytes < 200e6, 'the memory of the command');
}

await runTrial({ cluster }, async () => {
  const services = { app: { image: busybox, volumes: ['data:/data'] } };
  write({ 'compose.yaml': { services, volumes: { data: { 'x-shoal': { size: `${mebibytes + 1024}Mi` } } } } });
  const [sent, received] = [createHash('sha1'), createHash('sha1')];
  function* noise(): Generator<Buffer> {
    const cipher = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)),
      zeros = Buffer.alloc(2 ** 20);
    for (let count = 0; count < mebibytes; count++) {
      const chunk = cipher.update(zeros);
      sent.update(chunk);
      yield chunk;
    }
  }
  await measured(['import', 'data', '-'], ({ stdin }) => {
    const archive = pack(),
      entry = archive.entry({ name: 'large', size: mebibytes * 2 ** 20 }, () => archive.finalize());
    return Promise.all([pipeline(noise(), entry), pipeline(archive, stdin ?? process.stdout)]);
  });
  await measured(['export', 'data', '-'], async ({ stdout }) => {
    const entries = extract();
    stdout?.pipe(entries);
    for await (const entry of entries) for await (const chunk of entry) received.update(chunk);
  });
  assert.is(received.digest('hex'), sent.digest('hex'));
});
