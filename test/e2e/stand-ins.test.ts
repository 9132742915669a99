// The stand-ins for newer conformance tests that look inside containers. The others run in the simulator.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { standIns } from '../conformance/stand-ins/all.ts';
import { runStandIns } from '../conformance/stand-ins/run.ts';
import { needingDocker } from '../docker.ts';
import { clusterTests } from './cluster.ts';

const on = clusterTests(test, { peers: 1, runtime: 'docker' }, await needingDocker(test));

on('the stand-ins pass with real containers', async (cluster) => {
  const picked = standIns.filter(({ containers }) => containers !== undefined);
  assert.equal(await runStandIns(cluster.peer(1).kubeconfig, picked, 4), []);
});

test.run();
