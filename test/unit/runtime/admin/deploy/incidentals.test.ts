// Which differences from the running pod template are not worth a restart.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { incidentalsOf } from '../../../../../runtime/admin/deploy/incidentals.ts';

/** It mounts the claims in `mounts`, and only names those in `near`. */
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
    'a new claim that always comes with one of its own restarts nothing',
    { wanted: { near: ['dumps'] }, others: [backup] },
    all,
  ],
  ['a claim that another service could take to another node must be named', joined, allButClaims],
  ['on a single node, no claim can go elsewhere', { ...joined, hasOneNode: true }, all],
  ['a claim that it no longer needs to be near stays named', { live: { near: ['dumps'] } }, all],
  ['a claim that has been deleted is no longer named', { live: { near: ['gone'] } }, allButClaims],
  ['a change of its own mounts is not incidental', { wanted: backup }, allButClaims],
  ["a pod that isn't ready gets the new ports and selector", { live: { readyReplicas: 0 } }, ['claims']],
  ['a node selector from the file is applied', { wanted: selected }, ['claims', 'readyPorts']],
  [
    "a selector for an image's architecture doesn't move a ready pod",
    { wanted: { ...selected, architecture: 'arm64' } },
    all,
  ],
];

for (const [title, facts, kept] of cases) test(title, () => assert.equal(keptOf(facts), kept));

test.run();
