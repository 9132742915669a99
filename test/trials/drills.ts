// A drill passes on a sound backup, and tells a webhook of each of five faults. They are a damaged pack, a missing
// snapshot, a wrong password, a database that doesn't start and a damaged file system. Needs root, Docker, QEMU, restic and PostgreSQL.

import { execFileSync } from 'node:child_process';
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../cluster/assert.ts';
import { drillScratch } from '../../runtime/host/data-layout.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';
import { stopVolumes } from './volumes/teardown.ts';
import { librariesOf } from '../e2e/system-libraries.ts';

const postgresBin = globSync('/usr/lib/postgresql/*/bin').sort().at(-1);
assert(postgresBin !== undefined, 'install the package postgresql');
const receiverScript = `require('node:http').createServer(async (request, response) => {
  console.log(await require('node:stream/consumers').text(request));
  response.end();
}).listen(8080, () => console.log('{}'))`;
const check = `[ ! -e /sys/class/net/eth0 ]; grep -q '^CapBnd:.0*$' /proc/self/status
  rm -f $PGDATA/postmaster.pid; pg_ctl -w -o "-k /tmp" start
  [ "$(psql -h /tmp -U postgres -Atc 'select count(*) from orders')" = 1000 ]`;

const cluster = await startHostCluster({ lans: [0, 0] });
const { peers, router } = cluster;
const first = cluster.peer(1);
const [key, repository, receiverLog] = ['key', 'repository', 'received'].map((name) => join(router.dir, name));
const receiver = router.spawn([process.execPath, '--eval', receiverScript], receiverLog);
const shoal = (...args) => first.run([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]);
const shoalOk = (...args) => first.ok([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]);
const inDatabase = (script) => first.kubectl('exec', 'db-0', '--', 'sh', '-ec', script);
const eventually = (what, test) =>
  until(what, async () => (await test().catch(() => undefined)) || sleep(1_000, undefined), 2 * patienceMs);
const restic = (passwordFile, ...args) =>
  execFileSync('restic', ['--no-cache', '-r', repository, '--password-file', passwordFile, ...args], {
    encoding: 'utf8',
  });
const volume = async () => JSON.parse(await shoalOk('volume', '-o', 'json')).volumes[0];
/** The states of `DrillFailed` that the receiver has heard, in order. */
const heard = () =>
  readFileSync(receiverLog, 'utf8')
    .split('\n')
    .flatMap((line) => (line.endsWith('}') && JSON.parse(line).problems) || [])
    .filter(({ reason }) => reason === 'DrillFailed');

const trial = {
  cluster,
  async beforeClose() {
    receiver.kill();
    await stopVolumes(peers);
  },
};

await runTrial(trial, async () => {
  await deploy();
  await passes();

  const [pack] = globSync(join(repository, 'data/*/*')).sort((a, b) => statSync(b).size - statSync(a).size);
  writeFileSync(pack, readFileSync(pack).fill(0, 1_000, 1_100));
  await fails('a damaged pack', /verification failed|ciphertext/);
  const { code, stdout, stderr } = await shoal('backup', 'schedule', '--now');
  assert(code === 1 && (stdout + stderr).includes(basename(pack).slice(0, 8)), `a backup rests on it: ${stdout}`);
  rmSync(pack);
  await shoalOk('backup', 'schedule', '--now');
  await passes();

  const { id } = JSON.parse(restic(key, 'snapshots', '--json', '--tag', 'default/data-db-0')).at(-1);
  const snapshot = join(repository, 'snapshots', id);
  execFileSync('mv', [snapshot, `${repository}.snapshot`]);
  await fails('a missing snapshot', /no longer has its snapshot/);
  execFileSync('mv', [`${repository}.snapshot`, snapshot]);
  await passes();

  const other = join(router.dir, 'other-password');
  writeFileSync(other, 'another password');
  restic(key, 'key', 'passwd', '--new-password-file', other);
  await fails('a wrong password', /wrong password/);
  restic(other, 'key', 'passwd', '--new-password-file', key);
  await passes();

  await inDatabase('echo nonsense >>$PGDATA/postgresql.conf');
  await shoalOk('backup', 'schedule', '--now');
  await fails("a database that doesn't start", /its command exited with code 1: .*could not start server/);
  await inDatabase("sed -i '$d' $PGDATA/postgresql.conf; echo precious >/data/note");
  await shoalOk('backup', 'schedule', '--now');
  await passes();

  await first.kubectl('scale', 'statefulset', 'db', '--replicas', '0');
  await eventually('the unmount', async () => (await volume()).attachedTo === null);
  for (const { kubeconfig } of peers)
    execFileSync(
      'debugfs',
      ['-w', '-R', 'unlink /data/note', ...globSync(join(dirname(kubeconfig), 'volumes/*.img'))],
      { stdio: 'ignore' },
    );
  await shoalOk('backup', 'schedule', '--now');
  await fails('a damaged file system', /saved from a damaged file system: Unattached inode/);
  console.log(await shoalOk('status').catch(String));
});

