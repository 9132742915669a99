// A worker's token, its certificates and what they allow, and the callers of its kubelet port.

import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { attributesOf } from '../../../../cluster/api/access/attributes.ts';
import { authorize } from '../../../../cluster/api/access/authorize.ts';
import { workerHostLimits } from '../../../../cluster/limits/worker-host.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { imageKey, tagKey } from '../../../../cluster/objects/records/images/stored-images.ts';
import { workerKey } from '../../../../cluster/objects/records/nodes/workers.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { everything } from '../../../../cluster/state/query.ts';
import { emptyContents, stateOf } from '../../../../cluster/state/state.ts';
import { workerTokenSecret } from '../../../../cluster/workers/tokens.ts';
import { restoredState } from '../../../../runtime/admin/backup/restored-state.ts';
import { completePromotion } from '../../../../runtime/admin/machine/promotion.ts';
import { delegatedAccess } from '../../../../runtime/api/delegated-access.ts';
import { createAuthority } from '../../../../runtime/api/http/certificates.ts';
import { describeBackup } from '../../../../runtime/cli/backup/backup.ts';
import { merged } from '../../../../runtime/cli/start.ts';
import { workerRows } from '../../../../runtime/cli/status/worker-status.ts';
import { writeOwnFile } from '../../../../runtime/host/ownership.ts';
import { authorityObject } from '../../../../runtime/peer/authority.ts';
import { readJoinToken } from '../../../../runtime/peer/join-token.ts';
import { readSettings, writeSettings } from '../../../../runtime/peer/settings.ts';
import { createWorkerIssuer } from '../../../../runtime/peer/worker-certificates.ts';
import { loadIdentity } from '../../../../runtime/replication/libp2p/identity.ts';

function stateWith(...entries: [string, object][]) {
  const made = { ...emptyContents('10.96.0.0/12') };
  for (const [key, object] of entries)
    place(made, key, { ...object, metadata: { uid: key, name: key.split('/').at(-1), ...object.metadata } });
  return stateOf(made);
}

const token = 'abcdef.0123456789abcdef';

