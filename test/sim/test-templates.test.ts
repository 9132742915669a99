// Test templates: compose projects whose images hold test commands.

import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { explore, runScenario } from '../../sim/index.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { withDrawnFaults } from '../../sim/scenario/runner/faults/drawn-faults.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { fileOrProject } from '../../sim/scenario/file/project-scenario.ts';
import { exploreUntilFound } from './first-finding.ts';
import { isPortable } from './warnings.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-templates-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

const hasPrograms =
  existsSync('/bin/busybox') &&
  spawnSync('sh', ['-c', 'docker compose version || docker-compose version']).status === 0;
const obstacle = hasPrograms ? await requireSupervisor().then(() => '', String) : 'BusyBox or Compose is missing';
if (obstacle) console.log(`SKIP test templates: ${obstacle}`);
const onLinux = obstacle ? test.skip : test;

const signal = `echo '{"antithesis_setup":{"status":"complete"}}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl`;
const idle = 'exec sleep 9999';
const main = 'opt/antithesis/test/v1/main';

/** Each service gets an image of BusyBox with its `files`, which are scripts, and runs the one named `start`. */
function project(services, rest) {
  const folder = mkdtempSync(join(dir, 'project-'));
  const entries = Object.entries(services).map(([name, { files, ...service }]) => {
    const root = join(folder, name);
    cpSync('/bin/busybox', join(root, 'bin/busybox'));
    for (const applet of String(execFileSync('/bin/busybox', ['--list'])).match(/^(?!busybox)\w+$/gm))
      symlinkSync('busybox', join(root, 'bin', applet));
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), `#!/bin/sh\n${text}\n`, { mode: path.endsWith('.txt') ? 0o644 : 0o755 });
    }
    return [name, { image: `${name}:1`, entrypoint: ['/start'], ...service }];
  });
  const compose = { name: 'demo', services: Object.fromEntries(entries), ...rest };
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify(compose));
  const images = Object.keys(services).map((name) => ({ match: name, image: join(folder, name) }));
  return { nodes: [], compose: folder, testTemplate: true, duration: '10s', images };
}

const run = (scenario) => runScenario(scenario, { runImages: true });
const linesOf = ({ output }, name) =>
  output.lines.filter(({ container }) => container === name).map(({ text }) => text);
const commandsIn = ({ properties }) => properties.filter(({ kind }) => kind !== 'check');
const failuresOf = ({ expectations }) => expectations.filter(({ passed }) => !passed).map(({ expected }) => expected);

onLinux('a restarted container has its files and its address, and sharers of a volume have one node', async () => {
  const start = `set -e; cd /srv
    if [ -e old/gone ]; then
      rm -r old; echo more >> grown; mv named renamed; ln linked second; chown 7 linked; ln -s grown link
      mkdir -p /new/deep; echo made > /new/deep/file
    fi
    echo again >> second
    echo $(hostname -i) $(ls) $(tail -qn 2 link) $(tail -n 1 renamed) $(cat /new/deep/file) $(stat -c %u:%h linked) $(grep -c again linked)
    ${idle}`;
  const files = { start, 'srv/old/gone': '', 'srv/grown': 'a', 'srv/named': 'b', 'srv/linked': '', 'srv/same': '' };
  const scenario = project(
    {
      db: { files, restart: 'no', networks: { default: { ipv4_address: '10.0.0.2' } } },
      one: { files: { start: `${signal}; grep -w db /etc/hosts; ${idle}` }, volumes: ['both:/both'] },
      two: { files: { start: idle }, volumes: ['both:/both'] },
    },
    { volumes: { both: {} } },
  );
  const faults = [
    { at: '2s', kill: 'node db', for: '1s' },
    { at: '9s', crash: 'pod demo/app.kubernetes.io/name=db' },
  ];
  const result = await run({ ...scenario, faults });
  const state = '10.0.0.2 grown link linked renamed same second a more b made 7:2';
  assert.equal(linesOf(result, 'db'), [`${state} 1`, `${state} 2`, `${state} 3`]);
  assert.equal(linesOf(result, 'one'), ['10.0.0.2\tdb\tdemo-db-1']);
  assert.equal(Object.values(result.placements).sort(), ['db', 'one', 'one']);
  assert.equal(failuresOf(result), []);
  assert.match(result.warnings.filter(isPortable).join('\n'), /^no running container has commands under .*$/);
});

