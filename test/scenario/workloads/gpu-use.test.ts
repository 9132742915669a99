// What an owner and a colleague see of GPUs: their use, their problems, and what depends on the only node that has one.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { driverStates } from '../../../cluster/objects/records/nodes/gpus.ts';
import { grantAccess } from '../../../runtime/admin/access.ts';
import { tokenKeysObject } from '../../../runtime/peer/authority.ts';
import { withShop } from './deployed-shop.ts';
import { gibibyte, useCard } from './gpu-load.ts';

const service = (more) => ({ image: 'shop/web:1', restart: 'always', expose: ['80'], ...more });
const onGpu = service({ gpus: [{ count: -1 }] });
const file = { name: 'shop', services: { chat: onGpu, idle: onGpu, web: service() } };
const withGpus = (numbers, play) =>
  withShop(file, play, {
    peers: 3,
    names: numbers.map((number) => `peer-${number}`),
    equipment: ['devices'],
    founding: [tokenKeysObject()],
  });

const ask = (cluster, path, grant) =>
  new Promise((resolve, broken) => {
    const answer = (response) => cluster.loop.after(0, () => resolve(response));
    cluster.deliver(2, { method: 'GET', path, grant }, { answer, broken });
  });
const alarms = ({ status }) => status().problems.filter(({ reason }) => /Gpu|SinglePoint|NotReady/.test(reason));