test('the token decides the role, and a promotion keeps only the identity', async () => {
  for (const text of [`${token}.workers`, `${token}.worker.worker`, '.worker', `worker.${token}`])
    assert.is(readJoinToken(text), null, text);
  const dir = mkdtempSync(join(tmpdir(), 'shoal-worker-')),
    flags = { dir, name: 'one', nodeIp: '127.0.0.1' },
    address = '127.0.0.1:7443';
  try {
    const asWorker = { address, token: `${token}.worker\r\n` },
      settings = await merged(flags, asWorker);
    assert.equal([settings.role, settings.join], ['worker', { address, token }]);
    assert.is((await merged(flags, { address, token })).role, undefined);
    assert.match(
      await merged({ ...flags, nodeLabels: { 'node-role.kubernetes.io/db': '', team: 'a' } }, asWorker).catch(String),
      "can't give itself the labels node-role.kubernetes.io/db;",
    );

    const identity = await loadIdentity(dir, settings);
    writeSettings(dir, { ...settings, join: null, membership: 'member', promotion: { address, token } });
    writeOwnFile(dir, 'worker.kubeconfig', '');
    assert.is(
      (await merged(flags, { address, token })).role,
      'worker',
      "a member's token doesn't change a worker that has joined",
    );
    completePromotion(dir, await merged(flags, null));
    const { role, promotion, membership, join: through } = readSettings(dir);
    assert.equal([role, promotion, membership, through], [undefined, undefined, 'none', { address, token }]);
    assert.not.ok(existsSync(join(dir, 'worker.kubeconfig')));
    assert.ok(identity.equals(await loadIdentity(dir)));
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a serving certificate names only an address that the worker calls from, and never one of the API', async () => {
  const authority = await createAuthority('test'),
    { resource, object } = authorityObject(authority);
  const state = stateWith([keyOf(resource, object), object]),
    worker = { peer: 'id', metadata: { name: 'kubernetes' } };
  const keyOn = (namedCurve: string): string =>
    generateKeyPairSync('ec', { namedCurve }).publicKey.export({ type: 'spki', format: 'der' }).toString('base64');
  const issue = (request: unknown, from = '192.0.2.7') =>
    createWorkerIssuer({ remoteHost: () => from, apiAddresses: () => ['192.0.2.1'] })(
      state,
      worker,
      JSON.stringify(request),
      { nowWallMs: Date.now(), seed: 'test' },
    );
  const certificates = (address: string, from: string) =>
    JSON.parse(issue({ publicKey: keyOn('P-256'), address }, from).text);
  const names = (address: string, from = address) =>
    new X509Certificate(certificates(address, from).serving).subjectAltName;
  assert.is(names('192.0.2.7'), 'IP Address:192.0.2.7');
  assert.equal(
    [names('192.0.2.8', '192.0.2.7'), names('192.0.2.1'), names('10.96.0.1'), names('127.0.0.1')],
    Array(4).fill(undefined),
  );
  const client = new X509Certificate(certificates('192.0.2.7', '192.0.2.7').client);
  assert.is(client.subject, 'CN=system:shoal:worker:kubernetes\nO=system:shoal:workers\nOU=shoal:peer:id');
  assert.ok(client.verify(new X509Certificate(authority.cert).publicKey));
  const address = '192.0.2.7';
  for (const request of [
    null,
    7,
    {},
    { publicKey: 'AAAA', address },
    { publicKey: keyOn('P-384'), address },
    { publicKey: keyOn('P-256'), address: [address] },
  ]) {
    assert.is(issue(request).ok, false, JSON.stringify(request));
  }
});

test("a worker's certificate gets the images of its own pods, and no others", () => {
  const digest = (digit: string): string => `sha256:${digit.repeat(64)}`;
  const pushed = (name: string, id: string, layer: string): [string, object][] => [
    [
      imageKey(digest(id)),
      {
        digest: digest(id),
        builds: [{ config: { digest: digest(id), size: 1 }, layers: [{ digest: digest(layer), size: 1 }] }],
      },
    ],
    [tagKey(`docker.io/library/${name}:latest`), { digest: digest(id) }],
  ];
  const pod = (image: string, nodeName: string): [string, object] => {
    const object = { metadata: { name: image, namespace: 'default' }, spec: { nodeName, containers: [{ image }] } };
    return [keyOf(resources.pods, object), object];
  };
  const state = stateWith(
    ...pushed('mine', '1', '2'),
    ...pushed('theirs', '3', '4'),
    pod('mine', 'one'),
    pod('theirs', 'two'),
  );
  const may = (path: string, method = 'GET', groups = ['system:shoal:workers']): boolean =>
    authorize(attributesOf({ method, path }, new Map()), { name: 'system:shoal:worker:one', groups }, state).allowed;
  const store = '/apis/images.shoal.dev/v1',
    named = (name: string): string => encodeURIComponent(`docker.io/library/${name}:latest`);
  for (const path of [`${store}/blobs/${digest('2')}`, `${store}/exports/${named('mine')}`, '/api/v1/nodes/one'])
    assert.ok(may(path), path);
  for (const path of [
    `${store}/blobs/${digest('4')}`,
    `${store}/exports/${named('theirs')}`,
    `${store}/images`,
    '/api/v1/nodes',
    '/api/v1/nodes/one/proxy',
    '/api/v1/pods',
  ]) {
    assert.not.ok(may(path), path);
  }
  assert.not.ok(may('/api/v1/nodes/one', 'PATCH'));
  assert.not.ok(may('/api/v1/nodes/one', 'GET', []));
});

test('the kubelet port remembers only what a member has allowed, and bounds its reviews', async () => {
  let asked = 0,
    isDown = false;
  const check = delegatedAccess(() => ({
    async json(_, path, { spec }) {
      asked += 1;
      if (isDown) throw new Error('no peer answers');
      return {
        status: path.endsWith('tokenreviews')
          ? { authenticated: spec.token !== 'forged', user: { username: spec.token, groups: [] } }
          : { allowed: spec.user === 'prometheus' && spec.resourceAttributes.subresource === 'metrics' },
      };
    },
  }));
  const status = async (token: string, page = 'metrics/cadvisor') =>
    (
      await check({
        method: 'GET',
        path: `/api/v1/nodes/one/${page}`,
        user: { name: 'system:anonymous', groups: [] },
        token,
      })
    )?.status ?? 200;
  assert.equal([await status('prometheus'), await status('prometheus'), asked], [200, 200, 2]);
  assert.equal([await status('prometheus', 'pods'), await status('other'), await status('forged')], [403, 403, 401]);
  const crowd = await Promise.all(
    Array.from({ length: workerHostLimits.reviewsInFlightMax + 1 }, () => status('forged')),
  );
  assert.is(crowd.at(-1), 429);
  isDown = true;
  assert.equal([await status('prometheus'), await status('other')], [200, 503]);
});

test('a backup names the workers, and a restore drops their records, their label and their tokens', () => {
  const secret = workerTokenSecret(readJoinToken(token), Date.now()),
    node = { metadata: { name: 'edge', labels: { 'shoal.dev/worker': 'true', rack: 'r7' } }, spec: {} };
  const state = stateWith(
    [workerKey('edge'), { peer: 'id' }],
    [keyOf(resources.nodes, node), node],
    [keyOf(resources.secrets, secret), secret],
  );
  assert.match(describeBackup('file', { createdAt: new Date(0), state }), /were workers.*\nNODE\nedge/);
  const restored = JSON.stringify(everything(stateOf(restoredState(state, []))));
  assert.match(restored, '"labels":{"rack":"r7"}');
  assert.not.match(restored, /worker|bootstrap/);
});

test('of many workers, the status lists those that need attention', () => {
  const workers = Array.from({ length: 100 }, (_, n) => ({
    name: `w${n}`,
    ready: n !== 7,
    liveness: 'alive',
    promoting: false,
    servedBy: 'one',
    version: '0.3.0',
  }));
  assert.equal(workerRows(workers), [['w7', 'NotReady', 'alive', 'one', '0.3.0']]);
  assert.is(workerRows(workers.slice(0, 20)).length, 20);
});

test.run();
