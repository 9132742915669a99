// Runs on the test host: loads a spare up to a step. There it stops the host's processes, and says so.
//
//     node load-until.ts KIND SOCKET ENGINE_ROOT PEER_DIR ROUND STEP PID…

import assert from 'node:assert/strict';
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectEngine, openNode } from '../../contract/layered-images.ts';
import { imageNamed, unpackedFolders } from './images.ts';

const [kind, socket, root, dir, round, step, ...pids] = process.argv.slice(2);

function reach(name) {
  if (name !== step) return;
  for (const pid of pids) process.kill(Number(pid), 'SIGSTOP');
  writeSync(1, 'stopped\n');
  process.kill(process.pid, 'SIGSTOP');
}

async function* read({ name, data }) {
  assert.notEqual(name, 'base', 'the load is not partial');
  yield data.subarray(0, data.length / 2);
  if (name === `${round}-upper`) reach('sending');
  yield data.subarray(data.length / 2);
}

async function watch(layer) {
  while (unpackedFolders(root, `${round}-${layer}`).length === 0) await sleep(2);
  reach(`unpacking-${layer}`);
}

const { store, disk } = connectEngine(kind, socket);
const stepping = {
  store: {
    ...store,
    async load(...args) {
      reach('journaled');
      if (step.startsWith('unpacking-')) void watch(step.split('-')[1]);
      const id = await store.load(...args);
      reach('loaded');
      return id;
    },
  },
  disk: {
    ...disk,
    async flush() {
      reach('recorded');
      await disk.flush();
      reach('flushed');
    },
  },
};
const node = openNode(stepping, dir, read);
const image = await imageNamed(round, 'interrupted');
await node.fetchSpare(image);
assert.ok(await node.findSpare(image));
reach('counted');
