// Three small machines with two projects, and the site's visitors, who add a row to PostgreSQL with each request.

import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { traefikImage } from '../../../runtime/admin/ingress/images.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs, shoalCommand } from '../../e2e/host-cluster.ts';
import { makeTraefik } from '../acme/traefik.ts';
import { say } from '../guestbook/stage.ts';
import { startSmallMachines } from './machines.ts';

const here = (name) => join(import.meta.dirname, name);
const visitEveryMs = 400;

/** `previous` is the checkout of the release on which the cluster begins. */
export async function openStage(previous) {
  const { machines, router, close } = await startSmallMachines([1_024, 1_024, 4_096]);
  const [shared] = machines;
  const oldCommand = [join(previous, 'runtime/cli/shoal')];
  const peerFlags = ({ dir }) => ['--runtime', 'docker', '--pod-logs-dir', join(dir, 'pod-logs')];
  // The owner's commands run outside the machines' cgroups, and use the second machine, which has no accidents.
  const owner = machines[1];
  const type = (command, words) => owner.ok(['env', `KUBECONFIG=${owner.kubeconfig}`, ...command, ...words]);
  const shoal = (...words) => type(shoalCommand, words);
  const { kubectl } = owner;

  async function begin() {
    await Promise.all([makeImages(machines, router.dir), shared.start([...oldCommand, 'start', ...peerFlags(shared)])]);
    const token = await shared.ok([...oldCommand, 'token', 'create', '--kubeconfig', shared.kubeconfig]);
    for (const each of machines.slice(1))
      await each.start([...oldCommand, 'join', `${shared.ip}:7443`, '--token', token, ...peerFlags(each)]);
    await allReady();
    // The previous release may ask for another version of Traefik.
    const [, oldImage] = /image: (\S+)/.exec(await type(oldCommand, ['ingress', 'enable', '--print']));
    for (const each of machines) await each.ok(['docker', 'tag', traefikImage, oldImage]);
    await type(oldCommand, ['ingress', 'enable']);
    for (const project of ['site', 'careless'])
      await type(oldCommand, ['deploy', '-f', here(`${project}.yaml`), '--yes']);
    await until('the first row', () => request('POST'), patienceMs);
  }

  async function upgradePeers() {
    // A checkout builds its bundle at the first command, which would keep the first peer away for longer than a release.
    await shoal('--version');
    for (const each of machines) {
      say(`upgrading ${each.name}`);
      await each.stop();
      await each.start([join(process.cwd(), 'runtime/cli/shoal'), 'start', ...peerFlags(each)]);
      await allReady();
    }
  }

  const allReady = () =>
    poll('three ready nodes', async () => (await kubectl('get', 'nodes')).match(/ Ready /g)?.length === 3);

  function request(method) {
    const target = ['--resolve', `site.example.test:443:${shared.ip}`, 'https://site.example.test/cgi-bin/rows'];
    return router.ok(['curl', '-sSk', '--fail-with-body', '-m', '20', '-X', method, ...target]);
  }

  /** Runs `step` beside the site's visitors. Returns the rows that they added, their errors, and their longest wait. */
  async function withVisitors(step) {
    const seen = { rows: [], errors: [], longestMs: 0 };
    const calls = [];
    async function visit() {
      const startMs = performance.now();
      try {
        seen.rows.push(await request('POST'));
      } catch ({ message }) {
        seen.errors.push(message.replace(/^.*exited/, 'exited').trim());
        say(`a request ${seen.errors.at(-1)}`);
      }
      seen.longestMs = Math.max(seen.longestMs, Math.round(performance.now() - startMs));
    }
    const visitor = setInterval(() => calls.push(visit()), visitEveryMs);
    await step().finally(() => clearInterval(visitor));
    await Promise.all(calls);
    return seen;
  }

  /** The ids of a service's running containers on a machine. */
  async function containersOf(project, service, machine = shared) {
    const label = [`io.kubernetes.pod.namespace=${project}`, `io.kubernetes.container.name=${service}`];
    return (await machine.docker.listContainers({ filters: { label } })).map(({ Id }) => Id).sort();
  }

  const problems = async () => JSON.parse(await kubectl('get', '--raw', '/shoal/v1/status')).problems;

  return {
    machines,
    shared,
    router,
    shoal,
    kubectl,
    begin,
    upgradePeers,
    withVisitors,
    containersOf,
    problems,
    close,
    storedRows: async () => new Set((await request('GET')).split('\n')),
    /** Runs a script in a container, through its engine, and resolves however the script ends. */
    runIn: (container, script, machine = shared) => machine.run(['docker', 'exec', container, 'sh', '-c', script]),
    async awaitProblem(reason, namespace) {
      const isIt = (each) => each.reason === reason && each.message.includes(namespace);
      const { message } = await poll(`the problem ${reason}`, async () => (await problems()).find(isIt));
      say(`${reason}: ${message}`);
    },
  };
}

/** Waits with pauses between the looks, because each of them starts a program. */
export function poll(what, look) {
  return until(what, async () => (await look().catch(() => undefined)) || sleep(1_000, undefined), 2 * patienceMs);
}

async function makeImages(machines, dir) {
  const root = join(dir, 'image');
  mkdirSync(join(root, 'bin'), { recursive: true });
  execFileSync('gcc', ['-O1', '-static', '-o', join(root, 'bin/careless'), here('careless.c')]);
  copyFileSync('/bin/busybox', join(root, 'bin/busybox'));
  for (const applet of ['sh', 'sleep', 'usleep', 'head', 'rm', 'mkdir', 'nc', 'timeout', 'true'])
    symlinkSync('busybox', join(root, 'bin', applet));
  for (const machine of machines) {
    await machine.ok(['sh', '-ec', 'tar -C "$0" -c . | docker import -c "ENV PATH=/bin" - careless', root]);
    await makeTraefik(machine.docker);
  }
  await machines[1].ok([here('../guestbook/make-postgres.sh')]);
}
