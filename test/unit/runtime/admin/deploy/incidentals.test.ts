// Tests which changes to a pod template `shoal deploy` skips, because they aren't worth restarting the pod.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { incidentalsOf } from '../../../../../runtime/admin/deploy/changes/incidentals.ts';

/** A workload that mounts the claims in `mounts`, and lists those in `near` as volumes without mounting them. */
function workload({ mounts = ['rows'], near = [], nodeSelector, architecture, readyReplicas = 1 } = {}) {
  const volumes = [...mounts, ...near].map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  const containers = [{ volumeMounts: mounts.map((name) => ({ name, mountPath: `/${name}` })) }];
  const annotations = { 'shoal.dev/compose': JSON.stringify({ config: { architecture } }) };
  return {
    metadata: { annotations },
    spec: { template: { spec: { volumes, containers, nodeSelector } } },
    status: { readyReplicas },
  };
}

function keptOf({ live, wanted, others = [], hasOneNode = false }) {
  const units = [wanted, ...others].map((each) => ({ workload: workload(each) }));
  const installed = ['rows', 'dumps'].map((name) => ({ kind: 'PersistentVolumeClaim', metadata: { name } }));
  const kept = incidentalsOf(workload(live), workload(wanted), { units }, { installed, hasOneNode });
  return Object.keys(kept).filter((part) => kept[part]);
}

const all = ['claims', 'readyPorts', 'nodeSelector'];
const allButClaims = ['readyPorts', 'nodeSelector'];
const backup = { mounts: ['rows', 'dumps'] };
const joined = { wanted: { near: ['dumps'] }, others: [backup, { mounts: ['dumps'] }] };
const selected = { nodeSelector: { disk: 'ssd' } };

const cases = [
  [
    "another service's new claim causes no restart if it is only mounted together with one of the pod's own",
    { wanted: { near: ['dumps'] }, others: [backup] },
    all,
  ],
  ['a claim that another service could take to another node is added to the pod', joined, allButClaims],
  ["on a single node, another service's new claim causes no restart", { ...joined, hasOneNode: true }, all],
  ['an unmounted claim that is no longer needed stays in the pod template', { live: { near: ['dumps'] } }, all],
  ['a deleted claim is removed from the pod template', { live: { near: ['gone'] } }, allButClaims],
  ["a change to the service's own mounts is applied", { wanted: backup }, allButClaims],
  ["a pod that isn't ready gets the new ports and selector", { live: { readyReplicas: 0 } }, ['claims']],
  ['a node selector from the compose file is applied', { wanted: selected }, ['claims', 'readyPorts']],
  [
    "a selector for an image's architecture doesn't move a ready pod",
    { wanted: { ...selected, architecture: 'arm64' } },
    all,
  ],
];

for (const [title, facts, kept] of cases) test(title, () => assert.equal(keptOf(facts), kept));

test.run();
