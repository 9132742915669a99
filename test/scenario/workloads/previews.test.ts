// Previews, through the commands that a branch's workflow types.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { userNameOf } from '../../../cluster/objects/records/grants.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { grantAccess } from '../../../runtime/admin/access.ts';
import { remember } from '../../../runtime/admin/deploy/live/choices.ts';
import { tokenKeysObject } from '../../../runtime/peer/authority.ts';
import { composeFile, withShop } from './deployed-shop.ts';
import { plannedClaims } from '../../../cluster/state/backups/backup-claims.ts';
import { restoredClaims } from '../../../cluster/backup/restored-claims.ts';

const web = (domain, more) => ({ image: 'shop/web:1', expose: ['80'], 'x-shoal': { domain }, ...more });
const previewFile = (name, service = web(`web.${name}.pr.example.com`)) => ({ ...composeFile({ web: service }), name });

async function withPreviews(play, peers = 1) {
  async function grantAndPlay(shop) {
    const { cluster } = shop;
    await cluster.reportPodNetworks();
    const previews = { pattern: 'shop-pr-*', previewsMax: 2, domains: ['*.pr.example.com'], lifetimeMs: 600_000 };
    await grantAccess(cluster.client, { name: 'ci', previews: { ...previews, storage: '3Gi' } }, 600_000);
    async function asHolder(command) {
      const { request } = cluster.world;
      const impersonated = { 'impersonate-user': userNameOf('ci') };
      cluster.world.request = (number, sent, ears) =>
        request(number, { ...sent, headers: { ...sent.headers, ...impersonated } }, ears);
      return command().finally(() => (cluster.world.request = request));
    }
    const holder = {
      succeeds: (...args) => asHolder(() => shop.succeeds(...args)),
      fails: (...args) => asHolder(() => shop.fails(...args)),
      does: asHolder,
    };
    const namespaces = () =>
      list(cluster.state(), 'core/namespaces')
        .map(({ metadata }) => metadata.name)
        .filter((name) => name.startsWith('shop'));
    await play({ shop, holder, namespaces });
  }
  await withShop(composeFile({ web: web('web.example.com') }), grantAndPlay, { founding: [tokenKeysObject()], peers });
}

/** The `shoal` commands of the example, in their order there. */
const [closeLine, openLine, deployLine] = [
  ...readFileSync('examples/deploy/preview-workflow.yaml', 'utf8').matchAll(/^ +(?:exec )?shoal (.*)$/gm),
].map(([, line]) => line.replaceAll('"$PREVIEW"', 'shop-pr-1'));

