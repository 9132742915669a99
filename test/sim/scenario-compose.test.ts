// Scenarios that name a compose project. They need Docker Compose, but no Docker engine.

import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { stringify } from 'yaml';
import { layerArchive } from '../../runtime/engines/images/archive.ts';
import { imagesOf } from '../../sim/real/manifests.ts';
import { withSeeds } from '../../sim/scenario/runner/images/used-images.ts';
import { asWritten, loadScenario, loadVariant } from '../../sim/scenario/file/load.ts';
import { scenarioYaml } from '../../sim/scenario/output/yaml.ts';
import { runLoaded } from '../../sim/scenario/runner/run.ts';
import { BadInput } from '../../sim/world/artefact.ts';
import { workload } from './manifests.ts';

const hasCompose = ['docker compose', 'docker-compose'].some(
  (name) => spawnSync(`${name} version`, { shell: true }).status === 0,
);
const withCompose = hasCompose ? test : test.skip;

const root = mkdtempSync(join(tmpdir(), 'shoal-scenario-compose-'));
test.after(() => rmSync(root, { recursive: true }));

const shop = {
  services: {
    db: {
      image: 'shop-db',
      environment: { PASSWORD: '${SHOP_PASSWORD}' },
      volumes: ['data:/data'],
      healthcheck: { test: 'true' },
    },
    migrate: { image: 'shop-migrate', depends_on: { db: { condition: 'service_healthy' } } },
    web: {
      build: '.',
      volumes: ['./uploads:/uploads', './web.conf:/etc/web.conf:ro'],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
      'x-shoal': { domain: 'shop.example.test', port: 80 },
    },
    debug: { image: 'shop-debug', profiles: ['debug'] },
  },
  volumes: { data: { external: true } },
};
const scenario = {
  duration: '5s',
  nodes: [{ count: 3 }],
  compose: 'shop',
  manifests: [workload('client', 1)],
  images: [
    { match: 'shop-db', startup: '8s', run: '5s' },
    { match: 'shop-migrate', run: '3s' },
  ],
};
const files = {
  'shop/compose.yaml': stringify(shop),
  'shop/compose.override.yaml': stringify({ services: { db: { ports: ['5432:5432'] } } }),
  'shop/.env': 'SHOP_PASSWORD=very-secret',
  'shop/web.conf': 'listen 80',
  'shop/other.env': 'SHOP_PASSWORD=another',
  'empty/notes': '',
  'scenario.yaml': stringify(scenario),
};
for (const [path, text] of Object.entries(files)) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}
const file = join(root, 'scenario.yaml');

const ofKind = ({ manifests }, kind) => manifests.map(({ object }) => object).filter((object) => object.kind === kind);
const namesOf = (loaded, kind) =>
  ofKind(loaded, kind)
    .map(({ metadata }) => metadata.name)
    .sort();
const classesOf = (loaded) => ofKind(loaded, 'PersistentVolumeClaim').map(({ spec }) => spec.storageClassName);

async function withVariables(variables, work) {
  const before = { ...process.env };
  Object.assign(process.env, variables);
  try {
    return await work();
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
    Object.assign(process.env, before);
  }
}

async function assertRefused(loading, pattern) {
  const error = await loading.then(
    () => null,
    (thrown) => thrown,
  );
  assert.instance(error, BadInput);
  assert.match(error.message, pattern);
}

