// The README's promises, by its own words, and the tests and trials that exercise them. Paths are below test/.

/** `npm test` runs these files, however slow they are. They need no root, so most simulate the machines. */
const promises: Readonly<Record<string, readonly string[]>> = {
  'any one machine can fail': ['e2e/process', 'scenario/log/leader-killed'],
  'with unmodified kubectl and Helm': ['e2e/kubectl', 'e2e/helm'],
  'restarts on a surviving machine': ['scenario/workloads/fenced-failover'],
  'recovers automatically, with every synced write': ['scenario/volumes/replicated-faults'],
  'certificate and IP address': ['scenario/network/certificates', 'scenario/network/floating-ips'],
  'two and a small third that only votes': ['scenario/volumes/witness'],
  'down until you run `shoal recover`': ['scenario/log/recover'],
  'you restore a backup': ['unit/runtime/admin/backup', 'unit/runtime/admin/restore'],
  'fails over by changing DNS records': ['scenario/network/zone'],
  'installs Shoal over ssh': ['unit/runtime/admin/add'],
  'builds and runs your `compose.yaml`': ['manual/owner', 'unit/runtime/admin/deploy/translate'],
  'an image store': ['unit/runtime/engines/images/store'],
  'backups and notifications are built in': ['scenario/volumes/backup-schedule', 'unit/actors/member/notifier'],
  'hold only what their pods need': ['scenario/workers'],
  'add other storage': ['scenario/volumes/csi-volumes'],
  'an error or a warning names it': ['unit/cluster/api/resources'],
  'supervised XState': ['unit/actors/core/supervisor'],
  'Gossip carries heartbeats': ['unit/cluster/gossip/gossip'],
  'Crash an application': ['manual/without-docker'],
  'reproduce flaky tests': ['sim/suites'],
  'find races': ['manual/without-docker'],
  'choose the faults yourself': ['manual/without-docker'],
  'Compare schedulers': ['manual/without-docker'],
  'replays job logs': ['manual/without-docker'],
};

/** These use the real programs and hosts. `npm run test:hosts` runs the tests, and `npm run trial core` the trials. */
const realChecks: Readonly<Record<string, readonly string[]>> = {
  'with unmodified kubectl and Helm': ['e2e/helm-program'],
  'any one machine can fail': ['trials/three-commands', 'trials/consistency'],
  'restarts on a surviving machine': ['trials/three-commands'],
  'recovers automatically, with every synced write': ['trials/replicated-volume', 'trials/power-cut'],
  'certificate and IP address': ['trials/three-commands'],
  'two and a small third that only votes': ['trials/witness'],
  'down until you run `shoal recover`': ['trials/two-machines'],
  'you restore a backup': ['trials/scheduled-backups'],
  'fails over by changing DNS records': ['trials/rented-servers'],
  'installs Shoal over ssh': ['trials/three-commands'],
  'builds and runs your `compose.yaml`': ['trials/three-commands'],
  'connection pools work again': ['trials/pools'],
  'find lost and doubled writes': ['sim/generated-load'],
  'published bugs': ['trials/published-bugs'],
  "isolated from each other's accidents": ['trials/isolation'],
  'starts three nodes': ['e2e/dev', 'e2e/tutorial'],
};

/** The programs that produce the README's figures. Paths are below the root. */
const measurements: Readonly<Record<string, string>> = {
  'conformance tests': 'test/conformance/main.ts',
  'An idle member takes': 'bench/memory.ts',
  'loses a third of its simulated nodes': 'bench/fleet/bench.ts',
  'create objects faster than Kubernetes': 'bench/kubernetes/compare.ts',
};

export const promisedWords: readonly string[] = Object.keys({ ...promises, ...realChecks, ...measurements });

export const realCheckFiles: readonly string[] = Object.values(realChecks)
  .flat()
  .map((name) => (name.startsWith('trials/') ? `test/${name}.ts` : `test/${name}.test.ts`))
  .concat(Object.values(measurements));

export const promiseFiles: readonly string[] = Object.values(promises).flatMap((names) =>
  names.map((name) => `test/${name}.test.ts`),
);
