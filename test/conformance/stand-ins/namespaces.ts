// Stand-ins for namespaces, and for the quotas, accounts and configuration in them.

import { expect } from './expect.ts';
import { conditionOf, outputOf, podSpec, runPod, scriptSpec } from './objects.ts';
import { standIn } from './stand-in.ts';

standIn('[sig-api-machinery] Namespaces should apply an update to a Namespace', async (t) => {
  const updated = await t.update(`namespaces/${t.namespace}`, ({ metadata }) => (metadata.labels.updated = 'yes'));
  expect('the labels', updated.metadata.labels, { updated: 'yes' });
});

standIn('[sig-api-machinery] Namespaces should apply a finalizer to a Namespace', async (t) => {
  const target = `namespaces/${t.namespace}`;
  for (const finalizers of [['kubernetes', 'example.com/keepIt'], ['kubernetes']]) {
    const finalized = await t.ok('PUT', `${target}/finalize`, { ...(await t.get(target)), spec: { finalizers } });
    expect('the finalizers', finalized.spec.finalizers.sort(), finalizers.toSorted());
  }
});

standIn('[sig-api-machinery] Namespaces should apply changes to a namespace status', async (t) => {
  const target = `namespaces/${t.namespace}/status`;
  const conditions = ['Patched', 'Updated'].map((type) => ({ type, status: 'True', reason: 'Test', message: type }));
  expect('as read', await t.get(target), { status: { phase: 'Active' } });
  const patch = { metadata: { annotations: { patched: 'yes' } }, status: { conditions: [conditions[0]] } };
  expect('as patched', await t.patch(target, patch), patch);
  expect('as updated', await t.update(target, ({ status }) => status.conditions.push(conditions[1])), {
    status: { conditions },
  });
});

standIn('[sig-api-machinery] OrderedNamespaceDeletion namespace deletion should delete pod first', async (t) => {
  const target = `namespaces/${t.namespace}`;
  await runPod(t, 'held', podSpec(t), { finalizers: ['example.com/hold'] });
  await t.create('configmaps', { metadata: { name: 'kept' } });
  await t.delete(target);
  await t.eventually(
    'the condition',
    async () => conditionOf(await t.get(target), 'NamespaceDeletionContentFailure'),
    {},
  );
  expect('the namespace', await t.get(target), { status: { phase: 'Terminating' } });
  await t.becomes('pods/held', { metadata: { deletionTimestamp: /./ }, status: { phase: 'Failed' } });
  expect('the ConfigMap', await t.get('configmaps/kept'), { metadata: { deletionTimestamp: undefined } });
  await t.update('pods/held', ({ metadata }) => (metadata.finalizers = []));
  for (const gone of ['pods/held', target]) await t.disappears(gone);
});

standIn('[sig-api-machinery] ResourceQuota should apply changes to a resourcequota status', async (t) => {
  const [small, medium, large] = [
    ['500m', '500Mi'],
    ['1', '1Gi'],
    ['2', '2Gi'],
  ].map(([cpu, memory]) => ({ hard: { cpu, memory } }));
  const events = await t.watch('resourcequotas');
  await t.create('resourcequotas', { metadata: { name: 'q' }, spec: small });
  await t.update('resourcequotas/q/status', (quota) => (quota.status = small));
  await t.sees('the update', events, { object: { status: small } });
  await t.patch('resourcequotas/q', { spec: medium }, 'strategic');
  await t.patch('resourcequotas/q/status', { status: medium }, 'strategic');
  await t.sees('the patch', events, { object: { status: medium } });
  expect('as read', await t.get('resourcequotas/q/status'), { status: medium });
  expect('as patched', await t.patch('resourcequotas/q/status', { status: large }, 'strategic'), {
    spec: medium,
    status: large,
  });
  await t.sees('the wrong status', events, { object: { status: large } });
  // Kubernetes notices it only when it recounts all quotas, every five minutes.
  await t.becomes('resourcequotas/q', { spec: medium, status: medium }, 6 * 60_000);
});

standIn('[sig-node] ConfigMap should update ConfigMap successfully', async (t) => {
  await t.create('configmaps', { metadata: { name: 'c' }, data: { old: '1' } });
  await t.ok('PUT', 'configmaps/c', { metadata: { name: 'c' }, data: { new: '2' } });
  expect('the data', (await t.get('configmaps/c')).data, { old: undefined, new: '2' });
});

for (const [resource, name] of Object.entries({
  configmaps: '[sig-storage] ConfigMap should be immutable if `immutable` field is set',
  secrets: '[sig-storage] Secrets should be immutable if `immutable` field is set',
})) {
  standIn(name, async (t) => {
    const target = `${resource}/fixed`;
    const invalid = { body: { reason: 'Invalid' } };
    await t.create(resource, { metadata: { name: 'fixed' }, data: { a: btoa('1') } });
    await t.update(target, ({ data }) => (data.b = btoa('2')));
    await t.update(target, (object) => (object.immutable = true));
    expect('new data', await t.tryUpdate(target, ({ data }) => (data.c = btoa('3'))), invalid);
    expect('making it mutable', await t.tryUpdate(target, (object) => (object.immutable = false)), invalid);
    expect('a new label', await t.update(target, ({ metadata }) => (metadata.labels = t.labels)), { immutable: true });
    await t.delete(target);
  });
}

