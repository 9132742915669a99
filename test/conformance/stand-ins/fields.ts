// Stand-ins for strict field validation and for field selectors on custom kinds.

import { expect } from './expect.ts';
import { anySchema, defineKind, namesOf, withSchema, workload } from './objects.ts';
import { patchTypes } from './session.ts';
import { standIn } from './stand-in.ts';

const strict = 'fieldManager=test&fieldValidation=Strict';

async function expectRefusal(t, edit, message) {
  const body = edit(JSON.stringify({ apiVersion: 'apps/v1', kind: 'Deployment', ...workload(t, 'deployments') }));
  expect('the answer', await t.send('POST', `deployments?${strict}`, body), { code: 400, body: { message } });
}

standIn('[sig-api-machinery] FieldValidation should detect unknown and duplicate fields of a typed object', (t) =>
  expectRefusal(
    t,
    (text) => text.replace('"replicas":1', '"extra":"x","replicas":2,"replicas":3'),
    /strict decoding error: unknown field "spec.extra", duplicate field "spec.replicas"/,
  ),
);

standIn('[sig-api-machinery] FieldValidation should detect unknown metadata fields of a typed object', (t) =>
  expectRefusal(
    t,
    (text) => text.replace('"name":"web"', '"name":"web","extra":"x"'),
    /strict decoding error: unknown field "metadata.extra"/,
  ),
);

const string = { type: 'string' };
const preserving = { 'x-kubernetes-preserve-unknown-fields': true };
const properties = {
  color: string,
  schedule: { type: 'string', pattern: String.raw`^(\d+|\*)(/\d+)?(\s+(\d+|\*)(/\d+)?){4}$` },
  ports: {
    type: 'array',
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['port', 'protocol'],
    items: {
      type: 'object',
      required: ['port', 'protocol'],
      properties: { name: string, port: { type: 'integer', format: 'int32' }, protocol: string },
    },
  },
};
const specSchema = (fields = {}) => withSchema({ properties: { spec: { type: 'object', properties, ...fields } } });
const validSpec = `spec:
  color: red
  schedule: "* * * * */5"
  ports:
  - {name: web, port: 80, protocol: TCP}
`;

/** Applies YAML that continues after the object's name, which is on line 4. */
async function apply(t, schema, rest) {
  const group = await defineKind(t, { v1beta1: schema, v1: schema });
  const body = `apiVersion: ${group}/v1beta1\nkind: Thing\nmetadata:\n  name: a\n${rest}`;
  return t.send('PATCH', `/apis/${group}/v1beta1/things/a?${strict}`, body, { 'content-type': patchTypes.apply });
}

standIn(
  '[sig-api-machinery] FieldValidation should create/apply a valid CR for CRD with validation schema',
  async (t) => {
    expect('the answer', await apply(t, specSchema(), validSpec), { code: 201, body: { spec: { color: 'red' } } });
  },
);

standIn(
  '[sig-api-machinery] FieldValidation should create/apply a CR with unknown fields for CRD with no validation schema',
  async (t) => {
    expect('the answer', await apply(t, anySchema, validSpec), { code: 201, body: { spec: { color: 'red' } } });
  },
);

standIn(
  '[sig-api-machinery] FieldValidation should create/apply an invalid CR with extra properties for CRD with validation schema',
  async (t) => {
    const { body } = await apply(t, specSchema(), `extra: x\n${validSpec}`);
    expect('the refusal', body.message, /\.extra: field not declared in schema/);
  },
);

standIn(
  '[sig-api-machinery] FieldValidation should detect unknown metadata fields in both the root and embedded object of a CR',
  async (t) => {
    const template = {
      type: 'object',
      'x-kubernetes-embedded-resource': true,
      properties: { metadata: { type: 'object', properties: { name: string } }, spec: { type: 'object' } },
    };
    const schema = specSchema({ ...preserving, properties: { ...properties, template } });
    const embedded = '  template: {apiversion: other/v1, kind: Part, metadata: {name: b, extra: x}}\n';
    const { body } = await apply(t, schema, `  extra: x\n${validSpec}${embedded}`);
    expect('the refusal', body.message, /\.metadata\.extra: field not declared in schema/);
  },
);

standIn(
  '[sig-api-machinery] FieldValidation should detect duplicates in a CR when preserving unknown fields',
  async (t) => {
    const { body } = await apply(t, specSchema(preserving), `${validSpec}  extra: x\n  color: blue\n`);
    expect('the refusal', body.message, /line 11: key "color" already set in map/);
  },
);

/** Version 1 stores `address: HOST:PORT`, which version 2 shows as two fields. */
function convert({ desiredAPIVersion: apiVersion, objects }) {
  const convertedObjects = objects.map(({ address, host, port = '', ...rest }) => {
    if (apiVersion.endsWith('v1')) return { ...rest, apiVersion, address: `${host}:${port}` };
    const parts = address.split(':');
    return { ...rest, apiVersion, host: parts[0], port: parts[1] };
  });
  return { convertedObjects, result: { status: 'Success' } };
}

const selectable = (...names) => ({
  ...withSchema({ properties: Object.fromEntries(names.map((name) => [name, string])) }),
  selectableFields: names.map((name) => ({ jsonPath: `.${name}` })),
});

standIn(
  '[sig-api-machinery] CustomResourceFieldSelectors CustomResourceFieldSelectors MUST list and watch custom resources matching the field selector',
  async (t) => {
    const webhook = { clientConfig: t.cluster.webhook(convert), conversionReviewVersions: ['v1', 'v1beta1'] };
    const versions = { v1: selectable('address'), v2: selectable('host', 'port') };
    const group = await defineKind(t, versions, { scope: 'Namespaced', conversion: { strategy: 'Webhook', webhook } });
    const things = (version) => `/apis/${group}/${version}/namespaces/${t.namespace}/things`;
    const selections = [
      [`${things('v2')}?fieldSelector=host=one`, ['a', 'b']],
      [`${things('v2')}?fieldSelector=host=one,port=80`, ['a']],
      [`${things('v1')}?fieldSelector=address=one:80`, ['a']],
      [`${things('v1')}?fieldSelector=address=one:8080`, ['b']],
    ];
    const watches = [];
    for (const [path] of selections) watches.push(await t.watch(path));
    for (const [name, host, port] of [
      ['a', 'one', '80'],
      ['b', 'one', '8080'],
      ['c', 'two'],
    ]) {
      await t.create(things('v2'), { apiVersion: `${group}/v2`, kind: 'Thing', metadata: { name }, host, port });
    }
    for (const [path, names] of selections) expect(path, namesOf(await t.list(path)), names);

    await t.delete(selections[1][0], { gracePeriodSeconds: 0 });
    await t.update(`${things('v2')}/b`, (thing) => (thing.host = 'two'));
    for (const [at, [path, names]] of selections.entries()) {
      expect(path, await t.list(path), []);
      const events = ['ADDED', 'DELETED'].flatMap((type) =>
        names.map((name) => ({ type, object: { metadata: { name } } })),
      );
      await t.eventually(`the events of ${path}`, () => watches[at], events);
    }
    expect('what is left', namesOf(await t.list(things('v2'))), ['b', 'c']);
  },
);
