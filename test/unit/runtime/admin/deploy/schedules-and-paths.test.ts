// Tests the translation of `x-shoal.schedule` and `x-shoal.path`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pageHostsOf } from '../../../../../cluster/objects/network/site.ts';
import { isPublic } from '../../../../../runtime/admin/deploy/rollout/entrances.ts';
import { apartOnNode } from '../../../../../runtime/admin/deploy/translate/copies.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { routesOf } from '../../../../../cluster/objects/network/ingress.ts';

function translated(services, changes = {}) {
  const surroundings = { imageOf: () => 'app:1', claims: new Map(), headless: new Map(), ...changes };
  const { plan, refusals } = translate({ name: 'shop', services }, surroundings);
  const ofKind = (kind) => objectsOf(plan).filter((each) => each.kind === kind);
  return { units: plan.units, ofKind, refused: refusals.join('\n') };
}
const site = (options, rest) => ({ ...rest, 'x-shoal': { domain: 'example.com', port: 80, ...options } });
const scheduled = (settings, rest) => ({
  web: site({ schedule: { nightly: { cron: '0 3 * * *', command: 'clean', ...settings } } }, rest),
});

test("a run has the service's variables, but gets no requests and runs none of its server's hooks", () => {
  const service = { environment: { A: 'b' }, command: ['serve'], pre_stop: [{ command: ['drain'] }] };
  const { units, ofKind, refused } = translated(scheduled({ timezone: 'Europe/Berlin', timeout: '5m' }, service));
  const [{ metadata, spec }] = ofKind('CronJob');
  const { template, activeDeadlineSeconds } = spec.jobTemplate.spec;
  const { name, image, envFrom } = units[0].workload.spec.template.spec.containers[0];
  assert.equal(
    [refused, metadata.name, spec.timeZone, template.spec.activeDeadlineSeconds, activeDeadlineSeconds],
    ['', 'web-nightly', 'Europe/Berlin', 300, 375],
  );
  assert.equal(template.spec.containers, [{ name, image, envFrom, command: ['/bin/sh', '-c', 'clean'] }]);
  assert.not.ok('app.kubernetes.io/name' in template.metadata.labels);
  assert.equal(units[0].workload, translated({ web: site({}, service) }).units[0].workload);
});

test('as in a crontab, 7 is Sunday', () => {
  for (const [given, days] of Object.entries({
    7: '0',
    '5-7': '5,6,0',
    '2,7': '2,0',
    '1-7/2': '1,3,5,0',
    '*/7': '*/7',
  }))
    assert.is(
      translated(scheduled({ cron: `7 7 * * ${given}` })).ofKind('CronJob')[0].spec.schedule,
      `7 7 * * ${days}`,
    );
});

test('a wrong schedule is refused by its key', () => {
  const wrong = {
    cron: [undefined, 3, '', '0 3 * *', '61 * * * *', 'nightly'],
    command: [undefined, '', ' ', [], [''], [['a']], { a: 1 }, 7],
    timezone: ['Berlin', null],
    timeout: [30, '0s', 'soon', '1000h'],
    user: ['root'],
  };
  for (const [key, values] of Object.entries(wrong))
    for (const value of values)
      assert.match(
        translated(scheduled({ [key]: value })).refused,
        `x-shoal.schedule.nightly.${key}: `,
        `${key} ${value}`,
      );
  for (const schedule of ['0 3 * * *', [{ cron: '@daily' }], { cron: '@daily', command: 'clean' }])
    assert.match(translated({ web: site({ schedule }) }).refused, 'expected names with their settings');
  assert.match(translated(scheduled({}, { deploy: { mode: 'replicated-job' } })).refused, 'deploy.replicas: 0');
  assert.is(translated(scheduled(), { level: undefined, isPortable: true }).refused, '');
});

