// The list of conformance tests, the search for citations, and the page that is drawn of both.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { idleWarnings } from '../../../cluster/api/resources/shared/unsupported.ts';
import { resourceTable } from '../../../cluster/api/routing/builtin.ts';
import { citations, citedIn } from '../../conformance/cited.ts';
import { exceptions, racyTest } from '../../conformance/exceptions.ts';
import { conformanceTests, keyOf, sigOf } from '../../conformance/names.ts';
import { readResults, saveResult } from '../../conformance/record.ts';
import { standIns } from '../../conformance/stand-ins/all.ts';
import { focusOf, reportsIn } from '../../conformance/suite.ts';
import { conformancePage } from '../../conformance/table.ts';
import type { Results } from '../../conformance/table.ts';

test('the list has the 444 tests of v1.36, each with a key of its own', () => {
  const tests = conformanceTests(), tiers: Record<string, number> = {};
  for (const { tier } of tests) tiers[tier] = (tiers[tier] ?? 0) + 1;
  assert.equal(tiers, { T1: 80, T2: 39, T3: 92, T4: 177, T5: 56 });
  assert.is(new Set(tests.map(({ name }) => keyOf(name))).size, 444);
  assert.ok(tests.every(({ name, since }) => /^sig-/.test(sigOf(name)) && /^\d+\.\d+/.test(since)));
});

test('a test of v1.20 has the key that it has in v1.36, also where it moved or was renamed', () => {
  const keys = new Set(conformanceTests().map(({ name }) => keyOf(name)));
  for (const old of [
    '[k8s.io] Lease lease API should be available [Conformance]',
    '[sig-network] Services should provide secure master service  [Conformance]',
    '[k8s.io] [sig-node] PreStop should call prestop when killing a pod  [Conformance]',
    '[k8s.io] Docker Containers should be able to override the image\'s default arguments (docker cmd)'
      + ' [NodeConformance] [Conformance]',
  ]) assert.ok(keys.has(keyOf(old)), old);
});

test('a citation goes over lines, and is of the longest name that fits', () => {
  const keys = ['Discovery should list', 'Discovery should list for CRDs', 'Pods should run'];
  const text = ['// Covers: [sig-api-machinery] Discovery should list', '// for CRDs [Conformance]', 'GET /',
    "test('[sig-node] Pods should run', () => {", '# [sig-node] Pods should runaway', ''].join('\n');
  const { cited, unknown } = citedIn(text, keys);
  assert.equal(cited, ['Discovery should list for CRDs', 'Pods should run']);
  assert.is(unknown.length, 1);
  assert.match(unknown[0] ?? '', 'runaway');
});

test('the suite is told to run these tests and none that are named alike', () => {
  const name = '[sig-cli] Kubectl (a|b) should work.  [Conformance]', focus = new RegExp(focusOf([name]));
  assert.ok(focus.test(`Kubernetes e2e suite ${name}`));
  assert.not.ok(focus.test(`${name} again`));
  assert.not.ok(focus.test('[sig-cli] Kubectl a should work.  [Conformance]'));
});

test('the page counts what was seen, and shows why a test did not pass', () => {
  const of = (name: string): { tier: string; name: string; since: string } =>
    ({ tier: 'T1', name: `[sig-node] ${name} [Conformance]`, since: '1.20.0' });
  const results: Results = {
    holds: ['A', 'B'],
    follower: {
      A: { verdict: 'passed', commit: 'c1', cluster: '3 hosts' },
      B: { verdict: 'failed', commit: 'c1', cluster: '3 hosts', why: 'a|b' },
    },
    leaderKilled: { A: { verdict: 'hung', commit: 'c2', cluster: '3 hosts' } },
  };
  const own = new Map([['B', ['test/unit/b.test.ts']]]);
  const page = conformancePage([of('A'), of('B'), of('constructor')], results, own).split('\n');
  const shown = (line: string): void => assert.ok(page.includes(line), `${line}\n${page.join('\n')}`);
  shown('| T1 | 3 | 2 | 1 | 1 | 0 | 1 | 1 | 1 |');
  shown('| A | 1.20.0 | passed | **hung** | – |');
  shown('| B | 1.20.0 | **failed**: a\\|b | – | `unit/b.test.ts` |');
  shown('| constructor | 1.20.0 | – | – | – |');
  shown('Runs at a follower: 2 on 3 hosts at c1.');
});

