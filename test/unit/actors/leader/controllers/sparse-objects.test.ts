// A controller that throws stops its peer, and then the next leader. So whatever the API accepts must be safe to act
// on. This omits or empties each field of some objects in turn, and gives the accepted ones to the leader and the agents.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { podHostsFile, podResolvConf } from '../../../../../actors/agents/dns/pod-files.ts';
import { lookup } from '../../../../../actors/agents/dns/zone.ts';
import { networkPlan } from '../../../../../actors/agents/podnetwork/plan.ts';
import { routesFor } from '../../agents/all-routes.ts';
import { planVolume } from '../../../../../cluster/api/resources/volume-types/list.ts';
import { resourceByKind } from '../../../../../cluster/api/routing/builtin.ts';
import { decodeAs } from '../../../../../cluster/api/write/write.ts';
import { createOp, deleteOp, keyOf, newborn, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { isProblem } from '../../../../../cluster/protocol/status.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { createKubeletWorld } from '../../agents/kubelet-world.ts';
import { resourceOf } from '../leader-world.ts';
import { createCluster } from './workload-world.ts';

const samples = parse(readFileSync(new URL('../../../../data/sparse-objects.yaml', import.meta.url), 'utf8'));

/** Yields a description and a copy of `value` with one change. */
function* variants(value, path) {
  yield [`${path} omitted`, undefined];
  yield [`${path} empty`, value.constructor()];
  if (typeof value !== 'object') return;
  for (const [key, child] of Object.entries(value)) {
    for (const [change, next] of variants(child, `${path}.${key}`)) {
      yield [change, Array.isArray(value) ? value.with(Number(key), next) : { ...value, [key]: next }];
    }
  }
}

/** The object as the API would store it, or null if the API would refuse it. */
function admit(sample, { services }) {
  const kind = resourceByKind(sample.apiVersion, sample.kind);
  const decoded = decodeAs({ value: JSON.parse(JSON.stringify(sample)), duplicates: [] }, kind);
  if (isProblem(decoded)) return null;
  const metadata = { ...sample.metadata, ...(kind.namespaced && { namespace: 'default' }) };
  const given = kind.defaults(
    newborn({ ...decoded.value, metadata }, { uid: services.newUid(), nowWallMs: services.wallMs() }),
  );
  const created = kind.prepareCreate(given);
  if (kind.validate(created, null).length > 0) return null;
  if (!sample.status) return created;
  const reported = kind.prepareStatus(given, created);
  return kind.validate(reported, created, 'status').length > 0 ? null : reported;
}

function replace({ state, write }, object) {
  const resource = resourceOf(resourceByKind(object.apiVersion, object.kind).resource);
  const stored = () => get(state, keyOf(resource, object));
  if (stored())
    write([updateOp(resource, stored(), { ...stored(), metadata: { ...stored().metadata, finalizers: [] } })]);
  if (stored()) write([deleteOp(resource, stored())]);
  assert.is(write([createOp(resource, object)]).refusal?.message, undefined);
}

function runAgents({ state }, object) {
  const outputs = [
    routesFor(state),
    networkPlan(state, 'peer-1'),
    networkPlan(state, 'peer-2'),
    lookup({ state, isNodeDead: () => false }, { name: 'one.web.default.svc.cluster.local', type: 'ANY' }),
  ];
  if (object.kind === 'Pod') {
    const node = { name: 'peer-1', capacity: { cpuMilli: 1, memoryBytes: 1 }, hosts: '', resolvConf: '', servers: [] };
    const plan = (volume) => planVolume({ pod: object, volume, state, node, token: () => 'token' });
    outputs.push(podHostsFile(object, '10.1.0.1', node), podResolvConf(object, node), object.spec.volumes?.map(plan));
    runKubelet(object);
  }
  assert.not.match(JSON.stringify(outputs), /undefined|NaN/);
}

function runKubelet(pod) {
  const world = createKubeletWorld();
  world.startPeer();
  world.write([createOp(resources.pods, { ...pod, spec: { ...pod.spec, nodeName: 'n1' } })]);
  world.run(5_000);
  world.write([deleteOp(resources.pods, world.pod(pod.metadata.name))]);
  world.run(3_000);
}

for (const sample of samples) {
  const { apiVersion, kind, metadata, ...fields } = sample;
  test(`any field of ${kind} ${metadata.name} is either required or safe to leave out`, () => {
    const cluster = createCluster(2);
    for (const each of samples) replace(cluster.world, admit(each, cluster.world) ?? assert.unreachable(each.kind));
    for (const [change, changed] of variants(fields, kind)) {
      try {
        const object = admit({ apiVersion, kind, metadata, ...changed }, cluster.world);
        if (object === null) continue;
        replace(cluster.world, object);
        cluster.kubelet(2);
        runAgents(cluster.world, object);
      } catch (error) {
        throw new Error(`${change}: ${error.message}`, { cause: error });
      }
    }
  });
}

test.run();