test("a restored copy's schedule only reads the nodes' folders", () => {
  const spec = { volumes: [{ name: 'a', hostPath: { path: '/a' } }], containers: [{ volumeMounts: [{ name: 'a' }] }] };
  const copy = apartOnNode({ kind: 'CronJob', spec: { jobTemplate: { spec: { template: { spec } } } } });
  assert.is(copy.spec.jobTemplate.spec.template.spec.containers[0].volumeMounts[0].readOnly, true);
});

test('a run is as isolated as its service', () => {
  const schedule = { nightly: { cron: '@daily', command: 'clean' } };
  const { ofKind } = translated({ job: { network_mode: 'none', 'x-shoal': { schedule } } });
  const { labels } = ofKind('CronJob')[0].spec.jobTemplate.spec.template.metadata;
  const selectsRun = ({ spec }) =>
    Object.entries(spec.podSelector.matchLabels).every(([key, value]) => labels[key] === value);
  assert.equal(ofKind('NetworkPolicy').find(selectsRun).spec.policyTypes, ['Ingress', 'Egress']);
});

test('services that share a domain are behind one Ingress, and so behind its password', () => {
  const { units, ofKind, refused } = translated({
    api: site({ path: ['/api/', '/v1.0/hooks'] }),
    web: site({ domain: ['example.com', 'example.org'], password: 'ada:sesame' }),
  });
  const [ingress, ...others] = ofKind('Ingress');
  const routes = routesOf(ingress).map(({ host, path, pathType, service }) => `${host}${path} ${pathType} ${service}`);
  const patterns = ingress.spec.rules[0].http.paths.flatMap(({ path, pathType }) =>
    pathType === 'Prefix' ? [] : RegExp(path),
  );
  const isRouted = (path) => patterns.some((pattern) => pattern.test(path));
  assert.ok(['/api', '/v1.0/hooks'].every(isRouted));
  assert.equal(['/apiary', '/api/admin', '/a/api', '//api', '/v1x0/hooks'].filter(isRouted), []);
  assert.equal([refused, others, pageHostsOf(ingress)], ['', [], ['example.com', 'example.org']]);
  assert.ok(ingress.metadata.annotations['shoal.dev/password-secret']);
  assert.equal(routes, [
    'example.com/ Prefix web-ingress',
    'example.com/api Exact api-ingress',
    'example.com/api/ Prefix api-ingress',
    'example.com/v1.0/hooks Exact api-ingress',
    'example.com/v1.0/hooks/ Prefix api-ingress',
    'example.org/ Prefix web-ingress',
  ]);
  const backend = ofKind('Service').find(({ metadata }) => metadata.name === 'api-ingress');
  assert.is(ingress.spec.rules[0].http.paths[1].backend.service.port.name, backend.spec.ports[0].name);
  assert.ok(isPublic(units[0]), 'an automatic rollback must know that it may be serving users');
});

test('a path that no Ingress could serve, or that would bypass the password, is refused', () => {
  const refusal = (api, web = site({ password: 'ada:sesame' }), more = {}) => translated({ api, web, ...more }).refused;
  for (const path of ['api', '', null, 7, '/a b', '/a`', '//a', '/a/../b', '/a*', ['/a', '/']])
    assert.match(refusal(site({ path })), 'x-shoal.path: expected a path', String(path));
  assert.match(refusal(site({ path: '/a', domain: [], port: undefined })), 'add x-shoal.domain');
  assert.match(refusal(site({ path: '/a' }), {}), 'no service gets the rest of example.com');
  assert.match(refusal(site({ path: '/a' }), site(), { other: site({ path: '/a/' }) }), 'other has example.com/a too');
  assert.match(refusal(site({ path: '/a', password: false })), 'move it to web');
  assert.match(refusal(site({ path: '/a' }, { ports: [{ target: 80, published: '81' }] })), "can't be enforced");
  assert.match(refusal(site({ path: '/' })), 'needs the domain example.com');
});

test.run();
