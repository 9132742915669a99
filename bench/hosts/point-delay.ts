// Measures how long `shoal deploy` is delayed by taking a restore point (a snapshot of the project's volumes), on one
// host with a volume of random data. Needs root and Docker.
//
//     npm run bench point-delay -- [MEGABYTES…]

import { loadavg } from 'node:os';
import { join } from 'node:path';
import { busybox } from '../../test/docker.ts';
import { projectFolder } from '../../test/e2e/compose/desk.ts';
import { shoalCommand, startHostCluster } from '../../test/e2e/host-cluster.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';

const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100];
const cluster = await startHostCluster({ lans: [0] });
const host = cluster.peer(1);

async function measure(className: string, megabytes: number): Promise<string> {
  const { shoal, write } = projectFolder(host, host.kubeconfig, `${className}-${megabytes}`);
  const app = {
    image: busybox,
    command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
    restart: 'always',
    volumes: ['data:/data'],
  };
  const volumes = { data: { 'x-shoal': { class: className, size: `${Math.ceil(megabytes * 1.1) + 100}Mi` } } };
  write({ 'compose.yaml': { services: { app }, volumes } });
  await shoal.ok('up', '-d');
  for (let done = 0; done < megabytes; done += 500) {
    const fill = `busybox dd if=/dev/urandom of=/data/${done} bs=1000000 count=${Math.min(500, megabytes - done)} conv=fsync`;
    await shoal.ok('exec', '-T', 'app', 'sh', '-c', fill);
  }
  const migrate = { image: busybox, command: ['sh', '-c', 'true'] };
  const waiting = { ...app, depends_on: { migrate: { condition: 'service_completed_successfully' } } };
  write({ 'compose.yaml': { services: { app: waiting, migrate }, volumes } });
  const { code, stdout, stderr } = await shoal.run(['up', '-d']);
  const outcome = /(Took the|Going on while the) restore point.*/.exec(stdout + stderr);
  if (code !== 0 || outcome === null) throw new Error(stdout + stderr);
  return outcome[0];
}

await runTrial({ cluster }, async () => {
  const key = join(host.dir, 'key');
  await host.ok([...shoalCommand, 'backup', 'keygen', key]);
  const destination = ['--repository', join(host.dir, 'repository'), '--key-file', key];
  await host.ok([...shoalCommand, 'backup', 'schedule', ...destination, '--now', '--kubeconfig', host.kubeconfig]);
  for (const megabytes of sizes) {
    for (const className of ['local', 'replicated']) {
      const result = await measure(className, megabytes);
      console.log(`${className}, ${megabytes} MB, load ${loadavg()[0]?.toFixed(1)}: ${result}`);
    }
  }
});
