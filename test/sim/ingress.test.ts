// What `shoal ingress` does to a cluster, tried on a simulated one.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { installDns, installedDns, planDns } from '../../runtime/admin/ingress/dns-installation.ts';
import { dnsDeployment } from '../../runtime/admin/ingress/dns-manifest.ts';
import {
  addressesOf,
  install,
  installedAcme,
  obstacleOf,
  reasonOf,
  uninstall,
} from '../../runtime/admin/ingress/installation.ts';
import {
  clusterScoped,
  defaultClassAnnotation,
  ingressClass,
  ingressDaemonSet,
  traefikImage,
} from '../../runtime/admin/ingress/manifest.ts';
import { takeOverDns, updateIngress } from '../../runtime/admin/ingress/update.ts';
import { withRestored } from '../../sim/rehearse/restore.ts';
import { fromScenario } from '../../sim/rehearse/sources.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { runSteps } from '../../runtime/admin/chores/steps.ts';
import { planUpkeep } from '../../runtime/admin/chores/upkeep.ts';

const { snapshot } = await fromScenario(await loadScenario({ nodes: [{ count: 2 }], manifests: [] }));
const options = { image: 'traefik:one', extraArgs: [] };
const ingress = {
  ...ingressClass,
  kind: 'Ingress',
  metadata: { name: 'shop' },
  spec: { defaultBackend: { service: { name: 'shop', port: { number: 80 } } } },
};
const foreignClass = (name) => ({
  ...ingressClass,
  metadata: { name, annotations: { [defaultClassAnnotation]: 'true' } },
  spec: { controller: 'example.com/proxy' },
});

test('it is installed on every node, updated, and removed without its Ingresses', () =>
  withRestored(snapshot, async ({ client, sleep }) => {
    for (const image of ['traefik:one', 'traefik:two']) {
      assert.equal(await install(client, { ...options, image }), { isDefault: true, gatewayNote: null });
      for (let n = 0; n < 200 && (await obstacleOf(client)) !== null; n++) await sleep(250);
      assert.is(await obstacleOf(client), null);
      const pods = (await client.list({ apiVersion: 'v1', kind: 'Pod' })).items;
      assert.is(pods.filter(({ spec }) => spec.containers[0].image === image).length, 2);
      const env = Object.fromEntries(pods[0].spec.containers[0].env.map(({ name, value }) => [name, value]));
      assert.equal([env.HTTP2_READ_IDLE_TIMEOUT_SECONDS, env.HTTP2_PING_TIMEOUT_SECONDS], ['3', '3']);
    }
    assert.is((await addressesOf(client)).length, 2);
    assert.is((await client.create(ingress)).spec.ingressClassName, 'traefik');
    await client.patchStatus(ingress, { loadBalancer: { ingress: [{ ip: '10.0.0.1' }] } });
    assert.is(await uninstall(client), true);
    await sleep(15_000);
    for (const object of clusterScoped) assert.is(await client.get(object), null);
    assert.equal((await client.get(ingress)).status, { loadBalancer: {} });
  }));

test('a pod that keeps crashing is explained by the command for its log', () => {
  const status = {
    containerStatuses: [{ state: { waiting: { reason: 'CrashLoopBackOff', message: 'back-off 40s' } } }],
  };
  const reason = reasonOf({ metadata: { namespace: 'shoal-ingress', name: 'traefik-a' }, status });
  assert.is(reason, 'it keeps crashing; see `kubectl -n shoal-ingress logs traefik-a --previous`');
});

test("it leaves another controller's class and ports alone", () =>
  withRestored(snapshot, async ({ client, sleep }) => {
    await client.create(foreignClass('traefik'));
    assert.is(await uninstall(client), false);
    assert.match(await install(client, options).catch(String), 'IngressClass traefik belongs to another installation');
    await client.delete(ingressClass);
    await client.create(foreignClass('other'));
    const spec = { type: 'LoadBalancer', ports: [{ port: 80 }] };
    await client.create({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'other' }, spec });
    await sleep(1_000);
    assert.is((await install(client, options)).isDefault, false);
    assert.is((await client.create(ingress)).spec.ingressClassName, 'other');
    await sleep(1_000);
    assert.match(await obstacleOf(client), 'port 80/TCP on the nodes is used by Service default/other');
  }));

test('certificates are turned on, changed and turned off', () =>
  withRestored(snapshot, async ({ client, sleep }) => {
    const acme = { email: 'you@example.com', directory: 'https://acme.test/dir' };
    for (const settings of [{ ...acme, resolver: '10.0.0.53' }, acme, null]) {
      await install(client, { ...options, acme: settings });
      for (let n = 0; n < 200 && (await obstacleOf(client)) !== null; n++) await sleep(250);
      assert.equal([await obstacleOf(client), await installedAcme(client)], [null, settings ?? undefined]);
    }
  }));

test("an update replaces an earlier release's image and flags, and keeps the owner's", () =>
  withRestored(snapshot, async ({ client }) => {
    const noWait = async () => {};
    assert.is(await updateIngress(client, noWait), false);
    await install(client, options);
    const container = async () => (await client.get(ingressDaemonSet)).spec.template.spec.containers[0];
    const current = await container();
    for (const [image, expected] of [
      ['docker.io/library/traefik:v3.6.12', traefikImage],
      ['traefik:mine', 'traefik:mine'],
    ]) {
      const containers = [{ ...current, image, args: ['--ping=true', '--accesslog'] }];
      await client.patch(ingressDaemonSet, {
        metadata: { annotations: null },
        spec: { template: { spec: { containers } } },
      });
      assert.equal([await updateIngress(client, noWait), await updateIngress(client, noWait)], [true, false]);
      assert.equal(await container(), { ...current, image: expected, args: [...current.args, '--accesslog'] });
    }
  }));

test('paused DNS is taken over only with --take-over-dns, and with the stored credential and image', () =>
  withRestored(snapshot, async ({ client }) => {
    const noWait = async () => {};
    await install(client, options);
    const request = { provider: 'cloudflare', zone: 'example.com', image: 'dns:mine' };
    const plan = await planDns(client, request, { CF_DNS_API_TOKEN: 'stored' });
    await installDns(client, plan, noWait);
    await client.delete(dnsDeployment);
    const printed = [];
    const script = { print: (line) => printed.push(line), confirm: noWait };
    const site = { ...script, api: client, timing: { healthyTimeoutMs: 0 } };
    const restore = async (flags) =>
      runSteps(await planUpkeep(site, { versions: new Map(), removed: [], isRestore: true }, flags), script);
    await restore({});
    assert.equal(printed, ['Pass --take-over-dns to point the DNS records in example.com at these machines.']);
    assert.is((await installedDns(client)).isPaused, true);
    // With no time to wait, the step ends as soon as it has started the program.
    assert.match(await restore({ takeOverDns: true }).catch(String), 'timed out: external-dns');
    assert.is(await takeOverDns(client, noWait), false);
    assert.equal(await installedDns(client), { ...plan, isPaused: false });
  }));

test.run();
