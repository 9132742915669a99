// What can be compared with Compose without a container: which mounts show the same files, which image a tag means,
// and which services restart. test/e2e/compose-differential.test.ts compares the rest with Compose itself.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { afterPull, merged } from '../../../../../runtime/admin/deploy/live/choices.ts';
import { knownImagesOf, pin } from '../../../../../runtime/admin/deploy/images/images.ts';
import { findIn } from '../../../../../runtime/admin/deploy/live/installed.ts';
import { withIncidentalsOf } from '../../../../../runtime/admin/deploy/changes/incidentals.ts';
import { overlaps } from '../../../../../runtime/admin/deploy/changes/nested-claims.ts';
import { surroundingsOf } from '../../../../../runtime/admin/deploy/surroundings.ts';
import { copyTargetsOf, dataMountsOf } from '../../../../../runtime/admin/deploy/translate/deployed.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { stepsOf } from '../../../../e2e/compose/edits.ts';
import { formsOf } from '../../../../e2e/compose/forms.ts';
import { chooser } from '../../../../e2e/compose/projects.ts';
import { seededPicker } from '../../../../file-trees.ts';
import { beforeAll } from '../../../../before-all.ts';

let root, directory;
beforeAll(test, () => {
  root = mkdtempSync(join(tmpdir(), 'shoal-folders-'));
  directory = join(root, 'shop');
  const large = 'x'.repeat(2 ** 20 + 1);
  for (const [path, text] of Object.entries({
    'small/a/rows': 'a',
    'small/b': 'b',
    'large/a/rows': large,
    '../outside/rows': large,
  })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
});
test.after(() => rmSync(root, { recursive: true }));

const bind = (path, more = {}) => ({
  type: 'bind',
  source: path.startsWith('/') ? path : join(directory, path),
  target: '/m',
  ...more,
});
const readOnly = { read_only: true };

/** The image of each service has a VOLUME at /data, if something is mounted there. */
async function deploy(services, installed = [], { others = {}, choices = {}, ...changes } = {}) {
  const project = { name: 'shop', services },
    all = { ...services, ...others };
  const compose = { directory, allServices: () => Object.keys(all), read: async () => ({ services: all }) };
  const translation = translate(project, {
    ...(await surroundingsOf(compose, project, { installed, choice: {}, choices })),
    configOf: (name) => ({ volumes: all[name].volumes[0].target === '/data' ? ['/data'] : [], ports: [] }),
    ...changes,
  });
  const written = objectsOf(translation.plan);
  return {
    ...translation,
    after: [...written, ...installed.filter((each) => !findIn(written, each))],
    workload: (name) => translation.plan.units.find((unit) => unit.name === name).workload,
  };
}

/** Where a container's path leads in the cluster. */
function placeOf(workload, path) {
  const [mount] = [...dataMountsOf(workload), ...copyTargetsOf(workload).map((target) => ({ target }))]
    .filter(({ target }) => `${path}/`.startsWith(`${target}/`))
    .sort((a, b) => b.target.length - a.target.length);
  return mount.claim ? join(mount.claim, mount.subPath, path.slice(mount.target.length)) : 'a copy';
}

test('the generated projects have every common form that Shoal accepts', () => {
  const table = readFileSync(new URL('../../../../data/compose/forms.tsv', import.meta.url), 'utf8');
  const made = new Set(Array.from({ length: 40 }, (_, seed) => [...formsOf(stepsOf(seed, 0)[0].file)]).flat());
  // Docker's socket is refused, and Compose itself refuses a key of Coolify's.
  assert.equal(
    table.match(/^.*(?=\t)/gm).filter((form) => !made.has(form) && !/socket|exclude_from_hc/.test(form)),
    [],
  );
});

test("a folder's meaning comes from evidence", async () => {
  const answer = (kind) => ({ choices: { folders: { small: kind } } });
  for (const [expected, mount, options] of [
    ['folder-dnsmasq-d', bind('dnsmasq.d')],
    ['folder-outside', bind('../outside')],
    ['folder-small', bind('small', { target: '/data' })],
    ['folder-small', bind('small'), answer('data')],
    ['folder-small', bind('small', { ...readOnly, 'x-shoal': { kind: 'data' } })],
    ['folder-new', bind('new', readOnly), { others: { writer: { volumes: [bind('new')] } } }],
    ['in doubt', bind('small')],
    ['a copy', bind('small'), answer('config')],
    ['a copy', bind('small', { ...readOnly, target: '/data' })],
    ['a copy', bind('small', { target: '/data', 'x-shoal': { kind: 'config' } })],
    ['a copy', bind('small/b')],
    ...['/var/lib/no-such-app', '/etc/no-such-app', '/', '.', '..'].map((path) => ['refused', bind(path)]),
    ['refused', bind('small', { 'x-shoal': { kind: 'date' } })],
  ]) {
    const { refusals, doubts, workload } = await deploy({ app: { volumes: [mount] } }, [], options);
    assert.is(
      refusals[0] ? 'refused' : doubts[0] ? 'in doubt' : placeOf(workload('app'), mount.target),
      expected,
      JSON.stringify(mount),
    );
  }
});

test('mounts that overlap show the same files, and data stays where it is, in whatever order services are added', async () => {
  let compared = 0;
  for (let seed = 0; seed < 60; seed++) {
    const { oneOf, oneIn } = chooser(seededPicker(seed)),
      top = oneOf('small', 'large', 'new.d', '../new');
    const folders = ['', '/a', '/a/deep', '/ab'].map((each) => top + each),
      places = new Map();
    let services = {},
      installed = [];
    for (const name of 'abcd') {
      const mount = bind(oneOf(...folders), { target: oneOf('/m', '/data'), read_only: oneIn(3) });
      const next = { ...services, [name]: { volumes: [mount] } },
        { refusals, after, workload } = await deploy(next, installed);
      assert.ok(refusals.length === 0 || mount.read_only, `seed ${seed}: ${refusals}`);
      if (refusals.length > 0) continue;
      [services, installed] = [next, after];
      for (const file of folders.map((each) => join(directory, each, 'file'))) {
        const seen = Object.entries(services).flatMap(
          ([
            each,
            {
              volumes: [{ source, target }],
            },
          ]) => (file.startsWith(`${source}/`) ? placeOf(workload(each), target + file.slice(source.length)) : []),
        );
        for (const place of seen) assert.is(place, places.get(file) ?? seen[0], `seed ${seed}, ${file}`);
        if (seen[0] && seen[0] !== 'a copy') places.set(file, seen[0]);
        compared += Number(seen.length > 1);
      }
      assert.is(new Set(places.values()).size, places.size, `seed ${seed}: different files stay apart`);
    }
  }
  assert.ok(compared > 200, `${compared}`);
});

test('what release 0.5.0 deployed keeps its volumes and its copies', async () => {
  const services = {
    outer: { volumes: [bind('large')] },
    inner: { volumes: [bind('large/a')] },
    db: { volumes: [bind('small', { target: '/data' })] },
  };
  let installed = [];
  for (const [name, service] of Object.entries(services))
    installed.push(...(await deploy({ [name]: service }, [], { configOf: () => undefined })).after);
  for (const each of installed.filter(({ kind }) => kind === 'Deployment'))
    each.metadata.annotations['shoal.dev/compose'] = '{}';
  for (const round of [1, 2]) {
    const { plan, after, doubts } = await deploy(services, installed);
    for (const { workload } of plan.units)
      assert.equal(workload.spec, findIn(installed, workload).spec, `round ${round}`);
    assert.equal([overlaps(plan.claims[1], plan.claims[0]), doubts.map(({ path }) => path)], [true, ['small']]);
    installed = after;
  }
});

test('a copy gets mount points for the volumes inside it, unless its service already runs without them', async () => {
  const copy = bind('small', readOnly),
    services = { app: { volumes: [copy, { type: 'volume', source: 'state', target: '/m/state' }] } };
  const { after } = await deploy({ app: { volumes: [copy] } });
  async function hasMountPoint(readyReplicas, changes) {
    const installed = after.map((each) => ({ ...each, status: { readyReplicas } }));
    return JSON.stringify((await deploy(services, installed, changes)).workload('app')).includes('0/state/.keep');
  }
  assert.ok(await hasMountPoint(1), 'the volume is new');
  const [container] = after.find(({ kind }) => kind === 'Deployment').spec.template.spec.containers;
  container.volumeMounts.push({ name: 'state', mountPath: '/m/state' });
  assert.equal([await hasMountPoint(1), await hasMountPoint(0)], [false, true]);
  assert.ok(await hasMountPoint(1, { renews: true }));
});

test('a profile that shares a volume restarts nothing, unless it joins volumes on different nodes', async () => {
  const on = (...names) => ({ volumes: names.map((source) => ({ type: 'volume', source, target: `/${source}` })) });
  const base = { db: on('rows'), web: on('uploads') };
  async function restarts(from, to) {
    const first = await deploy(from),
      { plan, workload } = await deploy(to, first.after);
    const kept = withIncidentalsOf(first.workload('db'), workload('db'), plan, {
      installed: first.after,
      hasOneNode: false,
    });
    return JSON.stringify(kept.spec) !== JSON.stringify(first.workload('db').spec);
  }
  const withBackup = { ...base, backup: on('rows', 'dumps') };
  assert.equal([await restarts(base, withBackup), await restarts(withBackup, base)], [false, false]);
  assert.ok(await restarts(base, { ...base, backup: on('rows', 'uploads') }));
  assert.ok(await restarts(base, { ...base, db: on('rows', 'dumps') }));
});

test('a service gets the image that its tag would have in Docker', async () => {
  const services = { web: { image: 'app' }, cron: { image: 'app' }, tool: { image: 'app' } };
  for (let seed = 0; seed < 40; seed++) {
    const { oneOf, oneIn } = chooser(seededPicker(seed)),
      running = new Map();
    let choices = {},
      inDocker;
    for (let release = 1; release < 12; release++) {
      const name = oneOf(...Object.keys(services)),
        pull = oneIn(4);
      if (pull || inDocker === undefined) inDocker = `app@${release}`;
      const image = await pin(
        'app',
        {},
        {
          running: knownImagesOf(name, choices, [...running.values()]),
          stored: [],
          pull,
          local: async () => null,
          registryDigest: async () => release,
        },
      );
      assert.is(image, inDocker, `seed ${seed}, release ${release}`);
      if (pull) choices = merged(choices, afterPull(services, image, undefined));
      if (pull && oneIn(2)) continue;
      running.set(name, { spec: { template: { spec: { containers: [{ name, image }] } } } });
      choices = merged(choices, { images: { [name]: undefined } });
    }
  }
});

test.run();