withCompose(
  'a project starts in the order of its dependencies, without a cluster and without a change to its folder',
  async () => {
    let connections = 0;
    const cluster = createServer((_, response) => response.end()).on('connection', () => (connections += 1));
    await once(cluster.listen(0, '127.0.0.1'), 'listening');
    const kubeconfig = {
      'current-context': 'own',
      contexts: [{ name: 'own', context: { cluster: 'own' } }],
      clusters: [{ name: 'own', cluster: { server: `http://127.0.0.1:${cluster.address().port}` } }],
    };
    writeFileSync(join(root, 'kubeconfig'), stringify(kubeconfig));
    const before = globSync(`${root}/shop/**`);
    const loaded = await withVariables({ KUBECONFIG: join(root, 'kubeconfig') }, () => loadScenario(file)).finally(() =>
      cluster.close(),
    );
    assert.is(connections, 0);
    assert.equal(globSync(`${root}/shop/**`), before);

    assert.equal(namesOf(loaded, 'Deployment'), ['client', 'db', 'web']);
    assert.equal(namesOf(loaded, 'Job'), ['migrate']);
    assert.equal(namesOf(loaded, 'Ingress'), []);
    assert.ok(namesOf(loaded, 'Service').includes('db-published'));
    assert.equal(classesOf(loaded), ['replicated', 'replicated']);
    assert.equal(namesOf({ manifests: loaded.project.seeds }, 'Job'), ['db-seed']);
    assert.is(loaded.project.seeds[0].object.spec.backoffLimit, 2);
    assert.match(JSON.stringify(ofKind(loaded, 'Secret')), new RegExp(`very-secret|${btoa('very-secret')}`));

    const createdMs = {};
    function noteCreations(cluster) {
      const kinds = { Namespace: 'v1', Job: 'batch/v1', Deployment: 'apps/v1' };
      const objects = Object.entries(kinds).flatMap(([kind, apiVersion]) => cluster.list({ apiVersion, kind }));
      for (const { metadata } of objects) createdMs[metadata.name] = Date.parse(metadata.creationTimestamp);
    }
    assert.equal(
      imagesOf(withSeeds(loaded)).filter((image) => image.startsWith('sho')),
      ['shop-db', 'shop-migrate', 'shop-web'],
    );
    const withProgram = { ...loaded, images: [{ match: 'shop-db', program: 'db.mjs' }] };
    assert.equal(namesOf(withSeeds(withProgram), 'Job'), ['migrate']);
    const result = await runLoaded(withSeeds(loaded), { finally: { noteCreations } });
    assert.equal(result.warnings, []);
    const { shop: begin, db, migrate, web } = createdMs;
    assert.ok(db >= begin + 5000 && migrate >= db + 8000 && web >= migrate + 3000, JSON.stringify(createdMs));
    assert.not('db-seed' in createdMs);
    assert.match(
      result.notes.join('\n'),
      'your Docker lacks shop-web, so its volumes and health check are left out; run `docker compose build web`',
    );
    assert.match(result.notes.join('\n'), 'pods reach it as web.shop');
    assert.not.match(JSON.stringify(result), 'very-secret');
  },
);

withCompose('a variant reuses the project, and is saved without it', async () => {
  const variant = { ...asWritten(file), images: [{ match: 'shop-migrate', crashAfter: '1s' }] };
  const loaded = await withVariables({ PATH: '' }, () => loadVariant(variant));
  await assertRefused(
    runLoaded(loaded, {}),
    /compose: Job migrate has failed, so the services that need it can't start/,
  );
  const saved = scenarioYaml(variant, join(root, 'empty'));
  assert.match(saved, /^compose: shop$/m);
  assert.not.match(saved, /secret/i);
});

withCompose('files, variables, profiles and the name can be chosen, and one node gets local volumes', async () => {
  const compose = { files: ['shop/compose.yaml'], envFiles: ['shop/other.env'], profiles: ['debug'], name: 'staging' };
  const loaded = await loadScenario({ root, nodes: [{}], compose });
  assert.equal(namesOf(loaded, 'Namespace'), ['staging']);
  assert.equal(namesOf(loaded, 'Deployment'), ['db', 'debug', 'web']);
  assert.not(namesOf(loaded, 'Service').includes('db-published'));
  assert.equal(classesOf(loaded), [undefined, undefined]);
  assert.match(JSON.stringify(ofKind(loaded, 'Secret')), new RegExp(`another|${btoa('another')}`));
});

test('mistakes are reported at the field', async () => {
  const load = (fields) => loadScenario({ root, nodes: [{}], compose: 'shop', ...fields });
  await assertRefused(load({ compose: 'absent' }), /compose: there is no .*absent/);
  await assertRefused(load({ compose: 'empty' }), /empty has no compose.yaml/);
  await assertRefused(load({ compose: { file: 'a' } }), /compose.file: unknown field/);
  await assertRefused(load({ platform: 'kubernetes' }), /a compose project runs on Shoal/);
  await assertRefused(load({ changes: [{ upgrade: [workload('web', 1)] }] }), /would delete the compose project/);
  await assertRefused(
    withVariables({ PATH: '' }, () => loadScenario(file)),
    /scenario.yaml:\d+: compose: .*this needs Docker Compose 2/,
  );
});

withCompose("an archive's volumes and health check apply, and Docker isn't missed", async () => {
  const settings = { Volumes: { '/state': {} }, Healthcheck: { Test: ['CMD', 'is-well'] } };
  writeFileSync(join(root, 'web.tar'), (await layerArchive('web:1', Buffer.alloc(1024), 'amd64', settings)).archive);
  const images = [{ match: 'shop-web', image: 'web.tar' }, { match: 'shop-db', image: 'empty' }, { executable: 'sh' }];
  const loaded = await withVariables({ XDG_CACHE_HOME: root }, () => loadScenario({ ...scenario, root, images }));
  const [web] = ofKind(loaded, 'Deployment').find(({ metadata }) => metadata.name === 'web').spec.template.spec
    .containers;
  assert.equal(web.readinessProbe.exec.command, ['is-well']);
  assert.ok(web.volumeMounts.some(({ mountPath }) => mountPath === '/state'));
  assert.not.match(loaded.project.notes.join(), 'docker compose');
});

test.run();