onLinux('replicas have their own nodes, names and targets, aliases can be shared, and init is process 1', async () => {
  const serves = { files: { start: 'exec nc -ll -p 80 -e hostname' }, networks: { default: { aliases: ['any'] } } };
  const start = `sleep 3; echo $(nc demo-db-1 80) $(nc demo-db-3 80) $(nc demo-cache_a-1 80) $PPID
    for name in db any; do nslookup -type=a $name.demo.svc.cluster.local | grep -c '^Address: 198.19'; done
    trap 'echo stopped; exit' TERM; ${signal}; sleep 9999 & wait`;
  const scenario = project({
    cache_a: { ...serves, volumes: ['/data'], deploy: { replicas: 2 } },
    client: { files: { start }, init: true, depends_on: ['db', 'cache_a'] },
    db: { ...serves, deploy: { replicas: 3 } },
  });
  const faults = [
    { at: '1s', kill: 'node db', for: '1s' },
    { at: '1s', kill: 'pod demo/app.kubernetes.io/name=db,shoal.dev/test-replica=2' },
    { at: '2s', shutdown: 'node client', for: '1s' },
  ];
  const result = await run({ ...scenario, faults, duration: '4s' });
  assert.equal(linesOf(result, 'client').slice(0, 4), ['demo-db-1 demo-db-3 cache-a 1', '3', '5', 'stopped']);
  assert.equal(result.services.map(({ node }) => node).sort(), [
    'cache-a',
    'cache-a-2',
    'client',
    'db',
    'db-2',
    'db-3',
  ]);
  assert.is(new Set(result.services.map(({ target }) => target)).size, 6);
  assert.equal([failuresOf(result), result.faults.length], [[], 3]);
  assert.match(result.warnings.filter(isPortable).join('\n'), /^no running container has commands under .*$/);
});

onLinux("a project's folder stands for a scenario without faults", async () => {
  const { compose } = project({ client: { files: { start: idle } } });
  const { testTemplate, durationMs, faults } = await loadScenario(fileOrProject(compose));
  assert.ok(testTemplate);
  assert.equal([durationMs, faults], [30_000, []]);
  assert.match(await loadScenario(compose).catch(String), 'it is a folder');
});

onLinux('commands follow the rules of their prefixes', async () => {
  const during = (name, check) => `${check} || exit 1; touch /tmp/${name}.$$; sleep 2; rm /tmp/${name}.$$`;
  const none = (pattern) => `[ -d /first ] && ! ls /tmp | grep -E '${pattern}'`;
  const commands = {
    first_a: '[ -e /ready ] && sleep 1 && mkdir /first',
    first_b: '[ -e /ready ] && sleep 1 && mkdir /first',
    parallel_driver_p: during('parallel', `${none('serial')} && [ ! -e /once ]`),
    serial_driver_s: during('serial', `${none('serial|parallel')} && [ ! -e /once ]`),
    singleton_driver_o: during('singleton', `${none('serial|parallel')} && mkdir /once`),
    anytime_a: during('anytime', '[ -d /first ]'),
    eventually_e: '! ps | grep "sleep [2]" && mkdir /last',
    finally_f: `${none('.')} && mkdir /last`,
    helper_h: 'exit 1',
    'parallel_driver_plain.txt': 'exit 1',
  };
  const files = Object.fromEntries(Object.entries(commands).map(([name, text]) => [`${main}/${name}`, text]));
  const scenario = project({ client: { files: { ...files, start: `sleep 8; touch /ready; ${signal}; ${idle}` } } });
  const { findings, table, warnings } = await explore(scenario, { runImages: true, runs: 10, faults: 2 });
  assert.equal(
    findings.flatMap(({ failures }) => failures),
    [],
  );
  const runs = Object.fromEntries(commandsIn(table).map(({ name, heldIn }) => [name.match(/main\/(\w+)/)[1], heldIn]));
  assert.equal(
    Object.keys(runs).filter((name) => runs[name] > 0),
    Object.keys(commands).slice(0, 8).sort(),
  );
  assert.equal([runs.first_a + runs.first_b, runs.eventually_e + runs.finally_f], [10, 10]);
  assert.equal(warnings.filter(isPortable), [
    `/${main}/parallel_driver_plain.txt never runs, because it is not executable`,
  ]);
});

