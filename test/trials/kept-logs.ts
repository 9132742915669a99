// After a kill for lack of memory, an update, and the loss and return of a host, `shoal compose logs` shows every line
// in order, and `ps` names each cause. Needs root, Docker and Compose. With the argument `containerd`, pods run there.

import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { patienceMs, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0, 0, 0], workers: 2, docker: true, runtime: process.argv[2] });
const member = cluster.peer(1),
  { shoal, write } = projectFolder(member, member.kubeconfig, 'night');
const eventually = (what, check) => until(what, async () => (await check()) || sleep(2_000), patienceMs);

/** Each run numbers its lines, and says how it ends. */
const script = `run=$RANDOM$RANDOM n=0; say() { n=$((n + 1)); echo "$run $n $1"; }
trap 'say stopped; exit' TERM
until [ -e /tmp/grow ]; do say $VERSION; sleep 0.2; done
say growing; x=x i=0; while [ $((i += 1)) -lt 28 ]; do x=$x$x; done`;

function deploy(VERSION) {
  const command = ['sh', '-c', script.replaceAll('$', () => '$$')];
  write({
    'compose.yaml': {
      services: { app: { image: busybox, command, environment: { VERSION }, mem_limit: '32m', restart: 'always' } },
    },
  });
  return shoal.ok('up', '-d');
}

async function expectCause(cause, except = '') {
  const rows = () => shoal.ok('ps', '--filter', 'status=running', '--format', '{{.Node}} {{.LastEnded}}');
  const row = await eventually(cause, async () =>
    (await rows()).split('\n').find((line) => line.endsWith(cause) && line.split(' ')[0] !== except),
  );
  console.log(await shoal.ok('ps'));
  return cluster.peers.find(({ name }) => row.startsWith(name));
}

/** The last word of each run, in the order of their starts. */
function endsIn(output) {
  const lines = output
    .trim()
    .split('\n')
    .map((line) => line.split(' '));
  return [...Map.groupBy(lines, ([, run]) => run).values()].map((own) => {
    assert.equal(
      own.map(([, , n]) => Number(n)),
      own.map((_, index) => index + 1),
      'a run has each line once',
    );
    return `${own[0][3]} ${own.at(-1)[3]}`;
  });
}

await runTrial({ cluster }, async () => {
  await member.kubectl('cordon', member.name);
  await deploy('one');
  const command = ['logs', '--timestamps', '--no-log-prefix'],
    follower = shoal.spawn(...command, '--follow');
  let followed = '';
  follower.stdout.on('data', (chunk) => (followed += chunk));
  await shoal.ok('exec', '-T', 'app', 'sh', '-c', '(sleep 2; : >/tmp/grow) >/dev/null 2>&1 &');
  await expectCause('out of memory (limit 32Mi)');
  await deploy('two');
  const victim = await expectCause('a deployment');
  victim.cut();
  await expectCause(`node ${victim.name} was lost`, victim.name);
  assert.match((await shoal.run(command)).stderr, `the lines from node ${victim.name} are missing`);
  await victim.stop('SIGKILL');
  victim.heal();
  await victim.start();
  await eventually('one pod', async () => !(await shoal.ok('ps', '-aq')).includes('\n'));

  const output = await shoal.ok(...command),
    expected = ['one growing', 'one stopped', 'two stopped', 'two two'];
  assert.equal(endsIn(output), expected);
  assert.equal(output.split('\n'), output.split('\n').sort(), 'the lines are in the order of their times');
  await eventually('the follower', async () => followed.match(/stopped/g)?.length === 2);
  follower.kill();
  assert.equal(endsIn(followed), expected);
  console.log(`${output.split('\n').length} lines of ${expected.length} runs, in order`);

  await member.kubectl('delete', 'namespace', 'night');
  await deploy('three');
  assert.equal(endsIn(await shoal.ok(...command)), ['three three'], 'a later namespace of the same name');
});
