// Stand-ins for admission policies, and for the match conditions of webhooks.

import { expect } from './expect.ts';
import { workload } from './objects.ts';
import { standIn } from './stand-in.ts';

const rule = (group, resource) => ({
  operations: ['CREATE'],
  apiGroups: [group],
  apiVersions: ['v1'],
  resources: [resource],
});

/** Creates a policy for the session's Deployments, and its binding. */
async function bindPolicy(t, type, spec, binding = {}) {
  const metadata = { name: t.namespace };
  const namespaceSelector = { matchLabels: t.labels };
  const matchConstraints = { namespaceSelector, resourceRules: [rule('apps', 'deployments')] };
  await t.create(`${type}admissionpolicies`, { metadata, spec: { matchConstraints, ...spec } });
  await t.create(`${type}admissionpolicybindings`, {
    metadata,
    spec: { policyName: metadata.name, matchResources: { namespaceSelector }, ...binding },
  });
}

/** A policy takes a moment to come into force. */
async function tryDeployment(t, replicas) {
  const deployment = workload(t, 'deployments', replicas);
  // A paused Deployment starts no pods, however many a policy asks for.
  const answer = await t.send('POST', 'deployments', { ...deployment, spec: { ...deployment.spec, paused: true } });
  await t.send('DELETE', 'deployments/web');
  return answer.body;
}

async function expectValidation(t, spec, refused, allowed) {
  await bindPolicy(t, 'validating', spec, { validationActions: ['Deny'] });
  for (const replicas of refused) {
    await t.eventually(`${replicas} replicas`, () => tryDeployment(t, replicas), { code: 422, reason: 'Invalid' });
  }
  expect(`${allowed} replicas`, await tryDeployment(t, allowed), { kind: 'Deployment' });
  await t.create('replicasets', workload(t, 'replicasets', 1));
}

standIn('[sig-api-machinery] ValidatingAdmissionPolicy should validate against a Deployment', (t) => {
  const validations = [
    // The message adds a number to a string. That fails when it is evaluated, which must not let the object pass.
    { expression: 'object.spec.replicas > 1', messageExpression: "'too few: ' + object.spec.replicas" },
    { expression: `namespaceObject.metadata.name == '${t.namespace}'`, message: 'another namespace' },
  ];
  return expectValidation(t, { validations }, [1], 2);
});

standIn('[sig-api-machinery] ValidatingAdmissionPolicy should allow expressions to refer variables.', (t) => {
  const variables = [
    { name: 'count', expression: 'object.spec.replicas' },
    { name: 'isOdd', expression: 'variables.count % 2 == 1' },
  ];
  const validations = [{ expression: 'variables.count > 1' }, { expression: 'variables.isOdd' }];
  return expectValidation(t, { variables, validations }, [1, 2], 3);
});

for (const [name, expression, expected] of [
  [
    '[sig-api-machinery] MutatingAdmissionPolicy should mutate a Deployment',
    'Object{spec: Object.spec{replicas: 1000}}',
    { spec: { replicas: 1_000 } },
  ],
  [
    '[sig-api-machinery] MutatingAdmissionPolicy should mutate a Deployment with annotations',
    '\n Object{\n metadata: Object.metadata{\n annotations: {"changed-by": "policy"}\n }\n }',
    { metadata: { annotations: { 'changed-by': 'policy' } } },
  ],
]) {
  standIn(name, async (t) => {
    const mutations = [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }];
    await bindPolicy(t, 'mutating', { mutations, reinvocationPolicy: 'Never' });
    await t.eventually('a new Deployment', () => tryDeployment(t, 1), expected);
  });
}

const conditions = (...expressions) => expressions.map((expression, at) => ({ name: `c${at}`, expression }));

function configuration(t, matchConditions, answer = () => ({ allowed: true })) {
  const webhook = {
    name: 'hook.example.com',
    clientConfig: t.cluster.webhook(answer),
    rules: [rule('', 'configmaps')],
    namespaceSelector: { matchLabels: t.labels },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    matchConditions,
  };
  return { metadata: { name: t.namespace }, webhooks: [webhook] };
}

for (const [resource, stored, refused] of [
  [
    'mutatingwebhookconfigurations',
    '[sig-api-machinery] AdmissionWebhook should be able to create and update mutating webhook configurations with match conditions',
    '[sig-api-machinery] AdmissionWebhook should reject mutating webhook configurations with invalid match conditions',
  ],
  [
    'validatingwebhookconfigurations',
    '[sig-api-machinery] AdmissionWebhook should be able to create and update validating webhook configurations with match conditions',
    '[sig-api-machinery] AdmissionWebhook should reject validating webhook configurations with invalid match conditions',
  ],
]) {
  standIn(stored, async (t) => {
    const target = `${resource}/${t.namespace}`;
    const both = conditions("object.metadata.namespace == 'one'", "object.metadata.namespace == 'two'");
    await t.create(resource, configuration(t, [both[0]]));
    expect('as created', await t.get(target), { webhooks: [{ matchConditions: [both[0]] }] });
    await t.update(target, ({ webhooks }) => (webhooks[0].matchConditions = both));
    expect('as updated', await t.get(target), { webhooks: [{ matchConditions: both }] });
    await t.delete(target);
  });
  standIn(refused, async (t) => {
    const answer = await t.send('POST', resource, configuration(t, conditions('... [] no expression')));
    expect('the answer', answer, { code: 422, body: { message: /compilation failed/ } });
  });
}

standIn("[sig-api-machinery] AdmissionWebhook should mutate everything except 'skip-me' configmaps", async (t) => {
  const patch = btoa(JSON.stringify([{ op: 'add', path: '/data/added', value: 'yes' }]));
  const mutate = () => ({ allowed: true, patchType: 'JSONPatch', patch });
  await t.create(
    'mutatingwebhookconfigurations',
    configuration(t, conditions("object.metadata.name != 'skip-me'"), mutate),
  );
  const dataOf = async (metadata) => (await t.create('configmaps', { metadata, data: { own: 'yes' } })).data;
  await t.eventually('another ConfigMap', () => dataOf({ name: t.cluster.newName() }), { own: 'yes', added: 'yes' });
  expect('skip-me', await dataOf({ name: 'skip-me' }), { own: 'yes', added: undefined });
});
