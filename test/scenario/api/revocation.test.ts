// Open watches, logs and shells end when their owner loses the right to open them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, configMap, configMapsPath, createScene, deployment, deploymentsPath } from '../world.ts';

const accounts = '/api/v1/namespaces/shoal-access/serviceaccounts';
const bindings = '/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings';

function bind(scene, name, role) {
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role };
  const subjects = [{ kind: 'ServiceAccount', name, namespace: 'shoal-access' }];
  accepted(scene.call(1, 'POST', bindings, { metadata: { name: `${name}-${role}` }, roleRef, subjects }), 201);
}

/** Returns the streams that are open, and what they have heard. */
function connect(scene, name, expirationSeconds = 86_400) {
  accepted(scene.call(1, 'POST', accounts, { metadata: { name } }), 201);
  for (const role of ['edit', 'view']) bind(scene, name, role);
  const { token } = scene.call(1, 'POST', `${accounts}/${name}/token`, { spec: { expirationSeconds } }).object.status;
  assert.ok(token);
  const pod = `/api/v1/namespaces/default/pods/${scene.pods()[0].metadata.name}`;
  const requests = {
    watch: { path: configMapsPath, query: 'watch=true&timeoutSeconds=3000' },
    logs: { path: `${pod}/log`, query: 'follow=true' },
    shell: { path: `${pod}/exec`, query: 'command=cat&stdin=true&stdout=true', headers: { upgrade: 'websocket' } },
  };
  const person = { open: new Set(), heard: '' };
  for (const [kind, request] of Object.entries(requests)) {
    const opened = () => person.open.add(kind);
    const closed = () => person.open.delete(kind);
    scene.world.request(
      2,
      { method: 'GET', headers: {}, body: null, token, ...request },
      {
        open: opened,
        upgraded: opened,
        answer: ({ body }) => assert.unreachable(`${kind}: ${body}`),
        end: closed,
        broken: closed,
        chunk: (text) => (person.heard += text),
      },
    );
  }
  scene.pass(1_000);
  assert.equal([...person.open].sort(), ['logs', 'shell', 'watch']);
  return person;
}

test('streams end with the account, the role or the token, and those of others stay', () => {
  const scene = createScene(calmPlan(1, 3, { setup: { authority: 'fresh' } }));
  scene.form();
  accepted(scene.call(1, 'POST', '/api/v1/namespaces', { metadata: { name: 'shoal-access' } }), 201);
  const web = deployment('web', 1);
  web.spec.template.spec.containers[0].env = [{ name: 'SIM_PRINT', value: 'started' }];
  accepted(scene.call(1, 'POST', deploymentsPath, web), 201);
  scene.settle();
  const [revoked, demoted, stays] = ['ada', 'bob', 'eve'].map((name) => connect(scene, name));
  const expires = connect(scene, 'joe', 600);
  accepted(scene.call(1, 'DELETE', `${accounts}/ada`), 200);
  accepted(scene.call(1, 'POST', configMapsPath, configMap('afterwards')), 201);
  accepted(scene.call(1, 'DELETE', `${bindings}/bob-edit`), 200);
  scene.pass(2_000);
  const open = (person) => [...person.open].sort().join();
  assert.equal([revoked, demoted, expires].map(open), ['', 'logs,watch', 'logs,shell,watch']);
  assert.not.match(revoked.heard, 'afterwards');
  assert.match(stays.heard, 'afterwards');
  scene.pass(700_000);
  assert.equal([expires, stays].map(open), ['', 'logs,shell,watch']);
});

test.run();
