// `deploy.mode: global` on three simulated servers, through the real commands.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { projectRunsKey } from '../../../cluster/objects/records/projects/project-runs.ts';
import { unsavedFolders } from '../../../cluster/state/backups/unsaved-data.ts';
import { wantsPods } from '../../../cluster/state/projects/handovers.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { withShop } from './deployed-shop.ts';

const root = { type: 'bind', source: '/', target: '/host', read_only: true, bind: { propagation: 'rslave' } };
const fileWith = (tag, deploy = { mode: 'global' }) => ({
  name: 'shop',
  services: {
    agent: {
      image: `shop/agent:${tag}`,
      restart: 'always',
      network_mode: 'host',
      volumes: deploy.mode ? [root] : [],
      deploy,
    },
  },
});
/** Without a folder, the project's would be `/`, and a mount of that wouldn't be the node's. */
const inFolder = (line) => line.replace(/^\w+/, '$& --project-directory /srv/shop');
function onThree(play, first = fileWith(1)) {
  const typing = (type) => (line, file) => type(inFolder(line), file);
  const inShop = (shop) => play({ ...shop, succeeds: typing(shop.succeeds), fails: typing(shop.fails) });
  return withShop(first, inShop, { peers: 3, firstLine: inFolder('deploy') });
}
const nodesOf = (shop) => list(shop.cluster.state(), 'core/pods', 'shop').map(({ spec }) => spec.nodeName);

test('a global service runs on every node, and is updated and rolled back', () =>
  onThree(async (shop) => {
    assert.is(new Set(nodesOf(shop)).size, 3);
    assert.match(await shop.succeeds('deploy'), 'agent is unchanged');
    const said = await shop.succeeds('deploy', fileWith(2));
    assert.match(said, "it answers at each node's own address");
    assert.match(said, 'agent: 3 of 3 ready');
    assert.is(shop.tagsOf('agent'), '2,2,2');
    await shop.sleep(60_000);
    assert.is(get(shop.cluster.state(), projectRunsKey('shop')).ends.at(-1).cause, 'a deployment');
    await shop.succeeds('deploy --rollback', fileWith(2));
    assert.is(shop.tagsOf('agent'), '1,1,1');
  }));

test('a broken update stops at the first node, shows in the status, and is repaired by the next', () =>
  onThree(async (shop) => {
    const said = await shop.fails('deploy', fileWith('crashes'));
    assert.match(said, 'agent failed: it exited with code 1');
    assert.match(said, 'The previous version of agent keeps serving.');
    assert.is(shop.tagsOf('agent'), '1,1');
    await shop.sleep(120_000);
    assert.match(JSON.stringify(shop.status().problems), 'DaemonSet shop/agent');
    assert.match(await shop.succeeds('compose ps'), 'DaemonSet shop/agent is crashing in a loop');
    const { deliver } = shop.cluster;
    shop.cluster.deliver = (number, request, handlers) =>
      deliver(
        number,
        request.path.endsWith('?problems=all') ? { ...request, path: '/shoal/v1/absent' } : request,
        handlers,
      );
    assert.match(await shop.succeeds('compose ps'), /problems are left out, because [^]*NAME /);
    shop.cluster.deliver = deliver;
    await shop.succeeds('deploy', fileWith(2));
    assert.is(shop.tagsOf('agent'), '2,2,2');
    await shop.fails('deploy --rollback-on-failure', fileWith('crashes'));
    assert.is(shop.tagsOf('agent'), '2,2,2');
  }));

test('a global service is listed, stopped, started and restarted', () =>
  onThree(async (shop) => {
    assert.is((await shop.succeeds('compose ps')).match(/ Up /g).length, 3);
    const agent = get(shop.cluster.state(), 'apps/daemonsets/shop/agent');
    assert.ok(wantsPods(shop.cluster.state(), agent));
    await shop.succeeds('compose stop');
    assert.equal(nodesOf(shop), []);
    assert.not.ok(wantsPods(shop.cluster.state(), agent));
    assert.match(await shop.succeeds('compose ps --all'), 'Stopped');
    await shop.sleep(120_000);
    assert.not.match(JSON.stringify(shop.status().problems), 'shop/agent');
    assert.match(await shop.succeeds('compose start'), 'agent: 3 of 3 ready');
    assert.match(await shop.succeeds('compose restart'), 'agent: 3 of 3 ready');
    await shop.succeeds('compose stop');
    assert.match(await shop.succeeds('deploy'), 'agent starts again');
    assert.is(shop.tagsOf('agent'), '1,1,1');
  }));

test('a node that is down holds up neither an update, a stop nor a start', () =>
  onThree(async (shop) => {
    shop.cluster.world.crash(3);
    await shop.sleep(120_000);
    for (const line of [
      'deploy',
      'compose restart',
      'compose stop',
      'compose start',
      'deploy --force-recreate',
      'compose down --confirm shop',
    ]) {
      const startMs = shop.cluster.loop.now();
      await shop.succeeds(line, fileWith(2));
      assert.ok(shop.cluster.loop.now() - startMs < 60_000, line);
    }
  }));

