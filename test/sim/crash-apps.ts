// Small BusyBox programs for the tests of crash states, and a search on them.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { Examination } from '../../sim/scenario/examine/examination.ts';
import { CrashSearch } from '../../sim/scenario/explore/crash-search/search.ts';
import { crashStatesLines } from '../../sim/scenario/output/crash-states.ts';
import { openScenario } from '../../sim/scenario/runner/open.ts';

export const dir = mkdtempSync(join(tmpdir(), 'shoal-crashes-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
// A hook of `test` would belong to only the first of the files in this process.
process.on('exit', () => rmSync(dir, { recursive: true }));

const hasPrograms =
  existsSync('/bin/busybox') &&
  spawnSync('sh', ['-c', 'python3 -V && { docker compose version || docker-compose version; }']).status === 0;
const obstacle = hasPrograms
  ? await requireSupervisor().then(() => '', String)
  : 'BusyBox, Python or Compose is missing';
if (obstacle) console.log(`SKIP crash states: ${obstacle}`);
export const onLinux = obstacle ? test.skip : test;

export const root = join(dir, 'busybox');
if (!obstacle) {
  mkdirSync(join(root, 'bin'), { recursive: true });
  const links = 'for each in sh cat sleep sync mv rm mkdir httpd wget date tr wc; do ln -s busybox $each; done';
  execFileSync('sh', ['-c', `cp /bin/busybox . && ${links}`], { cwd: join(root, 'bin') });
  mkdirSync(join(root, 'data'));
  writeFileSync(join(root, 'data/greeting'), 'hello\n');
  writeFileSync(join(root, 'image.conf'), 'on\n');
}

export const idle = 'trap exit TERM; : >/ready; sleep 9999 & wait';
export const functions = 'cd /data; save() { echo $2 >new; sync new; mv new $1; sync .; }';

/** One container with a claim, which runs `start` and then idles. */
export function app(start, crashStates = {}) {
  const container = {
    name: 'app',
    image: 'busybox',
    command: ['sh', '-ec', `${functions}; ${start}; ${idle}`.replaceAll('$', () => '$$')],
    readinessProbe: { exec: { command: ['cat', '/ready'] } },
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const spec = { containers: [container], volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' }, spec };
  return { nodes: [], manifests: [pod], images: [{ image: root }], crashStates };
}

export async function open(scenario, setup = {}) {
  const opened = await openScenario(scenario, { runImages: true });
  const budget = { deadlineMs: Infinity, triesMax: 40, signal: undefined };
  return { opened, source: new CrashSearch({ opened, seed: 1, isAlone: true, isAskedFor: true, ...budget, ...setup }) };
}

export async function search(scenario, setup) {
  const { opened, source } = await open(scenario, setup);
  const verdict = await new Examination(opened.scenario, { finds: 'each' }).run(source);
  if (verdict.error) throw verdict.error;
  return { ...source.account(), verdict };
}

export const brief = ({ findings }) => findings.map(({ symptom, needs, file }) => `${symptom}, ${needs}, ${file}`);

/** A start that empties the file for a moment, and refuses an empty one. */
export const rewrites = (file) =>
  `[ ! -e ${file} ] || [ "$(cat ${file})" ] || { echo error: ${file} is empty; exit 1; }; echo 1 >${file}`;

export const wait = 'sleep 9999 & wait';
export const serve = (port = 80) => `trap exit TERM; httpd -f -p ${port} -h /data & wait`;

export function service(script, more = {}) {
  const entrypoint = ['sh', '-ec', `${functions}; ${script}`.replaceAll('$', () => '$$')];
  return { image: 'busybox', entrypoint, volumes: ['./data:/data'], restart: 'always', ...more };
}

export function project(services, crashStates = {}, volumes = {}) {
  const folder = mkdtempSync(join(dir, 'project-'));
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ name: 'shop', services, volumes }));
  return { nodes: [], compose: folder, images: [{ match: 'busybox', image: root }], crashStates };
}

export const reportOf = (found) => crashStatesLines(found, []).join('\n');
