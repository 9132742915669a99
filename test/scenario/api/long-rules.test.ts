// CEL rules that take many slices decide as they would at once, and other requests are served meanwhile.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { resources } from '../../../cluster/objects/objects.ts';
import { list } from '../../../cluster/state/query.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from '../world.ts';

const admission = '/apis/admissionregistration.k8s.io/v1';
const configMaps = '/api/v1/namespaces/default/configmaps';
const numbers = (count) => Array.from({ length: count }, (_, at) => at);
/** True, after about 60,000 units of work. */
const slowly = `${JSON.stringify(numbers(80))}.all(a, ${JSON.stringify(numbers(80))}.exists_one(b, a == b))`;

function formed() {
  const scene = createScene(calmPlan(1, 1));
  scene.form();
  return scene;
}

function bind(scene, kind, name, resource, spec, binding = {}) {
  const resourceRules = [
    { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE', 'UPDATE'], resources: [resource] },
  ];
  const post = (plural, body) => accepted(scene.call(1, 'POST', `${admission}/${plural}`, body), 201);
  post(`${kind}admissionpolicies`, { metadata: { name }, spec: { matchConstraints: { resourceRules }, ...spec } });
  post(`${kind}admissionpolicybindings`, { metadata: { name }, spec: { policyName: name, ...binding } });
}

test("a custom resource's rules accept and refuse creates and patches", () => {
  const scene = formed();
  const rule = { rule: 'self.all(a, self.exists_one(b, a == b))', message: 'must be unique' };
  const ids = { type: 'array', items: { type: 'integer' }, 'x-kubernetes-validations': [rule] };
  const schema = { openAPIV3Schema: { type: 'object', properties: { ids } } };
  const definition = {
    metadata: { name: 'routes.example.test' },
    spec: {
      group: 'example.test',
      scope: 'Cluster',
      names: { plural: 'routes', kind: 'Route' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  };
  accepted(scene.call(1, 'POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', definition), 201);
  scene.pass(2_000);
  const routes = '/apis/example.test/v1/routes';
  const route = { apiVersion: 'example.test/v1', kind: 'Route', metadata: { name: 'a' }, ids: numbers(300) };
  const startMs = scene.nowMs();
  accepted(scene.call(1, 'POST', routes, route), 201);
  assert.ok(scene.nowMs() - startMs >= 10, 'the rule ran in several events');
  accepted(scene.call(1, 'PATCH', `${routes}/a`, { ids: numbers(200) }), 200);
  const refused = scene.call(1, 'PATCH', `${routes}/a`, { ids: [...numbers(200), 199] });
  assert.is(refused.status, 422);
  assert.match(JSON.stringify(refused), 'must be unique');
});

test('policies mutate, warn and deny, also through variables and for the pods of a controller', () => {
  const scene = formed();
  const variables = [{ name: 'slow', expression: slowly }];
  const expression = "Object{metadata: Object.metadata{labels: {'checked': string(variables.slow)}}}";
  const mutations = [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }];
  bind(scene, 'mutating', 'label', 'pods', { variables, mutations, reinvocationPolicy: 'Never' });
  const refusing = (name) => ({
    variables,
    validations: [{ expression: `variables.slow && object.metadata.name != '${name}'`, message: `not ${name}` }],
  });
  bind(scene, 'validating', 'deny', 'configmaps', refusing('bad'), { validationActions: ['Deny'] });
  bind(scene, 'validating', 'warn', 'configmaps', refusing('odd'), { validationActions: ['Warn'] });
  const create = (name) => scene.call(1, 'POST', configMaps, { metadata: { name } });
  accepted(create('good'), 201);
  assert.match(JSON.stringify(create('bad')), 'denied request: not bad');
  assert.is(JSON.stringify(create('odd')).match(/not odd/g)?.length, 1, 'warnings');

  accepted(scene.call(1, 'POST', deploymentsPath, deployment('web', 5)), 201);
  scene.pass(5_000);
  const pods = list(scene.world.machines[0].life.peer.state(), resources.pods, 'default');
  assert.equal(
    pods.map(({ metadata }) => metadata.labels.checked),
    Array(5).fill('true'),
  );
});

test.run();
