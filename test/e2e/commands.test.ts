// Every command of kubectl that the kubectl report shows, in order, with the exit status and the output that it
// is to have.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runCommands } from '../conformance/session.ts';
import { clusterTests, figure } from './cluster.ts';

const missing = ['kubectl', 'curl'].filter((name) => spawnSync(name, ['--help']).error !== undefined);
if (missing.length > 0) console.log(`SKIP ${missing.join(' and ')} not installed`);
const on = clusterTests(test, { peers: 3, runtime: 'process' },
  missing.length === 0 ? test : (name) => test.skip(name));

on('each does what it does with any cluster of Kubernetes', async (cluster) => {
  const start = performance.now(), wrong: string[] = [];
  await runCommands(cluster, 'kubectl', ({ command, output, wrong: why }) => {
    if (why !== '') wrong.push(`$ ${command.line}\n${output}\n${why}`);
  });
  figure('kubectl: every command once', performance.now() - start);
  assert.is(wrong.join('\n\n'), '');
});

test.run();
