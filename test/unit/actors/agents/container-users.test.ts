// A container's user, from the engine's OCI spec to the pod's status.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createUserCache } from '../../../../runtime/engines/shared/container-users.ts';
import { perform } from './kubelet-commands.ts';
import { createKubeletWorld } from './kubelet-world.ts';

const user = { linux: { uid: 1_000, gid: 1_000, supplementalGroups: [1_000, 50_000] } };

test('a spec is read until that has worked once, and an endless list of groups is left out', async () => {
  const spec = (additionalGids) => async () =>
    JSON.stringify({ process: { user: { uid: 1_000, gid: 1_000, additionalGids } } });
  const gone = () => Promise.reject(new Error('gone'));
  const userOf = createUserCache();
  assert.equal(await userOf('a', gone), {});
  assert.equal(await userOf('a', spec([1_000, 50_000, 1_000])), { user });
  assert.equal(await userOf('a', gone), { user });
  assert.equal(await userOf('b', spec(undefined)), { user: { linux: { uid: 1_000, gid: 1_000 } } });
  assert.equal(await userOf('c', spec([...Array(2_000).keys()])), {});
});

test("a status has its container's user, and keeps it until another container takes over", () => {
  const world = createKubeletWorld();
  world.startPeer();
  const input = '{ kind: Pod, metadata: { name: web }, spec: { containers: [{ name: main, image: "app:1" }] } }';
  perform(world, { name: 'create', words: [], options: {}, input });
  world.run(2_000);
  const [container] = world.host.inspect().containers;
  const status = () => world.pod('web').status.containerStatuses[0];
  function report(more) {
    world.kubelet().fact({ type: 'container-changed', container: { ...container, ...more } });
    world.run(2_000);
    return status().user;
  }
  const seen = [report({ user }), report({})];
  world.host.exit(container.id, 1);
  world.run(30_000);
  assert.is(status().restartCount, 1);
  assert.equal([...seen, status().user], [user, user, undefined]);
});

test.run();
