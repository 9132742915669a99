// Runs common CLI commands over real HTTP against a simulated cluster, and kills the leader at each of their writes.

import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { imageConfigOf } from '../../cluster/objects/records/images/image-config.ts';
import { list } from '../../cluster/state/query.ts';
import { withProjectLock } from '../../runtime/admin/deploy/live/lock.ts';
import { openReleases } from '../../runtime/admin/deploy/releases/release-store.ts';
import { askCluster } from '../../runtime/admin/deploy/surroundings.ts';
import { translate } from '../../runtime/admin/deploy/translate/translate.ts';
import { schedule } from '../../runtime/cli/backup/backup-schedule.ts';
import { down, restart, start, stop } from '../../runtime/cli/compose/lifecycle.ts';
import { ps } from '../../runtime/cli/compose/ps.ts';
import { deploy } from '../../runtime/cli/deploy/deploy.ts';
import { release } from '../../runtime/admin/deploy-steps/release.ts';
import { createToken, deleteToken, rotateKeys } from '../../runtime/cli/membership/token.ts';
import { status } from '../../runtime/cli/status.ts';
import { computer, runOn } from '../../runtime/client/computer.ts';
import { endpointOf } from '../../runtime/client/kubeconfig.ts';
import { tokenKeysObject } from '../../runtime/peer/authority.ts';
import { simNetworkConfig } from '../../sim/world/ports/pod-network.ts';
import { accepted, calmPlan, createScene, isReady } from './world.ts';

function ask(scene, { method, url, headers }, body) {
  const [path, query = ''] = url.split('?');
  let answer;
  scene.world.request(
    scene.leader().number,
    { method, path, query, headers, body: body.length === 0 ? null : body },
    { answer: (given) => (answer = given), broken() {} },
  );
  scene.until(`${method} ${path}`, () => answer !== undefined, 60_000);
  return answer;
}

function killLeader(scene) {
  scene.strike({ kind: 'crash', peers: [scene.leader().number], forMs: 500 });
  scene.pass(1_000);
  scene.until('a new leader', () => scene.leader() !== null, 60_000);
}

/**
 * Runs `work` against a cluster whose leader is killed 'before' or 'after' (`moment`) each distinct write. All three
 * addresses in the kubeconfig lead to the current leader, so a command always talks to the peer that is killed.
 */
async function withDyingLeaders(moment, work) {
  const founding = [tokenKeysObject(), simNetworkConfig];
  const nodes = [1, 2, 3].map((n) => ({ name: `peer-${n}`, voter: true, config: { founding } }));
  const scene = createScene(calmPlan(1, 3, { formed: true }), { nodes });
  scene.form();
  const fatal = new Set();
  let commands = 0;
  const applied = [];
  const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    // The simulated clock stands still while a watch is open, so the commands must poll.
    if (request.url.includes('watch=true')) return response.writeHead(403).end();
    const body = await buffer(request);
    const isWrite = request.method !== 'GET' && !`${request.url}${body}`.includes('dryRun');
    // Kill the leader only once for each kind of write to the project's lock, because all commands lock in the same
    // way.
    const isLock = request.url.includes('/leases');
    const detail = isLock ? body.includes('"holderIdentity":""') : `${commands} ${body}`;
    // A repeated write has a higher fence.
    const key = `${request.method} ${request.url.replace(/.projectFence=.*/, '')} ${detail}`;
    const dies = !fatal.has(key) && (isWrite || request.url === '/shoal/v1/status');
    const answer = dies && moment === 'before' ? null : ask(scene, request, body);
    if (isWrite && answer?.status < 300) applied.push(request.url);
    if (!dies) return response.writeHead(answer.status).end(answer.body);
    fatal.add(key);
    killLeader(scene);
    return response.destroy();
  });
  server.prependListener('request', (request) => (request.url = request.url.replace(/^\/\w+/, '')));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dir = mkdtempSync(join(tmpdir(), 'shoal-leader-dies-'));
  const kubeconfig = join(dir, 'kubeconfig');
  writeFileSync(kubeconfig, JSON.stringify(kubeconfigFor(server.address().port)));

  /** Runs a command, and resolves to its output. */
  async function run(command) {
    commands += 1;
    let printed = '';
    const print = (text) => (printed += `${text}\n`);
    const out = { write: (text) => (printed += text) };
    const simulated = {
      ...computer(),
      nowMs: scene.nowMs,
      sleep: async (ms) => scene.pass(ms),
      // Without its timer, the project's lock is renewed only before writes.
      every: () => () => {},
      console: { log: print, error: print },
      process: Object.assign(new EventEmitter(), { stdin: {}, stdout: out, stderr: out }),
    };
    await runOn(simulated, command);
    return printed;
  }
  try {
    await work({ scene, run, applied, flags: { kubeconfig, anyCluster: true, projectName: 'default', yes: true } });
  } finally {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  }
}

