// Tests how `pids_limit`, `ulimits` and `cpu_shares` get from the compose file to the container engine.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limitsOnNode } from '../../../../../actors/agents/pod/process-limits.ts';
import {
  processLimitsAnnotation,
  processLimitsOf,
} from '../../../../../cluster/objects/records/projects/process-limits.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { withIncidentalsOf } from '../../../../../runtime/admin/deploy/changes/incidentals.ts';
import { withRestart } from '../../../../../runtime/admin/deploy/live/installed.ts';
import { notesAnnotation, notesOf } from '../../../../../runtime/admin/deploy/translate/deployed.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { ingressManifest } from '../../../../../runtime/admin/ingress/manifest.ts';
import { ulimitsOf } from '../../../../../runtime/engines/shared/ulimits.ts';

function translated(app, isPortable = false, others = {}) {
  const surroundings = {
    imageOf: () => 'app:1',
    directory: '/shop',
    claims: new Map(),
    headless: new Map(),
    isPortable,
  };
  const result = translate({ name: 'shop', services: { app, ...others } }, surroundings);
  return { ...result, workload: result.plan.units[0].workload };
}

const limitsIn = ({ spec: { template } }, rules = {}, at = 0) =>
  limitsOnNode(template, template.spec.containers[at], rules);
const limitsFor = (app, rules) => limitsIn(translated(app).workload, rules);
const reserving = (cpus) => ({ deploy: { resources: { reservations: { cpus } } } });
const all = { pids_limit: 100, cpu_shares: 2_048, ulimits: { memlock: -1, nofile: { soft: 10, hard: 20 }, core: {} } };

test('pids_limit, ulimits and cpu_shares reach the container, even in a pod shared by several services', () => {
  const ulimits = [
    { name: 'memlock', soft: -1, hard: -1 },
    { name: 'nofile', soft: 10, hard: 20 },
    { name: 'core', soft: 0, hard: 0 },
  ];
  assert.equal(limitsFor(all), { cpuRequestMilli: 2_000, pidsLimit: 100, ulimits });
  assert.equal(limitsFor({ pids_limit: -1 }), { cpuRequestMilli: 1_000 });
  const guest = { network_mode: 'service:app', deploy: { resources: { limits: { pids: 7 } } } };
  const { workload, refusals } = translated(all, false, { guest });
  assert.equal([refusals, limitsIn(workload).pidsLimit, limitsIn(workload, {}, 1).pidsLimit], [[], 100, 7]);
});

test('compose services get equal CPU weight unless they reserve over a core, and other pods are weighted by request', () => {
  assert.equal(
    [{}, reserving('0.25'), reserving('2')].map((app) => limitsFor(app).cpuRequestMilli),
    [1_000, 1_000, 2_000],
  );
  assert.equal(limitsOnNode({ metadata: {}, spec: {} }, { name: 'a' }, {}), { cpuRequestMilli: 0 });
});

test('the ingress proxy and a pod that copies files get the same CPU weight as a compose service', () => {
  const proxy = ingressManifest({ image: 'traefik', extraArgs: [] }).find(({ kind }) => kind === 'DaemonSet');
  assert.equal(limitsIn(proxy), limitsFor({}));
  const copier = { metadata: { labels: { 'shoal.dev/one-off': 'data' } }, spec: {} };
  assert.equal(limitsOnNode(copier, { name: 'mover' }, {}), limitsFor({}));
});

test("a pod in a confined (untrusted) namespace can lower the node's default process limits, but not raise them", () => {
  const rules = { isConfined: true, pidsMax: 50 };
  const limits = limitsFor({ ...all, ulimits: { cpu: -1, fsize: -1, memlock: -1, rtprio: 99, nofile: 64 } }, rules);
  assert.equal([limits.cpuRequestMilli, limits.pidsLimit], [1_000, 50]);
  const own =
    'Limit  Soft Limit  Hard Limit\nMax cpu time  unlimited  unlimited  seconds\nMax file size  10  4096  bytes\n';
  assert.equal(
    ulimitsOf(limits, () => own).map(({ hard }) => hard),
    [-1, 4_096, 8 * 2 ** 20, 0, 64],
  );
  assert.equal(limitsFor({ cpu_shares: 512, pids_limit: 9 }, rules), { cpuRequestMilli: 500, pidsLimit: 9 });
});

test("an invalid limit is refused with its key's name, and plain Kubernetes ignores limits with a warning", () => {
  for (const [app, expected] of [
    [{ pids_limit: 'many' }, 'app.pids_limit: the limit of processes must'],
    [{ cpu_shares: 1 }, 'app.cpu_shares: CPU shares must'],
    [{ ulimits: { files: 1 } }, 'app.ulimits: unknown ulimit "files"'],
    [{ ulimits: { nofile: { soft: -1, hard: 5 } } }, 'above its hard limit'],
  ])
    assert.match(translated(app).refusals.join(), expected);
  assert.is(translated(all, true).warnings.filter((line) => line.includes('needs a Shoal cluster')).length, 3);
});

test("process limits that an earlier release ignored take effect at the service's next restart, or as soon as they are edited", () => {
  function deployOver(live, app) {
    const { workload, plan } = translated(app);
    return withIncidentalsOf(live, workload, plan, { installed: [] });
  }
  const old = translated({}).workload;
  const { limits: _, ...notes } = notesOf(old);
  old.metadata.annotations[notesAnnotation] = JSON.stringify(notes);
  const kept = deployOver(deployOver(old, all), all);
  assert.equal(kept.spec.template, old.spec.template);
  assert.is(limitsIn(withRestart(kept)).pidsLimit, 100);
  assert.is(limitsIn(deployOver(kept, { pids_limit: 5 })).pidsLimit, 5);
  assert.is(limitsIn(deployOver(translated({}).workload, all)).pidsLimit, 100);
});

test('a corrupted process-limits annotation yields either an error or valid limits', () => {
  const random = createRandom(1);
  const tokens =
    translated(all).workload.spec.template.metadata.annotations[processLimitsAnnotation].match(/"\w+"|-?\d+|./g);
  const values = ['null', '[]', '{}', '"x"', '1e99', '-2', '0.5', '3', '', '"__proto__"', '"core"'];
  for (let round = 0; round < 2_000; round++) {
    const text = tokens.with(random.below(tokens.length), values[random.below(values.length)]).join('');
    const limits = processLimitsOf({ metadata: { annotations: { [processLimitsAnnotation]: text } } }, 'app');
    const { pids = 1, cpuShares = 2, ulimits = [] } = limits;
    const numbers = [pids, cpuShares, ...ulimits.flatMap(({ soft, hard }) => [soft, hard])];
    assert.ok(
      numbers.every((each) => Number.isSafeInteger(each) && each >= -1),
      text,
    );
  }
});

test.run();