test("a stop names a lost node, and doesn't wait for its pod that was unready and mounts NFS", () => {
  const volumes = [{ type: 'volume', source: 'share', target: '/share' }];
  const file = {
    name: 'shop',
    services: {
      agent: {
        ...fileWith(1).services.agent,
        volumes,
        depends_on: { db: { condition: 'service_started', restart: true } },
      },
      db: { image: 'shop/db:1', expose: ['5432'], deploy: { placement: { constraints: ['node.hostname == peer-1'] } } },
    },
    volumes: { share: { driver_opts: { type: 'nfs', o: 'addr=192.0.2.9', device: ':/share' } } },
  };
  return onThree(async (shop) => {
    const { client, state, within, world } = shop.cluster;
    const onThird = () => list(state(), 'core/pods', 'shop').find(({ spec }) => spec.nodeName === 'peer-3');
    const agents = () => nodesOf(shop).filter((node) => node !== 'peer-1');
    const has = (type) => onThird()?.status.conditions?.some((each) => each.type === type && each.status === 'True');
    async function loseWhileUnready() {
      shop.startAs('crashes');
      await client.delete(onThird());
      assert.ok(await within(60_000, () => onThird()?.status.containerStatuses?.[0].state.waiting && !has('Ready')));
      world.crash(3);
      assert.ok(await within(60_000, () => has('shoal.dev/NodeLost')));
    }
    await loseWhileUnready();
    shop.startAs('1');
    world.start(3);
    assert.ok(await within(60_000, () => has('Ready') && !has('shoal.dev/NodeLost')));
    await loseWhileUnready();
    assert.match(await shop.succeeds('compose stop'), 'agent: stopped; on peer-3 it stops when the node returns');
    assert.match(await shop.fails('compose data import share ~/share.tar --yes'), 'share is an NFS export');
    shop.startAs('1');
    await shop.succeeds('compose restart db');
    assert.equal(agents(), ['peer-3'], 'it stays stopped, although it follows the restarts of db');
  }, file);
});

test('a service with one replica per node is updated on full nodes, and refused if they are too few', () => {
  const fileOf = (tag, replicas) => ({
    name: 'shop',
    services: {
      web: { image: `shop/web:${tag}`, expose: ['80'], deploy: { replicas, placement: { max_replicas_per_node: 1 } } },
    },
  });
  return onThree(
    async (shop) => {
      await shop.succeeds('deploy', fileOf(2, 3));
      assert.equal([shop.tagsOf('web'), new Set(nodesOf(shop)).size], ['2,2,2', 3]);
      assert.match(await shop.fails('deploy', fileOf(2, 4)), 'it needs 4 nodes, and only 3 can run it');
      shop.cluster.world.crash(3);
      assert.ok(await shop.cluster.within(120_000, () => nodesOf(shop).length === 4));
      await shop.sleep(2_000);
      assert.equal(
        nodesOf(shop)
          .filter((node) => node !== 'peer-3')
          .sort(),
        ['peer-1', 'peer-2', undefined],
      );
    },
    fileOf(1, 3),
  );
});

test('a backup names the folders of the nodes that a global service writes to', () =>
  onThree(async (shop) => {
    assert.equal(unsavedFolders(shop.cluster.state()), []);
    const { agent } = fileWith(1).services;
    const volumes = [{ type: 'bind', source: '/srv/agent', target: '/data' }];
    await shop.succeeds('deploy', { name: 'shop', services: { agent: { ...agent, volumes } } });
    assert.equal(unsavedFolders(shop.cluster.state()), [
      { kind: 'DaemonSet', namespace: 'shop', name: 'agent', paths: ['/srv/agent'] },
    ]);
  }));

test("a service on the host's network gives up its ports before it changes its mode", () =>
  onThree(async (shop) => {
    const said = await shop.succeeds('deploy', fileWith(2, {}));
    assert.match(said, 'agent stops first, because its mode changes');
    assert.match(said, 'it answers at the address of whichever node runs it');
    assert.is(shop.tagsOf('agent'), '2');
    assert.is(get(shop.cluster.state(), 'apps/daemonsets/shop/agent'), null);
    await shop.succeeds('deploy --rollback', fileWith(2, {}));
    assert.is(shop.tagsOf('agent'), '1,1,1');
  }));

test("a colleague's namespace gets a global service, but no node's files", () =>
  onThree(
    async (shop) => {
      const body = JSON.stringify({ metadata: { labels: { 'shoal.dev/confined': 'true' } } });
      const patch = {
        method: 'PATCH',
        path: '/api/v1/namespaces/shop',
        contentType: 'application/merge-patch+json',
        body,
      };
      await new Promise((answer, broken) => shop.cluster.deliver(1, patch, { answer, broken }));
      const withAgent = (more) => ({
        name: 'shop',
        services: {
          web: { image: 'shop/web:1' },
          agent: { image: 'shop/agent:1', deploy: { mode: 'global' }, ...more },
        },
      });
      assert.match(
        await shop.fails('deploy', withAgent({ volumes: [root] })),
        /confined.*hostPath.*ask an administrator/,
      );
      await shop.succeeds('deploy', withAgent({}));
      assert.is(shop.tagsOf('agent'), '1,1,1');
    },
    { name: 'shop', services: { web: { image: 'shop/web:1' } } },
  ));

test.run();
