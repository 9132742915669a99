// /metrics of a leader and of a peer that follows it, after a deployment that can't be placed whole: the
// scheduler's and the controllers' figures are the leader's, each kubelet has its own.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, deployment, deploymentsPath, isReady } from '../world.ts';
import type { Scene } from '../world.ts';

/** By name and labels, as they are written. */
function figuresOf(scene: Scene, peer: number, path = '/metrics'): ReadonlyMap<string, number> {
  let text = '';
  scene.world.request(peer, { method: 'GET', path, query: '', headers: {}, body: null }, {
    answer: ({ status, body }) => { text = `${status}\n${body}`; }, broken: () => undefined,
  });
  scene.until('/metrics', () => text !== '', 10_000);
  const [status, ...lines] = text.trimEnd().split('\n');
  assert.is(status, '200');
  return new Map(lines.filter((line) => !line.startsWith('#')).map((line) => {
    const cut = line.lastIndexOf(' ');
    return [line.slice(0, cut), Number(line.slice(cut + 1))];
  }));
}

test('each peer tells of itself, and who leads of what waits', () => {
  const scene = createScene(calmPlan(1, 3));
  scene.form();
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('fits', 3)), 201);
  accepted(scene.call(1, 'POST', deploymentsPath, deployment('too-large', 1, 1_000_000)), 201);
  scene.until('pods run', () => scene.pods().filter(isReady).length === 3, 60_000);
  const leader = scene.leader()?.number ?? 0, all = [1, 2, 3].map((peer) => figuresOf(scene, peer));
  const leading = all[leader - 1] ?? new Map<string, number>();
  assert.is(leading.get('scheduler_pending_pods{queue="unschedulable"}'), 1);
  const attempts = 'scheduler_schedule_attempts_total{profile="default-scheduler",result="scheduled"}';
  assert.is(leading.get(attempts), 3);
  assert.is(leading.get('workqueue_depth{name="deployment"}'), 0);
  assert.ok((leading.get('workqueue_adds_total{name="replicaset"}') ?? 0) >= 2);
  const sum = (name: string): number => all.reduce((total, each) => total + (each.get(name) ?? NaN), 0);
  assert.is(sum('kubelet_running_pods'), 3);
  assert.is(sum('kubelet_running_containers{container_state="running"}'), 3);
  assert.is(sum('shoal_is_leader'), 1);
  for (const { metadata, spec } of scene.pods().filter(isReady)) {
    const relayed = [...figuresOf(scene, 1, `/api/v1/nodes/${spec.nodeName}/proxy/metrics/cadvisor`)];
    const shares = relayed.filter(([series]) => series.startsWith('container_spec_cpu_shares') && series.includes(metadata.name));
    assert.equal(shares.map(([, value]) => value), [102]);
  }
  for (const [at, figures] of all.entries()) {
    assert.is(figures.has('scheduler_pending_pods{queue="active"}'), at === leader - 1);
    assert.is(figures.get('apiserver_storage_objects{resource="pods"}'), 4);
    assert.is(figures.get('shoal_members{role="voter",liveness="alive"}'), 3);
    assert.is(figures.get('shoal_log_term'), leading.get('shoal_log_term'));
  }
});

test.run();
