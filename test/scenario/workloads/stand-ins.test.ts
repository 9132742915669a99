// The stand-ins for newer conformance tests, on one simulated cluster.

import { test } from 'uvu';
import { simulatedCluster } from '../../conformance/clusters/simulated.ts';
import { standIns } from '../../conformance/stand-ins/all.ts';

let cluster;

for (const { name, run, containers } of standIns) {
  if (containers !== 'required') test(name, () => run((cluster ??= simulatedCluster())));
}

test.run();
