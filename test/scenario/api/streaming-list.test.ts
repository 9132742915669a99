// A list that is told as a watch (`sendInitialEvents`) is a list: where its client names no revision, it
// shows all that was acknowledged before, whichever peer is asked. A peer without a quorum says that what it
// tells is old.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { accepted, calmPlan, configMap, configMapsPath, createScene } from '../world.ts';
import type { Scene } from '../world.ts';

const query = 'watch=1&allowWatchBookmarks=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan';

/** The names that are told before the mark, and the warning. */
function streamed(scene: Scene, peer: number) {
  const names: string[] = [];
  let warning = '', isMarked = false;
  const request = { method: 'GET', path: configMapsPath, query, headers: {}, body: null };
  const open = scene.world.request(peer, request, {
    answer: ({ body }) => { throw new Error(body); }, broken: (why) => { throw new Error(why); },
    open(_, { warning: said = '' }) { warning = said; },
    chunk(text) {
      for (const line of text.trimEnd().split('\n')) {
        const { type, object } = JSON.parse(line) as { readonly type: string; readonly object: KubeObject };
        if (type === 'BOOKMARK') isMarked = true;
        else names.push(object.metadata.name);
      }
    },
  });
  scene.until('the mark', () => isMarked, 30_000);
  open.close();
  return { names, warning };
}

test('shows what was acknowledged, also on a peer that is behind; alone, it says that it may not', () => {
  const scene = createScene(calmPlan(2, 3));
  scene.form();
  const leader = scene.leader()?.number ?? 0, behind = leader === 1 ? 2 : 1, others = [1, 2, 3];
  const rest = others.filter((each) => each !== behind);
  scene.strike({ kind: 'partition', a: [behind], b: rest, direction: 'both', forMs: 300 });
  accepted(scene.call(leader, 'POST', configMapsPath, configMap('new')), 201);
  const shown = streamed(scene, behind);
  assert.ok(shown.names.includes('new'), shown.names.join());
  assert.is(shown.warning, '');
  scene.strike({ kind: 'crash', peers: rest, forMs: 3_600_000 });
  scene.pass(20_000);
  assert.match(streamed(scene, behind).warning, 'this peer has no quorum');
});

test.run();