function kubeconfigFor(port) {
  const names = ['a', 'b', 'c'];
  const clusterAt = (name) => ({ server: `http://127.0.0.1:${port}/${name}`, 'certificate-authority-data': 'AAAA' });
  return {
    'current-context': 'a',
    contexts: names.map((name) => ({ name, context: { cluster: name, user: 'admin' } })),
    clusters: names.map((name) => ({ name, cluster: clusterAt(name) })),
    users: [{ name: 'admin', user: { 'client-certificate-data': 'AAAA', 'client-key-data': 'AAAA' } }],
  };
}

/** Does what `shoal deploy` does after it has read the compose file and resolved the images. */
function deployVersion(version, flags) {
  const services = {
    migrate: { restart: 'no', environment: { SIM_EXIT_AFTER_MS: '10' } },
    web: { restart: 'always', depends_on: { migrate: { condition: 'service_completed_successfully' } } },
  };
  const project = { name: 'default', services };
  const surroundings = {
    imageOf: () => `shoal/app:${version}`,
    claims: new Map(),
    headless: new Map(),
    configOf: () => imageConfigOf({}),
  };
  const { plan } = translate(project, surroundings);
  return withProjectLock(
    endpointOf(flags),
    'default',
    { holder: 'deploy', waiting: computer().console.error },
    async (client) => {
      const facts = await askCluster(client, 'default');
      const store = await openReleases(client, 'default', 'default');
      const next = { plan, whole: plan, facts, store, project, choices: {}, inFile: Object.keys(services), risks: [] };
      assert.is(await release(client, next, { ...flags, timeout: 600_000 }), null);
    },
  );
}

for (const [moment, title] of [
  ['before', 'before each write'],
  ['after', 'between each commit and its answer'],
]) {
  test(`common CLI commands apply no change twice if the leader dies ${title}`, () =>
    withDyingLeaders(moment, async ({ scene, run, applied, flags }) => {
      const stored = (resource, namespace) => list(scene.world.checker.history.state, resource, namespace);
      const seen = new Set();
      const started = [];
      scene.world.checker.onCommit(() => {
        for (const { metadata, spec } of scene.pods()) {
          if (!seen.has(metadata.uid)) started.push(`${spec.containers[0].name} ${spec.containers[0].image.at(-1)}`);
          seen.add(metadata.uid);
        }
      });
      async function change(command, newPods, readyPods) {
        assert.not.match(await run(command), 'which is changing');
        assert.equal(started.splice(0), newPods);
        assert.is(scene.pods().filter(isReady).length, readyPods);
        assert.not.ok(stored('coordination.k8s.io/leases', 'default')[0].spec.holderIdentity, 'the lock is free');
      }

      assert.ok(JSON.parse(await run(() => status({ ...flags, output: 'json' }))).quorum);
      await change(() => deployVersion(1, flags), ['migrate 1', 'web 1'], 1);
      await change(() => stop(['web'], flags), [], 0);
      await change(() => start(['web'], flags), ['migrate 1', 'web 1'], 1);
      await change(() => deployVersion(2, flags), ['migrate 2', 'web 2'], 1);
      await change(() => deploy({ ...flags, rollback: true, timeout: 600_000 }), ['web 1'], 1);
      assert.match(await run(() => ps([], { ...flags, format: 'table' })), 'web');
      // The migration that was rolled back must not run again.
      await change(() => start(['web'], flags), [], 1);
      await change(() => restart(['web'], flags), ['web 1'], 1);
      await change(() => down([], { ...flags, confirm: 'default' }), [], 0);
      assert.equal(stored('apps/deployments', 'default'), []);

      const secrets = () => stored('core/secrets', 'kube-system').map(({ metadata }) => metadata.name);
      const before = secrets();
      const [id] = (await run(() => createToken({ ...flags, ttl: 3_600_000 }))).split('.');
      assert.equal(secrets(), [...before, `bootstrap-token-${id}`].sort());
      assert.match(await run(() => deleteToken(id, flags)), 'revoked');
      assert.equal(secrets(), before);
      assert.match(await run(() => deleteToken(id, flags)).catch(String), 'not found');

      const destination = { key: 'a2V5', repository: null, directory: '/backups' };
      accepted(scene.call(scene.leader().number, 'PATCH', '/shoal/v1/backup/schedule', { destination }), 200);
      assert.match(await run(() => schedule({ ...flags, keep: 5 })), 'The last 5 good ones');

      // These commands can't tell whether their request took effect, so they must fail and say so.
      for (const command of [() => schedule({ ...flags, now: true }), () => rotateKeys(flags)]) {
        applied.length = 0;
        assert.match(await run(command).catch(String), 'may have taken effect');
        assert.is(applied.length, moment === 'before' ? 0 : 1);
      }
    }));
}

test.run();
