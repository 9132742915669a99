// What a rollout does when the Job that copies an image's files into new volumes fails, and with outdated policies.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rollOut } from '../../../../../runtime/admin/deploy/rollout/rollout.ts';

const job = (name) => ({ apiVersion: 'batch/v1', kind: 'Job', metadata: { name, namespace: 'shop' }, spec: {} });

/** Each Job ends at once: with the next of `failures`, or else with success. */
async function rollOutWith(failures: object[], needsShell = false, installed = []) {
  const started: string[] = [],
    warnings: string[] = [];
  let objects = [];
  const client = {
    get: async () => null,
    async delete({ kind }) {
      if (kind === 'Job') objects = [];
      else started.push(`no ${kind}`);
    },
    list: async ({ kind }) => ({ items: objects.filter((each) => each.kind === kind) }),
    async apply({ metadata, ...rest }) {
      const uid = `${started.push(metadata.name)}`,
        terminated = failures.shift();
      const conditions = [{ type: terminated ? 'Failed' : 'Complete', status: 'True' }];
      const pod = {
        kind: 'Pod',
        metadata: { name: uid, ownerReferences: [{ kind: 'Job', name: metadata.name, uid, controller: true }] },
        status: { phase: terminated ? 'Failed' : 'Succeeded', containerStatuses: [{ state: { terminated } }] },
      };
      objects = [{ ...rest, metadata: { ...metadata, uid }, status: { conditions } }, pod];
    },
  };
  const seed = { job: job('app-seed'), claims: ['data'], needsShell };
  const units = [{ name: 'app', workload: job('app'), secrets: [], network: [], after: [], seed }];
  const options = {
    installed,
    pods: [],
    unchanged: [],
    forced: [],
    stopFirst: new Map(),
    growing: [],
    timeoutMs: 60_000,
  };
  const reports = { step() {}, done() {}, warn: (text) => warnings.push(text) };
  const failure = await rollOut(client, { namespace: 'shop', claims: [], units }, { ...options, ...reports });
  if (failure !== null) return { started, failure: failure.verdict.text };
  return { started, gaveUp: warnings.some((text) => text.includes('were not copied')) };
}

test('a failed copy is tried again before the service starts', async () => {
  assert.equal(await rollOutWith([{ exitCode: 137 }]), { started: ['app-seed', 'app-seed', 'app'], gaveUp: false });
});

test('after three failures the deployment fails, and the service has not started', async () => {
  const { started, failure } = await rollOutWith(Array(3).fill({ exitCode: 1, message: 'No such file' }));
  assert.equal(started, ['app-seed', 'app-seed', 'app-seed']);
  assert.match(failure, /could not be copied.*No such file[^]*nocopy/);
});

test('on nodes without the mover, an image without sh or cp is not tried again', async () => {
  for (const end of [{ exitCode: 127 }, { exitCode: 128, message: 'stat /bin/sh: no such file or directory' }])
    assert.equal(await rollOutWith([end], true), { started: ['app-seed', 'app'], gaveUp: true });
});

test('a policy that the file no longer asks for is deleted before its service starts', async () => {
  const metadata = { name: 'app', labels: { 'app.kubernetes.io/managed-by': 'shoal-deploy' } };
  const { started } = await rollOutWith([], false, [{ kind: 'NetworkPolicy', metadata }]);
  assert.equal(started, ['app-seed', 'no NetworkPolicy', 'app']);
});

test.run();
