// Stand-ins for discovery and for lists in pages.

import { expect } from './expect.ts';
import { anySchema, defineKind, namesOf } from './objects.ts';
import { standIn } from './stand-in.ts';

/** One resource of each group and version that every cluster must serve. */
const required = `v1/namespaces admissionregistration.k8s.io/v1/validatingwebhookconfigurations
  apiextensions.k8s.io/v1/customresourcedefinitions apiregistration.k8s.io/v1/apiservices apps/v1/deployments
  authentication.k8s.io/v1/tokenreviews authorization.k8s.io/v1/selfsubjectaccessreviews
  autoscaling/v1/horizontalpodautoscalers autoscaling/v2/horizontalpodautoscalers batch/v1/jobs
  certificates.k8s.io/v1/certificatesigningrequests coordination.k8s.io/v1/leases discovery.k8s.io/v1/endpointslices
  events.k8s.io/v1/events networking.k8s.io/v1/ingresses node.k8s.io/v1/runtimeclasses policy/v1/poddisruptionbudgets
  scheduling.k8s.io/v1/priorityclasses storage.k8s.io/v1/csinodes`.split(/\s+/);

const aggregated = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
/** client-go also accepts the plain form, and ignores stale versions and resources without a kind. */
const asClient = `${aggregated},application/json`;

async function discovered(t, accept) {
  const groups = [...(await t.get('/api', { accept })).items, ...(await t.get('/apis', { accept })).items];
  return groups.flatMap(({ metadata, versions }) =>
    versions
      .filter(({ freshness }) => freshness !== 'Stale')
      .flatMap(({ version, resources = [] }) =>
        resources
          .filter(({ responseKind }) => responseKind?.kind)
          .map(({ resource }) => [metadata.name, version, resource].filter(Boolean).join('/')),
      ),
  );
}

for (const [accept, builtIn, custom] of [
  [
    aggregated,
    '[sig-api-machinery] AggregatedDiscovery should support raw aggregated discovery endpoint Accept headers',
    '[sig-api-machinery] AggregatedDiscovery should support raw aggregated discovery request for CRDs',
  ],
  [
    asClient,
    '[sig-api-machinery] AggregatedDiscovery should support aggregated discovery interface',
    '[sig-api-machinery] AggregatedDiscovery should support aggregated discovery interface for CRDs',
  ],
]) {
  standIn(builtIn, async (t) => {
    const found = await discovered(t, accept);
    expect(
      'missing resources',
      required.filter((each) => !found.includes(each)),
      [],
    );
  });
  standIn(custom, async (t) => {
    const group = await defineKind(t, { v1: anySchema }, { scope: 'Namespaced' });
    await t.eventually('the kind is listed', async () => (await discovered(t, accept)).includes(`${group}/v1/things`));
  });
}

standIn(
  '[sig-api-machinery] Discovery should locate the groupVersion and a resource within each APIGroup',
  async (t) => {
    for (const each of required) {
      const [, groupVersion, name] = /(.*)\/(.*)/.exec(each);
      const list = await t.get(groupVersion === 'v1' ? '/api/v1' : `/apis/${groupVersion}`);
      expect(
        each,
        [list.groupVersion, list.resources.some((resource) => resource.name === name)],
        [groupVersion, true],
      );
    }
  },
);

const templateNames = Array.from({ length: 400 }, (_, at) => `t${String(at).padStart(3, '0')}`);

async function createTemplates(t) {
  const template = { spec: { containers: [{ name: 'main', image: 'unused' }] } };
  for (const name of templateNames) await t.create('podtemplates', { metadata: { name }, template });
}

/** Reads the pages from the `from`th object to the last, and returns their one resourceVersion. */
async function readPages(t, limit, from = 0, token = '') {
  let resourceVersion;
  for (let at = from; at < templateNames.length; at += limit) {
    const { metadata, items } = await t.get(`podtemplates?limit=${limit}&continue=${token}`);
    const left = templateNames.length - at - limit;
    resourceVersion ??= metadata.resourceVersion;
    expect(
      `the page at ${at}`,
      items.map((item) => item.metadata.name),
      templateNames.slice(at, at + limit),
    );
    expect(`the page at ${at}`, metadata, {
      resourceVersion,
      continue: left > 0 ? /./ : undefined,
      remainingItemCount: left > 0 ? left : undefined,
    });
    token = metadata.continue;
  }
  return resourceVersion;
}

standIn(
  '[sig-api-machinery] Servers with support for API chunking should return chunks of results for list calls',
  async (t) => {
    await createTemplates(t);
    for (let round = 0; round < 3; round++) await readPages(t, 17);
    expect('one large page', namesOf(await t.list('podtemplates?limit=401')), templateNames);
  },
);

standIn(
  '[sig-api-machinery] Servers with support for API chunking should support continue listing from the last key if the original version has been compacted away, though the list is inconsistent',
  async (t) => {
    await createTemplates(t);
    const { metadata: first } = await t.get('podtemplates?limit=40');
    expect('the first page', first, { remainingItemCount: 360 });
    // Kubernetes compacts every five minutes, up to the revision of the compaction before.
    const expired = await t.becomes(
      `podtemplates?limit=40&continue=${first.continue}`,
      { code: 410, reason: 'Expired', metadata: { continue: /./ } },
      11 * 60_000,
    );
    const resourceVersion = await readPages(t, 40, 40, expired.metadata.continue);
    expect('the rest is of a newer revision', Number(resourceVersion) > Number(first.resourceVersion), true);
  },
);