onLinux('bind mounts are writable copies, a tmpfs is emptied, and restarts are as quick as under Docker', async () => {
  const start = `${signal}; echo $(ls /conf) $(ls /scratch); rm -f /conf/old; touch /conf/new /scratch/pid; ${idle}`;
  const files = { start, 'own/old': '' };
  const scenario = project({ db: { files, tmpfs: ['/scratch'], volumes: ['./links:/a', './links/own:/conf'] } });
  mkdirSync(join(scenario.compose, 'links'));
  symlinkSync('../db/own', join(scenario.compose, 'links/own'));
  const faults = [2, 4, 6].map((at) => ({ at: `${at}s`, crash: 'pod demo/app.kubernetes.io/name=db', aim: 'none' }));
  assert.equal(linesOf(await run({ ...scenario, faults }), 'db'), ['old', 'new', 'new', 'new']);
  assert.equal(readdirSync(join(scenario.compose, 'db/own')), ['old']);
});

onLinux('a search fails for a late driver that never ends, and for a service that never comes back', async () => {
  const broken = 'echo broken >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; exit 1';
  const db = {
    files: { start: `mkdir /once || { ${broken}; }; ${signal}; sleep 40; touch /up; ${idle}` },
    healthcheck: { test: 'test -e /up', interval: '20s', retries: 9 },
    restart: 'always',
  };
  const files = { start: idle, [`${main}/singleton_driver_hangs`]: idle };
  const client = { files, depends_on: { db: { condition: 'service_healthy' } } };
  const { table, warnings } = await explore(project({ db, client }), { runImages: true, runs: 3, faults: 1 });
  assert.equal(
    table.properties.map(({ verdict, name }) => `${verdict}: ${name}`),
    ['violated: recovery', 'missed: main/singleton_driver_hangs exits with 0', 'passed: crashes', 'passed: exits'],
  );
  assert.match(warnings.join(), 'not JSON');
});

function store(sync) {
  const server = {
    start: 'touch /log; sync; exec nc -ll -p 80 -e /serve',
    serve: `read word; case $word in list) cat /log;; ?*) echo $word >> /log; ${sync}; echo stored;; esac`,
  };
  const client = {
    start: `mkdir /once || exit 1; touch /stored; ${signal}; ${idle}`,
    [`${main}/parallel_driver_put`]: '[ "$(echo w$$ | timeout 2 nc server 80)" != stored ] || echo w$$ >> /stored',
    [`${main}/finally_check`]:
      'echo list | nc server 80 > /has; for w in $(cat /stored); do grep -q $w /has || exit 3; done',
  };
  return project({ server: { files: server }, client: { files: client } });
}

onLinux('a search finds a missing sync, as a scenario with one power cut, and passes the corrected store', async () => {
  const { findings } = await exploreUntilFound(store(':'), { runImages: true, runs: 9, faults: 4 });
  assert.is(findings.length, 1);
  const [{ scenario }] = findings;
  assert.equal(
    scenario.faults.map(({ kill }) => kill),
    ['node server'],
  );
  assert.match(failuresOf(await run(scenario)).join(), /^\w+: main\/finally_check exits with 0$/);
  const sound = await explore(store('sync'), { runImages: true, runs: 5, faults: 4 });
  assert.equal(
    sound.findings.flatMap(({ failures }) => failures),
    [],
  );
  assert.equal(
    sound.coverage.map(({ plans }) => plans),
    ['as written', 'mixed faults', 'power cuts', 'crashes', 'partitions'],
  );
  assert.ok(sound.chaos.kinds['power-cuts'].whileWorking >= 4);
});