test("the example workflow's commands open, update and close a preview, within its grant", () =>
  withPreviews(async ({ shop, holder, namespaces }) => {
    const file = previewFile('shop-pr-1');
    assert.match(await holder.fails(deployLine, file), /shoal preview open/);
    assert.match(await holder.succeeds(openLine), /expires in about 10m/);
    assert.match(await holder.succeeds(deployLine, file), 'https://web.shop-pr-1.pr.example.com');
    await holder.succeeds(openLine);
    await holder.succeeds(deployLine, previewFile('shop-pr-1', { ...file.services.web, image: 'shop/web:2' }));
    const careful = { ...file, 'x-shoal': { restore_point: 'required' } };
    careful.services = { ...file.services, db: { ...file.services.db, image: 'shop/db:2' } };
    assert.match(await holder.succeeds('deploy -p shop-pr-1 --dry-run', careful), 'a preview has no restore points');
    const fates = plannedClaims(shop.cluster.state()).map(({ claim, fate }) => `${claim} ${fate}`);
    assert.equal(fates, ['shop-pr-1/data excluded', 'shop/data saved']);
    const birth = () => ({ uid: 'new', nowWallMs: 0 });
    const restored = [...restoredClaims(shop.cluster.state(), { contents: null, allowsEmpty: false }, birth).values()];
    const emptied = restored.filter((each) => each?.snapshot === null).map(({ claim }) => claim.namespace);
    assert.equal(emptied, ['shop-pr-1'], 'in a restored cluster, only the preview starts empty unasked');

    const large = { ...file, volumes: { data: { name: 'shop_data', 'x-shoal': { size: '4Gi' } } } };
    const published = web([], { ports: [{ target: 80, published: '8080' }] });
    for (const [wrong, pattern] of [
      [previewFile('shop-pr-1', web('shop.example.com')), /fits \*.pr.example.com/],
      [previewFile('shop-pr-1', published), /services.web.ports: a preview can't publish ports/],
      [previewFile('shop-pr-1', { ...file.services.web, privileged: true }), /confined/],
      [large, /exceeded quota/],
    ])
      assert.match(await holder.fails(deployLine, wrong), pattern);
    assert.match(await holder.fails('deploy'), /no access to the namespace shop/);
    assert.match(await holder.fails('compose -p shop env ls'), /no access to the namespace shop/);
    assert.match(await holder.fails('preview open shop'), /covers only shop-pr-\*/);
    assert.match(await holder.fails('preview close shop'), /not one of your previews/);
    await holder.succeeds('preview open shop-pr-2');
    assert.match(await holder.fails('preview open shop-pr-3'), /allows 2 at a time/);

    assert.match(await holder.succeeds(closeLine), /is closed/);
    assert.match(await holder.succeeds(closeLine), /There is no preview/);
    assert.equal(namespaces(), ['shop', 'shop-pr-2']);
    assert.is(shop.tagsOf('web'), '1');
  }));

test("a deployment beyond a preview's limits names the limit, and succeeds once it is corrected", () =>
  withPreviews(async ({ shop, holder }) => {
    await holder.succeeds(openLine);
    const keeping = { provisioner: 'example.com/disks', reclaimPolicy: 'Retain' };
    const metadata = { name: 'keep' };
    await shop.cluster.client.create({ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata, ...keeping });
    const withWeb = (more, domain = 'web.pr.example.com') => previewFile('shop-pr-1', web(domain, more));
    const manyHosts = Array.from({ length: 11 }, (_, at) => `${at}.pr.example.com`);
    const kept = { data: { name: 'shop_data', 'x-shoal': { class: 'keep' } } };
    const names = Array.from({ length: 21 }, (_, at) => `part-${at}`);
    const each = (make) => Object.fromEntries(names.map((name) => [name, make(name)]));
    const manyVolumes = {
      ...withWeb({ volumes: names.map((source) => ({ type: 'volume', source, target: `/${source}`, volume: {} })) }),
      volumes: { ...withWeb().volumes, ...each((name) => ({ name, 'x-shoal': { class: 'local', size: '1Mi' } })) },
    };
    const manyFiles = {
      name: 'shop-pr-1',
      services: each(() => ({ image: 'shop/web:1', configs: [{ source: 'large' }] })),
      configs: { large: { content: 'x'.repeat(700_000) } },
    };
    for (const [wrong, pattern] of [
      [withWeb({}, manyHosts), /at most 10 hosts/],
      [{ ...withWeb(), volumes: kept }, /keeps deleted volumes/],
      [withWeb({ stop_grace_period: '10m0s' }), /at most 300 s/],
      [withWeb({ cpus: 5 }), /exceeded quota.*limits.cpu/],
      [withWeb({ mem_limit: `${5 * 2 ** 30}` }), /exceeded quota.*limits.memory/],
      [manyVolumes, /persistentvolumeclaims=20/],
    ]) {
      const output = await holder.fails(`${deployLine} --timeout 20s`, wrong);
      assert.match(output, pattern, output);
    }
    const tooMany = withWeb({ deploy: { replicas: 31 } });
    assert.match(await holder.fails(deployLine, tooMany), /failed: .*exceeded quota.*limits.cpu/);
    const corrected = withWeb({ image: 'shop/web:slow' });
    assert.match(await holder.fails(deployLine, corrected), /no pod to read it: .*exceeded quota.*shoal compose stop/);
    await holder.succeeds('compose -p shop-pr-1 stop web', corrected);
    await holder.succeeds(deployLine, corrected);
    const manyPods = withWeb({ cpus: 0.01, mem_limit: `${2 ** 24}`, deploy: { replicas: 31 } });
    assert.match(await holder.fails(deployLine, manyPods), /failed: .*limited: .*pods=30/);
    assert.match(await holder.fails(deployLine, manyFiles), /at most 16 MiB/);
  }));

test("a preview's deleted volume is kept only if an administrator keeps it", () =>
  withPreviews(async ({ shop, holder }) => {
    const file = previewFile('shop-pr-1');
    const own = 'compose -p shop-pr-1';
    await holder.succeeds(openLine);
    await holder.succeeds(deployLine, file);
    assert.not.match(await holder.succeeds(`${own} down -v`), 'undelete');
    await holder.succeeds(deployLine, file);
    await shop.succeeds('preview keep shop-pr-1');
    assert.match(await holder.fails(`${own} down -v`), 'shop-pr-1 is protected');
    await holder.succeeds(`${own} down -v --confirm shop-pr-1`);
    assert.match(await holder.succeeds(`${own} data undelete`), 'volume data: back');
  }));

test("a holder's command of release 0.10.0 can neither end the protection nor destroy a volume", () =>
  withPreviews(async ({ shop, holder }) => {
    const { cluster } = shop;
    const namespace = 'shop-pr-1';
    const claim = () => get(cluster.state(), `core/persistentvolumeclaims/${namespace}/data`);
    // These are the writes of that command's `unprotect` and `down -v`.
    const unprotect = () => remember(cluster.client, namespace, { isProtected: false });
    const removeClaim = () => cluster.client.delete(claim());
    await holder.succeeds(openLine);
    await holder.succeeds(deployLine, previewFile(namespace));
    await holder.does(() => remember(cluster.client, namespace, { isProtected: true }));
    await shop.succeeds(`preview keep ${namespace}`);
    const refusal = await holder.does(unprotect).catch((error) => error);
    assert.match(refusal?.message, `${namespace} stays protected`);
    await holder.does(() => remember(cluster.client, namespace, { warned: [1] }));
    await unprotect();

    const { volumeName } = claim().spec;
    await holder.succeeds(`compose -p ${namespace} down --confirm ${namespace}`);
    await holder.does(removeClaim);
    await shop.sleep(30_000);
    assert.is(claim(), null);
    assert.match(await holder.succeeds(`compose -p ${namespace} data undelete`), 'volume data: back');
    assert.is(claim().spec.volumeName, volumeName);
  }));

test('a preview expires by the time that has passed, unless an administrator keeps it', () =>
  withPreviews(async ({ shop, holder, namespaces }) => {
    await shop.cluster.client.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop-pr-manual' } });
    for (const name of ['shop-pr-1', 'shop-pr-2']) await holder.succeeds(`preview open ${name}`);
    assert.match(await holder.fails('preview keep shop-pr-1'), /only an administrator can change whether/);
    assert.match(await shop.fails('preview keep shop'), /there is no open preview shop;/);
    assert.match(await shop.succeeds('preview keep shop-pr-2'), /no longer expires/);
    assert.match(await holder.fails('preview keep shop-pr-2 --off'), /only an administrator can change whether/);
    assert.match(await holder.fails('preview close shop-pr-2'), /an administrator keeps shop-pr-2/);
    // That is how release 0.11.0 kept one.
    const annotations = { 'shoal.dev/protected': 'administrator' };
    await shop.cluster.client.patch(get(shop.cluster.state(), 'core/namespaces//shop-pr-1'), {
      metadata: { annotations },
    });
    assert.match(await holder.fails('preview close shop-pr-1'), /an administrator keeps shop-pr-1/);
    assert.match(await shop.succeeds('preview keep shop-pr-1 --off'), /expires in about/);
    shop.cluster.advanceWallClocks(30 * 86_400_000);
    await shop.sleep(400_000);
    await holder.succeeds('preview open shop-pr-1');
    assert.match(await shop.succeeds('preview list'), /shop-pr-1 +ci +open[^]*shop-pr-2 +ci +protected/);
    await shop.sleep(230_000);
    assert.equal(namespaces(), ['shop', 'shop-pr-2', 'shop-pr-manual']);
  }));

test('a preview with a pod on a lost node closes at once, and leaves no problem of its own', () =>
  withPreviews(async ({ shop, holder, namespaces }) => {
    const { cluster } = shop;
    await holder.succeeds(openLine);
    const spread = web('web.shop-pr-1.pr.example.com', { deploy: { replicas: 3 } });
    await holder.succeeds(deployLine, previewFile('shop-pr-1', spread));
    const nodes = list(cluster.state(), 'core/pods', 'shop-pr-1').map(({ spec }) => spec.nodeName);
    cluster.cutPower(
      nodes.find((name) => name !== 'peer-1'),
      3_600_000,
    );
    const startMs = cluster.loop.now();
    assert.match(await holder.succeeds(closeLine), 'is closed');
    assert.ok(cluster.loop.now() - startMs < 60_000);
    assert.equal(namespaces(), ['shop']);
    assert.equal(
      shop.status().problems.filter(({ namespace }) => namespace === 'shop-pr-1'),
      [],
    );
  }, 3));

test.run();