async function passes() {
  console.log(await shoalOk('backup', 'drill'));
  assert(!peers.some(({ kubeconfig }) => existsSync(drillScratch(dirname(kubeconfig)))), 'the drill has left files');
  await eventually('the end of the problem', async () => heard().at(-1)?.state !== 'firing');
}

async function fails(fault, cause) {
  const { code, stdout, stderr } = await shoal('backup', 'drill');
  assert(code === 1 && cause.test(stdout + stderr), `the drill missed ${fault}: ${stdout}${stderr}`);
  const { message } = await eventually(`word of ${fault}`, async () =>
    heard().find((each) => cause.test(each.message ?? '')),
  );
  console.log(`For ${fault}, the receiver got: ${message}`);
}

/** PostgreSQL runs from an image of this machine's programs, because a drill's pod gets no other volume. */
async function deploy() {
  const programs = ['postgres', 'initdb', 'pg_ctl', 'psql'].map((name) => join(postgresBin, name));
  const modules = globSync(join(postgresBin, '../lib/{plpgsql,dict_snowball}.so'));
  const libraries = librariesOf(programs);
  const archive = join(router.dir, 'postgres.tar');
  const files = [
    ...programs,
    ...modules,
    ...libraries,
    postgresBin.replace('/lib/', '/share/').replace(/bin$/, ''),
    '/etc/passwd',
  ];
  execFileSync('tar', ['-chPf', archive, '--transform', 's,^/,,', ...files]);
  for (const { docker } of peers) {
    const container = await docker.createContainer({ Image: busybox, Cmd: ['true'] });
    await container.putArchive(archive, { path: '/' });
    await container.commit({ repo: 'database' });
    await container.remove();
  }
  await first.apply(statefulSet());
  await eventually('the database', () =>
    inDatabase("psql -h /tmp -U postgres -c 'create table orders as select generate_series(1, 1000) id'"),
  );
  await first.kubectl('label', 'namespace', 'default', 'pod-security.kubernetes.io/enforce=restricted');
  await first.kubectl('annotate', 'pvc', 'data-db-0', `shoal.dev/drill-command=${check}`);
  await shoalOk('notify', `http://${router.ip}:8080/`);
  await first.ok([...shoalCommand, 'backup', 'keygen', key]);
  await shoalOk('backup', 'schedule', '--repository', repository, '--key-file', key, '--at', '@yearly', '--now');
}

function statefulSet() {
  const labels = { app: 'db' };
  const container = {
    name: 'db',
    image: 'database',
    imagePullPolicy: 'Never',
    command: ['sh', '-ec', '[ -d $PGDATA ] || initdb --no-sync -U postgres --no-locale; exec postgres -k /tmp'],
    env: Object.entries({ PATH: `${postgresBin}:/bin`, PGDATA: '/data/main' }).map(([name, value]) => ({
      name,
      value,
    })),
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const spec = { securityContext: { runAsUser: 65534 }, terminationGracePeriodSeconds: 5, containers: [container] };
  const claim = {
    storageClassName: 'replicated',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '256Mi' } },
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'db' },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    },
  };
}
