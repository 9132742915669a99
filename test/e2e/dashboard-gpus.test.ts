// The dashboard's GPUs in Chromium, on a simulated cluster.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { useCard } from '../scenario/workloads/gpu-load.ts';
import { accepted, calmPlan, createScene, deployment, isReady } from '../scenario/world.ts';
import { closeAll, executablePath, go, incidents, openPage, sees, wide } from './dashboard/browser.ts';
import { serveSimulated, transportOf } from './dashboard/simulated.ts';

const isSkipped = executablePath === undefined && process.env['SHOAL_BROWSER'] !== 'required';
if (isSkipped) console.log('SKIP the dashboard: no Chromium in /usr/bin');
test.after(closeAll);

function clusterWithProject() {
  const scene = createScene(calmPlan(1, 3, { setup: { equipment: ['devices'] } }));
  scene.form();
  const create = (path, object) => accepted(scene.call(2, 'POST', path, object), 201);
  create('/api/v1/namespaces', { metadata: { name: 'ai' } });
  create('/api/v1/namespaces/ai/configmaps', { metadata: { name: 'shoal-deploy' }, data: { project: 'ai' } });
  for (const name of ['chat', 'speech', 'idle', 'web']) {
    const object = deployment(name, 1);
    object.metadata.labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': name };
    const { spec } = object.spec.template;
    spec.nodeSelector = { 'kubernetes.io/hostname': 'peer-1' };
    Object.assign(
      spec.containers[0],
      { name },
      name !== 'web' && { resources: { limits: { 'shoal.dev/shared-gpu': 1 } } },
    );
    create('/apis/apps/v1/namespaces/ai/deployments', object);
  }
  scene.until('the pods run', () => scene.pods().filter(isReady).length === 4, 60_000);
  useCard(scene.world, scene.world.checker.history.state, 1, { chat: 17, speech: 3 });
  scene.world.equipment.devices.setDriver(scene.world.machine(3), 'mismatch');
  scene.pass(2_000);
  return scene;
}

(isSkipped ? test.skip : test)(
  "the cards show on the cluster's, a node's and a project's page, also on a phone",
  async () => {
    const scene = clusterWithProject();
    const gateway = await serveSimulated(transportOf(scene, { peer: 2 }));
    try {
      const page = await openPage(gateway.link());
      const cards = page.getByRole('region', { name: 'GPUs' }).locator('.gpus > li');
      await sees(page, 'The GPU of peer-3 is unavailable');
      await sees(page, 'Unavailable to new containers');
      for (const size of [wide, { width: 390, height: 800 }]) {
        await page.setViewportSize(size);
        for (const [name, route, heading, count] of [
          ['cluster', '/', 'Recent changes', 4],
          ['node', '/nodes/peer-1', 'Allocatable', 2],
          ['project', '/projects/ai', 'GPU memory', 2],
        ]) {
          await go(page, route);
          await sees(page, heading);
          await sees(page, 'ai/chat 17 GiB', `gpus-${name}-${size.width}`);
          assert.is(await cards.count(), count, name);
          assert.match(
            await cards.first().innerText(),
            /Load 87%\s+Memory 21 GiB of 24 GiB\s+ai\/chat 17 GiB\s+ai\/speech 3 GiB/,
          );
          assert.is(await page.evaluate(() => document.documentElement.scrollWidth), size.width, name);
        }
      }
      const column = await page
        .getByRole('region', { name: 'Services' })
        .locator('td:nth-last-child(2)')
        .allInnerTexts();
      assert.equal(column.toSorted(), ['0 B', '17 GiB', '3 GiB', '–']);
      await go(page, '/nodes/peer-2');
      await sees(page, 'Allocatable');
      assert.is(await cards.count(), 0);
      assert.equal(incidents, []);
    } finally {
      gateway.close();
    }
  },
);

test.run();