standIn('[sig-auth] ServiceAccounts should guarantee kube-root-ca.crt exist in any namespace', async (t) => {
  const name = 'kube-root-ca.crt';
  const target = `configmaps/${name}`;
  const { data } = await t.becomes(target, { data: { 'ca.crt': /BEGIN CERTIFICATE/ } });
  await t.delete(target, { gracePeriodSeconds: 0 });
  await t.becomes(target, { data });
  await t.ok('PUT', target, { metadata: { name }, data: { 'ca.crt': '' } });
  await t.becomes(target, { data });
});

const createAccount = async (t) => ({
  uid: (await t.create('serviceaccounts', { metadata: { name: 'robot' } })).metadata.uid,
  username: `system:serviceaccount:${t.namespace}:robot`,
});

standIn(
  '[sig-auth] ServiceAccounts should create a serviceAccountToken and ensure a successful TokenReview',
  async (t) => {
    const user = await createAccount(t);
    const { token } = (await t.ok('POST', 'serviceaccounts/robot/token', { spec: {} })).status;
    const { status } = await t.ok('POST', '/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token } });
    expect('the review', status, { authenticated: true, error: undefined, user });
  },
);

standIn('[sig-auth] SubjectReview should support SubjectReview API operations', async (t) => {
  const { uid, username } = await createAccount(t);
  const groups = ['system:authenticated', 'system:serviceaccounts', `system:serviceaccounts:${t.namespace}`];
  const resourceAttributes = { verb: 'list', resource: 'configmaps', version: 'v1', namespace: t.namespace };
  const spec = { resourceAttributes, user: username, uid, groups };
  const reviews = '/apis/authorization.k8s.io/v1';
  const asRobot = { 'impersonate-user': username, 'impersonate-uid': uid, 'impersonate-group': groups };
  const verdicts = async () => [
    (await t.ok('POST', `${reviews}/subjectaccessreviews`, { spec })).status.allowed,
    (
      await t.ok('POST', `${reviews}/namespaces/${t.namespace}/localsubjectaccessreviews`, {
        metadata: { namespace: t.namespace },
        spec,
      })
    ).status.allowed,
    (await t.send('GET', 'configmaps', undefined, asRobot)).code,
  ];
  expect('without a role', await verdicts(), [false, false, 403]);
  await t.create('roles', {
    metadata: { name: 'r' },
    rules: [{ apiGroups: [''], resources: ['configmaps'], verbs: ['list'] }],
  });
  await t.create('rolebindings', {
    metadata: { name: 'r' },
    roleRef: { kind: 'Role', name: 'r' },
    subjects: [{ kind: 'ServiceAccount', name: 'robot' }],
  });
  await t.eventually('with a role', verdicts, [true, true, 200]);
});

const accountDir = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Finds the issuer's keys from inside the pod, by the token alone, and verifies the token with them. */
// `node -e` wraps a script that mentions crypto, which rules out `import` and top-level `await`.
const verifyToken = `(async () => {
  const fs = require('node:fs');
  const { verify } = require('node:crypto');
  const read = (path) => fs.readFileSync(path, 'utf8');
  const [head, payload, signature] = read('/tokens/token').split('.');
  const [{ alg, kid }, claims] = [head, payload].map((part) => JSON.parse(Buffer.from(part, 'base64url')));
  const get = async (url) => (await fetch(url, { headers: { authorization: 'Bearer ' + read('${accountDir}/token') } })).json();
  const { issuer, jwks_uri } = await get(claims.iss + '/.well-known/openid-configuration');
  const key = (await get(jwks_uri)).keys.find((each) => each.kid === kid);
  const verified = verify('sha256', Buffer.from(head + '.' + payload),
    { key, format: 'jwk', dsaEncoding: 'ieee-p1363' }, Buffer.from(signature, 'base64url'));
  console.log(alg, claims.aud.join(), issuer === claims.iss, verified);
})()`;

standIn(
  '[sig-auth] ServiceAccounts ServiceAccountIssuerDiscovery should support OIDC discovery of service account issuer',
  async (t) => {
    await t.create('clusterrolebindings', {
      metadata: { name: t.namespace },
      roleRef: { kind: 'ClusterRole', name: 'system:service-account-issuer-discovery' },
      subjects: [{ kind: 'ServiceAccount', name: 'default', namespace: t.namespace }],
    });
    const spec = scriptSpec(t, verifyToken, { env: [{ name: 'NODE_EXTRA_CA_CERTS', value: `${accountDir}/ca.crt` }] });
    const serviceAccountToken = { path: 'token', audience: 'test', expirationSeconds: 600 };
    spec.volumes.push({ name: 'tokens', projected: { sources: [{ serviceAccountToken }] } });
    spec.containers[0].volumeMounts.push({ name: 'tokens', mountPath: '/tokens', readOnly: true });
    expect('the algorithm, the audience and the verdicts', await outputOf(t, spec), /^[RE]S256 test true true$/m);
  },
  { containers: 'required' },
);
