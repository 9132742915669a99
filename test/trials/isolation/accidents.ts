// The careless project's accidents. Each checks what Shoal did about it, and leaves the machine as it found it.

import { readFileSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { say } from '../guestbook/stage.ts';
import { poll } from './stage.ts';

const spin = "timeout 12 sh -c 'while :; do :; done'";
/** Appends 4 MiB about twelve times a second to descriptor 3. */
const append = 'while head -c 4194304 /dev/zero >&3; do usleep 70000; done; sleep 20';

const appOf = ({ containersOf }) => poll('the careless app', async () => (await containersOf('careless', 'app'))[0]);

async function calm(stage) {
  const taints = () => stage.kubectl('get', 'node', 'host-1', '-o', 'jsonpath={.spec.taints}');
  await poll('the end of all pressure', async () => (await taints()) === '');
  await appOf(stage);
}

export async function closedNamespace({ containersOf, kubectl, machines, router, runIn, shared }) {
  const [near] = await containersOf('careless', 'worker');
  const [far] = await containersOf('careless', 'distant', machines[1]);
  const connect = 'nc -w 2 db.site 5432 -e true';
  async function reach() {
    const tries = await Promise.all([runIn(near, connect), runIn(far, connect, machines[1])]);
    return tries.map(({ code }) => code === 0).join();
  }
  await kubectl('label', '--overwrite', 'namespace', 'site', 'shoal.dev/closed=false');
  await poll('an open database', async () => (await reach()) === 'true,true');
  await kubectl('label', '--overwrite', 'namespace', 'site', 'shoal.dev/closed=incoming');
  await poll('a closed database', async () => (await reach()) === 'false,false');
  for (const { ip } of machines) await router.ok(['curl', '-sSf', '-m', '10', `http://${ip}:9080/cgi-bin/rows`]);
  const [web] = await containersOf('site', 'web');
  assert.is((await runIn(web, 'nc -w 5 kubernetes.default 443 -e true', shared)).code, 0, 'the API');
  await kubectl('annotate', 'namespace', 'site', 'shoal.dev/open-to=careless');
  await poll('a database that is open to the listed project', async () => (await reach()) === 'true,true');
  await kubectl('annotate', 'namespace', 'site', 'shoal.dev/open-to-');
}

async function sendCrowd({ router }, { ip }, path, count) {
  const crowd = [process.execPath, join(import.meta.dirname, 'crowd.ts')];
  return JSON.parse(await router.ok([...crowd, ip, 'careless.example.test', path, String(count)]));
}

/** No accident: the default bound must leave room for this on the machine of 4 GiB. */
export async function manySockets(stage) {
  // Traefik needs two descriptors for each, and inherits this computer's limit.
  const descriptors = Number(/^Max open files +\d+ +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))[1]);
  const wanted = Math.min(10_000, Math.floor(descriptors / 2) - 50);
  const { turnedAway, sockets } = await sendCrowd(stage, stage.machines[2], '/socket', wanted);
  say(`${sockets} WebSockets are open, and ${turnedAway} were turned away`);
  assert.is(sockets, wanted);
}

export async function hungSite(stage) {
  const { turnedAway } = await sendCrowd(stage, stage.shared, '/report', 6_000);
  say(`${turnedAway} of 6000 visitors were turned away`);
  assert.ok(turnedAway > 2_000);
  await stage.awaitProblem('TooManyOpenRequests', 'careless');
}

export async function busyReplicas({ containersOf, runIn, shared }) {
  const [db] = await containersOf('site', 'db');
  const workers = await containersOf('careless', 'worker');
  // As many loops as the computer has cores, so that the site could use its whole part.
  const loops = [db, db, ...workers, ...workers].map((container) => runIn(container, spin));
  const used = () => [[db], workers].map((ids) => ids.reduce((sum, id) => sum + shared.cpuOf(id), 0));
  await sleep(6_000);
  const before = used();
  await sleep(4_000);
  const [own, others] = used().map((now, index) => now - before[index]);
  await Promise.all(loops);
  const percent = Math.round((100 * own) / (own + others));
  say(`beside five busy replicas, the database got ${percent}% of the two projects' processor time`);
  assert.ok(percent >= 30);
}

/** Starts a script in the careless app, and waits until its node has stopped that container. */
async function runUntilStopped(stage, script) {
  const app = await appOf(stage);
  // Docker may never end an attached `exec` whose container is killed.
  await stage.shared.ok(['docker', 'exec', '--detach', app, 'sh', '-c', script]);
  await poll('the app to be stopped', async () => !(await stage.containersOf('careless', 'app')).includes(app));
}

export async function memoryLeak(stage) {
  await runUntilStopped(stage, 'careless leak');
  await calm(stage);
}

export async function processLeak(stage) {
  await runUntilStopped(stage, 'careless forks');
  await stage.awaitProblem('ProcessLimitReached', 'careless');
  await calm(stage);
}

/** Runs a script that fills the disk. The app must restart although no room is made. Then cleans up as the manual says. */
async function fillDisk(stage, script) {
  await runUntilStopped(stage, `cd /data; ${script}`);
  await stage.awaitProblem('DiskWriterStopped', 'careless');
  const { bavail, bsize, ffree } = statfsSync(stage.shared.dir);
  say(`${Math.round((bavail * bsize) / 2 ** 20)} MiB and ${ffree} inodes are free`);
  await appOf(stage);
  const project = ['compose', '-f', join(import.meta.dirname, 'careless.yaml')];
  await stage.shoal(...project, 'run', '--rm', '--no-deps', '--entrypoint', 'sh', 'app', '-c', 'rm -rf /data/*');
  await calm(stage);
}

/** No accident: a copy that is written at full speed, leaves little room, and is deleted again. */
export async function compaction(stage) {
  const app = await appOf(stage);
  const { bavail, bsize } = statfsSync(stage.shared.dir);
  const mib = Math.floor((bavail * bsize) / 2 ** 20) - 60;
  const script = `dd if=/dev/zero of=/data/copy bs=1M count=${mib} && sleep 2 && rm /data/copy`;
  await stage.shared.ok(['docker', 'exec', app, 'sh', '-c', script]);
  assert.is(await appOf(stage), app);
  await calm(stage);
}

export const growingClaim = (stage) => fillDisk(stage, `exec 3>export; ${append}`);

export const deletedLog = (stage) => fillDisk(stage, `exec 3>log; rm log; ${append}`);

export const smallFiles = (stage) =>
  fillDisk(
    stage,
    'mkdir carts; n=0; while true >carts/$n; do n=$((n + 1)); [ $((n % 200)) != 0 ] || usleep 50000; done',
  );