test('each test of a batch gets its own verdict and cause', () => {
  const output = 'FAIL: Unexpected error:\n    boom\nmore\n{"msg":"FAILED [k8s.io] A"}\n{"msg":"PASSED B \\"b\\"","failures":["A"]}';
  assert.equal([...reportsIn(output)],
    [['A', { verdict: 'failed', why: 'Unexpected error: boom' }], ['B "b"', { verdict: 'passed', why: '' }]]);
});

test('a rerun replaces only its own results', () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-record-')), file = join(dir, 'results.tsv');
  const failed = { verdict: 'failed', commit: 'c1', cluster: 'x', why: 'a b' };
  const passed = { verdict: 'passed', commit: 'c2', cluster: 'x', why: '' };
  writeFileSync(file, '');
  for (const key of ['A', 'B']) saveResult('follower', key, { ...failed, why: 'a\n\tb' }, file);
  saveResult('follower', 'A', passed, file);
  const { follower } = readResults(file);
  rmSync(dir, { recursive: true });
  assert.equal(follower, { A: passed, B: failed });
});

const page = (name) => readFileSync(new URL(`../../../docs/reference/${name}.md`, import.meta.url), 'utf8');

test('every test has an official pass or an own test, and the docs count them separately', () => {
  const tests = conformanceTests(), { follower } = readResults(), docs = page('conformance');
  const { files } = citations(tests.map(({ name }) => keyOf(name)));
  for (const [tier, ofTier] of [...Map.groupBy(tests, (each) => each.tier), ['All', tests]]) {
    const { passed = [], excepted = [], newer = [], ...failures } = Object.groupBy(ofTier.map(({ name }) => keyOf(name)),
      (key) => (exceptions.has(key) || key === racyTest ? 'excepted' : follower[key]?.verdict ?? 'newer'));
    assert.equal(Object.values(failures), []);
    assert.equal(excepted.filter((key) => !files.has(key)), [], 'exceptions without an own test');
    if (tier === 'All') assert.equal(standIns.map(({ name }) => keyOf(name)).sort(), newer.sort(), 'the stand-ins');
    assert.match(docs, `| ${[tier, ofTier.length, passed.length, excepted.length, newer.length].join(' | ')} |`);
  }
  for (const key of [...exceptions.keys(), racyTest]) assert.match(docs, `| ${key} |`);
});

test('every served kind has an effect, or is warned about and listed as unsupported', () => {
  const actedOn = `APIService Binding CertificateSigningRequest ClusterRole ClusterRoleBinding ConfigMap ControllerRevision
    CronJob CustomResourceDefinition DaemonSet Deployment EndpointSlice Endpoints FlowSchema HorizontalPodAutoscaler
    Ingress IngressClass Job Lease LimitRange MutatingAdmissionPolicy MutatingAdmissionPolicyBinding
    MutatingWebhookConfiguration Namespace NetworkPolicy Node PersistentVolume PersistentVolumeClaim Pod
    PodDisruptionBudget PriorityClass PriorityLevelConfiguration ReplicaSet ReplicationController ResourceQuota Role
    RoleBinding RuntimeClass Secret Service ServiceAccount StatefulSet StorageClass ValidatingAdmissionPolicy
    ValidatingAdmissionPolicyBinding ValidatingWebhookConfiguration
    CSIDriver CSINode CSIStorageCapacity VolumeAttachment VolumeAttributesClass`.split(/\s+/);
  const plainData = ['Event', 'PodTemplate'];
  const table = page('kubernetes').split('\n## ').find((section) => section.startsWith('Not supported'));
  for (const resource of resourceTable) {
    const isIdle = ![...actedOn, ...plainData].includes(resource.kind);
    assert.is(idleWarnings(resource).length > 0, isIdle, resource.kind);
    if (isIdle) assert.match(table, new RegExp(`\\b${resource.kind}\\b`));
  }
});

test.run();