onLinux('a template runs the same with its drawn faults written out, and those only cut off its tester', async () => {
  for (const seed of [1, 2]) {
    const scenario = { ...store('sync'), seed, duration: '3m', chaos: { faults: 5 } };
    const drawn = await run(scenario);
    const written = await run(withDrawnFaults(scenario, drawn));
    assert.equal([written.trace, written.faults], [drawn.trace, drawn.faults]);
    assert.ok(drawn.faults.length >= 5);
    assert.equal(
      drawn.faults.filter(({ action, nodes }) => nodes.includes('client') && !['isolate', 'degrade'].includes(action)),
      [],
    );
  }
});

onLinux(
  'a program that fails by itself is a finding unless it asks for restarts, and so is a check that hangs',
  async () => {
    const files = { start: `mkdir /once || ${idle}; sleep 8; exit 4` };
    const client = { files: { start: `${signal}; ${idle}`, [`${main}/eventually_hangs`]: idle } };
    const scenario = project({ frail: { files }, hardy: { files, restart: 'always' }, client });
    const result = await run(scenario);
    assert.equal(
      failuresOf(result)
        .map((text) => text.replace(/^.*?: /, ''))
        .sort(),
      ['frail does not exit with an error', 'main/eventually_hangs exits with 0'],
    );
    assert.ok(result.notes.includes('hardy exited with code 4'));
    assert.equal(failuresOf(await run({ ...scenario, waive: ['exits', 'tests'] })), []);
  },
);

onLinux('a driver that hangs is killed before the last check, and a failing health check is a finding', async () => {
  const web = {
    files: { start: `mkdir /lock && touch /run/up; ${idle}` },
    tmpfs: ['/run'],
    healthcheck: { test: 'test -e /run/up', interval: '30s' },
  };
  const commands = { [`${main}/singleton_driver_hangs`]: idle, [`${main}/finally_check`]: 'exit 3' };
  const scenario = project({ web, client: { files: { start: `${signal}; ${idle}`, ...commands } } });
  const result = await run({ ...scenario, faults: [{ at: '1s', crash: 'pod demo/app.kubernetes.io/name=web' }] });
  assert.equal(failuresOf(result), ['always: main/finally_check exits with 0', 'recovery: web comes back']);
});

onLinux('the last check waits for the services even if their recovery is waived', async () => {
  const web = { files: { start: `mkdir /once || sleep 20; exec nc -ll -p 80 -e echo up` } };
  const files = { start: `${signal}; ${idle}`, [`${main}/finally_check`]: 'nc web 80 | grep up' };
  const scenario = project({
    web: { ...web, healthcheck: { test: 'nc 127.0.0.1 80', interval: '5s' } },
    client: { files },
  });
  const faults = [{ at: '1s', crash: 'pod demo/app.kubernetes.io/name=web' }];
  const result = await run({ ...scenario, faults, duration: '2s', waive: ['recovery'] });
  assert.equal(failuresOf(result), []);
  assert.ok(linesOf(result, 'client').includes('up'));
});

onLinux('a project that never signals, or tests nothing, exits with 2', () => {
  const cases = [
    [`echo waiting; ${idle}`, /no container signalled within 5 minutes[^]*waiting/],
    [`${signal}; ${idle}`, /nothing was tested/],
  ];
  for (const [start, message] of cases) {
    const file = join(dir, 'scenario.yaml');
    writeFileSync(file, JSON.stringify(project({ app: { files: { start } } })));
    const args = ['sim/main.ts', 'explore', file, '--run-images', '--runs=1', '--jobs=1', `--out=${dir}`];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    assert.match(stderr, message);
    assert.is(status, 2);
  }
  // The file is the last case's.
  const args = ['sim/main.ts', 'run', join(dir, 'scenario.yaml'), '--run-images', '--output=json'];
  const { verdict } = JSON.parse(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout);
  assert.equal([verdict.outcome, verdict.exitCode], ['inconclusive', 2]);
});

test.run();
