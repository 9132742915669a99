// Tests what a rollback checks before it changes anything.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { passwordAnnotation } from '../../../../../cluster/objects/network/site.ts';
import { imageInspectedReason } from '../../../../../cluster/objects/records/projects/compose-annotations.ts';
import { missingParts } from '../../../../../runtime/admin/deploy/releases/rollback-checks.ts';

function unit(image, { id, spec, container, network = [] } = {}) {
  const metadata = { name: 'web', annotations: { 'shoal.dev/compose': JSON.stringify({ config: { id } }) } };
  const template = { spec: { containers: [{ name: 'web', image, ...container }], ...spec } };
  return { name: 'web', workload: { kind: 'Deployment', metadata, spec: { template } }, network };
}

/** A cluster whose store has `sha256:stored`, and whose nodes can pull only `app@sha256:published`. */
function cluster() {
  const jobs = [];
  function podOf({ metadata, spec }) {
    const canPull = spec.template.spec.containers[0].image === 'app@sha256:published';
    const waiting = canPull
      ? { reason: imageInspectedReason, message: '{}' }
      : { reason: 'ErrImagePull', message: 'not found' };
    const ownerReferences = [{ kind: 'Job', name: metadata.name, controller: true }];
    return { metadata: { ownerReferences }, status: { containerStatuses: [{ state: { waiting } }] } };
  }
  return {
    request: async () => ({ items: [{ digest: 'sha256:stored' }] }),
    create: async (job) => jobs.push(job),
    list: async () => ({ items: jobs.map(podOf) }),
    delete: async () => undefined,
  };
}

async function missing(units, { isThorough = true, installed = [] } = {}) {
  const options = { isThorough, timeoutMs: 1_000, step: () => undefined };
  const texts = await missingParts(cluster(), { namespace: 'shop', units }, { installed, pods: [] }, options);
  return texts.map((text) => text.split(';')[0]);
}

test('a rollback names each volume and Secret that is gone', async () => {
  const volumes = [{ persistentVolumeClaim: { claimName: 'data' } }, { secret: { secretName: 'files' } }];
  const container = { envFrom: [{ secretRef: { name: 'env' } }] };
  const network = [{ metadata: { annotations: { [passwordAnnotation]: 'password' } } }];
  const installed = [{ kind: 'Secret', metadata: { name: 'files' } }];
  assert.equal(await missing([unit('app@sha256:stored', { spec: { volumes }, container, network })], { installed }), [
    'the volume data no longer exists',
    'the Secret env no longer exists',
    'the Secret password no longer exists',
  ]);
});

test('--to needs every image, and a plain rollback asks only about those that were pushed', async () => {
  const gone = ['no node can get the image app@sha256:gone: not found'];
  const units = ['stored', 'published', 'gone'].map((digest) => unit(`app@sha256:${digest}`));
  assert.equal(await missing(units), gone);
  assert.equal(await missing(units, { isThorough: false }), []);
  assert.equal(await missing([unit('app@sha256:gone', { id: 'built' })], { isThorough: false }), gone);
});

test.run();