test('the use of a card is shown everywhere, costs the log nothing, and names no other project to a colleague', () =>
  withGpus([1, 2, 4], async ({ cluster, succeeds, sleep }) => {
    await succeeds('deploy', { name: 'shop-zebra', services: { zebra: onGpu } });
    await grantAccess(cluster.client, { name: 'ada', role: 'admin', namespaces: ['shop'], gpus: true }, 600_000);
    useCard(cluster.world, cluster.state(), 1, { chat: 14, zebra: 3 });
    await sleep(5_000);
    const { revision } = cluster.state();

    const own = ['/shoal/v1/memory/shop', '/shoal/v1/dashboard/memory?namespace=shop'];
    for (const path of [...own, '/shoal/v1/gpus', '/shoal/v1/dashboard/gpus?name=peer-1']) {
      const { status, body } = await ask(cluster, path, 'ada');
      assert.is(status, 200, path);
      assert.not.match(body, 'zebra', path);
      const [card] = (JSON.parse(body).gpus ?? JSON.parse(body)).cards;
      assert.equal(card.users, [{ namespace: 'shop', name: 'chat', bytes: 14 * gibibyte }], path);
      assert.equal([card.loadPercent, card.usedBytes], [87, 18 * gibibyte], path);
    }
    assert.is((await ask(cluster, '/shoal/v1/memory/shop-zebra', 'ada')).status, 403);
    assert.match((await ask(cluster, '/shoal/v1/dashboard/gpus')).body, 'zebra');
    assert.is(cluster.state().revision, revision);

    const status = await succeeds('status');
    assert.match(
      status,
      /peer-1 +0 +Simulated GPU +87% +18 GiB of 24 GiB +shop\/chat 14 GiB, shop-zebra\/zebra 3 GiB\n/,
    );
    assert.match(status, /peer-1 +1 +Simulated GPU +- +- of 24 GiB +-\n/);
    const { deliver } = cluster;
    cluster.deliver = (number, request, handlers) =>
      deliver(number, request.path === '/shoal/v1/gpus' ? { ...request, path: '/shoal/v1/absent' } : request, handlers);
    assert.match(await succeeds('status'), /the GPUs are left out, because [^]*Leader: /);
    cluster.deliver = deliver;
    const stats = await succeeds('compose stats');
    assert.match(
      stats,
      /GPU MEMORY[^]*\nchat .* 14336 MiB .*\nidle .* 0 MiB [^]*87% +18 GiB of 24 GiB +shop\/chat 14 GiB\n/,
    );
    const rows = (await succeeds('compose stats --format json')).split('\n').filter((line) => line.startsWith('{'));
    assert.equal(
      rows.map((line) => JSON.parse(line).GPUBytes),
      [14 * gibibyte, 0, null],
    );

    const metrics = (await ask(cluster, '/api/v1/nodes/peer-1/proxy/metrics/cadvisor')).body;
    const samples = metrics
      .match(/^\w+_accelerator_.*/gm)
      .map((line) => line.replace(/acc_id=".*?",|make=.*?GPU",?/g, '').replace(/pod=".*"/, 'pod="POD"'));
    assert.equal(samples, [
      'machine_accelerator_duty_cycle{} 87',
      `machine_accelerator_memory_used_bytes{} ${18 * gibibyte}`,
      `machine_accelerator_memory_total_bytes{} ${24 * gibibyte}`,
      `machine_accelerator_memory_total_bytes{} ${24 * gibibyte}`,
      `container_accelerator_memory_used_bytes{container="chat",namespace="shop",pod="POD"} ${14 * gibibyte}`,
      `container_accelerator_memory_used_bytes{container="zebra",namespace="shop-zebra",pod="POD"} ${3 * gibibyte}`,
    ]);
    assert.not.match((await ask(cluster, '/api/v1/nodes/peer-2/proxy/metrics/cadvisor')).body, 'accelerator');

    // Nobody has noticed yet that it is gone.
    cluster.cutPower('peer-1', 3_600_000);
    const { cards } = JSON.parse((await ask(cluster, '/shoal/v1/gpus')).body);
    assert.equal([cards.length, cards[0].loadPercent, cards[0].users], [2, undefined, []]);
  }));

test('a service that fits only the one GPU node depends on it by choice, and each trouble of the driver has its fix', () =>
  withGpus([1, 2, 4], async (shop) => {
    const { cluster, succeeds, sleep, tagsOf } = shop;
    const { devices } = cluster.world.equipment;
    assert.equal(alarms(shop), []);
    assert.match(
      await succeeds('status'),
      'By choice: Deployment shop/chat runs only on peer-1, and no other node has the GPU that it needs.',
    );
    const expected = {
      missing: /^GpuNotSetUp .*driver is not installed\. Install it/,
      late: /^GpuUnavailable .*not loaded\. Run `modprobe nvidia`/,
      mismatch: /^GpuUnavailable .*was upgraded.*`shoal reboot`/,
      hung: /^GpuUnavailable .*doesn't answer\. Look for Xid/,
      failed: /^GpuUnavailable .*driver fails\. Look for Xid/,
      'toolkit-missing': /^GpuNotSetUp .*Install the package nvidia-container-toolkit/,
      'toolkit-failed': /^GpuUnavailable .*`nvidia-ctk cdi generate`/,
      'cdi-off': /^GpuNotSetUp .*CDI/,
    };
    for (const state of driverStates.filter((each) => each !== 'ready')) {
      devices.setDriver(cluster.world.machine(1), state);
      await sleep(2_000);
      const [{ reason, subject, message, heldUntil }, ...others] = alarms(shop);
      assert.match(`${reason} ${message}`, expected[state]);
      assert.equal(
        [subject, others, heldUntil !== undefined, tagsOf('chat')],
        ['node/peer-1', [], state === 'late', '1'],
      );
    }

    const label = (value) =>
      cluster.client.patch(
        { apiVersion: 'v1', kind: 'Node', metadata: { name: 'peer-1' } },
        { metadata: { labels: { 'shoal.dev/unused-gpus': value } } },
      );
    await label('true');
    assert.equal(alarms(shop), []);
    await label(null);

    // The fix works while the problem lasts.
    devices.setDriver(cluster.world.machine(1), 'mismatch');
    await sleep(2_000);
    const machine = cluster.world.machine(1);
    const { runs } = machine;
    cluster.loop.spawn(
      cluster.within(600_000, () => machine.runs > runs).then(() => devices.setDriver(machine, 'ready')),
    );
    assert.match(await succeeds('reboot you@peer-1 --allow-outage --yes'), 'peer-1 is back');
    assert.equal([alarms(shop), tagsOf('chat')], [[], '1']);
  }));

test('with a second GPU node a service survives, unless that node has trouble with its driver', () =>
  withGpus([1, 2, 3], async (shop) => {
    const { cluster, sleep, status } = shop;
    assert.equal([status().survival.exceptions, alarms(shop)], [[], []]);
    const { items } = await cluster.client.list({ apiVersion: 'v1', kind: 'Pod' }, { namespace: 'shop' });
    const spare = items.find(({ metadata }) => metadata.name.startsWith('chat')).spec.nodeName === 'peer-1' ? 3 : 1;
    cluster.world.equipment.devices.setDriver(cluster.world.machine(spare), 'hung');
    await sleep(2_000);
    assert.match(
      alarms(shop).find(({ subject }) => subject === 'deployment/shop/chat').message,
      `peer-${spare} has an NVIDIA driver that doesn't answer. Repair the GPU of peer-${spare}.`,
    );
  }));

test("a service gives up its card's memory before it changes its mode, unless it may run twice", () =>
  withGpus([1, 2, 4], async ({ succeeds }) => {
    const planOf = (deploy) =>
      succeeds('deploy --dry-run', { ...file, services: { ...file.services, chat: { ...onGpu, deploy } } });
    assert.match(await planOf({ mode: 'global' }), 'chat stops first, because its mode changes');
    const twice = { mode: 'global', update_config: { order: 'start-first' } };
    assert.match(await planOf(twice), 'chat loses the pods of its old mode, once the new ones are ready');
  }));

test.run();
