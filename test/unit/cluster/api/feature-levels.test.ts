// What the replay of stored data does at old feature levels.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { releaseOfNode } from '../../../../cluster/objects/records/nodes/node-release.ts';
import { createOp, newborn, updateOp } from '../../../../cluster/objects/objects.ts';
import { firstRelease, levelsInNonce, thisRelease } from '../../../../cluster/release.ts';
import { applyEntry } from '../../../../cluster/state/apply.ts';
import { storedLevelOf } from '../../../../cluster/state/level.ts';
import { decodeState, encodeState } from '../../../../cluster/state/snapshot.ts';
import { encodeMembers } from '../../../../cluster/wire.ts';
import { version } from '../../../../runtime/host/version.ts';
import { createApiWorld } from './api-world.ts';

const oldNode = () => ({ metadata: { name: 'old' }, status: { nodeInfo: { kubeProxyVersion: 'v1.36.0+shoal' } } });

function cluster(level) {
  const world = createApiWorld(),
    state = world.state();
  const put = (resource, object) =>
    world.write([
      createOp(resource, newborn({ apiVersion: 'v1', kind: 'Any', ...object }, { uid: resource, nowWallMs: 0 })),
    ]).outcome.objects[0];
  if (level > 1) applyEntry(state, { index: 1, term: 0, kind: 'config', data: encodeMembers([], level) });
  put('core/namespaces', { metadata: { name: 'default' } });
  return { world, state, put };
}

test('releases are told apart', () => {
  assert.is(`v${thisRelease.version}`, version);
  assert.is(levelsInNonce('0'.repeat(32)), firstRelease);
  assert.is(releaseOfNode(oldNode()), firstRelease);
});

test('a snapshot keeps the format of 0.1.0 until the level changes, and one of a later level is refused', () => {
  assert.match(Buffer.from(encodeState(cluster(1).state)).toString(), /^{"format":1,"revision"/);
  assert.is(storedLevelOf(decodeState(encodeState(cluster(2).state))), 2);
  assert.match(decodeState(encodeState(cluster(thisRelease.maxLevel + 1).state)).refusal, 'too old');
});

test('from level 2, a quota counts what a pod still holds', () => {
  const containers = (cpu) => [{ name: 'c', resources: { requests: { cpu } } }];
  const sized = (asked, held) => ({
    spec: { containers: containers(asked) },
    status: { containerStatuses: containers(held) },
  });
  function usedAfterEachStep(level) {
    const { world, state, put } = cluster(level),
      metadata = { namespace: 'default', name: 'x' };
    put('core/resourcequotas', { metadata, status: { hard: { cpu: '2' }, used: { cpu: '0' } } });
    put('core/pods', { metadata, ...sized('2', '2') });
    return [sized('1', '2'), sized('1', '1'), sized('3', '1'), sized('1', '3')].map((change) => {
      const pod = state.objects.get('core/pods/default/x');
      const { ok } = world.write([updateOp('core/pods', pod, { ...pod, ...change })]).outcome;
      return ok ? state.objects.get('core/resourcequotas/default/x').status.used.cpu : 'refused';
    });
  }
  assert.equal(usedAfterEachStep(1), ['1', '1', 'refused', '1']);
  assert.equal(usedAfterEachStep(2), ['2', '1', 'refused', '3']);
});

test.run();
