// A published range of ports on a simulated server: who else may have one of its ports.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { routesOf } from '../../../actors/agents/service/routes.ts';
import { get } from '../../../cluster/state/query.ts';
import { withShop } from '../workloads/deployed-shop.ts';

const fileWith = (name, first, count) => {
  const ports = Array.from({ length: count }, (_, at) => ({
    target: first + at,
    published: `${first + at}`,
    protocol: 'udp',
  }));
  return { name, services: { turn: { image: 'shop/turn:1', ports } } };
};

test("a range holds all its ports, and can't take those of the nodes or of another project", () =>
  withShop(fileWith('shop', 10_000, 3_001), async (shop) => {
    assert.match(await shop.succeeds('compose ps'), '10000-13000/udp (private)');
    assert.match(await shop.fails('deploy', fileWith('shop2', 12_345, 1)), 'port 12345/UDP is taken');
    assert.match(await shop.fails('deploy', fileWith('shop2', 9_000, 1_001)), 'port 10000/UDP is taken');
    assert.match(
      await shop.fails('deploy', fileWith('shop', 8_000, 1_000)),
      'port 8472/UDP on the nodes is used by VXLAN',
    );

    const spec = { type: 'LoadBalancer', ports: [{ port: 13_000, protocol: 'UDP' }] };
    const body = JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'late' }, spec });
    const request = {
      method: 'POST',
      path: '/api/v1/namespaces/default/services',
      contentType: 'application/json',
      body,
    };
    await new Promise((answer, broken) => shop.cluster.deliver(1, request, { answer, broken }));
    await shop.sleep(5_000);
    const { status } = get(shop.cluster.state(), 'core/services/default/late');
    assert.match(status.conditions[0].message, 'port 13000/UDP on the nodes is used by');
  }));

test("a range that is made longer can't take a port that another namespace has", () =>
  withShop(fileWith('shop', 10_000, 100), async (shop) => {
    await shop.succeeds('deploy', fileWith('shop2', 10_200, 1));
    const endAt = (lastPort) => {
      const body = JSON.stringify({ metadata: { annotations: { 'shoal.dev/port-ranges': `10000-${lastPort}/UDP` } } });
      const path = '/api/v1/namespaces/shop/services/turn-published';
      const request = { method: 'PATCH', path, contentType: 'application/merge-patch+json', body };
      return new Promise((answer, broken) => shop.cluster.deliver(1, request, { answer, broken }));
    };
    const refusal = await endAt(10_300);
    await shop.sleep(5_000);
    const { status } = get(shop.cluster.state(), 'core/services/shop2/turn-published');
    assert.is(status.conditions[0].message, 'Ensured load balancer');
    assert.match(JSON.stringify(refusal), /port 10200.UDP .* is in use in another namespace/);
    assert.is((await endAt(10_199)).status, 200);
  }));

test('a port that becomes the first of a range is no longer served at its node port', () =>
  withShop(fileWith('shop', 10_000, 1), async (shop) => {
    await shop.succeeds('deploy', fileWith('shop', 10_000, 100));
    const [{ nodePort, lastPort }] = routesOf(shop.cluster.state(), 'core/services/shop/turn-published');
    assert.equal({ nodePort, lastPort }, { nodePort: 0, lastPort: 10_099 });
  }));

test.run();
